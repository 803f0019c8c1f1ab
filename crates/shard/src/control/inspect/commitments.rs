//! Describes the use of the policy's commitments: in the status, in the bills, and as problems.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::fleet_policy::{Commitment, CommitmentUse, Pricing, is_elastic};
use bigfleet_proto::v1alpha1::{CommitmentStatus, ShardProblem};
use bigfleet_types::{CapacityType, ClusterId, Machine, MachineState, NanoDollars, UnixNanos, attributes};
use serde_json::Value;

use super::fleet_policy::bound_use;
use crate::control::handler::handler;
use crate::control::state::inventory::record::Record;
use crate::control::state::{CycleResults, Inventory, Placement, Reconcile};
use crate::convert::dollars;
use crate::problem::{Kind, problem};
use crate::published::Bills;

/// A smaller unused part is put down to the sizes of machines.
const IDLE_FROM: f64 = 0.1;
const NAMED_POOLS: usize = 5;

handler! {
    /// Reads the use of the commitments for inspection.
    struct CommitmentView {
        reads { inventory: Inventory, placement: Placement, reconcile: Reconcile, results: CycleResults }
    }
}

/// What is paid for a machine in an hour, with its share of the commitments. `None` if it is not billed, as a slot is not
/// until the provider accepts its Create.
pub(super) fn billed(pricing: Option<&Pricing>, record: &Record) -> Option<NanoDollars> {
    let machine = Some(&record.machine).filter(|machine| record.is_billed() && machine.incurs_cost())?;
    let Some(pricing) = pricing else { return Some(machine.price) };
    let hosts = machine.cluster.as_ref().and_then(|cluster| pricing.hosts.get(cluster));
    // The last decision has priced most hosts, and matching the commitments again takes longer.
    let known =
        hosts.and_then(|all| Some(&all[all.binary_search_by(|host| host.machine.cmp(&machine.id)).ok()?]));
    Some(known.map_or_else(|| pricing.coverage.billed(machine), |host| host.billed))
}

/// The machines whose bill differs from their list price, each with the difference in nano-dollars an hour. With commitments
/// it visits every machine.
pub(super) fn discounts<'a>(
    results: &'a CycleResults,
    inventory: &'a Inventory,
) -> impl Iterator<Item = (&'a Machine, i128)> {
    results.pricing.iter().flat_map(|pricing| {
        let covered = inventory.iter().map(|(_, record)| record).filter(|one| {
            matches!(one.machine.capacity_type, CapacityType::OnDemand | CapacityType::Reserved)
        });
        let discount = |record: &'a Record| {
            Some((
                &*record.machine,
                i128::from(record.machine.price.nano() - billed(Some(pricing), record)?.nano()),
            ))
        };
        covered.filter_map(discount).filter(|(_, discount)| *discount != 0)
    })
}

impl CommitmentView<'_> {
    pub(crate) fn statuses(&self, now: UnixNanos) -> Vec<CommitmentStatus> {
        let status = |CommitmentUse { commitment, hosts, used, waste, check, .. }: CommitmentUse<'_>| {
            let has_expired = commitment.has_expired(now);
            CommitmentStatus {
                name: commitment.name.to_string(),
                covers: Some(bound_use(&commitment.measure, commitment.amount, used)),
                machines: hosts,
                dollars_per_hour: commitment.price.filter(|_| !has_expired).unwrap_or_default().dollars(),
                waste_per_hour: waste.dollars(),
                until_unix_nanos: commitment.until.unwrap_or_default().0,
                has_expired,
                is_unpriced: commitment.price.is_none() && !has_expired,
                price_problem: check.problem(commitment).filter(|_| !has_expired).unwrap_or_default(),
            }
        };
        self.results.pricing.iter().flat_map(|pricing| pricing.coverage.uses()).map(status).collect()
    }

    /// Each cluster pays its hosts' shares of the commitments. What nobody uses counts as idle.
    pub(crate) fn bills(&self, now: UnixNanos) -> Bills {
        let mut bills = self.inventory.gauges().bills();
        let Some(pricing) = &self.results.pricing else { return bills };
        for (cluster, bill) in &mut bills.clusters {
            let hosts = pricing.hosts.get(cluster).into_iter().flatten();
            let change = hosts.map(|host| i128::from(host.billed.nano() - host.list.nano())).sum::<i128>();
            *bill = (*bill + change as f64 / 1e9).max(0.0);
        }
        bills.commitments = self.statuses(now);
        let waste: f64 = bills.commitments.iter().map(|one| one.waste_per_hour).sum();
        bills.idle = (bills.idle + pricing.unbound_change as f64 / 1e9).max(0.0) + waste;
        bills
    }

    pub(crate) fn problems(&self, now: UnixNanos) -> Vec<ShardProblem> {
        let Some(pricing) = self.results.pricing.as_ref().filter(|_| self.reconcile.is_complete()) else {
            return Vec::new();
        };
        let payers = std::cell::LazyCell::new(|| self.payers(pricing));
        let judge = |(CommitmentUse { commitment, used, check, .. }, is_matched): (
            CommitmentUse<'_>,
            &bool,
        )| {
            let (name, unused) = (&commitment.name, commitment.amount - used);
            let (noun, kind) = (commitment.noun(), commitment.capacity_type().label().unwrap_or_default());
            if commitment.has_expired(now) {
                let title = format!("The {noun} {name} has expired");
                let remedy = "remove it from the fleet policy, or change its `until` if it was renewed";
                let effect = if commitment.is_reservation {
                    "none of its machines is launched"
                } else {
                    "its machines count at list prices"
                };
                Some(problem(Kind::CommitmentExpired, title, effect, remedy))
            } else if !is_matched {
                let title = format!("The {noun} {name} matches no {kind} machine");
                let remedy =
                    "check its requirements, provider and resource against `bigfleet ctl machines -o json`";
                Some(problem(Kind::CommitmentUnmatched, title, "it is paid for and cannot be used", remedy))
            } else if !check.is_implausible()
                && !commitment.is_reservation
                && unused as f64 > IDLE_FROM * commitment.amount as f64
                && !payers.is_empty()
            {
                let title =
                    format!("{} of the commitment {name} are unused", commitment.measure.describe(unused));
                let named = Vec::from_iter(payers.iter().map(|payer| self.describe(payer, commitment)));
                let cause = format!("other machines are paid for by {}", named.join("; "));
                let remedy = "let those pools allow the commitment's on-demand machines; if they do, `bigfleet ctl nodes` \
                              says what keeps each node, and a node is replaced only if that saves enough";
                Some(problem(Kind::CommitmentIdle, title, cause, remedy))
            } else {
                None
            }
        };
        let of_prices = pricing.coverage.uses().filter(|one| !one.commitment.has_expired(now));
        let of_uses = pricing.coverage.uses().zip(&pricing.is_matched).filter_map(judge);
        of_prices.filter_map(of_price).chain(of_uses).collect()
    }

    /// The pools that pay most for machines to which no commitment applies.
    fn payers(&self, pricing: &Pricing) -> Vec<Payer<'_>> {
        let mut sums: BTreeMap<_, i128> = BTreeMap::new();
        for (_, record) in self.inventory.iter().filter(|(_, one)| one.state() == MachineState::Configured) {
            let machine = &record.machine;
            let Some(cluster) = machine.cluster.as_ref().filter(|_| is_elastic(machine.capacity_type)) else {
                continue;
            };
            let covered = pricing.hosts.get(cluster).map_or(&[][..], Vec::as_slice);
            if covered.binary_search_by(|host| host.machine.cmp(&machine.id)).is_err() {
                let pool = self
                    .placement
                    .reports
                    .get(cluster)
                    .and_then(|known| known.report.pool_of.get(&machine.id));
                *sums.entry((cluster, pool)).or_default() += i128::from(machine.price.nano());
            }
        }
        let mut sums = Vec::from_iter(sums);
        sums.sort_by_key(|(_, sum)| std::cmp::Reverse(*sum));
        sums.truncate(NAMED_POOLS);
        sums
    }

    /// A payer, and the requirement of its pool that rules out the commitment's machines if there is one.
    fn describe(&self, ((cluster, pool), sum): &Payer<'_>, commitment: &Commitment) -> String {
        let spec =
            pool.and_then(|pool| self.placement.reports.get(cluster)?.report.usage.pool_specs.get(pool));
        let spec: Value = spec.and_then(|spec| serde_json::from_str(spec).ok()).unwrap_or_default();
        let classes = self.inventory.capacity_counts().from(0).map(|(_, class)| &*class.sample);
        let mut covered = Vec::from_iter(classes.filter(|machine| commitment.applies_to(machine)));
        let mut requirements = spec["template"]["spec"]["requirements"].as_array().into_iter().flatten();
        let excluding = requirements.find(|one| {
            covered.retain(|machine| may_meet(machine, one));
            covered.is_empty()
        });
        let why = excluding
            .and_then(|one| one["key"].as_str())
            .map(|key| format!(", whose requirement on {key} excludes the commitment's machines"));
        let pool = pool.map(|pool| format!("pool {pool} of ")).unwrap_or_default();
        format!("{pool}cluster {cluster} (${:.2} an hour){}", dollars(*sum), why.unwrap_or_default())
    }
}

fn of_price(CommitmentUse { commitment, check, .. }: CommitmentUse<'_>) -> Option<ShardProblem> {
    let (name, why) = (&commitment.name, check.problem(commitment)?);
    Some(if check.is_implausible() {
        let title = format!("The commitment {name} has an implausible price, and is not used");
        let cause = format!("{why}. No pod moves for it, and its machines count at list prices");
        problem(Kind::CommitmentImplausible, title, cause, check.remedy())
    } else {
        let cause = "its amount cannot be checked, and costs count its machines at list prices";
        problem(
            Kind::CommitmentUnpriced,
            format!("The commitment {name} has no price"),
            cause,
            check.remedy(),
        )
    })
}

/// A cluster and its pool, with nano-dollars an hour.
type Payer<'a> = ((&'a ClusterId, Option<&'a Arc<str>>), i128);

/// A label that the machine lacks may be one that the pool puts on its nodes.
fn may_meet(machine: &Machine, requirement: &Value) -> bool {
    let key = attributes::canonical(requirement["key"].as_str().unwrap_or_default());
    let Some(value) = machine.described(&key) else { return true };
    let mut values = requirement["values"].as_array().into_iter().flatten().filter_map(Value::as_str);
    let order =
        values.clone().next().and_then(|bound| Some(value.parse::<i64>().ok()?.cmp(&bound.parse().ok()?)));
    match requirement["operator"].as_str().unwrap_or_default() {
        "In" => values.any(|one| one == value),
        "NotIn" => values.all(|one| one != value),
        "DoesNotExist" => false,
        "Gt" => order.is_some_and(Ordering::is_gt),
        "Gte" => order.is_some_and(Ordering::is_ge),
        "Lt" => order.is_some_and(Ordering::is_lt),
        "Lte" => order.is_some_and(Ordering::is_le),
        _ => true,
    }
}
