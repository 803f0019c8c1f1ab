//! The complete result of a decision.

use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

use bigfleet_types::{Need, NeedKey, Resources};

use super::action::Action;
use super::packing::Packing;
use super::verdict_table::Verdicts;
use crate::model::restraint::Restraint;

/// The result of one [`crate::Engine::decide`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Decisions {
    /// At most one action per machine, in this order: acquisitions (by the precedence of their Need, then in
    /// acquisition order), Preempts, Reclaims (by cluster, then in release order), Deletes (by id).
    pub actions: Shared<Action>,
    /// One per Need after folding, in precedence order.
    pub verdicts: Verdicts,
    /// The demand that no phase could meet, sorted by priority descending, then fingerprint, cluster and
    /// group.
    pub shortfalls: Shared<Shortfall>,
    /// The plan for every row that has units, sorted by key.
    pub packings: Arc<[Packing]>,
    /// For each Need that the fleet policy left unmet, the rule that did.
    pub restraints: Arc<BTreeMap<NeedKey, Restraint>>,
}

/// An immutable list that is cheap to clone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shared<T>(pub(crate) Arc<Vec<T>>);

impl<T> Default for Shared<T> {
    fn default() -> Self {
        Vec::new().into()
    }
}

impl<T> Deref for Shared<T> {
    type Target = [T];

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<T> From<Vec<T>> for Shared<T> {
    fn from(list: Vec<T>) -> Self {
        Self(Arc::new(list))
    }
}

impl<T> FromIterator<T> for Shared<T> {
    fn from_iter<I: IntoIterator<Item = T>>(list: I) -> Self {
        Vec::from_iter(list).into()
    }
}

impl<'a, T> IntoIterator for &'a Shared<T> {
    type Item = &'a T;
    type IntoIter = std::slice::Iter<'a, T>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

/// A deficit that this shard cannot meet now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shortfall {
    /// The key of the Need.
    pub key: NeedKey,
    /// The Need.
    pub need: Arc<Need>,
    /// The missing resources.
    pub deficit: Resources,
    /// Whether machines were preempted for the Need nevertheless.
    pub preempted: bool,
}
