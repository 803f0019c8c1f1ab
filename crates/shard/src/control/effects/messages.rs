//! Builds node state updates and reclaim instructions for operators.

use std::time::Duration;

use bigfleet_engine::Action;
use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{self as wire, ShardMessage};
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, Protections};

use crate::control::handler::handler;
use crate::control::state::{Effects, Inventory, Sessions};
use crate::frames::{node_key, node_update};
use crate::io::{Lane, Output, SessionId};

/// Whether the operator may refuse a reclaim instruction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Terms {
    /// It may not.
    Order,
    /// It may for any reason, and there is no deadline.
    Proposal,
    /// It may if the node has other protections than these.
    Preemption(Protections),
}

handler! {
    /// Sends messages about machines to the operator of their cluster.
    struct OperatorSender {
        reads { inventory: Inventory, sessions: Sessions }
        writes { effects: Effects }
    }
}

impl OperatorSender<'_> {
    /// Sends a machine's state to a cluster's operator, if it is connected.
    pub(crate) fn send_node_state(&mut self, cluster: &ClusterId, machine: &Machine, state: MachineState) {
        let Some(session) = self.sessions.of(cluster) else { return };
        let releasable = state == MachineState::Failed
            && machine.cluster.as_ref() == Some(cluster)
            && self.inventory.releases_failed.contains(machine.provider());
        let disputed = self.inventory.disputed().contains(&machine.id);
        let update = wire::NodeStateUpdate { releasable, disputed, ..node_update(cluster, machine, state) };
        let lane = Lane::Coalescing(update.supersedes_key.clone());
        let message = Box::new(ShardMessage { payload: Some(Payload::NodeStateUpdate(update)) });
        self.effects.outputs.push_back(Output::Send { session, lane, message });
    }

    /// Tells the operator to undo a drain. The message uses the FIFO lane, so it arrives after the
    /// instruction that it cancels.
    pub(crate) fn send_drain_cancelled(&mut self, id: &MachineId) {
        let Some(machine) = self.inventory.get(id).map(|record| record.machine.clone()) else { return };
        let Some(cluster) = &machine.cluster else { return };
        let Some(session) = self.sessions.of(cluster) else { return };
        self.effects.send(session, Payload::NodeStateUpdate(node_update(cluster, &machine, machine.state)));
    }

    /// Sends a reclaim instruction and returns its id.
    pub(crate) fn send_instruction(&mut self, session: SessionId, action: &Action, terms: Terms) -> String {
        let ignored = if let Terms::Preemption(ignored) = terms { Some(ignored) } else { None };
        let instruction = self.effects.new_request_id();
        let message = wire::ReclaimInstruction {
            instruction_id: instruction.clone(),
            nodes: vec![action.machine.to_string()],
            grace_period_seconds: seconds(action.grace),
            preemptor_priority: action.preemptor_priority,
            machine_ids: vec![action.machine.to_string()],
            proposal: terms == Terms::Proposal,
            awaits_evictions: terms != Terms::Proposal,
            refusable: ignored.is_some(),
            ignored_protections: bigfleet_proto::protection::encode(ignored.unwrap_or_default()),
        };
        // An earlier state update must not arrive later, because CONFIGURED after an instruction cancels the
        // drain.
        let lane = Lane::Behind(node_key(&action.machine));
        let message = Box::new(ShardMessage { payload: Some(Payload::ReclaimInstruction(message)) });
        self.effects.outputs.push_back(Output::Send { session, lane, message });
        instruction
    }
}

pub(crate) fn seconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_secs()).unwrap_or(i64::MAX)
}
