//! `--renew-certificate`: renews the operator's certificate through its shard.
//!
//! The key stays the same, so the result is no secret. It is stored in a ConfigMap, because Helm would restore the first
//! certificate in its Secret.

use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use bigfleet_kubernetes::crd;
use bigfleet_net::backoff::Backoff;
use bigfleet_net::tls::Tls;
use bigfleet_net::{channel, describe};
use bigfleet_operator::session;
use bigfleet_proto::v1alpha1::RenewCertificateRequest;
use bigfleet_proto::v1alpha1::cluster_certificates_client::ClusterCertificatesClient;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::command::kubeconfig::api_error;
use crate::outcome::one_line;

const CONFIG_MAP: &str = "bigfleet-operator-certificate";
const KEY: &str = "tls.der";
/// Half of the shortest lifetime. Renewing early leaves almost the whole lifetime to repair a fault.
const INTERVAL: Duration = Duration::from_hours(12);
/// The first and the longest pause after a failure.
const RETRY: (Duration, Duration) = (Duration::from_secs(5), Duration::from_hours(1));
/// The limit of one call. It is longer than the shard waits for the issuer.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Every replica renews for itself, so that a standby has a valid certificate too.
pub(super) struct Renewal {
    tls: Tls,
    session: session::Options,
    store: Api<ConfigMap>,
}

impl Renewal {
    /// The ConfigMap is in the client's default namespace.
    pub(super) fn new(tls: Tls, session: session::Options, client: kube::Client) -> Self {
        Self { tls, session, store: Api::default_namespaced(client) }
    }

    /// Uses the last renewal, if it is still for the key in the files.
    pub(super) async fn restore(&self) -> Result<()> {
        let stored = timeout(TIMEOUT, self.store.get_opt(CONFIG_MAP)).await;
        let stored =
            stored.context("the API server does not answer").and_then(|read| read.map_err(api_error));
        let stored = stored.with_context(|| format!("reading ConfigMap {CONFIG_MAP}"))?;
        let Some(ByteString(certificate)) = stored.and_then(|map| map.binary_data?.remove(KEY)) else {
            return Ok(());
        };
        match self.tls.use_renewed(&certificate) {
            Ok(()) => tracing::info!("using the renewal in ConfigMap {CONFIG_MAP}, so --tls-cert may expire"),
            Err(reason) => tracing::info!(%reason, "the renewal in ConfigMap {CONFIG_MAP} is not used"),
        }
        Ok(())
    }

    /// Renews now, so that a fault shows at the installation, and then regularly. It never returns.
    pub(super) async fn run(self) {
        let mut retries = Backoff::new(RETRY.0, RETRY.1);
        loop {
            let pause = match Box::pin(self.renew()).await {
                Ok(()) => {
                    tracing::info!("renewed the certificate");
                    retries.reset();
                    INTERVAL
                }
                Err(error) => {
                    tracing::warn!(
                        error = one_line(&error),
                        "cannot renew the certificate; trying again later"
                    );
                    retries.next_delay_os()
                }
            };
            sleep(pause).await;
        }
    }

    async fn renew(&self) -> Result<()> {
        let mut renewed = Err(anyhow!("--shard-addr is empty"));
        for address in self.session.shard_addr.split(',').map(str::trim) {
            renewed = self.ask(address).await.with_context(|| format!("asking the shard at {address}"));
            if renewed.is_ok() {
                break;
            }
        }
        let renewed = renewed?;
        // An operator that cannot store it still uses it, and stays connected until it restarts.
        self.tls.use_renewed(&renewed).context("checking the renewed certificate")?;
        self.save(renewed).await.with_context(|| format!("writing ConfigMap {CONFIG_MAP}"))
    }

    async fn ask(&self, address: &str) -> Result<Vec<u8>> {
        let mut shard =
            ClusterCertificatesClient::new(channel::connect_lazy(address, &self.session.channel)?);
        let request = RenewCertificateRequest {
            cluster_id: self.session.cluster_id.to_string(),
            certificate: self.tls.certificate_der().into(),
        };
        let answer =
            timeout(TIMEOUT, shard.renew_certificate(request)).await.context("it does not answer")?;
        let answer = answer.map_err(|status| anyhow!(describe::status(&status)))?;
        Ok(answer.into_inner().certificate.into())
    }

    async fn save(&self, certificate: Vec<u8>) -> Result<()> {
        let map = json!({
            "apiVersion": "v1", "kind": "ConfigMap",
            "metadata": {"name": CONFIG_MAP, "labels": {"app.kubernetes.io/part-of": "bigfleet"}},
            "binaryData": {KEY: ByteString(certificate)},
        });
        let (params, patch) = (PatchParams::apply(crd::OPERATOR).force(), Patch::Apply(map));
        let written = timeout(TIMEOUT, self.store.patch(CONFIG_MAP, &params, &patch)).await;
        written.context("the API server does not answer")?.map(drop).map_err(api_error)
    }
}
