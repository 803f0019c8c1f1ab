//! Tells the engine, before a decision, which providers each cluster may take machines from.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_engine::fleet_policy::{ClusterAccess, ProviderAccess};
use bigfleet_types::{ClusterId, UnixNanos};
use tracing::{info, warn};

use crate::control::cycle::provider_faults::{Fault, FaultFinder, Faults};
use crate::control::handler::handler;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::inventory::operation::Operation;
use crate::control::state::ownership::has_open_call;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Providers, Reconcile,
    Restrictions, Sessions, Tombstones,
};

handler! {
    /// Moves demand between providers.
    struct AccessReviewer {
        reads { ctx: Context, restrictions: Restrictions, operators: Operators, reconcile: Reconcile }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            sessions: Sessions,
            tombstones: Tombstones,
            placement: Placement,
            providers: Providers,
        }
    }
}

impl AccessReviewer<'_> {
    pub(crate) fn review_access(&mut self, now: UnixNanos) {
        self.store_providers_in_use();
        if self.providers.are_several() {
            self.review_failover(now);
        }
        let faults = FaultFinder!(self).faults(now);
        let has_faults = !faults.is_empty() || !self.reconcile.is_complete();
        let had_faults = std::mem::replace(&mut self.providers.had_faults, has_faults);
        self.sessions.review_absent(self.ctx, now);
        if !(std::mem::take(&mut self.sessions.providers_changed) || has_faults || had_faults) {
            return;
        }
        let mut access = ProviderAccess::default();
        let (stored, mut all) =
            (&self.ownership.state.extension.usage, self.providers.all.iter().zip(&self.reconcile.sources));
        access.is_uncounted =
            all.any(|(provider, source)| !source.is_counted() && !stored.contains_key(&*provider.name));
        for cluster in self.sessions.providers.keys() {
            let own = self.access_of(cluster, &faults);
            access
                .clusters
                .extend((own != ClusterAccess::default()).then(|| (cluster.clone(), Arc::new(own))));
        }
        if access != *self.providers.access {
            self.providers.access = Arc::new(access);
            self.engine.flushed().set_provider_access(self.providers.access.clone());
        }
        if has_faults || had_faults {
            self.withhold_stranded(now);
        }
    }

    fn review_failover(&mut self, now: UnixNanos) {
        let limit = self.ctx.config.provider_failover_after;
        for provider in &mut self.providers.all {
            if provider.failover.review(now, limit, provider.breaker.is_blocking(now)) {
                if provider.failover.avoided_since.is_some() {
                    warn!("{} does not answer; new demand goes to other providers", provider.title);
                } else {
                    info!("{} answers again and gets new demand", provider.title);
                    // There may be no demand left with which to probe it.
                    provider.breaker.answered();
                }
            }
        }
    }

    fn access_of(&self, cluster: &ClusterId, faults: &Faults) -> ClusterAccess {
        let (used, mut access) = (self.sessions.providers_of(cluster), ClusterAccess::default());
        let names = || self.providers.all.iter().map(|provider| &provider.name);
        // Without an alternative, demand stays where it is served soonest after a repair.
        let has_alternative = |fault: &&Fault| {
            let is_sound =
                |name: &str| !faults.of(cluster).any(|other| other.applies_to(name, fault.profile));
            used.contains(&fault.provider) && names().any(|name| used.contains(&**name) && is_sound(name))
        };
        let faulty = faults.of(cluster).filter(has_alternative);
        access.excluded.extend(faulty.map(|fault| (fault.provider.as_str().into(), fault.profile)));
        // A host that is bought for a cluster without an operator cannot join, and its demand would keep it billed.
        let is_absent = self.sessions.absent.contains(cluster);
        let unused = names().filter(|name| is_absent || !used.contains(&***name));
        access.excluded.extend(unused.map(|name| (name.clone(), None)));
        access.is_uncounted = names()
            .zip(&self.reconcile.sources)
            .any(|(name, source)| !source.is_counted() && used.contains(&**name));
        access
    }

    /// Stops counting on the machines that cannot join without another answer from a provider that their cluster has
    /// left, and counts on them again when it returns.
    fn withhold_stranded(&mut self, now: UnixNanos) {
        let change = self.inventory.in_flight().filter_map(|(id, in_flight)| {
            let (record, provider) = (self.inventory.get(id)?, self.providers.of(id));
            let needs_answer = in_flight.operation == Operation::Create
                || (in_flight.operation == Operation::Configure && has_open_call(record));
            let access = self.providers.access.clusters.get(record.notified_cluster()?);
            let is_stranded = needs_answer
                && provider.is_avoided()
                && access.is_some_and(|access| access.excluded.contains(&(provider.name.clone(), None)));
            let extra = record.extra();
            (is_stranded != extra.withheld && (is_stranded || !extra.stuck))
                .then(|| (id.clone(), is_stranded))
        });
        for (id, is_stranded) in Vec::from_iter(change) {
            MachineUpdater!(self).change(now, &id, |record| record.extra_mut().withheld = is_stranded);
        }
    }

    /// Keeps on disk what the next start needs to refuse the removal of a provider.
    fn store_providers_in_use(&mut self) {
        let stored = self.ownership.providers_in_use();
        let in_use = self.providers.all.iter().map(|provider| &*provider.name).filter(|name| {
            let totals = self.inventory.gauges().of_provider(name);
            // A provider that lists nothing may have lost its state.
            totals.bound > 0 || (totals.machines == 0 && stored.contains(*name))
        });
        let in_use = self.ctx.has_named_providers().then(|| BTreeSet::from_iter(in_use.map(str::to_owned)));
        if self.ownership.state.extension.providers_in_use != in_use {
            self.ownership.state.extension.providers_in_use = in_use;
            self.ownership.version += 1;
        }
    }
}
