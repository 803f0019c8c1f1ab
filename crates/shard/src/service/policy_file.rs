//! Loads the policy file, and reloads it when its content changes.

use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bigfleet_decide::policy::PolicyFile;
use bigfleet_types::UnixNanos;
use sha2::{Digest as _, Sha256};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::control::Control;
use crate::io::Input;
use crate::options::{Invalid, Options};
use crate::session::Message;

/// A change takes effect after two equal reads, because the first part of a file can be a valid policy too.
const POLL_INTERVAL: Duration = Duration::from_secs(2);

/// The file's bytes, or why it cannot be read.
type Content = Result<Vec<u8>, String>;

fn read(path: &Path) -> Content {
    let mut bytes = Vec::new();
    // One byte more than the parser accepts, so that it reports the size.
    let limit = bigfleet_decide::policy::MAX_BYTES as u64 + 1;
    let read = File::open(path).and_then(|file| file.take(limit).read_to_end(&mut bytes));
    read.map(|_| bytes).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

/// The SHA-256 of the content, and its policy.
fn parse(path: &Path, content: &Content) -> Result<(String, PolicyFile), String> {
    let bytes = content.as_ref().map_err(String::clone)?;
    let policy = PolicyFile::parse(&path.display().to_string(), bytes).map_err(|error| error.to_string())?;
    Ok((hex::encode(Sha256::digest(bytes)), policy))
}

pub(super) struct Poller {
    path: PathBuf,
    /// What the core was last given.
    applied: Content,
}

impl Poller {
    /// Gives the core the policy, if the shard has one, before its first decision.
    pub(super) fn begin(
        options: &Options,
        core: &mut Control,
        now: UnixNanos,
    ) -> Result<Option<Self>, Invalid> {
        let Some(path) = options.policy_file.clone() else { return Ok(None) };
        let (applied, name) = (read(&path), path.display().to_string());
        let policy = parse(&path, &applied);
        if let Err(problem) = &policy {
            let fallback = options.policy_fallback.clone().and_then(|bytes| parse(&path, &Ok(bytes)).ok());
            let fallback = fallback.ok_or_else(|| Invalid {
                flag: "policy-file",
                found: format!("not usable: {problem}"),
                problem: "correct the file, and check it with `bigfleet ctl policy --check FILE`",
            })?;
            core.handle(now, Input::PolicyFile { file: name.clone(), read: Box::new(Ok(fallback)) });
        }
        core.handle(now, Input::PolicyFile { file: name, read: Box::new(policy) });
        Ok(Some(Self { path, applied }))
    }

    pub(super) async fn run(self, inputs: mpsc::Sender<Message>, stop: CancellationToken) {
        let Self { path, mut applied } = self;
        let mut previous = None;
        while stop.run_until_cancelled(tokio::time::sleep(POLL_INTERVAL)).await.is_some() {
            let file = path.clone();
            let Ok(content) = tokio::task::spawn_blocking(move || read(&file)).await else { continue };
            let is_stable = previous.take().is_some_and(|previous| previous == content);
            if content == applied {
                continue;
            }
            if !is_stable {
                previous = Some(content);
                continue;
            }
            applied = content.clone();
            let (file, name) = (path.clone(), path.display().to_string());
            let Ok(read) = tokio::task::spawn_blocking(move || parse(&file, &content)).await else {
                continue;
            };
            // Fails only when the decision thread is gone.
            let _ = inputs.send(Input::PolicyFile { file: name, read: Box::new(read) }.into()).await;
        }
    }
}
