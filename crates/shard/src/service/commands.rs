//! The `ShardAdmin` service.

use bigfleet_proto::v1alpha1::shard_admin_server::ShardAdmin;
use bigfleet_proto::v1alpha1::{
    ForgetProviderRequest, ForgetProviderResponse, ReleaseClusterRequest, ReleaseClusterResponse,
};
use tokio::sync::mpsc;
use tonic::{Request, Response, Status};

use crate::control::ReleaseError;
use crate::session::{Message, ask};

pub(super) struct AdminService(pub(super) mpsc::Sender<Message>);

#[tonic::async_trait]
impl ShardAdmin for AdminService {
    async fn release_cluster(
        &self,
        request: Request<ReleaseClusterRequest>,
    ) -> Result<Response<ReleaseClusterResponse>, Status> {
        let request = request.into_inner();
        respond(ask(&self.0, move |core, now| core.release_cluster(now, &request)).await)
    }

    async fn forget_provider(
        &self,
        request: Request<ForgetProviderRequest>,
    ) -> Result<Response<ForgetProviderResponse>, Status> {
        let request = request.into_inner();
        respond(ask(&self.0, move |core, _| core.forget_provider(&request)).await)
    }
}

fn respond<T>(answer: Option<Result<T, ReleaseError>>) -> Result<Response<T>, Status> {
    let answer = answer.ok_or_else(|| Status::unavailable("the shard is stopping"))?;
    answer.map(Response::new).map_err(|error| match error {
        ReleaseError::NotReady => Status::unavailable(error.to_string()),
        ReleaseError::Unknown(_) | ReleaseError::UnknownProvider(_) => Status::not_found(error.to_string()),
        ReleaseError::Connected(_) | ReleaseError::Unverified(_) => {
            Status::failed_precondition(error.to_string())
        }
    })
}
