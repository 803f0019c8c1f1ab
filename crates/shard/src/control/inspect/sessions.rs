//! Lists the clusters of the shard with their sessions, roll-ups and node reports.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{ListSessionsResponse, SessionRow};
use bigfleet_proto::validate::saturating_count;
use bigfleet_types::ClusterId;
use itertools::EitherOrBoth;

use crate::control::handler::handler;
use crate::control::state::config::GUARD_ROLLUPS;
use crate::control::state::{Demand, Inventory, Placement, Reconcile, Sessions};
use crate::convert::count;
use crate::io::SessionId;

/// A page ends early after this many demand rows and reported nodes have been counted.
const PAGE_BUDGET: usize = 100_000;

#[derive(Debug)]
pub(crate) struct SessionQuery {
    pub(crate) cluster: Option<ClusterId>,
    pub(crate) disconnected_only: bool,
    pub(crate) held_only: bool,
    pub(crate) with_pools: bool,
    pub(crate) after: String,
    pub(crate) size: usize,
}

/// Merges two sorted sequences without duplicates. An id in both takes one comparison, which matters on the
/// decision thread.
fn union<'a>(
    one: impl Iterator<Item = &'a ClusterId>,
    other: impl Iterator<Item = &'a ClusterId>,
) -> impl Iterator<Item = &'a ClusterId> {
    itertools::merge_join_by(one, other, |one, other| one.cmp(other)).map(EitherOrBoth::into_left)
}

handler! {
    /// Reads clusters for inspection.
    struct SessionView {
        reads {
            inventory: Inventory,
            sessions: Sessions,
            placement: Placement,
            demand: Demand,
            reconcile: Reconcile,
        }
    }
}

impl SessionView<'_> {
    /// Whether the cluster has a session, demand or machines.
    pub(crate) fn knows_cluster(&self, cluster: &ClusterId) -> bool {
        self.sessions.of(cluster).is_some()
            || self.demand.get(cluster).is_some()
            || self.inventory.of(cluster).next().is_some()
    }

    /// Returns one page of clusters, and the session of each row.
    pub(crate) fn list_sessions(
        &self,
        query: &SessionQuery,
        matches_text: impl Fn(&str) -> bool,
    ) -> (ListSessionsResponse, Vec<Option<SessionId>>) {
        let mut clusters: Vec<&ClusterId> = match &query.cluster {
            Some(cluster) => Vec::from_iter(self.knows_cluster(cluster).then_some(cluster)),
            None => {
                let connected = self.sessions.clusters().map(|(cluster, _)| cluster);
                let demanding = self.demand.iter().map(|(cluster, _)| cluster);
                union(union(connected, demanding), self.inventory.configured_clusters()).collect()
            }
        };
        clusters.retain(|cluster| {
            matches_text(cluster.as_str())
                && !(query.disconnected_only && self.sessions.of(cluster).is_some())
                && (!query.held_only
                    || self.demand.get(cluster).is_some_and(|demand| demand.guard.held() > 0))
        });
        let mut page =
            ListSessionsResponse { total: count(clusters.len()), ..ListSessionsResponse::default() };
        let (mut sessions, mut work) = (Vec::new(), 0);
        let start = clusters.partition_point(|cluster| cluster.as_str() <= query.after.as_str());
        for cluster in clusters.into_iter().skip(start) {
            if let Some(last) =
                page.sessions.last().filter(|_| sessions.len() == query.size || work > PAGE_BUDGET)
            {
                page.next_page_token = last.cluster_id.clone();
                break;
            }
            page.sessions.push(self.session_row(cluster, &mut work));
            sessions.push(self.sessions.of(cluster));
        }
        (page, sessions)
    }

    fn session_row(&self, cluster: &ClusterId, work: &mut usize) -> SessionRow {
        let demand = self.demand.get(cluster);
        let rows = || demand.into_iter().flat_map(|demand| demand.rows.in_force.values());
        let row_count = demand.map_or(0, |demand| demand.rows.in_force.len());
        let report = self.placement.reports.get(cluster).map(|known| &known.report.usage.nodes);
        let mut nodes = BTreeMap::new();
        for usage in report.into_iter().flat_map(BTreeMap::values) {
            *nodes.entry(usage.node_use.name()).or_default() += 1;
        }
        *work += row_count + report.map_or(0, BTreeMap::len);
        let since = self.sessions.opened(cluster).or_else(|| self.sessions.closed(cluster));
        SessionRow {
            cluster_id: cluster.to_string(),
            connected: self.sessions.of(cluster).is_some(),
            since_unix_nanos: since.unwrap_or_default().0,
            reported: demand.is_some_and(|demand| demand.has_reported),
            rollup_unix_nanos: demand.and_then(|demand| demand.accepted).unwrap_or_default().0,
            rows: count(row_count),
            pending_pods: count(
                rows().filter_map(|row| Some(row.extension.as_ref()?.pending_pods)).sum::<u64>(),
            ),
            held_rollups: saturating_count(demand.map_or(0, |demand| demand.guard.held())),
            held_rollups_limit: saturating_count(GUARD_ROLLUPS),
            outbox_frames: 0,
            configured_machines: self.reconcile.is_ready().then(|| count(self.inventory.configured(cluster))),
            reports_nodes: report.is_some(),
            nodes: nodes.into_iter().map(|(name, nodes)| (name.to_owned(), nodes)).collect(),
            ..SessionRow::default()
        }
    }
}
