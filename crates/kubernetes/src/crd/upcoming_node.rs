//! `UpcomingNode`: a machine that is joining, bound to or leaving this cluster.
#![allow(unreachable_pub, reason = "the schema derive writes a second, unreachable copy of every struct")]

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::{ObjectReference, Taint};
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::schema;

/// The node that the machine will register as.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Debug, Clone, Default, PartialEq)]
#[kube(
    group = "bigfleet.lucy.sh",
    version = "v1alpha1",
    kind = "UpcomingNode",
    plural = "upcomingnodes",
    singular = "upcomingnode",
    status = "UpcomingNodeStatus",
    derive = "PartialEq",
    shortname = "upn",
    category = "fleet",
    selectable = ".status.phase",
    doc = "A machine that is joining, bound to or leaving this cluster. The operator writes it, and deletes \
         it when the machine has left.",
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Node", type_ = "string", json_path = ".status.nodeRef.name"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(name = "Machine", type_ = "string", json_path = ".spec.machineID", priority = "1"),
    printcolumn(
        name = "Type",
        type_ = "string",
        json_path = r".spec.labels.node\.kubernetes\.io/instance-type",
        priority = "1"
    )
)]
#[serde(rename_all = "camelCase")]
pub struct UpcomingNodeSpec {
    /// Labels that the node registers with.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(schema_with = "schema::labels")]
    pub labels: BTreeMap<String, String>,
    /// The machine's allocatable resources, as quantities by resource name.
    #[schemars(schema_with = "schema::resources")]
    pub resources: BTreeMap<String, Quantity>,
    /// Taints that the node registers with.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::taints")]
    pub taints: Vec<Taint>,
    /// The machine's id in BigFleet.
    #[serde(default, rename = "machineID", skip_serializing_if = "Option::is_none")]
    #[schemars(length(min = 1, max = 1024))]
    pub machine_id: Option<String>,
}

/// The machine's progress in joining or leaving the cluster.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("required" = ["phase"]))]
pub struct UpcomingNodeStatus {
    /// The machine's lifecycle phase in this cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::node_phase")]
    pub phase: Option<UpcomingNodePhase>,
    /// The machine's Node, once it has registered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::object_reference")]
    pub node_ref: Option<ObjectReference>,
    /// The provider's id for the host.
    #[serde(default, rename = "providerID", skip_serializing_if = "Option::is_none")]
    pub provider_id: Option<String>,
    /// When the shard first reported the machine to the operator.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::time")]
    pub provisioning_start_time: Option<Time>,
    /// The reason for the failure, while the phase is Failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(length(max = 1024))]
    pub last_error: Option<String>,
}

/// A machine's lifecycle phase in a cluster.
#[derive(Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum UpcomingNodePhase {
    /// The host is being created.
    Provisioning,
    /// The host exists and is not bound to the cluster yet.
    Launched,
    /// The machine is joining the cluster.
    Registered,
    /// The machine has joined the cluster.
    Ready,
    /// The machine is leaving the cluster.
    Draining,
    /// The machine's node has been drained.
    Drained,
    /// The machine failed, or its drain timed out.
    Failed,
    /// A value from a newer API version. It is never written.
    #[serde(other)]
    Unknown,
}
