//! A pod without the metadata that placement does not read. `managedFields` is often half of a pod's JSON.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{Pod, PodSpec, PodStatus};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{OwnerReference, Time};
use kube::api::ObjectMeta;
use serde::{Deserialize, Deserializer};

#[derive(Debug, Clone, Deserialize)]
pub(super) struct LeanPod {
    #[serde(deserialize_with = "metadata")]
    metadata: ObjectMeta,
    spec: Option<PodSpec>,
    status: Option<PodStatus>,
}

fn metadata<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ObjectMeta, D::Error> {
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Used {
        annotations: Option<BTreeMap<String, String>>,
        creation_timestamp: Option<Time>,
        deletion_grace_period_seconds: Option<i64>,
        deletion_timestamp: Option<Time>,
        labels: Option<BTreeMap<String, String>>,
        name: Option<String>,
        namespace: Option<String>,
        owner_references: Option<Vec<OwnerReference>>,
        resource_version: Option<String>,
        uid: Option<String>,
    }
    let used = Used::deserialize(deserializer)?;
    Ok(ObjectMeta {
        annotations: used.annotations,
        creation_timestamp: used.creation_timestamp,
        deletion_grace_period_seconds: used.deletion_grace_period_seconds,
        deletion_timestamp: used.deletion_timestamp,
        labels: used.labels,
        name: used.name,
        namespace: used.namespace,
        owner_references: used.owner_references,
        resource_version: used.resource_version,
        uid: used.uid,
        ..ObjectMeta::default()
    })
}

impl From<LeanPod> for Pod {
    fn from(LeanPod { metadata, spec, status }: LeanPod) -> Self {
        Self { metadata, spec, status }
    }
}

impl k8s_openapi::Resource for LeanPod {
    const API_VERSION: &str = Pod::API_VERSION;
    const GROUP: &str = Pod::GROUP;
    const KIND: &str = Pod::KIND;
    const VERSION: &str = Pod::VERSION;
    const URL_PATH_SEGMENT: &str = Pod::URL_PATH_SEGMENT;
    type Scope = k8s_openapi::NamespaceResourceScope;
}

impl k8s_openapi::Metadata for LeanPod {
    type Ty = ObjectMeta;

    fn metadata(&self) -> &ObjectMeta {
        &self.metadata
    }

    fn metadata_mut(&mut self) -> &mut ObjectMeta {
        &mut self.metadata
    }
}
