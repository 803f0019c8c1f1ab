//! Hash maps: a keyed hash for keys that peers choose, and a faster fixed hash for the engine's own indices.
//!
//! With a fixed hash, a peer could send strings, fingerprints or amounts that collide and make every lookup
//! linear. The iteration order of a keyed table differs between processes, so sort its entries before
//! numbering or showing them.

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

/// A map with a fast, fixed hash, only for keys made of the engine's own dense indices. A key that contains a
/// string, an amount, a priority or a time is chosen by a peer and belongs in a [`KeyedMap`].
pub(crate) type Map<K, V> = HashMap<K, V, FxBuildHasher>;

pub(crate) type Set<K> = HashSet<K, FxBuildHasher>;
