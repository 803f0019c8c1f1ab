//! The steps that follow the arrival of a List, and the start of the shard after the first ones.

use bigfleet_types::UnixNanos;
use tracing::{info, warn};

use crate::control::handler::handler;
use crate::control::inputs::clusters::ClusterHandler;
use crate::control::inputs::host_queries::HostQueryHandler;
use crate::control::inputs::ownership::OwnershipHandler;
use crate::control::inputs::provider_identity::IdentityGuard;
use crate::control::inputs::reconcile::ListHandler;
use crate::control::inputs::recovery::RecoveryHandler;
use crate::control::inputs::rollups::RollupHandler;
use crate::control::inputs::sessions::SessionHandler;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::machines::protection::ProtectionHandler;
use crate::control::state::{
    BufferedEngine, Context, Demand, Dispatch, Effects, Inventory, Operators, Ownership, Placement,
    Providers, Reconcile, Restrictions, SentCaches, Sessions, ShortfallTracker, Tombstones,
};
use crate::io::{CallError, Known, Listing};

handler! {
    /// Applies a List, and releases what waited for the inventory.
    struct ArrivalHandler {
        reads { ctx: Context }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            restrictions: Restrictions,
            sessions: Sessions,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            dispatch: Dispatch,
            demand: Demand,
            reconcile: Reconcile,
            shortfalls: ShortfallTracker,
            sent: SentCaches,
        }
    }
}

impl ArrivalHandler<'_> {
    /// `at` is the position of the provider.
    pub(crate) fn on_listed(
        &mut self,
        now: UnixNanos,
        at: usize,
        request: (u64, bool),
        mut known: Box<Known>,
        result: Result<Listing, CallError>,
    ) {
        if self.reconcile.sources[at].lists.is_disabled {
            return;
        }
        let was_partial = self.reconcile.is_ready() && !self.reconcile.is_complete();
        let result = result.and_then(|listing| IdentityGuard!(self).screen(now, at, &mut known, listing));
        // With one provider, this saves a second pass over its machines.
        if result.is_ok() && !self.reconcile.is_ready() && !self.providers.are_several() {
            ProtectionHandler!(self).start_protection(now);
        }
        let was_whole = result.as_ref().ok().map(|listing| listing.whole);
        ListHandler!(self).on_list_result(now, at, request, known, result);
        let Some(was_whole) = was_whole else { return };
        ClusterHandler!(self).review_refusals(now, was_whole);
        HostQueryHandler!(self).answer_queries(at);
        if was_partial && self.reconcile.is_complete() {
            info!(machines = self.inventory.len(), "all providers have now listed their machines");
            self.effects.needs_cycle = true;
            SessionHandler!(self).send_resync_markers();
        }
        if self.reconcile.is_ready() { self.finish_recovery(now) } else { self.start_if_due(now) }
    }

    pub(crate) fn start_if_due(&mut self, now: UnixNanos) {
        if self.reconcile.starts_at().is_none_or(|at| at > now) {
            return;
        }
        self.reconcile.has_started = true;
        self.inventory.usage_mut().into_iter().for_each(|usage| usage.start_rates(now));
        if self.providers.are_several() {
            ProtectionHandler!(self).start_protection(now);
            EngineSync!(self).refresh_where(now, |record| record.machine.cluster.is_some());
        }
        ClusterHandler!(self).admit_early_clusters(now);
        self.finish_recovery(now);
        let all = self.providers.all.iter().zip(&self.reconcile.sources);
        for (provider, _) in all.filter(|(_, source)| !source.is_counted()) {
            warn!("starting without {}; its nodes stay as they are until it answers", provider.title);
        }
        info!(machines = self.inventory.len(), "first List applied; the shard is ready");
        self.effects.needs_cycle = true;
        SessionHandler!(self).send_resync_markers();
        RollupHandler!(self).ingest_waiting(now);
    }

    fn finish_recovery(&mut self, now: UnixNanos) {
        // Loans are rebuilt from the providers' records, which are not available while a List is outstanding.
        let has_loans =
            self.ownership.recovery.as_ref().is_some_and(|answer| !answer.restored_transfers.is_empty());
        let mut all = self.providers.all.iter().zip(&self.reconcile.sources);
        if has_loans && all.any(|(provider, source)| source.lists.at.is_none() && !provider.is_avoided()) {
            return;
        }
        if let Some(before) = RecoveryHandler!(self).finish_recovery(now) {
            OwnershipHandler!(self).on_state_edited(now, &before);
        }
    }
}
