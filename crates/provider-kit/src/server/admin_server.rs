//! The server side of the [admin socket](super::admin_socket).

use std::os::unix::fs::{FileTypeExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use bigfleet_types::MachineState;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{UnixListener, UnixStream};

use super::Provider;
use super::admin_socket::{BindError, LINE, RepairRequest, Reply};
use super::cleanup::Envelope;

/// Binds the socket with mode 0600. A stale socket of a killed process is replaced.
pub(super) async fn bind(path: &Path) -> Result<UnixListener, BindError> {
    let failed = |problem: String| BindError { path: path.to_owned(), problem };
    match UnixStream::connect(path).await {
        Ok(_) => return Err(failed(
            "another process is listening on it; stop that process, or set --admin-socket to another path"
                .into(),
        )),
        // Any other kind of file belongs to someone else.
        Err(error) if error.kind() == std::io::ErrorKind::ConnectionRefused && is_socket(path) => {
            std::fs::remove_file(path).map_err(|e| failed(e.to_string()))?;
        }
        // `bind` reports any real problem.
        Err(_) => {}
    }
    let listener = UnixListener::bind(path).map_err(|e| failed(e.to_string()))?;
    let owner = std::fs::Permissions::from_mode(0o600);
    std::fs::set_permissions(path, owner).map_err(|e| failed(e.to_string()))?;
    Ok(listener)
}

fn is_socket(path: &Path) -> bool {
    std::fs::symlink_metadata(path).is_ok_and(|meta| meta.file_type().is_socket())
}

impl Provider {
    /// Serves the admin socket until the provider stops.
    pub(super) fn serve_admin_socket(&self, listener: UnixListener, path: PathBuf) {
        let provider = self.clone();
        self.shared.tasks.spawn(async move {
            let stop = provider.shared.stop.clone();
            while let Some(accepted) = stop.run_until_cancelled(listener.accept()).await {
                match accepted {
                    Ok((stream, _)) => {
                        let (provider, stop) = (provider.clone(), stop.clone());
                        tokio::spawn(stop.run_until_cancelled_owned(async move {
                            // The client has disconnected, so there is nobody to report the error to.
                            let _ = provider.answer(stream).await;
                        }));
                    }
                    Err(error) => {
                        tracing::warn!(%error, "cannot accept a connection on the admin socket; retrying");
                        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
                    }
                }
            }
            drop(listener);
            // If this fails, the next start replaces the stale socket.
            let _ = std::fs::remove_file(path);
        });
    }

    async fn answer(&self, stream: UnixStream) -> std::io::Result<()> {
        let (read, mut write) = stream.into_split();
        let mut line = String::new();
        BufReader::new(read.take(LINE)).read_line(&mut line).await?;
        if let Ok(Envelope { cleanup }) = serde_json::from_str(&line) {
            return self.clean_up(&cleanup, write).await;
        }
        let reply = match serde_json::from_str::<RepairRequest>(&line) {
            Err(error) => {
                Reply::Refused(format!("the request is not a valid JSON repair or cleanup request: {error}"))
            }
            Ok(request) => self.repair_one(&request.repair).await,
        };
        write.write_all(&[serde_json::to_vec(&reply)?, b"\n".to_vec()].concat()).await
    }

    async fn repair_one(&self, id: &str) -> Reply {
        let state = |id: &str| self.machine(id).and_then(|machine| MachineState::from_number(machine.state));
        if let Err(reason) = self.check_failed(id) {
            return Reply::Refused(reason);
        }
        match self.repair(id).await {
            Ok(true) => {
                let now = state(id).map_or_else(String::new, |state| state.to_string());
                tracing::info!(
                    machine = id,
                    state = now,
                    "repaired a Failed machine through the admin socket"
                );
                Reply::Repaired(now)
            }
            Ok(false) => Reply::Refused(format!("the back end does not describe {id:?}")),
            Err(reason) => Reply::Refused(reason),
        }
    }
}
