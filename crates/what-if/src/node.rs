//! One node of a cluster, with the pods that are thought to run on it.

use std::sync::Arc;

use bigfleet_types::placement::{NodeReport, NodeUsage, NodeUse, Unit};
use bigfleet_types::{Fingerprint, Group, Machine, Profile, Resources};

/// Identifies a row of one cluster's demand.
pub(crate) type RowKey = (Fingerprint, Group);

/// The kubelet's default limit.
const DEFAULT_PODS: i64 = 110;

#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) machine: Arc<Machine>,
    pub(crate) usage: NodeUsage,
    pub(crate) pods: Vec<(RowKey, Unit)>,
    free: Resources,
    free_slots: u64,
}

impl Node {
    /// A node without pods. `overhead` is what DaemonSets request on every node.
    pub(crate) fn new(
        machine: Arc<Machine>,
        usage: NodeUsage,
        report: &NodeReport,
        overhead: &Resources,
    ) -> Self {
        let offer = match report.types.get(&machine.instance_type) {
            // Device plugins register late, so the report may lack resources that the provider declares.
            Some(known) => machine
                .capacity()
                .saturating_sub(&known.reserved)
                .max(&known.allocatable)
                .saturating_sub(&known.overhead),
            None => machine.capacity().clone(),
        };
        let slots = Some(offer.get("pods")).filter(|slots| *slots > 0).unwrap_or(DEFAULT_PODS);
        let free_slots = (slots - overhead.get("pods")).max(0).unsigned_abs();
        Self { free: offer.saturating_sub(overhead), free_slots, machine, usage, pods: Vec::new() }
    }

    /// How many more pods of a unit fit, if the node suits their profile.
    pub(crate) fn room_for(&self, row: &RowKey, unit: &Unit) -> u64 {
        // Providers rarely declare disks.
        let is_limited = |name: &str| name != "ephemeral-storage" || self.machine.capacity().get(name) > 0;
        let requests =
            unit.resources.iter().filter(|(name, amount)| *amount > 0 && is_limited(name.as_str()));
        let fits = requests.map(|(name, amount)| (self.free.get(name.as_str()) / amount).unsigned_abs());
        let same = self.pods.iter().filter(|(key, other)| key == row && other.resources == unit.resources);
        let allowed = match unit.max_per_machine {
            0 => u64::MAX,
            most => u64::from(most).saturating_sub(same.map(|(_, other)| other.count).sum()),
        };
        fits.fold(self.free_slots.min(allowed), u64::min)
    }

    /// Adds pods without changing what is reported about the node.
    pub(crate) fn hold(&mut self, row: &RowKey, unit: &Unit, count: u64) {
        self.free = self.free.saturating_sub(&unit.resources.scale(i64::try_from(count).unwrap_or(i64::MAX)));
        self.free_slots = self.free_slots.saturating_sub(count);
        add_pods(&mut self.pods, row, unit, count);
    }

    /// Adds pods that the scheduler binds here.
    pub(crate) fn bind(&mut self, row: &RowKey, profile: &Profile, unit: &Unit, count: u64) {
        self.hold(row, unit, count);
        let usage = &mut self.usage;
        usage.node_use = NodeUse::Busy;
        usage.priority = usage.priority.max(profile.priority());
        usage.interruption = usage.interruption.max(profile.interruption());
        usage.reclamation = usage.reclamation.max(profile.reclamation());
    }

    pub(crate) fn is_schedulable(&self) -> bool {
        !matches!(self.usage.node_use, NodeUse::Drained | NodeUse::Failed)
    }
}

/// Whether two units differ only in their counts.
pub(crate) fn is_same_shape(one: &Unit, other: &Unit) -> bool {
    (&one.resources, one.max_per_machine) == (&other.resources, other.max_per_machine)
}

fn add_pods(pods: &mut Vec<(RowKey, Unit)>, row: &RowKey, unit: &Unit, count: u64) {
    match pods.iter_mut().find(|(key, other)| key == row && is_same_shape(other, unit)) {
        Some((_, known)) => known.count += count,
        None => pods.push((row.clone(), Unit::new(unit.resources.clone(), count, unit.max_per_machine))),
    }
}
