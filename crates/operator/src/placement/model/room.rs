//! The index of nodes by their free room. Its entries also summarise labels, devices and taints, so that a search passes
//! over the nodes of other pools without reading them.

use std::collections::{BTreeMap, btree_map};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, Hash};
use std::sync::Arc;

use bigfleet_types::{Resources, is_extended};

use super::matching::is_enforced;
use super::objects::Labels;
use crate::objects::Node;

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(value)
}

/// A Bloom filter of labels and of the names of devices.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Traits([u128; 2]);

impl Traits {
    fn with(self, value: impl Hash) -> Self {
        let (Self([first, second]), bits) = (self, hash(value));
        Self([first | 1 << (bits % 128), second | 1 << (bits / 128 % 128)])
    }

    pub(crate) fn of_labels(labels: &Labels) -> Self {
        labels.iter().fold(Self::default(), Self::with)
    }

    pub(crate) fn with_devices(self, amounts: &Resources) -> Self {
        amounts.iter().map(|(name, _)| name.as_str()).filter(|name| is_extended(name)).fold(self, Self::with)
    }

    /// `false` if one of the `wanted` traits is certainly missing.
    pub(crate) fn may_contain(self, Self(wanted): Self) -> bool {
        self.0[0] & wanted[0] == wanted[0] && self.0[1] & wanted[1] == wanted[1]
    }
}

/// What the index knows of a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Room {
    /// Its free amounts of the indexed resources.
    pub(crate) free: [i64; 2],
    /// Its labels and free devices.
    pub(crate) traits: Traits,
    /// Equal for nodes with the same enforced taints.
    pub(crate) taints: u64,
}

impl Room {
    /// That of a full node.
    pub(super) fn of(node: &Node) -> Self {
        let taints = hash(Vec::from_iter(node.taints.iter().filter(|taint| is_enforced(taint))));
        Self { free: [0; 2], traits: Traits::of_labels(&node.labels), taints }
    }
}

/// Nodes in the order of their free amount of one resource.
pub(crate) type ByFreeAmount<'a> = btree_map::Range<'a, (i64, Arc<str>), Room>;

/// The schedulable nodes with a free `pods` slot, once for each indexed resource.
#[derive(Debug, Default)]
pub(crate) struct RoomIndex([BTreeMap<(i64, Arc<str>), Room>; 2]);

impl RoomIndex {
    pub(crate) fn is_empty(&self) -> bool {
        self.0[0].is_empty()
    }

    /// For each resource, the nodes that have at least this much of it.
    pub(crate) fn at_least(&self, amounts: [i64; 2]) -> [ByFreeAmount<'_>; 2] {
        [0, 1].map(|at| self.0[at].range((amounts[at], Arc::from(""))..))
    }

    pub(super) fn replace(&mut self, node: &Arc<str>, before: Option<Room>, after: Option<Room>) {
        for (at, index) in self.0.iter_mut().enumerate().filter(|_| before != after) {
            let key = |room: Room| (room.free[at], node.clone());
            if let Some(before) = before {
                index.remove(&key(before));
            }
            index.extend(after.map(|room| (key(room), room)));
        }
    }
}
