//! Connects a running shard to the coordinator's report loop. Neither crate depends on the other.

use std::time::Duration;

use bigfleet_coordinator_client::{Client, ReportMetrics, ReportingShard, report_forever};
use bigfleet_proto::v1alpha1::{ReportAck, ShardReport};
use bigfleet_shard::options::Options;
use bigfleet_shard::service::{CoordinatorLink, Handle, Shard, StartError};
use prometheus_client::registry::Registry;
use tokio_util::task::AbortOnDropHandle;

/// Sends a shard's reports until it is dropped.
pub(crate) type Reporter = AbortOnDropHandle<()>;

struct Link(CoordinatorLink);

impl ReportingShard for Link {
    async fn report(&self) -> Option<ShardReport> {
        self.0.report().await
    }

    async fn answer(&self, cycle: i64, answer: ReportAck) {
        self.0.answer(cycle, answer).await;
    }

    async fn news(&self) {
        self.0.report_due().await;
    }
}

/// Starts a shard that reports to `coordinator` every `interval`. The shard does not wait for the coordinator.
/// It also serves the metrics in `registry`.
pub(crate) async fn start_reporting_shard(
    mut options: Options,
    coordinator: Client,
    interval: Duration,
    mut registry: Registry,
) -> Result<(Handle, Reporter), StartError> {
    options.ownership.report_interval = Some(interval);
    let metrics = ReportMetrics::default();
    metrics.register(&mut registry);
    let shard = Shard::start(options, registry).await?;
    let reports = report_forever(coordinator, Link(shard.coordinator_link()), interval, metrics);
    Ok((shard, AbortOnDropHandle::new(tokio::spawn(reports))))
}
