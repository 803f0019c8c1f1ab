//! A running Raft node: leadership, status and writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::errors::{ClientWriteError, ForwardReason, RaftError};
use openraft::{Instant as _, LogIdOptionExt as _, ServerState};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::config::MAX_COMMAND_BYTES;
use crate::error::{Error, NotLeader};
use crate::health::Health;
use crate::peers::{Peer, Peers};
use crate::settings::Timers;
use crate::status::{Leader, Leadership, Member, Snapshot, Status};
use crate::store::log::Log;
use crate::store::state::State;
use crate::wire::{Command, Metrics, Output, StoredMembership, Types, pb};

/// The pause before a write is tried again on a leader whose lease has lapsed.
const LEASE_RETRY: Duration = Duration::from_millis(10);

pub(crate) struct Node {
    pub(crate) id: u64,
    /// What the membership should say about this replica.
    pub(crate) record: pb::Node,
    pub(crate) timers: Timers,
    pub(crate) raft: openraft::Raft<Types, State>,
    pub(crate) log: Log,
    pub(crate) peers: Arc<Peers>,
    pub(crate) health: Arc<Health>,
    pub(crate) runtime: Handle,
    /// A restarted replica has forgotten the lease that it granted, so it does not vote until that has run out.
    pub(crate) votes_from: Instant,
    pub(crate) leader_contact: Mutex<Option<Instant>>,
    /// Whether [`Self::is_member`] has been true since start-up.
    pub(crate) has_joined: AtomicBool,
    pub(crate) stopping: AtomicBool,
    pub(crate) leadership: watch::Sender<Leadership>,
    /// Held during a membership change, because two changes at once could interleave.
    pub(crate) changing_members: tokio::sync::Mutex<()>,
}

pub(crate) fn members(membership: &StoredMembership) -> Vec<Member> {
    let member = |(id, node): (&u64, &pb::Node)| Member {
        node_id: *id,
        name: node.name.clone(),
        raft_addr: node.raft_addr.clone(),
        grpc_addr: node.grpc_addr.clone(),
        voter: membership.voter_ids().any(|voter| voter == *id),
        reachable: None,
        matched_index: None,
    };
    let mut members: Vec<_> = membership.nodes().map(member).collect();
    members.sort_by(|a, b| a.name.cmp(&b.name));
    members
}

impl Node {
    /// `read` must not block: Raft waits for it.
    pub(crate) fn with_metrics<T>(&self, read: impl FnOnce(&Metrics) -> T) -> T {
        read(&self.raft.metrics().borrow_watched())
    }

    pub(crate) fn membership(&self) -> Arc<StoredMembership> {
        self.with_metrics(|metrics| metrics.membership_config.clone())
    }

    pub(crate) fn record_leader_contact(&self) {
        *self.leader_contact.lock() = Some(Instant::now());
    }

    /// Who leads at this instant.
    pub(crate) fn current_leadership(&self) -> Leadership {
        if self.stopping.load(Ordering::Relaxed) {
            return Leadership::Unknown;
        }
        self.with_metrics(|metrics| {
            if metrics.state == ServerState::Leader {
                let term = metrics.current_term;
                let caught_up = metrics.last_applied.is_some_and(|applied| applied.leader_id.term == term);
                let leased = metrics.membership_config.voter_ids().eq([self.id])
                    || metrics.last_quorum_acked.is_some_and(|acked| acked.elapsed() < self.timers.lease());
                return if caught_up && leased { Leadership::Leading { term } } else { Leadership::Unknown };
            }
            let heard = self.leader_contact.lock().is_some_and(|at| at.elapsed() < self.timers.silence());
            let leader = metrics.current_leader.filter(|id| heard && *id != self.id);
            leader.and_then(|id| metrics.membership_config.get_node(&id)).map_or(
                Leadership::Unknown,
                |node| {
                    Leadership::Following(Leader {
                        name: node.name.clone(),
                        grpc_addr: node.grpc_addr.clone(),
                    })
                },
            )
        })
    }

    pub(crate) fn check_leader(&self) -> Result<u64, NotLeader> {
        match self.current_leadership() {
            Leadership::Leading { term } => Ok(term),
            Leadership::Following(leader) => Err(NotLeader { leader: Some(leader) }),
            Leadership::Unknown => Err(NotLeader { leader: None }),
        }
    }

    /// Whether a working group has this replica as a voter at its present addresses.
    pub(crate) fn is_member(&self) -> bool {
        let membership = self.membership();
        self.current_leadership() != Leadership::Unknown
            && membership.get_node(&self.id) == Some(&self.record)
            && membership.voter_ids().any(|id| id == self.id)
    }

    /// The members by name; on the leader, with their progress.
    pub(crate) fn members(&self) -> Vec<Member> {
        self.with_metrics(|metrics| {
            let mut members = members(&metrics.membership_config);
            if let (Some(heartbeats), Some(matched)) = (&metrics.heartbeat, &metrics.replication) {
                for member in &mut members {
                    let acked = heartbeats.get(&member.node_id).copied().flatten();
                    let answers = acked.is_some_and(|at| at.elapsed() < self.timers.silence());
                    member.reachable = Some(answers || member.node_id == self.id);
                    member.matched_index = matched.get(&member.node_id).and_then(|id| id.index());
                }
            }
            members
        })
    }

    pub(crate) fn status(&self) -> Status {
        let (leadership, members, cluster_id) =
            (self.current_leadership(), self.members(), self.log.cluster());
        self.with_metrics(|metrics| Status {
            name: self.record.name.clone(),
            cluster_id,
            leadership,
            term: metrics.current_term,
            members,
            last_log_index: metrics.last_log_index.unwrap_or(0),
            applied_index: metrics.last_applied.index().unwrap_or(0),
            snapshot_index: metrics.snapshot.index().unwrap_or(0),
            purged_index: metrics.purged.index().unwrap_or(0),
            leader_changes: self.health.leader_changes.load(Ordering::Relaxed),
            rejected_calls: self.health.rejected_calls.load(Ordering::Relaxed),
            fsyncs: *self.health.fsyncs.lock(),
            snapshots: *self.health.snapshots.lock(),
        })
    }

    pub(crate) fn describe(&self) -> Peer {
        let membership = self.membership();
        let leader_raft_addr = match self.current_leadership() {
            Leadership::Leading { .. } => Some(self.record.raft_addr.clone()),
            Leadership::Following(_) => self
                .with_metrics(|metrics| metrics.current_leader)
                .and_then(|id| Some(self.peers.address(id, membership.get_node(&id)?))),
            Leadership::Unknown => None,
        };
        Peer {
            node_id: self.id,
            node: self.record.clone(),
            cluster: self.log.cluster(),
            leader_raft_addr,
            member_names: membership.nodes().map(|(_, node)| node.name.clone()).collect(),
        }
    }

    pub(crate) fn stopped(&self) -> Error {
        let reason = self.health.failure().map(|fatal| format!(": {fatal}")).unwrap_or_default();
        Error::Unavailable(format!("replica {} has stopped{reason}", self.record.name))
    }

    pub(crate) fn write_error(&self, error: RaftError<Types, ClientWriteError<Types>>) -> Error {
        match error {
            RaftError::APIError(
                ClientWriteError::ForwardToLeader(_) | ClientWriteError::LogEntryDiscarded(_),
            ) => self.check_leader().err().unwrap_or(NotLeader { leader: None }).into(),
            RaftError::APIError(_) => Error::Unavailable("another membership change is in progress".into()),
            RaftError::Fatal(_) => self.stopped(),
        }
    }

    pub(crate) async fn propose(&self, command: Bytes) -> Result<Option<Output>, Error> {
        if command.len() > MAX_COMMAND_BYTES {
            let size = command.len();
            return Err(Error::Invalid(format!(
                "a command of {size} bytes exceeds {MAX_COMMAND_BYTES}; split it"
            )));
        }
        let give_up = Instant::now() + self.timers.election;
        loop {
            match self.raft.client_write(Command(command.clone())).await {
                Ok(written) => return Ok(written.data),
                // The command did not reach the log, and the next heartbeat usually renews the lease.
                Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward)))
                    if forward.reason == ForwardReason::LeaseExpired && Instant::now() < give_up =>
                {
                    tokio::time::sleep(LEASE_RETRY).await;
                }
                Err(error) => return Err(self.write_error(error)),
            }
        }
    }

    pub(crate) async fn snapshot(&self) -> Result<Snapshot, Error> {
        self.check_leader()?;
        let captured = self.raft.with_state_machine(|state| Box::pin(state.capture())).await;
        let captured = captured.ok().and_then(Result::ok).ok_or_else(|| self.stopped())?;
        let (last, cluster_id) =
            captured.meta.last_log_id.zip(self.log.cluster()).ok_or_else(|| self.stopped())?;
        Ok(Snapshot {
            cluster_id,
            index: last.index,
            term: last.leader_id.term,
            members: members(&captured.meta.last_membership),
            state: captured.snapshot,
        })
    }

    /// Hands leadership to the most up-to-date voter, which spares the group an election timeout.
    pub(crate) async fn transfer_leadership(&self) {
        let candidates = self.members().into_iter();
        let candidates = candidates.filter(|m| m.voter && m.reachable == Some(true) && m.node_id != self.id);
        let Some(successor) = candidates.max_by_key(|member| member.matched_index) else { return };
        if self.raft.trigger().transfer_leader(successor.node_id).await.is_ok() {
            let replaced = |metrics: &Metrics| metrics.current_leader.is_some_and(|id| id != self.id);
            if self.raft.wait(Some(self.timers.call())).metrics(replaced, "transfer").await.is_err() {
                tracing::warn!(
                    successor = successor.name,
                    "leadership transfer timed out; the other replicas will hold an election"
                );
            }
        }
    }
}
