//! `ReportShard`. Only a shard's first report waits for a commit, and it holds no lock meanwhile.

use std::sync::Arc;
use std::time::Instant;

use bigfleet_net::log_limit::LogLimit;
use bigfleet_proto::v1alpha1::{ReportAck, ShardReport};
use parking_lot::Mutex;
use tonic::{Code, Status};

use crate::leader::{Answer, Report};
use crate::node::Node;
use crate::state::State;
use crate::status;

/// `refusals` limits the log lines that a faulty shard can cause.
pub(super) async fn handle(
    node: &Arc<Node>,
    refusals: &Mutex<LogLimit>,
    report: ShardReport,
) -> Result<ReportAck, Status> {
    let started = Instant::now();
    let shard: String = report.shard_id.chars().take(64).collect();
    let answer = answer(node, report).await;
    let result = match &answer {
        Ok(ack) if ack.acknowledged => "accepted",
        Ok(_) => "superseded",
        Err(error) if error.code() == Code::FailedPrecondition => "not_leader",
        Err(error) => {
            if let Some(suppressed) = refusals.lock().pass() {
                tracing::warn!(shard, error = error.message(), suppressed, "shard report refused");
            }
            if error.code() == Code::InvalidArgument { "invalid" } else { "error" }
        }
    };
    node.metrics.count_report(result, started.elapsed());
    answer
}

async fn answer(node: &Arc<Node>, report: ShardReport) -> Result<ReportAck, Status> {
    node.check_leader()?;
    let group = node.replica.cluster_id().map(|id| id.lineage()).unwrap_or_default();
    check_group(node, &report, &group)?;
    let highest_epoch = report.coordinator_term;
    let report = Report::validate(report).map_err(status::refused)?;
    if let Some(registration) = node.read(|state| report.registration(state))? {
        node.commit(registration).await?;
    }
    let Answer { mut ack, commands, freshness } =
        node.lead(|leader, state, now| leader.report(state, now, report))?.map_err(status::refused)?;
    node.metrics.count_if_stale(freshness);
    node.commit_in_background(commands);
    // A shard must not pin a group whose answer it ignores.
    if ack.acknowledged && ack.coordinator_term >= highest_epoch {
        ack.coordinator_group = group;
    }
    Ok(ack)
}

/// Refuses a shard of another group, whose assignments this one would erase. After a restore an administrator
/// decides whose assignments count, so a shard may change its group then.
fn check_group(node: &Node, report: &ShardReport, group: &str) -> Result<(), Status> {
    let pinned = &report.coordinator_group;
    if pinned.is_empty() || pinned == group || node.read(State::is_held)? {
        return Ok(());
    }
    let pinned: String = pinned.chars().take(64).collect();
    Err(Status::aborted(format!(
        "the shard belongs to coordinator group {pinned:?}, and this is group {group:?}; check the shard's \
         --coordinator-addr, or if this coordinator has lost its data, restore it as in docs/coordinator.md"
    )))
}
