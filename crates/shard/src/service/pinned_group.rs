//! `<data-dir>/coordinator-group`: the only coordinator group that may change the shard's assignments.
//!
//! It is not in `assignments.json`, because older releases refuse unknown keys there. It is read for each report, so
//! deleting it needs no restart.

use std::io;

use crate::election::{GROUP, Store};

#[derive(Debug, Clone)]
pub(super) struct PinnedGroup(pub(super) Store);

impl PinnedGroup {
    /// Empty if no group is pinned. An unreadable file gives a text that names it and matches no group.
    pub(super) async fn read(&self) -> String {
        let this = self.clone();
        let read = tokio::task::spawn_blocking(move || this.read_blocking()).await;
        read.map_err(io::Error::from).flatten().unwrap_or_else(|error| format!("unreadable: {error}"))
    }

    fn read_blocking(&self) -> io::Result<String> {
        match std::fs::read_to_string(self.0.data_dir.join(GROUP)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(String::new()),
            read => Ok(read?.trim().to_owned()),
        }
    }

    /// Pins the group that has accepted a report. A failure is logged, and the next answer tries again.
    pub(super) async fn set(&self, group: &str) {
        if group.is_empty() || self.read().await == group {
            return;
        }
        match self.0.write(GROUP, Some(format!("{group}\n").into_bytes())).await {
            Ok(()) => tracing::info!(group, "pinned the coordinator group"),
            Err(error) => tracing::warn!(
                path = %self.0.data_dir.join(GROUP).display(),
                %error,
                "cannot pin the coordinator group; check the volume's permissions and free space"
            ),
        }
    }
}
