//! Follows how many pods of one app are Ready. It uses a watch, because polling would miss a short gap.

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use bigfleet_harness::Process;
use serde_json::Value;

use super::super::kubectl::Kubectl;
use super::fields::{is_ready, uid};

#[derive(Debug)]
pub(super) struct Tracker {
    pub(super) app: String,
    /// Prints one watch event on each line.
    watch: Process,
    /// How many of its lines have been handled.
    handled: usize,
    /// Uids of the pods that are Ready and not terminating.
    ready: BTreeSet<String>,
    fewest: usize,
}

impl Tracker {
    /// Starts to watch the pods labelled `app`, with the log in `folder`.
    pub(super) fn start(kubectl: &Kubectl, app: &str, folder: &Path) -> Result<Self> {
        let path = format!("/api/v1/pods?labelSelector=app%3D{app}");
        let list: Value = serde_json::from_str(&kubectl.run(&["get", "--raw", &path])?)?;
        let revision = list["metadata"]["resourceVersion"].as_str().context("a list without revision")?;
        let pods = list["items"].as_array().into_iter().flatten();
        let ready: BTreeSet<String> = pods.filter(|pod| serves(pod)).map(|pod| uid(pod).to_owned()).collect();
        let path = format!("{path}&watch=true&resourceVersion={revision}&timeoutSeconds=86400");
        let watch = Process::start("track", kubectl.command(&["get", "--raw", &path]), folder)?;
        Ok(Self { app: app.to_owned(), watch, handled: 0, fewest: ready.len(), ready })
    }

    /// Handles the new events. Fails if the watch has ended.
    pub(super) fn advance(&mut self) -> Result<()> {
        self.watch.check()?;
        let events = self.watch.printed()?;
        for line in events.split_inclusive('\n').skip(self.handled).filter(|line| line.ends_with('\n')) {
            let event: Value =
                serde_json::from_str(line).with_context(|| format!("a watch printed {line}"))?;
            ensure!(event["type"] != "ERROR", "the watch of the tracked pods failed: {line}");
            let pod = &event["object"];
            if event["type"] != "DELETED" && serves(pod) {
                self.ready.insert(uid(pod).to_owned());
            } else {
                self.ready.remove(uid(pod));
            }
            self.fewest = self.fewest.min(self.ready.len());
            self.handled += 1;
        }
        Ok(())
    }

    /// The lowest number of Ready pods since the start.
    pub(super) fn fewest(&self) -> usize {
        self.fewest
    }
}

fn serves(pod: &Value) -> bool {
    is_ready(pod) && pod["metadata"]["deletionTimestamp"].is_null()
}
