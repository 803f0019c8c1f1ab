//! The server of `bigfleet certs keep --listen`, which renews the certificates of added clusters for the shards.

use std::time::{Duration, SystemTime};

use anyhow::Result;
use bigfleet_net::grpc;
use bigfleet_net::listen::Listener;
use bigfleet_net::tls::access::Rule;
use bigfleet_net::tls::issue::Authority;
use bigfleet_net::tls::{Identity, Role, Tls};
use bigfleet_proto::v1alpha1::cluster_certificates_server::{ClusterCertificates, ClusterCertificatesServer};
use bigfleet_proto::v1alpha1::{RenewCertificateRequest, RenewCertificateResponse};
use k8s_openapi::api::core::v1::Secret;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Request, Response, Status};

use super::secrets;

const ACCESS: &[Rule] = &[("bigfleet.v1alpha1.ClusterCertificates", &["RenewCertificate"], &[Role::Shard])];
/// The validity of the server's own certificate, which never leaves this process.
const OWN_LIFETIME: Duration = Duration::from_hours(30 * 24);

/// A running server for one CA. Dropping it closes the port.
pub(super) struct Issuer {
    ca: String,
    tls: Tls,
    serving: AbortOnDropHandle<()>,
    _files: tempfile::TempDir,
}

impl Issuer {
    /// `kept` are the identities whose certificates are in this cluster's Secrets.
    pub(super) fn start(listener: Listener, ca: &Secret, kept: Vec<Identity>) -> Result<Self> {
        let (authority, files) = (secrets::authority(ca)?, secrets::scratch()?);
        let own = Identity { role: Role::Admin, id: String::new() };
        let tls = Tls::load(authority.issue(files.path(), &own, &[], SystemTime::now() + OWN_LIFETIME)?)?;
        let server = grpc::Server::new(listener)
            .tls_with_rules(Some(&tls), "certs", ACCESS)
            .add_service(ClusterCertificatesServer::new(Service { authority, kept }));
        let serving = AbortOnDropHandle::new(tokio::spawn(async {
            if let Err(error) = Box::pin(server.serve(CancellationToken::new(), Duration::ZERO)).await {
                tracing::error!(%error, "cannot serve renewals; starting again at the next check");
            }
        }));
        Ok(Self { ca: secrets::text(ca, "tls.crt").to_owned(), tls, serving, _files: files })
    }

    /// Whether it must be started again: it has ended, the CA has changed, or its own certificate is old.
    pub(super) fn is_stale(&self, ca: &Secret) -> bool {
        self.serving.is_finished()
            || self.ca != secrets::text(ca, "tls.crt")
            || self.tls.certificate().needs_renewal()
    }

    /// Returns once the port is free.
    pub(super) async fn stop(self) {
        self.serving.abort();
        let _cancelled = self.serving.await;
    }
}

struct Service {
    authority: Authority,
    kept: Vec<Identity>,
}

#[tonic::async_trait]
impl ClusterCertificates for Service {
    async fn renew_certificate(
        &self,
        request: Request<RenewCertificateRequest>,
    ) -> Result<Response<RenewCertificateResponse>, Status> {
        let RenewCertificateRequest { cluster_id, certificate } = request.into_inner();
        // Those get a new key at each renewal, and a stolen one must not outlast that.
        if self.kept.iter().any(|kept| kept.role == Role::Cluster && kept.id == cluster_id) {
            return Err(Status::failed_precondition(
                "the certificate of the shard's own cluster is renewed in its Secret; remove --renew-certificate",
            ));
        }
        let renewed = self.authority.renew(&cluster_id, &certificate).map_err(|refusal| {
            tracing::warn!(cluster = ?cluster_id, %refusal, "refused to renew a certificate");
            Status::failed_precondition(format!(
                "the issuer refuses the certificate: {refusal}; run `bigfleet certs add-cluster` again"
            ))
        })?;
        tracing::info!(cluster = cluster_id, "renewed a certificate");
        Ok(Response::new(RenewCertificateResponse { certificate: renewed.into() }))
    }
}
