//! Polls the PAUSE file. While it exists in the data directory, no action is executed.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::log_limit::LogLimit;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::election::{PAUSE, Store, mark_replicated};
use crate::io::{Input, Published};
use crate::options::Options;
use crate::session::Message;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
const ERROR_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Tells the core when the file appears or disappears. It checks after every cycle and twice a second.
pub(super) struct Poller {
    path: PathBuf,
    /// Whether `--actuation-paused` is set.
    flag: bool,
    exists: bool,
    store: Store,
    /// Whether the standby takes the file to exist.
    replicated: Option<bool>,
    inputs: mpsc::Sender<Message>,
    cycles: watch::Receiver<Arc<Published>>,
    error_log: LogLimit,
}

impl Poller {
    /// Checks once and tells the core, before its first decision.
    pub(super) async fn begin(
        options: &Options,
        store: Store,
        inputs: mpsc::Sender<Message>,
        cycles: watch::Receiver<Arc<Published>>,
    ) -> Self {
        let mut poller = Self {
            path: options.data_dir.join(PAUSE),
            flag: options.control.actuation_paused,
            exists: false,
            store,
            replicated: None,
            inputs,
            cycles,
            error_log: LogLimit::every(ERROR_LOG_INTERVAL),
        };
        poller.exists = poller.check().await;
        poller.notify().await;
        poller
    }

    pub(super) async fn run(mut self, stop: CancellationToken) {
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(POLL_INTERVAL) => {}
                Ok(()) = self.cycles.changed() => {}
            }
            let exists = self.check().await;
            if exists != self.exists {
                self.exists = exists;
                self.notify().await;
            }
            // A takeover must not end a pause. The next check repeats a write that fails.
            if self.replicated != Some(exists)
                && self.store.replicate(PAUSE, exists.then(Vec::new)).await.is_ok()
            {
                self.replicated = Some(exists);
            }
            if self.replicated == Some(true) && self.store.election.is_some() {
                mark_replicated(&self.path);
            }
        }
    }

    /// Whether the file exists. On an error, the previous result stands.
    async fn check(&mut self) -> bool {
        match tokio::fs::try_exists(&self.path).await {
            Ok(exists) => exists,
            Err(error) => {
                if let Some(suppressed) = self.error_log.pass() {
                    let path = self.path.display();
                    tracing::error!(
                        %path, %error, suppressed,
                        "cannot check for the PAUSE file; keeping the current pause state"
                    );
                }
                self.exists
            }
        }
    }

    async fn notify(&self) {
        let path = self.path.display();
        if self.exists {
            tracing::warn!(
                %path,
                "the PAUSE file exists: actions are decided and not executed until it is deleted"
            );
        } else {
            tracing::debug!(%path, "no PAUSE file");
        }
        // Fails only when the decision thread is gone.
        let _ = self.inputs.send(Input::Paused(self.flag || self.exists).into()).await;
    }
}
