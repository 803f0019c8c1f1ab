//! Lists: what is at rest, and what is gone.
//!
//! A List reaches the core as a difference from the one before it, whether the provider sent all machines or a delta. An
//! unchanged record is looked at again only when our own has changed since, or when it could not be judged then.

use bigfleet_types::UnixNanos;

use crate::io::Known;

/// When to ask for a List, and what earlier ones said.
#[derive(Debug)]
pub(crate) struct Lists {
    /// When to ask next; `None` while one is on its way.
    pub(crate) at: Option<UnixNanos>,
    pub(crate) asked: UnixNanos,
    /// When the last good one came.
    pub(crate) last: Option<UnixNanos>,
    /// From when on the next one has to be a full one.
    pub(crate) full_at: UnixNanos,
    /// When one was last asked for ahead of its time.
    pub(crate) early: UnixNanos,
    pub(crate) failures: u32,
    /// What the good ones said; away while one is on its way.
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
            known: Box::default(),
        }
    }
}
