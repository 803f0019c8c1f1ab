//! `<data-dir>/used-hosts.json`: the cluster that last used each free host, for providers that do not record it.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bigfleet_types::{ClusterId, IdError, MachineId};
use tokio::sync::mpsc;

use crate::control::Control;
use crate::durable_file;
use crate::options::Invalid;
use crate::session::{Message, ask};

const FILE: &str = "used-hosts.json";
/// A host is in the file from the start of its drain, which normally takes longer than this.
const SAVE_EVERY: Duration = Duration::from_secs(1);

/// The file, and what it holds.
#[derive(Debug)]
pub(super) struct UsedHosts {
    path: PathBuf,
    saved: BTreeMap<MachineId, ClusterId>,
}

impl UsedHosts {
    /// Gives the core the file's content. A file that cannot be read stops the start, because its hosts would count as new.
    pub(super) fn load(core: &mut Control, data_dir: &Path) -> Result<Self, Invalid> {
        let path = data_dir.join(FILE);
        let saved = read(&path).map_err(|error| Invalid {
            flag: "data-dir",
            found: format!("{}, and {} cannot be read ({error})", data_dir.display(), path.display()),
            problem: "restore the file; or delete it, after which any cluster may get the Idle hosts with their disks",
        })?;
        core.restore_used_hosts(saved.clone());
        Ok(Self { path, saved })
    }

    /// Writes each change. Runs until the decision thread has ended.
    pub(super) async fn save_regularly(mut self, inputs: mpsc::Sender<Message>) -> Option<()> {
        let mut is_failing = false;
        loop {
            tokio::time::sleep(SAVE_EVERY).await;
            let users = ask(&inputs, |core, _| core.used_hosts()).await?;
            if users == self.saved {
                continue;
            }
            let path = self.path.clone();
            let written =
                tokio::task::spawn_blocking(move || write(&path, &users).map(|()| users)).await.ok()?;
            match (std::mem::replace(&mut is_failing, written.is_err()), written) {
                (_, Ok(users)) => self.saved = users,
                (false, Err(error)) => tracing::error!(
                    path = %self.path.display(),
                    %error,
                    "cannot save which clusters have used the Idle hosts; check the volume's permissions and free space"
                ),
                (true, Err(_)) => {}
            }
        }
    }
}

fn read(path: &Path) -> io::Result<BTreeMap<MachineId, ClusterId>> {
    let Some(content) = durable_file::read(path)? else { return Ok(BTreeMap::new()) };
    let users: BTreeMap<String, String> = serde_json::from_slice(&content)?;
    let parse =
        |(machine, cluster): (&String, &String)| Ok((MachineId::parse(machine)?, ClusterId::parse(cluster)?));
    users.iter().map(parse).collect::<Result<_, IdError>>().map_err(io::Error::other)
}

fn write(path: &Path, users: &BTreeMap<MachineId, ClusterId>) -> io::Result<()> {
    let users =
        BTreeMap::from_iter(users.iter().map(|(machine, cluster)| (machine.as_str(), cluster.as_str())));
    durable_file::replace(path, &serde_json::to_vec(&users)?)
}
