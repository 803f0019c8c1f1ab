//! The names of the token Secrets that are still to be deleted. The operator may not list Secrets, so it keeps the
//! names in its state ConfigMap, where the next process finds them.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams};
use kube::{Api, Client};
use serde_json::json;

use crate::api_error;
use crate::crd::names;

const KEY: &str = "tokens";
/// Placement applies the same ConfigMap, and would remove a key that it shared a manager with.
const MANAGER: &str = "bigfleet-operator-tokens";
/// Beyond this many, the Secrets that expired first are left to Kubernetes' token cleaner.
const MAX_TOKENS: usize = 1000;

pub(super) struct Ledger {
    config_maps: Api<ConfigMap>,
    /// The expiration in Unix seconds, by the Secret's name.
    tokens: BTreeMap<String, i64>,
    /// The contents of the ConfigMap; `None` until it has been read.
    stored: Option<BTreeMap<String, i64>>,
}

impl Ledger {
    pub(super) fn new(client: Client) -> Self {
        Self { config_maps: Api::default_namespaced(client), tokens: BTreeMap::new(), stored: None }
    }

    pub(super) fn add(&mut self, secret: String, expiration: Timestamp) {
        self.tokens.insert(secret, expiration.as_second());
        if self.tokens.len() > MAX_TOKENS {
            let oldest = self.tokens.values().min().copied();
            self.tokens.retain(|_, expiration| Some(*expiration) != oldest);
        }
    }

    pub(super) fn remove(&mut self, secret: &str) {
        self.tokens.remove(secret);
    }

    pub(super) fn expired(&self, now: Timestamp) -> Vec<String> {
        let expired = self.tokens.iter().filter(|(_, expiration)| **expiration <= now.as_second());
        expired.map(|(secret, _)| secret.clone()).collect()
    }

    /// Adds the tokens of earlier processes, unless that was done before.
    pub(super) async fn load(&mut self) {
        if self.stored.is_some() {
            return;
        }
        match self.config_maps.get_opt(names::STATE_CONFIG_MAP).await {
            Ok(found) => {
                let text = found.and_then(|object| object.data?.remove(KEY)).unwrap_or_default();
                let mut stored: BTreeMap<String, i64> = serde_json::from_str(&text).unwrap_or_default();
                // Whoever can edit the ConfigMap must not get other Secrets deleted.
                stored.retain(|secret, _| secret.starts_with(super::SECRET_PREFIX));
                self.tokens.extend(stored.clone());
                self.stored = Some(stored);
            }
            Err(error) => warn(&error),
        }
    }

    pub(super) async fn save(&mut self) {
        let Some(stored) = self.stored.as_mut().filter(|stored| **stored != self.tokens) else { return };
        let object = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": { "name": names::STATE_CONFIG_MAP },
            "data": { KEY: json!(self.tokens).to_string() },
        });
        let apply = PatchParams::apply(MANAGER).force();
        match self.config_maps.patch(names::STATE_CONFIG_MAP, &apply, &Patch::Apply(object)).await {
            Ok(_) => stored.clone_from(&self.tokens),
            Err(error) => warn(&error),
        }
    }
}

fn warn(error: &kube::Error) {
    tracing::warn!(
        config_map = names::STATE_CONFIG_MAP,
        error = api_error::describe(error),
        "cannot record the bootstrap tokens; after a restart, only Kubernetes' token cleaner deletes the last ones"
    );
}
