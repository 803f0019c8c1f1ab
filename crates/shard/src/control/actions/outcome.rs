//! Handles the response to a lifecycle call. `on_error` maps each [`CallError`] to its consequences.

use std::sync::Arc;

use bigfleet_types::{Machine, MachineId, MachineState, UnixNanos};
use tracing::{error, info, warn};

use crate::control::actions::bootstrap::BootstrapHandler;
use crate::control::actions::calls::CallSender;
use crate::control::effects::polls::PollScheduler;
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::machines::failures::FailureHandler;
use crate::control::machines::observe::Observer;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::config::{FENCED_COOLDOWN, FIRST_POLL_DELAY};
use crate::control::state::effects::timers::Timer;
use crate::control::state::inventory::operation::{Operation, Stage, Unconfirmed, Work};
use crate::control::state::{
    BufferedEngine, Context, Dispatch, Effects, Inventory, Operators, Ownership, Placement, Providers,
    Restrictions, Sessions, ShortfallTracker, Tombstones,
};
use crate::io::{Acknowledged, CallError, CallId, Output, Refused};

handler! {
    /// Applies the provider's responses to lifecycle calls.
    struct OutcomeHandler {
        reads { ctx: Context, sessions: Sessions }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            restrictions: Restrictions,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            dispatch: Dispatch,
            shortfalls: ShortfallTracker,
        }
    }
}

impl OutcomeHandler<'_> {
    /// Handles the result of a lifecycle call. The result of a superseded call is ignored.
    pub(crate) fn on_response(
        &mut self,
        now: UnixNanos,
        call: CallId,
        id: &MachineId,
        result: Result<Acknowledged, CallError>,
    ) {
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        if in_flight.stage != (Stage::Call { call }) {
            return;
        }
        self.update_breaker(now, id, &result);
        if self.inventory.machine(id).is_some_and(|machine| machine.state == MachineState::Failed) {
            return self.on_release_response(now, id, result);
        }
        match result {
            Ok(ack) => self.on_accepted(now, id, &ack),
            Err(error) => self.on_error(now, id, &error),
        }
    }

    /// Ends the call that releases a Failed machine. A List shows the result, and the call is repeated if none
    /// does.
    fn on_release_response(
        &mut self,
        now: UnixNanos,
        id: &MachineId,
        result: Result<Acknowledged, CallError>,
    ) {
        let work = self.inventory.finish_operation(id, now).and_then(|in_flight| in_flight.work);
        self.providers.of_mut(id).breaker.ends(id);
        match result {
            Ok(ack) => {
                self.providers.of_mut(id).fence.accepted();
                self.record_outcome(
                    work.as_deref(),
                    "success",
                    "accepted the release of a Failed machine",
                    &ack,
                );
            }
            Err(error) => {
                warn!(machine = %id, "cannot release a Failed machine: {error}");
                let is_fenced = matches!(error, CallError::Fenced(_));
                if let Some(work) = &work {
                    let outcome = if is_fenced { "fenced" } else { Operation::Delete.error_outcome() };
                    ActionRecorder!(self).record_outcome(work, outcome, &error.to_string(), "");
                }
                if is_fenced {
                    self.on_fenced(now, id);
                }
            }
        }
    }

    /// Tells the circuit breaker whether the call reached the provider.
    fn update_breaker(&mut self, now: UnixNanos, id: &MachineId, result: &Result<Acknowledged, CallError>) {
        let opened = match result {
            Err(CallError::Ambiguous { .. }) => self.providers.of_mut(id).breaker.unanswered(id, now),
            Err(CallError::Denied(_)) => Some(self.providers.of_mut(id).breaker.trip(now)),
            Ok(_) | Err(_) => {
                if self.providers.of_mut(id).breaker.answered() {
                    info!("{} answers again; lifecycle calls resume", self.providers.of(id).title);
                    self.effects.needs_cycle = true;
                }
                None
            }
        };
        if let Some(until) = opened {
            error!(
                provider = %self.providers.of(id).name,
                "provider circuit breaker is open: lifecycle calls are suspended until a probe succeeds. \
                 Check that the provider is reachable and accepts this shard's credentials"
            );
            self.effects.timers.set(until, Timer::Wake);
        }
    }

    fn on_accepted(&mut self, now: UnixNanos, id: &MachineId, ack: &Acknowledged) {
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        in_flight.operation_id.clone_from(&ack.operation_id);
        let (operation, work, reissued) = (in_flight.operation, in_flight.work.clone(), in_flight.reissued);
        self.ctx.count_violations(&ack.machine.violations);
        let machine = match self.check_ack(id, operation, ack) {
            Ok(machine) => machine,
            Err(refused) => {
                Observer!(self).reject_record(now, Some(id), &refused);
                if !reissued {
                    MachineUpdater!(self).back_off(now, id);
                    self.record_outcome(work.as_deref(), operation.error_outcome(), &refused.message, ack);
                }
                return PollScheduler!(self).start_polling(
                    id,
                    now,
                    (!reissued).then_some(Unconfirmed::Refused),
                );
            }
        };
        self.providers.of_mut(id).fence.accepted();
        if operation == Operation::Create
            && !machine.launch.is_single_use
            && let Some(record) = self.inventory.get(id)
        {
            self.restrictions.cooldowns.in_stock(&record.offering());
        }
        if operation == Operation::Delete && !reissued && machine.state != MachineState::Failed {
            self.ctx.metrics.idle_releases.inc();
        }
        let failed = machine.state == MachineState::Failed;
        let continues = machine.state == MachineState::Idle
            && operation == Operation::Create
            && (self.ctx.config.configure_delay.is_zero() || machine.launch.is_single_use)
            && !self.providers.of(id).is_halted(self.ctx)
            && self.has_operator(work.as_deref());
        // Polling takes over. If the machine is already in its target state, `adopt` finishes the operation
        // at once.
        PollScheduler!(self).start_polling(id, now.after(FIRST_POLL_DELAY), None);
        if failed && !reissued {
            self.record_outcome(work.as_deref(), operation.error_outcome(), &machine.last_error, ack);
            // The action has ended, so polling must not record its failure a second time.
            if let Some(in_flight) = self.inventory.in_flight_mut(id) {
                in_flight.work = None;
            }
            return Observer!(self).adopt(now, &machine);
        }
        Observer!(self).adopt(now, &machine);
        if let (true, Some(work)) = (continues, work.as_deref())
            && let Some(idle) = self.inventory.get(id).map(|record| record.machine.clone())
            && idle.state == MachineState::Idle
        {
            // A Provision continues as a Bootstrap, and its outcome is that of the Configure.
            return BootstrapHandler!(self).start_bootstrap(now, work.clone(), &idle);
        }
        if !reissued {
            let detail = if machine.state.is_transitional() { bigfleet_proto::ACCEPTED_DETAIL } else { "" };
            self.record_outcome(work.as_deref(), "success", detail, ack);
        }
    }

    fn has_operator(&self, work: Option<&Work>) -> bool {
        let cluster = work.and_then(|work| work.action.cluster.as_ref());
        cluster.is_some_and(|cluster| !self.sessions.lacks_operator(self.ctx, cluster))
    }

    /// Checks that an acknowledgement describes this operation on this machine.
    fn check_ack(
        &self,
        id: &MachineId,
        operation: Operation,
        ack: &Acknowledged,
    ) -> Result<Arc<Machine>, Refused> {
        let machine = self.ownership.regard(&ack.machine.record.clone()?);
        let structural = |message| Err(Refused { reason: "structural", message });
        if machine.id != *id {
            return structural(format!("machine.id: is {}, not {id}", machine.id));
        }
        let state = machine.state;
        let during = operation.state();
        if state != during && during.target() != Some(state) && state != MachineState::Failed {
            let call = operation.name();
            return structural(format!("machine.state: {state} is not a valid result of {call}"));
        }
        if let Some(owner) = machine.other_owner() {
            return structural(format!("machine.shard_metadata: shard {owner} has bound this machine"));
        }
        let ours = self.inventory.get(id).and_then(|record| record.machine.cluster.clone());
        let named = machine.cluster.is_some()
            && (state.is_bound() || (state == MachineState::Failed && ours.is_some()));
        if named && machine.cluster != ours {
            return structural("machine.cluster: differs from the cluster in the request".to_owned());
        }
        Ok(machine)
    }

    fn on_error(&mut self, now: UnixNanos, id: &MachineId, error: &CallError) {
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        let in_flight = in_flight.clone();
        let (operation, reissued, work) = (in_flight.operation, in_flight.reissued, &in_flight.work);
        let (outcome, detail) = match error {
            CallError::Fenced(message) => ("fenced", format!("{message}{}", self.ctx.fencing_hint())),
            CallError::Ambiguous { deadline: true, message } => ("ctx_canceled", message.clone()),
            CallError::Ambiguous { message, .. } => (operation.error_outcome(), message.clone()),
            CallError::NotFound => (operation.error_outcome(), "not_found".to_owned()),
            CallError::Unimplemented => (operation.error_outcome(), "unimplemented".to_owned()),
            CallError::Exhausted(message) | CallError::Denied(message) | CallError::Rejected(message) => {
                (operation.error_outcome(), message.clone())
            }
        };
        warn!(machine = %id, operation = %operation.name(), outcome, "lifecycle call failed: {detail}");
        if let Some(work) = work.as_deref().filter(|_| !reissued) {
            ActionRecorder!(self).record_outcome(work, outcome, &detail, "");
        }
        if let CallError::Fenced(_) = error {
            self.on_fenced(now, id);
        }
        // The failure of a reissued call does not put the accepted original in doubt.
        let unconfirmed = match error {
            CallError::Ambiguous { .. } => Unconfirmed::NoAnswer,
            CallError::NotFound => Unconfirmed::NotFound,
            _ => Unconfirmed::Refused,
        };
        let unconfirmed = (!reissued).then_some(unconfirmed);
        if reissued {
            return PollScheduler!(self).start_polling(id, now.after(FIRST_POLL_DELAY), unconfirmed);
        }
        match error {
            CallError::Unimplemented => {
                FailureHandler!(self).on_unsupported(now, id, operation);
                return RollbackHandler!(self).undo(now, id);
            }
            CallError::Denied(_) => {
                error!(
                    machine = %id,
                    "the provider denied access: {detail}; check this shard's client certificate and the \
                     provider's access rules"
                );
                return RollbackHandler!(self).undo(now, id);
            }
            CallError::Exhausted(_) if operation == Operation::Create => {
                FailureHandler!(self).on_stock_out(now, id, &in_flight, &detail)
            }
            CallError::Exhausted(_) | CallError::Rejected(_) => {
                MachineUpdater!(self).back_off(now, id);
                FailureHandler!(self).count_failure(now, id, &in_flight, &detail);
            }
            CallError::Ambiguous { .. } | CallError::Fenced(_) | CallError::NotFound => {}
        }
        PollScheduler!(self).start_polling(id, now, unconfirmed);
    }

    /// Handles a fenced call: a process with a newer token has the machine, or the provider misuses the
    /// status code.
    fn on_fenced(&mut self, now: UnixNanos, id: &MachineId) {
        error!(
            machine = %id,
            "call fenced: the provider has seen a newer fencing token. Check for another process with this \
             --id{}",
            self.ctx.fencing_hint()
        );
        let failures_in_a_row = self.inventory.get(id).map_or(0, |record| record.extra().failures_in_a_row);
        MachineUpdater!(self).cool_down(now, id, failures_in_a_row, now.after(FENCED_COOLDOWN));
        if self.providers.of_mut(id).fence.fenced(id) {
            error!(
                provider = %self.providers.of(id).name,
                "calls on three machines in a row were fenced: this shard executes no action there until it is \
                 restarted{}",
                self.ctx.fencing_hint()
            );
            self.ctx.metrics.self_fenced.set(1);
            let at = self.providers.position(id);
            self.dispatch.queue.of(at).clear();
            self.effects.needs_cycle |= self.providers.are_several();
            CallSender!(self).abandon_waiting(now, Some(at), "fenced");
            self.effects.outputs.push_back(Output::CheckEpoch);
        }
    }

    fn record_outcome(
        &mut self,
        work: Option<&Work>,
        outcome: &'static str,
        detail: &str,
        ack: &Acknowledged,
    ) {
        if let Some(work) = work {
            ActionRecorder!(self).record_outcome(work, outcome, detail, &ack.operation_id);
        }
    }
}
