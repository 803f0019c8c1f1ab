//! A model of one cluster's operator and scheduler: which pods are pending, and what it reports about its nodes.
//!
//! A shard knows each row's total requests and its pending pods, but not where the others run. The model divides the
//! total into equal pods and spreads them over the busy nodes. Plain rows need no model: their demand is the total.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::sync::Arc;

use bigfleet_engine::{Engine, matches};
use bigfleet_types::placement::{NodeReport, NodeUsage, NodeUse, Unit, UnitDemand};
use bigfleet_types::{ClusterId, Group, Machine, MachineId, Need, Profile, Resources, UnixNanos};

use crate::manifest::Workload;
use crate::node::{Node, RowKey, is_same_shape};

/// The most running pods that a row is divided into.
const MAX_PODS_OF_ROW: i64 = 1_000_000;

#[derive(Debug, Clone)]
struct Row {
    need: Need,
    /// The pending pods of a row that is served by whole pods.
    pending: Option<UnitDemand>,
}

#[derive(Debug, Default)]
pub(crate) struct Cluster {
    rows: BTreeMap<RowKey, Row>,
    /// Rows that the engine has to forget.
    removed: Vec<RowKey>,
    /// The instance types of its node report; `None` for a cluster that sends none.
    report: Option<NodeReport>,
    nodes: BTreeMap<MachineId, Node>,
    /// Whether the running pods have been spread over the nodes. That is done only for clusters that a change touches.
    pub(crate) has_estimate: bool,
    /// Whether the engine has yet to learn of a change.
    pub(crate) is_changed: bool,
}

fn row_key(need: &Need) -> RowKey {
    (need.profile.fingerprint(), need.group.clone())
}

fn total(unit: &Unit) -> Resources {
    unit.resources.scale(i64::try_from(unit.count).unwrap_or(i64::MAX))
}

impl Row {
    fn add_pending(&mut self, unit: Unit) {
        let units = &mut self.pending.get_or_insert_default().units;
        match units.iter_mut().find(|known| is_same_shape(known, &unit)) {
            Some(known) => known.count += unit.count,
            None => units.push(unit),
        }
    }

    /// The fewest equal pods that request what runs, and are no larger than the largest pod.
    fn running(&self) -> Option<Unit> {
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

impl Cluster {
    /// Rows with equal keys are added up.
    pub(crate) fn add_row(&mut self, need: Need, pending: Option<UnitDemand>) {
        self.is_changed = true;
        let Some(known) = self.rows.get_mut(&row_key(&need)) else {
            self.rows.insert(row_key(&need), Row { need, pending });
            return;
        };
        known.need.aggregate = known.need.aggregate.add(&need.aggregate);
        known.need.min_unit = known.need.min_unit.max(&need.min_unit);
        pending.into_iter().flat_map(|pending| pending.units).for_each(|unit| known.add_pending(unit));
    }

    pub(crate) fn set_report(
        &mut self,
        report: &NodeReport,
        machine: impl Fn(&MachineId) -> Option<Arc<Machine>>,
    ) {
        let overhead = self.overhead();
        let node = |(id, usage): (&MachineId, &NodeUsage)| {
            Some((id.clone(), Node::new(machine(id)?, *usage, report, &overhead)))
        };
        self.nodes = report.nodes.iter().filter_map(node).collect();
        let mut types = NodeReport::default();
        types.types.clone_from(&report.types);
        (self.report, self.is_changed) = (Some(types), true);
    }

    /// What DaemonSets request. Only rows with pending pods state it.
    fn overhead(&self) -> Resources {
        let stated = self.rows.values().flat_map(|row| &row.pending);
        stated.fold(Resources::EMPTY, |most, pending| most.max(&pending.overhead))
    }

    pub(crate) fn priorities(&self) -> impl Iterator<Item = i32> {
        self.rows.values().map(|row| row.need.profile.priority())
    }

    pub(crate) fn node_use(&self, id: &MachineId) -> Option<NodeUsage> {
        self.nodes.get(id).map(|node| node.usage)
    }

    pub(crate) fn add(&mut self, Workload { pod, replicas, max_per_machine }: Workload) {
        let unit = Unit::new(pod.min_unit.clone(), replicas, max_per_machine);
        let need = Need { aggregate: total(&unit), ..pod };
        if self.report.is_none() {
            return self.add_row(need, None);
        }
        self.estimate();
        // As the operator names the rows that it serves by whole pods.
        let group =
            if need.group.is_none() { "pods".to_owned() } else { format!("pods/{}", need.group.as_str()) };
        let need = Need { group: Group::new(&group), ..need };
        let (key, mut pending) = (row_key(&need), UnitDemand::default());
        pending.overhead = self.overhead();
        self.add_row(need, Some(pending));
        self.schedule(&key, unit, true);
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
            renamed.insert(key.clone(), row_key(&need));
            self.add_row(need, pending);
            self.removed.push(key);
        }
        for node in self.nodes.values_mut() {
            node.pods.iter_mut().for_each(|(key, _)| *key = renamed.get(key).unwrap_or(key).clone());
            let priorities =
                node.pods.iter().filter_map(|(key, _)| Some(self.rows.get(key)?.need.profile.priority()));
            let highest = priorities.max().unwrap_or(to);
            if node.usage.priority == from || highest > node.usage.priority && !node.pods.is_empty() {
                node.usage.priority = highest;
            }
        }
    }

    /// Spreads the running pods over the busy nodes. A node holds a pod of the priority that it reports, and none above.
    fn estimate(&mut self) {
        if self.report.is_none() || std::mem::replace(&mut self.has_estimate, true) {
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
            let mut nodes: Vec<&mut Node> = self.nodes.values_mut().filter(suits).collect();
            let rank = |node: &Node| {
                let room = node.room_for(key, &unit);
                (room > 0, node.pods.is_empty() && node.usage.priority == profile.priority(), room)
            };
            let mut emptiest = BinaryHeap::from_iter(
                nodes.iter().zip(0..).map(|(node, at)| (rank(node), Reverse::<usize>(at))),
            );
            // Pods that find no room run on nodes that are not BigFleet's.
            for _ in 0..unit.count {
                let Some(((true, ..), Reverse(at))) = emptiest.pop() else { break };
                nodes[at].hold(key, &unit, 1);
                emptiest.push((rank(nodes[at]), Reverse(at)));
            }
        }
    }

    /// Binds pods to nodes that have room. With `may_wait`, the others become pending.
    fn schedule(&mut self, key: &RowKey, mut unit: Unit, may_wait: bool) {
        let Some(row) = self.rows.get_mut(key) else { return };
        let profile = &row.need.profile;
        // Where gangs and spread pods may go depends on the other pods, so the engine plans for them.
        let is_free = profile.same().is_none() && profile.spread().is_empty();
        let nodes =
            self.nodes.values_mut().filter(|node| node.is_schedulable() && matches(profile, &node.machine));
        for node in nodes.take_while(|_| is_free) {
            let count = node.room_for(key, &unit).min(unit.count);
            if count > 0 {
                node.bind(key, profile, &unit, count);
                unit.count -= count;
            }
            if unit.count == 0 {
                return;
            }
        }
        if may_wait {
            row.add_pending(unit);
        }
    }

    /// Removes nodes. Pods of a node that was reclaimed are known to fit elsewhere; others may become pending.
    pub(crate) fn remove_nodes(&mut self, ids: &[MachineId], were_reclaimed: bool) {
        if !ids.iter().any(|id| self.nodes.contains_key(id)) {
            return;
        }
        if ids.iter().filter_map(|id| self.nodes.get(id)).any(|node| node.usage.node_use != NodeUse::Empty) {
            self.estimate();
        }
        let mut pods =
            Vec::from_iter(ids.iter().filter_map(|id| self.nodes.remove(id)).flat_map(|node| node.pods));
        pods.sort_by_key(|(key, _)| Reverse(self.rows.get(key).map(|row| row.need.profile.priority())));
        pods.into_iter().for_each(|(key, unit)| self.schedule(&key, unit, !were_reclaimed));
        self.is_changed = true;
    }

    /// Adds the node of a machine that has joined, if the cluster reports on its nodes.
    pub(crate) fn add_node(&mut self, machine: &Arc<Machine>) {
        if let Some(report) = self.report.as_ref().filter(|_| !self.nodes.contains_key(&machine.id)) {
            let node = Node::new(machine.clone(), NodeUsage::new(NodeUse::Empty), report, &self.overhead());
            self.nodes.insert(machine.id.clone(), node);
            self.is_changed = true;
        }
    }

    /// Binds pending pods to the node that the engine planned for them, if it has joined.
    pub(crate) fn bind_planned(&mut self, key: &RowKey, unit: &Unit, id: &MachineId, count: u64) {
        if !self.nodes.contains_key(id) {
            return;
        }
        // The estimate counts every pod that is not pending as running on the earlier nodes.
        self.estimate();
        let (Some(row), Some(node)) = (self.rows.get_mut(key), self.nodes.get_mut(id)) else { return };
        let Some(units) = row.pending.as_mut().map(|pending| &mut pending.units) else { return };
        let Some(pending) = units.iter_mut().find(|known| is_same_shape(known, unit) && known.count >= count)
        else {
            return;
        };
        pending.count -= count;
        units.retain(|unit| unit.count > 0);
        node.bind(key, &row.need.profile, unit, count);
        self.is_changed = true;
    }

    /// Sends the engine a roll-up.
    pub(crate) fn report_to(&mut self, engine: &mut Engine, id: &ClusterId, now: UnixNanos) {
        let rows =
            self.rows.values().map(|row| (Arc::new(row.need.clone()), row.pending.clone().map(Arc::new)));
        self.removed.retain(|key| !self.rows.contains_key(key));
        engine.apply_rows(id.clone(), rows.collect(), &std::mem::take(&mut self.removed), now);
        if let Some(mut report) = self.report.clone() {
            report.nodes = self.nodes.iter().map(|(id, node)| (id.clone(), node.usage)).collect();
            engine.apply_report(id.clone(), Some(Arc::new(report)));
        }
        self.is_changed = false;
    }
}
