//! The demand that each cluster has reported in its roll-ups.

pub(crate) mod guard;
pub(crate) mod rows;
pub(crate) mod series;

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::{Engine, Event};
use bigfleet_proto::validate::rollup::{Extension, Row};
use bigfleet_types::{ClusterId, Need, NeedKey, UnixNanos};

use self::guard::RollupGuard;
use self::rows::{ClusterRows, RowChange};
use self::series::ClusterSeries;
use crate::io::SessionId;

/// One cluster's demand.
#[derive(Debug, Default)]
pub(crate) struct ClusterDemand {
    pub(crate) rows: ClusterRows,
    pub(crate) guard: RollupGuard,
    /// When the roll-up in force was accepted.
    pub(crate) accepted: Option<UnixNanos>,
    pub(crate) has_reported: bool,
    /// The session and timestamp of a first, empty roll-up that arrived before the first List. The guard
    /// needs the inventory to check it.
    pub(crate) waiting: Option<(SessionId, i64)>,
}

/// Counts of the rows in force.
#[derive(Debug, Default)]
pub(crate) struct Rows {
    pub(crate) all: i64,
    pub(crate) by_interruption: [i64; 28],
}

impl Rows {
    pub(crate) fn count(&mut self, need: &Need, sign: i64) {
        self.all += sign;
        self.by_interruption[usize::from(need.profile.interruption().number())] += sign;
    }
}

/// The demand of all clusters.
#[derive(Debug, Default)]
pub(crate) struct Demand {
    pub(crate) clusters: BTreeMap<ClusterId, ClusterDemand>,
    pub(crate) rows: Rows,
    pub(crate) series: ClusterSeries,
    /// An index of the rows in force that have units or pending pods, updated by `apply`. Shared with
    /// inspection services.
    pending: Arc<BTreeMap<NeedKey, Arc<Extension>>>,
}

/// The row's extension, if the row has units or pending pods.
fn pending(row: &Row) -> Option<&Arc<Extension>> {
    let has_units = row.demand().is_some_and(|demand| !demand.units.is_empty());
    row.extension
        .as_ref()
        .filter(|extension| has_units || extension.pending_pods > 0 || extension.blocked_pods > 0)
}

impl Demand {
    /// The rows in force that have units or pending pods.
    pub(crate) fn pending(&self) -> &Arc<BTreeMap<NeedKey, Arc<Extension>>> {
        &self.pending
    }

    pub(crate) fn has_rows(&self, cluster: &ClusterId) -> bool {
        self.get(cluster).is_some_and(|one| !one.rows.in_force.is_empty())
    }

    pub(crate) fn is_atomic(&self, key: &NeedKey) -> bool {
        self.pending
            .get(key)
            .and_then(|extension| extension.demand.as_ref())
            .is_some_and(|demand| demand.atomic)
    }

    /// Whether the row asks for a cheaper machine for pods that already run.
    pub(crate) fn is_replacement(&self, key: &NeedKey) -> bool {
        self.pending.get(key).is_some_and(|extension| extension.is_replacement())
    }

    /// Updates the counts and the index for the changed rows, and sends the rows to the engine.
    pub(crate) fn apply(
        &mut self,
        now: UnixNanos,
        cluster: &ClusterId,
        changes: Vec<RowChange>,
        engine: &mut Engine,
    ) {
        let (mut changed, mut removed) = (Vec::with_capacity(changes.len()), Vec::new());
        for RowChange { key, before, after } in changes {
            before.iter().for_each(|row| self.rows.count(&row.need, -1));
            after.iter().for_each(|row| self.rows.count(&row.need, 1));
            let need_key = || NeedKey { cluster: cluster.clone(), fingerprint: key.0, group: key.1.clone() };
            if let Some(extension) = after.as_ref().and_then(pending) {
                Arc::make_mut(&mut self.pending).insert(need_key(), extension.clone());
            } else if before.as_ref().and_then(pending).is_some() {
                Arc::make_mut(&mut self.pending).remove(&need_key());
            }
            // The engine does not use the pod counts, which are only for display.
            let is_same = |row: &Row| {
                before
                    .as_ref()
                    .is_some_and(|before| before.need == row.need && before.demand() == row.demand())
            };
            match after {
                Some(row) if is_same(&row) => {}
                Some(row) => {
                    let demand = row.demand().cloned();
                    changed.push((row.need, demand));
                }
                None => removed.push(key),
            }
        }
        if !(changed.is_empty() && removed.is_empty()) {
            engine.apply(Event::DemandChanged { cluster: cluster.clone(), changed, removed, at: now });
        }
    }

    /// Removes a cluster's demand, from the engine too.
    pub(crate) fn forget(&mut self, cluster: &ClusterId, engine: &mut Engine) {
        let Some(demand) = self.clusters.remove(cluster) else { return };
        demand.rows.in_force.values().for_each(|row| self.rows.count(&row.need, -1));
        Arc::make_mut(&mut self.pending).retain(|key, _| key.cluster != *cluster);
        engine.forget_cluster(cluster);
    }

    pub(crate) fn get(&self, cluster: &ClusterId) -> Option<&ClusterDemand> {
        self.clusters.get(cluster)
    }

    /// All clusters that have sent anything, by id.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&ClusterId, &ClusterDemand)> {
        self.clusters.iter()
    }
}
