//! Cheap questions about the last decision, for inspection and audit records. None changes the engine.

use std::sync::Arc;

use bigfleet_types::{
    ClusterId, EffectiveCost, MachineId, MachineState, Need, NeedKey, PenaltyBucket, UnixNanos,
};

use super::decide::Engine;
use crate::base::index::{PlaceIx, Slot};
use crate::demand::Row;
use crate::model::decision::ActionKind;
use crate::model::event::Eligibility;
use crate::preempt::{Candidate, VictimRank};
use crate::report::Alternative;

/// The state of one machine after the last decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standing {
    /// The Need that claims it; for folded gangs, the fold.
    pub claimed_by: Option<(NeedKey, Arc<Need>)>,
    /// Since when a Configured machine has been unclaimed.
    pub excess_since: Option<UnixNanos>,
    /// It is preempted, or reserved for a gang that moves.
    pub taken: bool,
    /// What may be done with it.
    pub eligibility: Eligibility,
}

impl Engine {
    /// The machines whose ids sort after `after`, in that order. A machine that was added since the last
    /// decision may be missing. Finding the first takes logarithmic time.
    pub fn machines_after(&self, after: &str) -> impl Iterator<Item = (&str, MachineState)> + use<'_> {
        let ids = &self.fleet.ids;
        ids.in_order_after(after).map(|slot| (ids.text(*slot), self.fleet.state(*slot)))
    }

    /// The state of a machine after the last decision; `None` for an unknown one. Demand that was applied
    /// since then may hide or misname the claim until the next decision.
    #[must_use]
    pub fn standing(&self, machine: &MachineId) -> Option<Standing> {
        let slot = self.fleet.ids.find(machine.as_str())?;
        let row = self.claiming_row(slot);
        let is_configured = self.fleet.state(slot) == MachineState::Configured;
        Some(Standing {
            claimed_by: row.map(|row| (row.key(&self.symbols), row.need.clone())),
            excess_since: self.fleet.excess_since(slot).filter(|_| is_configured),
            taken: self.incremental.taken.has(slot),
            eligibility: self.fleet.eligibility(slot),
        })
    }

    /// How harmful it would be to preempt a bound machine for demand elsewhere that has this priority and
    /// interruption penalty. `None` if the machine is at least as important, is protected, or serves a gang.
    /// Eligibility is not considered.
    #[must_use]
    pub fn victim_rank(&self, machine: &MachineId, preemptor: (i32, PenaltyBucket)) -> Option<VictimRank> {
        let (candidate, _) = self.candidate(machine)?;
        let (priority, interruption) = preemptor;
        candidate.rank(&self.policy.victims, priority).filter(|_| candidate.may_be_lent(interruption))
    }

    /// Like [`Self::victim_rank`], but by the rule of this engine's own preemptions: any lower priority gives way, unless
    /// it is protected. Penalties only order the victims, and the machines of gangs go last.
    #[must_use]
    pub fn victim_rank_by_priority(&self, machine: &MachineId, priority: i32) -> Option<VictimRank> {
        let (candidate, cluster) = self.candidate(machine)?;
        let may_be_preempted = candidate.may_be_preempted(self.has_reported(cluster));
        candidate.rank(&self.policy.victims, priority).filter(|_| may_be_preempted)
    }

    fn candidate(&self, machine: &MachineId) -> Option<(Candidate, &ClusterId)> {
        let slot = self.fleet.ids.find(machine.as_str())?;
        let cluster = self.symbols.name(self.fleet.cluster(slot)?);
        let rules = self.fleet_policy().map(|policy| &**policy.rules(cluster));
        Some((Candidate::of(&self.fleet, slot, self.claiming_row(slot), rules)?, cluster))
    }

    fn claiming_row(&self, slot: Slot) -> Option<&Row> {
        let cluster = self.fleet.cluster(slot);
        let row = self.incremental.claims.claimer(slot).and_then(|ix| self.demand.row(ix));
        row.filter(|row| cluster.is_none_or(|cluster| cluster == row.cluster))
    }

    /// The `most` cheapest offerings that meet the Need's requirements, hold its largest pod and have a
    /// machine that the last decision left unclaimed, each with one such machine. An offering is an instance
    /// type, zone and capacity type, Idle or Speculative. Gang domains and spreads are not considered.
    ///
    /// Takes time in proportion to the matching machine classes. Empty when no row has the Need's profile.
    #[must_use]
    pub fn cheapest_unclaimed(&self, cluster: &ClusterId, need: &Need, most: usize) -> Vec<Alternative> {
        let scope = self.symbols.scope(cluster);
        let Some(profile) = self.matching.find(need.profile.fingerprint(), scope) else { return Vec::new() };
        let dimension = |(name, amount)| Some((self.symbols.dimensions.find(name)?, amount));
        let wanted = need.min_unit.iter().filter(|(_, amount)| *amount > 0).map(dimension);
        let Some(wanted) = wanted.collect::<Option<Vec<(usize, i64)>>>() else { return Vec::new() };
        let tiers = [(PlaceIx::IDLE, ActionKind::Bootstrap), (PlaceIx::SPECULATIVE, ActionKind::Provision)];
        // Sorted by (cost, kind, id rank), one entry for each offering.
        let mut best: Vec<((EffectiveCost, ActionKind, u32), _, Slot)> = Vec::with_capacity(most + 1);
        for class in self.matching.classes(profile) {
            let traits = &self.fleet.classes.get(*class).traits;
            let limit = best.last().filter(|_| best.len() == most).map(|((last, ..), _, _)| *last);
            let cost = EffectiveCost::new(traits.price, traits.probability, need.profile.interruption());
            if limit.is_some_and(|limit| limit < cost)
                || wanted.iter().any(|(dimension, amount)| traits.capacity.get(*dimension) < *amount)
            {
                continue;
            }
            for (place, kind) in tiers {
                let Some(pool) = self.fleet.pools.find(*class, place) else { continue };
                let Some(slot) = self.first_unclaimed(self.fleet.pools.get(pool).members()) else { continue };
                let order = (cost, kind, self.fleet.rank(slot));
                let offering = (traits.instance_type, traits.zone, traits.capacity_type, kind);
                match best.iter().position(|(_, known, _)| *known == offering) {
                    Some(at) if best[at].0 < order => continue,
                    Some(at) => best[at] = (order, offering, slot),
                    None => best.push((order, offering, slot)),
                }
                best.sort_unstable_by_key(|(order, ..)| *order);
                best.truncate(most);
            }
        }
        let alternative =
            |((cost, kind, _), _, slot)| Alternative { machine: self.fleet.ids.id(slot), kind, cost };
        best.into_iter().map(alternative).collect()
    }

    /// Pools are claimed from the front, so a binary search finds the boundary.
    fn first_unclaimed(&self, members: &[Slot]) -> Option<Slot> {
        let is_claimed = |slot: &Slot| self.incremental.claims.has(*slot);
        let slot = members.get(members.partition_point(is_claimed))?;
        (!is_claimed(slot) && self.fleet.ids.is_named(*slot)).then_some(*slot)
    }
}
