//! Discovers the API server address that machines outside the cluster can reach.

use std::time::Duration;

use k8s_openapi::api::core::v1::ConfigMap;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::config::Kubeconfig;
use kube::{Api, Client, Config};

/// Each lookup delays the operator's start.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Finds an API server URL for machines when `config` has only the in-cluster Service address.
///
/// It uses the URL in `kube-public/cluster-info`, else the first endpoint of the Service
/// `default/kubernetes`. Returns `None` if `config` has another address, or if nothing is found, which is
/// logged.
pub async fn external_endpoint(client: &Client, config: &Config) -> Option<String> {
    let host = config.cluster_url.host()?.trim_matches(['[', ']']);
    let is_service = std::env::var("KUBERNETES_SERVICE_HOST").is_ok_and(|service| service == host);
    if !is_service && !host.starts_with("kubernetes.default") {
        return None;
    }
    let mut found = tokio::time::timeout(TIMEOUT, published(client)).await.ok().flatten();
    if found.is_none() {
        found = tokio::time::timeout(TIMEOUT, first_endpoint(client)).await.ok().flatten();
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

async fn published(client: &Client) -> Option<String> {
    let info = Api::<ConfigMap>::namespaced(client.clone(), "kube-public").get("cluster-info").await.ok()?;
    let kubeconfig = Kubeconfig::from_yaml(info.data?.get("kubeconfig")?).ok()?;
    let server = kubeconfig.clusters.into_iter().find_map(|named| named.cluster?.server)?;
    Some(server.trim_end_matches('/').to_owned())
}

async fn first_endpoint(client: &Client) -> Option<String> {
    let slice = Api::<EndpointSlice>::namespaced(client.clone(), "default").get("kubernetes").await.ok()?;
    let slice = serde_json::to_value(slice).ok()?;
    let address = slice["endpoints"][0]["addresses"][0].as_str()?.parse().ok()?;
    let port = u16::try_from(slice["ports"][0]["port"].as_u64()?).ok()?;
    Some(format!("https://{}", std::net::SocketAddr::new(address, port)))
}
