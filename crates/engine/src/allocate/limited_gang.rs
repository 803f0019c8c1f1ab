//! Under a fleet policy, a gang fits whole within the limits or acquires nothing.

use std::cmp::Reverse;

use crate::base::index::{PoolIx, ValueIx};
use crate::demand::Row;
use crate::model::resource_vector::ResourceVector;
use crate::pass::{Allowance, Domain, GangShape, Pass, Tier};

/// Whether an allowance has room for what a gang lacks in a domain. It is not spent, but learns of a refusal.
///
/// If the domain has too few free machines, the rest is assumed to be like the last one taken.
pub(super) fn fits(
    pass: &mut Pass<'_>,
    row: &Row,
    domain: Domain,
    missing: &ResourceVector,
    allowance: &mut Allowance,
) -> bool {
    if !allowance.restricts_acquisition() || missing.is_zero() {
        return true;
    }
    let (mut trial, mut missing) = (allowance.clone(), missing.clone());
    let (mut last, mut is_refused) = (None, false);
    for pool in pools(pass, row, domain) {
        let slot = pass.fleet.pools.get(pool).members()[0];
        let capacity = pass.fleet.capacity(slot);
        let wanted = machines_for(&missing, capacity).min(pass.free(pool).into());
        let taken = trial.take_like(pass, slot, wanted);
        missing.subtract(&capacity.times(i64::try_from(taken).unwrap_or(i64::MAX)));
        is_refused |= taken < wanted;
        last = (taken > 0).then_some(slot).or(last);
    }
    let rest = last.map(|slot| (slot, machines_for(&missing, pass.fleet.capacity(slot))));
    let fits = missing.is_zero()
        || !is_refused && rest.is_none_or(|(slot, wanted)| trial.take_like(pass, slot, wanted) == wanted);
    if !fits {
        allowance.learn_from(&trial);
    }
    fits
}

/// The best domain that holds a gang and in which it fits its limits. `missing` gives what it lacks in a domain.
pub(super) fn other_domain(
    pass: &mut Pass<'_>,
    row: &Row,
    refused: Domain,
    missing: impl Fn(ValueIx) -> ResourceVector,
) -> Option<Domain> {
    let (symbols, mut allowance) = (pass.symbols, pass.allowance(row));
    if fits(pass, row, refused, &missing(refused.value), &mut allowance) || allowance.is_used_up() {
        return None;
    }
    let (index, _) = pass.domain_capacity(GangShape::of(row), refused.key);
    let holders = index.offers().filter(|(value, offer)| offer.total.covers(&missing(*value)));
    let mut ranked: Vec<_> =
        holders.map(|(value, offer)| (Reverse(offer.rank(&missing(value))), value)).collect();
    ranked.sort_unstable_by_key(|(rank, value)| (*rank, symbols.value_text(*value)));
    let mut domains = ranked.into_iter().map(|(_, value)| Domain { key: refused.key, value });
    domains.find(|domain| fits(pass, row, *domain, &missing(domain.value), &mut allowance))
}

/// The pools of a domain with an unclaimed machine, in the order of use.
fn pools(pass: &mut Pass<'_>, row: &Row, domain: Domain) -> Vec<PoolIx> {
    let (index, supply) = pass.domain_capacity(GangShape::of(row), domain.key);
    let mut pools =
        index.candidates(supply, row, domain.value, &[Tier::Unowned, Tier::Idle, Tier::Speculative]);
    // Pool numbers depend on the order of events.
    pools.sort_by_key(|(key, pool)| (*key, pass.fleet.rank(pass.fleet.pools.get(*pool).members()[0])));
    pools.into_iter().map(|(_, pool)| pool).collect()
}

/// The number of machines after which no more of them reduce a deficit.
fn machines_for(missing: &ResourceVector, capacity: &ResourceVector) -> u64 {
    let reduced = missing.positive().filter(|at| capacity.get(*at) > 0);
    reduced
        .map(|at| missing.get(at).unsigned_abs().div_ceil(capacity.get(at).unsigned_abs()))
        .max()
        .unwrap_or(0)
}
