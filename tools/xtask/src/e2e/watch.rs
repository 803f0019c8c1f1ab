//! Records every change to nodes, pods and BigFleet objects, in resource-version order.

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use serde_json::Value;

use super::kubectl::Kubectl;

/// The watched kinds: a short name and the API path.
const KINDS: [(&str, &str); 4] = [
    ("node", "/api/v1/nodes"),
    ("pod", "/api/v1/pods"),
    ("upcoming", "/apis/bigfleet.lucy.sh/v1alpha1/upcomingnodes"),
    ("request", "/apis/bigfleet.lucy.sh/v1alpha1/capacityrequests"),
];

/// One change.
#[derive(Debug, Clone)]
pub(super) struct Change {
    /// The kind's short name.
    pub(super) kind: &'static str,
    /// `ADDED`, `MODIFIED` or `DELETED`.
    pub(super) what: String,
    /// The etcd revision, which orders changes across all kinds.
    pub(super) revision: u64,
    /// When the change was received.
    pub(super) seen: SystemTime,
    /// The object after the change.
    pub(super) object: Value,
}

impl Change {
    /// The object's name.
    pub(super) fn name(&self) -> &str {
        self.object["metadata"]["name"].as_str().unwrap_or_default()
    }
}

/// Records changes until it is dropped.
#[derive(Debug, Clone)]
pub(super) struct Recorder(Arc<Mutex<Vec<Change>>>);

impl Recorder {
    /// Starts watching.
    pub(super) fn start(kubectl: &Kubectl) -> Result<Self> {
        let changes = Arc::new(Mutex::new(Vec::new()));
        for (kind, path) in KINDS {
            let list: Value = serde_json::from_str(&kubectl.run(&["get", "--raw", path])?)?;
            let revision = list["metadata"]["resourceVersion"].as_str().context("a list without revision")?;
            let (kubectl, mut revision) = (kubectl.clone(), revision.to_owned());
            let weak = Arc::downgrade(&changes);
            std::thread::spawn(move || {
                while let Some(changes) = weak.upgrade() {
                    // A watch ends when the API server stops. The next one resumes from `revision`, or starts
                    // over.
                    if let Err(error) = follow(&kubectl, kind, path, &mut revision, &changes) {
                        eprintln!("e2e: the watch of {path} ended: {error:#}");
                    }
                    drop(changes);
                    std::thread::sleep(Duration::from_millis(200));
                }
            });
        }
        Ok(Self(changes))
    }

    /// Returns the number of changes so far, for use as a mark in `since`.
    pub(super) fn mark(&self) -> usize {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).len()
    }

    /// The changes of a kind since a mark, in order.
    pub(super) fn since(&self, mark: usize, kind: &str) -> Vec<Change> {
        let changes = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        changes[mark.min(changes.len())..].iter().filter(|change| change.kind == kind).cloned().collect()
    }
}

fn follow(
    kubectl: &Kubectl,
    kind: &'static str,
    path: &str,
    revision: &mut String,
    changes: &Mutex<Vec<Change>>,
) -> Result<()> {
    let path = format!("{path}?watch=true&resourceVersion={revision}");
    let mut command = kubectl.command(&["get", "--raw", &path]);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn()?;
    let lines = BufReader::new(child.stdout.take().context("no standard output")?).lines();
    let result = lines.map_while(Result::ok).try_for_each(|line| {
        let mut event: Value = serde_json::from_str(&line)?;
        let what = event["type"].as_str().unwrap_or_default().to_owned();
        if what == "ERROR" {
            // The revision is too old. Changes in between are lost; existing objects arrive as ADDED.
            "0".clone_into(revision);
            return Ok(());
        }
        let object = event["object"].take();
        object["metadata"]["resourceVersion"].as_str().unwrap_or_default().clone_into(revision);
        let number = revision.parse().context("a change without a revision")?;
        let change = Change { kind, what, revision: number, seen: SystemTime::now(), object };
        changes.lock().unwrap_or_else(PoisonError::into_inner).push(change);
        Ok(())
    });
    // The process may have exited already.
    let _ = child.kill();
    child.wait()?;
    result
}

/// The status of a condition.
pub(super) fn condition<'a>(object: &'a Value, name: &str) -> Option<&'a str> {
    object["status"]["conditions"].as_array()?.iter().find(|c| c["type"] == name)?["status"].as_str()
}
