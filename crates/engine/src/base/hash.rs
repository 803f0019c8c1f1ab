//! Hashing for keys that peers choose: texts, fingerprints and amounts. With a fixed hash, a peer could send keys that collide
//! and make every look-up linear. The engine's own dense indices use the faster fixed hash of `intern::Map`.
//!
//! The order of a keyed table differs from process to process. Sort whatever is read from one before it is numbered or shown.

use std::hash::{BuildHasher, DefaultHasher};
use std::sync::LazyLock;

use hashbrown::{HashMap, HashSet};
use rustc_hash::FxBuildHasher;

pub(crate) type KeyedMap<K, V> = HashMap<K, V, Keyed>;
pub(crate) type KeyedSet<K> = HashSet<K, Keyed>;

/// SipHash with one random key per process.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Keyed;

impl BuildHasher for Keyed {
    type Hasher = DefaultHasher;

    #[inline]
    #[allow(
        clippy::disallowed_types,
        reason = "the key decides where entries are stored, and no decision depends on that"
    )]
    fn build_hasher(&self) -> DefaultHasher {
        static KEY: LazyLock<std::hash::RandomState> = LazyLock::new(std::hash::RandomState::new);
        KEY.build_hasher()
    }
}

/// Only for keys made of the engine's own dense indices. A key with a text, an amount, a priority or a time in it is chosen by
/// a peer and belongs in a [`KeyedMap`].
pub(crate) type Map<K, V> = HashMap<K, V, FxBuildHasher>;

pub(crate) type Set<K> = HashSet<K, FxBuildHasher>;
