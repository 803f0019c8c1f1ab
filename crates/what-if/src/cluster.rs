//! One cluster: what the export says of it, and an operator once it has pods that need a node.
//!
//! The operator sees the export's nodes with their estimated free room, and may put pods there. It scales down only the
//! nodes that join later, because it does not know the pods of the others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_engine::{Engine, Event};
use bigfleet_operator::placement::{Observation, Owner, PodSpec, PodTemplate};
use bigfleet_proto::validate::rollup::RowKey;
use bigfleet_types::placement::{NodeReport, NodeUsage};
use bigfleet_types::{ClusterId, Machine, MachineId, Need, UnixNanos};
use serde_json::Value;

use crate::manifest::Manifest;
use crate::operator::Operator;
use crate::saved::{EXISTING_NODE, Saved, may_use_existing_nodes};
use crate::workload::MAX_PODS;

/// The most steps for which new nodes wait for the operator and the engine to agree.
const MAX_BOOT_STEPS: usize = 4;

pub(crate) struct Cluster {
    id: ClusterId,
    pub(crate) saved: Saved,
    /// What changes have added, until the first step.
    added: Manifest,
    /// Machines whose nodes are about to appear, and for how many steps they have waited.
    joined: Vec<Arc<Machine>>,
    boot_steps: usize,
    pub(crate) operator: Option<Box<Operator>>,
    /// Whether machines of one instance type may differ, so that the size of one says nothing about the next.
    pub(crate) has_mixed_types: bool,
    /// As [`Operator::binds_like_scheduler`].
    pub(crate) binds_like_scheduler: bool,
    /// The rows that the engine has.
    sent: BTreeSet<RowKey>,
    /// Whether the engine has yet to learn of a change.
    pub(crate) is_changed: bool,
}

impl Cluster {
    pub(crate) fn new(id: ClusterId) -> Self {
        let (saved, added, joined, boot_steps, sent) = Default::default();
        Self {
            id,
            saved,
            added,
            joined,
            boot_steps,
            operator: None,
            has_mixed_types: false,
            binds_like_scheduler: false,
            sent,
            is_changed: true,
        }
    }

    fn reports_nodes(&self) -> bool {
        self.saved.types.is_some()
    }

    pub(crate) fn priorities(&self) -> impl Iterator<Item = i32> {
        let saved = self.saved.rows.values().map(|row| row.need.profile.priority());
        saved.chain(self.added.workloads.iter().map(|workload| workload.spec.priority))
    }

    pub(crate) fn node_use(&self, id: &MachineId) -> Option<NodeUsage> {
        let reported = || self.operator.as_ref()?.report.usage.nodes.get(id).copied();
        self.saved.nodes.get(id).map(|node| node.usage).or_else(reported)
    }

    /// Only before the first step.
    pub(crate) fn add(&mut self, Manifest { workloads, objects, pools }: Manifest) -> Result<(), String> {
        if !self.reports_nodes() {
            if has_reservation(&objects) || !pools.is_empty() {
                return Err(
                    "pools, buffers and requests need a cluster whose operator runs with --rollup-mode=pods"
                        .to_owned(),
                );
            }
            for workload in workloads {
                let total = workload.total().map_err(|problem| format!("{}: {problem}", workload.name))?;
                total.into_iter().for_each(|need| self.saved.add_row(need, None));
            }
            return Ok(());
        }
        self.added.workloads.extend(workloads);
        self.added.objects.extend(objects);
        self.added.pools.extend(pools);
        match self.added.workloads.iter().map(|workload| workload.replicas).sum() {
            0..=MAX_PODS => Ok(()),
            pods => {
                Err(format!("the manifests add {pods} pods to one cluster; at most {MAX_PODS} are simulated"))
            }
        }
    }

    /// Only before the first step.
    pub(crate) fn set_priority(&mut self, from: i32, to: i32) {
        self.saved.set_priority(from, to);
        let added = self.added.workloads.iter_mut().filter(|workload| workload.spec.priority == from);
        added.for_each(|workload| workload.set_priority(to));
    }

    /// Adds the node of a machine that has joined, if the cluster reports on its nodes.
    pub(crate) fn add_node(&mut self, machine: &Arc<Machine>) {
        if self.reports_nodes() && !self.saved.nodes.contains_key(&machine.id) {
            self.joined.push(machine.clone());
        }
    }

    /// Removes a node that is lost or preempted. Its pods need another.
    pub(crate) fn lose_node(&mut self, machine: &Machine) {
        self.saved.lose_node(&machine.id);
        self.forget_node(machine);
    }

    /// Removes a node that was offered for scale-down. Returns `false` if it stays, because its pods no longer fit elsewhere.
    pub(crate) fn reclaim_node(&mut self, machine: &Machine) -> bool {
        self.is_changed = true;
        let is_empty = match &mut self.operator {
            Some(operator) if !self.saved.nodes.contains_key(&machine.id) => {
                operator.drain(machine.id.as_str())
            }
            _ => self.saved.reclaim_node(&machine.id),
        };
        if is_empty {
            self.forget_node(machine);
        }
        self.record_bindings();
        is_empty
    }

    fn forget_node(&mut self, machine: &Machine) {
        self.joined.retain(|other| other.id != machine.id);
        self.operator.iter_mut().for_each(|operator| operator.remove_node(machine));
        self.is_changed = true;
    }

    fn has_news(&self) -> bool {
        !(self.added.workloads.is_empty()
            && self.added.objects.is_empty()
            && self.joined.is_empty()
            && self.added.pools.is_empty())
            || self.saved.has_waiting_pods()
    }

    pub(crate) fn is_at_rest(&self) -> bool {
        !self.is_changed
            && self.joined.is_empty()
            && self.operator.as_ref().is_none_or(|operator| !operator.is_awake())
    }

    /// Hands the operator what has happened, and lets it work for one interval.
    ///
    /// # Errors
    /// As [`Operator::step`].
    pub(crate) fn step(&mut self) -> Result<(), String> {
        // A real machine takes far longer to boot than a roll-up takes to be answered. Pods that needed another answer,
        // such as the fleet's zones, must not find the first nodes before their own machines are chosen.
        let is_negotiating = self.operator.as_ref().is_some_and(|operator| operator.is_negotiating());
        let waits = is_negotiating && !self.joined.is_empty() && self.boot_steps < MAX_BOOT_STEPS;
        self.boot_steps = if waits { self.boot_steps + 1 } else { 0 };
        let booting = if waits { std::mem::take(&mut self.joined) } else { Vec::new() };
        // Whatever brings news also changes the cluster or adds a node.
        if (self.is_changed || !self.joined.is_empty()) && (self.operator.is_some() || self.has_news()) {
            self.inform_operator();
        }
        self.joined = booting;
        if let Some(operator) = self.operator.as_mut().filter(|operator| operator.is_awake()) {
            self.is_changed |= operator.step()?;
            self.record_bindings();
        }
        Ok(())
    }

    fn inform_operator(&mut self) {
        let Self { id, saved, added, joined, operator, .. } = self;
        let Manifest { workloads, objects, pools } = std::mem::take(added);
        let operator = operator.get_or_insert_with(|| Box::new(start_operator(id, saved, pools)));
        operator.binds_like_scheduler = self.binds_like_scheduler;
        // Even a full node is a domain for the spread of an added pod.
        let needs_all_nodes = !workloads.is_empty() || has_reservation(&objects);
        if needs_all_nodes {
            saved.estimate();
        }
        for mut object in objects {
            if let Observation::DaemonSet(_, Some(spec))
            | Observation::PodTemplate(_, Some(PodTemplate { spec, .. })) = &mut object
            {
                may_use_existing_nodes(spec);
            }
            operator.observe(object);
        }
        let displaced = saved.take_displaced();
        for node in saved.nodes.values_mut().filter(|node| node.is_schedulable()) {
            let is_due = match &node.shown {
                Some(shown) => *shown != node.free,
                None => needs_all_nodes || displaced.iter().any(|pods| node.room(&pods.spec.requests) > 0),
            };
            if is_due {
                operator.put_node(&node.machine, node.free.clone(), Some(EXISTING_NODE));
                node.shown = Some(node.free.clone());
            }
        }
        for machine in std::mem::take(joined) {
            let (allocatable, overhead) = saved.size(&machine);
            operator.join(&machine, allocatable, overhead);
        }
        for mut workload in workloads {
            may_use_existing_nodes(&mut workload.spec);
            operator.add_workload(workload);
        }
        let mut requests = Vec::new();
        displaced
            .into_iter()
            .chain(saved.take_pending(&mut requests))
            .for_each(|pods| operator.add_workload(pods));
        requests.into_iter().for_each(|object| operator.observe(object));
    }

    fn record_bindings(&mut self) {
        for (name, pod) in self.operator.iter_mut().flat_map(|operator| operator.take_bindings()) {
            if let Some(node) = self.saved.nodes.get_mut(&MachineId::trusted(&*name)) {
                node.bind(&pod);
                self.is_changed = true;
            }
        }
    }

    /// Sends the engine the export's rows and nodes together with the operator's.
    pub(crate) fn report_to(&mut self, engine: &mut Engine, now: UnixNanos) {
        let saved = self.saved.rows.iter();
        let mut rows = BTreeMap::from_iter(saved.map(|(key, row)| {
            (key.clone(), (Arc::new(row.need.clone()), row.pending.clone().map(Arc::new)))
        }));
        for (key, row) in self.operator.iter().flat_map(|operator| &operator.rows) {
            let mut need = Need::clone(&row.need);
            if let Some((known, _)) = rows.get(key) {
                (need.aggregate, need.arrival) = (need.aggregate.add(&known.aggregate), known.arrival);
            }
            rows.insert(key.clone(), (Arc::new(need), row.demand().cloned()));
        }
        let before = std::mem::replace(&mut self.sent, rows.keys().cloned().collect());
        let removed = Vec::from_iter(before.into_iter().filter(|key| !rows.contains_key(key)));
        engine.apply(Event::DemandChanged {
            cluster: self.id.clone(),
            changed: rows.into_values().collect(),
            removed,
            at: now,
        });
        if let Some(types) = &self.saved.types {
            let mut report = NodeReport::default();
            report.types.clone_from(types);
            report.nodes = self.saved.nodes.iter().map(|(id, node)| (id.clone(), node.usage)).collect();
            let live = self.operator.as_ref().map(|operator| &operator.report.usage);
            report.pools = self.saved.pools.limits(live.map(|live| &live.pools), &self.saved.nodes);
            if let Some(live) = live {
                report.nodes.extend(live.nodes.clone());
                report.types.extend(live.types.clone().into_iter().filter(|_| !self.has_mixed_types));
            }
            engine.apply(Event::NodeReport { cluster: self.id.clone(), report: Some(Arc::new(report)) });
        }
        self.is_changed = false;
    }
}

/// The DaemonSets of the export become one, which runs on every new node.
fn start_operator(id: &ClusterId, saved: &Saved, added_pools: BTreeMap<Arc<str>, Value>) -> Operator {
    let has_pools = saved.pools.exist() || !added_pools.is_empty();
    let pools = has_pools.then(|| saved.pools.observations(added_pools, &saved.nodes));
    let mut operator = Operator::start(id.clone(), pools);
    if !saved.overhead.is_empty() {
        let (mut spec, mut owner) = (PodSpec::default(), Owner::default());
        (owner.uid, owner.kind) = ("saved".into(), "DaemonSet".to_owned());
        (spec.requests, spec.owner) = (saved.overhead.clone(), Some(owner));
        operator.observe(Observation::DaemonSet("saved".into(), Some(Arc::new(spec))));
    }
    operator
}

fn has_reservation(objects: &[Observation]) -> bool {
    objects.iter().any(|object| matches!(object, Observation::Reservation(..)))
}
