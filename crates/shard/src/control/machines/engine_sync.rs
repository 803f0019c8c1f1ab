//! Keeps the engine's copy of each machine current.
//!
//! The engine caches the facts of a machine. Code that changes an input of [`FactsView`] other than the
//! machine's record must call one of the `refresh_*` methods for the affected machines.

use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, UnixNanos};

use crate::control::handler::handler;
use crate::control::machines::facts::FactsView;
use crate::control::state::inventory::record::{Offering, Record, offering_of};
use crate::control::state::{BufferedEngine, Context, Effects, Inventory, Ownership, Restrictions};

handler! {
    /// Sends machines and their facts to the engine.
    struct EngineSync {
        reads { ctx: Context, ownership: Ownership, restrictions: Restrictions }
        writes { effects: Effects, inventory: Inventory, engine: BufferedEngine }
    }
}

impl EngineSync<'_> {
    /// Sends the machine's current record to the engine. `before` is the record that the engine has, if any.
    pub(crate) fn sync_machine(&mut self, now: UnixNanos, id: &MachineId, before: Option<&Machine>) {
        let Some(record) = self.inventory.get(id) else { return };
        let avoidance = FactsView!(self).avoidance(record);
        let has_disk_mark = self.restrictions.disk_mark(self.ctx, now, record).is_some();
        let is_same_kind = |before: &Machine| {
            before.is_same_kind(&record.machine)
                && record.avoidance == avoidance
                && !(record.has_disk_mark || has_disk_mark)
                && !self.restrictions.shapes.is_reduced(before)
                && !self.restrictions.shapes.is_reduced(&record.machine)
        };
        if let Some(handle) = record.handle.filter(|_| before.is_some_and(is_same_kind)) {
            let facts = FactsView!(self).facts(now, record);
            return self.engine.transitions().push(handle, &record.machine, &facts, None);
        }
        let event = FactsView!(self).as_event(now, record);
        let engine = self.engine.flushed();
        engine.apply(event);
        self.inventory.set_handle(id, engine.handle(id), avoidance, has_disk_mark);
    }

    /// Recomputes the facts of every machine for which `concerned` holds. Scans the inventory.
    pub(crate) fn refresh_where(&mut self, now: UnixNanos, concerned: impl Fn(&Record) -> bool) {
        let records = self.inventory.iter().map(|(_, record)| record).filter(|record| concerned(record));
        let mut machines: Vec<_> = records.map(|record| record.machine.clone()).collect();
        machines.sort_unstable_by(|a, b| a.id.cmp(&b.id));
        for machine in &machines {
            self.sync_machine(now, &machine.id, Some(machine));
        }
        self.effects.needs_cycle |= !machines.is_empty();
    }

    /// [`Self::refresh_where`] for the Configured machines of one cluster.
    pub(crate) fn refresh_cluster(&mut self, now: UnixNanos, cluster: &ClusterId) {
        let records = self.inventory.of(cluster).filter_map(|id| self.inventory.get(id));
        let configured = records.filter(|record| record.state() == MachineState::Configured);
        for machine in configured.map(|record| record.machine.clone()).collect::<Vec<_>>() {
            self.sync_machine(now, &machine.id, Some(&machine));
            self.effects.needs_cycle = true;
        }
    }

    /// [`Self::refresh_where`] for the machines of one offering that depend on its stock.
    pub(crate) fn refresh_offering(&mut self, now: UnixNanos, offering: &Offering) {
        self.refresh_stock(now, |machine| {
            machine.instance_type == offering.0 && offering_of(machine) == *offering
        });
    }

    /// [`Self::refresh_where`] for the `concerned` slots, and the hosts that would be replaced after their preemption.
    pub(crate) fn refresh_stock(&mut self, now: UnixNanos, concerned: impl Fn(&Machine) -> bool) {
        let (ctx, restrictions) = (self.ctx, self.restrictions);
        self.refresh_where(now, |Record { machine, .. }| match machine.state {
            MachineState::Speculative => concerned(machine),
            MachineState::Configured => concerned(machine) && restrictions.guards_disk(ctx, machine),
            _ => false,
        });
    }
}
