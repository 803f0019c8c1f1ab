//! The timers of transfers between shards.

use std::collections::BTreeMap;

use bigfleet_types::UnixNanos;

/// The clocks of transfers. A restart starts them again, which only delays a return.
#[derive(Debug, Default)]
pub(crate) struct LoanTimers {
    /// By transfer.
    pub(crate) draining_since: BTreeMap<String, UnixNanos>,
    /// By borrowed machine.
    pub(crate) unused_since: BTreeMap<String, UnixNanos>,
    pub(crate) reviewed: Option<UnixNanos>,
}
