//! Tells the shard where the cluster's Nodes disagree with its records, so that a provider that has lost its store
//! cannot make it delete hosts under their pods.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::operator_message::Payload;
use bigfleet_proto::v1alpha1::{NodeEvidence, NodeObservation, OperatorMessage};
use bigfleet_types::{MachineId, MachineState, UnixNanos, keys};

use super::Core;
use super::phase::Verdict;
use crate::io::Output;
use crate::node_annotations::{self, is_our_cordon};
use crate::node_labels::is_control_plane;
use crate::objects::{Node, Phase};

/// The state of a session with a shard that takes evidence.
#[derive(Debug)]
pub(super) struct Evidence {
    sent: Option<NodeEvidence>,
    /// Whether it must be computed again.
    is_due: bool,
    /// Whether there was a disagreement, which any change may end.
    is_open: bool,
    /// The machines that have a serving node, and that the shard has not described as bound.
    pub(super) unbound: BTreeSet<MachineId>,
    /// As in [`Unbound`].
    emptied: BTreeMap<String, MachineId>,
}

/// The machines that have a Node, and that the shard has not described as bound.
#[derive(Default)]
struct Unbound {
    serving: BTreeSet<MachineId>,
    unready: BTreeSet<MachineId>,
    /// By the name of a Ready Node that this operator has cordoned and emptied.
    emptied: BTreeMap<String, MachineId>,
}

impl Evidence {
    pub(super) fn new() -> Self {
        Self { sent: None, is_due: true, is_open: false, unbound: BTreeSet::new(), emptied: BTreeMap::new() }
    }
}

impl Core {
    /// Schedules the evidence after a change. Without `may_disagree`, only if there is a disagreement already.
    pub(super) fn review_evidence(&mut self, may_disagree: bool) {
        if let Some(evidence) = self.session.as_mut().and_then(|session| session.evidence.as_mut()) {
            evidence.is_due |= may_disagree || evidence.is_open;
        }
    }

    /// Whether the shard was told that this emptied Node is Ready.
    pub(super) fn is_reported_node(&self, node: &str) -> bool {
        self.evidence().is_some_and(|evidence| evidence.emptied.contains_key(node))
    }

    /// The same by the Node's machine.
    pub(super) fn is_reported_machine(&self, id: &MachineId) -> bool {
        self.evidence().is_some_and(|evidence| evidence.emptied.values().any(|emptied| emptied == id))
    }

    fn evidence(&self) -> Option<&Evidence> {
        self.session.as_ref()?.evidence.as_ref()
    }

    /// Sends the evidence if it has changed. Like a roll-up, it waits until the cluster's pods are known.
    pub(super) fn send_evidence(&mut self, now: UnixNanos) {
        let is_due = self.evidence().is_some_and(|evidence| evidence.is_due);
        if !is_due || !self.demand_is_known() {
            return;
        }
        if std::mem::take(&mut self.nodes_changed) {
            self.update_links(now);
        }
        let (mut message, has_disputes) = self.of_bound_machines();
        let Unbound { serving: unbound, unready, emptied } = self.unbound_machines();
        message.serving.extend(unbound.iter().map(MachineId::to_string));
        message.unready.extend(unready.iter().map(MachineId::to_string));
        message.emptied.extend(emptied.values().map(MachineId::to_string));
        message.serving_hashes = self.unlinked_hashes();
        let Some(session) = &mut self.session else { return };
        let is_open = has_disputes || !unbound.is_empty() || !message.serving_hashes.is_empty();
        let next = Evidence { sent: Some(message.clone()), is_due: false, is_open, unbound, emptied };
        let has_changed =
            session.evidence.replace(next).is_none_or(|before| before.sent.as_ref() != Some(&message));
        if std::mem::take(&mut session.awaits_sweep) || (has_changed && session.resynced) {
            self.sweep_after_resync(now);
        }
        if has_changed {
            let observation = NodeObservation { evidence: Some(message), ..NodeObservation::default() };
            let payload = Some(Payload::NodeObservation(observation));
            self.outputs.push(Output::Send(Box::new(OperatorMessage { payload })));
        }
    }

    /// The evidence about the machines that the shard has described as Configured, and whether any is disputed.
    fn of_bound_machines(&self) -> (NodeEvidence, bool) {
        let (mut evidence, mut has_disputes) = (NodeEvidence::default(), false);
        for (id, machine) in &self.machines {
            let Some((frame, _)) =
                machine.frame.as_ref().filter(|(frame, _)| frame.state == MachineState::Configured)
            else {
                continue;
            };
            has_disputes |= frame.is_disputed;
            match machine.node.as_ref().and_then(|name| self.nodes.get(name)) {
                Some(node) if node.ready && evidence.serving.is_empty() => {
                    evidence.serving.push(id.to_string())
                }
                Some(node) if !node.ready && frame.is_disputed => evidence.unready.push(id.to_string()),
                None if frame.is_disputed && !machine.ambiguous => evidence.absent.push(id.to_string()),
                _ => {}
            }
        }
        (evidence, has_disputes)
    }

    fn unbound_machines(&self) -> Unbound {
        let machine_of = |node: &Node| {
            let labelled = || MachineId::parse(node.labels.get(keys::MACHINE_ID)?).ok();
            let released = || self.leftovers.machine_of(&node.name).filter(|_| is_our_cordon(node)).cloned();
            let named = || labelled().or_else(|| node_annotations::machine(node));
            self.owners.get(&node.name).cloned().or_else(named).or_else(released)
        };
        let is_described = |id: &MachineId| {
            self.machines.get(id).is_some_and(|machine| matches!(machine.frame, Some((_, Verdict::Put(_)))))
        };
        let mut unbound = Unbound::default();
        for node in
            self.nodes.all().filter(|node| !is_control_plane(node) && !self.disowned.contains(&node.name))
        {
            let Some(id) = machine_of(node).filter(|id| !is_described(id)) else { continue };
            if !self.may_run_pods(node, Some(&id)) {
                if node.ready {
                    unbound.emptied.insert(node.name.clone(), id);
                }
            } else if node.ready {
                unbound.serving.insert(id);
            } else {
                unbound.unready.insert(id);
            }
        }
        unbound
    }

    /// A host may join after the shard has given its Configure up.
    fn unlinked_hashes(&self) -> Vec<String> {
        let unlinked = self.nodes.all().filter(|node| node.ready && !self.owners.contains_key(&node.name));
        let serving = unlinked.filter(|node| !is_control_plane(node) && self.may_run_pods(node, None));
        let hashes = BTreeSet::from_iter(serving.filter_map(|node| node.labels.get(keys::MACHINE_HASH)));
        hashes.into_iter().cloned().collect()
    }

    /// A host may keep its kubelet after its Drain, so a Node that this operator has cordoned and emptied serves nothing.
    fn may_run_pods(&self, node: &Node, id: Option<&MachineId>) -> bool {
        !is_our_cordon(node)
            || match self.active_placement() {
                Some(placement) => placement.has_pods(&node.name),
                None => {
                    id.and_then(|id| self.upcoming(id)).is_some_and(|object| object.phase == Phase::Draining)
                }
            }
    }

    /// Tells the user that the provider denies a machine.
    pub(super) fn warn_of_dispute(&mut self, id: &MachineId) {
        let node = self.machines.get(id).and_then(|machine| machine.node.clone());
        if let Some(node) = node.filter(|name| self.nodes.get(name).is_some_and(|node| node.ready)) {
            let message = format!(
                "the provider no longer has machine {id} in this cluster, although it was not drained; the node is kept \
                 while it is Ready. Check whether the provider has lost its store"
            );
            self.event(("Node", &node), true, "BigFleetMachineDisputed", message);
        }
    }
}
