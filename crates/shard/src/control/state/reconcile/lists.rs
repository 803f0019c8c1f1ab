//! The schedule of Lists, and the cache of their records.

use bigfleet_types::UnixNanos;

use crate::io::Known;

/// When to request a List, and what earlier Lists contained.
#[derive(Debug)]
pub(crate) struct Lists {
    /// When the next List is due; `None` while one is outstanding.
    pub(crate) at: Option<UnixNanos>,
    pub(crate) asked: UnixNanos,
    /// When the last successful List arrived.
    pub(crate) last: Option<UnixNanos>,
    /// From this time on, the next List must be a full one.
    pub(crate) full_at: UnixNanos,
    /// When a List was last requested ahead of schedule.
    pub(crate) early: UnixNanos,
    pub(crate) failures: u32,
    /// Domains or clusters were gained. Their machines are admitted from a whole List that has not been requested yet.
    pub(crate) needs_whole: bool,
    /// That List has been requested and not applied.
    pub(crate) awaits_whole: bool,
    /// The provider is not listed again, and has no machine in the inventory.
    pub(crate) is_disabled: bool,
    /// Caches the records of the last List, so that the next one can be applied as a difference. It is lent
    /// to the shell during a call, and cleared when the shard gains a domain.
    pub(crate) known: Box<Known>,
}

impl Default for Lists {
    fn default() -> Self {
        let long_ago = UnixNanos(i64::MIN);
        Self {
            at: Some(long_ago),
            asked: long_ago,
            last: None,
            full_at: long_ago,
            early: long_ago,
            failures: 0,
            needs_whole: false,
            awaits_whole: false,
            is_disabled: false,
            known: Box::default(),
        }
    }
}
