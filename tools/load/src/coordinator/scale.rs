//! The CPU time and memory of the coordinator for a fleet of simulated shards.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bigfleet_coordinator_client::{Client, coordinator};
use bigfleet_proto::v1alpha1::{
    AssignDomainsRequest, ListDomainAssignmentsRequest, SnapshotSaveRequest, TopologyDomain,
};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};
use tonic::Response;

use super::Setup;
use super::group::{Group, RACK, admin};
use super::shard::{self, Shard};
use crate::process::Server;

/// The domains of each shard.
pub(crate) const DOMAINS_PER_SHARD: u32 = 500;

/// The size of the simulated fleet and how often it reports.
#[derive(Debug, Clone, Copy)]
pub struct Workload {
    /// Shards, each with [`DOMAINS_PER_SHARD`] domains and 100 clusters.
    pub shards: u32,
    /// The time between a shard's reports.
    pub report_interval: Duration,
    /// How many intervals the steady phase lasts. The rebalancer makes a pass every three.
    pub intervals: u32,
}

/// The resource usage of the three replicas.
#[derive(Debug, Clone, Copy)]
pub struct Usage {
    /// CPU time of all three for registering the shards and assigning their domains.
    pub setup_cpu: Duration,
    /// CPU time of all three in the steady phase.
    pub steady_cpu: Duration,
    /// CPU time of all three from their start to the end, a backup and a full listing included.
    pub total_cpu: Duration,
    /// The highest peak of resident memory of any replica, in bytes.
    pub peak_rss: f64,
    /// Changes of leader during the run.
    pub elections: i64,
}

/// A simulated shard and its connection.
struct Reporter {
    shard: Shard,
    client: Client,
    limit: Duration,
}

impl Reporter {
    /// Sends reports until the coordinator's answer needs no follow-up report.
    async fn report(&mut self) -> Result<()> {
        let deadline = Instant::now() + self.limit;
        loop {
            let report = self.shard.next_report();
            let send = |channel| async { coordinator(channel).report_shard(report.clone()).await };
            let ack = self.client.call(self.limit, send).await?;
            ensure!(ack.acknowledged, "a report of {} was not acknowledged", report.shard_id);
            if !self.shard.answer(ack) {
                return Ok(());
            }
            ensure!(Instant::now() < deadline, "the coordinator never stops asking for another report");
        }
    }

    async fn register(client: Client, number: u32, limit: Duration) -> Result<Self> {
        let mut reporter = Self { shard: Shard::new(number), client, limit };
        reporter.report().await?;
        let rack = |rack| TopologyDomain { key: RACK.into(), value: format!("dc{number:03}-rack-{rack:04}") };
        let domains = (0..DOMAINS_PER_SHARD).map(rack).collect();
        let request = AssignDomainsRequest { shard_id: shard::id(number), domains, force: false };
        let assign = |channel| async { admin(channel).assign_domains(request.clone()).await };
        reporter.client.call(limit, assign).await?;
        reporter.report().await?;
        Ok(reporter)
    }

    async fn keep_reporting(mut self, first: Instant, workload: Workload) -> Result<()> {
        for interval in 0..workload.intervals {
            sleep_until(first + workload.report_interval * interval).await;
            self.report().await?;
        }
        let held = self.shard.domains;
        ensure!(
            held == DOMAINS_PER_SHARD as usize,
            "a shard was given {held} of its {DOMAINS_PER_SHARD} domains"
        );
        Ok(())
    }
}

fn cpu(group: &Group) -> Result<Duration> {
    group.servers().map(Server::cpu).sum()
}

/// Makes the two calls that need the most memory, and checks that the state is complete.
async fn back_up_and_list(group: &Group, limit: Duration, shards: u32) -> Result<()> {
    let client = group.client()?;
    let save = |channel| async {
        let mut chunks = coordinator(channel).snapshot_save(SnapshotSaveRequest {}).await?.into_inner();
        while chunks.message().await?.is_some() {}
        Ok(Response::new(()))
    };
    client.call(limit, save).await.context("the backup failed")?;
    let list = |channel| async {
        coordinator(channel).list_domain_assignments(ListDomainAssignmentsRequest {}).await
    };
    let listed = client.call(limit, list).await?.assignments.len();
    ensure!(listed == (shards * DOMAINS_PER_SHARD) as usize, "the coordinator lists only {listed} domains");
    Ok(())
}

impl Workload {
    /// Registers the shards, assigns their domains, lets them report, and takes a backup.
    ///
    /// # Errors
    /// When a replica does not start, a call fails, or a shard does not get its domains.
    pub async fn run(self, setup: &Setup) -> Result<Usage> {
        // The rebalancer works from the first interval on, so that a short run measures it too.
        let timers = [("interval", 3), ("grace", 1), ("min-age", 1)];
        let flag = |(name, intervals)| {
            format!("--rebalance-{name}={}ms", (self.report_interval * intervals).as_millis())
        };
        let group = Group::start(setup, timers.map(flag).into()).await?;
        let first_epoch = group.leader().await?.1.leader_epoch;

        let mut reporters = Vec::new();
        for number in 0..self.shards {
            reporters.push(Reporter::register(group.client()?, number, setup.limit).await?);
        }
        let setup_cpu = cpu(&group)?;

        let (start, mut tasks) = (Instant::now(), JoinSet::new());
        for (number, reporter) in (0..).zip(reporters) {
            tasks.spawn(reporter.keep_reporting(start + self.report_interval * number / self.shards, self));
        }
        sleep(self.report_interval * self.intervals).await;
        tasks.join_all().await.into_iter().collect::<Result<()>>()?;
        let steady_cpu = cpu(&group)? - setup_cpu;

        back_up_and_list(&group, setup.limit, self.shards).await?;
        let peaks: Vec<f64> = group.servers().map(Server::peak_rss).collect::<Result<_>>()?;
        Ok(Usage {
            setup_cpu,
            steady_cpu,
            total_cpu: cpu(&group)?,
            peak_rss: peaks.into_iter().fold(0.0, f64::max),
            elections: group.leader().await?.1.leader_epoch - first_epoch,
        })
    }
}
