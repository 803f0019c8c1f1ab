//! Protects the machines of a cluster that is not reporting from preemption.
//!
//! The priority recorded on a machine is that of the Need it was bound for. Only a roll-up shows what runs on
//! it now, and only a connected operator evicts its pods gracefully.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, Fingerprint, Machine, MachineState, Profile, UnixNanos};

use crate::cause::Cause;
use crate::control::state::inventory::Inventory;
use crate::control::state::obstacle::Obstacle;

/// How long the result of a search of the protected clusters is cached.
const SEARCH_PAUSE: Duration = Duration::from_secs(10);

/// Which clusters are reporting.
#[derive(Debug, Default)]
pub(crate) struct Protection {
    /// When each cluster's last reporting session ended; `None` while it has a session with an accepted
    /// roll-up.
    pub(crate) silent_since: BTreeMap<ClusterId, Option<UnixNanos>>,
    /// The time from which clusters without an entry count as silent.
    pub(crate) started: Option<UnixNanos>,
    /// Caches the lowest-priority machine of each offering in a protected cluster. Filled on demand, and
    /// invalidated when the cluster starts or stops reporting.
    pub(crate) samples: BTreeMap<ClusterId, Vec<Arc<Machine>>>,
    /// Caches the protected clusters that have machines. Invalidated in every cycle.
    protected: Option<Vec<ClusterId>>,
    /// Caches the time and result of the last search for each profile. An entry expires after
    /// [`SEARCH_PAUSE`]; empty results are also dropped when a cluster stops reporting.
    pub(crate) searches: BTreeMap<Fingerprint, (UnixNanos, Option<ClusterId>)>,
}

fn priority(machine: &Machine) -> i32 {
    machine.attribution.priority.unwrap_or(0)
}

fn samples(cluster: &ClusterId, inventory: &Inventory) -> Vec<Arc<Machine>> {
    let mut lowest = BTreeMap::new();
    let records = inventory.of(cluster).filter_map(|id| inventory.get(id));
    for record in records.filter(|record| record.state() == MachineState::Configured) {
        let known = lowest.entry(record.offering()).or_insert(&record.machine);
        if priority(&record.machine) < priority(known) {
            *known = &record.machine;
        }
    }
    lowest.into_values().cloned().collect()
}

impl Protection {
    /// Since when the cluster is protected, if it is. `limit` is how long a protection lasts.
    pub(crate) fn since(
        &self,
        now: UnixNanos,
        limit: Option<Duration>,
        cluster: &ClusterId,
    ) -> Option<UnixNanos> {
        let since = self.silent_since.get(cluster).copied().unwrap_or(Some(self.started.unwrap_or(now)));
        since.filter(|since| limit.is_none_or(|limit| now.since(*since) < limit))
    }

    /// Names a protected cluster that has a machine which a Need of `profile` might otherwise preempt.
    pub(crate) fn obstacle(
        &mut self,
        now: UnixNanos,
        limit: Option<Duration>,
        profile: &Profile,
        inventory: &Inventory,
    ) -> Option<Obstacle> {
        let is_current = |(at, found): &&(UnixNanos, Option<ClusterId>)| {
            now.since(*at) < SEARCH_PAUSE
                && found.iter().all(|cluster| self.since(now, limit, cluster).is_some())
        };
        let found = match self.searches.get(&profile.fingerprint()).filter(is_current) {
            Some((_, found)) => found.clone(),
            None => {
                let found = self.search(now, limit, profile, inventory);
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
        inventory: &Inventory,
    ) -> Option<ClusterId> {
        let protected = self.protected.take().unwrap_or_else(|| {
            inventory
                .configured_clusters()
                .filter(|cluster| self.since(now, limit, cluster).is_some())
                .cloned()
                .collect()
        });
        let is_victim = |machine: &Arc<Machine>| {
            priority(machine) < profile.priority() && bigfleet_engine::matches(profile, machine)
        };
        let found = protected.iter().find(|cluster| {
            self.samples
                .entry((*cluster).clone())
                .or_insert_with(|| samples(cluster, inventory))
                .iter()
                .any(is_victim)
        });
        let found = found.cloned();
        self.protected = Some(protected);
        found
    }

    /// Drops the expired cache entries. Call it once per cycle.
    pub(crate) fn expire(&mut self, now: UnixNanos) {
        self.protected = None;
        self.searches.retain(|_, (at, _)| now.since(*at) < SEARCH_PAUSE);
    }
}
