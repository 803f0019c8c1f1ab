//! Starts and ends the protection of silent clusters from preemption.

use bigfleet_types::{ClusterId, UnixNanos};

use crate::control::handler::handler;
use crate::control::machines::accounting::OwnershipAccounting;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::state::effects::timers::Timer;
use crate::control::state::{BufferedEngine, Context, Effects, Inventory, Ownership, Restrictions, Sessions};

handler! {
    /// Tracks which clusters are reporting and updates the engine.
    struct ProtectionHandler {
        reads { ctx: Context, sessions: Sessions }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            restrictions: Restrictions,
        }
    }
}

impl ProtectionHandler<'_> {
    /// Starts the protection period of the clusters that have not reported. Call it at the first List.
    pub(crate) fn start_protection(&mut self, now: UnixNanos) {
        self.restrictions.protection.started = Some(now);
        self.schedule_expiry(now, None);
        let wait = self.ctx.config.reconnect_wait;
        if !wait.is_zero() && !self.ownership.absent.is_empty() {
            self.effects.timers.set(now.after(wait), Timer::Wake);
        }
    }

    /// Records that a roll-up of the cluster was accepted (`reporting`) or that its session ended.
    pub(crate) fn set_reporting(&mut self, now: UnixNanos, cluster: &ClusterId, reporting: bool) {
        // A roll-up that waited for the first List may have outlived its session.
        let reporting = reporting && self.sessions.of(cluster).is_some();
        if reporting == (self.restrictions.protection.silent_since.get(cluster) == Some(&None)) {
            return;
        }
        let was_protected = self.restrictions.is_protected(self.ctx, self.ownership, now, cluster);
        self.restrictions.protection.silent_since.insert(cluster.clone(), (!reporting).then_some(now));
        self.restrictions.protection.samples.remove(cluster);
        if reporting {
            self.ownership.absent.remove(cluster.as_str());
            self.ownership.evidence.cluster_mut(cluster).may_have_grown = false;
            // Only a List shows whether the cluster's machines are another shard's.
            if self.restrictions.protection.started.is_some() {
                OwnershipAccounting!(self).mark_served(cluster);
            }
        } else {
            self.restrictions.protection.searches.retain(|_, (_, found)| found.is_some());
            self.schedule_expiry(now, Some(cluster.clone()));
        }
        if self.restrictions.is_protected(self.ctx, self.ownership, now, cluster) != was_protected {
            EngineSync!(self).refresh_cluster(now, cluster);
        }
        // Actions may have waited for the session, and obstacles mention it.
        self.effects.needs_cycle = true;
    }

    fn schedule_expiry(&mut self, now: UnixNanos, cluster: Option<ClusterId>) {
        if let Some(limit) = self.ctx.config.silent_cluster_protection.filter(|limit| !limit.is_zero()) {
            self.effects.timers.set(now.after(limit), Timer::Protection(cluster));
        }
    }

    /// Refreshes a cluster whose protection may have expired. `None` means all clusters that have never
    /// reported.
    pub(crate) fn protection_expired(&mut self, now: UnixNanos, cluster: Option<ClusterId>) {
        let unreported =
            |cluster: &&ClusterId| !self.restrictions.protection.silent_since.contains_key(*cluster);
        let clusters = cluster.map_or_else(
            || self.inventory.configured_clusters().filter(unreported).cloned().collect(),
            |one| vec![one],
        );
        clusters.iter().for_each(|cluster| EngineSync!(self).refresh_cluster(now, cluster));
    }
}
