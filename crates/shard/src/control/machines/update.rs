//! Applies a change to a machine record and propagates it.
//!
//! Every change of a record goes through this handler, so that the engine, operators, quotas and watchdog
//! always agree.

use std::sync::Arc;

use bigfleet_types::{Attribution, ClusterId, Machine, MachineId, MachineState, Rollback, UnixNanos};

use crate::control::effects::messages::OperatorSender;
use crate::control::handler::handler;
use crate::control::machines::accounting::OwnershipAccounting;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::machines::proposals::ProposalHandler;
use crate::control::state::effects::timers::Timer;
use crate::control::state::inventory::host::Host;
use crate::control::state::inventory::operation::Stage;
use crate::control::state::inventory::record::Record;
use crate::control::state::placement::reports::binding;
use crate::control::state::restrictions::cooldowns::cooldown_after;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Ownership, Placement, Restrictions, Sessions, Tombstones,
};

/// A machine before a change, and the cluster that was notified of it.
struct Previous {
    machine: Arc<Machine>,
    notified_cluster: Option<ClusterId>,
}

handler! {
    /// Changes machine records.
    struct MachineUpdater {
        reads { ctx: Context, restrictions: Restrictions, sessions: Sessions }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            tombstones: Tombstones,
            placement: Placement,
        }
    }
}

impl MachineUpdater<'_> {
    /// Edits a record and propagates the change.
    pub(crate) fn change(&mut self, now: UnixNanos, id: &MachineId, edit: impl FnOnce(&mut Record)) {
        let Some(record) = self.inventory.get(id) else { return };
        let previous = Previous {
            machine: record.machine.clone(),
            notified_cluster: record.notified_cluster().cloned(),
        };
        self.inventory.change(id, now, edit);
        self.propagate(now, id, Some(previous));
    }

    /// Adds a machine and propagates the change.
    pub(crate) fn insert(&mut self, now: UnixNanos, machine: Arc<Machine>) {
        let id = machine.id.clone();
        self.inventory.insert(machine, now);
        self.propagate(now, &id, None);
    }

    fn propagate(&mut self, now: UnixNanos, id: &MachineId, before: Option<Previous>) {
        OwnershipAccounting!(self).track_ownership(id);
        EngineSync!(self).sync_machine(now, id, before.as_ref().map(|previous| &*previous.machine));
        let Some(record) = self.inventory.get(id) else { return };
        let (machine, state) = (record.machine.clone(), record.state());
        let notified_cluster = record.notified_cluster().cloned();
        let waits_for_its_cluster = state == MachineState::Idle;
        let moved = before.as_ref().is_none_or(|previous| previous.machine.state != state);
        if moved && state.is_transitional() {
            let timeout = self.ctx.transition_timeout(record);
            self.effects.timers.set(record.state_since.after(timeout), Timer::Watchdog(id.clone()));
        }
        if let (true, Some(since)) = (moved, record.idle_since())
            && let Some(hold) = self.ctx.idle_hold(record)
        {
            self.effects.timers.set(since.after(hold), Timer::Wake);
        }
        if let Some(at) = record.booted_at(self.ctx.config.configure_delay).filter(|_| moved) {
            self.effects.timers.set(at, Timer::Wake);
        }
        let instructed = record
            .in_flight
            .as_deref()
            .is_some_and(|in_flight| matches!(in_flight.stage, Stage::Instructed { .. }));
        self.track_placement(id, before.as_ref().map(|previous| &*previous.machine), Some(&machine));
        if let Some(cluster) = &notified_cluster
            && !waits_for_its_cluster
        {
            // After an instruction, an update with the same state cancels the drain, so none is sent for
            // minor changes. The notice of an interruption cannot wait for a drain that may take longer.
            let instructed = instructed || self.placement.proposals.is_open(cluster, id);
            let must_notify = before.as_ref().is_none_or(|previous| {
                let differs = (!instructed && looks_different(&previous.machine, &machine))
                    || (machine.interruption_probability.is_notice()
                        && !previous.machine.interruption_probability.is_notice());
                previous.notified_cluster != notified_cluster || moved || differs
            });
            self.tombstones.forget(cluster, id);
            if must_notify {
                OperatorSender!(self).send_node_state(cluster, &machine, state);
            }
        }
        let former = before
            .and_then(|previous| previous.notified_cluster)
            .filter(|former| Some(former) != notified_cluster.as_ref());
        if let Some(former) = former {
            let state = match state {
                MachineState::Speculative | MachineState::Deleting | MachineState::Failed => state,
                _ => MachineState::Idle,
            };
            self.end_binding(now, &former, &machine, state);
        }
    }

    /// Propagates the removal of a record from the inventory.
    pub(crate) fn after_removal(&mut self, now: UnixNanos, record: &Record) {
        self.track_placement(&record.machine.id, Some(&record.machine), None);
        if let Some(cluster) = record.notified_cluster() {
            self.end_binding(now, cluster, &record.machine, MachineState::Speculative);
        }
        self.effects.needs_cycle = true;
    }

    fn end_binding(
        &mut self,
        now: UnixNanos,
        cluster: &ClusterId,
        machine: &Arc<Machine>,
        state: MachineState,
    ) {
        let opened = self.sessions.opened(cluster);
        let lost = self.tombstones.remember(now, opened, cluster, machine.clone(), state);
        self.ctx.metrics.endings_dropped.inc_by(u64::try_from(lost).unwrap_or(u64::MAX));
        OperatorSender!(self).send_node_state(cluster, machine, state);
    }

    /// Updates node reports, proposals and label values for a machine that was added, changed or removed.
    fn track_placement(&mut self, id: &MachineId, before: Option<&Machine>, after: Option<&Machine>) {
        self.placement.labels.update(before, after);
        let (former, present) = (before.and_then(binding), after.and_then(binding));
        let configured = after.is_some_and(|machine| machine.state == MachineState::Configured);
        // Between two reads, a machine can go from one binding to the next in the same cluster.
        let rejoins = after.is_some_and(|machine| machine.state == MachineState::Configuring)
            && before.is_some_and(|machine| machine.state != MachineState::Configuring);
        if former != present || rejoins {
            if let Some(cluster) = former {
                self.placement.reports.binding_changed(cluster, id, false);
            }
            if let Some(cluster) = present {
                self.placement.reports.binding_changed(cluster, id, before.is_some());
            }
        }
        if let Some(cluster) = former.filter(|_| !configured || former != present) {
            ProposalHandler!(self).machine_left(cluster, id);
        }
        if let Some(cluster) = present.filter(|_| configured) {
            // For bindings that were made without a bootstrap request.
            self.placement.reports.binding_known(cluster, id, self.sessions.position_of(cluster));
        }
    }

    pub(crate) fn set_state(&mut self, now: UnixNanos, id: &MachineId, state: MachineState) {
        self.change(now, id, |record| record.machine = with_state(&record.machine, state));
    }

    /// Restores the state from before a transition that the provider has not accepted.
    pub(crate) fn roll_back_state(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(record) = self.inventory.get(id) else { return };
        let Ok(origin) = record.state().roll_back(Rollback) else { return };
        self.change(now, id, |record| record.machine = with_state(&record.machine, origin));
    }

    /// Counts a failed operation and starts the machine's next, longer cooldown.
    pub(crate) fn back_off(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(record) = self.inventory.get(id) else { return };
        let failures_in_a_row = record.extra().failures_in_a_row.saturating_add(1);
        self.cool_down(now, id, failures_in_a_row, now.after(cooldown_after(failures_in_a_row)));
    }

    /// Withholds a machine from the engine until `until`.
    pub(crate) fn cool_down(
        &mut self,
        now: UnixNanos,
        id: &MachineId,
        failures_in_a_row: u32,
        until: UnixNanos,
    ) {
        self.change(now, id, |record| {
            record.extra_mut().failures_in_a_row = failures_in_a_row;
            record.extra_mut().cooldown_until =
                Some(record.extra().cooldown_until.map_or(until, |known| known.max(until)));
        });
        self.effects.timers.set(until, Timer::Cooldown(id.clone()));
    }

    /// Withholds an Idle host that may be joining `cluster`, and counts it against that cluster's limits.
    pub(crate) fn await_join(
        &mut self,
        now: UnixNanos,
        id: &MachineId,
        cluster: ClusterId,
        until: UnixNanos,
    ) {
        let failures = self.inventory.get(id).map_or(1, |record| record.extra().failures_in_a_row);
        self.cool_down(now, id, failures, until);
        self.change(now, id, |record| record.host = Host::MayHaveJoined(cluster));
    }

    /// Ends the machine's cooldown if it has expired.
    pub(crate) fn end_cooldown(&mut self, now: UnixNanos, id: &MachineId) {
        let over = |record: &Record| record.extra().cooldown_until.is_some_and(|until| until <= now);
        let Some(record) = self.inventory.get(id).filter(|record| over(record)) else {
            return;
        };
        // Only the cluster can tell whether the host has joined it.
        let silence =
            record.host.may_have_joined().and_then(|of| self.restrictions.protection.silent_since.get(of));
        if silence.is_some_and(Option::is_some) {
            return self.cool_down(
                now,
                id,
                record.extra().failures_in_a_row,
                now.after(self.ctx.config.cycle_interval),
            );
        }
        self.change(now, id, |record| {
            record.extra_mut().cooldown_until = None;
            if record.host.may_have_joined().is_some() {
                record.host = Host::Unknown;
            }
        });
        self.effects.needs_cycle = true;
    }
}

/// A copy of the machine in `state`, without the fields that the state does not allow.
pub(crate) fn with_state(machine: &Arc<Machine>, state: MachineState) -> Arc<Machine> {
    let mut machine = Machine::clone(machine);
    machine.state = state;
    if !state.is_bound() && state != MachineState::Failed {
        machine.cluster = None;
        machine.attribution = Attribution::default();
        machine.last_error = Arc::default();
    }
    if matches!(state, MachineState::Speculative | MachineState::Creating) {
        machine.host = None;
    }
    Arc::new(machine)
}

/// Whether a same-state change matters to an operator.
fn looks_different(before: &Machine, after: &Machine) -> bool {
    before.labels != after.labels
        || before.launch != after.launch
        || before.capacity() != after.capacity()
        || before.host != after.host
        || before.last_error != after.last_error
        || before.instance_type != after.instance_type
        || before.zone != after.zone
        || before.capacity_type != after.capacity_type
        || before.price != after.price
        || before.interruption_probability != after.interruption_probability
}
