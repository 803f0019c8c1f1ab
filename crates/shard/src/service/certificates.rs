//! The `ClusterCertificates` service. A shard has no key of the CA, so it passes each call to the issuer.

use std::time::Duration;

use bigfleet_net::grpc::Connection;
use bigfleet_net::tls::{Access, Expect, Identity, Role, Tls};
use bigfleet_net::{channel, describe};
use bigfleet_proto::v1alpha1::cluster_certificates_client::ClusterCertificatesClient;
use bigfleet_proto::v1alpha1::cluster_certificates_server::{ClusterCertificates, ClusterCertificatesServer};
use bigfleet_proto::v1alpha1::{
    JoinClusterRequest, JoinClusterResponse, RenewCertificateRequest, RenewCertificateResponse,
};
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use crate::cluster_keys::ClusterKeys;
use crate::options::{Invalid, Options};

const TIMEOUT: Duration = Duration::from_secs(10);
/// A certificate has less than 1 KiB.
const REQUEST_BYTES: usize = 16 << 10;

pub(super) struct Service {
    access: Access,
    keys: ClusterKeys,
    issuer: Option<ClusterCertificatesClient<Channel>>,
}

/// The channel to the issuer, if the shard has one.
pub(super) fn issuer(options: &Options) -> Result<Option<Channel>, Invalid> {
    let connect = |(addr, tls): (&String, &Tls)| {
        // The issuer has the CA, and so every right.
        let issuer = Expect::Identity(Identity { role: Role::Admin, id: String::new() });
        let channel = channel::connect_lazy(addr, &channel::Options::with_tls(Some(tls.expecting(issuer))));
        channel.map_err(|_| Invalid {
            flag: "certificate-issuer-addr",
            found: format!("{addr:?}"),
            problem: "write host:port",
        })
    };
    options.certificate_issuer_addr.as_ref().zip(options.tls.as_ref()).map(connect).transpose()
}

pub(super) fn server(
    access: Access,
    keys: ClusterKeys,
    issuer: Option<Channel>,
) -> ClusterCertificatesServer<Service> {
    let service = Service { access, keys, issuer: issuer.map(ClusterCertificatesClient::new) };
    ClusterCertificatesServer::new(service).max_decoding_message_size(REQUEST_BYTES)
}

#[tonic::async_trait]
impl ClusterCertificates for Service {
    async fn renew_certificate(
        &self,
        request: Request<RenewCertificateRequest>,
    ) -> Result<Response<RenewCertificateResponse>, Status> {
        let (_, extensions, request) = request.into_parts();
        self.access.require_own(extensions.get(), "RenewCertificate", Role::Cluster, &request.cluster_id)?;
        let key = self.keys.presented(extensions.get(), &request.cluster_id);
        if let Err(replaced) = key.check() {
            self.access.note_replaced_key(extensions.get(), "RenewCertificate");
            return Err(Status::failed_precondition(replaced.to_string()));
        }
        key.record_if_first().await;
        relay(self.issuer()?.renew_certificate(request)).await
    }

    async fn join_cluster(
        &self,
        request: Request<JoinClusterRequest>,
    ) -> Result<Response<JoinClusterResponse>, Status> {
        let (_, extensions, mut request) = request.into_parts();
        self.access.require_own(extensions.get(), "JoinCluster", Role::Join, &request.cluster_id)?;
        // Only the connection proves that the caller has the token's key.
        let token = extensions.get::<Connection>().and_then(|connection| connection.certificate.as_deref());
        request.token_certificate = token.unwrap_or_default().to_vec().into();
        relay(self.issuer()?.join_cluster(request)).await
    }
}

impl Service {
    fn issuer(&self) -> Result<ClusterCertificatesClient<Channel>, Status> {
        self.issuer.clone().ok_or_else(|| {
            Status::failed_precondition(
                "the shard has no --certificate-issuer-addr; the chart bigfleet-stack sets it if certs.enabled is true",
            )
        })
    }
}

async fn relay<T>(call: impl Future<Output = Result<Response<T>, Status>>) -> Result<Response<T>, Status> {
    let problem = match tokio::time::timeout(TIMEOUT, call).await {
        Ok(Ok(response)) => return Ok(Response::new(response.into_inner())),
        Ok(Err(refusal)) if refusal.code() == Code::FailedPrecondition => {
            return Err(Status::failed_precondition(refusal.message()));
        }
        Ok(Err(status)) => describe::status(&status),
        Err(_) => format!("no answer within {}", describe::duration(TIMEOUT)),
    };
    Err(Status::unavailable(format!(
        "the shard cannot reach the issuer; check the pod bigfleet-certs beside it: {problem}"
    )))
}
