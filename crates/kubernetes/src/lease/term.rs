//! Tells at any moment whether a lease is still held.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use bigfleet_types::{Clock, UnixNanos};
use tokio_util::sync::CancellationToken;

/// The period in which this process holds a lease. Clones share their state.
#[derive(Clone)]
pub struct Term {
    clock: Arc<dyn Clock>,
    /// The renew deadline, in nanoseconds of `clock`.
    deadline: Arc<AtomicI64>,
    pub(super) lost: CancellationToken,
}

impl Term {
    pub(super) fn new(clock: Arc<dyn Clock>, deadline: UnixNanos) -> Self {
        Self { clock, deadline: Arc::new(AtomicI64::new(deadline.0)), lost: CancellationToken::new() }
    }

    pub(super) fn extend(&self, deadline: UnixNanos) {
        self.deadline.store(deadline.0, Ordering::Relaxed);
    }

    /// Whether this process may act. It reads the clock, so it is also right after the process was suspended, before
    /// the renewal task has run again.
    #[must_use]
    pub fn is_held(&self) -> bool {
        self.clock.now().0 < self.deadline.load(Ordering::Relaxed) && !self.lost.is_cancelled()
    }
}

impl fmt::Debug for Term {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Term").field("is_held", &self.is_held()).finish()
    }
}
