//! The fleet's record of each cluster's newest key. It is a Secret, so that it outlasts every pod and volume.

use std::sync::Arc;

use anyhow::{Context as _, Result};
use bigfleet_net::tls::keys::{Key, Keys};
use k8s_openapi::api::core::v1::Secret;
use kube::Api;
use tokio::sync::Mutex;

use super::secrets;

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
}
