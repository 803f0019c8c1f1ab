//! Describes the use of the policy's commitments: in the status, in the bills, and as problems.

use std::collections::BTreeMap;

use bigfleet_engine::fleet_policy::{CommitmentUse, Pricing, is_elastic};
use bigfleet_proto::v1alpha1::{CommitmentStatus, ShardProblem};
use bigfleet_types::{MachineState, UnixNanos};

use super::fleet_policy::bound_use;
use crate::control::handler::handler;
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

impl CommitmentView<'_> {
    pub(crate) fn statuses(&self, now: UnixNanos) -> Vec<CommitmentStatus> {
        let status =
            |CommitmentUse { commitment, hosts, used, waste, .. }: CommitmentUse<'_>| CommitmentStatus {
                name: commitment.name.to_string(),
                covers: Some(bound_use(&commitment.measure, commitment.amount, used)),
                machines: hosts,
                dollars_per_hour: if commitment.has_expired(now) { 0.0 } else { commitment.price.dollars() },
                waste_per_hour: waste.dollars(),
                until_unix_nanos: commitment.until.unwrap_or_default().0,
                has_expired: commitment.has_expired(now),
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
        let judge = |(CommitmentUse { commitment, used, .. }, is_matched): (CommitmentUse<'_>, &bool)| {
            let (name, unused) = (&commitment.name, commitment.amount - used);
            if commitment.has_expired(now) {
                let title = format!("The commitment {name} has expired");
                let remedy = "remove it from the fleet policy, or change its `until` if it was renewed";
                Some(problem(Kind::CommitmentExpired, title, "its machines count at list prices", remedy))
            } else if !is_matched {
                let title = format!("The commitment {name} matches no on-demand machine");
                let remedy =
                    "check its requirements, provider and resource against `bigfleet ctl machines -o json`";
                Some(problem(Kind::CommitmentUnmatched, title, "it is paid for and cannot be used", remedy))
            } else if unused as f64 > IDLE_FROM * commitment.amount as f64 && !payers.is_empty() {
                let title =
                    format!("{} of the commitment {name} are unused", commitment.measure.describe(unused));
                let cause = format!("other machines are paid for by {}", *payers);
                let remedy = "check that the requirements and weights of those pools allow the commitment's on-demand \
                              machines; `bigfleet ctl nodes` says what keeps a node from being replaced";
                Some(problem(Kind::CommitmentIdle, title, cause, remedy))
            } else {
                None
            }
        };
        pricing.coverage.uses().zip(&pricing.is_matched).filter_map(judge).collect()
    }

    /// The pools that pay most for machines to which no commitment applies, in words.
    fn payers(&self, pricing: &Pricing) -> String {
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
        let named = sums.into_iter().take(NAMED_POOLS).map(|((cluster, pool), sum)| {
            let pool = pool.map(|pool| format!("pool {pool} of ")).unwrap_or_default();
            format!("{pool}cluster {cluster} (${:.2} an hour)", dollars(sum))
        });
        Vec::from_iter(named).join(", ")
    }
}
