//! A replica's counters and histograms. Label values never come from a request.

use std::sync::atomic::AtomicI64;
use std::time::Duration;

use bigfleet_net::metrics::{Buckets, Labels};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::Histogram;

use crate::leader::{Event, Freshness, Severity, Tier};

#[derive(Debug)]
pub(crate) struct Metrics {
    pub(crate) applies: Family<Labels<1>, Counter>,
    pub(crate) apply_seconds: Histogram,
    pub(crate) reports: Family<Labels<1>, Counter>,
    pub(crate) report_seconds: Histogram,
    pub(crate) stale_reports: Family<Labels<1>, Counter>,
    pub(crate) truncated_entries: Counter,
    pub(crate) instructions: Family<Labels<2>, Counter>,
    pub(crate) moves: Family<Labels<1>, Counter>,
    pub(crate) skipped: Family<Labels<1>, Counter>,
    pub(crate) export_failures: Counter,
    /// Unix nanoseconds of the last good export, or of the start of the leadership. 0 without exports.
    pub(crate) exported_at: AtomicI64,
}

/// The series exist from the start, so that their first increase is visible to `rate()`.
fn counters(label: &'static str, values: &[&'static str]) -> Family<Labels<1>, Counter> {
    let family = Family::default();
    values.iter().for_each(|value| drop(family.get_or_create(&[(label, *value)])));
    family
}

impl Metrics {
    pub(crate) fn new() -> Self {
        Self {
            applies: counters("outcome", &["success", "fsm_error", "error"]),
            apply_seconds: Buckets::A.histogram(),
            reports: counters("result", &["accepted", "superseded", "not_leader", "invalid", "error"]),
            report_seconds: Buckets::A.histogram(),
            stale_reports: counters("reason", &["duplicate", "cycle", "epoch"]),
            truncated_entries: Counter::default(),
            instructions: Family::default(),
            moves: counters("tier", &[Tier::Idle, Tier::Quota, Tier::Slots, Tier::Drain].map(Tier::name)),
            skipped: Family::default(),
            export_failures: Counter::default(),
            exported_at: AtomicI64::new(0),
        }
    }

    pub(crate) fn count_commit(&self, outcome: &'static str, took: Duration) {
        self.applies.get_or_create(&[("outcome", outcome)]).inc();
        self.apply_seconds.observe(took.as_secs_f64());
    }

    pub(crate) fn count_report(&self, result: &'static str, took: Duration) {
        self.reports.get_or_create(&[("result", result)]).inc();
        self.report_seconds.observe(took.as_secs_f64());
    }

    pub(crate) fn count_if_stale(&self, freshness: Freshness) {
        let reason = match freshness {
            Freshness::Fresh => return,
            Freshness::Duplicate => "duplicate",
            Freshness::OutOfOrder => "cycle",
            Freshness::Superseded => "epoch",
        };
        self.stale_reports.get_or_create(&[("reason", reason)]).inc();
    }

    /// Logs and counts what the leader did.
    pub(crate) fn record(&self, event: &Event) {
        match event.severity() {
            Severity::Debug => tracing::debug!("{event}"),
            Severity::Info => tracing::info!("{event}"),
            Severity::Warn => tracing::warn!("{event}"),
            Severity::Error => tracing::error!("{event}"),
        }
        match *event {
            Event::Truncated { count, .. } => self.truncated_entries.inc_by(count as u64),
            Event::Acknowledged { kind, outcome, .. } => {
                self.instructions.get_or_create(&[("kind", kind), ("outcome", outcome)]).inc()
            }
            Event::Moved { tier, .. } => self.moves.get_or_create(&[("tier", tier.name())]).inc(),
            Event::Skipped { reason, count } => {
                self.skipped.get_or_create(&[("reason", reason)]).inc_by(count as u64)
            }
            _ => return,
        };
    }
}
