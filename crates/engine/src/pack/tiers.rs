//! Prefers machines that are already paid for, while keeping the plan stable after its machines were
//! acquired.
//!
//! Acquiring a machine moves it to an earlier tier. Filling the tiers one after the other would then
//! distribute the pods differently and buy again. So a plan is always made over one set of machines without
//! regard to their tiers, and the tiers only decide that set.

use std::sync::Arc;

use smallvec::SmallVec;

use super::cache::PlanCache;
use super::catalog::Catalog;
use super::cost::Cost;
use super::plan::Plan;
use super::tier::Tier;

/// How many tiers a [`Inventory`] has.
pub(super) const TIERS: usize = Tier::Victim as usize;

/// By tier and kind: how many machines are available. An empty list stands for none.
pub(super) type Inventory = [SmallVec<u64, 4>; TIERS];

/// Adds machines of one tier and kind.
pub(super) fn stock(
    inventory: &mut Inventory,
    catalog: &Catalog,
    (tier, kind): (Tier, usize),
    machines: u64,
) {
    let inventory = &mut inventory[tier as usize];
    inventory.resize(catalog.kind_count(), 0);
    inventory[kind] += machines;
}

/// How often a set of machines is extended before the attempt to hold all pods is given up.
const TOP_UPS: usize = 8;

/// The plan that takes least from the late tiers.
pub(super) fn plan(
    cache: &mut PlanCache,
    catalog: &Catalog,
    inventory: &Inventory,
    pods: &[u64],
) -> Arc<Plan> {
    let kinds = catalog.kind_count();
    // All machines of the tiers so far, and those of them that a plan should use before it takes any other.
    let (mut all, mut held) = (vec![0; kinds], vec![0; kinds]);
    let mut best = Arc::new(Plan::none(pods));
    for more in inventory {
        add(&mut all, more);
        if !more.iter().enumerate().any(|(kind, more)| *more > 0 && catalog.holds_any(kind, &best.left)) {
            continue;
        }
        let before = std::mem::replace(&mut best, cache.plan(catalog, &all, pods));
        let used = best.used(kinds);
        if used.iter().zip(&held).any(|(used, held)| used < held) {
            let other = top_up(cache, catalog, held.clone(), &all, pods);
            if rank(catalog, inventory, &other) < rank(catalog, inventory, &best) {
                best = other;
            }
        }
        if best.unserved() > 0 && !before.batches.is_empty() {
            let extended = extend(cache, catalog, &before, &all);
            if extended.unserved() < best.unserved() {
                best = Arc::new(extended);
            }
        }
        held.iter_mut().zip(best.used(kinds)).for_each(|(held, used)| *held = used.max(*held));
        debug_assert!(held.iter().zip(&all).all(|(held, all)| held <= all));
    }
    best
}

/// Adds machines to a set until a plan over the set holds all pods, as the next pass will plan it.
fn top_up(
    cache: &mut PlanCache,
    catalog: &Catalog,
    mut set: Vec<u64>,
    all: &[u64],
    pods: &[u64],
) -> Arc<Plan> {
    let mut plan = cache.plan(catalog, &set, pods);
    for _ in 0..TOP_UPS {
        let more = cache.plan(catalog, &without(all, &set), &plan.left);
        if more.batches.is_empty() {
            break;
        }
        add(&mut set, &more.used(all.len()));
        plan = cache.plan(catalog, &set, pods);
    }
    plan
}

/// A plan followed by one for the pods that it leaves.
fn extend(cache: &mut PlanCache, catalog: &Catalog, plan: &Plan, all: &[u64]) -> Plan {
    let more = cache.plan(catalog, &without(all, &plan.used(all.len())), &plan.left);
    Plan { batches: [&plan.batches[..], &more.batches].concat(), left: more.left.clone() }
}

/// Lower is better: unserved pods, then the cost in each tier, the last tier first. Joining machines are
/// free.
pub(super) fn rank(catalog: &Catalog, inventory: &Inventory, plan: &Plan) -> (u128, [Cost; TIERS]) {
    let mut costs = [Cost::default(); TIERS];
    for (kind, mut used) in
        plan.used(catalog.kind_count()).into_iter().enumerate().filter(|(_, used)| *used > 0)
    {
        for (tier, inventory) in inventory.iter().enumerate() {
            let taken = used.min(inventory.get(kind).copied().unwrap_or(0));
            used -= taken;
            if tier != Tier::Joining as usize {
                costs[TIERS - 1 - tier] = costs[TIERS - 1 - tier] + catalog.kind(kind).cost * taken;
            }
        }
    }
    (plan.unserved(), costs)
}

fn add(sum: &mut [u64], more: &[u64]) {
    sum.iter_mut().zip(more).for_each(|(sum, more)| *sum += more);
}

fn without(all: &[u64], some: &[u64]) -> Vec<u64> {
    all.iter().zip(some).map(|(all, some)| all - some).collect()
}
