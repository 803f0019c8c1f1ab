//! The node report: how each machine that has joined is used.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::node_usage::{KeptFor, Use};
use bigfleet_proto::v1alpha1::{NodeReport, NodeUsage, PenaltyBucket, PoolUsage, TypeAllocatable};
use bigfleet_types::{MachineId, Protections};

use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::controller::dispositions::Classified;
use crate::placement::disruption::method::Disposition;
use crate::placement::model::requests::Importance;

/// The entry of a machine: its disposition, and the highest priority and penalties of its pods.
pub(crate) fn usage(context: DisruptionContext<'_>, id: &MachineId, classified: Classified) -> NodeUsage {
    let Classified { disposition, progress, retire, has_waited } = classified;
    let cluster = context.cluster;
    let node = context.machines.all.get(id).and_then(|machine| cluster.nodes.get(machine.node.as_ref()?));
    let is_spare = matches!(disposition, Disposition::Spare(_));
    let kept_for = if let Disposition::Kept(what, _) = disposition { what } else { KeptFor::Unspecified };
    let (node_use, reason) = match disposition {
        Disposition::Keep(reason) | Disposition::Kept(_, reason) | Disposition::Spare(reason) => {
            (Use::Busy, reason)
        }
        Disposition::Empty => (Use::Empty, progress),
        Disposition::Movable => (Use::Movable, progress),
        Disposition::Drained => (Use::Drained, String::new()),
        Disposition::Failed(reason) => (Use::Failed, reason),
    };
    let assigned = node.and_then(|node| context.table().importance(&node.name)).unwrap_or(Importance::NONE);
    let pods = node.into_iter().flat_map(|node| cluster.workload_pods(node));
    let Importance { mut priority, penalties } = pods.fold(assigned, |highest, pod| {
        highest.max(pod.pod.spec.priority, cluster.requests.penalties(&pod.pod))
    });
    // The lowest priority lets any other cluster take the machine, which is right only if nothing but headroom keeps it here.
    if node_use == Use::Busy && priority == i32::MIN && !is_spare {
        priority = 0;
    }
    NodeUsage {
        machine_id: id.to_string(),
        r#use: node_use.into(),
        reason,
        priority,
        interruption_penalty_bucket: PenaltyBucket::from(penalties.interruption).into(),
        reclamation_penalty_bucket: PenaltyBucket::from(penalties.reclamation).into(),
        retire,
        kept_for: kept_for.into(),
        has_waited,
        pool: context.pool_of_machine(id).unwrap_or_default().to_owned(),
        // They depend on other nodes too, so the report keeps them apart.
        protections: Vec::new(),
    }
}

/// The current report. A roll-up carries it only while the shard has not confirmed this version.
#[derive(Debug, Default)]
pub(crate) struct Report {
    nodes: BTreeMap<MachineId, NodeUsage>,
    protections: BTreeMap<MachineId, Protections>,
    types: Vec<TypeAllocatable>,
    pools: Vec<PoolUsage>,
    catalogue_keys: Vec<String>,
    needs_system_node: bool,
    state_unread: bool,
    pools_are_limited: bool,
    known_taints: Vec<u32>,
    pub(crate) version: u64,
    counts: BTreeMap<Use, u64>,
}

impl Report {
    /// Sets the entry of a machine; `true` when the change can alter a decision.
    pub(crate) fn set(&mut self, id: &MachineId, usage: Option<NodeUsage>) -> bool {
        if self.nodes.get(id) == usage.as_ref() {
            return false;
        }
        self.version += 1;
        let before = self.nodes.remove(id);
        if let Some(before) = &before {
            *self.counts.entry(before.r#use()).or_default() -= 1;
        }
        if let Some(usage) = &usage {
            *self.counts.entry(usage.r#use()).or_default() += 1;
            self.nodes.insert(id.clone(), usage.clone());
        }
        let decisive = |usage: NodeUsage| NodeUsage { reason: String::new(), ..usage };
        before.map(decisive) != usage.map(decisive)
    }

    /// Stops offering a machine at once, without waiting for a plan.
    pub(crate) fn withdraw(&mut self, id: &MachineId) {
        let busy = |usage| NodeUsage {
            r#use: Use::Busy.into(),
            reason: "its scale-down has ended".to_owned(),
            ..usage
        };
        self.set(id, self.nodes.get(id).cloned().map(busy));
    }

    /// Sets the instance types; `true` when they changed.
    pub(crate) fn set_types(&mut self, types: Vec<TypeAllocatable>) -> bool {
        let changed = self.types != types;
        self.version += u64::from(changed);
        self.types = types;
        changed
    }

    /// Sets the pools and the labels of the catalogue; `true` when more than the pools' usage has changed, which goes with
    /// a change of their nodes.
    pub(crate) fn set_pools(&mut self, pools: Vec<PoolUsage>, keys: &BTreeSet<String>) -> bool {
        let settings = |pools: &[PoolUsage]| {
            let mut pools = pools.to_vec();
            pools.iter_mut().flat_map(|pool| &mut pool.limits).for_each(|limit| limit.used = 0);
            pools
        };
        if self.pools == pools && self.catalogue_keys.iter().eq(keys) {
            return false;
        }
        let is_urgent = self.catalogue_keys.iter().ne(keys) || settings(&self.pools) != settings(&pools);
        (self.version, self.pools, self.catalogue_keys) =
            (self.version + 1, pools, keys.iter().cloned().collect());
        is_urgent
    }

    /// Sets the values of the taints label that the rows were planned with; `true` when they changed.
    pub(crate) fn set_known_taints(&mut self, values: &[String]) -> bool {
        let hashes = Vec::from_iter(values.iter().map(|value| bigfleet_proto::names::pod_hash(value)));
        let changed = std::mem::replace(&mut self.known_taints, hashes) != self.known_taints;
        self.version += u64::from(changed);
        changed
    }

    pub(crate) fn set_protections(&mut self, protections: BTreeMap<MachineId, Protections>) {
        self.version += u64::from(self.protections != protections);
        self.protections = protections;
    }

    pub(crate) fn set_needs_system_node(&mut self, needs: bool) {
        self.version += u64::from(std::mem::replace(&mut self.needs_system_node, needs) != needs);
    }

    pub(crate) fn set_state_unread(&mut self, is_unread: bool) {
        self.version += u64::from(std::mem::replace(&mut self.state_unread, is_unread) != is_unread);
    }

    pub(crate) fn set_pools_are_limited(&mut self, are: bool) {
        self.version += u64::from(std::mem::replace(&mut self.pools_are_limited, are) != are);
    }

    /// Counts machines by use. `machines` is the total; those without an entry count as joining.
    pub(crate) fn counts(&self, machines: usize) -> BTreeMap<&'static str, u64> {
        let names = [
            (Use::Empty, "empty"),
            (Use::Movable, "movable"),
            (Use::Drained, "drained"),
            (Use::Failed, "failed"),
            (Use::Busy, "busy"),
        ];
        let reported = names.map(|(node_use, name)| (name, self.counts.get(&node_use).copied().unwrap_or(0)));
        reported.into_iter().chain([("joining", machines.saturating_sub(self.nodes.len()) as u64)]).collect()
    }

    pub(crate) fn message(&self, label_keys: &BTreeSet<String>) -> NodeReport {
        let entry = |(id, usage): (&MachineId, &NodeUsage)| NodeUsage {
            protections: bigfleet_proto::protection::encode(
                self.protections.get(id).copied().unwrap_or_default(),
            ),
            ..usage.clone()
        };
        NodeReport {
            nodes: self.nodes.iter().map(entry).collect(),
            types: self.types.clone(),
            label_keys: label_keys.iter().cloned().collect(),
            want_prices: true,
            accepts_price_changes: true,
            pools: self.pools.clone(),
            catalogue_keys: self.catalogue_keys.clone(),
            needs_system_node: self.needs_system_node,
            known_taints: self.known_taints.clone(),
            state_unread: self.state_unread,
            pools_are_limited: Some(self.pools_are_limited),
        }
    }
}
