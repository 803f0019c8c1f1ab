//! Cancels drains whose machine stays in the cluster, and uncordons the node if the operator cordoned it.
//!
//! A drain is cancelled when the shard reports its machine as Configured:
//!
//! * after reporting it as Draining, which means that the provider refused the drain;
//! * after the instruction, in the same session, unless it is the session's first report of the machine. This does
//!   not apply to a shard that does not mark the end of its replay, because it may repeat states;
//! * in the replay of a newer shard process than the one that ordered the drain. The old process is fenced, and the
//!   new one sends its own instruction if it still wants the machine;
//! * while the node has the cordon of a proposal that has ended;
//! * after a new binding that reuses the previous binding's Node;
//! * in a session's first report of the machine, or after it had stopped listing the machine for this cluster. This
//!   needs a shard with placement, which reports every machine that it drains as Draining;
//! * long after the drain's deadline.
//!
//! A node whose interruption is announced stays cordoned and is drained until that deadline, unless its machine has a new
//! binding.

use std::collections::BTreeSet;
use std::time::Duration;

use bigfleet_types::{MachineId, MachineState, UnixNanos};

use super::Core;
use super::writes::Key;
use crate::node_annotations;

/// A drain is considered abandoned if its machine is still in use this long after the deadline.
const REVERSAL: Duration = Duration::from_secs(60);

impl Core {
    /// The epoch of the shard process, or 0 if unknown.
    pub(super) fn shard_epoch(&self) -> i64 {
        self.session.as_ref().map_or(0, |session| session.epoch)
    }

    /// Cancels a machine's drain. Its node is uncordoned as soon as the watch shows the cordon.
    pub(super) fn cancel_drain(&mut self, id: &MachineId) {
        self.forget_drain(id);
        self.called_off.insert(id.clone());
    }

    /// Cancels drains that an earlier shard process ordered, if the completed replay shows the machine as
    /// Configured.
    pub(super) fn cancel_superseded_drains(&mut self) {
        let epoch = self.shard_epoch();
        let superseded = self.drains.values().filter(|drain| drain.epoch != 0 && drain.epoch < epoch);
        let in_use: BTreeSet<MachineId> =
            superseded.map(|drain| drain.machine.clone()).filter(|id| self.is_configured(id)).collect();
        for id in in_use {
            tracing::info!(machine = %id, "cancelling a drain ordered by a previous shard process, because the machine is in use");
            self.cancel_drain(&id);
        }
    }

    /// Whether a machine's drain was ordered in this session, by a shard that sends no redundant state
    /// updates.
    pub(super) fn is_ordered_now(&self, id: &MachineId) -> bool {
        self.session.as_ref().is_some_and(|session| session.resynced || session.is_partial)
            && self.has_drain_of_this_session(id)
    }

    fn has_drain_of_this_session(&self, id: &MachineId) -> bool {
        self.drains.values().any(|drain| drain.machine == *id && drain.ordered_in == Some(self.sessions))
    }

    /// Whether a machine's node was cordoned for the shard, and has no drain that this session has ordered.
    pub(super) fn has_cordon_without_drain(&self, id: &MachineId) -> bool {
        let node = self.machines.get(id).and_then(|machine| self.nodes.get(machine.node.as_ref()?));
        self.session.as_ref().is_some_and(|session| session.placement)
            && node.is_some_and(|node| {
                let order = node_annotations::drain(node).map(|(order, _)| order);
                node_annotations::is_our_cordon(node) && order != Some(node_annotations::INTERRUPTION)
            })
            && !self.has_drain_of_this_session(id)
    }

    fn is_configured(&self, id: &MachineId) -> bool {
        let frame = self.machines.get(id).and_then(|machine| machine.frame.as_ref());
        frame.is_some_and(|(frame, _)| frame.state == MachineState::Configured)
    }

    fn is_releasable(&self, id: &MachineId) -> bool {
        self.machines
            .get(id)
            .and_then(|machine| machine.frame.as_ref())
            .is_some_and(|(frame, _)| frame.releasable)
    }

    /// Uncordons the nodes of cancelled drains.
    pub(super) fn uncordon_due_nodes(&mut self, now: UnixNanos) {
        let due: Vec<_> = self.reversals().filter(|(at, ..)| *at < now).collect();
        for (_, node, machine) in due {
            self.forget_drain(&machine);
            self.uncordoned.insert(node.clone());
            let Some(write) = self.nodes.get(&node).map(|node| node_annotations::uncordon(node)) else {
                continue;
            };
            self.writes.want(now, Key::Cordon(node.clone()), write);
            let message = "the drain was cancelled; the machine stays in this cluster".to_owned();
            self.event(("Node", &node), false, "BigFleetUncordoned", message);
            self.settle(now, &machine);
        }
    }

    /// The nodes to uncordon, each with the time after which to do so.
    pub(super) fn reversals(&self) -> impl Iterator<Item = (UnixNanos, String, MachineId)> {
        self.nodes.cordoned().filter(|node| !self.uncordoned.contains(&node.name)).filter_map(|node| {
            let machine = self.owners.get(&node.name)?;
            let (_, deadline) = node_annotations::drain(node)?;
            let proposal = node_annotations::is_proposal(node);
            if proposal && self.drains.contains_key(&node.name) {
                return None;
            }
            let off = proposal || self.called_off.contains(machine);
            let after = if off { UnixNanos(i64::MIN) } else { deadline.after(REVERSAL) };
            // The shard calls Drain for a proposal only after the node was reported empty, so these nodes can
            // be uncordoned without a session.
            let never_drained = self.placement.as_ref().filter(|_| proposal).is_some_and(|placement| {
                placement.cancelled.contains(machine) || placement.model.has_pods(&node.name)
            });
            // A Failed machine stays for as long as its pods cannot move.
            let is_failed_in_use = self.is_releasable(machine)
                && node.ready
                && self.active_placement().is_some_and(|placement| placement.has_pods(&node.name));
            (self.is_configured(machine) || is_failed_in_use || (never_drained && self.session.is_none()))
                .then(|| (after, node.name.clone(), machine.clone()))
        })
    }
}
