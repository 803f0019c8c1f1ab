//! Admits readers. A cluster's operator may read too, but only about its own cluster.

use std::sync::Arc;

use bigfleet_net::grpc::Connection;
use bigfleet_net::tls::Role;
use bigfleet_proto::scope::{Scope, Scoped};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tonic::{Request, Response, Status};

use super::InspectService;

/// The most concurrent calls, and separately the most followers.
pub(super) const READERS: usize = 16;
/// How many of those calls may be from clusters, so that they cannot keep the fleet's administrators out.
pub(super) const CLUSTER_READERS: usize = 4;

pub(super) fn admit(places: &Arc<Semaphore>) -> Result<OwnedSemaphorePermit, Status> {
    let busy = |_| {
        Status::resource_exhausted(format!(
            "the limit of {READERS} concurrent readers is reached; try again later"
        ))
    };
    places.clone().try_acquire_owned().map_err(busy)
}

/// A call that has been admitted.
pub(super) struct Reader<Q> {
    _place: OwnedSemaphorePermit,
    limit: Option<(Q, Scope, OwnedSemaphorePermit)>,
}

impl<Q: Scoped> Reader<Q> {
    pub(super) fn answer(self, mut response: Q::Response) -> Response<Q::Response> {
        if let Some((request, scope, _)) = &self.limit {
            request.redact(&mut response, scope);
        }
        Response::new(response)
    }
}

impl InspectService {
    /// Returns the request, limited to the caller's cluster if the caller is one.
    pub(super) async fn admit<Q: Scoped + Clone>(
        &self,
        request: Request<Q>,
    ) -> Result<(Q, Reader<Q>), Status> {
        let (_, extensions, mut request) = request.into_parts();
        let connection = extensions.get::<Connection>();
        let identity = connection.and_then(|connection| connection.peer.as_ref()?.0.as_ref().ok());
        let mut limit = None;
        if let Some(own) =
            identity.filter(|identity| identity.role == Role::Cluster).map(|identity| &identity.id)
        {
            let key = self.sources.keys.presented(connection, own);
            key.check().map_err(|replaced| Status::permission_denied(replaced.to_string()))?;
            if let Some(cluster) = request.cluster() {
                if !cluster.is_empty() && cluster != own {
                    return Err(Status::permission_denied(format!(
                        "cluster {own} can only ask about itself; use the --context of the cluster that runs the shard"
                    )));
                }
                cluster.clone_from(own);
            }
            let place = self.cluster_readers.clone().acquire_owned().await.map_err(|_| super::stopping())?;
            limit = Some((request.clone(), Scope([own.clone()].into()), place));
        }
        Ok((request, Reader { _place: admit(&self.readers)?, limit }))
    }
}
