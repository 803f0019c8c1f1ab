//! Further clusters, each given by a Secret with the kubeconfig of a ServiceAccount, and the renewal of its token.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use bigfleet_catalogue::karpenter::CLUSTER_ID;
use bigfleet_types::ClusterId;
use http::Method;
use jiff::Timestamp;
use kube::config::{KubeConfigOptions, Kubeconfig};
use secrecy::ExposeSecret as _;
use serde_json::{Value, json};

use crate::api::{Api, items, text};
use crate::clusters::Clusters;

const KEY: &str = "kubeconfig";
/// How often the Secrets are listed.
pub(crate) const LIST_EVERY: Duration = Duration::from_secs(10);

/// What a kubeconfig gives access to.
pub(crate) struct Access {
    config: Kubeconfig,
    token: String,
}

impl Access {
    /// # Errors
    /// The kubeconfig has no token, or would make the provider run a program or read one of its own files.
    pub(crate) fn read(kubeconfig: &str) -> Result<Self, String> {
        // The parser's message could quote the token.
        let config =
            Kubeconfig::from_yaml(kubeconfig).map_err(|_| format!("its key {KEY} holds no kubeconfig"))?;
        let users = Vec::from_iter(config.auth_infos.iter().filter_map(|user| user.auth_info.as_ref()));
        let mut clusters = config.clusters.iter().filter_map(|cluster| cluster.cluster.as_ref());
        let [user] = users[..] else { return Err("its kubeconfig must have exactly one user".to_owned()) };
        let files = [&user.token_file, &user.client_certificate, &user.client_key];
        let is_self_contained = user.exec.is_none()
            && user.auth_provider.is_none()
            && files.iter().all(|file| file.is_none())
            && clusters.all(|cluster| cluster.certificate_authority.is_none());
        let token =
            user.token.as_ref().filter(|_| is_self_contained).map(|token| token.expose_secret().to_owned());
        let token = token.ok_or("its kubeconfig must have a token, and name no program or file; use `kubectl config view --flatten`")?;
        Ok(Self { config, token })
    }

    async fn connect(&self) -> Result<Api, String> {
        let config =
            kube::Config::from_custom_kubeconfig(self.config.clone(), &KubeConfigOptions::default()).await;
        let client = kube::Client::try_from(config.map_err(|error| error.to_string())?);
        client.map(Api).map_err(|error| error.to_string())
    }

    /// The path and body of the request for the next token, once half of this one's lifetime has passed.
    pub(crate) fn renewal(&self, now: i64) -> Option<(String, Value)> {
        let claims = URL_SAFE_NO_PAD.decode(self.token.split('.').nth(1)?).ok()?;
        let claims: Value = serde_json::from_slice(&claims).ok()?;
        let (issued, expires) = (claims["iat"].as_i64()?, claims["exp"].as_i64()?);
        let (namespace, name) =
            text(&claims["sub"]).strip_prefix("system:serviceaccount:")?.split_once(':')?;
        let path = format!("/api/v1/namespaces/{namespace}/serviceaccounts/{name}/token");
        (now >= issued.midpoint(expires))
            .then(|| (path, json!({"spec": {"expirationSeconds": expires.saturating_sub(issued)}})))
    }
}

pub(crate) struct Secrets {
    api: Api,
    namespace: String,
    clusters: Arc<Clusters>,
    /// The id of the provider's own cluster, which no Secret may take.
    local: Option<ClusterId>,
    /// The kubeconfig that each cluster has been given, or why it has none.
    known: BTreeMap<String, Result<String, String>>,
}

impl Secrets {
    pub(crate) fn new(
        api: Api,
        namespace: String,
        clusters: Arc<Clusters>,
        local: Option<ClusterId>,
    ) -> Self {
        Self { api, namespace, clusters, local, known: BTreeMap::new() }
    }

    fn path(&self) -> String {
        format!("/api/v1/namespaces/{}/secrets", self.namespace)
    }

    /// Adds and changes clusters, and starts the renewals that are due.
    ///
    /// # Errors
    /// The Secrets cannot be listed. The clusters then stay as they are.
    pub(crate) async fn sync(&mut self) -> Result<(), String> {
        let list = self.api.get(&format!("{}?labelSelector={CLUSTER_ID}", self.path())).await;
        let list = list
            .map_err(|it| it.during(&format!("list secrets in {}", self.namespace)).to_string())?
            .unwrap_or_default();
        let id_of =
            |secret| text(&Value::pointer(secret, "/metadata/labels").unwrap_or(&Value::Null)[CLUSTER_ID]);
        let mut ids = BTreeSet::from_iter(self.known.keys().cloned());
        ids.extend(
            items(&list["items"]).map(id_of).filter(|id| ClusterId::parse(id).is_ok()).map(str::to_owned),
        );
        for id in ids {
            if self.local.as_ref().is_some_and(|local| local.as_str() == id) {
                tracing::warn!(
                    cluster = id,
                    "ignoring a Secret with the id of the provider's own cluster; delete it"
                );
                continue;
            }
            let own = Vec::from_iter(items(&list["items"]).filter(|secret| id_of(secret) == id));
            let kubeconfig = match own[..] {
                [secret] => Ok(STANDARD
                    .decode(text(&secret["data"][KEY]))
                    .ok()
                    .and_then(|it| String::from_utf8(it).ok())
                    .unwrap_or_default()),
                // Its hosts must not count as lost.
                [] => Err("its Secret is gone; restore it, or restart the provider to forget the cluster"
                    .to_owned()),
                _ => Err("several Secrets have its id; delete all but one".to_owned()),
            };
            let access = kubeconfig.clone().and_then(|text| Access::read(&text));
            if self.known.insert(id.clone(), kubeconfig.clone()).as_ref() != Some(&kubeconfig) {
                let api = async { access.as_ref().map_err(String::clone)?.connect().await }.await;
                self.clusters.set(
                    &id,
                    api.map_err(|why| format!("its Secret in {} is not usable: {why}", self.namespace)),
                );
            }
            if let (Ok(access), Ok(kubeconfig), [secret]) = (access, kubeconfig, &own[..])
                && let Some(request) = access.renewal(Timestamp::now().as_second())
            {
                let path = format!("{}/{}", self.path(), text(&secret["metadata"]["name"]));
                let store = (self.api.clone(), path, secret["metadata"]["resourceVersion"].clone());
                // In a task of its own, because the cluster may not respond.
                tokio::spawn(async move {
                    if let Err(error) = Box::pin(renew(&access, request, &kubeconfig, store)).await {
                        tracing::warn!(cluster = id, error, "cannot renew a token; trying again");
                    }
                });
            }
        }
        Ok(())
    }
}

/// Stores a new token in the Secret, unless that has changed since `version`.
async fn renew(
    access: &Access,
    (path, request): (String, Value),
    kubeconfig: &str,
    (own, secret, version): (Api, String, Value),
) -> Result<(), String> {
    let answer = access.connect().await?.send(Method::POST, &path, &request).await;
    let answer =
        answer.map_err(|error| error.during("create serviceaccounts/token").to_string())?.unwrap_or_default();
    let token = answer["status"]["token"].as_str().ok_or("its ServiceAccount is gone")?;
    let data = json!({KEY: STANDARD.encode(kubeconfig.replace(&access.token, token))});
    let patch = json!({"metadata": {"resourceVersion": version}, "data": data});
    own.send(Method::PATCH, &secret, &patch)
        .await
        .map(drop)
        .map_err(|error| error.during("patch secrets").to_string())
}
