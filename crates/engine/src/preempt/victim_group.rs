//! Groups.

use std::cmp::Reverse;

use bigfleet_types::StampedPenalty;

use super::importance::{has_pods, occupancy, raised};
use super::score;
use crate::base::index::{ClassIx, ClusterIx, Slot};
use crate::fleet::Member;
use crate::model::policy::Policy;
use crate::pass::Pass;

/// What makes victims equal, but for the id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Kind {
    pub(super) class: ClassIx,
    pub(super) cluster: ClusterIx,
    /// The reported or stamped one or, if higher, that of the Need that claims the machine.
    pub(super) priority: i32,
    interruption: StampedPenalty,
    reclamation: StampedPenalty,
    occupancy: u8,
    /// Nobody claims it, no pod is reported on it, and its cluster has spoken.
    excess: bool,
}

impl Kind {
    /// That of a machine, if it may be preempted. One that lost its stamps is nobody's prey before its cluster has `has_reported`.
    pub(super) fn of(
        pass: &Pass<'_>,
        member: &Member,
        cluster: ClusterIx,
        has_reported: bool,
    ) -> Option<Self> {
        let importance = pass
            .fleet
            .membership
            .info(member)
            .preemptible
            .filter(|importance| importance.attributed || has_reported)?;
        let (claiming, node_use) = (pass.claimant(member.slot), pass.fleet.membership.info(member).node_use);
        let importance = raised(importance, node_use.is_some(), claiming);
        let occupancy = occupancy(node_use);
        Some(Self {
            class: member.class,
            cluster,
            priority: importance.priority,
            interruption: importance.interruption,
            reclamation: importance.reclamation,
            occupancy,
            excess: claiming.is_none() && has_reported && !has_pods(node_use),
        })
    }

    pub(super) fn order(&self, preemptor: i32, policy: &Policy) -> Order {
        let points =
            score::score(&policy.victims, preemptor, self.priority, self.interruption, self.reclamation);
        (!self.excess, Reverse(points), self.occupancy, self.reclamation, self.interruption)
    }
}

/// Victims of one kind, in the order of ids.
#[derive(Debug)]
pub(super) struct VictimGroup {
    pub(super) kind: Kind,
    pub(super) slots: Vec<Slot>,
    /// Every slot before this one is taken.
    pub(super) next: usize,
}

/// Excess first, then by score, then the less occupied, then the less valuable. Ids break ties.
pub(super) type Order = (bool, Reverse<i128>, u8, StampedPenalty, StampedPenalty);
