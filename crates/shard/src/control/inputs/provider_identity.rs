//! Checks a List for signs that the provider's entry is wrong, and for ids that belong to another provider.

use std::collections::BTreeMap;

use bigfleet_types::{MachineId, UnixNanos};
use tracing::error;

use crate::cause::Cause;
use crate::control::handler::handler;
use crate::control::machines::accounting::OwnershipAccounting;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::state::obstacle::Obstacle;
use crate::control::state::reconcile::Source;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Providers, Reconcile,
    Restrictions, Sessions, Tombstones,
};
use crate::io::{CallError, Known, Listing};

handler! {
    /// Keeps the providers' machines apart.
    struct IdentityGuard {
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

impl IdentityGuard<'_> {
    /// Returns the part of a provider's List that may be applied.
    pub(crate) fn screen(
        &mut self,
        now: UnixNanos,
        at: usize,
        known: &mut Known,
        mut listing: Listing,
    ) -> Result<Listing, CallError> {
        let mut machines = listing.changed.iter().filter_map(|reported| reported.record.as_ref().ok());
        if let Some((id, former)) = machines
            .find_map(|machine| Some((&machine.id, machine.foreign.as_ref()?.provider_name.as_ref()?)))
        {
            let message = format!(
                "provider {} is not used, because this shard bound its machine {id} under the name {former}. A \
                 provider with bound machines cannot be renamed or given twice; keep only an entry named {former} \
                 (--provider-addr for default)",
                self.providers.all[at].name
            );
            self.refuse(now, at, &message);
            // Nothing was applied, so the next List must report every record again.
            *known = Known::default();
            return Err(CallError::Rejected(message));
        }
        self.providers.all[at].refusal = None;
        if !self.providers.are_several() {
            return Ok(listing);
        }
        let ids = listing.changed.iter().filter_map(|reported| reported.id.as_ref());
        let foreign = ids.map(|id| (self.providers.position(id), id)).filter(|(other, _)| *other != at);
        for (other, id) in BTreeMap::from_iter(foreign) {
            self.on_collision(now, at, other, id);
        }
        let listed = listing.changed.len();
        listing
            .changed
            .retain(|reported| reported.id.as_ref().is_none_or(|id| self.providers.position(id) == at));
        listing.gone.retain(|id| self.providers.position(id) == at);
        listing
            .violations
            .extend(std::iter::repeat_n("id_of_other_provider", listed - listing.changed.len()));
        Ok(listing)
    }

    /// An id of the unnamed provider begins with the name of another. A name that is new gives way, so that adding a
    /// provider loses no machine. One that is in use stays, so that no provider can take another's machines.
    fn on_collision(&mut self, now: UnixNanos, unnamed: usize, named: usize, id: &MachineId) {
        let name = self.providers.all[named].name.clone();
        let stored = self.ownership.state.extension.providers_in_use.as_ref();
        let is_used = stored.is_some_and(|names| names.contains(&*name))
            || self.inventory.gauges().of_provider(&name).bound > 0
            || self.inventory.in_flight().any(|(id, _)| self.providers.position(id) == named);
        if is_used || self.reconcile.sources[unnamed].is_counted() {
            return error!(machine = %id, "ignoring the unnamed provider's machines whose ids begin with `{name}.`; change their ids");
        }
        let message = format!(
            "provider {name} is not used, because the unnamed provider's id {id} begins with its name; choose another name"
        );
        self.refuse(now, named, &message);
        let ids = self.inventory.iter().map(|(id, _)| id).filter(|id| self.providers.position(id) == named);
        for id in Vec::from_iter(ids.cloned()) {
            RollbackHandler!(self).disown(now, &id);
        }
        let source = &mut self.reconcile.sources[named];
        *source = Source::default();
        (source.lists.at, source.lists.is_disabled) = (None, true);
        self.providers.routes.remove(named);
        self.ownership.routes.remove(named);
        OwnershipAccounting!(self).recount_quotas();
    }

    fn refuse(&mut self, now: UnixNanos, at: usize, message: &str) {
        self.providers.all[at].refusal.get_or_insert_with(|| {
            error!("{message}");
            self.effects.needs_cycle = true;
            Obstacle::new(Cause::ProviderDown, message, now)
        });
    }
}
