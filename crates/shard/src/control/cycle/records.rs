//! Stores what the next process needs if a provider has forgotten its machines or does not answer, and compares that
//! with the inventory after a start.

use std::collections::BTreeMap;

use bigfleet_engine::fleet_policy::is_launched_on_request;
use bigfleet_types::{ClusterId, MachineState, UnixNanos};
use tracing::warn;

use crate::control::cycle::provider_hosts::ProviderHostCounter;
use crate::control::handler::handler;
use crate::control::machines::accounting::OwnershipAccounting;
use crate::control::machines::engine_sync::EngineSync;
use crate::control::state::ownership::evidence::{Account, Cluster, Proof};
use crate::control::state::{
    BufferedEngine, Context, Demand, Effects, Inventory, Ownership, Providers, Reconcile, Restrictions,
    Sessions,
};
use crate::ownership::{ClusterRecord, ProviderUsage};

handler! {
    /// Maintains the stored records of clusters and providers.
    struct RecordKeeper {
        reads {
            ctx: Context,
            restrictions: Restrictions,
            sessions: Sessions,
            providers: Providers,
            demand: Demand,
            reconcile: Reconcile,
        }
        writes { effects: Effects, inventory: Inventory, engine: BufferedEngine, ownership: Ownership }
    }
}

impl RecordKeeper<'_> {
    /// Holds the Idle hosts of unknown history while a cluster has fewer machines than were stored.
    pub(crate) fn review_unaccounted(&mut self, now: UnixNanos) {
        let unaccounted = self.ownership.evidence.with_account(Account::Unaccounted).cloned();
        let (unaccounted, found): (Vec<_>, Vec<_>) =
            unaccounted.partition(|cluster| self.lacks_machines(cluster));
        for cluster in &found {
            self.ownership.evidence.cluster_mut(cluster).account = Account::Accounted;
        }
        let is_complete = self.reconcile.is_complete();
        // Without evidence, only the Lists of all providers show that machines are missing.
        let holds = unaccounted.iter().any(|cluster| is_complete || self.ownership.has_evidence(cluster))
            && self.inventory.gauges().in_state(MachineState::Idle) > 0;
        let missing = |cluster: &ClusterId| {
            let had = self.ownership.record_of(cluster).map_or(0, |record| record.machines);
            usize::try_from(had - self.inventory.gauges().of_cluster(cluster).0).unwrap_or(0)
        };
        let orphans = self.inventory.orphaned().len()
            + self.ownership.evidence.leftovers.values().filter(|leftover| leftover.is_unlisted).count();
        let unlisted = unaccounted.iter().map(missing).sum::<usize>()
            + self.ownership.unverified_claims().count()
            + orphans;
        if std::mem::replace(&mut self.ownership.evidence.unlisted, unlisted) != unlisted {
            OwnershipAccounting!(self).count_lent_quota();
        }
        let evidence = &mut self.ownership.evidence;
        if holds && !evidence.holds_idle_hosts {
            warn!(
                clusters = unaccounted.len(),
                "the provider lists fewer machines than some clusters had; Idle hosts are neither used nor deleted \
                 until those clusters have reported their nodes, and purchases and preemptions wait up to a minute"
            );
        }
        if std::mem::replace(&mut evidence.holds_idle_hosts, holds) != holds {
            EngineSync!(self).refresh_where(now, |record| record.state() == MachineState::Idle);
        }
    }

    fn lacks_machines(&self, cluster: &ClusterId) -> bool {
        let Some(stored) =
            self.ownership.record_of(cluster).filter(|_| !self.ownership.has_given_up(cluster))
        else {
            return false;
        };
        let (listed, _) = self.inventory.gauges().of_cluster(cluster);
        if stored.has_evidence && !self.is_without_evidence(cluster) {
            // A machine that was bound after the last write could make up for a forgotten one.
            return listed < stored.machines || stored.is_disputed;
        }
        // Its operator cannot end the hold, so that needs the signs of a lost store.
        let has_no_pods =
            self.demand.get(cluster).is_some_and(|one| one.has_reported && one.rows.in_force.is_empty());
        let has_new_idle_hosts = Some(self.inventory.gauges().in_state(MachineState::Idle))
            > self.ownership.state.extension.idle_hosts;
        let is_lost = listed == 0 && (has_new_idle_hosts || !self.reconcile.is_complete());
        !has_no_pods && (is_lost || (stored.is_disputed && listed < stored.machines))
    }

    /// Whether its operator has sent a roll-up and no evidence, which comes first.
    fn is_without_evidence(&self, cluster: &ClusterId) -> bool {
        self.restrictions.protection.silent_since.get(cluster) == Some(&None)
            && self.ownership.evidence.operator(cluster).is_some_and(|operator| !operator.has_answered)
    }

    /// Brings the records up to date: once in a cycle interval, and at once for a new cluster or the first dispute.
    pub(crate) fn update_records(&mut self, now: UnixNanos) {
        let outline = (self.inventory.gauges().cluster_count(), self.inventory.disputed().is_empty());
        let is_current = |(at, known)| known == outline && now.since(at) < self.ctx.config.cycle_interval;
        if self.ownership.evidence.stored.is_some_and(is_current) {
            return;
        }
        ProviderHostCounter!(self).update();
        let (bound, usage) = (self.clusters(), self.usage());
        let idle = [MachineState::Idle, MachineState::Creating, MachineState::Draining];
        let idle_hosts = (!bound.is_empty())
            .then(|| idle.map(|state| self.inventory.gauges().in_state(state)).iter().sum());
        let is_complete = self.reconcile.is_complete();
        let Ownership { state, version, evidence, .. } = &mut *self.ownership;
        let stored = &mut state.extension;
        let are_all_accounted = evidence.with_account(Account::Unaccounted).next().is_none();
        let idle_hosts = if are_all_accounted { idle_hosts } else { stored.idle_hosts };
        evidence.stored = Some((now, outline));
        evidence.clusters.retain(|cluster, known| {
            if bound.contains_key(cluster.as_str()) {
                return true;
            }
            if known.account == Account::Released && is_complete {
                known.account = Account::Accounted;
            }
            known.operator.take_if(|_| self.sessions.of(cluster).is_none() && !self.demand.has_rows(cluster));
            *known != Cluster::default()
        });
        if (&stored.bound, stored.idle_hosts, &stored.usage) != (&bound, idle_hosts, &usage) {
            (stored.bound, stored.idle_hosts, stored.usage) = (bound, idle_hosts, usage);
            *version += 1;
        }
    }

    fn clusters(&self) -> BTreeMap<String, ClusterRecord> {
        let (ownership, evidence) = (&*self.ownership, &self.ownership.evidence);
        let mut records = BTreeMap::new();
        let mut counts = BTreeMap::from_iter(self.inventory.gauges().clusters());
        // The next process then finds a machine missing, and holds the host until the cluster has reported its nodes.
        for cluster in self.inventory.possibly_joined_clusters().filter(|one| ownership.has_evidence(one)) {
            *counts.entry(cluster).or_default() += 1;
        }
        for (cluster, machines) in counts.into_iter().filter(|(one, _)| ownership.serves(one)) {
            let proven = evidence
                .operator(cluster)
                .filter(|one| one.proof == Proof::Shown && !one.identity.is_empty());
            let stored = ownership.record_of(cluster).map(|record| &record.identity);
            let record = ClusterRecord {
                machines,
                identity: proven.map(|operator| &operator.identity).or(stored).cloned().unwrap_or_default(),
                has_evidence: ownership.has_evidence(cluster) && !self.is_without_evidence(cluster),
                is_disputed: false,
                is_released: evidence.is_released(cluster),
                is_unverified: ownership.is_unverified(cluster),
            };
            records.insert(cluster.to_string(), record);
        }
        for cluster in
            self.inventory.disputed().iter().filter_map(|id| self.inventory.machine(id)?.cluster.as_ref())
        {
            records.get_mut(cluster.as_str()).into_iter().for_each(|record| record.is_disputed = true);
        }
        for (cluster, stored) in &ownership.state.extension.bound {
            let is_unlisted = !self.reconcile.is_complete() && !records.contains_key(cluster);
            if is_unlisted || evidence.account(&ClusterId::trusted(cluster.as_str())) == Account::Unaccounted
            {
                records.insert(cluster.clone(), stored.clone());
            }
        }
        records
    }

    /// A shard with one provider does not start without it, so it stores no usage.
    fn usage(&self) -> BTreeMap<String, ProviderUsage> {
        if !self.providers.are_several() || self.inventory.usage().is_none() {
            return BTreeMap::new();
        }
        let mut counted = vec![ProviderUsage::default(); self.providers.all.len()];
        for (id, record) in self.inventory.iter() {
            let machine = &record.machine;
            if is_launched_on_request(machine)
                && (machine.host.is_some() || machine.state == MachineState::Creating)
            {
                let usage = &mut counted[self.providers.position(id)];
                usage.hosts += 1;
                usage.nano_dollars_per_hour =
                    usage.nano_dollars_per_hour.saturating_add(machine.price.nano());
                for (name, amount) in machine.capacity().iter() {
                    let sum = usage.resources.entry(name.to_string()).or_default();
                    *sum = sum.saturating_add(amount);
                }
            }
        }
        let all = self.providers.all.iter().zip(&self.reconcile.sources).zip(counted);
        all.filter_map(|((provider, source), counted)| {
            let stored = || self.ownership.state.extension.usage.get(&*provider.name).cloned();
            Some((provider.name.to_string(), if source.is_counted() { counted } else { stored()? }))
        })
        .collect()
    }
}
