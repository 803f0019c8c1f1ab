//! Chooses machines for pods by cost. It works on kinds of machines and counts, never on single pods.
//!
//! The effort is bounded by a count of operations and the random numbers have a fixed seed, so a plan depends only on
//! the arguments.

mod fill;
mod greedy;
mod rehearsal;
mod search;
mod stock;

use self::search::Search;
use self::stock::{Inventory, Stock};
use super::catalog::Catalog;
use super::cost::rounded;
use super::plan::Plan;

/// What a large plan may cost beyond the cheapest one, in thousandths, to lose less to the scheduler. On production pods,
/// more does not lower the bill.
const PREMIUM_PER_MILLE: u128 = 20;
/// The same for a plan that is small enough to be rehearsed. It may need the next size of machine.
const REHEARSED_PREMIUM_PER_MILLE: u128 = 250;
/// What pods that the scheduler leaves over cost, in their values. They wait again, and get small machines that are
/// later merged by evictions.
const SECOND_ROUND: f64 = 4.0;
/// How often a plan is searched again among its own machines.
const SEARCHES_AGAIN: usize = 3;

/// A plan, and what it depends on besides the kinds that are available at all.
pub(super) struct Found {
    pub(super) plan: Plan,
    /// Kinds with a number. The plan is the same for every inventory that agrees with this one up to these numbers.
    pub(super) asked: Vec<(usize, u64)>,
}

/// The best plan found within an inventory of machines by kind.
pub(super) fn plan(catalog: &Catalog, machines: &[u64], pods: &[u64]) -> Found {
    let inventory = Inventory::new(machines);
    let (mut plan, mut searched) = (allowing_for_gaps(catalog, &inventory, pods), machines.to_vec());
    // A restarted shard plans on the machines that are coming. If it needed fewer, one was bought in vain.
    for _ in 0..SEARCHES_AGAIN {
        let used = plan.used(machines.len());
        if used == searched || plan.machines() <= 1 {
            break;
        }
        let again = allowing_for_gaps(catalog, &Inventory::new(&used), pods);
        if catalog.worth(&again.left) > catalog.worth(&plan.left) {
            break;
        }
        (plan, searched) = (again, used);
    }
    Found { plan, asked: inventory.asked() }
}

/// Unless it is steered, the scheduler spreads small pods over all nodes, which leaves a gap on each that is too small
/// for a larger pod. So a plan with fewer gaps or more slack may be preferred to the cheapest one.
fn allowing_for_gaps(catalog: &Catalog, inventory: &Inventory<'_>, pods: &[u64]) -> Plan {
    let stock = Stock::new(inventory);
    let tops = catalog.kinds.best(catalog.kinds.roots.iter().copied(), |kind| stock.has(kind));
    let with_surcharge = |surcharge| Search::new(catalog, &tops, stock.clone(), surcharge);
    let plain = with_surcharge(0);
    let values = plain.values(&tops, pods);
    let (cheapest, gap) = (plain.run(pods), gap(&values, pods));
    if catalog.is_steered || gap == 0 || cheapest.machines() <= 1 || catalog.is_any_possible(&cheapest.left) {
        return cheapest;
    }
    let (unserved, cost) = plain.rank(&cheapest);
    let is_within = |plan: &Plan, premium| plain.rank(plan) <= (unserved, cost.plus_per_mille(premium));
    let count = pods.iter().fold(0_u64, |sum, pods| sum.saturating_add(*pods));
    if count.saturating_mul(cheapest.machines()) <= rehearsal::MOST_PAIRS && cost.grade() == (false, false) {
        let loose =
            [0, gap, gap.saturating_mul(4)].map(|surcharge| with_surcharge(surcharge).loose_plans(pods));
        let others = loose.into_iter().flatten().filter(|plan| is_within(plan, REHEARSED_PREMIUM_PER_MILLE));
        let bill = |plan: &Plan| {
            let left_over = rehearsal::left_over(catalog, plan, pods, &values);
            rounded(plain.rank(plan).1.weight() + SECOND_ROUND * left_over)
        };
        return std::iter::once(cheapest.clone()).chain(others).min_by_key(bill).unwrap_or(cheapest);
    }
    for search in [gap, gap / 4].map(with_surcharge) {
        let plan = search.run(pods);
        if is_within(&plan, PREMIUM_PER_MILLE) {
            return if search.rank(&plan) < search.rank(&cheapest) { plan } else { cheapest };
        }
    }
    cheapest
}

/// The estimated value of one machine's gap: the mean value of a pod less the lowest.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the cast saturates, and a fraction is negligible"
)]
fn gap(values: &[f64], pods: &[u64]) -> u128 {
    let served = || values.iter().copied().zip(pods).filter(|(value, _)| *value > 0.0);
    let lowest = served().map(|(value, _)| value).fold(f64::INFINITY, f64::min);
    let above: f64 = served().map(|(value, pods)| (value - lowest) * *pods as f64).sum();
    (above / served().map(|(_, pods)| *pods as f64).sum::<f64>()) as u128
}
