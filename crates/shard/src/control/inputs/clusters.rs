//! Stops serving the clusters that are another shard's, or that an administrator has released.

use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use crate::control::handler::handler;
use crate::control::inputs::sessions::SessionHandler;
use crate::control::machines::accounting::OwnershipAccounting;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::state::inventory::operation::Stage;
use crate::control::state::ownership::evidence::Account;
use crate::control::state::{
    BufferedEngine, Context, Demand, Dispatch, Effects, Inventory, Operators, Ownership, Placement,
    Providers, Reconcile, Restrictions, SentCaches, Sessions, Tombstones,
};
use crate::convert::count;
use crate::io::Position;

handler! {
    /// Applies the ownership of clusters to sessions and demand.
    struct ClusterHandler {
        reads { ctx: Context, reconcile: Reconcile }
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
            sent: SentCaches,
        }
    }
}

impl ClusterHandler<'_> {
    /// Ends the session of a cluster that this shard may not serve, and forgets its demand.
    pub(crate) fn expel(&mut self, now: UnixNanos, cluster: &ClusterId) {
        if let Some((session, refusal)) = self.sessions.of(cluster).zip(self.ownership.refusal(cluster)) {
            SessionHandler!(self).on_closed(now, session);
            SessionHandler!(self).refuse(now, session, cluster, refusal);
        }
        // The end of these evictions would be acknowledged to the new shard, and the move would wait for their deadline.
        let is_evicting = |id: &&MachineId| {
            let in_flight = self.inventory.get(id).and_then(|record| record.in_flight.as_deref());
            in_flight.is_some_and(|in_flight| matches!(in_flight.stage, Stage::Evicting { .. }))
        };
        for id in self.inventory.of(cluster).filter(is_evicting).cloned().collect::<Vec<_>>() {
            RollbackHandler!(self).abandon(now, &id, "no_session", "the cluster has moved to another shard");
        }
        self.forget_record(cluster);
        self.ownership.evidence.claims.retain(|_, claimant| claimant != cluster);
        self.ownership.evidence.hashed_claims.retain(|_, claimant| claimant != cluster);
        self.ownership.evidence.leftovers.retain(|_, leftover| leftover.cluster != *cluster);
        self.sessions.gone.remove(cluster);
        self.sessions.providers.remove(cluster);
        self.restrictions.protection.silent_since.remove(cluster);
        self.placement.reports.accept(cluster, None, Position::default());
        self.demand.forget(cluster, self.engine.flushed());
        self.demand.series.forget(cluster, &self.ctx.metrics);
        // Queued actions may be for that demand.
        self.dispatch.queue.clear();
        self.effects.needs_cycle = true;
    }

    /// Forgets a cluster's identity, and how many machines it had.
    pub(crate) fn forget_record(&mut self, cluster: &ClusterId) {
        let Ownership { state, version, evidence, .. } = &mut *self.ownership;
        *version += u64::from(state.extension.bound.remove(cluster.as_str()).is_some());
        let known = evidence.cluster_mut(cluster);
        if known.account == Account::Unaccounted {
            known.account = Account::Accounted;
        }
        known.conflict = None;
        known.operator.take_if(|_| self.sessions.of(cluster).is_none());
        evidence.stored = None;
        self.effects.needs_cycle = true;
    }

    /// Gives up a cluster without a session. The next cycles drain its machines.
    pub(crate) fn release(&mut self, now: UnixNanos, cluster: &ClusterId) {
        self.expel(now, cluster);
        OwnershipAccounting!(self).mark_served(cluster);
        self.ownership.evidence.cluster_mut(cluster).account = Account::Released;
    }

    /// Decides about the clusters that connected before the first List.
    pub(crate) fn admit_early_clusters(&mut self, now: UnixNanos) {
        let connected = self.sessions.clusters().map(|(cluster, _)| cluster);
        let early: Vec<ClusterId> = connected.chain(self.demand.clusters.keys()).cloned().collect();
        for cluster in &early {
            if self.ownership.refusal(cluster).is_some() {
                self.expel(now, cluster);
            } else if self.restrictions.protection.silent_since.contains_key(cluster)
                && !self.ownership.serves(cluster)
            {
                OwnershipAccounting!(self).mark_served(cluster);
                EngineSync!(self).refresh_cluster(now, cluster);
            }
        }
    }

    /// Stops serving the clusters that have no machine here, and for which another shard has bound one since they
    /// connected. Their demand would be met twice.
    fn expel_clusters_served_elsewhere(&mut self, now: UnixNanos) {
        let is_lost = |cluster: &&ClusterId| self.ownership.is_served_elsewhere(self.inventory, cluster);
        for cluster in self.ownership.bound_elsewhere.keys().filter(is_lost).cloned().collect::<Vec<_>>() {
            self.ownership.state.clusters.remove(cluster.as_str());
            self.ownership.version += 1;
            self.expel(now, &cluster);
        }
    }

    /// After a List: begins the refusals that it gives a reason for, and ends those whose reason is gone.
    pub(crate) fn review_refusals(&mut self, now: UnixNanos, was_whole: bool) {
        if self.reconcile.is_complete() {
            self.expel_clusters_served_elsewhere(now);
        }
        let ownership = &mut *self.ownership;
        let lists =
            || self.reconcile.sources.iter().map(|source| &source.lists).filter(|lists| !lists.is_disabled);
        if was_whole && !lists().any(|lists| lists.needs_whole || lists.awaits_whole) {
            ownership.arriving.clear();
        }
        // Nothing else removes an entry when the other shard releases its last machine of a cluster.
        if ownership.refused.keys().any(|cluster| ownership.state.was_moved_here(cluster.as_str()).is_none())
        {
            // A provider's records are not available while its List is outstanding.
            if lists().all(|lists| lists.at.is_some()) {
                ownership.bound_elsewhere.clear();
            }
            let foreign = lists()
                .flat_map(|lists| lists.known.machines())
                .filter(|machine| machine.other_owner().is_some());
            foreign.for_each(|machine| ownership.skip(machine));
        }
        ownership.expire_refusals(now);
        self.ctx.metrics.refused_clusters.set(count(ownership.refused.len()));
    }
}
