//! Deletes the Nodes that machines leave behind.
//!
//! When a Node is deleted, Kubernetes removes its pods without asking the kubelet, and a StatefulSet starts them
//! elsewhere. So a Node is deleted only if it has no pod that could start elsewhere, or the shard has confirmed that
//! its host has stopped.
//!
//! A kubelet registers only when it starts. A Ready Node therefore stays, cordoned, unless it is certain that a new
//! kubelet will join.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::operator_message::Payload;
use bigfleet_proto::v1alpha1::{NodeObservation, NodeStateUpdate, OperatorMessage};
use bigfleet_types::{MachineId, MachineState, UnixNanos, keys, provider};

use super::Core;
use super::writes::Key;
use crate::drain::counts;
use crate::io::{Output, Write};
use crate::node_annotations::{self, is_our_cordon};
use crate::node_labels::{self, MachineLabel, machine_label};
use crate::objects::{Node, Pod};

/// The interval between questions to the shard about one host.
const ASK_EVERY: Duration = Duration::from_secs(10);
/// The most Nodes checked at once, and the pause before the next ones, so that the questions fit in the outbox.
const BATCH: usize = 64;
const BATCH_GAP: Duration = Duration::from_millis(100);
/// A Node whose pods are stuck gets a Warning after this time, and again before Kubernetes deletes the Event.
const WARN_AFTER: Duration = Duration::from_secs(60);
const WARN_AGAIN_AFTER: Duration = Duration::from_secs(1800);
/// How long a Node is kept that the operator has neither cordoned nor seen released, in case its kubelet returns.
const UNEXPLAINED_WAIT: Duration = Duration::from_secs(600);
/// If a replaced Node cannot be deleted within this time, the new kubelet may take it over.
const REPLACE_WITHIN: Duration = Duration::from_secs(30);
/// How long a released machine is remembered.
const RELEASE_MEMORY: Duration = Duration::from_hours(24);

/// A Node whose machine has left.
#[derive(Debug)]
struct Leftover {
    machine: Option<MachineId>,
    /// Whether the machine is free for other clusters, so that no pod may be placed on the node.
    must_cordon: bool,
    host_stopped: bool,
    /// Until this time a new kubelet is expected in its place, so it is deleted even if it is Ready.
    replaced_until: Option<UnixNanos>,
    not_before: UnixNanos,
    pods: Pods,
    ask_at: UnixNanos,
    warn_at: Option<UnixNanos>,
    /// When it is checked next.
    due: Option<UnixNanos>,
    is_deleted: bool,
}

/// Whether a Node has pods that could start elsewhere, for an operator without placement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Pods {
    Unknown,
    Listing { any: bool },
    Listed { any: bool, at: UnixNanos },
}

/// A machine that has left the cluster and may still have its host.
#[derive(Debug)]
struct Released {
    machine: MachineId,
    node: String,
    host: String,
    at: UnixNanos,
}

#[derive(Debug, Default)]
pub(super) struct Leftovers {
    nodes: BTreeMap<String, Leftover>,
    released: BTreeMap<MachineLabel, Released>,
    /// No Node is due before this time.
    next: Option<UnixNanos>,
}

const AT_ONCE: UnixNanos = UnixNanos(i64::MIN);

/// Whether the Node itself says which machine it belongs to.
fn is_named(node: &Node) -> bool {
    node.labels.contains_key(keys::MACHINE_ID) || node_annotations::machine(node).is_some()
}

impl Leftovers {
    pub(super) fn machine_of(&self, node: &str) -> Option<&MachineId> {
        self.nodes.get(node)?.machine.as_ref()
    }

    pub(super) fn contains(&self, node: &str) -> bool {
        self.nodes.contains_key(node)
    }

    /// Whether the Node is about to be deleted, and must not be linked to its machine again.
    pub(super) fn is_replaced(&self, node: &str) -> bool {
        self.nodes.get(node).is_some_and(|leftover| leftover.replaced_until.is_some())
    }

    pub(super) fn next_wake(&self) -> Option<UnixNanos> {
        self.next
    }

    pub(super) fn node_changed(&mut self, node: &str) {
        if let Some(leftover) = self.nodes.get_mut(node) {
            (leftover.due, self.next) = (Some(AT_ONCE), Some(AT_ONCE));
        }
    }

    pub(super) fn pod(&mut self, pod: &Pod) {
        if let Some(Leftover { pods: Pods::Listing { any }, .. }) = self.nodes.get_mut(&pod.node) {
            *any |= counts(pod);
        }
    }

    /// Applies the shard's answer that a host has stopped.
    pub(super) fn host_stopped(&mut self, answer: &NodeStateUpdate) {
        if let Some(leftover) = self.nodes.get_mut(&answer.node_name) {
            leftover.host_stopped |=
                leftover.machine.as_ref().is_some_and(|id| id.as_str() == answer.machine_id);
            self.node_changed(&answer.node_name);
        }
    }

    /// Records that the deletion succeeded. The entry stays until the watch shows it.
    pub(super) fn deleted(&mut self, node: &str) {
        self.nodes.get_mut(node).into_iter().for_each(|leftover| leftover.is_deleted = true);
    }

    /// Adds a Node, or returns its entry, and makes it due.
    fn add(&mut self, node: &str, machine: Option<&MachineId>) -> &mut Leftover {
        self.next = Some(AT_ONCE);
        let leftover = self.nodes.entry(node.to_owned()).or_insert_with(|| Leftover {
            machine: machine.cloned(),
            must_cordon: false,
            host_stopped: false,
            replaced_until: None,
            not_before: AT_ONCE,
            pods: Pods::Unknown,
            ask_at: AT_ONCE,
            warn_at: None,
            due: None,
            is_deleted: false,
        });
        leftover.due = Some(AT_ONCE);
        leftover
    }
}

impl Core {
    /// Takes over the Node of a machine that has left the cluster and is now in `state`.
    pub(super) fn on_released(&mut self, now: UnixNanos, id: &MachineId, state: MachineState) {
        let Some(machine) = self.machines.get(id) else { return };
        let node = machine.node.as_ref().and_then(|name| self.nodes.get(name));
        let Some(node) = node.filter(|node| !node_labels::is_control_plane(node)) else { return };
        // The shard also sends Speculative for a machine that it has lost sight of, whose node may still serve.
        let is_free = matches!(state, MachineState::Idle | MachineState::Deleting);
        self.leftovers.add(&node.name, Some(id)).must_cordon |= is_free;
        if is_free {
            let released = Released {
                machine: id.clone(),
                node: node.name.clone(),
                host: machine.provider_id.clone(),
                at: now,
            };
            self.leftovers.released.insert(node_labels::of_machine(id.as_str()), released);
        }
    }

    /// Handles a machine that is coming to the cluster. If it has a new host, the old host's Node is deleted.
    pub(super) fn on_rebinding(&mut self, now: UnixNanos, id: &MachineId, state: MachineState, host: &str) {
        let is_new_host = state == MachineState::Creating
            || (state == MachineState::Configuring && host.starts_with(provider::PLACEHOLDER_PREFIX));
        if self.leftovers.released.is_empty() && !is_new_host {
            return;
        }
        let label = node_labels::of_machine(id.as_str());
        let previous = match self.leftovers.released.remove(&label) {
            Some(released) => {
                let is_other_host = !host.is_empty() && !released.host.is_empty() && host != released.host;
                Some(released.node)
                    .filter(|node| (is_new_host || is_other_host) && self.leftovers.contains(node))
            }
            // An earlier process of the operator may have seen the release.
            None if is_new_host => (self.nodes.cordoned())
                .find(|node| {
                    machine_label(node).as_ref() == Some(&label) && !node_labels::is_control_plane(node)
                })
                .map(|node| node.name.clone()),
            None => None,
        };
        if let Some(node) = previous {
            self.leftovers.add(&node, Some(id)).host_stopped = true;
            self.replace_node(now, id, &node);
        }
    }

    /// Deletes the Node of a machine's previous binding, because its bootstrap data starts a new kubelet.
    pub(super) fn replace_previous_node(&mut self, now: UnixNanos, id: &MachineId) {
        let linked = self.machines.get(id).and_then(|machine| machine.node.as_ref());
        let released = self.leftovers.released.get(&node_labels::of_machine(id.as_str()));
        let node = linked.or(released.map(|released| &released.node)).and_then(|name| self.nodes.get(name));
        if let Some(name) = node.filter(|node| is_our_cordon(node)).map(|node| node.name.clone()) {
            self.replace_node(now, id, &name);
        }
    }

    /// Deletes the Node of a machine's previous host, whose release only an earlier process has seen.
    pub(super) fn replace_node_of_previous_host(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(machine) = self.machines.get(id) else { return };
        let is_stale =
            |name: &&String| !self.leftovers.is_replaced(name) && self.is_of_previous_host(machine, name);
        let stale = self.nodes.labelled(&node_labels::of_machine(id.as_str())).find(is_stale).cloned();
        if let Some(name) = stale {
            self.replace_node(now, id, &name);
        }
    }

    fn replace_node(&mut self, now: UnixNanos, id: &MachineId, node: &str) {
        if self.config.delete_node_on_release {
            self.leftovers.add(node, Some(id)).replaced_until = Some(now.after(REPLACE_WITHIN));
            self.invalidate_links(node);
        }
    }

    /// Handles a Node that has just registered. A released host does so when it restarts after its Node was deleted.
    pub(super) fn on_new_node(&mut self, now: UnixNanos, node: &Node) {
        let released = machine_label(node).and_then(|label| self.leftovers.released.get_mut(&label));
        if let Some(released) = released {
            released.node.clone_from(&node.name);
            let machine = released.machine.clone();
            let leftover = self.leftovers.add(&node.name, Some(&machine));
            // Its kubelet runs, although the Node is not Ready yet.
            (leftover.must_cordon, leftover.not_before) = (true, now.after(UNEXPLAINED_WAIT));
        } else if self.session.as_ref().is_some_and(|session| session.resynced) {
            self.unmatched.appeared(now, &node.name);
        }
    }

    /// Finds the leftovers of releases that this process has not seen. Call it only after a complete replay.
    pub(super) fn find_leftovers(&mut self, now: UnixNanos) {
        self.leftovers.released.retain(|_, released| now.since(released.at) < RELEASE_MEMORY);
        let unowned = self
            .nodes
            .all()
            .filter(|node| !self.owners.contains_key(&node.name) && !self.disowned.contains(&node.name));
        for node in unowned.filter(|node| !node_labels::is_control_plane(node)) {
            let (label, was_drained) = (machine_label(node), is_our_cordon(node));
            if self.leftovers.contains(&node.name) || !(was_drained || (label.is_some() && !node.ready)) {
                continue;
            }
            let labelled = || MachineId::parse(node.labels.get(keys::MACHINE_ID)?).ok();
            let machine = labelled().or_else(|| node_annotations::machine(node));
            let leftover = self.leftovers.add(&node.name, machine.as_ref());
            if !was_drained {
                leftover.not_before = now.after(UNEXPLAINED_WAIT);
            }
        }
    }

    /// Stops treating a Node as a leftover, because it is gone or in use again.
    pub(super) fn forget_leftover(&mut self, node: &str) {
        let Some(leftover) = self.leftovers.nodes.remove(node) else { return };
        if matches!(leftover.pods, Pods::Listing { .. }) && !self.drains.contains_key(node) {
            self.outputs.push(Output::UnwatchPods { node: node.to_owned() });
        }
        self.writes.abandon(&Key::Node(node.to_owned()));
        let cordon = Key::Cordon(node.to_owned());
        if matches!(self.writes.latest(&cordon), Some(Write::Cordon { .. })) {
            self.writes.abandon(&cordon);
        }
    }

    pub(super) fn on_leftover_listed(&mut self, now: UnixNanos, node: &str) {
        if let Some(leftover) = self.leftovers.nodes.get_mut(node)
            && let Pods::Listing { any } = leftover.pods
        {
            leftover.pods = Pods::Listed { any, at: now };
            self.leftovers.node_changed(node);
            self.outputs.push(Output::UnwatchPods { node: node.to_owned() });
        }
    }

    /// Checks the leftovers that are due.
    pub(super) fn poll_leftovers(&mut self, now: UnixNanos) {
        if self.session.is_none() || self.leftovers.next.is_none_or(|at| at > now) {
            return;
        }
        let mut due =
            self.leftovers.nodes.iter_mut().filter(|(_, leftover)| leftover.due.is_some_and(|at| at <= now));
        let batch: Vec<String> = due.by_ref().take(BATCH).map(|(name, _)| name.clone()).collect();
        due.for_each(|(_, postponed)| postponed.due = Some(now.after(BATCH_GAP)));
        for name in batch {
            let node = self.nodes.get(&name).cloned();
            let Some(mut leftover) = self.leftovers.nodes.remove(&name) else { continue };
            let stays = node.is_some_and(|node| self.check_leftover(now, &node, &mut leftover));
            self.leftovers.nodes.insert(name.clone(), leftover);
            if !stays {
                self.forget_leftover(&name);
            }
        }
        self.leftovers.next = self.leftovers.nodes.values().filter_map(|leftover| leftover.due).min();
    }

    /// Takes the next step for one Node. Returns whether it is still a leftover.
    fn check_leftover(&mut self, now: UnixNanos, node: &Arc<Node>, leftover: &mut Leftover) -> bool {
        leftover.due = None;
        if leftover.is_deleted {
            return true;
        }
        if leftover.replaced_until.take_if(|until| *until <= now).is_some() {
            self.invalidate_links(&node.name);
            self.writes.abandon(&Key::Node(node.name.clone()));
        }
        let is_replaced = leftover.replaced_until.is_some();
        // A write is dropped when the session ends, so the check is repeated until the watch shows its result.
        let again = Some(now.after(ASK_EVERY));
        let lacks_cordon = leftover.must_cordon && !node.unschedulable;
        // While it is Ready, its host may have outlived the machine, and a later process must be able to report that.
        let lacks_name = node.ready && is_our_cordon(node) && leftover.machine.is_some() && !is_named(node);
        if (lacks_cordon || lacks_name) && !is_replaced {
            self.cordon_leftover(now, node, leftover);
            leftover.due = again;
        }
        if node.ready && !is_replaced {
            self.writes.abandon(&Key::Node(node.name.clone()));
            (leftover.host_stopped, leftover.warn_at) = (false, None);
            return leftover.must_cordon || node.unschedulable;
        }
        leftover.due = again;
        // A machine has one host, so a second Node means that the first one's containers are gone.
        leftover.host_stopped |= machine_label(node)
            .is_some_and(|label| !node.ready && self.nodes.has_other_ready(&label, &node.name));
        if now < leftover.not_before && !is_replaced && !leftover.host_stopped {
            return true;
        }
        match self.has_stuck_pods(now, node, leftover) {
            None => {}
            Some(true) if !leftover.host_stopped && is_replaced => {
                // The new kubelet takes the Node over, and ends its pods properly.
                leftover.replaced_until = None;
                self.invalidate_links(&node.name);
            }
            Some(true) if !leftover.host_stopped => self.await_host(now, node, leftover),
            Some(false) if !self.config.delete_node_on_release => leftover.due = None,
            Some(_) => {
                let key = Key::Node(node.name.clone());
                if self.writes.latest(&key).is_none() {
                    self.writes.want(
                        now,
                        key,
                        Write::DeleteNode { node: node.name.clone(), uid: node.uid.clone() },
                    );
                }
            }
        }
        true
    }

    /// Whether the node has pods that could start elsewhere; `None` while they are being listed.
    fn has_stuck_pods(&mut self, now: UnixNanos, node: &Node, leftover: &mut Leftover) -> Option<bool> {
        if let Some(placement) = self.active_placement() {
            return Some(placement.has_pods(&node.name) || placement.stuck_pods(&node.name).next().is_some());
        }
        match leftover.pods {
            Pods::Listed { any, at } if now.since(at) < ASK_EVERY => return Some(any),
            Pods::Listing { .. } => {}
            Pods::Unknown | Pods::Listed { .. } => {
                leftover.pods = Pods::Listing { any: false };
                self.outputs.push(Output::WatchPods { node: node.name.clone() });
            }
        }
        None
    }

    /// The annotation also tells a later process of the operator which machine to ask about.
    fn cordon_leftover(&mut self, now: UnixNanos, node: &Node, leftover: &Leftover) {
        let key = Key::Cordon(node.name.clone());
        if let Some(machine) = leftover.machine.as_ref().filter(|_| self.writes.latest(&key).is_none()) {
            self.writes.want(
                now,
                key,
                node_annotations::cordon(node, &node_annotations::released(machine), now),
            );
        }
    }

    /// Asks the shard whether the host has stopped, and tells the user if that takes long.
    fn await_host(&mut self, now: UnixNanos, node: &Node, leftover: &mut Leftover) {
        if !is_named(node) {
            self.cordon_leftover(now, node, leftover);
        }
        if let Some(machine) = leftover.machine.as_ref().filter(|_| leftover.ask_at <= now) {
            leftover.ask_at = now.after(ASK_EVERY);
            let question = NodeObservation {
                machine_id: machine.to_string(),
                node_name: node.name.clone(),
                ready: false,
                observed_unix_nanos: now.0,
                released: true,
                evidence: None,
            };
            let payload = Some(Payload::NodeObservation(question));
            self.outputs.push(Output::Send(Box::new(OperatorMessage { payload })));
        }
        if *leftover.warn_at.get_or_insert(now.after(WARN_AFTER)) <= now {
            leftover.warn_at = Some(now.after(WARN_AGAIN_AFTER));
            let message = "the machine has left the cluster, but its containers may still run, so the Node and its \
                           pods are kept; once the host is switched off, delete the Node";
            tracing::warn!(node = node.name, "{message}");
            self.event(("Node", &node.name), true, "BigFleetHostNotStopped", message.to_owned());
        }
    }
}
