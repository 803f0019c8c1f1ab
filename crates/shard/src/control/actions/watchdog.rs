//! Detects transitions that exceed their timeout, and repeats their call once.

use std::time::Duration;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::{MachineId, MachineState, UnixNanos, duration};
use tracing::warn;

use crate::control::actions::bootstrap::BootstrapHandler;
use crate::control::actions::calls::CallSender;
use crate::control::handler::handler;
use crate::control::machines::failures::FailureHandler;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::effects::timers::Timer;
use crate::control::state::inventory::operation::{Operation, Stage, Work};
use crate::control::state::{
    BufferedEngine, Context, Demand, Effects, Inventory, Operators, Ownership, Placement, Providers,
    Restrictions, Sessions, Tombstones,
};
use crate::io::Mutation;

/// The interval between warnings about one stuck machine.
const REMINDER_INTERVAL: Duration = Duration::from_secs(300);

handler! {
    /// Handles stuck transitions.
    struct Watchdog {
        reads { ctx: Context, sessions: Sessions, demand: Demand }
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
        }
    }
}

impl Watchdog<'_> {
    /// Checks whether a transition has exceeded its timeout. After three times the timeout, the engine stops
    /// counting on it.
    pub(crate) fn check_transition(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(record) = self.inventory.get(id) else { return };
        let (state, since) = (record.state(), record.state_since);
        let timeout = self.ctx.transition_timeout(record);
        let lasted = now.since(since);
        if !state.is_transitional() || lasted < timeout {
            return;
        }
        let is_polled =
            record.in_flight.as_deref().is_some_and(|in_flight| matches!(in_flight.stage, Stage::Poll(_)));
        let operation_id = record.in_flight.as_deref().map(|f| f.operation_id.clone()).unwrap_or_default();
        let gives_up = lasted >= timeout.saturating_mul(3);
        warn!(
            machine = %id, %state, seconds = lasted.as_secs(), operation_id, withheld = gives_up,
            "machine is stuck in a transition; look up the operation in the provider's log"
        );
        if !record.extra().stuck || (gives_up && !record.extra().withheld) {
            MachineUpdater!(self).change(now, id, |record| {
                record.extra_mut().stuck = true;
                record.extra_mut().withheld |= gives_up;
            });
            self.effects.needs_cycle = true;
            if gives_up
                && let Some(in_flight) = self.inventory.get(id).and_then(|record| record.in_flight.clone())
            {
                let cause =
                    format!("it was still {state} after {}", duration::print(timeout.saturating_mul(3)));
                FailureHandler!(self).operation_failed(now, id, &in_flight, &cause);
            }
        }
        let mut next = now.after(REMINDER_INTERVAL);
        if !gives_up {
            next = next.min(since.after(timeout.saturating_mul(3)));
        }
        self.effects.timers.set(next, Timer::Watchdog(id.clone()));
        let cluster = self.inventory.machine(id).and_then(|machine| machine.cluster.as_ref());
        let is_ours = cluster.is_none_or(|cluster| self.ownership.serves(cluster));
        if is_polled
            && is_ours
            && !self.providers.of(id).is_halted(self.ctx)
            && self.providers.of(id).breaker.allows(id, now)
        {
            self.reissue(now, id);
        }
    }

    /// Repeats the call of a stuck transition once. A provider that lost the work restarts it; for any other
    /// the call is idempotent.
    fn reissue(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(record) = self.inventory.get(id) else { return };
        let Some(in_flight) = record.in_flight.as_deref().filter(|in_flight| !in_flight.reissued) else {
            return;
        };
        let operation = in_flight.operation;
        let mutation = match operation {
            Operation::Create => Mutation::Create,
            Operation::Delete => Mutation::Delete { release_failed: record.state() == MachineState::Failed },
            Operation::Drain => Mutation::Drain { grace: self.ctx.drain_grace(Some(in_flight)) },
            Operation::Configure => return self.reconfigure(now, id),
        };
        if let Some(in_flight) = self.inventory.in_flight_mut(id) {
            in_flight.reissued = true;
        }
        CallSender!(self).call(now, id, mutation, Duration::MAX);
    }

    /// Repeats a Configure, which needs a fresh blob.
    fn reconfigure(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(machine) = self.inventory.get(id).map(|record| record.machine.clone()) else { return };
        let Some(cluster) = machine.cluster.clone() else { return };
        let Some(session) = self.sessions.of(&cluster) else { return };
        let known = self.inventory.get(id).and_then(|record| record.in_flight.as_ref()?.work.clone());
        let work = known.or_else(|| {
            let stamp = machine.attribution.fingerprint.as_deref()?;
            let need = self
                .demand
                .get(&cluster)?
                .rows
                .in_force
                .values()
                .map(|row| &row.need)
                .find(|need| need.profile.fingerprint().to_string() == *stamp)?;
            let action = Action {
                kind: ActionKind::Bootstrap,
                machine: id.clone(),
                cluster: Some(cluster.clone()),
                need: Some(need.clone()),
                need_key: Some(need.key(&cluster)),
                grace: Duration::ZERO,
                preemptor_priority: 0,
            };
            Some(Box::new(Work::new(action, self.ctx.cycle)))
        });
        let Some(in_flight) = self.inventory.in_flight_mut(id).filter(|_| work.is_some()) else { return };
        in_flight.work = work;
        in_flight.reissued = true;
        in_flight.began = now;
        BootstrapHandler!(self).request_blob(now, id, session, false);
    }
}
