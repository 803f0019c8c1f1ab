//! The gRPC service through which replicas find and join each other.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};

use bigfleet_net::tls::Access;
use bigfleet_net::tls::access::{REPLICAS, Rule};
use tonic::body::Body;
use tonic::codegen::{BoxFuture, Service, http};
use tonic::server::NamedService;
use tonic::{Request, Response, Status};

use super::membership;
use crate::error::Error;
use crate::node::Node;
use crate::wire::pb;
use crate::wire::pb::peer_server::{self, PeerServer};

struct Handler(Arc<Node>, Access);

#[tonic::async_trait]
impl peer_server::Peer for Handler {
    async fn describe(&self, _: Request<pb::DescribeRequest>) -> Result<Response<pb::Description>, Status> {
        if self.0.stopping.load(std::sync::atomic::Ordering::Relaxed) {
            return Err(Status::unavailable(self.0.stopped().to_string()));
        }
        Ok(Response::new(self.0.describe().into()))
    }

    async fn join(&self, request: Request<pb::JoinRequest>) -> Result<Response<pb::JoinResponse>, Status> {
        self.1.require_replica(request.extensions().get(), "Join", &request.get_ref().name)?;
        let request = request.into_inner();
        membership::join(&self.0, &request.name, &request.raft_addr).await.map_err(|error| match error {
            Error::NotLeader(_) => Status::failed_precondition(error.to_string()),
            Error::Invalid(message) => Status::invalid_argument(message),
            Error::Conflict(message) => Status::already_exists(message),
            _ => Status::unavailable(error.to_string()),
        })?;
        Ok(Response::new(pb::JoinResponse {}))
    }
}

/// The gRPC service `bigfleet.raft.v1.Peer`. Serve it at the address that the other replicas have in
/// [`crate::Config::join`], also while the replica is not ready.
#[derive(Clone)]
pub struct PeerService(PeerServer<Handler>);

impl PeerService {
    /// Who may call it under TLS.
    pub const ACCESS: Rule = (peer_server::SERVICE_NAME, &["Describe", "Join"], REPLICAS);

    pub(crate) fn new(node: Arc<Node>) -> Self {
        let access = Access::new("raft", node.peers.tls.as_ref());
        Self(PeerServer::new(Handler(node, access)))
    }
}

impl NamedService for PeerService {
    const NAME: &'static str = peer_server::SERVICE_NAME;
}

impl Service<http::Request<Body>> for PeerService {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = BoxFuture<Self::Response, Infallible>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Service::<http::Request<Body>>::poll_ready(&mut self.0, context)
    }

    fn call(&mut self, request: http::Request<Body>) -> Self::Future {
        self.0.call(request)
    }
}
