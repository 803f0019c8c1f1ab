//! Keeps each machine linked to its Node, and labels the Node.

use std::collections::BTreeMap;

use bigfleet_types::{MachineId, MachineState, UnixNanos, keys, provider};

use super::Core;
use super::machines::Machine;
use super::nodes::Resolution;
use super::phase::Verdict;
use super::writes::Key;
use crate::io::Write;
use crate::node_annotations::is_our_cordon;
use crate::node_labels;
use crate::objects::{Node, Phase};

impl Core {
    /// The Node that a machine matches by itself. The provider's own id is tried last.
    fn candidate(&self, id: &MachineId, machine: &Machine) -> Resolution {
        let provider = machine.provider();
        let is_excluded = |name: &str| {
            let labelled = self.nodes.get(name).and_then(|node| node.labels.get(keys::PROVIDER));
            self.leftovers.is_replaced(name) || labelled.is_some_and(|other| other != provider)
        };
        let found = self.nodes.resolve(id, (&machine.node_name, &machine.provider_id), is_excluded);
        match provider::bare_id(provider, id.as_str()).filter(|bare| *bare != id.as_str()) {
            Some(bare) if found == Resolution::None => {
                self.nodes.resolve(&MachineId::trusted(bare), ("", ""), |name| {
                    let owner = self.owners.get(name);
                    is_excluded(name)
                        || self.leftovers.contains(name)
                        || owner.is_some_and(|owner| owner != id)
                })
            }
            _ => found,
        }
    }

    /// Whether a released Node belongs to another host than the machine has now. Not every provider's host references
    /// appear in provider IDs, so another of its machines must show that they do.
    pub(super) fn is_of_previous_host(&self, machine: &Machine, name: &str) -> bool {
        let is_released = |node: &Node| {
            is_our_cordon(node) && !self.owners.contains_key(name) && !node_labels::is_control_plane(node)
        };
        let Some(node) = self.nodes.get(name).filter(|node| is_released(node)) else { return false };
        let Some((scheme, _)) = node.provider_id.split_once("://") else { return false };
        let matches_by_host = |other: &Machine| {
            let own = other.node.as_ref().and_then(|name| self.nodes.get(name));
            own.is_some_and(|own| own.provider_id.starts_with(scheme) && is_host_of(other, own))
        };
        !machine.provider_id.is_empty()
            && !machine.provider_id.starts_with(provider::PLACEHOLDER_PREFIX)
            && !is_host_of(machine, node)
            && self
                .machines
                .values()
                .any(|other| other.provider() == machine.provider() && matches_by_host(other))
    }

    /// Whether a machine of another provider matches a Node too. Providers may use the same ids and host references.
    fn is_contested(&self, id: &MachineId, machine: &Machine, node: &str) -> bool {
        let label = || self.nodes.get(node).and_then(|node| node_labels::machine_label(node));
        machine.node.as_deref() != Some(node)
            && label() != Some(node_labels::of_machine(id.as_str()))
            && self.machines.iter().any(|(other_id, other)| {
                other.node.as_deref().is_none_or(|linked| linked == node)
                    && other.provider() != machine.provider()
                    && matches!(self.candidate(other_id, other), Resolution::One(name) if name == node)
            })
    }

    /// Schedules a new match for the machines that a change of this Node may affect.
    pub(super) fn invalidate_links(&mut self, name: &str) {
        self.nodes_changed = true;
        let label = self.nodes.get(name).and_then(|node| node_labels::machine_label(node));
        let is_ready = self.nodes.get(name).is_some_and(|node| node.ready);
        let is_unlinked = is_ready && label.is_some() && !self.owners.contains_key(name);
        self.review_evidence(is_unlinked || self.is_reported_node(name));
        let names = label.iter().flat_map(|label| self.nodes.labelled(label)).map(String::as_str);
        self.to_resolve.extend(names.chain([name]).filter_map(|name| self.owners.get(name)).cloned());
        // Its machine may be linked to the Node of the slot's previous host.
        if let Some(node) =
            self.nodes.get(name).filter(|_| is_ready && label.is_none() && !self.owners.contains_key(name))
        {
            let matching = self.machines.iter().filter(|(_, machine)| is_host_of(machine, node));
            self.to_resolve.extend(matching.map(|(id, _)| id.clone()));
        }
    }

    /// Whether only a change of its own Node, or a second Node with its label or host, could change a machine's link.
    fn has_stable_link(&self, id: &MachineId, machine: &Machine) -> bool {
        machine.node.as_ref().is_some_and(|name| {
            self.nodes.labelled(&node_labels::of_machine(id.as_str())).eq([name])
                && self.nodes.get(name).is_some_and(|node| node.ready)
                && self.owners.get(name) == Some(id)
                && !self.leftovers.contains(name)
        })
    }

    /// Matches a machine to its Node again. Returns `true` if the match changed.
    pub(super) fn resolve(&mut self, id: &MachineId) -> bool {
        let has_changed = self.link(id);
        if self.machines.get(id).is_none_or(|machine| self.has_stable_link(id, machine)) {
            self.to_resolve.remove(id);
        } else {
            self.to_resolve.insert(id.clone());
        }
        has_changed
    }

    fn link(&mut self, id: &MachineId) -> bool {
        let Some(machine) = self.machines.get(id) else { return false };
        let resolution = match self.candidate(id, machine) {
            Resolution::One(node) if self.is_contested(id, machine, &node) => Resolution::Ambiguous,
            found => found,
        };
        let Some(machine) = self.machines.get_mut(id) else { return false };
        let ambiguous = resolution == Resolution::Ambiguous;
        if ambiguous && !machine.ambiguous {
            self.counters.identity_conflicts += 1;
            tracing::warn!(machine = %id, "several nodes match this machine, or a machine of another provider matches its node, so none is \
                 linked to it; check their machine-id labels and provider IDs");
        }
        machine.ambiguous = ambiguous;
        let node = match resolution {
            Resolution::One(node) => Some(node),
            Resolution::None | Resolution::Ambiguous => None,
        };
        let is_bound = machine.frame.as_ref().is_some_and(|(frame, verdict)| {
            matches!(verdict, Verdict::Put(_))
                && (frame.state.is_bound() || frame.state == MachineState::Failed)
        });
        if let Some(node) = node.as_ref().filter(|_| is_bound) {
            self.forget_leftover(node);
            self.disowned.remove(node);
        }
        let Some(machine) = self.machines.get_mut(id).filter(|machine| machine.node != node) else {
            return false;
        };
        if let Some(old) = machine.node.take()
            && self.owners.get(&old) == Some(id)
        {
            self.owners.remove(&old);
        }
        machine.node.clone_from(&node);
        self.machine_changed(id);
        if let Some(node) = node {
            self.owners.insert(node, id.clone());
        }
        true
    }

    /// Matches machines to Nodes again after nodes changed.
    pub(super) fn update_links(&mut self, now: UnixNanos) {
        for id in std::mem::take(&mut self.to_resolve) {
            if !self.resolve(&id) {
                // Its Node may have become Ready.
                if self.upcoming(&id).is_some_and(|object| object.phase == Phase::Registered) {
                    self.settle(now, &id);
                }
                continue;
            }
            let draining =
                self.machines.get(&id).and_then(|m| m.frame.as_ref()).is_some_and(|(frame, verdict)| {
                    frame.state == MachineState::Draining && matches!(verdict, Verdict::Put(_))
                });
            if draining {
                self.drain_without_instruction(now, &id);
            }
            self.settle(now, &id);
            self.label_node(now, &id);
        }
    }

    /// Adds missing labels to a machine's Node: the machine ID, and those that a kubelet may not set. A single-use
    /// host may have joined without the bootstrap data, so it gets all.
    pub(super) fn label_node(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(Machine { frame: Some((frame, Verdict::Put(_))), node: Some(name), .. }) =
            self.machines.get(id)
        else {
            return;
        };
        let Some(node) = self.nodes.get(name) else { return };
        let is_single_use = frame.labels.contains_key(keys::SINGLE_USE);
        let is_missing = |(key, value): &(&String, &String)| {
            // Nodes that joined under an older release lack Karpenter's label.
            (node_labels::is_set_by_operator(key, value)
                || (is_single_use && node_labels::is_set_by_kubelet(key, value))
                || [keys::CAPACITY_TYPE_KARPENTER, keys::PROVIDER].contains(&key.as_str()))
                && ![keys::OUTDATED, keys::HOST_NOTICE].contains(&key.as_str())
                && !node.labels.contains_key(*key)
        };
        let mut labels: BTreeMap<String, String> =
            frame.labels.iter().filter(is_missing).map(|(key, value)| (key.clone(), value.clone())).collect();
        let (key, value) = node_labels::of_machine(id.as_str());
        // This also replaces the provider's own id, which may be that of another provider's machine.
        if node.labels.get(key) != Some(&value) {
            labels.insert(key.to_owned(), value);
        }
        let key = Key::Label(node.name.clone());
        if self.session.is_some() && !labels.is_empty() && self.writes.latest(&key).is_none() {
            self.writes.want(
                now,
                key,
                Write::LabelNode { node: node.name.clone(), uid: node.uid.clone(), labels },
            );
        }
    }
}

/// Whether the Node's provider ID ends in the machine's host reference. Azure's APIs differ in case.
fn is_host_of(machine: &Machine, node: &Node) -> bool {
    let (host, id) = (&machine.provider_id, &node.provider_id);
    let end = id.get(id.len().saturating_sub(host.len())..);
    !host.is_empty() && end.is_some_and(|end| end.eq_ignore_ascii_case(host))
}
