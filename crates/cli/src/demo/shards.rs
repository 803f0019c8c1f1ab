//! The demo's shards: one alone, or two that report to the coordinators.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use bigfleet_shard::options::Options;
use bigfleet_shard::service::{Handle, Shard};
use bigfleet_types::ShardId;
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::coordinators::{Coordinators, REPORT_INTERVAL};
use crate::reporting::{Reporter, start_reporting_shard};

/// The ids of the two shards.
pub(crate) const SHARDS: [&str; 2] = ["shard-0", "shard-1"];

#[derive(Debug, Clone)]
pub(crate) struct Files {
    pub(crate) pause: PathBuf,
    pub(crate) audit_log: PathBuf,
    /// The byte offset at which this demo's records begin. An `--audit-log` file may hold older ones.
    pub(crate) audit_from: u64,
}

pub(crate) struct RunningShard {
    pub(crate) address: SocketAddr,
    pub(crate) metrics: SocketAddr,
    pub(crate) files: Files,
    task: JoinHandle<anyhow::Result<()>>,
    _reporter: Option<Reporter>,
}

impl RunningShard {
    pub(crate) async fn ended(self) -> anyhow::Result<()> {
        self.task.await.context("the shard's task failed")?
    }
}

/// Starts the shards, which run until `stop`. If one stops unexpectedly, the reason is sent to `failed`. The
/// listeners and the audit log in `options` apply to the first shard.
pub(crate) async fn start(
    mut options: Options,
    data_dir: &Path,
    coordinators: Option<&Coordinators>,
    failed: &watch::Sender<Option<String>>,
    stop: &CancellationToken,
) -> anyhow::Result<Vec<RunningShard>> {
    let mut shards = Vec::new();
    let names = [("shard", "audit.jsonl"), ("shard-1", "audit-1.jsonl")];
    for (id, (folder, log)) in SHARDS.into_iter().zip(names).take(if coordinators.is_some() { 2 } else { 1 })
    {
        (options.id, options.data_dir) = (ShardId::parse(id)?, data_dir.join(folder));
        let audit_log = options.audit_log.get_or_insert_with(|| data_dir.join(log)).clone();
        // Ignore errors here: the shard reports them when it opens the file.
        let audit_from = std::fs::metadata(&audit_log).map_or(0, |file| file.len());
        let files = Files { pause: options.data_dir.join("PAUSE"), audit_log, audit_from };
        let (shard, reporter) =
            start_one(options.clone(), coordinators).await.context("cannot start the shard")?;
        shards.push(RunningShard {
            address: shard.grpc_addr(),
            metrics: shard
                .metrics_addr()
                .context("the shard's metrics listener cannot be bound; see the log")?,
            files,
            task: tokio::spawn(supervise(shard, failed.clone(), stop.clone())),
            _reporter: reporter,
        });
        (options.listen, options.metrics_addr) = ("127.0.0.1:0".parse()?, "127.0.0.1:0".parse()?);
        options.audit_log = None;
    }
    Ok(shards)
}

async fn start_one(
    mut options: Options,
    coordinators: Option<&Coordinators>,
) -> anyhow::Result<(Handle, Option<Reporter>)> {
    let Some(coordinators) = coordinators else {
        return Ok((Shard::start(options, Registry::default()).await?, None));
    };
    // Shortfalls age by cycle intervals, and the rebalancer waits for six of them.
    options.control.cycle_interval = options.control.cycle_interval.min(REPORT_INTERVAL);
    options.ownership.require_assignment = true;
    let client = coordinators.client.clone();
    let (shard, reporter) =
        start_reporting_shard(options, client, REPORT_INTERVAL, Registry::default()).await?;
    Ok((shard, Some(reporter)))
}

async fn supervise(
    mut shard: Handle,
    failed: watch::Sender<Option<String>>,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    if let Some(ended) = stop.run_until_cancelled(shard.wait()).await {
        let why = ended.err().map_or("no error was reported".to_owned(), |error| error.to_string());
        failed.send_replace(Some(format!("the shard stopped unexpectedly: {why}")));
        return Ok(());
    }
    shard.shutdown();
    Ok(shard.wait().await?)
}
