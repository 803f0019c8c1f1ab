//! Describes a cluster's CapacityPools with their limits, nodes and cost.

use std::collections::BTreeMap;

use bigfleet_engine::fleet_policy::Measure;
use bigfleet_proto::v1alpha1::PoolRow;
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, ResourceName, Resources, pool};

use super::fleet_policy::bound_use;
use crate::control::handler::handler;
use crate::control::state::{CycleResults, Demand, Inventory, Placement};
use crate::convert::{count, dollars};

handler! {
    /// Reads pools for inspection.
    struct PoolView {
        reads { demand: Demand, inventory: Inventory, placement: Placement, results: CycleResults }
    }
}

/// The sums over a pool's nodes and rows.
#[derive(Default)]
struct Sums {
    row: PoolRow,
    allocatable: Resources,
    nano_dollars: i128,
}

impl PoolView<'_> {
    /// By name. A pool that was deleted is listed for as long as it has nodes.
    pub(crate) fn of_cluster(&self, cluster: &ClusterId) -> Vec<PoolRow> {
        let Some(report) = self.placement.reports.get(cluster).map(|known| &known.report) else {
            return Vec::new();
        };
        let mut pools = BTreeMap::from_iter(report.usage.pools.keys().map(|name| (&**name, Sums::default())));
        let pricing = self.results.pricing.as_ref();
        let covered = pricing.and_then(|all| all.hosts.get(cluster)).map_or(&[][..], Vec::as_slice);
        for (id, name) in &report.pool_of {
            let Some(machine) =
                self.inventory.machine(id).filter(|one| one.cluster.as_ref() == Some(cluster))
            else {
                continue;
            };
            let host = covered.binary_search_by(|host| host.machine.cmp(id)).ok().map(|at| &covered[at]);
            let node_use = report.usage.nodes.get(id).map(|usage| usage.node_use);
            let sums = pools.entry(name).or_default();
            sums.allocatable = sums.allocatable.add(machine.capacity());
            sums.nano_dollars += i128::from(host.map_or(machine.price, |host| host.billed).nano());
            sums.row.nodes += 1;
            sums.row.committed_nodes += i64::from(host.is_some());
            sums.row.leaving_nodes +=
                i64::from(matches!(node_use, Some(NodeUse::Empty | NodeUse::Movable | NodeUse::Drained)));
        }
        for row in self.demand.get(cluster).into_iter().flat_map(|demand| demand.rows.in_force.values()) {
            let own = pool::name(row.need.group.as_str()).and_then(|name| pools.get_mut(name));
            if let Some((sums, extension)) = own.zip(row.extension.as_ref()) {
                sums.row.pending_pods += count(extension.pending_pods);
            }
        }
        let finish = |(name, Sums { row, allocatable, nano_dollars }): (&str, Sums)| {
            let limits = report.usage.pools.get(name);
            let problem = report.pool_problems.get(name).map(|problem| &**problem);
            PoolRow {
                name: name.to_owned(),
                problem: problem
                    .or(limits.is_none().then_some("it has been deleted"))
                    .unwrap_or_default()
                    .to_owned(),
                limits: limits
                    .into_iter()
                    .flatten()
                    .map(|one| bound_use(&measure(one), one.limit, one.used))
                    .collect(),
                allocatable: Some((&allocatable).into()),
                dollars_per_hour: dollars(nano_dollars),
                drifted_nodes: report.drifted_nodes.get(name).copied().unwrap_or(0).into(),
                ..row
            }
        };
        pools.into_iter().map(finish).collect()
    }
}

fn measure(limit: &pool::Limit) -> Measure {
    match &*limit.name {
        pool::NODES => Measure::Machines,
        pool::DOLLARS => Measure::Dollars,
        resource => Measure::Resource(ResourceName::new(resource)),
    }
}
