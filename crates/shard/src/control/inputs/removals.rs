//! Removes the machines that the provider no longer has, subject to the removal guard.

use std::collections::BTreeSet;

use bigfleet_types::{MachineId, UnixNanos};
use tracing::warn;

use crate::control::handler::handler;
use crate::control::machines::disputes::DisputeHandler;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::state::config::SETTLED_FOR;
use crate::control::state::inventory::record::Record;
use crate::control::state::reconcile::removals::Removals;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Providers, Reconcile,
    Restrictions, Sessions, Tombstones,
};
use crate::io::Known;

handler! {
    /// Removes missing machines after a List.
    struct RemovalHandler {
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
            reconcile: Reconcile,
        }
    }
}

impl RemovalHandler<'_> {
    /// Removes the machines that are gone according to the List requested at `generation`. Returns whether
    /// there were any.
    pub(crate) fn remove_missing(
        &mut self,
        now: UnixNanos,
        at: usize,
        generation: u64,
        known: &Known,
        is_delta: bool,
    ) -> bool {
        let (removals, inventory) = (&mut self.reconcile.sources[at].removals, &*self.inventory);
        removals.denied.retain(|_, since| now.since(*since) < SETTLED_FOR);
        removals.absent.retain(|id| inventory.get(id).is_some() && !known.contains(id));
        removals.unknown.retain(|id, _| {
            removals.absent.contains(id) || inventory.get(id).is_some_and(|record| record.in_flight.is_some())
        });
        let is_older =
            |id: &&MachineId| inventory.get(id).is_some_and(|record| record.inserted <= generation);
        let mut missing: BTreeSet<MachineId> = removals.absent.iter().filter(is_older).cloned().collect();
        for (id, unknown) in removals.unknown.iter_mut().filter(|_| !is_delta) {
            unknown.listed = known.contains(id);
            if unknown.confirmed {
                missing.insert(id.clone());
            }
        }
        // A host is billed until a Get confirms that it is gone.
        let needs_get = |id: &MachineId, removals: &Removals| {
            let is_doubtful = |record: &Record| record.is_billed() || removals.has_record_without_id;
            !removals.is_unknown(id) && inventory.get(id).is_some_and(is_doubtful)
        };
        let is_settled = |id: &MachineId| inventory.get(id).is_some_and(|record| record.in_flight.is_none());
        for id in missing.iter().filter(|id| needs_get(id, removals) && is_settled(id)) {
            self.providers.recheck(id);
        }
        let machines = inventory.gauges().of_provider(&self.providers.all[at].name).machines;
        let mut gone = removals.guard(missing, usize::try_from(machines).unwrap_or(0), is_delta);
        // For a machine in transition, polling is fresher than a List.
        gone.retain(|id| (removals.is_unknown(id) || is_settled(id)) && !needs_get(id, removals));
        gone.retain(|id| !DisputeHandler!(self).review(now, id, None));
        let held = self.reconcile.sources.iter().filter_map(|source| source.removals.held.as_ref());
        let held: usize = held.map(|held| held.missing.len()).sum();
        self.ctx.metrics.removals_quarantined.set(i64::try_from(held).unwrap_or(i64::MAX));
        for id in &gone {
            warn!(machine = %id, "the provider no longer has this machine; removed it from the inventory");
            if self.reconcile.sources[at].removals.unknown.remove(id).is_some() && known.contains(id) {
                self.reconcile.sources[at].removals.denied.insert(id.clone(), now);
            }
            RollbackHandler!(self).remove(now, id);
        }
        !gone.is_empty()
    }
}
