//! openraft's types as this crate configures them, and their conversion to and from our own messages.

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt;

use bytes::Bytes;
use openraft::EntryPayload;
use openraft::alias::{EntryOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use openraft::vote::leader_id_std::{CommittedLeaderId, LeaderId};

use crate::status::ClusterId;

#[allow(
    unreachable_pub,
    unused_qualifications,
    clippy::all,
    clippy::large_futures,
    clippy::allow_attributes_without_reason,
    reason = "generated code"
)]
pub(crate) mod pb {
    include!(concat!(env!("OUT_DIR"), "/bigfleet.raft.v1.rs"));
}

/// An encoded command of the state machine.
#[derive(Clone)]
pub(crate) struct Command(pub(crate) Bytes);

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// The state machine's output with its type erased, so that openraft is compiled once, in this crate.
pub(crate) type Output = Box<dyn Any + Send + Sync>;

openraft::declare_raft_types!(
    pub(crate) Types:
        D = Command,
        R = Option<Output>,
        Node = pb::Node,
        // openraft's default allows several leaders in one term.
        LeaderId = LeaderId<u64, u64>,
);

pub(crate) type Entry = EntryOf<Types>;
pub(crate) type LogId = openraft::LogId<CommittedLeaderId<u64>>;
pub(crate) type Vote = openraft::Vote<LeaderId<u64, u64>>;
pub(crate) type Membership = openraft::Membership<u64, pb::Node>;
pub(crate) type StoredMembership = StoredMembershipOf<Types>;
pub(crate) type SnapshotMeta = SnapshotMetaOf<Types>;
pub(crate) type RaftSnapshot = SnapshotOf<Types, Bytes>;
pub(crate) type Metrics = openraft::RaftMetrics<Types>;

/// A message lacks a part or contradicts itself.
#[derive(Debug, thiserror::Error)]
#[error("{0} is missing or invalid")]
pub(crate) struct Malformed(pub(crate) &'static str);

impl From<Malformed> for tonic::Status {
    fn from(error: Malformed) -> Self {
        Self::invalid_argument(error.to_string())
    }
}

impl From<ClusterId> for pb::ClusterId {
    fn from(id: ClusterId) -> Self {
        Self { lineage: id.lineage, generation: id.generation }
    }
}

impl From<pb::ClusterId> for ClusterId {
    fn from(id: pb::ClusterId) -> Self {
        Self { lineage: id.lineage, generation: id.generation }
    }
}

impl From<LogId> for pb::LogId {
    fn from(id: LogId) -> Self {
        Self { term: id.leader_id.term, index: id.index }
    }
}

impl From<pb::LogId> for LogId {
    fn from(id: pb::LogId) -> Self {
        Self::new_term_index(id.term, id.index)
    }
}

impl From<Vote> for pb::Vote {
    fn from(vote: Vote) -> Self {
        Self { term: vote.leader_id.term, node_id: vote.leader_id.voted_for, committed: vote.committed }
    }
}

impl From<pb::Vote> for Vote {
    fn from(vote: pb::Vote) -> Self {
        Self { committed: vote.committed, ..Self::new(vote.term, vote.node_id) }
    }
}

pub(crate) fn required_vote(vote: Option<pb::Vote>) -> Result<Vote, Malformed> {
    vote.map(Vote::from).ok_or(Malformed("the vote"))
}

impl From<&Membership> for pb::Membership {
    fn from(membership: &Membership) -> Self {
        let set = |ids: &BTreeSet<u64>| pb::VoterSet { node_ids: ids.iter().copied().collect() };
        Self {
            voters: membership.get_joint_config().iter().map(set).collect(),
            nodes: membership.nodes().map(|(id, node)| (*id, node.clone())).collect(),
        }
    }
}

fn checked_membership(membership: pb::Membership) -> Result<Membership, Malformed> {
    let voters = membership.voters.into_iter().map(|set| set.node_ids.into_iter().collect()).collect();
    Membership::new(voters, membership.nodes).map_err(|_| Malformed("the membership"))
}

impl From<&Entry> for pb::Entry {
    fn from(entry: &Entry) -> Self {
        let payload = match &entry.payload {
            EntryPayload::Blank => pb::entry::Payload::Blank(pb::Blank {}),
            EntryPayload::Normal(command) => pb::entry::Payload::Command(command.0.clone()),
            EntryPayload::Membership(membership) => pb::entry::Payload::Membership(membership.into()),
        };
        Self { id: Some(entry.log_id.into()), payload: Some(payload) }
    }
}

pub(crate) fn checked_entry(entry: pb::Entry) -> Result<Entry, Malformed> {
    let payload = match entry.payload.ok_or(Malformed("an entry's payload"))? {
        pb::entry::Payload::Blank(_) => EntryPayload::Blank,
        pb::entry::Payload::Command(command) => EntryPayload::Normal(Command(command)),
        pb::entry::Payload::Membership(membership) => {
            EntryPayload::Membership(checked_membership(membership)?)
        }
    };
    Ok(Entry { log_id: entry.id.ok_or(Malformed("an entry's id"))?.into(), payload })
}

impl From<&SnapshotMeta> for pb::SnapshotMeta {
    fn from(meta: &SnapshotMeta) -> Self {
        Self {
            last: meta.last_log_id.map(Into::into),
            membership_id: meta.last_membership.log_id().map(Into::into),
            membership: Some(meta.last_membership.membership().into()),
        }
    }
}

pub(crate) fn required_meta(meta: Option<pb::SnapshotMeta>) -> Result<SnapshotMeta, Malformed> {
    let meta = meta.ok_or(Malformed("the snapshot's metadata"))?;
    let membership = checked_membership(meta.membership.ok_or(Malformed("the membership"))?)?;
    Ok(SnapshotMeta {
        last_log_id: meta.last.map(Into::into),
        last_membership: StoredMembership::new(meta.membership_id.map(Into::into), membership),
    })
}

impl From<AppendResult<Types>> for pb::AppendResponse {
    fn from(result: AppendResult<Types>) -> Self {
        use pb::append_response::Result as Outcome;
        let result = match result {
            // openraft accepts all entries of a request or none.
            Ok(_) => Outcome::Success(pb::Blank {}),
            Err(AppendError::Conflict { .. }) => Outcome::Conflict(pb::Blank {}),
            Err(AppendError::HigherVote(vote)) => Outcome::HigherVote(vote.into()),
        };
        Self { result: Some(result) }
    }
}

/// What `response` means for `request`. The message does not repeat the request's log ids.
pub(crate) fn append_result(
    request: &AppendEntriesRequest<Types>,
    response: pb::AppendResponse,
) -> Result<AppendResult<Types>, Malformed> {
    use pb::append_response::Result as Outcome;
    Ok(match response.result.ok_or(Malformed("the result"))? {
        Outcome::Success(_) => Ok(request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)),
        Outcome::PartialSuccess(matched) => Ok(matched.last.map(Into::into)),
        Outcome::Conflict(_) => {
            let log_id = request.prev_log_id.ok_or(Malformed("the entry in conflict"))?;
            Err(AppendError::Conflict { log_id, hint: None })
        }
        Outcome::HigherVote(vote) => Err(AppendError::HigherVote(vote.into())),
    })
}
