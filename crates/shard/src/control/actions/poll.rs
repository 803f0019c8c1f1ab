//! Handles responses to Get: polls of machines in transition, and rechecks of machines whose List record
//! looked stale.

use bigfleet_types::{MachineId, UnixNanos};
use tracing::warn;

use crate::control::handler::handler;
use crate::control::machines::observe::Observer;
use crate::control::state::config::FIRST_POLL_DELAY;
use crate::control::state::inventory::operation::{Stage, Unconfirmed};
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Providers, Reconcile,
    Restrictions, Sessions, ShortfallTracker, Tombstones,
};
use crate::io::{CallError, CallId, Refused, Reported};

handler! {
    /// Applies the provider's responses to Get calls.
    struct PollHandler {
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
            reconcile: Reconcile,
            shortfalls: ShortfallTracker,
        }
    }
}

impl PollHandler<'_> {
    /// Handles the result of a poll and schedules the next one.
    pub(crate) fn on_poll_result(
        &mut self,
        now: UnixNanos,
        call: CallId,
        id: &MachineId,
        result: Result<Reported, CallError>,
    ) {
        let at = self.providers.position(id);
        self.providers.all[at].gets.done();
        let Some(capacity_type) = self.inventory.machine(id).map(|machine| machine.capacity_type) else {
            return;
        };
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        let (state, elapsed) = (in_flight.operation.state(), now.since(in_flight.began));
        // The start of an operation that this process did not call is unknown.
        let is_own = in_flight.work.is_some();
        let Stage::Poll(poll) = &mut in_flight.stage else { return };
        if poll.get != Some(call) {
            return;
        }
        let unknown = matches!(result, Err(CallError::NotFound));
        // The machine counts as gone after two NOT_FOUND results, of which the lifecycle call may be the
        // first.
        let gone = unknown && (poll.unknown || poll.unconfirmed == Some(Unconfirmed::NotFound));
        poll.get = None;
        poll.unknown = if result.is_ok() { false } else { poll.unknown || unknown };
        let (durations, kind) = (&mut self.providers.of_mut(id).durations, (state, capacity_type));
        let reported = result.as_ref().ok().and_then(|reported| reported.record.as_ref().ok());
        if is_own && reported.is_some_and(|machine| Some(machine.state) == state.target()) {
            durations.record(kind, elapsed, poll.pause);
        }
        poll.pause =
            if unknown && !gone { FIRST_POLL_DELAY } else { durations.next_pause(kind, elapsed, poll.pause) };
        poll.due = now.after(poll.pause);
        let due = poll.due;
        match result {
            Ok(reported) => {
                self.reconcile.sources[at].removals.found(id);
                self.apply_response(now, id, &reported);
            }
            Err(_) if gone => self.reconcile.sources[at].on_not_found(self.ctx, now, id),
            // Polling continues. The watchdog reports the machine if the errors persist.
            Err(_) => {}
        }
        let still_polled = self.inventory.in_flight_mut(id).is_some_and(
            |in_flight| matches!(&in_flight.stage, Stage::Poll(poll) if poll.due == due && poll.get.is_none()),
        );
        if still_polled {
            self.providers.of_mut(id).gets.poll(due, id.clone());
        }
    }

    /// Handles the result of a Get that was sent to verify a List record.
    pub(crate) fn on_recheck_result(
        &mut self,
        now: UnixNanos,
        id: &MachineId,
        generation: u64,
        result: Result<Reported, CallError>,
    ) {
        let at = self.providers.position(id);
        self.providers.all[at].gets.done();
        let is_awaited =
            matches!(result, Ok(_) | Err(CallError::NotFound)) && self.ownership.stop_awaiting(id);
        if self
            .inventory
            .get(id)
            .map_or(!is_awaited, |record| record.in_flight.is_some() || record.changed > generation)
        {
            return;
        }
        match result {
            Ok(reported) => {
                self.reconcile.sources[at].removals.found(id);
                self.apply_response(now, id, &reported);
            }
            Err(CallError::NotFound) if self.reconcile.sources[at].removals.absent.contains(id) => {
                self.reconcile.sources[at].on_not_found(self.ctx, now, id)
            }
            // The machine was just listed. If it is gone, the next List will lack it too.
            Err(error) => {
                warn!(
                    machine = %id, %error,
                    "cannot read the machine from the provider; retrying after the next List"
                );
            }
        }
    }

    fn apply_response(&mut self, now: UnixNanos, id: &MachineId, reported: &Reported) {
        self.ctx.count_violations(&reported.violations);
        match &reported.record {
            Ok(machine) if machine.id == *id => {
                if let Some(in_flight) = self.inventory.in_flight_mut(id)
                    && machine.state == in_flight.operation.state()
                    && let Stage::Poll(poll) = &mut in_flight.stage
                {
                    // The provider did accept the operation.
                    poll.unconfirmed = None;
                }
                Observer!(self).adopt(now, machine);
            }
            Ok(machine) => {
                let message = format!("id: is {} in the answer to a Get of {id}", machine.id);
                Observer!(self).reject_record(now, Some(id), &Refused { reason: "structural", message });
            }
            Err(refused) => Observer!(self).reject_record(now, Some(id), refused),
        }
    }
}
