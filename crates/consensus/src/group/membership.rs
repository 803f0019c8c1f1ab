//! Membership changes, on the leader.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::Arc;

use openraft::{ChangeMembers, LogIdOptionExt as _};

use crate::error::Error;
use crate::node::Node;
use crate::peers::Peer;
use crate::settings;
use crate::status::Member;
use crate::wire::{Metrics, pb};

/// Runs `change` in a task of its own, so that a caller who gives up does not leave it half done.
async fn exclusively<F>(node: &Arc<Node>, change: impl FnOnce(Arc<Node>) -> F) -> Result<(), Error>
where
    F: Future<Output = Result<(), Error>> + Send + 'static,
{
    node.check_leader()?;
    let (owner, change) = (node.clone(), change(node.clone()));
    let task = node.runtime.spawn(async move {
        let locked = async {
            let _changing = owner.changing_members.lock().await;
            owner.check_leader()?;
            change.await
        };
        tokio::time::timeout(owner.timers.transfer(), locked).await.unwrap_or(Err(Error::Timeout))
    });
    task.await.unwrap_or_else(|_| Err(node.stopped()))
}

async fn change(node: &Node, change: ChangeMembers<u64, pb::Node>) -> Result<(), Error> {
    let changed = Box::pin(node.raft.change_membership(change, false)).await;
    let id = changed.map_err(|error| node.write_error(error))?.log_id;
    // The next step reads the membership from the metrics, which are published after the answer.
    let published = |metrics: &Metrics| metrics.last_applied >= Some(id);
    node.raft.wait(None).metrics(published, "membership").await.map(drop).map_err(|_| node.stopped())
}

/// Makes the replica at `raft_addr` a voter, in place of any earlier replica of that name.
pub(crate) async fn join(node: &Arc<Node>, name: &str, raft_addr: &str) -> Result<(), Error> {
    node.check_leader()?;
    settings::check_name(name).map_err(Error::Invalid)?;
    let (name, addr) = (name.to_owned(), settings::dialable(raft_addr).map_err(Error::Invalid)?.to_string());
    exclusively(node, |node| async move {
        let peer = identify(&node, &name, &addr).await?;
        admit(&node, peer).await
    })
    .await
}

/// Checks who answers at `addr`, so that the membership never holds an address on a caller's word alone.
async fn identify(node: &Node, name: &str, addr: &str) -> Result<Peer, Error> {
    if name == node.record.name && addr == node.record.raft_addr {
        return Ok(node.describe());
    }
    let peer = node.peers.describe(addr).await.map_err(|status| {
        Error::Unavailable(format!(
            "replica {name} does not answer at {addr}: {}",
            bigfleet_net::describe::status(&status)
        ))
    })?;
    if peer.node.name != name {
        return Err(Error::Conflict(format!("the replica at {addr} is {}, not {name}", peer.node.name)));
    }
    match peer.cluster {
        Some(theirs) if peer.cluster != node.log.cluster() => Err(Error::Conflict(format!(
            "replica {name} has data of another cluster, {theirs}; move its data directory aside and start it again"
        ))),
        _ => Ok(peer),
    }
}

async fn admit(node: &Node, peer: Peer) -> Result<(), Error> {
    let (id, name) = (peer.node_id, &peer.node.name);
    let members = node.members();
    let predecessors: Vec<&Member> = members.iter().filter(|m| m.name == *name && m.node_id != id).collect();
    for old in &predecessors {
        // Asked directly, because a new leader has not heard from its followers yet.
        let answer = node.peers.describe(&old.raft_addr).await;
        if old.node_id == node.id || answer.is_ok_and(|running| running.node_id == old.node_id) {
            let addr = &old.raft_addr;
            return Err(Error::Conflict(format!(
                "another replica named {name} runs at {addr}; choose another --id"
            )));
        }
    }
    if node.membership().get_node(&id) != Some(&peer.node) {
        // Adds a learner, or corrects a member's addresses.
        change(node, ChangeMembers::SetNodes(BTreeMap::from([(id, peer.node.clone())]))).await?;
    }
    let is_voter = members.iter().any(|member| member.node_id == id && member.voter);
    if is_voter && predecessors.is_empty() {
        return Ok(());
    }
    catch_up(node, id).await?;
    let others = members.iter().filter(|member| member.voter && member.name != *name);
    change(node, ChangeMembers::ReplaceAllVoters(others.map(|m| m.node_id).chain([id]).collect())).await?;
    let learners: BTreeSet<u64> =
        predecessors.iter().filter(|old| !old.voter).map(|old| old.node_id).collect();
    if !learners.is_empty() {
        change(node, ChangeMembers::RemoveNodes(learners)).await?;
    }
    tracing::info!(
        replica = name,
        replaced = !predecessors.is_empty(),
        "replica joined the Raft group as a voter"
    );
    Ok(())
}

/// Waits until a learner has the log as it is now, so that its promotion does not stall commits.
async fn catch_up(node: &Node, id: u64) -> Result<(), Error> {
    let target = node.with_metrics(|metrics| metrics.last_log_index);
    // There is no progress once leadership is lost; the next change then reports that.
    let done = |metrics: &Metrics| {
        metrics.replication.as_ref().is_none_or(|all| all.get(&id).is_some_and(|at| at.index() >= target))
    };
    node.raft.wait(None).metrics(done, "catch up").await.map(drop).map_err(|_| node.stopped())
}

pub(crate) async fn remove(node: &Arc<Node>, name: &str, force: bool) -> Result<(), Error> {
    let name = name.to_owned();
    exclusively(node, |node| async move {
        let (removed, kept): (Vec<_>, Vec<_>) = node.members().into_iter().partition(|m| m.name == name);
        if removed.is_empty() {
            return Err(Error::NotFound(format!("there is no replica named {name:?}")));
        }
        let voters: BTreeSet<u64> = kept.iter().filter(|m| m.voter).map(|m| m.node_id).collect();
        if voters.is_empty() {
            return Err(Error::Unsafe(format!("{name} is the last voter and cannot be removed")));
        }
        let reachable = kept.iter().filter(|m| m.voter && m.reachable == Some(true)).count();
        if reachable * 2 <= voters.len() && !force {
            return Err(Error::Unsafe(format!(
                "without {name}, only {reachable} of {} voters answer, which is no quorum; \
                 remove those that are down first, or use --force",
                voters.len()
            )));
        }
        let learners = removed.iter().filter(|m| !m.voter).map(|m| m.node_id).collect();
        let steps = vec![ChangeMembers::RemoveNodes(learners), ChangeMembers::ReplaceAllVoters(voters)];
        change(&node, ChangeMembers::Batch(steps)).await?;
        tracing::info!(replica = name, "replica removed from the Raft group");
        Ok(())
    })
    .await
}

/// Completes a change of voters whose leader failed between its two steps.
pub(crate) async fn finish_interrupted_change(node: &Arc<Node>) -> Result<(), Error> {
    let is_joint = |node: &Node| node.membership().get_joint_config().len() > 1;
    if !is_joint(node) || node.check_leader().is_err() {
        return Ok(());
    }
    exclusively(node, |node| async move {
        if is_joint(&node) {
            change(&node, ChangeMembers::AddVoterIds(BTreeSet::new())).await
        } else {
            Ok(())
        }
    })
    .await
}
