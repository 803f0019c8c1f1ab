//! openraft's network: the calls that this replica makes.

use std::future::Future;
use std::sync::Arc;

use bytes::Bytes;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use openraft::{RaftNetworkFactory, RaftNetworkV2};
use tonic::transport::Channel;
use tonic::{Response, Status};

use crate::peers::{Peers, within};
use crate::settings::Timers;
use crate::store::log::Log;
use crate::wire::pb::raft_client::RaftClient;
use crate::wire::{RaftSnapshot, Types, Vote, append_result, pb, required_vote};

const CHUNK_BYTES: usize = 1024 * 1024;

#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) node_id: u64,
    pub(crate) raft_addr: String,
    pub(crate) timers: Timers,
    pub(crate) log: Log,
    pub(crate) peers: Arc<Peers>,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Client;

    async fn new_client(&mut self, target: u64, node: &pb::Node) -> Client {
        Client { network: self.clone(), target, node: node.clone() }
    }
}

/// Calls to one member.
pub(crate) struct Client {
    network: Network,
    target: u64,
    node: pb::Node,
}

fn unreachable(status: Status) -> Unreachable<Types> {
    Unreachable::from_string(status.message())
}

impl Client {
    fn prepare(&self) -> Result<(RaftClient<Channel>, Option<pb::Header>), Status> {
        let Network { node_id, raft_addr, log, peers, .. } = &self.network;
        let header = pb::Header {
            cluster: log.cluster().map(Into::into),
            sender: *node_id,
            sender_raft_addr: raft_addr.clone(),
            target: self.target,
        };
        Ok((RaftClient::new(peers.channel(&peers.address(self.target, &self.node))?), Some(header)))
    }

    async fn append(&self, rpc: AppendEntriesRequest<Types>) -> Result<AppendResult<Types>, Status> {
        let (mut client, header) = self.prepare()?;
        let request = pb::AppendRequest {
            header,
            vote: Some(rpc.vote.into()),
            previous: rpc.prev_log_id.map(Into::into),
            entries: rpc.entries.iter().map(Into::into).collect(),
            committed: rpc.leader_commit.map(Into::into),
        };
        let response = self.detached(async move { client.append(request).await }).await?;
        Ok(append_result(&rpc, response)?)
    }

    /// Makes a call with our own time limit, in a task of its own. A heartbeat that openraft stops waiting for must
    /// still reach the follower and prevent an election.
    async fn detached<T: Send + 'static>(
        &self,
        call: impl Future<Output = Result<Response<T>, Status>> + Send + 'static,
    ) -> Result<T, Status> {
        let task = tokio::spawn(within(self.network.timers.call(), call));
        task.await.map_err(|error| Status::cancelled(error.to_string()))?
    }

    async fn ask_vote(&self, rpc: VoteRequest<Types>, pre_vote: bool) -> Result<VoteResponse<Types>, Status> {
        let (mut client, header) = self.prepare()?;
        let request = pb::VoteRequest {
            header,
            vote: Some(rpc.vote.into()),
            last: rpc.last_log_id.map(Into::into),
            pre_vote,
            leadership_transfer: rpc.leadership_transfer_from.is_some(),
        };
        let answer = within(self.network.timers.call(), client.vote(request)).await?;
        Ok(VoteResponse::new(required_vote(answer.vote)?, answer.last.map(Into::into), answer.granted))
    }

    async fn send_snapshot(&self, vote: Vote, snapshot: RaftSnapshot) -> Result<Vote, Status> {
        let (mut client, header) = self.prepare()?;
        let state = snapshot.snapshot;
        let mut chunks = vec![pb::SnapshotChunk {
            header,
            vote: Some(vote.into()),
            meta: Some((&snapshot.meta).into()),
            size: state.len() as u64,
            crc32: crc32fast::hash(&state),
            data: Bytes::new(),
        }];
        let chunk = |part| pb::SnapshotChunk { data: state.slice_ref(part), ..Default::default() };
        chunks.extend(state.chunks(CHUNK_BYTES).map(chunk));
        let call = client.install_snapshot(futures::stream::iter(chunks));
        Ok(required_vote(within(self.network.timers.transfer(), call).await?.vote)?)
    }
}

impl RaftNetworkV2<Types> for Client {
    type SnapshotData = Bytes;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        Ok(self.append(rpc).await.map_err(unreachable)?)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.ask_vote(rpc, false).await.map_err(unreachable)?)
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.ask_vote(rpc, true).await.map_err(unreachable)?)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = self.send_snapshot(vote, snapshot) => Ok(SnapshotResponse::new(sent.map_err(unreachable)?)),
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let (mut client, header) = self.prepare().map_err(unreachable)?;
        let request = pb::TransferLeaderRequest {
            header,
            vote: Some((*rpc.from_leader()).into()),
            successor: *rpc.to_node_id(),
            last: rpc.last_log_id().map(|id| (*id).into()),
        };
        self.detached(async move { client.transfer_leader(request).await }).await.map_err(unreachable)?;
        Ok(Ok(()))
    }
}
