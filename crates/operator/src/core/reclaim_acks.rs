//! Acknowledges reclaim instructions: once their nodes are cordoned, and again when the evictions have ended.

use std::time::Duration;

use bigfleet_proto::v1alpha1::operator_message::Payload;
use bigfleet_proto::v1alpha1::{OperatorMessage, ReclaimAck};
use bigfleet_types::UnixNanos;

use super::Core;
use crate::drain::{Cordon, Drain};
use crate::io::Output;
use crate::node_annotations;

/// The maximum delay before an instruction is acknowledged.
const ACK_WITHIN: Duration = Duration::from_secs(5);

/// An instruction that is not acknowledged yet.
#[derive(Debug)]
pub(super) struct PendingAck {
    instruction: String,
    nodes: Vec<String>,
    pub(super) due: UnixNanos,
    /// Whether the shard waits for a second acknowledgement at the end of the evictions.
    is_awaited: bool,
    /// Whether it is not sent before it is due.
    is_deferred: bool,
    /// Whether the instruction was refused before any drain began.
    is_refused: bool,
}

impl PendingAck {
    pub(super) fn new(now: UnixNanos, instruction: String, nodes: Vec<String>, is_awaited: bool) -> Self {
        Self {
            instruction,
            nodes,
            due: now.after(ACK_WITHIN),
            is_awaited,
            is_deferred: false,
            is_refused: false,
        }
    }

    pub(super) fn refusing(self, is_refused: bool) -> Self {
        Self { is_refused, ..self }
    }
}

impl Core {
    /// Refuses the proposal that a node's cancelled drain had accepted. The node report normally does that first, with the
    /// reason, but the node may be movable again before the next report is sent.
    pub(super) fn withdraw_acceptance(&mut self, now: UnixNanos, node: &str) {
        let proposal =
            self.drains.get(node).and_then(|drain| node_annotations::proposal_id(&drain.instruction));
        let ack = proposal.map(|id| PendingAck::new(now, id.to_owned(), Vec::new(), false));
        self.pending_acks.extend(ack.map(|ack| PendingAck { is_deferred: true, ..ack }));
    }

    /// Acknowledges instructions whose nodes are all cordoned (or gone), or that have waited long enough, and
    /// again those whose evictions have ended.
    pub(super) fn poll_reclaim_acks(&mut self, now: UnixNanos) {
        let is_cordoning = |drain: &Drain| matches!(drain.cordon, Cordon::Due { .. } | Cordon::Asked { .. });
        let any = |ack: &PendingAck, test: &dyn Fn(&Drain) -> bool| {
            ack.nodes.iter().filter_map(|node| self.drains.get(node)).any(test)
        };
        let connected = self.session.is_some();
        let ended = self.evicting_acks.extract_if(.., |ack| connected && !any(ack, &Drain::is_active));
        let begun = self
            .pending_acks
            .extract_if(.., |ack| now >= ack.due || !(ack.is_deferred || any(ack, &is_cordoning)));
        for ack in begun.chain(ended).collect::<Vec<_>>() {
            let drains = ack.nodes.iter().filter_map(|node| self.drains.get(node));
            let started = drains.filter(|drain| drain.cordon == Cordon::Done).count();
            let evicting = ack.is_awaited && any(&ack, &Drain::is_active);
            let payload = Some(Payload::ReclaimAck(ReclaimAck {
                instruction_id: ack.instruction.clone(),
                nodes_started: i32::try_from(started).unwrap_or(i32::MAX),
                evicting,
                refused: ack.is_refused || any(&ack, &Drain::is_refused),
            }));
            self.outputs.push(Output::Send(Box::new(OperatorMessage { payload })));
            self.evicting_acks.extend(evicting.then_some(ack));
        }
    }
}
