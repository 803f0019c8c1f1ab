//! Sends lifecycle calls. At most `execute_concurrency` of them (the workers) are outstanding at one provider.

use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use crate::control::actions::host_guard::HostGuard;
use crate::control::effects::polls::PollScheduler;
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::machines::proposals::ProposalHandler;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::state::inventory::operation::{Operation, Stage};
use crate::control::state::provider::calls::{Call, ReadyCall};
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Providers, Restrictions,
    Sessions, Tombstones,
};
use crate::io::Mutation;

handler! {
    /// Sends or abandons the lifecycle calls of in-flight operations.
    struct CallSender {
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
        }
    }
}

impl CallSender<'_> {
    /// Sends a lifecycle call when a worker is free. The call is abandoned if that takes longer than
    /// `valid_for`.
    pub(crate) fn call(&mut self, now: UnixNanos, id: &MachineId, mutation: Mutation, valid_for: Duration) {
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        let mut latest = now.after(valid_for);
        if !in_flight.reissued {
            latest = latest.min(in_flight.began.after(self.ctx.config.execute_timeout));
        }
        let at = self.providers.position(id);
        let call = self.providers.all[at].calls.reserve();
        in_flight.stage = Stage::Call { call };
        self.providers.all[at].calls.ready.push_back(ReadyCall {
            call,
            machine: id.clone(),
            mutation,
            latest,
        });
        self.send_ready_calls_to(now, at);
    }

    /// Sends the calls for which workers are free, and abandons those that expired or are blocked.
    pub(crate) fn send_ready_calls(&mut self, now: UnixNanos) {
        (0..self.providers.all.len()).for_each(|at| self.send_ready_calls_to(now, at));
    }

    fn send_ready_calls_to(&mut self, now: UnixNanos, at: usize) {
        let workers = self.providers.all[at].workers(self.ctx);
        while self.providers.all[at].is_halted(self.ctx) || self.providers.all[at].calls.mutations() < workers
        {
            let Some(ReadyCall { call, machine, mutation, latest }) =
                self.providers.all[at].calls.ready.pop_front()
            else {
                return;
            };
            let in_flight = self
                .inventory
                .in_flight_mut(&machine)
                .filter(|in_flight| in_flight.stage == Stage::Call { call });
            let Some((reissued, operation)) = in_flight.map(|one| (one.reissued, one.operation)) else {
                continue;
            };
            let Some(record) = self.inventory.get(&machine) else { continue };
            let provider = &self.providers.all[at];
            let is_halted = provider.is_halted(self.ctx) || !provider.breaker.allows(&machine, now);
            let rejection = match HostGuard!(self).permit(record, operation) {
                _ if now > latest => "the action took too long".to_owned(),
                Err(denial) => denial.to_string(),
                Ok(_) if is_halted => "halted".to_owned(),
                Ok(_) if operation == Operation::Drain && record.host.is_forgotten() => {
                    self.skip_drain(now, &machine);
                    continue;
                }
                Ok(permit) => {
                    let is_release = matches!(mutation, Mutation::Drain { .. } | Mutation::Delete { .. });
                    self.providers.all[at]
                        .calls
                        .open_as(call, Call::Mutate { id: machine.clone(), is_release });
                    self.providers.all[at].failover.sent(now, true);
                    self.effects.mutate(permit, call, machine, mutation);
                    debug_assert!(
                        self.providers.all[at].calls.mutations() <= workers,
                        "every call has a worker"
                    );
                    continue;
                }
            };
            if reissued {
                PollScheduler!(self).start_polling(&machine, now, None);
            } else {
                RollbackHandler!(self).abandon(now, &machine, "ctx_canceled", &rejection);
            }
        }
    }

    /// Ends the Drain of a machine that the provider has in no cluster. The next Get says whether it still has the host.
    fn skip_drain(&mut self, now: UnixNanos, id: &MachineId) {
        let in_flight = self.inventory.in_flight_mut(id).filter(|in_flight| !in_flight.reissued);
        if let Some(work) = in_flight.and_then(|in_flight| in_flight.work.clone()) {
            let detail = "no Drain was sent, because the provider has the machine in no cluster";
            ActionRecorder!(self).record_outcome(&work, "success", detail, "");
        }
        PollScheduler!(self).start_polling(id, now, None);
    }

    /// Abandons every action that has not reached its provider, at one provider or at all.
    pub(crate) fn abandon_waiting(&mut self, now: UnixNanos, provider: Option<usize>, detail: &str) {
        let routes = self.providers.routes.clone();
        let is_affected = |id: &MachineId| provider.is_none() || routes.of_machine(id.as_str()) == provider;
        ProposalHandler!(self).cancel_where(is_affected, detail);
        self.send_ready_calls(now);
        let waiting: Vec<MachineId> = self
            .inventory
            .in_flight()
            .filter(|(_, in_flight)| !matches!(in_flight.stage, Stage::Call { .. } | Stage::Poll(_)))
            .map(|(id, _)| id.clone())
            .filter(is_affected)
            .collect();
        for id in waiting {
            if self.inventory.in_flight_mut(&id).is_some_and(|in_flight| in_flight.reissued) {
                PollScheduler!(self).start_polling(&id, now, None);
            } else {
                RollbackHandler!(self).abandon(now, &id, "ctx_canceled", detail);
            }
        }
    }
}
