//! The reasons for which a node is removed.

use std::sync::Arc;

use bigfleet_types::NanoDollars;
use serde::{Deserialize, Serialize};

/// If several apply to a node, the first counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Reason {
    Unhealthy,
    Requested,
    Drifted,
    Expired,
    Cheaper,
    Underused,
    Empty,
}

impl Reason {
    pub(crate) const ALL: [Self; 7] = [
        Self::Unhealthy,
        Self::Requested,
        Self::Drifted,
        Self::Expired,
        Self::Cheaper,
        Self::Underused,
        Self::Empty,
    ];

    /// Its name in budgets, Events and metrics.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Unhealthy => "unhealthy",
            Self::Requested => "requested",
            Self::Drifted => "drifted",
            Self::Expired => "expired",
            Self::Cheaper => "cheaper",
            Self::Underused => "underused",
            Self::Empty => "empty",
        }
    }

    /// Whether the node must go, at any price.
    pub(crate) fn is_due(self) -> bool {
        self < Self::Cheaper
    }

    /// Whether a new machine may be bought for the node's pods.
    pub(crate) fn is_replacement(self) -> bool {
        self <= Self::Cheaper
    }
}

/// Why a node is being removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Cause {
    pub(crate) reason: Reason,
    /// Per hour, if it is known and the node goes for its cost.
    pub(crate) saving: Option<NanoDollars>,
    /// Whether its pods return to a pool of a higher weight, whatever that costs. Budgets count this as `Cheaper`.
    pub(crate) is_return: bool,
}

impl Cause {
    pub(crate) const RETURN: Self = Self { reason: Reason::Cheaper, saving: None, is_return: true };

    pub(crate) fn new(reason: Reason, saving: Option<NanoDollars>) -> Self {
        Self { reason, saving, is_return: false }
    }

    pub(crate) fn describe(self) -> String {
        if self.is_return {
            return "the node is being replaced (its pods return to a pool of higher weight)".to_owned();
        }
        let action = if self.reason.is_replacement() { "is being replaced" } else { "is not needed" };
        let saving = self.saving.filter(|saving| saving.nano() > 0);
        let saving = saving.map(|saving| format!(", saving ${:.3} an hour", saving.dollars()));
        format!("the node {action} ({}{})", self.reason.name(), saving.unwrap_or_default())
    }
}

/// The replacements for one reason in one pool. They start slowly, and pause together when one fails.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rollout {
    pub(crate) reason: Reason,
    /// Empty for the nodes without a pool. `None` stands for all nodes: in a cluster without pools, and in the state that
    /// release 0.3.0 has saved.
    pub(crate) pool: Option<Arc<str>>,
}

impl Rollout {
    /// Whether what applies to it also applies to `other`.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        self.reason == other.reason && (self.pool.is_none() || self.pool == other.pool)
    }
}
