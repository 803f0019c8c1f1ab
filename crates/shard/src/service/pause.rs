//! Polls the PAUSE file. While it exists in the data directory, no action is executed.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::log_limit::LogLimit;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use crate::io::{Input, Published};
use crate::options::Options;
use crate::session::Message;

const LOOK_EVERY: Duration = Duration::from_millis(500);
const COMPLAINT_PAUSE: Duration = Duration::from_secs(60);

/// Tells the core when the file appears or disappears. It checks after every cycle and twice a second.
pub(super) struct Poller {
    path: PathBuf,
    /// Whether `--actuation-paused` is set.
    flag: bool,
    there: bool,
    inputs: mpsc::Sender<Message>,
    cycles: watch::Receiver<Arc<Published>>,
    complaints: LogLimit,
}

impl Poller {
    /// Checks once and tells the core, before its first decision.
    pub(super) async fn begin(
        options: &Options,
        inputs: mpsc::Sender<Message>,
        cycles: watch::Receiver<Arc<Published>>,
    ) -> Self {
        let mut watch = Self {
            path: options.data_dir.join("PAUSE"),
            flag: options.control.actuation_paused,
            there: false,
            inputs,
            cycles,
            complaints: LogLimit::every(COMPLAINT_PAUSE),
        };
        watch.there = watch.check().await;
        watch.tell().await;
        watch
    }

    pub(super) async fn run(mut self, stop: CancellationToken) {
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                () = tokio::time::sleep(LOOK_EVERY) => {}
                Ok(()) = self.cycles.changed() => {}
            }
            let there = self.check().await;
            if there != self.there {
                self.there = there;
                self.tell().await;
            }
        }
    }

    /// Whether the file exists. On an error, the previous result stands.
    async fn check(&mut self) -> bool {
        match tokio::fs::try_exists(&self.path).await {
            Ok(there) => there,
            Err(error) => {
                if let Some(suppressed) = self.complaints.pass() {
                    let path = self.path.display();
                    tracing::error!(
                        %path, %error, suppressed,
                        "cannot check for the PAUSE file; keeping the current pause state"
                    );
                }
                self.there
            }
        }
    }

    async fn tell(&self) {
        let path = self.path.display();
        if self.there {
            tracing::warn!(
                %path,
                "the PAUSE file exists: actions are decided and not executed until it is deleted"
            );
        } else {
            tracing::debug!(%path, "no PAUSE file");
        }
        // Fails only when the decision thread is gone.
        let _ = self.inputs.send(Input::Paused(self.flag || self.there).into()).await;
    }
}
