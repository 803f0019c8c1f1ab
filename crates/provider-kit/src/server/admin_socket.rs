//! The protocol and client of the admin socket: a Unix socket through which the provider's operator repairs Failed
//! machines. It is not reachable over the network.
//!
//! A request is one line of JSON, and so is the reply. Only [`super::cleanup`] requests get a reply of several lines.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;

/// Longest path of a socket in the file system, in bytes.
const LONGEST_SOCKET: usize = 100;
/// Longest line, in bytes: more than the ids that fit on a command line.
pub(super) const LINE: u64 = 8 * 1024 * 1024;

/// A request to repair one Failed machine.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RepairRequest {
    /// The id of the machine.
    pub repair: String,
}

/// The reply to a [`RepairRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reply {
    /// The machine was repaired and is now in this state.
    Repaired(String),
    /// The machine was not repaired, for this reason.
    Refused(String),
}

/// The admin socket could not be bound.
#[derive(Debug, thiserror::Error)]
#[error("cannot listen on the admin socket {path}: {problem}")]
pub struct BindError {
    pub(super) path: PathBuf,
    pub(super) problem: String,
}

/// The provider did not reply on its admin socket.
#[derive(Debug, thiserror::Error)]
#[error(
    "no reply on the admin socket {path}: {source}; check that the provider is running and uses this socket"
)]
pub struct Unanswered {
    path: PathBuf,
    source: std::io::Error,
}

impl Unanswered {
    pub(super) fn new(path: &Path, source: std::io::Error) -> Self {
        Self { path: path.to_owned(), source }
    }
}

/// The socket of a provider that keeps its state in `folder`.
#[must_use]
pub fn socket_in(folder: &Path) -> PathBuf {
    folder.join("admin.sock")
}

/// Like [`socket_in`], but logs a warning and returns `None` if the path is too long for a Unix socket.
#[must_use]
pub fn socket_beside(state: &Path) -> Option<PathBuf> {
    let path = socket_in(state);
    let fits = path.as_os_str().len() <= LONGEST_SOCKET;
    if !fits {
        tracing::warn!(path = %path.display(), "the admin socket is disabled because its path is too long for a Unix socket; set --admin-socket to a shorter path to use `bigfleet provider repair`");
    }
    fits.then_some(path)
}

/// Sends `request` to the provider that listens at `path`.
///
/// # Errors
/// Nothing listens at `path`, or the reply is invalid.
pub async fn ask(path: &Path, request: &RepairRequest) -> Result<Reply, Unanswered> {
    let asking = async {
        let mut stream = UnixStream::connect(path).await?;
        stream.write_all(&[serde_json::to_vec(request)?, b"\n".to_vec()].concat()).await?;
        let mut answer = String::new();
        BufReader::new(stream.take(LINE)).read_line(&mut answer).await?;
        Ok(serde_json::from_str(&answer)?)
    };
    asking.await.map_err(|source| Unanswered::new(path, source))
}
