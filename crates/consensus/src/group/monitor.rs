//! Periodic work beside Raft: publishing leadership, heartbeats, and bounding the log's size.

use std::sync::atomic::Ordering;

use bigfleet_net::log_limit::LogLimit;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::{LogIdOptionExt as _, ServerState};

use crate::error::Fatal;
use crate::node::Node;
use crate::status::Leadership;

/// The log is held in memory, so large commands cause a snapshot before their number does.
const MAX_LOG_BYTES: usize = 32 * 1024 * 1024;

/// Returns only when Raft has stopped.
pub(crate) async fn publish_leadership(node: &Node) -> Fatal {
    let mut metrics = node.raft.metrics();
    let mut counted_term = None;
    let mut log_limit = LogLimit::every(node.timers.transfer());
    loop {
        let (term, running) =
            node.with_metrics(|metrics| (metrics.current_term, metrics.running_state.clone()));
        if let Err(error) = running {
            return Fatal::Internal(error.to_string());
        }
        if !node.has_joined.load(Ordering::Relaxed) && node.is_member() {
            node.has_joined.store(true, Ordering::Relaxed);
        }
        let now = node.current_leadership();
        if *node.leadership.borrow() != now {
            let is_new_leader = now != Leadership::Unknown && counted_term.replace(term) != Some(term);
            if is_new_leader {
                node.health.leader_changes.fetch_add(1, Ordering::Relaxed);
            }
            match &now {
                Leadership::Leading { .. } if is_new_leader => {
                    tracing::info!(term, "this replica is the leader")
                }
                Leadership::Following(leader) if is_new_leader => {
                    tracing::info!(term, leader = leader.name, "following the leader");
                }
                // On an overloaded machine a lease can lapse and return several times a second.
                _ => {
                    if let Some(unlogged_changes) = log_limit.pass() {
                        let leader_known = now != Leadership::Unknown;
                        tracing::info!(
                            term,
                            leader_known,
                            unlogged_changes,
                            "the Raft leader's lease expired or was regained"
                        );
                    }
                }
            }
            node.leadership.send_replace(now);
        }
        // A lease runs out without any change to the metrics.
        if let Ok(Err(_)) = tokio::time::timeout(node.timers.heartbeat() / 2, metrics.changed()).await {
            return Fatal::Internal("the Raft task ended unexpectedly".into());
        }
    }
}

/// Returns only when Raft has stopped.
pub(crate) async fn send_heartbeats(node: &Node) -> Fatal {
    loop {
        tokio::time::sleep(node.timers.heartbeat()).await;
        if node.with_metrics(|metrics| metrics.state == ServerState::Leader)
            && let Err(error) = node.raft.trigger().heartbeat().await
        {
            return Fatal::Internal(error.to_string());
        }
    }
}

/// Returns only when Raft has stopped.
pub(crate) async fn bound_log(node: &Node) -> Fatal {
    loop {
        tokio::time::sleep(node.timers.election).await;
        if node.log.bytes() > MAX_LOG_BYTES {
            let (snapshot, purged) =
                node.with_metrics(|metrics| (metrics.snapshot.index(), metrics.purged.index()));
            let triggered = match snapshot {
                Some(index) if snapshot > purged => node.raft.trigger().purge_log(index).await,
                _ => node.raft.trigger().snapshot().await,
            };
            if let Err(error) = triggered {
                return Fatal::Internal(error.to_string());
            }
        }
    }
}
