//! A cluster that deploys workloads of different sizes in waves, and puts each pod on the first node with room.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::{
    CapacityNeed, ClusterCapacityNeeds, MachineState, NodeReport, NodeSelectorRequirement, NodeStateUpdate,
    NodeUsage, Unit,
};
use bigfleet_real_data::Pod;
use tokio::time::Instant;

use crate::cluster::Model;
use crate::fleet::cluster_id;

pub(super) const SHAPES: u32 = 200;
pub(super) const ZONES: [&str; 3] = ["zone-a", "zone-b", "zone-c"];
pub(super) const ZONE_KEY: &str = "topology.kubernetes.io/zone";
const TYPE_KEY: &str = "node.kubernetes.io/instance-type";
/// This many workloads start when all earlier ones run.
const WAVE: usize = 40;

/// Millicores and MiB.
pub(super) type Amounts = [u32; 2];

struct Workload {
    size: Amounts,
    priority: i32,
    zone: Option<&'static str>,
    replicas: u32,
    pending: u32,
}

struct Node {
    instance_type: String,
    allocatable: Amounts,
    /// When its boot ends.
    joins_at: Option<Instant>,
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
    /// The time from a machine's configuration until its node joins.
    boot: Duration,
    /// What the DaemonSets take on each node.
    overhead: Amounts,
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

    /// A cluster without workloads.
    pub(super) fn empty(number: u32, boot: Duration, overhead: Amounts) -> Self {
        Self { boot, overhead, ..Self::of(number, Vec::new()) }
    }

    fn of(number: u32, later: Vec<Workload>) -> Self {
        let (deployed, nodes, boot) = (Vec::new(), BTreeMap::new(), Duration::ZERO);
        Self { id: cluster_id(number), deployed, later, nodes, reported: None, boot, overhead: [0, 0] }
    }

    /// Adds pods at once. With `is_spread`, they are divided among the zones.
    pub(super) fn deploy(&mut self, pod: Pod, replicas: u32, is_spread: bool) {
        let size = [pod.millicores.max(1), pod.mib.max(1)];
        for zone in ZONES.iter().cycle().take(replicas as usize).map(|zone| is_spread.then_some(*zone)) {
            match self.deployed.iter_mut().find(|one| (one.size, one.zone) == (size, zone)) {
                Some(one) => (one.replicas, one.pending) = (one.replicas + 1, one.pending + 1),
                None => self.deployed.push(Workload { size, priority: 0, zone, replicas: 1, pending: 1 }),
            }
        }
        self.deployed.sort_by_key(|workload| Reverse(workload.size));
    }

    /// Ends the pods of a node, and leaves it to be removed.
    pub(super) fn empty_a_node(&mut self) {
        if let Some(node) = self.nodes.values_mut().find(|node| node.usage.r#use() == Use::Busy) {
            (node.free, node.usage.has_waited) = ([0, 0], true);
            node.usage.set_use(Use::Empty);
        }
    }

    /// Leaves no room, so that the next pod needs a machine.
    pub(super) fn fill(&mut self) {
        self.nodes.values_mut().for_each(|node| node.free = [0, 0]);
    }

    pub(super) fn has_booted_node(&self, now: Instant) -> bool {
        self.nodes.values().any(|node| node.joins_at.is_some_and(|at| at <= now))
    }

    /// Makes the next roll-up carry the node report, as the first one of a session does.
    pub(super) fn forget_session(&mut self) {
        self.reported = None;
    }

    /// The instance types of the nodes, with what they offer.
    pub(super) fn types(&self) -> BTreeMap<&str, Amounts> {
        self.nodes.values().map(|node| (&*node.instance_type, node.allocatable)).collect()
    }

    pub(super) fn pods(&self) -> u32 {
        self.deployed.iter().chain(&self.later).map(|workload| workload.replicas).sum()
    }

    fn is_running(&self) -> bool {
        self.deployed.iter().all(|workload| workload.pending == 0)
    }

    fn schedule(&mut self) {
        let now = Instant::now();
        self.nodes.values_mut().for_each(|node| _ = node.joins_at.take_if(|at| *at <= now));
        for Workload { size, priority, zone, pending, .. } in
            self.deployed.iter_mut().filter(|one| one.pending > 0)
        {
            let joined = self.nodes.values_mut().filter(|node| node.joins_at.is_none());
            for node in joined.filter(|node| zone.is_none() || *zone == node.zone.as_deref()) {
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
        let allocatable =
            [amount("cpu", &[("", 1_000), ("m", 1)])?, amount("memory", &[("Gi", 1_024), ("Mi", 1)])?];
        let usage =
            NodeUsage { machine_id, r#use: Use::Empty.into(), priority: i32::MIN, ..NodeUsage::default() };
        let node = Node {
            instance_type: update.labels.get(TYPE_KEY).cloned().unwrap_or_default(),
            allocatable,
            joins_at: Some(Instant::now() + self.boot),
            zone: update.labels.get(ZONE_KEY).cloned(),
            free: [0, 1].map(|at| allocatable[at].saturating_sub(self.overhead[at])),
            usage,
        };
        self.nodes.insert(update.machine_id, node);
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
        let joined = self.nodes.values().filter(|node| node.joins_at.is_none());
        let nodes = joined.map(|node| node.usage.clone()).collect();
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

pub(super) fn wire([cpu, memory]: Amounts) -> BTreeMap<String, String> {
    BTreeMap::from([("cpu".to_owned(), format!("{cpu}m")), ("memory".to_owned(), format!("{memory}Mi"))])
}

fn row(priority: i32, zone: Option<&str>, workloads: &[&Workload]) -> CapacityNeed {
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
