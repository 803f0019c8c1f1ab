//! A cluster whose roll-ups have what a real operator's have: a pool, DaemonSets, node types and a workload report.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::{
    ClusterCapacityNeeds, NamespaceUsage, NodeLoad, NodeReport, NodeSelectorRequirement, NodeStateUpdate,
    TypeAllocatable, WorkloadReport, WorkloadUsage,
};

use super::cluster::{Amounts, MixedCluster, ZONE_KEY, wire};
use crate::cluster::Model;

const CATEGORY: &str = "bigfleet.lucy.sh/instance-category";
const ARCH: &str = "bigfleet.lucy.sh/instance-arch";
const CAPACITY_TYPE: &str = "karpenter.sh/capacity-type";

/// Clones share the cluster, so that it outlives a session.
#[derive(Clone)]
pub(super) struct RealCluster {
    number: u32,
    cluster: Arc<Mutex<MixedCluster>>,
}

fn overhead(number: u32) -> Amounts {
    [150 + number % 14 * 25, 256 + number % 11 * 64]
}

impl RealCluster {
    pub(super) fn new(number: u32, boot: Duration) -> Self {
        Self { number, cluster: Arc::new(Mutex::new(MixedCluster::empty(number, boot, overhead(number)))) }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, MixedCluster> {
        self.cluster.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The requirements of one of 16 pools.
    fn pool(&self) -> [NodeSelectorRequirement; 3] {
        let one_of = |key: &str, choices: &[&str], choice: u32| NodeSelectorRequirement {
            key: key.to_owned(),
            operator: Operator::In.into(),
            values: choices[choice as usize % choices.len()].split(' ').map(str::to_owned).collect(),
        };
        [
            one_of(CATEGORY, &["c m r", "c m", "m r", "c m r t"], self.number),
            one_of(ARCH, &["amd64", "amd64 arm64"], self.number / 4),
            one_of(CAPACITY_TYPE, &["on-demand", "on-demand spot"], self.number / 8),
        ]
    }
}

/// Two workloads of ten pods for each node.
fn workloads(report: &NodeReport) -> WorkloadReport {
    let mut nodes = Vec::from_iter(report.nodes.iter().take(500).map(|node| NodeLoad {
        machine_id: node.machine_id.clone(),
        name: node.machine_id.clone(),
        pods: 20,
        ..NodeLoad::default()
    }));
    nodes.sort_by(|a, b| a.name.cmp(&b.name));
    let count = u32::try_from(nodes.len()).unwrap_or(0);
    let workload = |at: u32| WorkloadUsage {
        name: format!("service-{at:05}"),
        bound_pods: 10,
        pod_hashes: (10 * at..10 * at + 10).collect(),
        pod_nodes: (at..at + 10).map(|pod| 1 + pod % count).collect(),
        ..WorkloadUsage::default()
    };
    let workloads = (0..2 * count).map(workload).collect();
    let namespace = NamespaceUsage { name: "default".to_owned(), workloads, ..NamespaceUsage::default() };
    WorkloadReport { namespaces: vec![namespace], nodes, ..WorkloadReport::default() }
}

impl Model for RealCluster {
    fn is_satisfied(&self) -> bool {
        self.lock().is_satisfied()
    }

    fn observe(&mut self, update: NodeStateUpdate) -> Result<bool, String> {
        self.lock().observe(update)
    }

    fn drain(&mut self, machine_id: &str) {
        self.lock().drain(machine_id);
    }

    fn rollup(&mut self, timestamp_unix_nanos: i64) -> ClusterCapacityNeeds {
        let mut cluster = self.lock();
        let mut rollup = cluster.rollup(timestamp_unix_nanos);
        for row in rollup.needs.iter_mut().filter(|row| !row.units.is_empty()) {
            row.requirements.extend(self.pool());
            (row.group, row.overhead) = ("pool:general;pods".to_owned(), wire(overhead(self.number)));
        }
        if let Some(report) = &mut rollup.node_report {
            let observed = |(name, amounts): (&str, Amounts)| TypeAllocatable {
                instance_type: name.to_owned(),
                allocatable: wire(amounts),
                ..TypeAllocatable::default()
            };
            report.types = cluster.types().into_iter().map(observed).collect();
            report.label_keys = vec![ZONE_KEY.to_owned()];
            report.catalogue_keys = vec![ARCH.to_owned(), CATEGORY.to_owned()];
            report.accepts_price_changes = true;
            rollup.workload_report = Some(workloads(report));
        }
        rollup
    }
}
