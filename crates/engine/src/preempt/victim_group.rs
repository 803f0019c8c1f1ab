//! Which machines may be victims, and the order in which they are preempted.

use std::cmp::Reverse;

use bigfleet_types::{Protections, StampedPenalty};

use super::importance::{has_pods, is_spared, occupancy, protections, raised};
use super::score;
use crate::base::index::{ClassIx, ClusterIx, Slot};
use crate::fleet::Member;
use crate::model::policy::Policy;
use crate::pass::Pass;

/// The properties that make victims interchangeable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Kind {
    pub(super) class: ClassIx,
    pub(super) cluster: ClusterIx,
    /// From the node report or attribution or, if higher, from the Need that claims the machine.
    pub(super) priority: i32,
    interruption: StampedPenalty,
    reclamation: StampedPenalty,
    occupancy: u8,
    /// It is unclaimed, no pod is reported on it, and its cluster has reported.
    excess: bool,
    /// Unless this is empty, the machines are no victims.
    pub(super) protections: Protections,
}

impl Kind {
    /// The kind of a machine; `None` if it may not be preempted, whatever its node's protections. A machine without
    /// attribution may not until its cluster has reported.
    pub(super) fn of(
        pass: &Pass<'_>,
        member: &Member,
        cluster: ClusterIx,
        has_reported: bool,
    ) -> Option<Self> {
        let importance =
            pass.fleet.membership.info(member).preemptible.filter(|importance| {
                (importance.attributed || has_reported) && !is_spared(pass, member.slot)
            })?;
        let (claiming, node_use) = (pass.claimant(member.slot), pass.fleet.membership.info(member).node_use);
        let importance = raised(importance, node_use.is_some(), claiming);
        let occupancy = occupancy(node_use);
        Some(Self {
            class: member.class,
            cluster,
            priority: pass.budgets.capped(cluster, importance.priority),
            interruption: importance.interruption,
            reclamation: importance.reclamation,
            occupancy,
            excess: claiming.is_none() && has_reported && !has_pods(node_use),
            protections: protections(pass.fleet, member.slot, pass.budgets.rules(cluster)),
        })
    }

    pub(super) fn order(&self, preemptor: i32, policy: &Policy) -> Order {
        let points =
            score::score(&policy.victims, preemptor, self.priority, self.interruption, self.reclamation);
        (!self.excess, Reverse(points), self.occupancy, self.reclamation, self.interruption)
    }
}

/// Victims of one kind, in id order.
#[derive(Debug)]
pub(super) struct VictimGroup {
    pub(super) kind: Kind,
    pub(super) slots: Vec<Slot>,
    /// Every slot before this one is taken.
    pub(super) next: usize,
}

/// The order of victims: excess first, then higher score, lower occupancy and lower penalties. Machine ids
/// break ties.
pub(super) type Order = (bool, Reverse<i128>, u8, StampedPenalty, StampedPenalty);
