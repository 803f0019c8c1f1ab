//! The fleet's record of each cluster's newest key and join token. It is a Secret, so that it outlasts every pod and volume.

use std::sync::Arc;

use anyhow::{Context as _, Result};
use bigfleet_net::tls::keys::{Key, Keys};
use k8s_openapi::ByteString;
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use kube::api::{Patch, PatchParams};
use serde_json::json;
use tokio::sync::Mutex;

use super::secrets;
use crate::command::kubeconfig::api_error;

/// Access to the Secret. Clones take turns at changing it.
#[derive(Clone)]
pub(super) struct Record {
    api: Api<Secret>,
    name: String,
    writing: Arc<Mutex<()>>,
}

impl Record {
    pub(super) fn new(api: Api<Secret>, name: String) -> Self {
        Self { api, name, writing: Arc::default() }
    }

    /// `None` if the Secret does not exist.
    pub(super) async fn read(&self) -> Result<Option<Keys>> {
        let secret = secrets::get(&self.api, &self.name).await?;
        let keys = secret.map(|secret| Keys::from_json(secrets::text(&secret, Keys::FILE).as_bytes()));
        keys.transpose().with_context(|| {
            format!(
                "Secret {} has no valid {}; restore it, or delete it and restart the shards",
                self.name,
                Keys::FILE
            )
        })
    }

    /// Records the keys with which these clusters have connected. Creates the Secret if it is missing.
    pub(super) async fn add(&self, connected: Vec<(String, Key)>) -> Result<()> {
        let _turn = self.writing.lock().await;
        let stored = self.read().await?;
        let mut must_write = stored.is_none();
        let mut keys = stored.unwrap_or_default();
        for (cluster, key) in connected {
            must_write |= keys.record(&cluster, key);
        }
        if must_write {
            let data = [(Keys::FILE, keys.to_json())].into();
            secrets::apply(&self.api, secrets::manifest(&self.name, "Opaque", &data)).await?;
        }
        Ok(())
    }

    /// Makes the token with this fingerprint the only valid one of a cluster.
    pub(super) async fn set_token(&self, cluster: &str, token: Option<&str>) -> Result<()> {
        self.write_token(cluster, token, None).await
    }

    /// Ties a cluster's token to a public key, both given as fingerprints. Returns why the token cannot be used, if it cannot.
    pub(super) async fn use_token(
        &self,
        cluster: &str,
        token: &str,
        key: &str,
    ) -> Result<Option<&'static str>> {
        let secret = secrets::get(&self.api, &self.name).await?.unwrap_or_default();
        let used = format!("{token} {key}");
        match secrets::text(&secret, &entry(cluster)) {
            stored if stored == used => Ok(None),
            stored if stored == token => self
                .write_token(cluster, Some(&used), secret.metadata.resource_version.as_deref())
                .await
                .map(|()| None),
            stored if stored.starts_with(token) => Ok(Some("it has been used already")),
            _ => Ok(Some("it has been revoked, or replaced by a newer one")),
        }
    }

    /// With a `version`, it fails if the Secret has changed since.
    async fn write_token(&self, cluster: &str, value: Option<&str>, version: Option<&str>) -> Result<()> {
        let mut patch = json!({"data": {entry(cluster): value.map(|value| ByteString(value.into()))}});
        if let Some(version) = version {
            patch["metadata"] = json!({"resourceVersion": version});
        }
        let written = self.api.patch(&self.name, &PatchParams::default(), &Patch::Merge(patch)).await;
        written
            .map(drop)
            .map_err(api_error)
            .with_context(|| format!("writing Secret {}, which the pod bigfleet-certs creates", self.name))
    }
}

fn entry(cluster: &str) -> String {
    format!("token.{cluster}")
}
