//! The server of `bigfleet certs keep --listen`, at which shards get and renew the certificates of added clusters and record
//! their keys.

use std::time::{Duration, SystemTime};

use anyhow::Result;
use bigfleet_net::grpc;
use bigfleet_net::listen::Listener;
use bigfleet_net::tls::access::Rule;
use bigfleet_net::tls::issue::Authority;
use bigfleet_net::tls::keys::Key;
use bigfleet_net::tls::{Identity, Role, Tls};
use bigfleet_proto::v1alpha1::cluster_certificates_server::{ClusterCertificates, ClusterCertificatesServer};
use bigfleet_proto::v1alpha1::cluster_keys_server::{ClusterKeys, ClusterKeysServer};
use bigfleet_proto::v1alpha1::{
    JoinClusterRequest, JoinClusterResponse, RecordKeysRequest, RecordKeysResponse, RenewCertificateRequest,
    RenewCertificateResponse,
};
use k8s_openapi::api::core::v1::Secret;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Request, Response, Status};

use super::cluster_keys::Record;
use super::secrets;
use crate::join_token::fingerprint;
use crate::outcome::one_line;

const ACCESS: &[Rule] = &[
    ("bigfleet.v1alpha1.ClusterCertificates", &["RenewCertificate", "JoinCluster"], &[Role::Shard]),
    ("bigfleet.v1alpha1.ClusterKeys", &["RecordKeys"], &[Role::Shard]),
];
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
    /// `kept` are the identities whose certificates are in this cluster's Secrets, and `lifetime` is that of a joining cluster's.
    pub(super) fn start(
        listener: Listener,
        ca: &Secret,
        kept: Vec<Identity>,
        keys: Record,
        lifetime: Duration,
    ) -> Result<Self> {
        let (authority, files) = (secrets::authority(ca)?, secrets::scratch()?);
        let own = Identity { role: Role::Admin, id: String::new() };
        let tls = Tls::load(authority.issue(files.path(), &own, &[], SystemTime::now() + OWN_LIFETIME)?)?;
        let server = grpc::Server::new(listener)
            .tls_with_rules(Some(&tls), "certs", ACCESS)
            .add_service(ClusterKeysServer::new(keys.clone()))
            .add_service(ClusterCertificatesServer::new(Service { authority, kept, keys, lifetime }));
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
    keys: Record,
    lifetime: Duration,
}

fn unavailable(error: &anyhow::Error) -> Status {
    Status::unavailable(one_line(error))
}

#[tonic::async_trait]
impl ClusterKeys for Record {
    async fn record_keys(
        &self,
        request: Request<RecordKeysRequest>,
    ) -> Result<Response<RecordKeysResponse>, Status> {
        let read = |(cluster, certificate): (String, _)| match Key::of(certificate) {
            Some(key) => Ok((cluster, key)),
            None => Err(Status::invalid_argument(format!(
                "certificates[{cluster:?}] is not an X.509 certificate in DER"
            ))),
        };
        let certificates = request.get_ref().certificates.iter();
        let connected = certificates
            .map(|(cluster, der)| (cluster.clone(), &der[..]))
            .map(read)
            .collect::<Result<_, _>>()?;
        self.add(connected).await.map_err(|error| unavailable(&error))?;
        Ok(Response::new(RecordKeysResponse {}))
    }
}

#[tonic::async_trait]
impl ClusterCertificates for Service {
    async fn join_cluster(
        &self,
        request: Request<JoinClusterRequest>,
    ) -> Result<Response<JoinClusterResponse>, Status> {
        let JoinClusterRequest { cluster_id, public_key, token_certificate } = request.into_inner();
        let refused = |why: &dyn std::fmt::Display| {
            tracing::warn!(cluster = ?cluster_id, %why, "refused a join token");
            Status::failed_precondition(format!(
                "the join token is refused, because {why}; create another with `bigfleet certs join-token {cluster_id}`"
            ))
        };
        let certificate = self.authority.join(
            &cluster_id,
            &token_certificate,
            &public_key,
            SystemTime::now() + self.lifetime,
        );
        let certificate = certificate.map_err(|refusal| refused(&refusal))?;
        let (token, key) = (fingerprint(&token_certificate), fingerprint(&public_key));
        if let Some(why) =
            self.keys.use_token(&cluster_id, &token, &key).await.map_err(|error| unavailable(&error))?
        {
            return Err(refused(&why));
        }
        tracing::info!(cluster = cluster_id, "issued a certificate for a join token");
        Ok(Response::new(JoinClusterResponse { certificate: certificate.into() }))
    }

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
        // The shard that asks may not have read the record yet.
        let keys = self.keys.read().await.map_err(|error| unavailable(&error))?.unwrap_or_default();
        if let Some(Err(replaced)) = Key::of(&certificate).map(|key| keys.check(&cluster_id, &key)) {
            tracing::warn!(cluster = cluster_id, "refused to renew the certificate of a replaced key");
            return Err(Status::failed_precondition(replaced.to_string()));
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
