//! A replica that answers `ReportShard` as the test says.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_coordinator_client::{LEADER_ADDR_TRAILER, LEADER_ID_TRAILER};
use bigfleet_net::{grpc, listen};
use bigfleet_proto::v1alpha1::coordinator_server::{Coordinator, CoordinatorServer};
use bigfleet_proto::v1alpha1::{self as wire, ReportAck, ShardReport};
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::{Code, Request, Response, Status};

/// Long enough for a heavily loaded machine; never what decides a test.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Clone)]
pub(crate) enum Role {
    /// Accepts reports with this leader epoch.
    Leader(i64),
    /// Names this leader address.
    Follower(String),
    Failing(Code),
    /// Answers `acknowledged = false`.
    Superseding,
    /// Keeps requests open until it gets another role.
    Silent,
}

struct Service {
    role: watch::Sender<Role>,
    requests: watch::Sender<usize>,
}

pub(crate) struct Replica {
    pub(crate) address: SocketAddr,
    service: Arc<Service>,
    _stop: DropGuard,
}

impl Replica {
    pub(crate) async fn start(role: Role) -> Self {
        let service = Arc::new(Service { role: watch::Sender::new(role), requests: watch::Sender::new(0) });
        let server = grpc::Server::new(listen::bind("127.0.0.1:0").await.unwrap())
            .add_service(CoordinatorServer::from_arc(Arc::clone(&service)));
        let (address, stop) = (server.dial_addr(), CancellationToken::new());
        tokio::spawn(server.serve(stop.clone(), Duration::ZERO));
        Self { address, service, _stop: stop.drop_guard() }
    }

    pub(crate) fn set_role(&self, role: Role) {
        self.service.role.send_replace(role);
    }

    pub(crate) fn requests(&self) -> usize {
        *self.service.requests.borrow()
    }

    pub(crate) async fn wait_for_requests(&self, count: usize) {
        let mut requests = self.service.requests.subscribe();
        tokio::time::timeout(TIMEOUT, requests.wait_for(|seen| *seen >= count)).await.unwrap().unwrap();
    }
}

/// One macro for the whole `impl`, because `async_trait` cannot see methods that a macro inside it makes.
macro_rules! coordinator {
    ($($method:ident($request:ident) -> $response:ty;)*) => {
        #[tonic::async_trait]
        impl Coordinator for Service {
            type SnapshotSaveStream = futures::stream::Empty<Result<wire::SnapshotSaveChunk, Status>>;

            async fn report_shard(&self, _: Request<ShardReport>) -> Result<Response<ReportAck>, Status> {
                self.answer().await.map(Response::new)
            }

            $(async fn $method(&self, _: Request<wire::$request>) -> Result<Response<$response>, Status> {
                Err(Status::unimplemented("not scripted"))
            })*
        }
    };
}

coordinator! {
    assign_domain(AssignDomainRequest) -> wire::AssignDomainResponse;
    unassign_domain(UnassignDomainRequest) -> wire::UnassignDomainResponse;
    remove_shard(RemoveShardRequest) -> wire::RemoveShardResponse;
    list_shards(ListShardsRequest) -> wire::ListShardsResponse;
    list_domain_assignments(ListDomainAssignmentsRequest) -> wire::ListDomainAssignmentsResponse;
    list_quotas(ListQuotasRequest) -> wire::ListQuotasResponse;
    list_providers(ListProvidersRequest) -> wire::ListProvidersResponse;
    list_shard_reports(ListShardReportsRequest) -> wire::ListShardReportsResponse;
    join_raft_cluster(JoinRaftClusterRequest) -> wire::JoinRaftClusterResponse;
    snapshot_save(SnapshotSaveRequest) -> Self::SnapshotSaveStream;
}

impl Service {
    async fn answer(&self) -> Result<ReportAck, Status> {
        let mut roles = self.role.subscribe();
        let mut role = roles.borrow_and_update().clone();
        self.requests.send_modify(|requests| *requests += 1);
        loop {
            return match role {
                Role::Leader(epoch) => {
                    Ok(ReportAck { coordinator_term: epoch, acknowledged: true, ..ReportAck::default() })
                }
                Role::Follower(leader) => {
                    let mut status = Status::failed_precondition("coordinator: not leader");
                    status.metadata_mut().insert(LEADER_ID_TRAILER, "node-7".parse().unwrap());
                    status.metadata_mut().insert(LEADER_ADDR_TRAILER, leader.parse().unwrap());
                    Err(status)
                }
                Role::Failing(code) => Err(Status::new(code, "as scripted")),
                Role::Superseding => Ok(ReportAck::default()),
                Role::Silent => {
                    roles.changed().await.unwrap();
                    role = roles.borrow_and_update().clone();
                    continue;
                }
            };
        }
    }
}
