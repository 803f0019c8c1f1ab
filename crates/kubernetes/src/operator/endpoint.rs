//! Discovers the API server address that machines outside the cluster can reach.

use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::config::Kubeconfig;
use kube::{Api, Client, Config};
use serde::de::DeserializeOwned;

use crate::api_error;

const TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_secs(2);

/// Finds an API server URL for machines when `config` has only the in-cluster Service address.
///
/// It uses the URL in `kube-public/cluster-info`, else the first endpoint of the Service
/// `default/kubernetes`. Returns `None` if `config` has another address, or if nothing is found, which is
/// logged. It waits until the API server has answered, because the result is kept for the life of the process.
pub async fn external_endpoint(client: &Client, config: &Config) -> Option<String> {
    let host = config.cluster_url.host()?.trim_matches(['[', ']']);
    let is_service = std::env::var("KUBERNETES_SERVICE_HOST").is_ok_and(|service| service == host);
    if !is_service && !host.starts_with("kubernetes.default") {
        return None;
    }
    let mut found = published(client).await;
    if found.is_none() {
        found = first_endpoint(client).await;
    }
    match &found {
        Some(endpoint) => {
            tracing::info!(
                endpoint,
                "new machines will join through this API server address; override it with \
                 --api-server-endpoint"
            )
        }
        None => tracing::warn!(
            "neither the ConfigMap kube-public/cluster-info nor the EndpointSlice default/kubernetes can be read, so \
             .APIServerEndpoint is a cluster IP, which new machines cannot reach; set --api-server-endpoint"
        ),
    }
    found
}

/// `None` if the object does not exist, or the operator may not read it.
async fn read<K: Clone + DeserializeOwned + std::fmt::Debug>(api: &Api<K>, name: &str) -> Option<K> {
    loop {
        let error = match tokio::time::timeout(TIMEOUT, api.get(name)).await {
            Ok(Ok(object)) => return Some(object),
            Ok(Err(kube::Error::Api(status))) if matches!(status.code, 403 | 404) => return None,
            Ok(Err(kube::Error::SerdeError(_))) => return None,
            Ok(Err(error)) => api_error::describe(&error),
            Err(_) => "the API server did not answer in time".to_owned(),
        };
        tracing::warn!(name, error, "cannot look up the API server's address for new machines; retrying");
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

async fn published(client: &Client) -> Option<String> {
    let info = read(&Api::<ConfigMap>::namespaced(client.clone(), "kube-public"), "cluster-info").await?;
    let kubeconfig = Kubeconfig::from_yaml(info.data?.get("kubeconfig")?).ok()?;
    let server = kubeconfig.clusters.into_iter().find_map(|named| named.cluster?.server)?;
    Some(server.trim_end_matches('/').to_owned())
}

async fn first_endpoint(client: &Client) -> Option<String> {
    let slice = read(&Api::<EndpointSlice>::namespaced(client.clone(), "default"), "kubernetes").await?;
    let slice = serde_json::to_value(slice).ok()?;
    let address = slice["endpoints"][0]["addresses"][0].as_str()?.parse().ok()?;
    let port = u16::try_from(slice["ports"][0]["port"].as_u64()?).ok()?;
    Some(format!("https://{}", std::net::SocketAddr::new(address, port)))
}
