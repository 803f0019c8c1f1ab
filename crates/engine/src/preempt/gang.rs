//! Preemption for gangs: all or nothing, and in another domain if the chosen one cannot be completed.

use bigfleet_types::MachineState;

use super::drains;
use super::infeasible::InfeasibleGangs;
use super::victims::{Pick, Victims};
use crate::allocate::Outcome;
use crate::base::hash::Map;
use crate::base::index::{ClassIx, KeyIx, PlaceIx, Slot, ValueIx};
use crate::demand::Row;
use crate::model::place::Place;
use crate::model::policy::Policy;
use crate::model::resource_vector::ResourceVector;
use crate::pass::{Allowance, Domain, Pass};
use crate::state::PreemptionSet;

/// A domain that preemption would complete.
struct Move {
    value: ValueIx,
    /// The machines that the gang can use there without preempting.
    have: Vec<Slot>,
    victims: Vec<Slot>,
    /// What is left after taking both.
    allowance: Allowance,
}

/// Preempts in the gang's domain if that covers the deficit; otherwise in the domain that needs the fewest
/// victims; otherwise not at all.
pub(super) fn preempt(
    pass: &mut Pass<'_>,
    row: &Row,
    outcome: &mut Outcome,
    deficit: ResourceVector,
    victims: &mut Victims,
    taken: &mut PreemptionSet,
    policy: &Policy,
) {
    let recorded = outcome.choice.as_ref().and_then(|choice| choice.domain);
    let (ix, mut unspent) = (outcome.request.ix, pass.allowance(row));
    if recorded.is_some() {
        let pick = Pick::new(deficit.clone(), unspent.clone());
        let Pick { slots, left, allowance } = victims.pick(pass, row, recorded, None, pick, taken, policy);
        if left.is_zero() {
            victims.take(pass, &slots, taken);
            outcome.preemption_mut().victims = slots;
            return pass.commit(allowance, None);
        }
        unspent.learn_from(&allowance);
    }
    let Some(key) = pass.matching.same(row.profile) else { return };
    // The failure of an earlier gang applies only if this one had no head start in its own domain.
    let kind = (row.cluster, row.profile, row.min_unit.clone(), recorded.map(|domain| domain.value));
    if deficit == row.aggregate && has_nothing(pass, row) && victims.infeasible.is(&kind, row) {
        outcome.preemption_mut().unresolved = Some(deficit);
        return pass.commit(unspent, Some(ix));
    }
    match best_move(pass, (row, outcome), key, (victims, &mut unspent), taken, policy) {
        Some(mut best) => {
            victims.infeasible = InfeasibleGangs::default();
            best.allowance.learn_from(&unspent);
            carry_out(pass, row, outcome, best, victims, taken);
        }
        None => {
            victims.infeasible.add(kind, row);
            outcome.preemption_mut().unresolved = Some(deficit);
            pass.commit(unspent, Some(ix));
        }
    }
}

/// Whether no machine is bound, being created or draining for the gang.
fn has_nothing(pass: &Pass<'_>, row: &Row) -> bool {
    !pass.fleet.membership.is_attributed(row.attribution)
        && pass.fleet.pools.draining_for(row.owner()).next().is_none()
}

fn best_move(
    pass: &Pass<'_>,
    (row, outcome): (&Row, &Outcome),
    key: KeyIx,
    (victims, unspent): (&mut Victims, &mut Allowance),
    taken: &PreemptionSet,
    policy: &Policy,
) -> Option<Move> {
    let recorded = outcome.choice.as_ref().and_then(|choice| choice.domain);
    let was_refused = pass.budgets.restraint(row, outcome.request.ix).is_some();
    let mut released = unspent.clone();
    outcome.acquired.iter().for_each(|slot| released.give_back(pass, *slot));
    let mut available = available(pass, row, key, taken);
    for class in pass.matching.classes(row.profile) {
        // Domains in which the gang has no machine are candidates too.
        if let Some(value) = pass.fleet.classes.domain(*class, key) {
            available.entry(value).or_default();
        }
    }
    let others =
        available.into_iter().filter(|(value, _)| Some(*value) != recorded.map(|domain| domain.value));
    let moves = others.filter_map(|(value, mut have)| {
        let mut pick = Pick::new(row.aggregate.clone(), released.clone());
        if pick.allowance.restricts_acquisition() {
            have.sort_unstable_by_key(|slot| {
                (pass.fleet.state(*slot) == MachineState::Speculative, pass.fleet.rank(*slot))
            });
        }
        have.retain(|slot| {
            let is_allowed = pick.allowance.take(pass, *slot);
            if is_allowed {
                pick.left.subtract(&row.usable_capacity(pass.fleet.capacity(*slot)));
            }
            is_allowed
        });
        // Without a victim or a drain, nothing would change, and allocation would refuse these machines again.
        let is_refused = was_refused
            && pick.left.is_zero()
            && have.iter().all(|slot| pass.fleet.state(*slot) != MachineState::Draining);
        let Pick { slots, left, allowance } =
            victims.pick(pass, row, Some(Domain { key, value }), None, pick, taken, policy);
        unspent.learn_from(&allowance);
        (left.is_zero() && !is_refused).then_some(Move { value, have, victims: slots, allowance })
    });
    // Prefer the fewest victims that are in use, then the fewest victims. The name breaks ties.
    moves.min_by_key(|to| {
        let claimed = to.victims.iter().filter(|slot| pass.is_claimed(**slot)).count();
        (claimed, to.victims.len(), pass.symbols.value_text(to.value))
    })
}

/// The machines that the gang could use without preempting, by domain.
fn available(pass: &Pass<'_>, row: &Row, key: KeyIx, taken: &PreemptionSet) -> Map<ValueIx, Vec<Slot>> {
    let fleet = pass.fleet;
    let mut available: Map<ValueIx, Vec<Slot>> = Map::default();
    let mut collect = |class: ClassIx, slots: &[Slot], is_free: &dyn Fn(Slot) -> bool| {
        if let Some(value) = fleet.classes.domain(class, key) {
            let free = slots.iter().copied().filter(|slot| is_free(*slot) && !taken.has(*slot));
            available.entry(value).or_default().extend(free);
        }
    };
    let unclaimed = |slot: Slot| !pass.is_claimed(slot);
    // Machines claimed at equal or higher precedence are unavailable. The gang's own claims are in another
    // domain.
    let outranked = |slot: Slot| {
        let by = pass.claimant(slot).map(|by| by.precedence);
        by.is_none_or(|by| by > row.precedence)
    };
    for member in fleet.membership.of(row.cluster) {
        let info = fleet.membership.info(member);
        let usable = member.attribution == row.attribution
            || !info.creating && info.is_vacant() && pass.suits(row, member.class);
        if info.creditable && usable && pass.matching.matches(row.profile, member.class) {
            collect(member.class, &[member.slot], &outranked);
        }
    }
    for class in pass.matching.classes(row.profile).iter().filter(|class| pass.suits(row, **class)) {
        for place in [PlaceIx::IDLE, PlaceIx::SPECULATIVE] {
            if let Some(ix) = fleet.pools.find(*class, place) {
                collect(*class, fleet.pools.get(ix).members(), &unclaimed);
            }
        }
    }
    for ix in fleet.pools.draining() {
        let pool = fleet.pools.get(*ix);
        if pass.suits(row, pool.class) && drains::part(row, true, pass, *ix).is_some() {
            collect(pool.class, pool.members(), &unclaimed);
        }
    }
    available
}

/// Reserves the new domain for the gang, and releases what it acquired in the old one.
fn carry_out(
    pass: &mut Pass<'_>,
    row: &Row,
    outcome: &mut Outcome,
    to: Move,
    victims: &Victims,
    taken: &mut PreemptionSet,
) {
    for slot in &to.have {
        if matches!(pass.fleet.place(*slot), Some(Place::Draining(_))) {
            pass.claim(*slot);
        }
    }
    taken.reserved.extend(&to.have);
    outcome.preemption_mut().reserved = to.have;
    victims.take(pass, &to.victims, taken);
    outcome.acquired.drain(..).for_each(|slot| pass.unclaim(slot));
    pass.commit(to.allowance, None);
    outcome.residual = row.aggregate.clone();
    outcome
        .request
        .credited
        .iter()
        .for_each(|slot| outcome.residual.subtract(&row.usable_capacity(pass.fleet.capacity(*slot))));
    outcome.preemption_mut().victims = to.victims;
}
