//! Finds the other replicas, and creates or joins the group.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bigfleet_net::backoff::Backoff;
use bigfleet_net::listen::Addr;
use bigfleet_net::log_limit::LogLimit;
use futures::future::join_all;

use super::membership;
use crate::error::Fatal;
use crate::node::Node;
use crate::peers::Peer;
use crate::status::{ClusterId, Leadership};
use crate::store::random_id;

pub(crate) struct Discovery {
    pub(crate) node: Arc<Node>,
    pub(crate) join: Vec<Addr>,
    /// The number of voters with which this replica creates a group, if it may create one.
    pub(crate) bootstrap: Option<usize>,
}

impl Discovery {
    /// Returns only when a restore has replaced this replica's group.
    pub(crate) async fn run(self) -> Fatal {
        let (node, timers) = (&self.node, self.node.timers);
        let mut leadership = node.leadership.subscribe();
        let mut backoff = Backoff::new(timers.heartbeat() / 2, timers.election);
        let mut log_limit = LogLimit::every(timers.call() * 4);
        loop {
            leadership.mark_unchanged();
            let peers = self.survey().await;
            if let Some(fatal) = self.superseded(&peers) {
                return fatal;
            }
            if node.membership().voter_ids().count() > 1 {
                tokio::time::sleep_until(node.votes_from).await;
            }
            node.raft.runtime_config().elect(true);
            let joined = !self.must_join();
            let step = if joined { Ok(()) } else { self.enter(&peers).await };
            let finished =
                membership::finish_interrupted_change(node).await.map_err(|error| error.to_string());
            if let Err(reason) = step.and(finished)
                && log_limit.pass().is_some()
            {
                tracing::info!(reason, "waiting for the Raft group");
            }
            let pause = if joined && node.current_leadership() != Leadership::Unknown {
                backoff.reset();
                timers.election * 10
            } else {
                backoff.next_delay_os()
            };
            let _ = tokio::time::timeout(pause, leadership.changed()).await;
        }
    }

    /// The other replicas that answer at a join address or at a member's address.
    async fn survey(&self) -> Vec<Peer> {
        let node = &self.node;
        let resolve =
            |addr: &Addr| tokio::time::timeout(node.timers.call(), tokio::net::lookup_host(addr.to_string()));
        let resolved =
            join_all(self.join.iter().map(resolve)).await.into_iter().flatten().flatten().flatten();
        let mut addrs: BTreeSet<String> = resolved.map(|addr| addr.to_string()).collect();
        let membership = node.membership();
        addrs.extend(membership.nodes().filter(|(id, _)| **id != node.id).map(|(_, m)| m.raft_addr.clone()));
        let answers =
            join_all(addrs.iter().map(|addr| node.peers.describe(addr))).await.into_iter().flatten();
        let others = answers.filter(|peer| peer.node_id != node.id).map(|peer| (peer.node_id, peer));
        others.collect::<BTreeMap<_, _>>().into_values().collect()
    }

    /// Stale replicas must stop: two of them would be a quorum of the old group beside the restored one.
    fn superseded(&self, peers: &[Peer]) -> Option<Fatal> {
        let ours = self.node.log.cluster()?;
        let leaderless = self.node.current_leadership() == Leadership::Unknown;
        peers.iter().find_map(|peer| {
            let theirs = peer.cluster?;
            let replaced = if theirs.lineage == ours.lineage {
                theirs.generation > ours.generation
            } else {
                // An unrelated group counts only if it works and has a place for this replica's name.
                leaderless
                    && peer.leader_raft_addr.is_some()
                    && peer.member_names.contains(&self.node.record.name)
            };
            let peer = peer.node.name.clone();
            replaced.then(|| Fatal::Superseded { ours: ours.to_string(), theirs: theirs.to_string(), peer })
        })
    }

    /// A replica that an administrator removes while it runs does not add itself again.
    fn must_join(&self) -> bool {
        let node = &self.node;
        let awaits_promotion = || {
            node.current_leadership() != Leadership::Unknown && node.membership().get_node(&node.id).is_some()
        };
        !node.is_member() && (!node.has_joined.load(Ordering::Relaxed) || awaits_promotion())
    }

    /// One attempt to create or join the group. The error says what is missing.
    async fn enter(&self, peers: &[Peer]) -> Result<(), String> {
        let (node, ours) = (&self.node, self.node.log.cluster());
        if node.check_leader().is_ok() {
            let joined = membership::join(node, &node.record.name, &node.record.raft_addr).await;
            return joined.map_err(|error| error.to_string());
        }
        if ours.is_none() && peers.iter().all(|peer| peer.cluster.is_none()) {
            return self.create_group(peers).await;
        }
        // Of several groups the newest is the restored one; the others are about to stop.
        let candidates = peers.iter().filter(|peer| ours.is_none() || peer.cluster == ours);
        let best = candidates
            .max_by_key(|peer| (peer.cluster.map(|id| id.generation), peer.leader_raft_addr.is_some()));
        let leader = best.and_then(|peer| peer.leader_raft_addr.as_ref());
        let leader =
            leader.ok_or_else(|| format!("no leader is elected; {} other replicas answer", peers.len()))?;
        let joined = node.peers.join(leader, &node.record).await;
        joined.map_err(|status| {
            format!("cannot join through {leader}: {}", bigfleet_net::describe::status(&status))
        })
    }

    /// Creates the group once all expected replicas answer. A replica that lost its disk therefore never creates a
    /// second one: a peer either has data or does not answer.
    async fn create_group(&self, peers: &[Peer]) -> Result<(), String> {
        let node = &self.node;
        let expected = self.bootstrap.ok_or(
            "no group exists yet; it is created by the replica with --bootstrap, which with --join-addr is ordinal 0",
        )?;
        let mut names = BTreeSet::from([&node.record.name]);
        if let Some(twin) = peers.iter().find(|peer| !names.insert(&peer.node.name)) {
            return Err(format!("two replicas are named {}; give each its own --id", twin.node.name));
        }
        if names.len() < expected {
            return Err(format!("{} of the {expected} replicas of --bootstrap-expect answer", names.len()));
        }
        let others = peers.iter().take(expected - 1).map(|peer| (peer.node_id, peer.node.clone()));
        let voters: BTreeMap<_, _> = others.chain([(node.id, node.record.clone())]).collect();
        let cluster = ClusterId { lineage: random_id().map_err(|error| error.to_string())?, generation: 0 };
        node.log.set_cluster(cluster).await.map_err(|error| error.to_string())?;
        node.raft.initialize(voters).await.map_err(|error| format!("cannot create the group: {error}"))?;
        tracing::info!(%cluster, voters = expected, "created the Raft group");
        Ok(())
    }
}
