//! Handles roll-ups: checks each against the empty roll-up guard and passes the changed rows to the engine.

use bigfleet_engine::Event;
use bigfleet_proto::validate::rollup::{Row, Update};
use bigfleet_types::{ClusterId, Resources, UnixNanos};
use tracing::{error, warn};

use crate::control::effects::acks::AckSender;
use crate::control::handler::handler;
use crate::control::machines::protection::ProtectionHandler;
use crate::control::state::demand::guard::GuardResult;
use crate::control::state::demand::rows::RowChange;
use crate::control::state::demand::series::cluster_labels;
use crate::control::state::{
    BufferedEngine, Context, Demand, Dispatch, Effects, Inventory, Operators, Ownership, Placement,
    Reconcile, Restrictions, SentCaches, Sessions,
};
use crate::io::Position;
use crate::io::{CloseReason, Output, SessionId};
use crate::metrics::OTHER_CLUSTERS;

handler! {
    /// Applies the demand that operators report.
    struct RollupHandler {
        reads { ctx: Context, sessions: Sessions, reconcile: Reconcile }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            restrictions: Restrictions,
            placement: Placement,
            operators: Operators,
            dispatch: Dispatch,
            demand: Demand,
            sent: SentCaches,
        }
    }
}

impl RollupHandler<'_> {
    /// Applies a roll-up, or reports why it is invalid.
    pub(crate) fn on_rollup(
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
                error!(%cluster, "roll-up refused: {reason}; keeping the cluster's previous demand");
                let label = if self.demand.series.admit(&cluster, &self.ctx.metrics) {
                    cluster.as_str()
                } else {
                    OTHER_CLUSTERS
                };
                self.ctx.metrics.rollups_rejected.get_or_create(&cluster_labels(label)).inc();
                AckSender!(self).acknowledge(session, "rollup_rejected", timestamp, reason);
            }
            Ok(change) => {
                let ready = self.reconcile.is_ready();
                let demand = self.demand.clusters.entry(cluster.clone()).or_default();
                let number = change.number;
                if !demand.rows.offer(position, change) {
                    error!(
                        %cluster, number,
                        "a roll-up depends on one that was not received; closing the session so that the \
                         operator sends its full demand"
                    );
                    self.effects.outputs.push_back(Output::Close { session, reason: CloseReason::OutOfStep });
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

    /// Checks the roll-ups that had to wait for the first List.
    pub(crate) fn ingest_waiting(&mut self, now: UnixNanos) {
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

    /// Checks the cluster's last roll-up against the guard, and applies it unless it is held.
    fn ingest(&mut self, now: UnixNanos, session: SessionId, timestamp: i64, cluster: &ClusterId) {
        let configured = self.inventory.configured(cluster);
        let demand = self.demand.clusters.entry(cluster.clone()).or_default();
        let (size, rows) = (demand.rows.size, demand.rows.size.rows());
        let held_before = demand.guard.held();
        let result = match self.ctx.config.empty_rollup_guard {
            true => demand.guard.check(size, configured),
            false => GuardResult::Accept,
        };
        if self.demand.series.admit(cluster, &self.ctx.metrics) && demand.guard.held() != held_before {
            let labels = cluster_labels(cluster.as_str());
            self.ctx.metrics.rollup_quarantined.get_or_create(&labels).set(i64::from(demand.guard.held()));
        }
        let (accept, has_reported) = match result {
            GuardResult::Accept => (true, true),
            GuardResult::Confirmed => {
                warn!(
                    %cluster, rows,
                    "a sharp drop in demand was confirmed by repeated roll-ups and is now applied"
                );
                (true, true)
            }
            GuardResult::Hold { has_reported } => {
                warn!(
                    %cluster, rows, held = demand.guard.held(), configured,
                    "roll-up held because demand dropped sharply; keeping the previous demand until \
                     later roll-ups confirm the drop"
                );
                (false, has_reported)
            }
        };
        if has_reported && !std::mem::replace(&mut demand.has_reported, true) {
            self.engine.flushed().apply(Event::Heard(cluster.clone()));
            self.effects.needs_cycle = true;
        }
        if accept {
            demand.accepted = Some(now);
            let report_changed =
                self.placement.reports.accept(cluster, demand.rows.report.clone(), demand.rows.position);
            let changes = demand.rows.commit();
            // A proposal may have waited for any roll-up that follows the operator's acceptance.
            self.effects.needs_cycle |=
                report_changed || !changes.is_empty() || self.placement.proposals.any_open(cluster);
            if report_changed {
                self.sent.updates.refresh(cluster);
            }
            if !changes.is_empty() {
                let total = |row: fn(&RowChange) -> &Option<Row>| {
                    let rows = changes.iter().filter_map(|change| row(change).as_ref());
                    rows.fold(Resources::EMPTY, |sum, row| sum.add(&row.need.aggregate))
                };
                if self.dispatch.queue.len() > 0 {
                    self.dispatch.pacing.demand_changed(
                        cluster,
                        &total(|change| &change.before),
                        &total(|change| &change.after),
                    );
                }
                self.sent.hints.refresh(cluster);
                self.operators.bootstraps.demanded(cluster, &demand.rows.profiles);
                self.demand.apply(now, cluster, changes, self.engine.flushed());
            }
            ProtectionHandler!(self).set_reporting(now, cluster, true);
        }
        let held = if accept {
            String::new()
        } else {
            "held: demand dropped sharply and must be confirmed by later roll-ups".to_owned()
        };
        AckSender!(self).acknowledge(session, "rollup", timestamp, held);
    }
}
