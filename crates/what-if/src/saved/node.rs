//! A node of an export, with the pods that are estimated to run on it.

use std::sync::Arc;

use bigfleet_operator::placement::PodSpec;
use bigfleet_proto::validate::rollup::RowKey;
use bigfleet_types::placement::{NodeUsage, NodeUse, TypeAllocatable, Unit};
use bigfleet_types::{Machine, PenaltyBucket, Quantity, ResourceName, Resources, Rounding, family};

const PODS: &str = "pods";
/// What a node is assumed to have if nothing states it: the kubelet's default limit, and a disk that limits nothing.
const UNDECLARED: [(&str, i128); 2] = [(PODS, 110), ("ephemeral-storage", 100 << 40)];

#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) machine: Arc<Machine>,
    pub(crate) usage: NodeUsage,
    pub(super) pods: Vec<(RowKey, Unit)>,
    /// What the estimated pods leave.
    pub(crate) free: Resources,
    /// What the operator was last told is free; `None` while it does not know the node.
    pub(crate) shown: Option<Resources>,
    /// What the pods request that the operator has put here.
    added: Resources,
}

/// `known` is what the cluster has learned from nodes of the machine's type.
pub(super) fn allocatable(machine: &Machine, known: Option<&TypeAllocatable>) -> Resources {
    let declared = machine.capacity();
    // Device plugins register late, so the report may lack resources that the provider declares.
    let stated = known.map_or_else(
        || declared.clone(),
        |known| declared.saturating_sub(&known.reserved).max(&known.allocatable),
    );
    let assumed = UNDECLARED.into_iter().filter(|(name, _)| stated.get(name) == 0).map(|(name, units)| {
        let quantity = Quantity::from_nano(units * 1_000_000_000, family(name));
        (ResourceName::new(name), Resources::amount(name, quantity, Rounding::Down))
    });
    stated.add(&Resources::from_amounts(assumed))
}

fn with_slot(requests: &Resources) -> Resources {
    requests.max(&Resources::from_amounts([(ResourceName::new(PODS), 1)]))
}

impl Node {
    pub(super) fn new(machine: Arc<Machine>, usage: NodeUsage, free: Resources) -> Self {
        Self { machine, usage, pods: Vec::new(), free, shown: None, added: Resources::EMPTY }
    }

    /// How many more pods of this size fit.
    pub(crate) fn room(&self, requests: &Resources) -> u64 {
        let requests = requests.iter().map(|(name, amount)| (name.as_str(), amount)).chain([(PODS, 1)]);
        let fits =
            requests.map(|(name, amount)| (self.free.get(name) - self.added.get(name)).max(0) / amount);
        fits.min().unwrap_or(0).unsigned_abs()
    }

    /// Adds one estimated pod. What is reported about the node does not change.
    pub(super) fn hold(&mut self, row: &RowKey, unit: &Unit) {
        self.free = self.free.saturating_sub(&with_slot(&unit.resources));
        match self.pods.iter_mut().find(|(key, other)| key == row && other.resources == unit.resources) {
            Some((_, known)) => known.count += 1,
            None => self.pods.push((row.clone(), Unit::new(unit.resources.clone(), 1, 0))),
        }
    }

    /// Records a pod that the operator has put here.
    pub(crate) fn bind(&mut self, pod: &PodSpec) {
        self.added = self.added.add(&with_slot(&pod.requests));
        let usage = &mut self.usage;
        usage.node_use = NodeUse::Busy;
        usage.priority = usage.priority.max(pod.priority);
        usage.interruption = usage.interruption.max(pod.interruption.unwrap_or(PenaltyBucket::ZERO));
        usage.reclamation = usage.reclamation.max(pod.reclamation.unwrap_or(PenaltyBucket::ZERO));
    }

    pub(super) fn has_added_pods(&self) -> bool {
        !self.added.is_empty()
    }

    pub(crate) fn is_schedulable(&self) -> bool {
        !matches!(self.usage.node_use, NodeUse::Drained | NodeUse::Failed)
    }
}
