//! Ranks one machine as a victim of a preemption that the caller decides: for another shard's demand, or to make room
//! under a limit.

use std::cmp::Reverse;
use std::time::Duration;

use bigfleet_types::{PenaltyBucket, StampedPenalty};

use super::importance::{occupancy, protections, raised};
use super::score::{grace, score};
use crate::base::index::Slot;
use crate::demand::Row;
use crate::fleet::{Fleet, Importance};
use crate::fleet_policy::ClusterRules;
use crate::model::policy::VictimPolicy;

/// A machine that may be preempted. The smallest is the least harmful.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct VictimRank {
    order: (bool, Reverse<i128>, u8),
    grace: Duration,
}

impl VictimRank {
    /// The grace period of its drain.
    #[must_use]
    pub fn grace(&self) -> Duration {
        self.grace
    }
}

/// A bound machine, with what decides whether it gives way.
pub(crate) struct Candidate {
    /// Its priority is capped by the cluster's ceiling.
    importance: Importance,
    occupancy: u8,
    in_gang: bool,
    /// Its node is protected, or the policy spares its pinned pods.
    is_exempt: bool,
}

impl Candidate {
    /// `None` if the machine is not bound.
    pub(crate) fn of(
        fleet: &Fleet,
        slot: Slot,
        claiming: Option<&Row>,
        rules: Option<&ClusterRules>,
    ) -> Option<Self> {
        let usage = fleet.usage(slot);
        let mut importance = raised(Importance::of(fleet.binding(slot)?, usage), true, claiming);
        importance.priority = rules.map_or(importance.priority, |rules| rules.capped(importance.priority));
        Some(Self {
            importance,
            occupancy: occupancy(usage.map(|usage| usage.node_use)),
            in_gang: claiming.is_some_and(|row| row.need.profile.same().is_some()),
            is_exempt: !protections(fleet, slot, rules).is_empty()
                || (importance.interruption == StampedPenalty::Infinite
                    && rules.is_some_and(|rules| rules.spare_pinned)),
        })
    }

    /// Whether it gives way to another shard's demand of a higher priority and this penalty. A machine of a gang does
    /// not, because the rest of the gang would be lost with it.
    pub(crate) fn may_be_lent(&self, interruption: PenaltyBucket) -> bool {
        self.importance.interruption < StampedPenalty::from(interruption) && !self.in_gang && !self.is_exempt
    }

    /// Whether it gives way to a higher priority in this engine. The priority of a machine without attribution is unknown
    /// until its cluster has reported.
    pub(crate) fn may_be_preempted(&self, has_reported: bool) -> bool {
        !self.is_exempt && (self.importance.attributed || has_reported)
    }

    /// `None` unless its priority is below the preemptor's.
    pub(crate) fn rank(&self, policy: &VictimPolicy, preemptor: i32) -> Option<VictimRank> {
        let Importance { priority, interruption, reclamation, .. } = self.importance;
        (priority < preemptor).then(|| {
            let points = score(policy, preemptor, priority, interruption, reclamation);
            let order = (self.in_gang, Reverse(points), self.occupancy);
            VictimRank { order, grace: grace(preemptor, priority) }
        })
    }
}
