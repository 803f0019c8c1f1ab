//! Restarts the admin listener when it fails, so that a busy metrics port cannot stop a component.

use std::net::SocketAddr;
use std::time::Duration;

use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::{Pages, Server};
use crate::backoff::Backoff;
use crate::listen;

const FIRST_RETRY: Duration = Duration::from_millis(500);
const LAST_RETRY: Duration = Duration::from_secs(30);

/// A handle to a listener that is restarted whenever it fails.
#[derive(Debug)]
pub struct Supervised {
    bound: watch::Receiver<Option<SocketAddr>>,
    task: JoinHandle<()>,
}

impl Supervised {
    /// The bound address with the actual port, or `None` while waiting to retry.
    #[must_use]
    pub fn local_addr(&self) -> Option<SocketAddr> {
        *self.bound.borrow()
    }

    /// Returns a receiver of the bound address, which can outlive `self`.
    #[must_use]
    pub fn bound(&self) -> watch::Receiver<Option<SocketAddr>> {
        self.bound.clone()
    }

    /// Waits until the listener is bound. Returns `None` if it was stopped first.
    pub async fn wait_bound(&mut self) -> Option<SocketAddr> {
        self.bound.wait_for(Option::is_some).await.ok().and_then(|bound| *bound)
    }

    /// Waits for the task to finish. Cancel `stop` first.
    pub async fn join(self) {
        if let Err(error) = self.task.await {
            tracing::error!(%error, "the metrics and health listener failed");
        }
    }
}

/// Serves `pages` on `addr` in a task until `stop` is cancelled. If binding fails or the listener exits, logs
/// it and retries with a back-off from 500 ms to 30 s.
#[must_use]
pub fn supervise(addr: listen::Addr, pages: Pages, stop: CancellationToken) -> Supervised {
    supervise_with(addr, pages, stop, Backoff::new(FIRST_RETRY, LAST_RETRY))
}

pub(super) fn supervise_with(
    addr: listen::Addr,
    pages: Pages,
    stop: CancellationToken,
    mut backoff: Backoff,
) -> Supervised {
    let (publish, bound) = watch::channel(None);
    let task = tokio::spawn(async move {
        while !stop.is_cancelled() {
            match Server::bind(&addr, pages.clone()).await {
                Ok(server) => {
                    backoff.reset();
                    let local = server.local_addr();
                    publish.send_replace(Some(local));
                    tracing::info!(%local, "serving metrics and health probes");
                    // Use a separate task, so that a panic in the listener does not end the supervisor.
                    let ended = tokio::spawn(server.serve(stop.clone())).await;
                    publish.send_replace(None);
                    if !stop.is_cancelled() {
                        let error = ended.err().map(|error| error.to_string());
                        tracing::warn!(%local, error, "the metrics and health listener stopped unexpectedly; restarting it");
                    }
                }
                Err(error) => tracing::warn!(%error, "cannot serve metrics and health probes; retrying"),
            }
            tokio::select! {
                () = stop.cancelled() => {}
                () = tokio::time::sleep(backoff.next_delay_os()) => {}
            }
        }
    });
    Supervised { bound, task }
}
