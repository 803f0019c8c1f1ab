//! Roll-ups: what each cluster wants.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::{Engine, Event};
use bigfleet_proto::gate::rollup::{Extension, Heading, Ingest, Row, Update};
use bigfleet_types::{ClusterId, Need, NeedKey, Resources, UnixNanos};
use bytes::Bytes;
use tracing::{error, warn};

use super::Control;
use super::guard::{Guard, Judgement};
use super::rows::{ClusterRows, RowChange};
use super::series::{self, OTHERS};
use super::sessions::Position;
use super::tally::BUCKETS;
use crate::io::{CloseReason, Output, SessionId};

/// One cluster's demand.
#[derive(Debug, Default)]
pub(super) struct ClusterDemand {
    pub(super) rows: ClusterRows,
    pub(super) guard: Guard,
    /// When the roll-up in force came.
    pub(super) accepted: Option<UnixNanos>,
    pub(super) heard: bool,
    /// A first, empty roll-up that came before the inventory: whether it is suspicious cannot be told yet.
    waiting: Option<(SessionId, i64)>,
}

/// How many rows there are in force.
#[derive(Debug, Default)]
pub(super) struct Rows {
    all: i64,
    by_interruption: [i64; 28],
}

impl Rows {
    fn count(&mut self, need: &Need, sign: i64) {
        self.all += sign;
        self.by_interruption[usize::from(need.profile.interruption().number())] += sign;
    }
}

/// The demand of all clusters.
#[derive(Debug, Default)]
pub(super) struct Demand {
    clusters: BTreeMap<ClusterId, ClusterDemand>,
    rows: Rows,
    /// The rows in force that have units or pending pods. Shared with readers.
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
    pub(super) fn pending(&self) -> &Arc<BTreeMap<NeedKey, Arc<Extension>>> {
        &self.pending
    }

    /// Whether the row asks for a cheaper machine for pods that already run.
    pub(super) fn is_replacement(&self, key: &NeedKey) -> bool {
        self.pending.get(key).is_some_and(|extension| extension.is_replacement())
    }

    /// Counts the rows that changed and hands them to the engine.
    fn apply(&mut self, now: UnixNanos, cluster: &ClusterId, changes: Vec<RowChange>, engine: &mut Engine) {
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
            // The pod counts for display are of no concern to the engine.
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
            engine.apply_rows(cluster.clone(), changed, &removed, now);
        }
    }

    pub(super) fn get(&self, cluster: &ClusterId) -> Option<&ClusterDemand> {
        self.clusters.get(cluster)
    }

    /// All clusters that have sent anything, by id.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&ClusterId, &ClusterDemand)> {
        self.clusters.iter()
    }
}

impl Control {
    /// Takes in an encoded `ClusterCapacityNeeds`, with its extensions, through the same checks as a real session.
    /// `ingest` remembers the session's earlier roll-ups: use a new one for each session. A refusal is acknowledged to the
    /// operator and changes nothing.
    pub fn handle_rollup_bytes(
        &mut self,
        now: UnixNanos,
        session: SessionId,
        ingest: &mut Ingest,
        bytes: Bytes,
    ) {
        let Some(cluster) = self.sessions.cluster_of(session) else { return };
        let timestamp = Heading::of(&bytes).map_or(0, |heading| heading.timestamp_unix_nanos);
        let update = ingest.accept_update(cluster, &bytes).map_err(|refused| refused.to_string());
        self.rollup(now, self.sessions.position(session), timestamp, update);
    }

    /// A roll-up arrived, or something that should have been one.
    pub(crate) fn rollup(
        &mut self,
        now: UnixNanos,
        position: Position,
        timestamp: i64,
        rows: Result<Update, String>,
    ) {
        let session = position.session;
        let Some(cluster) = self.sessions.cluster_of(session).cloned() else { return };
        match rows {
            Err(reason) => {
                error!(%cluster, "roll-up refused: {reason}; the demand before stays in force");
                let label =
                    if self.series.admit(&cluster, &self.metrics) { cluster.as_str() } else { OTHERS };
                self.metrics.rollups_rejected.get_or_create(&series::labels(label)).inc();
                self.acknowledge(session, "rollup_rejected", timestamp, reason);
            }
            Ok(change) => {
                let ready = self.ready();
                let demand = self.demand.clusters.entry(cluster.clone()).or_default();
                let number = change.number;
                if !demand.rows.offer(position, change) {
                    error!(%cluster, number, "a roll-up builds on one that never came; the session ends, a whole one follows");
                    self.outputs.push_back(Output::Close { session, reason: CloseReason::OutOfStep });
                    return;
                }
                if demand.rows.size.rows() == 0 && !ready && !demand.guard.has_baseline() {
                    demand.waiting = Some((session, timestamp));
                    return;
                }
                demand.waiting = None;
                self.ingest(now, session, timestamp, &cluster);
            }
        }
    }

    /// The inventory is there: roll-ups that waited for it can be judged.
    pub(super) fn ingest_waiting(&mut self, now: UnixNanos) {
        let waiting: Vec<_> = self
            .demand
            .clusters
            .iter_mut()
            .filter_map(|(cluster, demand)| Some((cluster.clone(), demand.waiting.take()?)))
            .collect();
        for (cluster, (session, timestamp)) in waiting {
            self.ingest(now, session, timestamp, &cluster);
        }
    }

    /// Judges the last roll-up of a cluster.
    fn ingest(&mut self, now: UnixNanos, session: SessionId, timestamp: i64, cluster: &ClusterId) {
        let configured = self.fleet.configured(cluster);
        let demand = self.demand.clusters.entry(cluster.clone()).or_default();
        let (size, rows) = (demand.rows.size, demand.rows.size.rows());
        let held_before = demand.guard.held();
        let judgement = match self.config.empty_rollup_guard {
            true => demand.guard.judge(size, configured),
            false => Judgement::Accept,
        };
        if self.series.admit(cluster, &self.metrics) && demand.guard.held() != held_before {
            let labels = series::labels(cluster.as_str());
            self.metrics.rollup_quarantined.get_or_create(&labels).set(i64::from(demand.guard.held()));
        }
        let (accept, heard) = match judgement {
            Judgement::Accept => (true, true),
            Judgement::Confirmed => {
                warn!(%cluster, rows, "a suspiciously small roll-up was confirmed; taken over");
                (true, true)
            }
            Judgement::Hold { heard } => {
                warn!(
                    %cluster, rows, held = demand.guard.held(), configured,
                    "a suspiciously small roll-up is held; the demand before stays in force"
                );
                (false, heard)
            }
        };
        if heard && !std::mem::replace(&mut demand.heard, true) {
            self.feed.engine().apply(Event::Heard(cluster.clone()));
            self.dirty = true;
        }
        if accept {
            demand.accepted = Some(now);
            let report_changed =
                self.reports.accept(cluster, demand.rows.report.clone(), demand.rows.position);
            let changes = demand.rows.take_over();
            // A proposal may have waited for any roll-up that follows the operator's acceptance.
            self.dirty |= report_changed || !changes.is_empty() || self.proposals.any_open(cluster);
            if report_changed {
                self.updates.refresh(cluster);
            }
            if !changes.is_empty() {
                let total = |row: fn(&RowChange) -> &Option<Row>| {
                    let rows = changes.iter().filter_map(|change| row(change).as_ref());
                    rows.fold(Resources::EMPTY, |sum, row| sum.add(&row.need.aggregate))
                };
                if self.queue.len() > 0 {
                    self.pace.demand_changed(
                        cluster,
                        &total(|change| &change.before),
                        &total(|change| &change.after),
                    );
                }
                self.hints.refresh(cluster);
                self.bootstraps.demanded(cluster, &demand.rows.profiles);
                self.demand.apply(now, cluster, changes, self.feed.engine());
            }
            self.set_reporting(now, cluster, true);
        }
        let held = if accept { String::new() } else { "held: far less than before".to_owned() };
        self.acknowledge(session, "rollup", timestamp, held);
    }

    /// Writes the gauges of demand.
    pub(super) fn publish_demand(&self, now: UnixNanos) {
        // The age and the held roll-ups of clusters without series of their own: the largest of each.
        let mut others = None;
        for (cluster, demand) in &self.demand.clusters {
            let age = demand.accepted.map(|accepted| now.since(accepted));
            if !self.series.has(cluster) {
                if !self.sessions.is_forgotten(cluster) {
                    let (oldest, held) = others.unwrap_or_default();
                    others = Some((age.unwrap_or_default().max(oldest), demand.guard.held().max(held)));
                }
            } else if let Some(age) = age {
                let labels = series::labels(cluster.as_str());
                self.metrics.rollup_age_seconds.get_or_create(&labels).set(age.as_secs_f64());
            }
        }
        let labels = series::labels(OTHERS);
        if let Some((oldest, held)) = others {
            self.metrics.rollup_age_seconds.get_or_create(&labels).set(oldest.as_secs_f64());
            self.metrics.rollup_quarantined.get_or_create(&labels).set(i64::from(held));
        } else {
            self.metrics.rollup_age_seconds.remove(&labels);
            self.metrics.rollup_quarantined.remove(&labels);
        }
        let Rows { all, by_interruption } = &self.demand.rows;
        for (label, count) in BUCKETS.iter().zip(by_interruption) {
            let labels = [("interruption_penalty_bucket", *label)];
            self.metrics.demand_machines.get_or_create(&labels).set(*count);
        }
        self.metrics.demand_rows.set(*all);
        let unheard = self.fleet.holders().filter(|c| !self.demand.get(c).is_some_and(|d| d.heard));
        self.metrics.unreported_clusters.set(i64::try_from(unheard.count()).unwrap_or(i64::MAX));
    }
}
