//! The timers of transfers between shards.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{Machine, UnixNanos};

/// The clocks of transfers. A restart starts them again, which only delays a return.
#[derive(Debug, Default)]
pub(crate) struct LoanTimers {
    /// By transfer.
    pub(crate) draining_since: BTreeMap<String, UnixNanos>,
    /// By borrowed machine.
    pub(crate) unused_since: BTreeMap<String, UnixNanos>,
    pub(crate) reviewed: Option<UnixNanos>,
    /// The lent machines as they were when they were lent or, after a restart, first listed.
    pub(crate) lent: BTreeMap<String, Arc<Machine>>,
}
