//! The events of a sequence that concern units and node reports.

use std::sync::Arc;

use bigfleet_engine::Event;
use bigfleet_types::placement::{NodeReport, NodeUsage, NodeUse, TypeAllocatable, Unit, UnitDemand};
use bigfleet_types::{MachineId, NanoDollars, PenaltyBucket, ResourceName, Resources};

use super::super::bytes::{Bytes, CLUSTERS, vector};
use super::{MACHINES, Pair, cores, merged};

fn units(bytes: &mut Bytes<'_>) -> UnitDemand {
    let mut demand = UnitDemand::default();
    for _ in 0..bytes.pick(&[1, 1, 2, 3, 0]) {
        let resources = if bytes.one_in(5) { vector(bytes) } else { cores(bytes.pick(&[1, 3, 5, 8, 0, 9])) };
        let count = bytes.pick(&[1, 1, 2, 3, 7, 40, u64::MAX]);
        demand.units.push(Unit::new(resources, count, bytes.pick(&[0, 0, 1, 2])));
    }
    demand.overhead = cores(bytes.pick(&[0, 0, 1, 100]));
    demand.max_effective_cost =
        bytes.one_in(6).then(|| NanoDollars::from_nano(bytes.pick(&[0, 1_000_000_000])));
    demand
}

fn usage(bytes: &mut Bytes<'_>) -> NodeUsage {
    let uses =
        [NodeUse::Busy, NodeUse::Empty, NodeUse::Movable, NodeUse::Busy, NodeUse::Drained, NodeUse::Failed];
    let mut usage = NodeUsage::new(bytes.pick(&uses));
    usage.priority = bytes.pick(&[0, 100, i32::MIN, i32::MAX]);
    usage.reclamation = bytes.pick(&[PenaltyBucket::ZERO, PenaltyBucket::PINNED]);
    usage
}

fn allocatable(bytes: &mut Bytes<'_>) -> TypeAllocatable {
    let mut known = TypeAllocatable::default();
    let pods = Resources::from_amounts([(ResourceName::new("pods"), bytes.pick(&[0, 2]))]);
    known.allocatable = cores(bytes.pick(&[7, 8, 0])).add(&pods);
    (known.overhead, known.reserved) = (cores(bytes.pick(&[0, 1])), cores(bytes.pick(&[0, 1])));
    known
}

impl Pair {
    /// Changes a row's units, makes a row plain, or changes a cluster's node report.
    pub(super) fn placement_step(&mut self, bytes: &mut Bytes<'_>) {
        let at = usize::from(bytes.byte()) % CLUSTERS.len();
        if bytes.one_in(2) { self.report(bytes, at) } else { self.set_units(bytes, at) }
    }

    fn set_units(&mut self, bytes: &mut Bytes<'_>, at: usize) {
        let (cluster, rows) = (self.demand[at].0.clone(), merged(&self.demand[at].1));
        let Some(need) = rows.values().nth(usize::from(bytes.byte()) % rows.len().max(1)) else { return };
        let units = (!bytes.one_in(5)).then(|| Arc::new(units(bytes)));
        self.units.insert(need.key(&cluster), units.clone());
        for engine in [&mut self.incremental, &mut self.full] {
            engine.apply(Event::DemandChanged {
                cluster: cluster.clone(),
                changed: vec![(Arc::new(need.clone()), units.clone())],
                removed: Vec::new(),
                at: self.now,
            });
        }
    }

    fn report(&mut self, bytes: &mut Bytes<'_>, at: usize) {
        let cluster = self.demand[at].0.clone();
        let report = self.reports.entry(cluster.clone()).or_default();
        let bound: Vec<_> =
            self.fleet.values().filter(|(machine, _)| machine.cluster.as_ref() == Some(&cluster)).collect();
        for _ in 0..bytes.byte() % 4 {
            // Some entries name a machine of another cluster, or an unknown one.
            let number = bytes.byte();
            let known =
                bound.get(usize::from(number) % (bound.len() + 1)).map(|(machine, _)| machine.id.clone());
            let id = known.unwrap_or_else(|| MachineId::trusted(format!("m-{}", number % MACHINES)));
            if bytes.one_in(4) {
                report.nodes.remove(&id);
            } else {
                report.nodes.insert(id, usage(bytes));
            }
        }
        if bytes.one_in(4) {
            report.types.insert(bytes.pick(&["t0", "t1"]).into(), allocatable(bytes));
        }
        let is_dropped = bytes.one_in(8);
        let report: Option<Arc<NodeReport>> = (!is_dropped).then(|| Arc::new(report.clone()));
        for engine in [&mut self.incremental, &mut self.full] {
            engine.apply(Event::NodeReport { cluster: cluster.clone(), report: report.clone() });
        }
    }
}
