//! Closes open TLS connections that are too old, or whose certificate has expired or is revoked or denied.
//!
//! One task checks all connections of a server. A timer for each would cost more than the traffic of a quiet fleet.

use std::time::{Duration, Instant};

use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use crate::tls::{Leaf, Tls};

const INTERVAL: Duration = Duration::from_secs(5);

struct Connection {
    leaf: Leaf,
    from: String,
    opened: Instant,
    /// Cancel this token to close the connection. It is also cancelled when the connection closes for another
    /// reason.
    cut: CancellationToken,
}

/// A handle to the task, which ends after the last handle and the last connection.
#[derive(Clone)]
pub(super) struct Recheck(mpsc::UnboundedSender<Connection>);

impl Recheck {
    pub(super) fn start(tls: Tls, max_age: Duration) -> Self {
        let (sender, mut added) = mpsc::unbounded_channel();
        tokio::spawn(async move {
            let mut open: Vec<Connection> = Vec::new();
            while !(added.is_closed() && added.is_empty() && open.is_empty()) {
                tokio::time::sleep(INTERVAL).await;
                open.extend(std::iter::from_fn(|| added.try_recv().ok()));
                open.retain(|connection| connection.check(&tls, max_age));
            }
        });
        Self(sender)
    }

    pub(super) fn add(&self, leaf: Leaf, from: String, cut: CancellationToken) {
        // The task outlives every handle, unless the runtime is shutting down.
        let _ = self.0.send(Connection { leaf, from, opened: Instant::now(), cut });
    }
}

impl Connection {
    /// Closes the connection if it may not continue. Returns whether it is still open.
    fn check(&self, tls: &Tls, max_age: Duration) -> bool {
        if self.cut.is_cancelled() {
            return false;
        }
        let too_old = (self.opened.elapsed() > max_age).then_some("it reached the maximum connection age");
        let Some(reason) = tls.ends(&self.leaf).or(too_old) else { return true };
        tracing::warn!(from = self.from, peer = %self.leaf.peer, reason, "closing a TLS connection");
        self.cut.cancel();
        false
    }
}
