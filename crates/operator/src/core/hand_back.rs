//! Returns the Nodes of disowned machines to whatever manages them now, without BigFleet's labels, cordons and taints.

use bigfleet_types::{MachineId, UnixNanos};

use super::Core;
use super::writes::Key;
use crate::clean_up::{Marks, membership};
use crate::io::Write;
use crate::objects::Node;
use crate::placement::NodePatch;
use crate::{node_annotations, node_labels};

impl Core {
    /// Forgets a machine whose provider has disowned its host. The shard repeats this in every session.
    pub(super) fn on_disowned(&mut self, now: UnixNanos, id: &MachineId) {
        let mut names = Vec::from_iter(self.nodes.labelled(&node_labels::of_machine(id.as_str())).cloned());
        names.extend(self.machines.get(id).and_then(|machine| machine.node.clone()));
        self.forget_binding(id);
        if self.upcoming(id).is_some() {
            self.writes.want(
                now,
                Key::Machine(id.clone()),
                Write::DeleteUpcomingNode { machine: id.clone() },
            );
        }
        self.forget_machine(id);
        self.review_evidence(true);
        for name in names {
            self.forget_leftover(&name);
            self.writes.abandon(&Key::Label(name.clone()));
            self.writes.abandon(&Key::Cordon(name.clone()));
            if self.disowned.insert(name.clone()) {
                let message = "BigFleet no longer manages this node; its pods keep running".to_owned();
                self.event(("Node", &name), false, "BigFleetHandedBack", message);
                self.unmark(now, &name);
            }
        }
    }

    /// Repeats the removal of marks, because a patch may have failed, or an earlier one may have arrived after it.
    pub(super) fn review_disowned(&mut self, now: UnixNanos) {
        self.disowned.retain(|name| self.nodes.get(name).is_some());
        for name in self.disowned.clone() {
            self.unmark(now, &name);
        }
    }

    fn unmark(&mut self, now: UnixNanos, name: &str) {
        let Some(node) = self.nodes.get(name).cloned() else { return };
        let marks = Marks::of(&node).unwrap_or_default();
        if marks.cordon {
            self.writes.want(now, Key::Cordon(name.to_owned()), node_annotations::uncordon(&node));
        }
        if let Some(patch) = removal(&node, &marks) {
            self.with_placement(|placement| placement.patch_node(patch));
        }
    }
}

/// The patch that removes everything but the cordon. `None` if there is nothing to remove.
fn removal(node: &Node, marks: &Marks) -> Option<NodePatch> {
    let (mut labels, mut annotations) = membership(node);
    // The uncordon removes these, and a later process can tell its own cordon only by them.
    if !marks.cordon {
        labels.extend(&marks.labels);
        annotations.extend(&marks.annotations);
    }
    let taints = node.taints.iter().filter(|taint| marks.taints.contains(&&*taint.0));
    let patch = NodePatch {
        labels: labels.into_iter().map(|key| (key.to_owned(), None)).collect(),
        removed_annotations: annotations.into_iter().map(str::to_owned).collect(),
        removed_taints: taints.cloned().collect(),
        ..NodePatch::default()
    };
    (patch != NodePatch::default()).then(|| NodePatch {
        node: node.name.clone(),
        uid: node.uid.clone(),
        ..patch
    })
}
