//! The machines of a cluster that is not reporting cannot be preempted.
//!
//! The priority stamped on a machine is that of the Need it was bound for. Only a roll-up says what runs on it now, and
//! only a connected operator evicts the pods in order.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, Fingerprint, Machine, MachineState, Profile, UnixNanos};

use super::Control;
use super::inventory::Inventory;
use super::obstacle::{Cause, Obstacle};
use super::schedule::Timer;

/// For how long a search of the protected clusters that found nothing is not repeated.
const SEARCH_PAUSE: Duration = Duration::from_secs(10);

/// Which clusters are reporting.
#[derive(Debug, Default)]
pub(super) struct Protection {
    /// `None` from a cluster's first accepted roll-up of a session; else when that session ended.
    silent_since: BTreeMap<ClusterId, Option<UnixNanos>>,
    /// Since when all other clusters count as silent.
    started: Option<UnixNanos>,
    /// For protected clusters, the machine with the lowest priority of each kind. Filled on demand, dropped with the protection.
    samples: BTreeMap<ClusterId, Vec<Arc<Machine>>>,
    /// The protected clusters that hold machines, listed at most once a cycle.
    protected: Option<Vec<ClusterId>>,
    /// By profile: when it was last searched for, and the cluster found.
    searches: BTreeMap<Fingerprint, (UnixNanos, Option<ClusterId>)>,
}

fn priority(machine: &Machine) -> i32 {
    machine.attribution.priority.unwrap_or(0)
}

fn samples(cluster: &ClusterId, fleet: &Inventory) -> Vec<Arc<Machine>> {
    let mut lowest = BTreeMap::new();
    let records = fleet.of(cluster).filter_map(|id| fleet.get(id));
    for record in records.filter(|record| record.state() == MachineState::Configured) {
        let known = lowest.entry(record.stock_class()).or_insert(&record.machine);
        if priority(&record.machine) < priority(known) {
            *known = &record.machine;
        }
    }
    lowest.into_values().cloned().collect()
}

impl Protection {
    /// Since when the cluster is protected, if it is. `limit` is how long a protection lasts.
    fn since(&self, now: UnixNanos, limit: Option<Duration>, cluster: &ClusterId) -> Option<UnixNanos> {
        let since = self.silent_since.get(cluster).copied().unwrap_or(Some(self.started.unwrap_or(now)));
        since.filter(|since| limit.is_none_or(|limit| now.since(*since) < limit))
    }

    /// Names a protected cluster that has a machine which a Need of `profile` might otherwise preempt.
    pub(super) fn obstacle(
        &mut self,
        now: UnixNanos,
        limit: Option<Duration>,
        profile: &Profile,
        fleet: &Inventory,
    ) -> Option<Obstacle> {
        let is_current = |(at, found): &&(UnixNanos, Option<ClusterId>)| {
            now.since(*at) < SEARCH_PAUSE
                && found.iter().all(|cluster| self.since(now, limit, cluster).is_some())
        };
        let found = match self.searches.get(&profile.fingerprint()).filter(is_current) {
            Some((_, found)) => found.clone(),
            None => {
                let found = self.search(now, limit, profile, fleet);
                self.searches.insert(profile.fingerprint(), (now, found.clone()));
                found
            }
        };
        let cluster = found?;
        let message = format!(
            "machines of cluster {cluster} that could serve it are not preempted, because that cluster is not reporting; \
             reconnect its operator or set --preempt-silent-after"
        );
        Some(Obstacle::new(Cause::SilentClusterProtected, message, self.since(now, limit, &cluster)?))
    }

    fn search(
        &mut self,
        now: UnixNanos,
        limit: Option<Duration>,
        profile: &Profile,
        fleet: &Inventory,
    ) -> Option<ClusterId> {
        let protected = self.protected.take().unwrap_or_else(|| {
            fleet.holders().filter(|cluster| self.since(now, limit, cluster).is_some()).cloned().collect()
        });
        let is_victim = |machine: &Arc<Machine>| {
            priority(machine) < profile.priority() && bigfleet_engine::matches(profile, machine)
        };
        let found = protected.iter().find(|cluster| {
            self.samples
                .entry((*cluster).clone())
                .or_insert_with(|| samples(cluster, fleet))
                .iter()
                .any(is_victim)
        });
        let found = found.cloned();
        self.protected = Some(protected);
        found
    }

    /// Drops the caches that are good for one cycle or one [`SEARCH_PAUSE`].
    pub(super) fn expire(&mut self, now: UnixNanos) {
        self.protected = None;
        self.searches.retain(|_, (at, _)| now.since(*at) < SEARCH_PAUSE);
    }
}

impl Control {
    /// Whether the machines of a cluster cannot be preempted.
    pub(super) fn is_protected(&self, now: UnixNanos, cluster: &ClusterId) -> bool {
        self.protection.since(now, self.settings.silent_cluster_protection, cluster).is_some()
            || !self.ownership.serves(cluster)
    }

    /// The first List has come: a limited protection of the clusters that have not reported runs from now.
    pub(super) fn start_protection(&mut self, now: UnixNanos) {
        self.protection.started = Some(now);
        self.limit_protection(now, None);
    }

    /// A roll-up of the cluster was accepted, or its session ended.
    pub(super) fn set_reporting(&mut self, now: UnixNanos, cluster: &ClusterId, reporting: bool) {
        // A roll-up that waited for the first List may have outlived its session.
        let reporting = reporting && self.sessions.of(cluster).is_some();
        if reporting == (self.protection.silent_since.get(cluster) == Some(&None)) {
            return;
        }
        let was_protected = self.is_protected(now, cluster);
        self.protection.silent_since.insert(cluster.clone(), (!reporting).then_some(now));
        self.protection.samples.remove(cluster);
        if reporting {
            self.serve(cluster);
        } else {
            self.protection.searches.retain(|_, (_, found)| found.is_some());
            self.limit_protection(now, Some(cluster.clone()));
        }
        if self.is_protected(now, cluster) != was_protected {
            self.rejudge_cluster(now, cluster);
        }
        // Actions may have waited for the session, and notes name it.
        self.dirty = true;
    }

    fn limit_protection(&mut self, now: UnixNanos, cluster: Option<ClusterId>) {
        if let Some(limit) = self.settings.silent_cluster_protection.filter(|limit| !limit.is_zero()) {
            self.timers.set(now.after(limit), Timer::Protection(cluster));
        }
    }

    /// The protection of a cluster may be over; `None` stands for all that have never reported.
    pub(super) fn protection_expired(&mut self, now: UnixNanos, cluster: Option<ClusterId>) {
        let unheard = |cluster: &&ClusterId| !self.protection.silent_since.contains_key(*cluster);
        let clusters =
            cluster.map_or_else(|| self.fleet.holders().filter(unheard).cloned().collect(), |one| vec![one]);
        clusters.iter().for_each(|cluster| self.rejudge_cluster(now, cluster));
    }
}
