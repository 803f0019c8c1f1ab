//! Ends in-flight operations that will not complete: rolls them back, or removes their machine.

use bigfleet_engine::Event;
use bigfleet_types::{MachineId, UnixNanos};

use crate::control::effects::messages::OperatorSender;
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::machines::accounting::OwnershipAccounting;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::inventory::operation::Stage;
use crate::control::state::ownership::has_open_call;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Provider, Restrictions,
    Sessions, Tombstones,
};

handler! {
    /// Rolls back operations and removes machines.
    struct RollbackHandler {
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
        }
    }
}

impl RollbackHandler<'_> {
    /// Gives up an action before the provider heard of it: the machine is again what it was.
    pub(crate) fn abandon(&mut self, now: UnixNanos, id: &MachineId, outcome: &'static str, detail: &str) {
        let Some(in_flight) = self.inventory.finish_operation(id, now) else { return };
        self.operators.requests.cancel(&in_flight.stage);
        // The operator has cordoned its node, or is about to. One that comes after it hears of every machine.
        if matches!(in_flight.stage, Stage::Instructed { .. }) && outcome != "no_session" {
            OperatorSender!(self).send_drain_cancelled(id);
        }
        MachineUpdater!(self).roll_back_state(now, id);
        self.provider.breaker.ends(id);
        self.effects.needs_cycle = true;
        if let Some(work) = &in_flight.work {
            ActionRecorder!(self).record_outcome(work, outcome, detail, &in_flight.operation_id);
        }
    }

    /// The provider certainly did not take the operation.
    pub(crate) fn undo(&mut self, now: UnixNanos, id: &MachineId) {
        self.inventory.finish_operation(id, now);
        MachineUpdater!(self).roll_back_state(now, id);
        self.provider.breaker.ends(id);
        self.effects.needs_cycle = true;
    }

    /// Drops a machine that is no more.
    pub(crate) fn remove(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(record) = self.inventory.remove(id) else { return };
        self.engine.flushed().apply(Event::Removed(id.clone()));
        OwnershipAccounting!(self).track_ownership(id);
        self.provider.breaker.ends(id);
        if let Some(in_flight) = &record.in_flight {
            self.operators.requests.cancel(&in_flight.stage);
            if let (Some(work), false) =
                (&in_flight.work, in_flight.reissued || matches!(in_flight.stage, Stage::Poll(_)))
            {
                ActionRecorder!(self).record_outcome(work, "transition_error", "inventory_miss", "");
            }
        }
        MachineUpdater!(self).after_removal(now, &record);
    }

    /// Drops a machine that another shard has or will have.
    pub(crate) fn disown(&mut self, now: UnixNanos, id: &MachineId) {
        self.remove(now, id);
        self.inventory.mark_verified(id);
    }

    /// Takes the machines that are no longer ours out of the inventory, unless a call on them is open.
    pub(crate) fn remove_departed(&mut self, now: UnixNanos) {
        let inventory = &*self.inventory;
        let is_settled = |id: &MachineId| !inventory.get(id).is_some_and(has_open_call);
        for id in self.ownership.departing.extract_if(.., is_settled).collect::<Vec<_>>() {
            if self.inventory.get(&id).is_some_and(|record| !self.ownership.owns(&record.machine)) {
                self.disown(now, &id);
            }
        }
    }
}
