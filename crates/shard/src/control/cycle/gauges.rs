//! Updates the gauges and writes the periodic warnings at the end of a cycle.

use std::time::Duration;

use bigfleet_types::UnixNanos;
use tracing::warn;

use crate::cause::Cause;
use crate::control::handler::handler;
use crate::control::state::demand::Rows;
use crate::control::state::demand::series::cluster_labels;
use crate::control::state::inventory::gauges::BUCKETS;
use crate::control::state::shortfalls::ProfileDeficit;
use crate::control::state::{
    BufferedEngine, Context, CycleResults, Demand, Dispatch, Effects, Inventory, Providers, Reconcile,
    Restrictions, Sessions, ShortfallTracker,
};
use crate::convert::{count, dollars};
use crate::metrics::OTHER_CLUSTERS;

pub(crate) const MINUTE: Duration = Duration::from_secs(60);

/// The metric series of a cluster are removed after it has been disconnected for this long.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(24 * 3600);

handler! {
    /// Publishes the core's state as metrics.
    struct GaugePublisher {
        reads {
            ctx: Context,
            engine: BufferedEngine,
            restrictions: Restrictions,
            providers: Providers,
            dispatch: Dispatch,
            reconcile: Reconcile,
            results: CycleResults,
        }
        writes {
            effects: Effects,
            inventory: Inventory,
            sessions: Sessions,
            demand: Demand,
            shortfalls: ShortfallTracker,
        }
    }
}

impl GaugePublisher<'_> {
    /// Updates the gauges of every cycle and writes the rate-limited warnings.
    pub(crate) fn publish(&mut self, now: UnixNanos) {
        self.shortfalls.publish(now, &self.results.open_verdicts, &self.ctx.metrics);
        self.inventory.publish(&self.ctx.metrics);

        let metrics = &self.ctx.metrics;
        metrics.action_queue_depth.set(count(self.dispatch.queue.len()));
        metrics
            .execute_inflight
            .set(count(self.providers.all.iter().map(|provider| provider.calls.mutations()).sum::<usize>()));
        self.publish_failures();
        self.publish_providers(now);
        metrics
            .provider_circuit_open
            .set(i64::from(self.providers.all.iter().any(|provider| provider.breaker.is_open())));
        metrics
            .cooled_down_machines
            .set(self.inventory.gauges().cooling() + count(self.restrictions.cooldowns.stock_out_count(now)));
        if let Some(last) = self.reconcile.last_list() {
            metrics.inventory_age_seconds.set(now.since(last).as_secs_f64());
        }
        let shortfalls = self.shortfalls.shortfalls().count();
        if shortfalls > 0 && self.effects.log_limiter.allows("shortfalls", now, MINUTE) {
            let report = self.shortfalls.report();
            let fingerprint = |entry: &ProfileDeficit| entry.need.profile.fingerprint().to_string();
            let top: Vec<String> = report.iter().take(3).map(fingerprint).collect();
            let lasting = report.iter().filter(|entry| entry.is_escalated()).count();
            warn!(
                shortfalls,
                lasting,
                profiles = top.join(" "),
                "this shard cannot meet some demand; run `bigfleet ctl needs` for the reasons"
            );
        }
        if self.engine.decided().demand_rows() > 1_000_000
            && self.effects.log_limiter.allows("rows", now, MINUTE)
        {
            warn!(
                rows = self.engine.decided().demand_rows(),
                "this shard has more than a million rows of demand; move some clusters to another shard"
            );
        }
    }

    /// Writes the gauges of demand.
    pub(crate) fn publish_demand(&self, now: UnixNanos) {
        // Clusters without their own series share one, with the largest age and the most held roll-ups.
        let mut others = None;
        for (cluster, demand) in &self.demand.clusters {
            let age = demand.accepted.map(|accepted| now.since(accepted));
            if !self.demand.series.has(cluster) {
                if !self.sessions.is_forgotten(cluster) {
                    let (oldest, held) = others.unwrap_or_default();
                    others = Some((age.unwrap_or_default().max(oldest), demand.guard.held().max(held)));
                }
            } else if let Some(age) = age {
                let labels = cluster_labels(cluster.as_str());
                self.ctx.metrics.rollup_age_seconds.get_or_create(&labels).set(age.as_secs_f64());
            }
        }
        let labels = cluster_labels(OTHER_CLUSTERS);
        if let Some((oldest, held)) = others {
            self.ctx.metrics.rollup_age_seconds.get_or_create(&labels).set(oldest.as_secs_f64());
            self.ctx.metrics.rollup_quarantined.get_or_create(&labels).set(i64::from(held));
        } else {
            self.ctx.metrics.rollup_age_seconds.remove(&labels);
            self.ctx.metrics.rollup_quarantined.remove(&labels);
        }
        let Rows { all, by_interruption } = &self.demand.rows;
        for (label, count) in BUCKETS.iter().zip(by_interruption) {
            let labels = [("interruption_penalty_bucket", *label)];
            self.ctx.metrics.demand_machines.get_or_create(&labels).set(*count);
        }
        self.ctx.metrics.demand_rows.set(*all);
        let unreported = self
            .inventory
            .configured_clusters()
            .filter(|c| !self.demand.get(c).is_some_and(|d| d.has_reported));
        self.ctx.metrics.unreported_clusters.set(i64::try_from(unreported.count()).unwrap_or(i64::MAX));
    }

    fn publish_providers(&self, now: UnixNanos) {
        if !self.ctx.has_named_providers() {
            return;
        }
        let metrics = &self.ctx.metrics;
        for (provider, source) in self.providers.all.iter().zip(&self.reconcile.sources) {
            let (labels, totals) = (
                [("provider", provider.name.to_string())],
                self.inventory.gauges().of_provider(&provider.name),
            );
            let is_up = source.is_counted() && provider.problem(self.ctx, now).is_none();
            metrics.provider_up.get_or_create(&labels).set(is_up.into());
            metrics.provider_calls.get_or_create(&labels).set(count(provider.calls.mutations()));
            metrics.provider_dollars_per_hour.get_or_create(&labels).set(dollars(totals.price));
            for (state, machines) in totals.by_state {
                let labels = [("provider", provider.name.to_string()), ("state", state.name().to_owned())];
                metrics.provider_machines.get_or_create(&labels).set(machines);
            }
        }
    }

    fn publish_failures(&self) {
        let metrics = &self.ctx.metrics;
        for (operation, cause) in [
            ("create", Cause::CreatesFailing),
            ("join", Cause::JoinsFailing),
            ("drain", Cause::DrainsFailing),
        ] {
            let open =
                self.restrictions.failures.open().map(|(scope, _)| i64::from(scope.cause() == cause)).sum();
            metrics.failure_breakers_open.get_or_create(&[("operation", operation)]).set(open);
        }
        metrics.failed_hosts.set(self.inventory.gauges().failed_hosts());
    }

    /// Removes the metric series of clusters that have been disconnected for a day.
    pub(crate) fn drop_expired_series(&mut self, now: UnixNanos) {
        for (cluster, (since, forgotten)) in &mut self.sessions.gone {
            if !*forgotten && now.since(*since) >= FORGOTTEN_AFTER {
                *forgotten = true;
                self.demand.series.forget(cluster, &self.ctx.metrics);
            }
        }
    }
}
