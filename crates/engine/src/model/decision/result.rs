//! The result of a decision.

use std::ops::Deref;
use std::sync::Arc;

use bigfleet_types::{Need, NeedKey, Resources};

use super::action::Action;
use super::verdict_table::Verdicts;

/// The answer of one [`crate::Engine::decide`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Decisions {
    /// In emission order: acquisitions by Need in precedence order and then order of acquisition, Preempts, Reclaims
    /// by cluster and release order, Deletes by id. At most one per machine.
    pub actions: Shared<Action>,
    /// One per Need after folding, in precedence order.
    pub verdicts: Verdicts,
    /// What no phase could meet, sorted by priority descending, then fingerprint, cluster, group.
    pub shortfalls: Shared<Shortfall>,
}

/// A list. A copy is cheap and stays as it is.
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

/// A deficit that nothing in this shard can meet now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shortfall {
    /// Whose.
    pub key: NeedKey,
    /// The Need.
    pub need: Arc<Need>,
    /// How much.
    pub deficit: Resources,
    /// Whether something was preempted for it all the same.
    pub preempted: bool,
}
