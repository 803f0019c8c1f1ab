//! Acquisition of free machines: Idle ones, then those that a commitment covers, then any others, each the cheapest first.

use super::trim;
use crate::base::index::{PoolIx, Slot};
use crate::demand::Row;
use crate::fleet_policy::Coverage;
use crate::model::resource_vector::ResourceVector;
use crate::pass::{Allowance, Domain, GangShape, Pass, Queue, Queues, Tier, Visit};

/// The limits of an acquisition.
#[derive(Debug, Clone, Copy)]
pub(super) struct Within {
    /// A gang's domain.
    pub(super) domain: Option<Domain>,
    /// Whether Speculative machines may be bought. False only for a gang that cannot be completed.
    pub(super) buys: bool,
}

impl Within {
    /// Anywhere, Speculative machines included.
    pub(super) const ANYWHERE: Self = Self { domain: None, buys: true };

    fn tiers(self) -> &'static [Tier] {
        if self.buys { &Tier::FREE } else { &[Tier::Idle] }
    }
}

/// Claims free machines until the row is covered or none helps, and returns them in the order taken.
pub(super) fn acquire(
    pass: &mut Pass<'_>,
    queues: &mut Queues,
    row: &Row,
    (remaining, allowance): (&mut ResourceVector, &mut Allowance),
    within: Within,
) -> Vec<Slot> {
    let mut taken = Vec::new();
    let missing = remaining.clone();
    let has_prepaid = allowance.coverage().is_some_and(Coverage::has_room);
    for only_paid in [true, false].into_iter().skip(usize::from(!has_prepaid)) {
        let visit = |pass: &mut Pass<'_>, slot, pool| {
            let class = pass.fleet.classes.get(pass.fleet.class_of(pool));
            if only_paid && pass.tier(pool) == Some(Tier::Speculative) && allowance.prepaid(class) < 1.0 {
                return if remaining.is_zero() { Visit::Stop } else { Visit::SkipPool };
            }
            fill(row, (remaining, allowance), &mut taken)(pass, slot, pool)
        };
        if let Some(domain) = within.domain {
            let (index, supply) = pass.domain_capacity(GangShape::of(row), domain.key);
            let inside = index.candidates(supply, row, domain.value, within.tiers());
            pass.walk(&inside, visit);
        } else {
            let requested = pass.symbols.dimensions.extended_in(&row.aggregate, &row.min_unit);
            let queue = queues.plain.entry((row.profile, requested.clone())).or_insert_with(|| {
                let order = pass.acquisition_order(row, &requested);
                Queue::new(pass, order)
            });
            queue.refresh(pass, |pass, pool| pass.acquisition_key(row, &requested, pool));
            queue.walk(pass, visit);
        }
    }
    // A later, larger machine may have made earlier ones redundant.
    if remaining.is_zero() && taken.len() > 1 {
        for slot in trim::surplus(pass, row, &missing, &mut taken) {
            allowance.give_back(pass, slot);
            pass.unclaim(slot);
        }
    }
    taken
}

/// A visitor that claims each allowed machine that covers the row's minimum unit and reduces `remaining`, and
/// appends it to `taken`.
pub(super) fn fill(
    row: &Row,
    (remaining, allowance): (&mut ResourceVector, &mut Allowance),
    taken: &mut Vec<Slot>,
) -> impl FnMut(&mut Pass<'_>, Slot, PoolIx) -> Visit {
    move |pass, slot, pool| {
        if remaining.is_zero() || allowance.is_used_up() {
            return Visit::Stop;
        }
        let capacity = pass.fleet.classes.capacity(pass.fleet.class_of(pool));
        let usable = row.usable_capacity(capacity);
        if !capacity.covers(&row.min_unit) || !usable.reduces(remaining) || !allowance.take(pass, slot) {
            return Visit::SkipPool;
        }
        remaining.subtract(&usable);
        pass.claim_in(slot, pool);
        taken.push(slot);
        Visit::Claimed
    }
}
