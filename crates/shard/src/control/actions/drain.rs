//! Executes a Reclaim or Preempt: notifies the operator, then calls the provider's Drain.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{ActionKind, PreemptedFor, Purpose};
use bigfleet_proto::v1alpha1::ReclaimAck;
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{Machine, MachineId, MachineState, UnixNanos};
use tracing::warn;

use crate::control::actions::calls::CallSender;
use crate::control::effects::messages::{OperatorSender, Terms};
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::machines::proposals::ProposalHandler;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::machines::update::{MachineUpdater, with_state};
use crate::control::state::config::RECLAIM_ACK_WAIT;
use crate::control::state::effects::timers::Timer;
use crate::control::state::inventory::operation::{Operation, Stage, Work};
use crate::control::state::inventory::record::Record;
use crate::control::state::placement::proposals::{ProposalEnd, ReclaimStep};
use crate::control::state::{
    BufferedEngine, Context, Dispatch, Effects, Inventory, Operators, Ownership, Placement, Providers,
    Restrictions, Sessions, Tombstones,
};
use crate::io::{Mutation, SessionId};

/// How long after a drain's deadline the operator's report of its end is awaited.
const EVICTIONS_REPORT_WAIT: Duration = Duration::from_secs(5);
/// The least grace period that is left to the provider after the evictions. The public providers also use it as the
/// timeout of their own drain.
const MIN_PROVIDER_GRACE: Duration = Duration::from_secs(10);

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
            providers: Providers,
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
        if self.ownership.evidence.is_released(&cluster) {
            return self.instruct(now, None, work);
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
                let had_pods = self.placement.proposals.get(&cluster, id).is_some_and(|open| open.had_pods);
                // A proposal counted against the cap when it was made.
                if !ProposalHandler!(self).end_proposal(&cluster, id, ProposalEnd::Drained, "") {
                    self.dispatch.reclaim_limiter.reclaimed(now, &cluster);
                }
                self.instruct(now, None, work);
                if had_pods {
                    self.skip_useless_hold(now, machine);
                }
            }
        }
    }

    /// A consolidation shows that demand has fallen. If no cluster has needed a machine for as long as the hold lasts,
    /// none is likely to need this one during it. A node that empties by itself says no such thing: its Jobs may recur.
    fn skip_useless_hold(&mut self, now: UnixNanos, machine: &Machine) {
        let quiet = now.since(*self.placement.last_growth.get_or_insert(now));
        if self.ctx.config.policy.idle_hold(machine.capacity_type).is_some_and(|hold| quiet >= hold) {
            MachineUpdater!(self).change(now, &machine.id, |record| {
                record.extra_mut().is_surplus = record.state() == MachineState::Draining;
            });
        }
    }

    /// Begins a drain with a deadline: through the operator of `session`, or without one.
    fn instruct(&mut self, now: UnixNanos, session: Option<SessionId>, work: Work) {
        let id = work.action.machine.clone();
        let cluster = work.action.cluster.clone();
        let rules = cluster.as_ref().and_then(|cluster| self.ctx.fleet_policy.rules(cluster));
        let ignored = rules.map(|rules| rules.ignored_protections).unwrap_or_default();
        let terms =
            if work.kind() == ActionKind::Preempt { Terms::Preemption(ignored) } else { Terms::Order };
        let instruction =
            session.map(|session| OperatorSender!(self).send_instruction(session, &work.action, terms));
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

    /// Handles the operator's acknowledgement of a reclaim instruction. With `evicting`, a second one follows.
    pub(crate) fn on_reclaim_acked(&mut self, now: UnixNanos, session: SessionId, ack: &ReclaimAck) {
        let (instruction_id, evicting) = (ack.instruction_id.as_str(), ack.evicting);
        self.placement.accept_proposal(self.sessions, session, instruction_id);
        let Some(cluster) = self.sessions.cluster_of(session) else { return };
        let requests = &self.operators.requests;
        let id = requests.machine(instruction_id, cluster).or_else(|| requests.evicting.get(instruction_id));
        let record = id.and_then(|id| self.inventory.get(id));
        let Some(record) = record.filter(|record| record.machine.cluster.as_ref() == Some(cluster)) else {
            return;
        };
        let id = record.machine.id.clone();
        match record.in_flight.as_deref().map(|in_flight| &in_flight.stage) {
            Some(Stage::Instructed { .. } | Stage::Evicting { .. })
                if ack.refused && is_preempted(record) =>
            {
                self.spare(now, &id, "refused", "the node is protected");
            }
            Some(Stage::Instructed { instruction }) if instruction == instruction_id && evicting => {
                self.await_evictions(now, &id, instruction_id)
            }
            Some(Stage::Instructed { instruction }) if instruction == instruction_id => self.drain(now, &id),
            Some(Stage::Evicting { .. }) if !evicting => self.on_evictions_ended(now, &id),
            _ => {}
        }
    }

    /// Goes on without the operator's answer, unless that would have said whether a victim is protected.
    pub(crate) fn on_no_answer(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(record) = self.inventory.get(id) else { return };
        let knows_pods =
            record.machine.cluster.as_ref().is_some_and(|of| self.placement.reports.get(of).is_some());
        match record.in_flight.as_deref().map(|in_flight| &in_flight.stage) {
            _ if knows_pods && is_preempted(record) => {
                self.spare(
                    now,
                    id,
                    "transition_error",
                    "the operator did not confirm that the node is unprotected",
                );
            }
            Some(Stage::Evicting { .. }) => self.on_evictions_ended(now, id),
            _ => self.drain(now, id),
        }
    }

    /// Leaves a victim in its cluster. The pause lets a node report arrive, or the engine would choose it again at once.
    fn spare(&mut self, now: UnixNanos, id: &MachineId, outcome: &'static str, detail: &str) {
        RollbackHandler!(self).abandon(now, id, outcome, detail);
        let failures = self.inventory.get(id).map_or(0, |record| record.extra().failures_in_a_row);
        MachineUpdater!(self).cool_down(now, id, failures, now.after(self.ctx.config.cycle_interval));
    }

    /// Postpones the provider's Drain. Some providers stop the pods at once, and others fail on a pod that
    /// uses its whole grace period.
    fn await_evictions(&mut self, now: UnixNanos, id: &MachineId, instruction: &str) {
        let Some(grace) = self.start_draining(now, id) else { return };
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        in_flight.stage = Stage::Evicting { instruction: instruction.to_owned() };
        in_flight.deadline = now.after(grace).after(EVICTIONS_REPORT_WAIT);
        self.effects.timers.set(in_flight.deadline, Timer::Stage(id.clone()));
        self.operators.requests.evicting.insert(instruction.to_owned(), id.clone());
    }

    /// Calls the provider's Drain with the rest of the grace period.
    fn on_evictions_ended(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        self.operators.requests.cancel(&in_flight.stage);
        let whole = self.ctx.drain_grace(Some(in_flight));
        let used = Duration::from_secs(now.since(in_flight.began).as_secs());
        let grace = whole.saturating_sub(used).max(whole.min(MIN_PROVIDER_GRACE));
        // The time limit of an action does not include the evictions.
        in_flight.began = now;
        CallSender!(self).call(now, id, Mutation::Drain { grace }, Duration::MAX);
    }

    /// Calls the provider's Drain, after the operator has cordoned the node or the wait for it has timed out.
    fn drain(&mut self, now: UnixNanos, id: &MachineId) {
        if let Some(grace) = self.start_draining(now, id) {
            CallSender!(self).call(now, id, Mutation::Drain { grace }, Duration::MAX);
        }
    }

    /// Makes the machine Draining and returns its grace period, or abandons the action.
    fn start_draining(&mut self, now: UnixNanos, id: &MachineId) -> Option<Duration> {
        let in_flight = self.inventory.in_flight_mut(id)?;
        self.operators.requests.cancel(&in_flight.stage);
        let work = in_flight.work.as_deref().cloned()?;
        let live = self.inventory.get(id).is_some_and(|record| record.state() == MachineState::Configured);
        if !live || !self.providers.of(id).breaker.allows(id, now) {
            let detail = if live { "breaker_open" } else { "stale_state" };
            RollbackHandler!(self).abandon(now, id, "transition_error", detail);
            return None;
        }
        let cluster = work.action.cluster.as_ref();
        if work.kind() == ActionKind::Preempt
            && cluster
                .is_some_and(|cluster| self.restrictions.is_protected(self.ctx, self.ownership, now, cluster))
        {
            RollbackHandler!(self).abandon(now, id, "no_session", "the cluster stopped reporting");
            return None;
        }
        let failed_in =
            cluster.filter(|cluster| self.placement.reports.node_use(cluster, id) == Some(NodeUse::Failed));
        if let (Some(cluster), Some(machine)) = (failed_in, self.inventory.machine(id)) {
            self.log_failed_node(machine, self.placement.reports.reason(cluster, id).map_or("", |text| text));
        }
        let node_failed = failed_in.is_some();
        // A preempted machine is needed elsewhere, unless only its share of the fleet's limit is.
        let retired = match work.kind() {
            ActionKind::Preempt => self.restrictions.fleet_limit.is_victim(id),
            _ => cluster.is_some_and(|cluster| {
                self.placement.reports.is_retiring(cluster, id)
                    || self.ownership.evidence.is_released(cluster)
            }),
        };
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
            record.extra_mut().retired = retired;
        });
        Some(work.action.grace)
    }

    /// Logs what will happen to a machine whose node failed.
    fn log_failed_node(&self, machine: &Machine, reason: &str) {
        let deletable = (self.ctx.config.policy.idle_hold(machine.capacity_type).is_some()
            || self.ctx.config.release_failed_after.is_some())
            && !self.restrictions.cooldowns.is_unsupported(Operation::Delete, machine);
        let next = if deletable {
            "its host is deleted after the drain, if the provider supports that"
        } else {
            "it cannot be deleted and stays Idle and unused: stop its containers and delete its Node, repair the \
             host, then restart the shard"
        };
        warn!(machine = %machine.id, reason, "draining a machine whose node failed; {next}");
    }
}

fn is_preempted(record: &Record) -> bool {
    let work = record.in_flight.as_ref().and_then(|in_flight| in_flight.work.as_ref());
    work.is_some_and(|work| work.kind() == ActionKind::Preempt)
}
