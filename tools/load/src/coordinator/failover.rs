//! Repeatedly kills the leader while clients write.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use bigfleet_coordinator_client::{CallError, Client, coordinator};
use bigfleet_proto::v1alpha1::{AssignDomainRequest, AssignDomainResponse};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};
use tonic::transport::Channel;
use tonic::{Response, Status};

use super::Setup;
use super::group::{Group, POLL, RACK, REPLICAS};
use super::shard::{self, Shard};

const WRITERS: u32 = 4;
/// The pause between a client's writes. It keeps a long run below the limit of 500,000 domains.
const WRITE_PAUSE: Duration = Duration::from_millis(15);

/// The results of a fail-over run.
#[derive(Debug, Default)]
pub struct Failover {
    /// For each kill, in ascending order: the time from SIGKILL until a survivor acknowledged a write.
    pub recoveries: Vec<Duration>,
    /// The longest write of a client that finds the leader as a shard does, with back-off.
    pub longest_write: Duration,
    /// Writes that were acknowledged.
    pub acknowledged: usize,
    /// Acknowledged writes that the last leader does not have.
    pub lost: usize,
    /// Writes that were not acknowledged within [`Setup::limit`].
    pub stuck: usize,
}

#[derive(Default)]
struct Writes {
    acknowledged: Vec<String>,
    longest: Duration,
    stuck: usize,
}

/// Each write assigns a new domain, so no later write can hide the loss of an earlier one.
async fn write(channel: Channel, rack: &str) -> Result<Response<AssignDomainResponse>, Status> {
    let request = AssignDomainRequest {
        topology_key: RACK.into(),
        topology_value: rack.into(),
        shard_id: shard::id(1),
    };
    coordinator(channel).assign_domain(request).await
}

async fn keep_writing(client: Client, writer: u32, limit: Duration, stop: Arc<AtomicBool>) -> Result<Writes> {
    let mut writes = Writes::default();
    while !stop.load(Ordering::Relaxed) {
        let (rack, start) =
            (format!("w{writer}-{}", writes.acknowledged.len() + writes.stuck), Instant::now());
        match client.call(limit, |channel| write(channel, &rack)).await {
            Ok(_) => writes.acknowledged.push(rack),
            Err(CallError::Unavailable { .. }) => writes.stuck += 1,
            Err(refusal) => return Err(refusal).context("a write was refused"),
        }
        writes.longest = writes.longest.max(start.elapsed());
        sleep(WRITE_PAUSE).await;
    }
    Ok(writes)
}

/// Tries the survivors in turn, without back-off, until one acknowledges `rack`.
async fn write_to_survivor(group: &Group, killed: usize, rack: &str) {
    for ordinal in (0..REPLICAS).filter(|ordinal| *ordinal != killed).cycle() {
        if write(group.channels[ordinal].clone(), rack).await.is_ok() {
            return;
        }
        sleep(POLL).await;
    }
}

/// Kills the leader `kills` times. Each is started again once the others have recovered.
///
/// # Errors
/// When a replica does not start, a write is refused, or the group does not recover within [`Setup::limit`].
pub async fn run(setup: &Setup, kills: u32) -> Result<Failover> {
    let mut group = Group::start(setup, Vec::new()).await?;
    let mut shard = Shard::new(1);
    let report = shard.next_report();
    let register = |channel| async { coordinator(channel).report_shard(report.clone()).await };
    group.client()?.call(setup.limit, register).await?;

    let (stop, mut writers) = (Arc::new(AtomicBool::new(false)), JoinSet::new());
    for writer in 0..WRITERS {
        writers.spawn(keep_writing(group.client()?, writer, setup.limit, stop.clone()));
    }
    let (mut result, mut acknowledged) = (Failover::default(), Vec::new());
    for kill in 0..kills {
        // Long enough for the clients to find the leader, and varied so that kills fall at any point of a heartbeat.
        sleep(setup.election_timeout + Duration::from_millis(u64::from(kill) * 37 % 200)).await;
        let (leader, _) = group.leader().await?;
        let (rack, start) = (format!("k{kill}"), Instant::now());
        group.kill(leader).await;
        timeout(setup.limit, write_to_survivor(&group, leader, &rack))
            .await
            .with_context(|| format!("the group is stuck after kill {}:\n{}", kill + 1, group.logs()))?;
        result.recoveries.push(start.elapsed());
        acknowledged.push(rack);
        group.restart(leader).await?;
    }
    stop.store(true, Ordering::Relaxed);
    for writes in writers.join_all().await {
        let writes = writes?;
        acknowledged.extend(writes.acknowledged);
        result.longest_write = result.longest_write.max(writes.longest);
        result.stuck += writes.stuck;
    }
    let kept: HashSet<String> = group.domains().await?.into_iter().map(|domain| domain.value).collect();
    result.lost = acknowledged.iter().filter(|rack| !kept.contains(*rack)).count();
    result.acknowledged = acknowledged.len();
    result.recoveries.sort();
    Ok(result)
}
