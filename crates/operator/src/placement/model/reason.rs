//! The reasons for which a node is removed.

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
}

impl Cause {
    pub(crate) fn describe(self) -> String {
        let action = if self.reason.is_replacement() { "is being replaced" } else { "is not needed" };
        let saving = self.saving.filter(|saving| saving.nano() > 0);
        let saving = saving.map(|saving| format!(", saving ${:.3} an hour", saving.dollars()));
        format!("the node {action} ({}{})", self.reason.name(), saving.unwrap_or_default())
    }
}
