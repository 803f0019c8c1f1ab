//! The state that is recorded after every scene, and the checks that hold for all of them.

use anyhow::{Result, bail};

use super::Lab;
use crate::e2e::api::forbidden;
use crate::e2e::install::leaks::files;
use crate::e2e::nodes::host::Host;
use crate::e2e::nodes::tokens::MOST_AT_ONCE;
use crate::e2e::world::ensure;

const KINDS: &str = "nodes,pods,events,upcomingnodes,capacityrequests";

impl Lab {
    /// Writes the clusters' objects, the shard's view and the process list into `state/`.
    pub(super) fn record_state(&self) -> Result<()> {
        let folder = self.folder.join("state");
        std::fs::create_dir(&folder)?;
        // A scene may have failed before a part existed, so an error is part of the record.
        let record = |name: &str, text: Result<String>| {
            std::fs::write(folder.join(name), text.unwrap_or_else(|error| format!("{error:#}")))
        };
        record("processes.txt", Ok(self.tokens.process_list()))?;
        for command in ["machines", "actions", "doctor"] {
            record(&format!("{command}.txt"), self.ctl(&[command]))?;
        }
        for cluster in &self.clusters {
            let id = cluster.id;
            record(&format!("explain-{id}.txt"), self.ctl(&["explain", "--cluster", id]))?;
            record(&format!("objects-{id}.yaml"), cluster.kubectl().run(&["get", KINDS, "-A", "-o=yaml"]))?;
            record(&format!("events-{id}.txt"), cluster.kubectl().run(&["events", "-A"]))?;
        }
        Ok(())
    }

    pub(super) fn check_ending(&mut self) -> Result<()> {
        self.check(
            "no token is in a log, object, process list, program's state or host's disk",
            Self::no_leak,
        );
        self.check("tokens did not accumulate", |lab| {
            let most = lab.tokens.most_at_once;
            // The control plane's own token expires at once, and nothing deletes it here.
            ensure(most <= MOST_AT_ONCE + 1, || format!("a cluster had {most} at once"))
        });
        self.check("the charts grant every request of BigFleet", |lab| {
            lab.clusters.iter().try_for_each(|cluster| {
                let denied = forbidden(&cluster.plane.audit_log())?;
                ensure(denied.is_empty(), || format!("cluster {} denied {denied:?}", cluster.id))
            })
        });
        self.within(120, "no deleted host has a Node", |lab| {
            let mut deleted = Host::ever_made(&lab.folder).filter(|host| !host.exists());
            deleted.try_for_each(|host| lab.clusters.iter().try_for_each(|cluster| cluster.lacks_node(&host)))
        })?;
        Ok(())
    }

    fn no_leak(&self) -> Result<()> {
        let texts = self.tokens.texts()?;
        let mut paths = Vec::new();
        for entry in std::fs::read_dir(&self.folder)? {
            let path = entry?.path();
            if path.is_file() {
                paths.push(path);
            } else if ["state", "logs", "shard", "provider", "volumes"]
                .iter()
                .any(|name| path.ends_with(name))
            {
                paths.extend(files(&path)?);
            }
        }
        // A host may remove a pod's log meanwhile.
        for (path, bytes) in paths.iter().filter_map(|path| Some((path, std::fs::read(path).ok()?))) {
            let content = String::from_utf8_lossy(&bytes);
            if texts.iter().any(|text| content.contains(text)) {
                bail!("{} contains one", path.display());
            }
        }
        for host in Host::existing(&self.folder) {
            match host.files_with(&texts) {
                Ok(found) => {
                    ensure(found.is_empty(), || format!("{found:?} on {} contain one", host.name()))?
                }
                // It is booting or being deleted.
                Err(_) if host.run("true").is_err() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
