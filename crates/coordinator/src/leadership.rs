//! The leader's tasks: commit the leader epoch, then rebalance and export snapshots periodically.

use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bigfleet_consensus::Leadership;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval, sleep};
use tonic::Status;
use tracing::{info, warn};

use crate::backup::Export;
use crate::leader::{self, Leader};
use crate::node::Node;
use crate::options::Options;
use crate::state::command::{BeginLeadership, SetFeatureLevel};
use crate::state::{Applied, Command};

const EPOCH_RETRY: Duration = Duration::from_millis(100);
/// Every version supports this level, so the leader need not ask its peers.
const FIRST_FEATURE_LEVEL: u32 = 1;

/// Follows the replica's leadership. `serving` is true while the leader's memory exists.
pub(crate) async fn run(node: &Arc<Node>, options: &Options, serving: &watch::Sender<bool>) {
    let mut changes = node.replica.leadership();
    loop {
        let current = changes.borrow_and_update().clone();
        let Leadership::Leading { term } = current else {
            match changes.changed().await {
                Ok(()) => continue,
                Err(_) => return,
            }
        };
        // A lapsed lease only pauses the leadership: nobody else can have led within the same term.
        let ended = changes.wait_for(|now| *now != current && *now != Leadership::Unknown);
        tokio::select! {
            _ = ended => {}
            never = lead(node, options, term, serving) => match never {},
        }
        node.stop_leading();
        if serving.send_replace(false) {
            info!(term, "no longer the leader; discarded the cached shard reports");
        }
        if changes.has_changed().is_err() {
            return;
        }
    }
}

async fn lead(node: &Arc<Node>, options: &Options, term: u64, serving: &watch::Sender<bool>) -> Infallible {
    let epoch = loop {
        match commit_epoch(node, term).await {
            Ok(epoch) => break epoch,
            Err(error) => tracing::debug!(error = error.message(), "the leader epoch is not committed yet"),
        }
        sleep(EPOCH_RETRY).await;
    };
    node.begin_leading(term, Leader::new(options.leader, epoch, node.now()));
    serving.send_replace(true);
    let (counts, held) = node.replica.read(|machine| (machine.0.counts(), machine.0.is_held()));
    info!(epoch, term, shards = counts.shards, domains = counts.domains, "serving as the leader");
    if held {
        warn!(
            "assignments are on hold after a restore; check `bigfleet ctl list-assignment-drift`, \
             then run `bigfleet ctl accept-assignments`"
        );
    }
    tokio::join!(rebalance(node, &options.leader), export(node, options.export.as_ref()));
    std::future::pending().await
}

async fn commit_epoch(node: &Node, term: u64) -> Result<i64, Status> {
    if node.replica.read(|machine| machine.0.feature_level()) < FIRST_FEATURE_LEVEL {
        node.commit(Command::SetFeatureLevel(SetFeatureLevel { level: FIRST_FEATURE_LEVEL })).await?;
    }
    let status = node.replica.status();
    let id =
        status.members.iter().find(|member| member.name == status.name).map_or(0, |member| member.node_id);
    match node.commit(Command::BeginLeadership(BeginLeadership { node: id, raft_term: term })).await? {
        Applied::Epoch(epoch) => Ok(epoch),
        _ => Err(Status::internal("committing the leader epoch returned no result")),
    }
}

async fn rebalance(node: &Arc<Node>, config: &leader::Config) {
    if config.rebalance_interval.is_zero() {
        return;
    }
    loop {
        sleep(config.rebalance_interval).await;
        if let Ok(commands) = node.lead(|leader, state, now| leader.rebalance(state, now)) {
            node.commit_in_background(commands);
        }
    }
}

async fn export(node: &Node, export: Option<&Export>) {
    let Some(export) = export else { return };
    let mark_current = || node.metrics.exported_at.store(node.now().0, Ordering::Relaxed);
    mark_current();
    let mut ticks = interval(export.interval.max(Duration::from_millis(1)));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        if node.check_leader().is_err() {
            continue;
        }
        match export_once(node, export.clone()).await {
            Ok(()) => mark_current(),
            Err(error) => {
                node.metrics.export_failures.inc();
                warn!(%error, "snapshot export failed; trying again at the next --snapshot-export-interval");
            }
        }
    }
}

async fn export_once(node: &Node, export: Export) -> Result<(), String> {
    let backup = node.backup().await.map_err(|status| status.message().to_owned())?;
    let written =
        tokio::task::spawn_blocking(move || export.write(&backup)).await.map_err(|e| e.to_string())?;
    if let Some(path) = written.map_err(|error| error.to_string())? {
        info!(path = %path.display(), "snapshot exported");
    }
    Ok(())
}
