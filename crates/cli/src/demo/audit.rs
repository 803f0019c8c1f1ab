//! Reads the shard's audit log for the demo: each action's outcome and reason.

use std::fs::File;
use std::io::{Read as _, Seek as _, SeekFrom};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use serde::Deserialize;

/// The audit record of one action.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Entry {
    /// The time at which the action ended, in RFC 3339.
    pub(crate) time: String,
    pub(crate) shard: String,
    pub(crate) kind: String,
    pub(crate) machine: String,
    /// The destination, or for a Reclaim the source; empty for none.
    pub(crate) cluster: String,
    /// A tag that names the engine phase that decided the action.
    pub(crate) reason: String,
    /// The grace period of a drain; 0 for other actions.
    pub(crate) grace_seconds: u64,
    pub(crate) outcome: String,
    pub(crate) detail: String,
}

impl Entry {
    /// Describes the reason for the user.
    pub(crate) fn why(&self) -> &str {
        match self.reason.as_str() {
            "phase1.idle" => "Pending pods fit on it, and it is the cheapest idle machine",
            "phase1.speculative" => "no idle machine fits the Pending pods; it is the cheapest to buy",
            "phase2.inversion" => "pods of a higher priority are Pending",
            "phase3.excess" => "it is empty, or its pods fit on other nodes",
            "phase3.release" => "no cluster needs it, and it is billed by the hour",
            other => other,
        }
    }

    /// The end time as `HH:MM:SS`.
    pub(crate) fn clock(&self) -> &str {
        self.time.get(11..19).unwrap_or(&self.time)
    }

    /// Summarizes the action, such as `Bootstrap onprem-3 for cluster-a`.
    pub(crate) fn headline(&self) -> String {
        let Self { kind, machine, cluster, .. } = self;
        match (kind.as_str(), cluster.as_str()) {
            (_, "") => format!("{kind} {machine}"),
            ("Reclaim" | "Preempt", _) => format!("{kind} {machine} from {cluster}"),
            _ => format!("{kind} {machine} for {cluster}"),
        }
    }
}

/// A reader that follows the growing file.
#[derive(Debug)]
pub(crate) struct Tail {
    path: PathBuf,
    at: u64,
}

impl Tail {
    /// Creates a reader that starts at byte offset `at`.
    pub(crate) fn new(path: &Path, at: u64) -> Self {
        Self { path: path.to_owned(), at }
    }

    /// Reads the new records of several logs, one log after the other.
    pub(crate) fn read_all(tails: &mut [Self]) -> anyhow::Result<Vec<Entry>> {
        Ok(tails.iter_mut().map(Self::read).collect::<anyhow::Result<Vec<_>>>()?.concat())
    }

    /// Reads the complete lines that were appended since the last call.
    ///
    /// # Errors
    /// The file cannot be read, or a line is not an audit record.
    pub(crate) fn read(&mut self) -> anyhow::Result<Vec<Entry>> {
        let context = || format!("cannot read the audit log {}", self.path.display());
        let mut file = File::open(&self.path).with_context(context)?;
        file.seek(SeekFrom::Start(self.at)).with_context(context)?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).with_context(context)?;
        let whole = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1);
        let lines = bytes[..whole].split(|byte| *byte == b'\n').filter(|line| !line.is_empty());
        let entries = lines.map(serde_json::from_slice).collect::<Result<_, _>>().with_context(context)?;
        self.at += u64::try_from(whole)?;
        Ok(entries)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    const LINE: &str = r#"{"time":"2026-01-02T03:04:05.6Z","level":"INFO","msg":"action","cycle":7,"decided_cycle":7,"kind":"Reclaim","machine":"m-1","cluster":"a","reason":"phase3.excess","grace_seconds":600,"outcome":"success","detail":"","operation_id":"op-1","shard":"shard-0","epoch":1}"#;

    #[test]
    fn a_tail_gives_each_whole_line_once() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        let mut tail = Tail::new(file.path(), 0);
        assert!(tail.read().unwrap().is_empty());
        let (first, rest) = LINE.split_at(40);
        file.write_all(first.as_bytes()).unwrap();
        assert!(tail.read().unwrap().is_empty());
        writeln!(file, "{rest}").unwrap();
        let entries = tail.read().unwrap();
        assert_eq!(entries.len(), 1);
        assert_eq!(entries[0].headline(), "Reclaim m-1 from a");
        assert_eq!((entries[0].clock(), entries[0].outcome.as_str()), ("03:04:05", "success"));
        assert!(tail.read().unwrap().is_empty());
        writeln!(file, "nonsense").unwrap();
        assert!(tail.read().unwrap_err().to_string().contains("audit log"));
    }
}
