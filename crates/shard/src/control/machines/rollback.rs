//! Ends in-flight operations that will not complete: rolls them back, or removes their machine.

use std::sync::Arc;

use bigfleet_engine::Event;
use bigfleet_types::{Machine, MachineId, MachineState, UnixNanos};
use tracing::info;

use crate::control::effects::messages::OperatorSender;
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::machines::accounting::OwnershipAccounting;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::inventory::operation::Stage;
use crate::control::state::ownership::has_open_call;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Providers, Restrictions,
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
            providers: Providers,
        }
    }
}

impl RollbackHandler<'_> {
    /// Abandons an action that has not reached the provider, and restores the machine's previous state.
    pub(crate) fn abandon(&mut self, now: UnixNanos, id: &MachineId, outcome: &'static str, detail: &str) {
        let Some(in_flight) = self.inventory.finish_operation(id, now) else { return };
        self.operators.requests.cancel(&in_flight.stage);
        // The operator has cordoned the node or is about to. A new session needs no cancellation, because it
        // gets a replay.
        if matches!(in_flight.stage, Stage::Instructed { .. }) && outcome != "no_session" {
            OperatorSender!(self).send_drain_cancelled(id);
        }
        MachineUpdater!(self).roll_back_state(now, id);
        self.providers.of_mut(id).breaker.ends(id);
        self.effects.needs_cycle = true;
        if let Some(work) = &in_flight.work {
            ActionRecorder!(self).record_outcome(work, outcome, detail, &in_flight.operation_id);
        }
    }

    /// Rolls back an operation that the provider has definitely not accepted.
    pub(crate) fn undo(&mut self, now: UnixNanos, id: &MachineId) {
        self.inventory.finish_operation(id, now);
        MachineUpdater!(self).roll_back_state(now, id);
        self.providers.of_mut(id).breaker.ends(id);
        self.effects.needs_cycle = true;
    }

    /// Removes a machine and ends its operation.
    pub(crate) fn remove(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(record) = self.inventory.remove(id) else { return };
        self.engine.flushed().apply(Event::Removed(id.clone()));
        OwnershipAccounting!(self).track_ownership(id);
        self.providers.of_mut(id).breaker.ends(id);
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

    /// Removes a machine that belongs, or will belong, to another shard.
    pub(crate) fn disown(&mut self, now: UnixNanos, id: &MachineId) {
        self.remove(now, id);
        self.inventory.mark_verified(id);
    }

    /// Removes a machine of another installation, and reports it while its host may run.
    pub(crate) fn disown_foreign(&mut self, now: UnixNanos, machine: &Machine) {
        self.disown(now, &machine.id);
        if let Some(cluster) = machine.cluster.clone().filter(|_| machine.state != MachineState::Failed) {
            self.ownership.evidence.foreign.insert(machine.id.clone(), cluster);
        }
    }

    /// Forgets a machine whose host something else manages now, and lets the operator remove its marks from the Node.
    pub(crate) fn hand_back(&mut self, now: UnixNanos, machine: &Arc<Machine>) {
        let id = &machine.id;
        if self.inventory.get(id).is_some() {
            info!(machine = %id, "the provider has handed the machine's host back; forgetting it");
            // Without the notice, the operator would take the end of the binding for the end of the host.
            MachineUpdater!(self).change(now, id, |record| {
                let ours = Arc::make_mut(&mut record.machine);
                (ours.labels, ours.launch) = (machine.labels.clone(), machine.launch.clone());
            });
        }
        self.disown(now, id);
        let evidence = &mut self.ownership.evidence;
        evidence.claims.remove(id);
        evidence.leftovers.remove(id);
        evidence.disowned.insert(id.clone(), machine.clone());
        if let Some(cluster) = &machine.cluster {
            // The notices that are replayed come from `disowned`, which is as current as the provider's List.
            self.tombstones.forget(cluster, id);
            OperatorSender!(self).send_node_state(cluster, machine, MachineState::Speculative);
        }
    }

    /// Removes the machines that this shard no longer owns, except those with an open call.
    pub(crate) fn remove_departed(&mut self, now: UnixNanos) {
        let inventory = &*self.inventory;
        let is_settled = |id: &MachineId| !inventory.get(id).is_some_and(has_open_call);
        for id in self.ownership.departing.extract_if(.., is_settled).collect::<Vec<_>>() {
            let Some(record) = self.inventory.get(&id).filter(|record| !self.ownership.owns(&record.machine))
            else {
                continue;
            };
            // Lists were ignored during the operation. If a drain has ended already, no later one would say so.
            if record.in_flight.is_some() && self.ownership.owns_unbound(&record.machine) {
                self.ownership.awaited.insert(id.clone());
                self.providers.recheck(&id);
            }
            self.disown(now, &id);
        }
    }
}
