//! Finds the Service of a shard.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail};
use serde::Deserialize;

use super::Kubectl;

const LABELS: &str = "app.kubernetes.io/component=shard,app.kubernetes.io/part-of=bigfleet";
/// In a cluster without a shard, the operator passes the calls on.
const OPERATOR_LABELS: &str = "app.kubernetes.io/component=operator,app.kubernetes.io/part-of=bigfleet";
const USUAL_NAMESPACE: &str = "bigfleet-system";
const USUAL_PORT: u16 = 7780;

#[derive(Deserialize, Default)]
#[serde(default)]
pub(super) struct Metadata {
    pub(super) namespace: String,
    pub(super) name: String,
    labels: BTreeMap<String, String>,
    pub(super) annotations: BTreeMap<String, String>,
}

impl Metadata {
    pub(super) fn path(&self) -> String {
        format!("{}/{}", self.namespace, self.name)
    }

    /// The Helm release that the object belongs to.
    pub(super) fn release(&self) -> Option<&String> {
        self.labels.get("app.kubernetes.io/instance")
    }
}

#[derive(Deserialize)]
pub(super) struct Service {
    pub(super) metadata: Metadata,
    spec: Spec,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Spec {
    #[serde(rename = "clusterIP")]
    cluster_ip: String,
    selector: BTreeMap<String, String>,
    ports: Vec<Port>,
}

#[derive(Deserialize, Default)]
#[serde(default)]
struct Port {
    name: String,
    port: u16,
}

impl Service {
    pub(super) fn port(&self) -> u16 {
        self.spec.ports.iter().find(|port| port.name == "grpc").map_or(USUAL_PORT, |port| port.port)
    }

    pub(super) fn is_operator(&self) -> bool {
        self.metadata.labels.get("app.kubernetes.io/component").is_some_and(|name| name == "operator")
    }

    fn is_headless(&self) -> bool {
        self.spec.cluster_ip == "None"
    }
}

/// `wanted` is `[NAMESPACE/]NAME`, or empty for the cluster's only shard.
pub(super) async fn find(kubectl: &Kubectl, wanted: &str) -> anyhow::Result<Service> {
    let (namespace, name) = wanted.split_once('/').unwrap_or(("", wanted));
    // A Service that is named needs no labels, as those of earlier charts have none.
    let filter = match name {
        "" => format!("--selector={LABELS}"),
        name => format!("--field-selector=metadata.name={name}"),
    };
    let mut found = list(kubectl, namespace, &filter).await;
    if name.is_empty() && !found.as_ref().is_ok_and(|found| !found.is_empty()) {
        let operators = list(kubectl, namespace, &format!("--selector={OPERATOR_LABELS}")).await;
        found = operators.ok().filter(|found| !found.is_empty()).map_or(found, Ok);
    }
    let mut shards = one_for_each_shard(found.context("looking for the shard's Service")?);
    if shards.len() > 1 {
        let names = Vec::from_iter(shards.iter().map(|service| service.metadata.path())).join(", ");
        bail!("this cluster runs several shards; choose one with --shard-service: {names}");
    }
    shards.pop().with_context(|| match name {
        "" => format!(
            "no shard was found in this cluster: no Service has the labels {LABELS}; give the --context of the \
             cluster that runs the shard, its Service with --shard-service, or its address with --shard"
        ),
        _ => format!("--shard-service: there is no Service {wanted:?}; see `kubectl get services --all-namespaces`"),
    })
}

async fn list(kubectl: &Kubectl, namespace: &str, filter: &str) -> anyhow::Result<Vec<Service>> {
    let within = async |namespace: &str| {
        kubectl.list::<Service>("services", &[filter, &format!("--namespace={namespace}")]).await
    };
    if !namespace.is_empty() {
        return within(namespace).await;
    }
    let refusal = match kubectl.list("services", &[filter, "--all-namespaces"]).await {
        Err(error) if error.to_string().contains("Forbidden") => error,
        answer => return answer,
    };
    // Many users have rights in some namespaces only.
    for namespace in [USUAL_NAMESPACE, &kubectl.namespace().await] {
        if let Some(found) = within(namespace).await.ok().filter(|found| !found.is_empty()) {
            return Ok(found);
        }
    }
    bail!(
        "{refusal}; name it with --shard-service NAMESPACE/NAME, or ask to be bound to the Role bigfleet-viewer in its namespace"
    )
}

/// The chart has a headless Service for all shards, and more than one Service for the first.
fn one_for_each_shard(mut services: Vec<Service>) -> Vec<Service> {
    if !services.iter().all(Service::is_headless) {
        services.retain(|service| !service.is_headless());
    }
    let mut shards = BTreeMap::new();
    for service in services {
        shards.entry((service.metadata.namespace.clone(), service.spec.selector.clone())).or_insert(service);
    }
    shards.into_values().collect()
}
