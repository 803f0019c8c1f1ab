//! Evidence that a simulated host received its blob: an empty file for each join, named by its operation id.
//!
//! A real host that never got its blob does not join, regardless of the provider's stored state. These files let
//! the fake cloud behave the same way after a crash. They are not synced, so a power failure may fail joins.

use std::collections::HashSet;
use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;
use std::{fs, io};

use bigfleet_types::MachineState;

use crate::kind::Kind;
use crate::server::Provider;

const SWEEP_EVERY: Duration = Duration::from_secs(30);

/// The folder of receipts.
#[derive(Debug, Clone)]
pub(super) struct Receipts(pub(super) PathBuf);

/// The prefix of operation ids is configurable and may hold a slash.
fn file_name(operation_id: &str) -> OsString {
    operation_id.replace('/', "_").into()
}

impl Receipts {
    pub(super) fn write(&self, operation_id: &str) {
        let path = self.0.join(file_name(operation_id));
        let written =
            fs::write(&path, "").or_else(|_| fs::create_dir_all(&self.0).and_then(|()| fs::write(&path, "")));
        if let Err(error) = written {
            tracing::warn!(%error, path = %path.display(), "cannot record that the host received its bootstrap blob; a restart during this Configure would fail the machine");
        }
    }

    pub(super) fn has(&self, operation_id: &str) -> bool {
        self.0.join(file_name(operation_id)).exists()
    }

    /// Removes the receipts of joins that have ended, now and periodically. A join cannot remove its own: it must
    /// stay until the result is stored.
    pub(super) async fn keep_swept(self, provider: Provider) {
        loop {
            match self.sweep(&provider).await {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    tracing::warn!(%error, folder = %self.0.display(), "cannot remove the records of finished Configure operations");
                }
                _ => {}
            }
            tokio::time::sleep(SWEEP_EVERY).await;
        }
    }

    async fn sweep(&self, provider: &Provider) -> io::Result<()> {
        // Listed before the scan, so that a join which begins meanwhile keeps its receipt.
        let folder = self.0.clone();
        let list = move || {
            fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<HashSet<_>>>()
        };
        let mut ended = tokio::task::spawn_blocking(list).await??;
        if ended.is_empty() {
            return Ok(());
        }
        let joining = provider.scan(|_, record| {
            record
                .operation(Kind::Configure)
                .filter(|_| record.state() == MachineState::Configuring)
                .map(file_name)
        });
        for name in joining.await {
            ended.remove(&name);
        }
        let folder = self.0.clone();
        tokio::task::spawn_blocking(move || {
            ended.iter().try_for_each(|name| fs::remove_file(folder.join(name)))
        })
        .await?
    }
}
