//! The metrics page. Gauges are read at each scrape, so a follower's are current too, and no series outlives its
//! shard or the leadership.

use std::fmt;
use std::sync::Weak;
use std::sync::atomic::Ordering;

use bigfleet_consensus::Timing;
use bigfleet_types::UnixNanos;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric, MetricEncoder, NoLabelSet};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;

use crate::leader::Figures;
use crate::metrics::Metrics;
use crate::node::Node;

/// Weak, so that a registry does not keep a stopped replica's data directory locked.
#[derive(Debug)]
pub(crate) struct Scrape(pub(crate) Weak<Node>);

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder) -> fmt::Result {
        let Some(node) = self.0.upgrade() else { return Ok(()) };
        let mut page = Page(encoder);
        page.replica(&node)?;
        page.counters(&node.metrics)?;
        let figures = node.lead(|leader, state, now| leader.figures(state, now));
        page.gauge(
            "is_leader",
            "1 while this replica serves as the leader, otherwise 0",
            u8::from(figures.is_ok()),
        )?;
        page.gauge("leader", "The same as bigfleet_coordinator_is_leader", u8::from(figures.is_ok()))?;
        let Ok(figures) = figures else { return Ok(()) };
        page.leader(&figures)?;
        match node.metrics.exported_at.load(Ordering::Relaxed) {
            0 => Ok(()),
            at => {
                let age = node.now().since(UnixNanos(at)).as_secs();
                page.gauge(
                    "snapshot_export_age_seconds",
                    "Seconds since the exported snapshot was last up to date",
                    age,
                )
            }
        }
    }
}

struct Page<'a>(DescriptorEncoder<'a>);

impl Page<'_> {
    fn replica(&mut self, node: &Node) -> fmt::Result {
        let raft = node.replica.status();
        self.gauge("raft_term", "The current Raft term", raft.term)?;
        self.gauge(
            "voters",
            "Voting members of the Raft group",
            raft.members.iter().filter(|member| member.voter).count(),
        )?;
        self.gauge("log_last_index", "Index of the last entry in the Raft log", raft.last_log_index)?;
        self.gauge(
            "snapshot_last_index",
            "Index of the last log entry in the newest Raft snapshot",
            raft.snapshot_index,
        )?;
        self.metric(
            "leader_changes",
            "Leader changes that this replica has observed",
            &ConstCounter::new(raft.leader_changes),
        )?;
        let rejected = ConstCounter::new(raft.rejected_calls);
        self.metric(
            "raft_rejected_calls",
            "Raft calls rejected because they were addressed to another group or replica",
            &rejected,
        )?;
        self.timing("storage_fsync_seconds", "Time to write and sync the Raft log, in seconds", raft.fsyncs)?;
        self.timing(
            "snapshot_duration_seconds",
            "Time to encode and write a Raft snapshot, in seconds",
            raft.snapshots,
        )?;
        let (epoch, counts, held) =
            node.replica.read(|machine| (machine.0.epoch(), machine.0.counts(), machine.0.is_held()));
        self.gauge("leader_epoch", "The leader epoch, which increases with each new leader", epoch)?;
        self.gauge("clusters", "Clusters that are bound to a shard", counts.clusters)?;
        self.gauge("domains", "Topology domains that are assigned to a shard", counts.domains)?;
        self.gauge(
            "withheld_domains",
            "Assigned domains that are withheld until another shard releases them",
            counts.withheld_domains,
        )?;
        self.gauge(
            "assignments_held",
            "1 from a restore until accept-assignments is run, otherwise 0",
            u8::from(held),
        )
    }

    fn counters(&mut self, metrics: &Metrics) -> fmt::Result {
        self.metric("apply", "Commands that this replica proposed to the Raft log", &metrics.applies)?;
        self.metric(
            "apply_duration_seconds",
            "Time to commit a command, in seconds",
            &metrics.apply_seconds,
        )?;
        self.metric("reports", "Reports received from shards", &metrics.reports)?;
        self.metric(
            "report_duration_seconds",
            "Time to answer a shard report, in seconds",
            &metrics.report_seconds,
        )?;
        self.metric(
            "stale_shard_reports",
            "Shard reports that were older than the shard's latest report",
            &metrics.stale_reports,
        )?;
        self.metric(
            "report_entries_dropped",
            "Entries of shard reports that were ignored because they exceeded a size limit",
            &metrics.truncated_entries,
        )?;
        self.metric("instructions", "Instructions that shards acknowledged", &metrics.instructions)?;
        self.metric(
            "rebalance_moves",
            "Moves of capacity between shards that the rebalancer started",
            &metrics.moves,
        )?;
        self.metric(
            "rebalance_skipped",
            "Shortfalls for which a rebalancer pass moved no capacity",
            &metrics.skipped,
        )?;
        self.metric(
            "snapshot_export_failures",
            "Periodic snapshot exports that failed",
            &metrics.export_failures,
        )
    }

    fn leader(&mut self, figures: &Figures) -> fmt::Result {
        let shards = figures.shards.iter().map(|(state, count)| ([("state", *state)], *count));
        self.gauges("shards", "Registered shards, by liveness", shards)?;
        let ages = figures.report_ages.iter().map(|(id, age)| {
            ([("shard", id.as_str())], usize::try_from(age.as_secs()).unwrap_or(usize::MAX))
        });
        self.gauges(
            "shard_report_age_seconds",
            "Seconds since a registered shard's last report, or since this replica became the leader",
            ages,
        )?;
        let pending =
            figures.pending_instructions.iter().map(|(id, count)| ([("shard", id.as_str())], *count));
        self.gauges(
            "pending_instructions",
            "Instructions that a shard has not carried out yet, by shard",
            pending,
        )?;
        let shortfalls = figures.shortfalls.iter().map(|(&(band, constrained), count)| {
            ([("band", band), ("constrained", if constrained { "true" } else { "false" })], *count)
        });
        self.gauges(
            "fleet_shortfalls",
            "Shortfalls older than five cycles, by age band and whether they need co-location",
            shortfalls,
        )?;
        self.gauge(
            "cluster_binding_conflicts",
            "Clusters that are reported by a shard other than the one they are bound to",
            figures.binding_conflicts,
        )?;
        self.gauge(
            "open_transfers",
            "Transfers of machines between shards that are in progress",
            figures.open_transfers,
        )?;
        self.gauge(
            "open_transfer_oldest_seconds",
            "Age of the oldest transfer in progress, in seconds",
            figures.oldest_open_transfer.as_secs(),
        )?;
        self.gauge(
            "assignment_drift",
            "Differences between the shards' assignments and the restored state",
            figures.assignment_drift,
        )
    }

    fn write(
        &mut self,
        name: &str,
        help: &str,
        kind: MetricType,
        values: impl FnOnce(MetricEncoder) -> fmt::Result,
    ) -> fmt::Result {
        values(self.0.encode_descriptor(&format!("bigfleet_coordinator_{name}"), help, None, kind)?)
    }

    fn metric(&mut self, name: &str, help: &str, metric: &impl EncodeMetric) -> fmt::Result {
        self.write(name, help, metric.metric_type(), |encoder| metric.encode(encoder))
    }

    fn gauge(&mut self, name: &str, help: &str, value: impl TryInto<i64>) -> fmt::Result {
        self.write(name, help, MetricType::Gauge, |mut encoder| encoder.encode_gauge(&saturated(value)))
    }

    fn gauges<'a, const N: usize>(
        &mut self,
        name: &str,
        help: &str,
        mut series: impl Iterator<Item = ([(&'static str, &'a str); N], usize)>,
    ) -> fmt::Result {
        self.write(name, help, MetricType::Gauge, |mut encoder| {
            series.try_for_each(|(labels, value)| {
                encoder.encode_family(&labels)?.encode_gauge(&saturated(value))
            })
        })
    }

    /// A histogram with a sum and a count only.
    fn timing(&mut self, name: &str, help: &str, timing: Timing) -> fmt::Result {
        self.write(name, help, MetricType::Histogram, |mut encoder| {
            let buckets = [(f64::INFINITY, timing.count)];
            encoder.encode_histogram::<NoLabelSet>(timing.total.as_secs_f64(), timing.count, &buckets, None)
        })
    }
}

fn saturated(value: impl TryInto<i64>) -> i64 {
    value.try_into().unwrap_or(i64::MAX)
}
