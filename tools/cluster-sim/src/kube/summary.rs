//! The fields of a pod that every pass over all pods reads. Reading them from the API objects took most of the time
//! of a large simulation.

use std::hash::{DefaultHasher, Hash, Hasher};

/// The hash of a name or a UID. With 64 bits, no simulation is large enough for a collision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Key(u64);

impl Key {
    pub(super) fn of(text: &str) -> Self {
        let mut hasher = DefaultHasher::new();
        text.hash(&mut hasher);
        Self(hasher.finish())
    }
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Summary {
    pub(super) owner: Option<Key>,
    pub(super) node: Option<Key>,
    pub(super) priority: i32,
    pub(super) has_anti_affinity: bool,
}
