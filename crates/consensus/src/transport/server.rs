//! The Raft calls that this replica answers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use openraft::raft::{AppendEntriesRequest, AppendError, TransferLeaderRequest, VoteRequest};
use tonic::{Request, Response, Status, Streaming};

use crate::node::Node;
use crate::status::ClusterId;
use crate::wire::{Malformed, RaftSnapshot, Vote, checked_entry, pb, required_meta, required_vote};

const MAX_SNAPSHOT_BYTES: u64 = 1 << 30;

pub(crate) struct RaftService(pub(crate) Arc<Node>);

fn stopped(error: impl ToString) -> Status {
    Status::unavailable(error.to_string())
}

/// Returns `followed` if that is the leader who told `candidate` to take over. A term has one leader, and its successor
/// campaigns for the next term. A delayed request from an earlier term must not end the lease of the current leader.
fn handed_over(followed: Vote, candidate: Vote) -> Option<Vote> {
    (followed.leader_id.term.checked_add(1) == Some(candidate.leader_id.term)).then_some(followed)
}

impl RaftService {
    /// Refuses a call that is meant for another replica or comes from another group. A replica with an empty log
    /// accepts any group that knows its random node id.
    fn check(&self, header: Option<pb::Header>) -> Result<ClusterId, Status> {
        let header = header.ok_or(Malformed("the header"))?;
        let theirs = ClusterId::from(header.cluster.ok_or(Malformed("the cluster id"))?);
        let problem = match self.0.log.cluster() {
            Some(ours) if ours != theirs => format!("this replica is in cluster {ours}, not {theirs}"),
            _ if header.target != self.0.id => "this address belongs to another replica".to_owned(),
            _ => {
                self.0.peers.learn(header.sender, &header.sender_raft_addr);
                return Ok(theirs);
            }
        };
        self.0.health.rejected_calls.fetch_add(1, Ordering::Relaxed);
        Err(Status::permission_denied(problem))
    }

    /// As [`Self::check`], for a call that writes to the log.
    async fn check_and_adopt(&self, header: Option<pb::Header>) -> Result<(), Status> {
        self.0.log.set_cluster(self.check(header)?).await.map_err(stopped)
    }
}

#[tonic::async_trait]
impl pb::raft_server::Raft for RaftService {
    async fn append(
        &self,
        request: Request<pb::AppendRequest>,
    ) -> Result<Response<pb::AppendResponse>, Status> {
        let request = request.into_inner();
        let rpc = AppendEntriesRequest {
            vote: required_vote(request.vote)?,
            prev_log_id: request.previous.map(Into::into),
            entries: request.entries.into_iter().map(checked_entry).collect::<Result<_, _>>()?,
            leader_commit: request.committed.map(Into::into),
        };
        self.check_and_adopt(request.header).await?;
        let response = self.0.raft.append_entries(rpc).await.map_err(stopped)?;
        if !matches!(response, Err(AppendError::HigherVote(_))) {
            self.0.record_leader_contact();
        }
        Ok(Response::new(response.into()))
    }

    async fn vote(&self, request: Request<pb::VoteRequest>) -> Result<Response<pb::VoteResponse>, Status> {
        let request = request.into_inner();
        self.check(request.header)?;
        if !request.leadership_transfer && tokio::time::Instant::now() < self.0.votes_from {
            return Err(Status::unavailable("this replica has just restarted and cannot vote yet"));
        }
        let (vote, followed) = (required_vote(request.vote)?, self.0.with_metrics(|metrics| metrics.vote));
        let rpc = VoteRequest {
            vote,
            last_log_id: request.last.map(Into::into),
            leadership_transfer_from: request
                .leadership_transfer
                .then(|| handed_over(followed, vote))
                .flatten(),
        };
        let answer =
            if request.pre_vote { self.0.raft.pre_vote(rpc).await } else { self.0.raft.vote(rpc).await };
        let answer = answer.map_err(stopped)?;
        Ok(Response::new(pb::VoteResponse {
            vote: Some(answer.vote.into()),
            granted: answer.vote_granted,
            last: answer.last_log_id.map(Into::into),
        }))
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<pb::SnapshotChunk>>,
    ) -> Result<Response<pb::InstallSnapshotResponse>, Status> {
        let mut chunks = request.into_inner();
        let first = chunks.message().await?.ok_or(Malformed("the first chunk"))?;
        let (vote, meta) = (required_vote(first.vote)?, required_meta(first.meta)?);
        self.check_and_adopt(first.header).await?;
        let mut state = Vec::new();
        while let Some(chunk) = chunks.message().await? {
            state.extend_from_slice(&chunk.data);
            if state.len() as u64 > first.size.min(MAX_SNAPSHOT_BYTES) {
                return Err(Status::resource_exhausted(
                    "the snapshot exceeds its announced size or the 1 GiB limit",
                ));
            }
        }
        if state.len() as u64 != first.size || crc32fast::hash(&state) != first.crc32 {
            return Err(Status::data_loss("the snapshot's size or checksum does not match"));
        }
        let snapshot = RaftSnapshot { meta, snapshot: state.into() };
        let answer = self.0.raft.install_full_snapshot(vote, snapshot).await.map_err(stopped)?;
        Ok(Response::new(pb::InstallSnapshotResponse { vote: Some(answer.vote.into()) }))
    }

    async fn transfer_leader(
        &self,
        request: Request<pb::TransferLeaderRequest>,
    ) -> Result<Response<pb::TransferLeaderResponse>, Status> {
        let request = request.into_inner();
        self.check(request.header)?;
        let (vote, last) = (required_vote(request.vote)?, request.last.map(Into::into));
        let handled =
            self.0.raft.handle_transfer_leader(TransferLeaderRequest::new(vote, request.successor, last));
        handled.await.map_err(stopped)?.map_err(|error| Status::aborted(error.to_string()))?;
        Ok(Response::new(pb::TransferLeaderResponse {}))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_transfer_from_the_current_term_ends_the_lease() {
        let followed = Vote::new_committed(5, 1);
        assert_eq!(handed_over(followed, Vote::new(6, 2)), Some(followed));
        assert_eq!(handed_over(followed, Vote::new(5, 2)), None);
        assert_eq!(handed_over(followed, Vote::new(7, 2)), None);
    }
}
