//! One cluster's demand and nodes, and the roll-ups that describe them. No I/O.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::{
    CapacityNeed, ClusterCapacityNeeds, MachineState, NodeReport, NodeSelectorRequirement, NodeStateUpdate,
    NodeUsage, Unit,
};

/// An instance type of `fakecloud --seed-machines`.
#[derive(Debug, Clone, Copy)]
pub struct InstanceType {
    /// Its name.
    pub name: &'static str,
    resource: &'static str,
    /// The amount of `resource` on one machine. It differs between all types, so it identifies the type.
    amount: u32,
}

/// The types, of which `fakecloud` seeds equally many idle machines.
pub const TYPES: [InstanceType; 5] = [
    InstanceType { name: "m6i.large", resource: "cpu", amount: 2 },
    InstanceType { name: "a3-highgpu-8g", resource: "nvidia.com/gpu", amount: 8 },
    InstanceType { name: "c6i.4xlarge", resource: "cpu", amount: 16 },
    InstanceType { name: "n2-standard-32", resource: "cpu", amount: 32 },
    InstanceType { name: "r6i.xlarge", resource: "cpu", amount: 4 },
];

/// The index in [`TYPES`] of the machines that `fakecloud` seeds as already bound.
pub const SEEDED_TYPE: usize = 0;

/// Machines by index in [`TYPES`].
pub type Counts = [u32; TYPES.len()];

/// A Need for pods that each fill one machine, so that the right number of machines is known exactly.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Need {
    /// Index in [`TYPES`].
    pub instance_type: usize,
    /// Kubernetes priority. Needs of one type must differ in it.
    pub priority: i32,
    /// Number of pods.
    pub machines: u32,
}

/// How many machines of each type these Needs take.
#[must_use]
pub fn wanted(needs: &[Need]) -> Counts {
    let mut counts = Counts::default();
    needs.iter().for_each(|need| counts[need.instance_type] += need.machines);
    counts
}

#[derive(Debug)]
struct Node {
    instance_type: usize,
    drained: bool,
}

/// An operator's view of its cluster.
pub(crate) trait Model: Send + Sync {
    /// Replaces the demand, unless the cluster makes its own.
    fn set_needs(&mut self, _: Vec<Need>) {}
    /// Whether the cluster has what it asks for.
    fn is_satisfied(&self) -> bool;
    /// Applies a machine's state, and returns whether a node joined.
    fn observe(&mut self, update: NodeStateUpdate) -> Result<bool, String>;
    /// Accepts a proposal to remove a node.
    fn drain(&mut self, machine_id: &str);
    /// The next roll-up. Like the real operator's, it has a node report only if that changed.
    fn rollup(&mut self, timestamp_unix_nanos: i64) -> ClusterCapacityNeeds;
}

/// A cluster whose pods each fill a machine.
#[derive(Debug)]
pub(crate) struct Cluster {
    id: String,
    /// Whether roll-ups carry units and node reports.
    reports: bool,
    needs: Vec<Need>,
    nodes: BTreeMap<String, Node>,
    configured: Counts,
    report_changed: bool,
}

impl Cluster {
    pub(crate) fn new(id: String, reports: bool, needs: Vec<Need>) -> Self {
        Self {
            id,
            reports,
            needs,
            nodes: BTreeMap::new(),
            configured: Counts::default(),
            report_changed: true,
        }
    }
}

impl Model for Cluster {
    fn set_needs(&mut self, needs: Vec<Need>) {
        self.needs = needs;
        self.report_changed = true;
    }

    fn is_satisfied(&self) -> bool {
        self.configured == wanted(&self.needs)
    }

    fn observe(&mut self, update: NodeStateUpdate) -> Result<bool, String> {
        if update.state() != MachineState::Configured {
            if let Some(node) = self.nodes.remove(&update.machine_id) {
                self.configured[node.instance_type] -= 1;
                self.report_changed = true;
            }
            return Ok(false);
        }
        if self.nodes.contains_key(&update.machine_id) {
            return Ok(false);
        }
        // Older shards do not label the update with the instance type.
        let resources = update.resources.unwrap_or_default().resources;
        let instance_type = TYPES
            .iter()
            .position(|t| resources.get(t.resource).is_some_and(|amount| amount.parse() == Ok(t.amount)))
            .ok_or_else(|| format!("machine {} has unknown resources {resources:?}", update.machine_id))?;
        self.nodes.insert(update.machine_id, Node { instance_type, drained: false });
        self.configured[instance_type] += 1;
        self.report_changed = true;
        Ok(true)
    }

    fn drain(&mut self, machine_id: &str) {
        if let Some(node) = self.nodes.get_mut(machine_id) {
            node.drained = true;
            self.report_changed = true;
        }
    }

    fn rollup(&mut self, timestamp_unix_nanos: i64) -> ClusterCapacityNeeds {
        // Pods run on the nodes of their type in the order of the Needs; the rest are pending.
        let mut pending: Vec<u32> = self.needs.iter().map(|need| need.machines).collect();
        let send_report = self.reports && std::mem::take(&mut self.report_changed);
        let mut report = NodeReport::default();
        for (id, node) in self.nodes.iter().filter(|_| self.reports) {
            let mut pods = self.needs.iter().zip(&mut pending);
            let pod = pods.find(|(need, left)| need.instance_type == node.instance_type && **left > 0);
            let (node_use, priority) = match pod {
                _ if node.drained => (Use::Drained, i32::MIN),
                Some((need, left)) => {
                    *left -= 1;
                    (Use::Busy, need.priority)
                }
                None => (Use::Empty, i32::MIN),
            };
            if send_report {
                let (machine_id, r#use) = (id.clone(), node_use.into());
                report.nodes.push(NodeUsage { machine_id, r#use, priority, ..NodeUsage::default() });
            }
        }
        let needs = self.needs.iter().zip(pending);
        ClusterCapacityNeeds {
            cluster_id: self.id.clone(),
            timestamp_unix_nanos,
            needs: needs.map(|(need, pending)| row(need, self.reports.then_some(pending))).collect(),
            placement: self.reports,
            node_report: send_report.then_some(report),
            workload_report: None,
        }
    }
}

/// A Need on the wire; with units if the number of `pending` pods is given.
fn row(need: &Need, pending: Option<u32>) -> CapacityNeed {
    let InstanceType { name, resource, amount } = TYPES[need.instance_type];
    let pods = |count: u32| BTreeMap::from([(resource.to_owned(), (amount * count).to_string())]);
    let unit = |count: u32| Unit { resources: pods(1), count: count.into(), max_per_machine: 0 };
    CapacityNeed {
        requirements: vec![NodeSelectorRequirement {
            key: "node.kubernetes.io/instance-type".to_owned(),
            operator: Operator::In.into(),
            values: vec![name.to_owned()],
        }],
        aggregate_resources: pods(need.machines),
        min_unit: pods(1),
        priority: need.priority,
        by_units: pending.is_some(),
        units: pending.filter(|count| *count > 0).map(unit).into_iter().collect(),
        pending_pods: pending.unwrap_or(0).into(),
        ..CapacityNeed::default()
    }
}
