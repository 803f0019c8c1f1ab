//! Schedules the polling (repeated Gets) of machines in transition.

use bigfleet_types::{MachineId, UnixNanos};

use crate::control::handler::handler;
use crate::control::state::config::FIRST_POLL_DELAY;
use crate::control::state::inventory::operation::{InFlight, Operation, Poll, Stage, Unconfirmed};
use crate::control::state::{Inventory, Operators, Providers};

handler! {
    /// Moves in-flight operations to their polling stage.
    struct PollScheduler {
        writes { inventory: Inventory, operators: Operators, providers: Providers }
    }
}

impl PollScheduler<'_> {
    /// Starts polling the machine at `due`, and cancels any request to its operator.
    pub(crate) fn start_polling(&mut self, id: &MachineId, due: UnixNanos, unconfirmed: Option<Unconfirmed>) {
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        let poll = Poll { get: None, pause: FIRST_POLL_DELAY, due, unconfirmed, unknown: false };
        let before = std::mem::replace(&mut in_flight.stage, Stage::Poll(poll));
        self.operators.requests.cancel(&before);
        self.providers.of_mut(id).gets.poll(due, id.clone());
    }

    /// Starts polling a transition that this process did not start.
    pub(crate) fn poll_external_transition(&mut self, now: UnixNanos, id: &MachineId, operation: Operation) {
        let due = now.after(FIRST_POLL_DELAY);
        let poll = Poll { get: None, pause: FIRST_POLL_DELAY, due, unconfirmed: None, unknown: false };
        self.inventory.set_in_flight(
            id,
            InFlight {
                operation,
                work: None,
                stage: Stage::Poll(poll),
                began: now,
                deadline: now,
                operation_id: String::new(),
                reissued: false,
            },
        );
        self.providers.of_mut(id).gets.poll(due, id.clone());
    }
}
