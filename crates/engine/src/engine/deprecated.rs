//! Former names of public items.

use bigfleet_types::{ClusterId, UnixNanos};

use super::decide::Engine;
use super::snapshot::Snapshot;
use crate::model::decision::Decisions;
use crate::model::stats::DecisionStats;

/// The former name of [`Snapshot`].
#[deprecated(note = "renamed to `Snapshot`")]
pub type Content = Snapshot;

/// The former name of [`DecisionStats`].
#[deprecated(note = "renamed to `DecisionStats`")]
pub type Effort = DecisionStats;

impl Engine {
    /// The former name of [`Self::snapshot`].
    #[deprecated(note = "renamed to `snapshot`")]
    #[must_use]
    pub fn content(&self) -> Snapshot {
        self.snapshot()
    }

    /// The former name of [`Self::decide_full`].
    #[deprecated(note = "renamed to `decide_full`")]
    pub fn decide_afresh(&mut self, now: UnixNanos) -> Decisions {
        self.decide_full(now)
    }

    /// The former name of [`Self::stats`].
    #[deprecated(note = "renamed to `stats`")]
    #[must_use]
    pub fn effort(&self) -> DecisionStats {
        self.stats()
    }

    /// The former name of [`Self::invalidate`].
    #[deprecated(note = "renamed to `invalidate`")]
    pub fn forget(&mut self) {
        self.invalidate();
    }

    /// The former name of [`Self::has_reported`].
    #[deprecated(note = "renamed to `has_reported`")]
    #[must_use]
    pub fn heard(&self, cluster: &ClusterId) -> bool {
        self.has_reported(cluster)
    }
}

impl Snapshot {
    /// The former name of [`Self::reported_clusters`].
    #[deprecated(note = "renamed to `reported_clusters`")]
    #[must_use]
    pub fn heard(&self) -> &[ClusterId] {
        self.reported_clusters()
    }
}
