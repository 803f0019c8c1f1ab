//! CapacityRequest: one pod's demand.
#![allow(unreachable_pub, reason = "the schema derive writes a second, unreachable copy of every struct")]

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, Time};
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::schema;

/// The pod's resource requests and scheduling constraints.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Debug, Clone, Default, PartialEq)]
#[kube(
    group = "bigfleet.lucy.sh",
    version = "v1alpha1",
    kind = "CapacityRequest",
    plural = "capacityrequests",
    singular = "capacityrequest",
    namespaced,
    status = "CapacityRequestStatus",
    derive = "PartialEq",
    shortname = "cr",
    shortname = "crs",
    category = "fleet",
    selectable = ".status.phase",
    doc = "One pod's demand for capacity. The demand counts as long as the object exists; deleting the \
         object withdraws it.",
    printcolumn(name = "Phase", type_ = "string", json_path = ".status.phase"),
    printcolumn(name = "Priority", type_ = "integer", json_path = ".spec.priority"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp"),
    printcolumn(
        name = "Domain",
        type_ = "string",
        json_path = ".spec.coLocation.topologyKey",
        priority = "1"
    )
)]
#[serde(rename_all = "camelCase")]
pub struct CapacityRequestSpec {
    /// Requirements on node labels. A machine must meet all of them; without any, every machine matches.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 128), extend("x-kubernetes-list-type" = "atomic"))]
    pub requirements: Vec<Requirement>,
    /// The pod's resource requests, which must fit on one machine. Write a fraction as "0.5" or 500m.
    #[schemars(schema_with = "schema::resources")]
    pub resources: BTreeMap<String, Quantity>,
    /// The pod's priority. Higher priorities are served first.
    #[serde(default)]
    pub priority: i32,
    /// Topology spread constraints. Only DoNotSchedule has an effect.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 32), extend("x-kubernetes-list-type" = "atomic"))]
    pub topology_spread: Vec<TopologySpread>,
    /// Makes the pod part of a gang: a group of pods that must run in one topology domain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub co_location: Option<CoLocation>,
    /// The cost of one interruption of the workload, in dollars. Defaults to 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::quantity")]
    pub interruption_penalty: Option<Quantity>,
    /// The cost of reclaiming the pod's machine, for example by losing warm caches, in dollars. Defaults to 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::quantity")]
    pub reclamation_penalty: Option<Quantity>,
}

/// A requirement on one node label.
#[derive(KubeSchema, Serialize, Deserialize, Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
#[x_kube(
    validation = Rule::new("self.operator in ['In', 'NotIn'] ? has(self.values) && size(self.values) > 0 : !has(self.values) || size(self.values) == 0")
        .message("In and NotIn need at least one value; Exists and DoesNotExist take none")
)]
#[serde(rename_all = "camelCase")]
pub struct Requirement {
    /// The label key.
    #[schemars(length(min = 1, max = 317))]
    pub key: String,
    /// In, NotIn, Exists or DoesNotExist.
    #[schemars(schema_with = "schema::operator")]
    pub operator: String,
    /// The values for In and NotIn. Empty for the other operators.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(schema_with = "schema::values")]
    pub values: Vec<String>,
}

/// Spreads pods over the topology domains of one node label.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Default, PartialEq, Eq)]
#[serde(rename_all = "camelCase")]
pub struct TopologySpread {
    /// The node label whose values are the topology domains.
    #[schemars(length(min = 1, max = 317))]
    pub topology_key: String,
    /// The largest allowed difference between the pod counts of two domains.
    #[schemars(range(min = 1))]
    pub max_skew: i32,
    /// DoNotSchedule enforces the constraint; ScheduleAnyway ignores it.
    #[schemars(schema_with = "schema::when_unsatisfiable")]
    pub when_unsatisfiable: String,
}

/// Pods that must run within one domain.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
pub struct CoLocation {
    /// Selects the pods of the gang.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::label_selector")]
    pub label_selector: Option<LabelSelector>,
    /// The node label that must have the same value on all of the gang's nodes.
    #[schemars(length(min = 1, max = 317))]
    pub topology_key: String,
}

/// Whether the shard has received the request.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Default, PartialEq)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("required" = ["phase"]))]
pub struct CapacityRequestStatus {
    /// Pending until the shard has accepted the demand, then permanently Acknowledged. Acknowledged does not mean that a
    /// machine is being provisioned.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::request_phase")]
    pub phase: Option<CapacityRequestPhase>,
    /// When the request was acknowledged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(schema_with = "schema::time")]
    pub acknowledged_at: Option<Time>,
}

/// Whether the shard has received the request.
#[derive(Serialize, Deserialize, Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum CapacityRequestPhase {
    /// The shard has not accepted the demand yet.
    #[default]
    Pending,
    /// The demand is in the shard's table.
    Acknowledged,
    /// A value from a newer API version. It is never written.
    #[serde(other)]
    Unknown,
}
