//! Keeps the last valid content of the policy file, so that a bad edit does not prevent a takeover or a restart.

use std::path::{Path, PathBuf};
use std::time::Duration;

use bigfleet_decide::policy::PolicyFile;
use bigfleet_input::{Limits, read_bytes};
use tokio::sync::watch;

use crate::outcome::Failure;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
const LIMITS: Limits = Limits::of_bytes(PolicyFile::MAX_BYTES);

/// The file's content, if it is a valid policy.
pub(super) fn read_valid(path: &Path) -> Result<Vec<u8>, Failure> {
    let name = path.display().to_string();
    let content = read_bytes(path, LIMITS)
        .map_err(|error| Failure::Usage(format!("--policy-file: cannot read {name}: {error}")))?;
    PolicyFile::parse(&name, &content).map_err(|error| Failure::Refused(error.to_string()))?;
    Ok(content)
}

/// Follows the file from its content `first` until the receiver is dropped. Must run on a tokio runtime.
pub(super) fn follow(path: PathBuf, first: Vec<u8>) -> watch::Receiver<Vec<u8>> {
    let (valid, receiver) = watch::channel(first.clone());
    tokio::spawn(async move {
        let (mut previous, mut parsed) = (None, first);
        while !valid.is_closed() {
            tokio::time::sleep(POLL_INTERVAL).await;
            let path = path.clone();
            let read = tokio::task::spawn_blocking(move || read_bytes(&path, LIMITS)).await;
            let content = read.ok().and_then(Result::ok);
            // As in the shard, two equal reads rule out a half-written file.
            let is_stable = std::mem::replace(&mut previous, content.clone()) == content;
            if let Some(content) = content.filter(|content| is_stable && *content != parsed) {
                parsed.clone_from(&content);
                let parse = move || PolicyFile::parse("", &content).map(|_| content);
                if let Ok(Ok(content)) = tokio::task::spawn_blocking(parse).await {
                    valid.send_replace(content);
                }
            }
        }
    });
    receiver
}
