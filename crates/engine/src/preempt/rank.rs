//! Ranks one machine as a victim for demand that this engine does not hold, by the rules of its own
//! preemptions.

use std::cmp::Reverse;
use std::time::Duration;

use bigfleet_types::{PenaltyBucket, StampedPenalty};

use super::importance::{occupancy, raised};
use super::score::{grace, score};
use crate::base::index::Slot;
use crate::demand::Row;
use crate::fleet::{Fleet, Importance};
use crate::fleet_policy::ClusterRules;
use crate::model::policy::VictimPolicy;

/// A machine that may be preempted. The smallest is the least harmful.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct VictimRank {
    order: (Reverse<i128>, u8),
    grace: Duration,
}

impl VictimRank {
    /// The grace period of its drain.
    #[must_use]
    pub fn grace(&self) -> Duration {
        self.grace
    }

    /// `None` unless both the priority and the interruption penalty of the machine are below those of the
    /// preemptor. A machine of a gang is never a victim, because the rest of the gang would be lost with it.
    pub(crate) fn of(
        fleet: &Fleet,
        slot: Slot,
        claiming: Option<&Row>,
        (policy, rules): (&VictimPolicy, Option<&ClusterRules>),
        (priority, interruption): (i32, PenaltyBucket),
    ) -> Option<Self> {
        let usage = fleet.usage(slot);
        let mut importance = raised(Importance::of(fleet.binding(slot)?, usage), true, claiming);
        importance.priority = rules.map_or(importance.priority, |rules| rules.capped(importance.priority));
        let in_gang = claiming.is_some_and(|row| row.need.profile.same().is_some());
        let is_lower =
            importance.priority < priority && importance.interruption < StampedPenalty::from(interruption);
        let points =
            score(policy, priority, importance.priority, importance.interruption, importance.reclamation);
        (is_lower && !in_gang).then(|| Self {
            order: (Reverse(points), occupancy(usage.map(|usage| usage.node_use))),
            grace: grace(priority, importance.priority),
        })
    }
}
