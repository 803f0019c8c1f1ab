//! A cluster that deploys workloads of different sizes in waves, and puts each pod on the first node with room.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::{
    CapacityNeed, ClusterCapacityNeeds, MachineState, NodeReport, NodeSelectorRequirement, NodeStateUpdate,
    NodeUsage, Unit,
};
use bigfleet_real_data::{Pod, Source, shapes};

use crate::cluster::Model;
use crate::fleet::cluster_id;

pub(super) const SHAPES: u32 = 200;
pub(super) const REAL_PODS: usize = 100;
pub(super) const ZONES: [&str; 3] = ["zone-a", "zone-b", "zone-c"];
const ZONE_KEY: &str = "topology.kubernetes.io/zone";
/// This many workloads start when all earlier ones run.
const WAVE: usize = 40;

/// Millicores and MiB.
type Amounts = [u32; 2];

struct Workload {
    size: Amounts,
    priority: i32,
    zone: Option<&'static str>,
    replicas: u32,
    pending: u32,
}

struct Node {
    zone: Option<String>,
    free: Amounts,
    usage: NodeUsage,
}

pub(super) struct MixedCluster {
    id: String,
    /// The largest first.
    deployed: Vec<Workload>,
    later: Vec<Workload>,
    nodes: BTreeMap<String, Node>,
    reported: Option<NodeReport>,
}

impl MixedCluster {
    /// Sizes differ between clusters, so that the shard cannot reuse a plan. A fifth of the workloads select a zone.
    pub(super) fn new(number: u32) -> Self {
        let workload = |at: u32| {
            let (millicores, replicas) = (100 + at * 37 % SHAPES * 10, 1 + (at * 7 + number) % 9);
            Workload {
                size: [millicores, millicores * (1 + at % 7) + number],
                priority: [0, 100, 1_000, 10_000][at as usize % 4],
                zone: ZONES.get(at as usize % 15).copied(),
                replicas,
                pending: replicas,
            }
        };
        Self::of(number, (0..SHAPES).map(workload).collect())
    }

    /// Web services, and as many pods without GPUs from the cluster's own part of the production trace.
    pub(super) fn real(number: u32) -> Self {
        let workload = |(pod, replicas): (Pod, u32)| Workload {
            size: [pod.millicores, pod.mib.max(1)],
            priority: 0,
            zone: None,
            replicas,
            pending: replicas,
        };
        let all = [Source::Web, Source::Cpu].map(|source| shapes(source, REAL_PODS / 2, number.into()));
        Self::of(number, all.into_iter().flatten().map(workload).collect())
    }

    fn of(number: u32, later: Vec<Workload>) -> Self {
        Self { id: cluster_id(number), deployed: Vec::new(), later, nodes: BTreeMap::new(), reported: None }
    }

    pub(super) fn pods(&self) -> u32 {
        self.deployed.iter().chain(&self.later).map(|workload| workload.replicas).sum()
    }

    fn is_running(&self) -> bool {
        self.deployed.iter().all(|workload| workload.pending == 0)
    }

    fn schedule(&mut self) {
        for Workload { size, priority, zone, pending, .. } in
            self.deployed.iter_mut().filter(|one| one.pending > 0)
        {
            for node in self.nodes.values_mut().filter(|node| zone.is_none() || *zone == node.zone.as_deref())
            {
                let pods = (node.free[0] / size[0]).min(node.free[1] / size[1]).min(*pending);
                if pods > 0 {
                    *pending -= pods;
                    node.free = [0, 1].map(|at| node.free[at] - pods * size[at]);
                    node.usage.set_use(Use::Busy);
                    node.usage.priority = node.usage.priority.max(*priority);
                }
            }
        }
    }
}

impl Model for MixedCluster {
    fn is_satisfied(&self) -> bool {
        self.later.is_empty() && self.is_running()
    }

    fn observe(&mut self, update: NodeStateUpdate) -> Result<bool, String> {
        let machine_id = update.machine_id.clone();
        if update.state() != MachineState::Configured {
            let had_pods = self.nodes.remove(&machine_id).is_some_and(|node| node.usage.r#use() == Use::Busy);
            return if had_pods { Err(format!("{machine_id} was taken with its pods")) } else { Ok(false) };
        }
        if self.nodes.contains_key(&machine_id) {
            return Ok(false);
        }
        let resources = update.resources.unwrap_or_default().resources;
        let amount = |name: &str, units: &[(&str, u32)]| {
            let scaled = |(unit, factor): &(&str, u32)| {
                Some(resources.get(name)?.strip_suffix(unit)?.parse::<u32>().ok()? * factor)
            };
            units
                .iter()
                .find_map(scaled)
                .ok_or_else(|| format!("machine {machine_id} has unknown resources {resources:?}"))
        };
        let free = [amount("cpu", &[("", 1_000), ("m", 1)])?, amount("memory", &[("Gi", 1_024), ("Mi", 1)])?];
        let usage =
            NodeUsage { machine_id, r#use: Use::Empty.into(), priority: i32::MIN, ..NodeUsage::default() };
        self.nodes
            .insert(update.machine_id, Node { zone: update.labels.get(ZONE_KEY).cloned(), free, usage });
        Ok(true)
    }

    fn drain(&mut self, machine_id: &str) {
        if let Some(node) = self.nodes.get_mut(machine_id).filter(|node| node.usage.r#use() == Use::Empty) {
            node.free = [0, 0];
            node.usage.set_use(Use::Drained);
        }
    }

    fn rollup(&mut self, timestamp_unix_nanos: i64) -> ClusterCapacityNeeds {
        if self.is_running() {
            self.deployed.extend(self.later.drain(self.later.len().saturating_sub(WAVE)..));
            self.deployed.sort_by_key(|workload| Reverse(workload.size));
        }
        self.schedule();
        let mut rows = BTreeMap::<_, Vec<_>>::new();
        self.deployed.iter().for_each(|one| rows.entry((one.priority, one.zone)).or_default().push(one));
        let nodes = self.nodes.values().map(|node| node.usage.clone()).collect();
        let report = Some(NodeReport { nodes, want_prices: true, ..NodeReport::default() });
        let has_changed = std::mem::replace(&mut self.reported, report.clone()) != report;
        ClusterCapacityNeeds {
            cluster_id: self.id.clone(),
            timestamp_unix_nanos,
            needs: rows.iter().map(|((priority, zone), all)| row(*priority, *zone, all)).collect(),
            placement: true,
            node_report: report.filter(|_| has_changed),
            workload_report: None,
        }
    }
}

fn row(priority: i32, zone: Option<&str>, workloads: &[&Workload]) -> CapacityNeed {
    let wire = |[cpu, memory]: Amounts| {
        BTreeMap::from([("cpu".to_owned(), format!("{cpu}m")), ("memory".to_owned(), format!("{memory}Mi"))])
    };
    let in_zone = |zone: &str| NodeSelectorRequirement {
        key: ZONE_KEY.to_owned(),
        operator: Operator::In.into(),
        values: vec![zone.to_owned()],
    };
    let unit =
        |one: &&Workload| Unit { resources: wire(one.size), count: one.pending.into(), max_per_machine: 0 };
    let units = Vec::from_iter(workloads.iter().filter(|one| one.pending > 0).map(unit));
    CapacityNeed {
        requirements: zone.map(in_zone).into_iter().collect(),
        aggregate_resources: wire(
            [0, 1].map(|at| workloads.iter().map(|one| one.size[at] * one.replicas).sum()),
        ),
        min_unit: wire([0, 1].map(|at| workloads.iter().map(|one| one.size[at]).max().unwrap_or(0))),
        priority,
        by_units: true,
        pending_pods: units.iter().map(|unit| unit.count).sum(),
        units,
        ..CapacityNeed::default()
    }
}
