//! The age of a fact that was learned from a node.

use std::time::Duration;

use bigfleet_types::UnixNanos;
use serde::{Deserialize, Serialize};

/// Facts expire if no node confirms them for this long.
const EXPIRY: Duration = Duration::from_secs(24 * 3600);
/// A confirmation is recorded at most this often, because each one is a write to the cluster.
const CONFIRM_EVERY: Duration = Duration::from_secs(3600);

/// When a node last confirmed a fact, in Unix nanoseconds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Confirmed(i64);

impl Confirmed {
    pub(crate) fn renew(&mut self, now: UnixNanos) {
        if self.0 == 0 || now.since(UnixNanos(self.0)) >= CONFIRM_EVERY {
            self.0 = now.0;
        }
    }

    pub(crate) fn is_expired(self, now: UnixNanos) -> bool {
        now.since(UnixNanos(self.0)) >= EXPIRY
    }
}
