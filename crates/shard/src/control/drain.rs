//! From a Reclaim or Preempt to the provider's Drain.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind, PreemptedFor, Purpose};
use bigfleet_proto::v1alpha1::{self as wire, ShardMessage, shard_message::Payload};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{Machine, MachineId, MachineState, UnixNanos};
use tracing::warn;

use super::Control;
use super::config::RECLAIM_ACK_WAIT;
use super::execute::{seconds, with_state};
use super::flight::{Operation, Stage, Work};
use super::notify::node_key;
use super::proposals::{End, ReclaimStep};
use super::schedule::Timer;
use crate::io::{Lane, Mutation, Output, SessionId};

impl Control {
    /// Proposes or orders a drain, or calls the provider at once when there is nothing to ask the operator.
    pub(super) fn start_drain(&mut self, now: UnixNanos, work: Work, machine: &Arc<Machine>) {
        if machine.state != MachineState::Configured {
            return self.conclude(&work, "success", "", "");
        }
        let Some(cluster) = work.action.cluster.clone().filter(|c| machine.cluster.as_ref() == Some(c))
        else {
            return self.conclude(&work, "transition_error", "stale_state", "");
        };
        let id = &machine.id;
        let session = self.sessions.of(&cluster);
        if work.kind() == ActionKind::Preempt {
            self.end_proposal(&cluster, id, End::Preempted, "");
            return self.instruct(now, session, work);
        }
        let Some(session) = session else {
            self.metrics.reclaims_deferred_no_session.inc();
            return self.conclude(&work, "no_session", "", "");
        };
        match self.reclaim_step(now, &cluster, id) {
            ReclaimStep::Wait => {}
            ReclaimStep::Instruct => {
                self.rails.reclaimed(now, &cluster);
                self.instruct(now, Some(session), work);
            }
            ReclaimStep::Propose => {
                self.rails.reclaimed(now, &cluster);
                self.propose(now, session, cluster, work);
            }
            ReclaimStep::Drain => {
                // A proposal counted against the cap when it was made.
                if !self.end_proposal(&cluster, id, End::Drained, "") {
                    self.rails.reclaimed(now, &cluster);
                }
                self.instruct(now, None, work);
            }
        }
    }

    /// Begins a drain with a deadline: through the operator of `session`, or without one.
    fn instruct(&mut self, now: UnixNanos, session: Option<SessionId>, work: Work) {
        let id = work.action.machine.clone();
        let cluster = work.action.cluster.clone();
        let instruction = session.map(|session| self.send_instruction(session, &work.action, false));
        self.take_off(now, &id, Operation::Drain, work);
        let Some((instruction, cluster)) = instruction.zip(cluster) else { return self.drain(now, &id) };
        let deadline = now.after(RECLAIM_ACK_WAIT);
        if let Some(flight) = self.fleet.flight_mut(&id) {
            flight.deadline = deadline;
            flight.stage = Stage::Instructed { instruction: instruction.clone() };
        }
        self.timers.set(deadline, Timer::Stage(id.clone()));
        self.requests.insert(now, instruction, cluster, id);
    }

    /// Sends a reclaim instruction and returns its id.
    pub(super) fn send_instruction(&mut self, session: SessionId, action: &Action, proposal: bool) -> String {
        let instruction = self.fresh_id();
        let message = wire::ReclaimInstruction {
            instruction_id: instruction.clone(),
            nodes: vec![action.machine.to_string()],
            grace_period_seconds: seconds(action.grace),
            preemptor_priority: action.preemptor_priority,
            machine_ids: vec![action.machine.to_string()],
            proposal,
        };
        // A state told before must not be heard after it: CONFIGURED behind an instruction calls it off.
        let lane = Lane::Behind(node_key(&action.machine));
        let message = Box::new(ShardMessage { payload: Some(Payload::ReclaimInstruction(message)) });
        self.outputs.push_back(Output::Send { session, lane, message });
        instruction
    }

    /// The operator began a drain.
    pub(super) fn reclaim_acked(&mut self, now: UnixNanos, session: SessionId, instruction_id: &str) {
        self.proposal_accepted(session, instruction_id);
        let Some(cluster) = self.sessions.cluster_of(session) else { return };
        let Some(id) = self.requests.machine(instruction_id, cluster).cloned() else { return };
        let ours = self.fleet.get(&id).is_some_and(|record| {
            let awaited = record.flight.as_deref().map(|flight| &flight.stage);
            record.machine.cluster.as_ref() == Some(cluster)
                && matches!(awaited, Some(Stage::Instructed { instruction }) if instruction == instruction_id)
        });
        if ours {
            self.drain(now, &id);
        }
    }

    /// Cordoned, or not in time: the provider's turn.
    pub(super) fn drain(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(flight) = self.fleet.flight_mut(id) else { return };
        self.requests.cancel(&flight.stage);
        let Some(work) = flight.work.as_deref().cloned() else { return };
        let live = self.fleet.get(id).is_some_and(|record| record.state() == MachineState::Configured);
        if !live || !self.breaker.allows(id, now) {
            return self.abandon(
                now,
                id,
                "transition_error",
                if live { "breaker_open" } else { "stale_state" },
            );
        }
        let cluster = work.action.cluster.as_ref();
        if work.kind() == ActionKind::Preempt
            && cluster.is_some_and(|cluster| self.is_protected(now, cluster))
        {
            return self.abandon(now, id, "no_session", "the cluster stopped reporting");
        }
        let failed_in = cluster.filter(|cluster| self.reports.node_use(cluster, id) == Some(NodeUse::Failed));
        if let (Some(cluster), Some(machine)) = (failed_in, self.machine(id)) {
            self.log_failed_node(machine, self.reports.reason(cluster, id));
        }
        let node_failed = failed_in.is_some();
        let purpose = match (&work.action.need_key, work.kind()) {
            // The preemptor must not wait for a machine that it will not get.
            (Some(need), ActionKind::Preempt) if !node_failed => Purpose::Preemption(PreemptedFor {
                need: need.clone(),
                priority: work.action.preemptor_priority,
            }),
            _ => Purpose::None,
        };
        self.change(now, id, |record| {
            record.machine = with_state(&record.machine, MachineState::Draining);
            record.extra_mut().purpose = purpose;
            record.extra_mut().node_failed = node_failed;
        });
        self.call(now, id, Mutation::Drain { grace: work.action.grace }, Duration::MAX);
    }

    /// Tells people what becomes of a machine whose node failed.
    fn log_failed_node(&self, machine: &Machine, reason: &str) {
        let deletable = self.config.policy.idle_hold(machine.capacity_type).is_some()
            && !self.cool.is_lacking(Operation::Delete, machine.capacity_type);
        let next = if deletable {
            "it is deleted after the drain"
        } else {
            "it cannot be deleted and stays Idle and unused: repair the host, then remove it from the provider's \
             inventory and add it again, or restart the shard"
        };
        warn!(machine = %machine.id, reason, "draining a machine whose node failed; {next}");
    }
}
