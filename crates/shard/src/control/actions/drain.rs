//! Executes a Reclaim or Preempt: notifies the operator, then calls the provider's Drain.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{ActionKind, PreemptedFor, Purpose};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{Machine, MachineId, MachineState, UnixNanos};
use tracing::warn;

use crate::control::actions::calls::CallSender;
use crate::control::effects::messages::OperatorSender;
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::machines::proposals::ProposalHandler;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::machines::update::{MachineUpdater, with_state};
use crate::control::state::config::RECLAIM_ACK_WAIT;
use crate::control::state::effects::timers::Timer;
use crate::control::state::inventory::operation::{Operation, Stage, Work};
use crate::control::state::placement::proposals::{ProposalEnd, ReclaimStep};
use crate::control::state::{
    BufferedEngine, Context, Dispatch, Effects, Inventory, Operators, Ownership, Placement, Provider,
    Restrictions, Sessions, Tombstones,
};
use crate::io::{Mutation, SessionId};

handler! {
    /// Executes Reclaim and Preempt actions.
    struct DrainHandler {
        reads { ctx: Context, restrictions: Restrictions, sessions: Sessions }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            provider: Provider,
            dispatch: Dispatch,
        }
    }
}

impl DrainHandler<'_> {
    /// Proposes or orders a drain, or calls the provider at once when there is nothing to ask the operator.
    pub(crate) fn start_drain(&mut self, now: UnixNanos, work: Work, machine: &Arc<Machine>) {
        if machine.state != MachineState::Configured {
            return ActionRecorder!(self).record_outcome(&work, "success", "", "");
        }
        let Some(cluster) = work.action.cluster.clone().filter(|c| machine.cluster.as_ref() == Some(c))
        else {
            return ActionRecorder!(self).record_outcome(&work, "transition_error", "stale_state", "");
        };
        let id = &machine.id;
        let session = self.sessions.of(&cluster);
        if work.kind() == ActionKind::Preempt {
            ProposalHandler!(self).end_proposal(&cluster, id, ProposalEnd::Preempted, "");
            return self.instruct(now, session, work);
        }
        let Some(session) = session else {
            self.ctx.metrics.reclaims_deferred_no_session.inc();
            return ActionRecorder!(self).record_outcome(&work, "no_session", "", "");
        };
        match self.placement.reclaim_step(self.ctx, self.sessions, now, &cluster, id) {
            ReclaimStep::Wait => {}
            ReclaimStep::Instruct => {
                self.dispatch.reclaim_limiter.reclaimed(now, &cluster);
                self.instruct(now, Some(session), work);
            }
            ReclaimStep::Propose => {
                self.dispatch.reclaim_limiter.reclaimed(now, &cluster);
                ProposalHandler!(self).propose(now, session, cluster, work);
            }
            ReclaimStep::Drain => {
                // A proposal counted against the cap when it was made.
                if !ProposalHandler!(self).end_proposal(&cluster, id, ProposalEnd::Drained, "") {
                    self.dispatch.reclaim_limiter.reclaimed(now, &cluster);
                }
                self.instruct(now, None, work);
            }
        }
    }

    /// Begins a drain with a deadline: through the operator of `session`, or without one.
    fn instruct(&mut self, now: UnixNanos, session: Option<SessionId>, work: Work) {
        let id = work.action.machine.clone();
        let cluster = work.action.cluster.clone();
        let instruction =
            session.map(|session| OperatorSender!(self).send_instruction(session, &work.action, false));
        self.inventory.start_operation(now, &id, Operation::Drain, work);
        let Some((instruction, cluster)) = instruction.zip(cluster) else { return self.drain(now, &id) };
        let deadline = now.after(RECLAIM_ACK_WAIT);
        if let Some(in_flight) = self.inventory.in_flight_mut(&id) {
            in_flight.deadline = deadline;
            in_flight.stage = Stage::Instructed { instruction: instruction.clone() };
        }
        self.effects.timers.set(deadline, Timer::Stage(id.clone()));
        self.operators.requests.insert(now, instruction, cluster, id);
    }

    /// Handles the operator's acknowledgement of a reclaim instruction.
    pub(crate) fn on_reclaim_acked(&mut self, now: UnixNanos, session: SessionId, instruction_id: &str) {
        self.placement.accept_proposal(self.sessions, session, instruction_id);
        let Some(cluster) = self.sessions.cluster_of(session) else { return };
        let Some(id) = self.operators.requests.machine(instruction_id, cluster).cloned() else { return };
        let ours = self.inventory.get(&id).is_some_and(|record| {
            let awaited = record.in_flight.as_deref().map(|in_flight| &in_flight.stage);
            record.machine.cluster.as_ref() == Some(cluster)
                && matches!(awaited, Some(Stage::Instructed { instruction }) if instruction == instruction_id)
        });
        if ours {
            self.drain(now, &id);
        }
    }

    /// Calls the provider's Drain, after the operator has cordoned the node or the wait for it has timed out.
    pub(crate) fn drain(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        self.operators.requests.cancel(&in_flight.stage);
        let Some(work) = in_flight.work.as_deref().cloned() else { return };
        let live = self.inventory.get(id).is_some_and(|record| record.state() == MachineState::Configured);
        if !live || !self.provider.breaker.allows(id, now) {
            return RollbackHandler!(self).abandon(
                now,
                id,
                "transition_error",
                if live { "breaker_open" } else { "stale_state" },
            );
        }
        let cluster = work.action.cluster.as_ref();
        if work.kind() == ActionKind::Preempt
            && cluster
                .is_some_and(|cluster| self.restrictions.is_protected(self.ctx, self.ownership, now, cluster))
        {
            return RollbackHandler!(self).abandon(now, id, "no_session", "the cluster stopped reporting");
        }
        let failed_in =
            cluster.filter(|cluster| self.placement.reports.node_use(cluster, id) == Some(NodeUse::Failed));
        if let (Some(cluster), Some(machine)) = (failed_in, self.inventory.machine(id)) {
            self.log_failed_node(machine, self.placement.reports.reason(cluster, id));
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
        MachineUpdater!(self).change(now, id, |record| {
            record.machine = with_state(&record.machine, MachineState::Draining);
            record.extra_mut().purpose = purpose;
            record.extra_mut().node_failed = node_failed;
        });
        CallSender!(self).call(now, id, Mutation::Drain { grace: work.action.grace }, Duration::MAX);
    }

    /// Logs what will happen to a machine whose node failed.
    fn log_failed_node(&self, machine: &Machine, reason: &str) {
        let deletable = self.ctx.config.policy.idle_hold(machine.capacity_type).is_some()
            && !self.restrictions.cooldowns.is_unsupported(Operation::Delete, machine.capacity_type);
        let next = if deletable {
            "it is deleted after the drain"
        } else {
            "it cannot be deleted and stays Idle and unused: repair the host, then remove it from the provider's \
             inventory and add it again, or restart the shard"
        };
        warn!(machine = %machine.id, reason, "draining a machine whose node failed; {next}");
    }
}
