//! Finds the providers whose machines cannot join a cluster at present.

use std::collections::BTreeMap;

use bigfleet_types::provider::DEFAULT;
use bigfleet_types::{ClusterId, Fingerprint, MachineState, NeedKey, UnixNanos};

use crate::cause::Cause;
use crate::control::handler::handler;
use crate::control::state::obstacle::Obstacle;
use crate::control::state::restrictions::failures::{FailureScope, Streak};
use crate::control::state::{Context, Inventory, Operators, Providers, Reconcile, Restrictions, Sessions};

/// A reason to use other providers.
#[derive(Debug)]
pub(crate) struct Fault {
    pub(crate) provider: String,
    /// `None`: for all profiles.
    pub(crate) profile: Option<Fingerprint>,
    obstacle: Obstacle,
}

impl Fault {
    pub(crate) fn applies_to(&self, provider: &str, profile: Option<Fingerprint>) -> bool {
        self.provider == provider && (self.profile.is_none() || self.profile == profile)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Faults {
    general: Vec<Fault>,
    by_cluster: BTreeMap<ClusterId, Vec<Fault>>,
}

impl Faults {
    pub(crate) fn is_empty(&self) -> bool {
        self.general.is_empty() && self.by_cluster.is_empty()
    }

    pub(crate) fn of(&self, cluster: &ClusterId) -> impl Iterator<Item = &Fault> {
        self.general.iter().chain(self.by_cluster.get(cluster).into_iter().flatten())
    }

    fn add(
        &mut self,
        cluster: Option<&ClusterId>,
        provider: &str,
        profile: Option<Fingerprint>,
        obstacle: Obstacle,
    ) {
        let list =
            cluster.map_or(&mut self.general, |cluster| self.by_cluster.entry(cluster.clone()).or_default());
        list.push(Fault { provider: provider.to_owned(), profile, obstacle });
    }
}

handler! {
    /// Reads the health of providers and of their joins.
    struct FaultFinder {
        reads {
            ctx: Context,
            inventory: Inventory,
            restrictions: Restrictions,
            sessions: Sessions,
            operators: Operators,
            providers: Providers,
            reconcile: Reconcile,
        }
    }
}

impl FaultFinder<'_> {
    /// Empty for a shard with one provider.
    pub(crate) fn faults(&self, now: UnixNanos) -> Faults {
        let mut faults = Faults::default();
        if !self.providers.are_several() {
            return faults;
        }
        for provider in self.providers.all.iter().filter(|provider| provider.is_avoided()) {
            if let Some(obstacle) = provider.problem(self.ctx, now) {
                faults.add(None, &provider.name, None, obstacle);
            }
        }
        let failures = &self.restrictions.failures;
        for (scope, streak) in failures.open().filter(|(_, streak)| streak.is_blocking(now)) {
            if let FailureScope::Joins(cluster, provider) | FailureScope::JoinsOf(cluster, (.., provider, _)) =
                scope
                && let Some(all) = failures.get(&FailureScope::Joins(cluster.clone(), provider.clone()))
                && !self.has_waiting_probe(all)
            {
                faults.add(
                    Some(cluster),
                    provider.as_deref().unwrap_or(DEFAULT),
                    None,
                    streak.obstacle(scope),
                );
            }
        }
        for (cluster, provider, obstacle) in self.providers.missing_nodes(now) {
            faults.add(Some(cluster), provider, None, obstacle);
        }
        for ((cluster, profile, provider), reason) in self.operators.bootstraps.refusals(now) {
            let provider = provider.as_deref().unwrap_or(DEFAULT);
            let message = format!("the operator refuses to bootstrap it at provider {provider}: {reason}");
            faults.add(
                Some(cluster),
                provider,
                Some(*profile),
                Obstacle::new(Cause::BootstrapRefused, message, now),
            );
        }
        faults
    }

    /// Between its Create and its Configure, the engine must choose a probe again.
    fn has_waiting_probe(&self, streak: &Streak) -> bool {
        let probe = streak.probe.as_ref().and_then(|id| self.inventory.machine(id));
        probe.is_some_and(|machine| machine.state == MachineState::Idle)
    }

    /// Why a Need is excluded from a provider.
    pub(crate) fn exclusion(
        &self,
        now: UnixNanos,
        faults: &Faults,
        need: &NeedKey,
        provider: &str,
    ) -> Obstacle {
        if let Some(obstacle) = self.operators.bootstrap_obstacle(self.ctx, self.sessions, now, &need.cluster)
            && self.sessions.absent.contains(&need.cluster)
        {
            return obstacle;
        }
        let fault = faults.of(&need.cluster).find(|fault| fault.applies_to(provider, Some(need.fingerprint)));
        if let Some(fault) = fault.filter(|_| self.sessions.providers_of(&need.cluster).contains(provider)) {
            return fault.obstacle.clone();
        }
        let message =
            format!("provider {provider} has matching machines, but is not in the operator's --providers");
        Obstacle::new(Cause::ProviderNotUsed, message, now)
    }

    /// Names a provider whose machines are unknown, among those of a cluster or of the shard.
    pub(crate) fn uncounted(&self, now: UnixNanos, cluster: Option<&ClusterId>) -> Option<Obstacle> {
        let (provider, _) =
            self.providers.all.iter().zip(&self.reconcile.sources).find(|(provider, source)| {
                !source.is_counted()
                    && cluster
                        .is_none_or(|cluster| self.sessions.providers_of(cluster).contains(&*provider.name))
            })?;
        let message = format!(
            "{} has not answered since the shard started, so its machines can be neither used nor counted",
            provider.title
        );
        Some(provider.refusal.clone().unwrap_or_else(|| Obstacle::new(Cause::ProviderDown, message, now)))
    }
}
