//! Applies changes of ownership to the inventory and the engine.
//!
//! A loss takes effect at once, and a gain only when it is on disk. A change is written only after the calls
//! on the machines that it takes away have ended, so everything on disk may be reported to the coordinator.

use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_types::{ClusterId, MachineId, ShardId, UnixNanos};
use tracing::info;

use crate::control::handler::handler;
use crate::control::machines::accounting::OwnershipAccounting;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::state::ownership::evidence::Account;
use crate::control::state::ownership::has_open_call;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Providers, Reconcile,
    Restrictions, Sessions, Tombstones,
};
use crate::ownership::{Error, Settings, State};

/// The machines that a change of the ownership state may affect.
struct Change {
    gains_domains: bool,
    loses_domains: bool,
    /// The machines whose loan began or ended.
    machines: Vec<MachineId>,
    /// The clusters that were moved to this shard.
    arriving: Vec<ClusterId>,
    /// The clusters that were moved to another.
    leaving: Vec<ClusterId>,
}

impl Change {
    fn between(before: &State, after: &State) -> Self {
        let doubt_changed = before.extension.was_refused != after.extension.was_refused;
        let doubted = after.transfers.borrowed().keys().filter(|_| doubt_changed);
        let machines = after.transfers.differences(&before.transfers).chain(doubted);
        let moved =
            |here| after.moved_since(before, here).map(|id| ClusterId::trusted(id.as_str())).collect();
        Self {
            arriving: moved(true),
            leaving: moved(false),
            gains_domains: after.assignment.may_exceed(&before.assignment)
                || (before.extension.recovering && !after.extension.recovering),
            loses_domains: before.assignment.may_exceed(&after.assignment),
            machines: machines.map(|id| MachineId::trusted(id.as_str())).collect(),
        }
    }
}

handler! {
    /// Limits the inventory to the machines that this shard owns.
    struct OwnershipHandler {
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

impl OwnershipHandler<'_> {
    /// Implements `Control::start_ownership`.
    pub(crate) fn start_ownership(&mut self, settings: Settings, stored: Option<&[u8]>) -> Result<(), Error> {
        let id = settings.id.as_str();
        let mut state = stored.map_or_else(|| Ok(State::new(id)), |bytes| State::decode(bytes, id))?;
        state.assignment.restricted |= settings.require_assignment;
        // A new shard and one that has lost its disk look the same.
        state.extension.recovering =
            settings.report_interval.is_some() && (stored.is_none() || state.extension.recovering);
        // Without a coordinator nothing would end the refusal.
        state.extension.was_refused &= settings.report_interval.is_some();
        if stored.is_none() && self.ctx.has_named_providers() {
            state.extension.providers_in_use = Some(Default::default());
        }
        let former: Vec<ShardId> = state.former_ids.iter().map(|id| ShardId::trusted(id.as_str())).collect();
        let identities = state.extension.bound.values().map(|record| &record.identity);
        let own_ids = OwnIds::new(former.iter().chain(&settings.adopt_machines_of).chain([&settings.id]))
            .with_identities(identities.chain(&state.extension.former_identities).map(String::as_str));
        let ownership = &mut *self.ownership;
        // A new id has to be on disk even if nothing else changes, or the next rename would forget it.
        ownership.version = u64::from(stored.is_some_and(|bytes| bytes != state.encode()));
        (ownership.own_ids, ownership.settings) = (Some(own_ids), settings);
        ownership.absent = state.clusters.iter().cloned().collect();
        for (cluster, record) in &state.extension.bound {
            let account = if record.is_released { Account::Released } else { Account::Unaccounted };
            ownership.evidence.cluster_mut(&ClusterId::trusted(cluster.as_str())).account = account;
        }
        (ownership.durable, ownership.state) = ((0, state.clone()), state);
        OwnershipAccounting!(self).recount_quotas();
        OwnershipAccounting!(self).publish_ownership();
        Ok(())
    }

    /// Implements `Control::ownership_written`.
    pub(crate) fn ownership_written(&mut self, now: UnixNanos, version: u64) {
        let Some(written) = self.ownership.writing.take_if(|(writing, _)| *writing == version) else {
            return;
        };
        self.ownership.is_write_failing = false;
        let (_, before) = std::mem::replace(&mut self.ownership.durable, written);
        let change = Change::between(&before, &self.ownership.durable.1);
        self.apply_ownership(now, &change);
    }

    /// Updates the inventory and the engine after the ownership state was edited. `before` is the state
    /// before the edit.
    pub(crate) fn on_state_edited(&mut self, now: UnixNanos, before: &State) {
        let state = &self.ownership.state;
        if state == before {
            return;
        }
        if state.assignment != before.assignment {
            let (revision, domains) = (state.assignment.revision, state.assignment.domain_count());
            info!(
                revision,
                domains,
                quotas = state.assignment.quotas.len(),
                "new assignment from the coordinator"
            );
        }
        let change = Change::between(before, state);
        self.ownership.version += 1;
        let lent = before.transfers.lendings().values().flat_map(|lending| &lending.machines);
        let returned = lent.filter(|(id, _)| !state.transfers.lent().contains(*id));
        self.ownership
            .returning
            .extend(returned.filter_map(|(id, lent)| {
                Some((MachineId::trusted(id.as_str()), lent.quota_region.clone()?))
            }));
        if state.assignment.quotas != before.assignment.quotas {
            OwnershipAccounting!(self).recount_quotas();
        }
        self.apply_ownership(now, &change);
    }

    fn apply_ownership(&mut self, now: UnixNanos, change: &Change) {
        let mut affected = change.machines.clone();
        if change.gains_domains || change.loses_domains {
            affected.extend(self.inventory.iter().map(|(id, _)| id.clone()));
        }
        for cluster in change.leaving.iter().chain(&change.arriving) {
            affected.extend(self.inventory.of(cluster).cloned());
        }
        self.ownership.arriving.extend(change.arriving.iter().cloned());
        if change.gains_domains || !change.arriving.is_empty() {
            self.reconcile.sources.iter_mut().for_each(|source| source.lists.needs_whole = true);
            self.reconcile.list_now(now);
        }
        let ownership = &mut *self.ownership;
        for id in &change.machines {
            if self.inventory.get(id).is_none() && !ownership.state.transfers.lent().contains(id.as_str()) {
                ownership.awaited.insert(id.clone());
                self.providers.recheck(id);
            }
        }
        for id in &affected {
            let Some(record) = self.inventory.get(id) else { continue };
            let machine = record.machine.clone();
            if !self.ownership.owns(&machine)
                || (!self.ownership.owns_unbound(&machine) && has_open_call(record))
            {
                self.ownership.departing.insert(id.clone());
            }
            OwnershipAccounting!(self).recharge_quota(id);
            // The engine may preempt only machines that this shard still owns after their drain.
            EngineSync!(self).sync_machine(now, id, Some(&machine));
        }
        self.effects.needs_cycle |= !affected.is_empty();
        OwnershipAccounting!(self).count_lent_quota();
        RollbackHandler!(self).remove_departed(now);
        OwnershipAccounting!(self).publish_ownership();
    }
}
