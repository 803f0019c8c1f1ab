//! `--join-token-file`: gets the operator's first certificate through its shard, and keeps it in a Secret.
//!
//! The key is made here and never leaves the cluster. It is stored before the token is used, because a token works for one key.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail};
use bigfleet_input::{Limits, read_text};
use bigfleet_net::tls::issue::{self, write_private};
use bigfleet_net::tls::{Expect, Files, Identity, Role, Tls};
use bigfleet_net::{channel, describe};
use bigfleet_proto::v1alpha1::JoinClusterRequest;
use bigfleet_proto::v1alpha1::cluster_certificates_client::ClusterCertificatesClient;
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::json;
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout};
use tonic::Code;

use crate::command::certs::secrets::{self, text};
use crate::command::kubeconfig::api_error;
use crate::join_token::{JoinToken, fingerprint};
use crate::outcome::one_line;

const SECRET: &str = "bigfleet-operator-identity";
/// After this the process ends, so that the pod's status shows why.
const PATIENCE: Duration = Duration::from_secs(60);
const RETRY: Duration = Duration::from_secs(2);
/// Longer than the shard waits for the issuer.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Who the cluster is, and where its shard is.
pub(super) struct Membership {
    pub(super) cluster: String,
    pub(super) shard_addr: String,
    pub(super) shard_id: String,
    pub(super) files: Files,
    _folder: TempDir,
}

/// A failure that another attempt would repeat.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Refused(String);

fn write_files([certificate, key, ca]: [&str; 3]) -> Result<(Files, TempDir)> {
    let folder = secrets::scratch()?;
    let [cert_file, key_file, ca_file] =
        ["tls.crt", "tls.key", "ca.crt"].map(|name| folder.path().join(name));
    for (path, content) in [(&cert_file, certificate), (&key_file, key), (&ca_file, ca)] {
        write_private(path, content)?;
    }
    Ok((Files { cert: cert_file, key: key_file, ca: ca_file }, folder))
}

/// Writes the Secret, unless another replica has changed it since it was `read`.
async fn store(api: &Api<Secret>, read: Option<&Secret>, data: &BTreeMap<&str, String>) -> Result<Secret> {
    let version = read.and_then(|secret| secret.metadata.resource_version.as_ref());
    let encoded =
        BTreeMap::from_iter(data.iter().map(|(key, value)| (key, ByteString(value.clone().into_bytes()))));
    let labels = json!({"app.kubernetes.io/part-of": "bigfleet"});
    let metadata = json!({"name": SECRET, "resourceVersion": version, "labels": labels});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": encoded});
    // A Secret that does not exist has no version. Two managers that create it conflict instead.
    let manager = format!("bigfleet-operator-{}", &fingerprint(&issue::public_key(&data["next.key"])?)[..8]);
    let params = PatchParams { force: version.is_some(), ..PatchParams::apply(&manager) };
    let written = api.patch(SECRET, &params, &Patch::Apply(secret)).await;
    written.map_err(api_error).with_context(|| format!("writing Secret {SECRET}"))
}

/// Returns the certificate in PEM.
async fn ask(token: &JoinToken, address: &str, key: &str) -> Result<String> {
    let (files, _folder) = write_files([&token.certificate, &token.key, &token.ca])?;
    let tls = Tls::load(files)?;
    let remedy = format!("create another with `bigfleet certs join-token {}`", token.cluster);
    tls.require_identity(Vec::new()).map_err(|_| Refused(format!("the join token has expired; {remedy}")))?;
    let tls = tls.expecting(Expect::Identity(Identity { role: Role::Shard, id: token.shard_id.clone() }));
    let mut shard = ClusterCertificatesClient::new(channel::connect_lazy(
        address,
        &channel::Options::with_tls(Some(tls)),
    )?);
    let request = JoinClusterRequest {
        cluster_id: token.cluster.clone(),
        public_key: issue::public_key(key)?.into(),
        ..Default::default()
    };
    match shard.join_cluster(request).await {
        Ok(answer) => Ok(pem::encode(&pem::Pem::new("CERTIFICATE", answer.into_inner().certificate))),
        Err(status) if status.code() == Code::FailedPrecondition => {
            bail!(Refused(status.message().to_owned()))
        }
        Err(status) => {
            Err(anyhow!(describe::status(&status)).context(format!("asking the shard at {address}")))
        }
    }
}

/// Returns the Secret, with a certificate from `token`. One that has been used already needs no call.
async fn join(api: &Api<Secret>, token: Option<&JoinToken>, address: Option<&str>) -> Result<Secret> {
    let stored = secrets::get(api, SECRET).await?;
    let has_joined = |secret: &&Secret| !text(secret, "tls.crt").is_empty();
    let Some(token) = token else {
        let missing = || {
            Refused("the file is missing or empty, and this cluster has not joined; set the chart value joinToken".to_owned())
        };
        return Ok(stored.as_ref().filter(has_joined).ok_or_else(missing)?.clone());
    };
    let id = fingerprint(token.certificate.as_bytes());
    let field = |key| stored.as_ref().map_or("", |secret| text(secret, key));
    if let Some(secret) = stored.as_ref().filter(has_joined) {
        if field("token") == id {
            return Ok(secret.clone());
        } else if field("cluster-id") != token.cluster {
            let (own, other) = (field("cluster-id"), &token.cluster);
            bail!(Refused(format!(
                "the join token is for cluster {other}, and this is cluster {own}; create one for {own}"
            )));
        }
    }
    let mut data = BTreeMap::from(
        ["tls.crt", "tls.key", "ca.crt", "token", "cluster-id", "shard-addr", "shard-id"]
            .map(|key| (key, field(key).to_owned())),
    );
    // The present certificate stays until the next one is there, in case that the token is refused.
    let key = match field("next.key") {
        key if field("next-token") == id => key.to_owned(),
        _ => issue::new_key()?,
    };
    data.extend([("next.key", key.clone()), ("next-token", id.clone())]);
    let stored = store(api, stored.as_ref(), &data).await?;
    let certificate = ask(token, address.unwrap_or(&token.shard_addr), &key).await?;
    let JoinToken { cluster, shard_addr, shard_id, ca, .. } = token.clone();
    data.extend([("tls.crt", certificate), ("tls.key", key), ("ca.crt", ca), ("token", id)]);
    data.extend([("cluster-id", cluster), ("shard-addr", shard_addr), ("shard-id", shard_id)]);
    let joined = store(api, Some(&stored), &data).await?;
    tracing::info!(cluster = token.cluster, "joined the fleet");
    Ok(joined)
}

impl Membership {
    /// `address` replaces the shard's address in the token. The Secret is in the client's default namespace.
    pub(super) async fn obtain(client: kube::Client, file: &Path, address: Option<&str>) -> Result<Self> {
        // The token may be deleted once it has been used.
        let content = if file.exists() { read_text(file, Limits::SETTINGS)? } else { String::new() };
        let token = (!content.trim().is_empty()).then(|| JoinToken::decode(&content)).transpose()?;
        let (api, began) = (Api::default_namespaced(client), Instant::now());
        let secret = loop {
            let attempt = timeout(TIMEOUT, Box::pin(join(&api, token.as_ref(), address))).await;
            match attempt.context("the API server or the shard does not answer").flatten() {
                Ok(secret) => break secret,
                Err(error) if error.is::<Refused>() || began.elapsed() > PATIENCE => {
                    // A wrong token must not take a working cluster out of the fleet.
                    let Ok(Ok(earlier)) = timeout(TIMEOUT, Box::pin(join(&api, None, None))).await else {
                        return Err(error);
                    };
                    tracing::error!(
                        error = one_line(&error),
                        "cannot use the join token; keeping the cluster's earlier key"
                    );
                    break earlier;
                }
                Err(error) => tracing::warn!(error = one_line(&error), "cannot join the fleet; trying again"),
            }
            sleep(RETRY).await;
        };
        let (files, _folder) = write_files(["tls.crt", "tls.key", "ca.crt"].map(|key| text(&secret, key)))?;
        let [cluster, shard_addr, shard_id] =
            ["cluster-id", "shard-addr", "shard-id"].map(|key| text(&secret, key).to_owned());
        Ok(Self { cluster, shard_addr, shard_id, files, _folder })
    }
}
