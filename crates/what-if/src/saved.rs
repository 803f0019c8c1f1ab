//! What an export knows of one cluster: the totals of its rows, its pending pods, and the use of its nodes.
//!
//! It does not know where the other pods run. They are estimated: each total is divided into equal pods, and those are
//! spread over the busy nodes. That gives each node its free room, and the pods that it loses.

mod node;
mod pods;
mod pools;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::sync::Arc;

use bigfleet_engine::matches;
use bigfleet_operator::placement::{Observation, Reservation};
use bigfleet_proto::validate::rollup::{RowKey, row_key};
use bigfleet_types::placement::{NodeReport, NodeUse, TypeAllocatable, Unit, UnitDemand};
use bigfleet_types::{Machine, MachineId, Need, Profile, Resources, pool, provider};

pub(crate) use self::node::Node;
pub(crate) use self::pods::{EXISTING_NODE, may_use_existing_nodes};
use self::pools::Pools;
pub(crate) use self::pools::provider_taints;
use crate::reservations;
use crate::workload::Workload;

/// The most running pods that a row is divided into.
const MAX_PODS_OF_ROW: i64 = 1_000_000;

#[derive(Debug, Clone)]
pub(crate) struct Row {
    pub(crate) need: Need,
    /// The pending pods of a row that is served by whole pods.
    pub(crate) pending: Option<UnitDemand>,
}

#[derive(Debug, Default)]
pub(crate) struct Saved {
    pub(crate) rows: BTreeMap<RowKey, Row>,
    /// The instance types of its node report; `None` for a cluster that sends only totals.
    pub(crate) types: Option<BTreeMap<Arc<str>, TypeAllocatable>>,
    pub(crate) nodes: BTreeMap<MachineId, Node>,
    /// What DaemonSets request on every node. Only rows with pending pods state it.
    pub(crate) overhead: Resources,
    pub(crate) pools: Pools,
    /// The keys of the taints that the fleet's providers declare. A row excludes those that its pending pods do not tolerate.
    pub(crate) provider_taints: BTreeSet<String>,
    /// Pods that have lost their node, with the keys of that node's taints.
    displaced: Vec<((RowKey, Unit), Vec<String>)>,
    /// Whether the running pods have been spread over the nodes. That is done only for clusters that a change touches.
    pub(crate) has_estimate: bool,
}

impl Row {
    /// The fewest equal pods that request what runs, and are no larger than the largest pod.
    fn running(&self) -> Option<Unit> {
        let total = |unit: &Unit| unit.resources.scale(i64::try_from(unit.count).unwrap_or(i64::MAX));
        let pending = self.pending.as_ref()?.units.iter().map(total);
        let running = pending.fold(self.need.aggregate.clone(), |rest, pods| rest.saturating_sub(&pods));
        let pods = running.iter().map(|(name, amount)| {
            let largest = self.need.min_unit.get(name.as_str());
            if largest > 0 { (amount - 1) / largest + 1 } else { 1 }
        });
        let pods = pods.max()?.clamp(1, MAX_PODS_OF_ROW);
        let size =
            Resources::from_amounts(running.iter().map(|(name, amount)| (name.clone(), amount / pods)));
        Some(Unit::new(size, pods.unsigned_abs(), 0))
    }
}

impl Saved {
    /// Rows with equal keys are added up.
    pub(crate) fn add_row(&mut self, need: Need, pending: Option<UnitDemand>) {
        // What a pool lacks of its minimum is no pod.
        if matches!(pool::split(need.group.as_str()), (Some(_), "minimum")) {
            return;
        }
        self.overhead =
            pending.iter().fold(self.overhead.clone(), |most, pending| most.max(&pending.overhead));
        let Some(known) = self.rows.get_mut(&row_key(&need)) else {
            self.rows.insert(row_key(&need), Row { need, pending });
            return;
        };
        known.need.aggregate = known.need.aggregate.add(&need.aggregate);
        known.need.min_unit = known.need.min_unit.max(&need.min_unit);
        pending
            .into_iter()
            .for_each(|pending| known.pending.get_or_insert_default().units.extend(pending.units));
    }

    pub(crate) fn set_report(
        &mut self,
        report: &NodeReport,
        machine: impl Fn(&MachineId) -> Option<Arc<Machine>>,
    ) {
        (self.types, self.pools) = (Some(report.types.clone()), Pools::new(report));
        for (id, usage) in &report.nodes {
            let Some(machine) = machine(id) else { continue };
            let (allocatable, overhead) = self.size(&machine);
            let free = allocatable.saturating_sub(&overhead).saturating_sub(&self.overhead);
            self.nodes.insert(id.clone(), Node::new(self.pools.labelled(machine), *usage, free));
        }
        self.pools.subtract(&self.nodes);
    }

    /// The allocatable resources of a machine's node, and what the per-node pods of its type request.
    pub(crate) fn size(&self, machine: &Machine) -> (Resources, Resources) {
        let known = self.types.as_ref().and_then(|types| {
            provider::reported_type(types, machine.provider(), &machine.instance_type, machine.node_class())
        });
        (node::allocatable(machine, known), known.map(|known| known.overhead.clone()).unwrap_or_default())
    }

    pub(crate) fn set_priority(&mut self, from: i32, to: i32) {
        self.estimate();
        let moved = Vec::from_iter(self.rows.extract_if(.., |_, row| row.need.profile.priority() == from));
        let mut renamed = BTreeMap::new();
        for (key, Row { need, pending }) in moved {
            let old = &need.profile;
            let (requirements, spread) = (old.requirements().to_vec(), old.spread().to_vec());
            let profile =
                Arc::new(Profile::new(requirements, spread, to, old.interruption(), old.reclamation()));
            let need = Need { profile, arrival: None, ..need };
            renamed.insert(key, row_key(&need));
            self.add_row(need, pending);
        }
        let rename = |(key, _): &mut (RowKey, Unit)| *key = renamed.get(key).unwrap_or(key).clone();
        self.displaced.iter_mut().map(|(pods, _)| pods).for_each(rename);
        for node in self.nodes.values_mut() {
            node.pods.iter_mut().for_each(rename);
            let priorities =
                node.pods.iter().filter_map(|(key, _)| Some(self.rows.get(key)?.need.profile.priority()));
            let highest = priorities.max().unwrap_or(to);
            if node.usage.priority == from || highest > node.usage.priority && !node.pods.is_empty() {
                node.usage.priority = highest;
            }
        }
    }

    /// Spreads the running pods over the busy nodes. A node holds a pod of the priority that it reports, and none above.
    pub(crate) fn estimate(&mut self) {
        if self.nodes.is_empty() || std::mem::replace(&mut self.has_estimate, true) {
            return;
        }
        let mut rows =
            Vec::from_iter(self.rows.iter().filter_map(|(key, row)| Some((key, row, row.running()?))));
        rows.sort_by_key(|(_, row, unit)| Reverse((row.need.profile.priority(), unit.resources.get("cpu"))));
        for (key, row, unit) in rows {
            let profile = &row.need.profile;
            let suits = |node: &&mut Node| {
                matches!(node.usage.node_use, NodeUse::Busy | NodeUse::Movable)
                    && node.usage.priority >= profile.priority()
                    && matches(profile, &node.machine)
            };
            // Pods that find no room run on nodes that are not BigFleet's.
            spread(self.nodes.values_mut().filter(suits).collect(), (key, profile), &unit);
        }
    }

    /// Removes a node whose pods need another.
    pub(crate) fn lose_node(&mut self, id: &MachineId) {
        if self.nodes.get(id).is_some_and(|node| node.usage.node_use != NodeUse::Empty) {
            self.estimate();
        }
        let Some(Node { machine, pods, .. }) = self.nodes.remove(id) else { return };
        let taints = self.pools.taints(pools::of(&machine)).chain(provider_taints(&machine));
        let taints = Vec::from_iter(taints.map(str::to_owned));
        self.displaced.extend(pods.into_iter().map(|pods| (pods, taints.clone())));
    }

    /// Removes a node whose pods fitted on the others when the export was made. Returns `false`, and keeps the node, if
    /// added pods have taken that room.
    pub(crate) fn reclaim_node(&mut self, id: &MachineId) -> bool {
        let Some(mut node) = self.nodes.remove(id) else { return true };
        let suits = |other: &Node, key: &RowKey| {
            other.is_schedulable()
                && self.rows.get(key).is_some_and(|row| matches(&row.need.profile, &other.machine))
        };
        let fits = |(key, unit): &(RowKey, Unit)| {
            let others = self.nodes.values().filter(|other| suits(other, key));
            others.fold(0_u64, |room, other| room.saturating_add(other.room(&unit.resources))) >= unit.count
        };
        if !node.pods.iter().all(fits) && self.nodes.values().any(Node::has_added_pods) {
            node.usage.node_use = NodeUse::Busy;
            self.nodes.insert(id.clone(), node);
            return false;
        }
        for (key, unit) in &node.pods {
            let Some(row) = self.rows.get(key) else { continue };
            let others = self.nodes.values_mut().filter(|other| !other.pods.is_empty() && suits(other, key));
            spread(others.collect(), (key, &row.need.profile), unit);
        }
        true
    }

    /// Whether pods wait to be handed to the operator.
    pub(crate) fn has_waiting_pods(&self) -> bool {
        !self.displaced.is_empty() || self.types.is_some() && self.pending_pods() > 0
    }

    pub(crate) fn pending_pods(&self) -> u64 {
        let units = self.rows.values().flat_map(|row| &row.pending).flat_map(|pending| &pending.units);
        units.fold(0, |sum, unit| sum.saturating_add(unit.count))
    }

    /// Removes the pods that were pending at the export. The operator has found that they fit on no existing node.
    /// Those of atomic rows become ProvisioningRequests again, which are added to `objects`.
    pub(crate) fn take_pending(&mut self, objects: &mut Vec<Observation>) -> Vec<Workload> {
        let (mut workloads, mut requests) = (Vec::new(), BTreeMap::<_, Box<Reservation>>::new());
        for (key, Row { need, pending }) in &mut self.rows {
            let Some(pending) = pending else { continue };
            for (number, unit) in std::mem::take(&mut pending.units).into_iter().enumerate() {
                let total = unit.resources.scale(i64::try_from(unit.count).unwrap_or(i64::MAX));
                need.aggregate = need.aggregate.saturating_sub(&total);
                let owner = format!("{}/{}/pending/{number}", key.0, key.1.as_str());
                let of_providers = self.provider_taints.iter().map(String::as_str);
                let tolerated = self.pools.taints(pool::name(need.group.as_str())).chain(of_providers);
                let workload = pods::workload(&owner, need, &unit, pending.never_preempts, tolerated);
                if !pending.atomic {
                    workloads.push(workload);
                    continue;
                }
                let request = requests.entry(key.1.as_str()).or_default();
                request.namespace.clone_from(&workload.spec.namespace);
                "best-effort-atomic-scale-up.autoscaling.x-k8s.io".clone_into(&mut request.class);
                request.pod_sets.push((owner.clone(), u32::try_from(unit.count).unwrap_or(u32::MAX)));
                objects.extend(reservations::template(("PodTemplate", owner), workload.spec, None));
            }
        }
        objects.extend(requests.into_iter().map(|(group, request)| reservations::accepted(group, request)));
        workloads
    }

    /// Removes the pods that have lost their node.
    pub(crate) fn take_displaced(&mut self) -> Vec<Workload> {
        let mut merged: BTreeMap<_, Unit> = BTreeMap::new();
        for ((key, unit), taints) in std::mem::take(&mut self.displaced) {
            let shape = Vec::from_iter(unit.resources.iter().map(|(name, amount)| (name.clone(), amount)));
            merged.entry((key, shape, taints)).and_modify(|known| known.count += unit.count).or_insert(unit);
        }
        let workload = |((key, _, taints), unit): ((RowKey, _, Vec<String>), Unit)| {
            let Row { need, pending } = self.rows.get(&key)?;
            let never_preempts = pending.as_ref().is_some_and(|pending| pending.never_preempts);
            let mut workload = pods::workload(
                &format!("{}/{}", key.0, key.1.as_str()),
                need,
                &unit,
                never_preempts,
                taints.iter().map(String::as_str),
            );
            may_use_existing_nodes(&mut workload.spec);
            Some(workload)
        };
        merged.into_iter().filter_map(workload).collect()
    }
}

/// Puts each pod of a unit on the emptiest node, as long as one has room.
fn spread(mut nodes: Vec<&mut Node>, (key, profile): (&RowKey, &Profile), unit: &Unit) {
    let rank = |node: &Node| {
        let room = node.room(&unit.resources);
        (room > 0, node.pods.is_empty() && node.usage.priority == profile.priority(), room)
    };
    let mut emptiest =
        BinaryHeap::from_iter(nodes.iter().zip(0..).map(|(node, at)| (rank(node), Reverse::<usize>(at))));
    for _ in 0..unit.count {
        let Some(((true, ..), Reverse(at))) = emptiest.pop() else { break };
        nodes[at].hold(key, unit);
        emptiest.push((rank(nodes[at]), Reverse(at)));
    }
}
