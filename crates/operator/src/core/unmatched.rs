//! Reports Nodes that have joined and match no machine. Such a Node is never scaled down, and its machine counts
//! as not joined.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_types::{MachineId, MachineState, UnixNanos};

use super::Core;
use crate::node_labels::{is_control_plane, machine_label};
use crate::objects::Node;

/// How long a new Node may take to get its provider ID from a cloud controller.
const SETTLE: Duration = Duration::from_secs(15);
/// How long a Node counts as new.
const NEW_FOR: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct Unmatched {
    /// When each new Node registered.
    appeared: BTreeMap<String, UnixNanos>,
    reported: BTreeSet<String>,
}

impl Unmatched {
    pub(super) fn appeared(&mut self, now: UnixNanos, node: &str) {
        self.appeared.insert(node.to_owned(), now);
    }

    pub(super) fn forget(&mut self, node: &str) {
        self.appeared.remove(node);
        self.reported.remove(node);
    }
}

impl Core {
    /// Emits one Warning for each unmatched Node. Call it only after a complete replay.
    pub(super) fn report_unmatched(&mut self, now: UnixNanos) {
        self.unmatched
            .appeared
            .retain(|name, at| now.since(*at) < NEW_FOR && !self.owners.contains_key(name));
        let unlinked = self.machines.iter().filter(|(_, machine)| {
            machine.node.is_none()
                && machine.frame.as_ref().is_some_and(|(frame, _)| frame.state == MachineState::Configured)
        });
        let unlinked: Vec<(&MachineId, UnixNanos)> =
            unlinked.filter_map(|(id, _)| Some((id, self.upcoming(id)?.provisioning_start?))).collect();
        let is_candidate = |node: &Node| {
            !self.owners.contains_key(&node.name)
                && !self.leftovers.contains(&node.name)
                && !self.unmatched.reported.contains(&node.name)
                && !is_control_plane(node)
        };
        let problem = |node: &Node| {
            let appeared = self.unmatched.appeared.get(&node.name);
            if appeared.is_some_and(|at| now.since(*at) < SETTLE) {
                return None;
            }
            if let Some((key, value)) = machine_label(node) {
                return node.ready.then(|| format!(
                    "its label {key}={value} names no machine of this cluster, or one that has another Node, so it \
                     is never scaled down; correct the label, or remove the Node"
                ));
            }
            let (machine, _) = unlinked.iter().find(|(_, since)| appeared.is_some_and(|at| at >= since))?;
            Some(format!(
                "it matches no machine, and machine {machine} has joined without a Node; if they are the same, pass \
                 .KubeletLabels to the kubelet in the bootstrap template"
            ))
        };
        let candidates = self.nodes.all().filter(|node| is_candidate(node));
        let found: Vec<_> = candidates.filter_map(|node| Some((node.name.clone(), problem(node)?))).collect();
        for (node, problem) in found {
            tracing::warn!(node, "a Node is not linked to a machine: {problem}");
            let message = format!("the Node is not linked to a machine: {problem}");
            self.event(("Node", &node), true, "BigFleetNodeUnmatched", message);
            self.unmatched.reported.insert(node);
        }
    }
}
