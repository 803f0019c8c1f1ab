//! The state that the steps of the suite share.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use serde_json::Value;

use super::fleet::Fleet;
use super::kubebox::Kubebox;
use super::kubectl::Kubectl;
use super::plane::Plane;
use super::watch::Recorder;

/// The running components and their paths.
#[derive(Debug)]
pub(super) struct World {
    /// The folder with all files of this run.
    pub(super) folder: PathBuf,
    /// The path of `bigfleet`.
    pub(super) executable: PathBuf,
    /// The path of `scripted-shard`, which sends the messages that a step scripts.
    pub(super) scripted_shard: PathBuf,
    pub(super) kubebox: Kubebox,
    pub(super) plane: Plane,
    pub(super) kubectl: Kubectl,
    /// `None` until the first RBAC step has prepared it.
    pub(super) fleet: Option<Fleet>,
    /// `None` until the first step has installed the CRDs.
    pub(super) recorder: Option<Recorder>,
    /// How long BigFleet stays down in the static stability step.
    pub(super) silence: Duration,
    /// The deadline of the current step.
    pub(super) deadline: Instant,
}

impl World {
    /// Returns BigFleet's programs. Fails if they have not been prepared.
    pub(super) fn fleet(&mut self) -> Result<&mut Fleet> {
        self.fleet.as_mut().ok_or_else(|| anyhow::anyhow!("this step needs the steps before it"))
    }

    /// Returns the change recorder. Fails if it has not been started.
    pub(super) fn recorder(&self) -> Result<&Recorder> {
        self.recorder.as_ref().ok_or_else(|| anyhow::anyhow!("this step needs the steps before it"))
    }

    /// Fails if a program has exited unexpectedly.
    pub(super) fn check(&mut self) -> Result<()> {
        self.plane.check()?;
        self.fleet.as_mut().map_or(Ok(()), |fleet| fleet.programs.check())
    }

    /// Retries `look` until it succeeds. At the step's deadline, fails with the last error of `look`.
    pub(super) fn until<T>(&mut self, what: &str, look: impl FnMut(&mut Self) -> Result<T>) -> Result<T> {
        bigfleet_harness::retry(self, what, self.deadline, Self::check, look)
    }

    /// Sleeps for `time`, and fails if a program exits meanwhile.
    pub(super) fn pass(&mut self, time: Duration) -> Result<()> {
        let end = Instant::now() + time;
        while Instant::now() < end {
            self.check()?;
            std::thread::sleep(Duration::from_millis(200));
        }
        Ok(())
    }

    /// The pods of a namespace.
    pub(super) fn pods(&self, namespace: &str) -> Result<Vec<Value>> {
        self.kubectl.list(&["pods", "-n", namespace])
    }

    /// Waits until a namespace has exactly `count` pods and all are Running.
    pub(super) fn until_running(&mut self, namespace: &str, count: usize) -> Result<Vec<Value>> {
        self.until(&format!("{count} pods of {namespace} to run"), |world| {
            let pods = world.pods(namespace)?;
            let waiting: Vec<&str> =
                pods.iter().filter(|pod| pod["status"]["phase"] != "Running").map(name).collect();
            if pods.len() != count || !waiting.is_empty() {
                bail!("{} pods, of which these do not run: {waiting:?}", pods.len());
            }
            Ok(pods)
        })
    }
}

/// An object's name.
pub(super) fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

/// Fails with the message from `what` unless `holds` is true.
pub(super) fn ensure(holds: bool, what: impl FnOnce() -> String) -> Result<()> {
    if holds { Ok(()) } else { bail!("{}", what()) }
}
