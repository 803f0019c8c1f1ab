//! The service `Coordinator`, which the Go implementation has too.

use std::sync::Arc;

use bigfleet_net::log_limit::LogLimit;
use bigfleet_net::tls::{Access, Role};
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_proto::v1alpha1::coordinator_server::Coordinator;
use bigfleet_proto::v1alpha1::snapshot_save_chunk::Payload;
use futures::StreamExt as _;
use parking_lot::Mutex;
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status};

use super::report;
use crate::node::Node;
use crate::state::{Command, command};
use crate::status;

const CHUNK_BYTES: usize = 1 << 20;

type Reply<T> = Result<Response<T>, Status>;

#[derive(Debug)]
pub(super) struct Service {
    node: Arc<Node>,
    access: Access,
    refusals: Mutex<LogLimit>,
}

impl Service {
    pub(super) fn new(node: Arc<Node>, access: Access) -> Self {
        Self { node, access, refusals: Mutex::default() }
    }
}

#[tonic::async_trait]
impl Coordinator for Service {
    async fn report_shard(&self, request: Request<pb::ShardReport>) -> Reply<pb::ReportAck> {
        self.access.require_own(
            request.extensions().get(),
            "ReportShard",
            Role::Shard,
            &request.get_ref().shard_id,
        )?;
        report::handle(&self.node, &self.refusals, request.into_inner()).await.map(Response::new)
    }

    async fn assign_domain(
        &self,
        request: Request<pb::AssignDomainRequest>,
    ) -> Reply<pb::AssignDomainResponse> {
        let pb::AssignDomainRequest { topology_key: key, topology_value: value, shard_id: shard } =
            request.into_inner();
        let domains = vec![pb::TopologyDomain { key, value }];
        self.node
            .write(Command::AssignDomains(command::AssignDomains { shard, domains, force: false }))
            .await?;
        Ok(Response::new(pb::AssignDomainResponse {}))
    }

    async fn unassign_domain(
        &self,
        request: Request<pb::UnassignDomainRequest>,
    ) -> Reply<pb::UnassignDomainResponse> {
        let pb::UnassignDomainRequest { topology_key: key, topology_value: value } = request.into_inner();
        let domains = vec![pb::TopologyDomain { key, value }];
        self.node.write(Command::UnassignDomains(command::UnassignDomains { domains, force: false })).await?;
        Ok(Response::new(pb::UnassignDomainResponse {}))
    }

    async fn remove_shard(&self, request: Request<pb::RemoveShardRequest>) -> Reply<pb::RemoveShardResponse> {
        self.node
            .write(Command::RemoveShard(command::RemoveShard { shard: request.into_inner().shard_id }))
            .await?;
        Ok(Response::new(pb::RemoveShardResponse {}))
    }

    async fn list_shards(&self, _: Request<pb::ListShardsRequest>) -> Reply<pb::ListShardsResponse> {
        let shards = self.node.lead(|leader, state, now| leader.shards(state, now))?;
        let shards = shards.into_iter().map(|shard| pb::ShardRegistryEntry {
            shard_id: shard.shard_id,
            address: shard.address,
            registered_at_unix_ns: shard.registered_at_unix_ns,
            last_heartbeat_unix_ns: shard.last_heartbeat_unix_ns,
        });
        Ok(Response::new(pb::ListShardsResponse { shards: shards.collect() }))
    }

    async fn list_domain_assignments(
        &self,
        _: Request<pb::ListDomainAssignmentsRequest>,
    ) -> Reply<pb::ListDomainAssignmentsResponse> {
        let assignments = self.node.read(|state| state.assignments().collect())?;
        Ok(Response::new(pb::ListDomainAssignmentsResponse { assignments }))
    }

    async fn list_quotas(&self, _: Request<pb::ListQuotasRequest>) -> Reply<pb::ListQuotasResponse> {
        Ok(Response::new(pb::ListQuotasResponse {
            allocations: self.node.read(|state| state.quotas().collect())?,
        }))
    }

    async fn list_providers(&self, _: Request<pb::ListProvidersRequest>) -> Reply<pb::ListProvidersResponse> {
        let providers = self.node.lead(|leader, state, now| leader.providers(state, now))?;
        let providers = providers.into_iter().filter_map(|entry| entry.provider).collect();
        Ok(Response::new(pb::ListProvidersResponse { providers }))
    }

    async fn list_shard_reports(
        &self,
        request: Request<pb::ListShardReportsRequest>,
    ) -> Reply<pb::ListShardReportsResponse> {
        let reports =
            self.node.lead(|leader, state, _| leader.reports(state, &request.get_ref().shard_id))?;
        Ok(Response::new(pb::ListShardReportsResponse { reports }))
    }

    async fn join_raft_cluster(
        &self,
        request: Request<pb::JoinRaftClusterRequest>,
    ) -> Reply<pb::JoinRaftClusterResponse> {
        let pb::JoinRaftClusterRequest { node_id, raft_address } = request.get_ref();
        self.access.require_replica(request.extensions().get(), "JoinRaftCluster", node_id)?;
        self.node.check_leader()?;
        self.node.replica.join(node_id, raft_address).await.map_err(status::failed)?;
        Ok(Response::new(pb::JoinRaftClusterResponse {}))
    }

    type SnapshotSaveStream = BoxStream<pb::SnapshotSaveChunk>;

    async fn snapshot_save(&self, _: Request<pb::SnapshotSaveRequest>) -> Reply<Self::SnapshotSaveStream> {
        let (meta_json, state) = self.node.backup().await?.into_parts();
        let data = state.chunks(CHUNK_BYTES).map(|chunk| Payload::Data(state.slice_ref(chunk)));
        let payloads: Vec<Payload> = std::iter::once(Payload::MetaJson(meta_json)).chain(data).collect();
        let chunks = futures::stream::iter(payloads)
            .map(|payload| Ok(pb::SnapshotSaveChunk { payload: Some(payload) }));
        Ok(Response::new(chunks.boxed()))
    }
}
