//! The node report: how each machine that has joined is used.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::{NodeReport, NodeUsage, PenaltyBucket, TypeAllocatable};
use bigfleet_types::{MachineId, UnixNanos};

use super::Config;
use super::cluster::{Cluster, NodeState};
use super::evacuation::Evacuation;
use super::machines::{Health, Machine, Machines};
use super::protection;
use super::requests::Penalties;
use super::scale_down::{IN_USE, RESERVED, ScaleDown};
use crate::node_labels::machine_label;

/// How long after the loss of its host a Node may still be Ready.
const NODE_FAILS_WITHIN: Duration = Duration::from_secs(120);

/// The highest priority and penalties of some pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Importance {
    pub(super) priority: i32,
    pub(super) penalties: Penalties,
}

impl Importance {
    pub(super) const NONE: Self = Self { priority: i32::MIN, penalties: Penalties::NONE };

    pub(super) fn max(self, priority: i32, penalties: Penalties) -> Self {
        Self { priority: self.priority.max(priority), penalties: self.penalties.max(penalties) }
    }
}

/// The inputs that determine a machine's entry in the node report.
pub(super) struct Classifier<'a> {
    pub(super) now: UnixNanos,
    pub(super) config: &'a Config,
    pub(super) cluster: &'a Cluster,
    pub(super) machines: &'a Machines,
    pub(super) scale_down: &'a ScaleDown,
    pub(super) evacuations: &'a BTreeMap<Arc<str>, Evacuation>,
    /// The highest priority and penalties of the pending pods assigned to each node.
    pub(super) assigned: &'a BTreeMap<Arc<str>, Importance>,
    pub(super) mass_failure: bool,
}

impl Classifier<'_> {
    /// The machine's entry, or `None` if it is joining or unknown.
    pub(super) fn usage(&self, id: &MachineId) -> Option<NodeUsage> {
        let machine = self.machines.all.get(id)?;
        let node = machine.node.as_ref().and_then(|name| self.cluster.nodes.get(name));
        let (node_use, reason) = match machine.health {
            Health::Joining => return None,
            Health::Healthy => self.healthy(machine, node?),
            Health::Unready(since) if node.is_some() => {
                self.unhealthy(machine, node, since, "its node is not Ready")
            }
            Health::Unready(since) => self.unhealthy(machine, node, since, "its node was deleted"),
            Health::NeverJoined(since) => self.unhealthy(machine, node, since, "its node never became Ready"),
        };
        let assigned =
            node.and_then(|node| self.assigned.get(&node.name)).copied().unwrap_or(Importance::NONE);
        let pods = node.into_iter().flat_map(|node| self.cluster.workload_pods(node));
        let Importance { mut priority, penalties } = pods.fold(assigned, |highest, pod| {
            highest.max(pod.pod.spec.priority, self.cluster.requests.penalties(&pod.pod))
        });
        // The lowest priority lets any other cluster take the machine, which is right only if nothing keeps it here.
        if node_use == Use::Busy && priority == i32::MIN {
            priority = 0;
        }
        Some(NodeUsage {
            machine_id: id.to_string(),
            r#use: node_use.into(),
            reason,
            priority,
            interruption_penalty_bucket: PenaltyBucket::from(penalties.interruption).into(),
            reclamation_penalty_bucket: PenaltyBucket::from(penalties.reclamation).into(),
        })
    }

    fn healthy(&self, machine: &Machine, node: &NodeState) -> (Use, String) {
        let busy = |reason: &str| (Use::Busy, reason.to_owned());
        if let Some(evacuation) = self.evacuations.get(&node.name) {
            return (if evacuation.finished { Use::Drained } else { Use::Movable }, String::new());
        }
        let protected = node.object.as_deref().and_then(protection::of_node);
        if let Some(reason) = protected.or_else(|| protection::of_pods(self.cluster, node)) {
            (Use::Busy, reason)
        } else if node.schedulable_since.is_none() {
            // The machine failed in its Drain, or the session of its proposal has ended.
            if machine.failed_at.is_some() && self.cluster.workload_pods(node).next().is_none() {
                return (Use::Drained, String::new());
            }
            busy("the node is cordoned")
        } else if self.assigned.contains_key(&node.name) {
            busy("a pending pod is expected on it")
        } else if self.scale_down.reserved.contains(&node.name) {
            busy(RESERVED)
        } else if self.cluster.workload_pods(node).next().is_none() {
            (Use::Empty, String::new())
        } else if self.scale_down.offered.contains(&node.name) {
            (Use::Movable, String::new())
        } else {
            busy(self.scale_down.reasons.get(&node.name).map_or(IN_USE, String::as_str))
        }
    }

    fn unhealthy(
        &self,
        machine: &Machine,
        node: Option<&NodeState>,
        since: UnixNanos,
        problem: &str,
    ) -> (Use, String) {
        let object = node.and_then(|node| node.object.as_deref());
        // A node that outlived the failure of its machine gets the usual time to recover.
        let is_confirmed = machine.failed_at.is_some_and(|at| since < at.after(NODE_FAILS_WITHIN));
        let kept = if !is_confirmed && self.now.since(since) < self.config.node_failure_timeout {
            Some("it may recover".to_owned())
        } else if !is_confirmed && self.mass_failure {
            Some("over 20 % of the nodes are unready".to_owned())
        } else if let Some(object) = object {
            protection::of_node(object)
        } else {
            self.unmatched_node(machine)
                .map(|name| format!("the node {name} may be this machine; check its providerID"))
        };
        match kept {
            Some(why) => (Use::Busy, format!("{problem}; kept because {why}")),
            None => (Use::Failed, problem.to_owned()),
        }
    }

    /// A Ready node that belongs to no machine and appeared after this one was bound.
    fn unmatched_node(&self, machine: &Machine) -> Option<&Arc<str>> {
        // Creation times have whole seconds.
        let bound_at = machine.bound_at.0.saturating_sub(1_000_000_000);
        let mut nodes = self.cluster.all_nodes();
        let found = nodes.find(|(node, object)| {
            // Its label would have linked it to this machine.
            machine_label(object).is_none()
                && object.ready
                && node.status.created.0 >= bound_at
                && self.machines.of_node(&node.name).is_none()
        });
        found.map(|(node, _)| &node.name)
    }
}

/// The current report. A roll-up carries it only while the shard has not confirmed this version.
#[derive(Debug, Default)]
pub(super) struct Report {
    nodes: BTreeMap<MachineId, NodeUsage>,
    types: Vec<TypeAllocatable>,
    pub(super) version: u64,
    /// The nodes that are reported empty, and their machines.
    pub(super) empty: BTreeSet<Arc<str>>,
    empty_machines: BTreeMap<MachineId, Arc<str>>,
    counts: BTreeMap<Use, u64>,
}

impl Report {
    /// Sets the entry of a machine; `true` when the change can alter a decision.
    pub(super) fn set(&mut self, id: &MachineId, node: Option<&Arc<str>>, usage: Option<NodeUsage>) -> bool {
        if self.nodes.get(id) == usage.as_ref() {
            return false;
        }
        self.version += 1;
        let before = self.nodes.remove(id);
        if let Some(before) = &before {
            *self.counts.entry(before.r#use()).or_default() -= 1;
        }
        if let Some(node) = self.empty_machines.remove(id) {
            self.empty.remove(&node);
        }
        if let Some(usage) = &usage {
            *self.counts.entry(usage.r#use()).or_default() += 1;
            if let (Use::Empty, Some(node)) = (usage.r#use(), node) {
                self.empty.insert(node.clone());
                self.empty_machines.insert(id.clone(), node.clone());
            }
            self.nodes.insert(id.clone(), usage.clone());
        }
        let decisive = |usage: NodeUsage| NodeUsage { reason: String::new(), ..usage };
        before.map(decisive) != usage.map(decisive)
    }

    /// Recomputes the entries of these machines. Returns `true` if a change can alter a decision.
    pub(super) fn update(&mut self, classifier: &Classifier<'_>, machines: &BTreeSet<MachineId>) -> bool {
        machines.iter().fold(false, |changed, id| {
            let node = classifier.machines.all.get(id).and_then(|machine| machine.node.as_ref());
            self.set(id, node, classifier.usage(id)) | changed
        })
    }

    /// Stops offering a machine at once, without waiting for a plan.
    pub(super) fn withdraw(&mut self, id: &MachineId) {
        let busy = |usage| NodeUsage {
            r#use: Use::Busy.into(),
            reason: "its scale-down has ended".to_owned(),
            ..usage
        };
        self.set(id, None, self.nodes.get(id).cloned().map(busy));
    }

    pub(super) fn get(&self, id: &MachineId) -> Option<&NodeUsage> {
        self.nodes.get(id)
    }

    /// Sets the instance types; `true` when they changed.
    pub(super) fn set_types(&mut self, types: Vec<TypeAllocatable>) -> bool {
        let changed = self.types != types;
        self.version += u64::from(changed);
        self.types = types;
        changed
    }

    /// Counts machines by use. `machines` is the total; those without an entry count as joining.
    pub(super) fn counts(&self, machines: usize) -> BTreeMap<&'static str, u64> {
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

    pub(super) fn message(&self, label_keys: &BTreeSet<String>) -> NodeReport {
        NodeReport {
            nodes: self.nodes.values().cloned().collect(),
            types: self.types.clone(),
            label_keys: label_keys.iter().cloned().collect(),
        }
    }
}
