//! AvailableCapacity: a hint of what the fleet could provide for one demanded profile.
#![allow(unreachable_pub, reason = "the schema derive writes a second, unreachable copy of every struct")]

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use kube::{CustomResource, KubeSchema};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Requirement;
use super::schema;

/// The profile, and the capacity that is available for it.
#[derive(CustomResource, KubeSchema, Serialize, Deserialize, Debug, Clone, PartialEq)]
#[kube(
    group = "bigfleet.lucy.sh",
    version = "v1alpha1",
    kind = "AvailableCapacity",
    plural = "availablecapacities",
    singular = "availablecapacity",
    status = "AvailableCapacityStatus",
    derive = "PartialEq",
    shortname = "avc",
    category = "fleet",
    doc = "An estimate of the machines that the fleet can provide for one profile that this cluster \
         requests. It reserves nothing.",
    printcolumn(name = "Availability", type_ = "string", json_path = ".spec.availability"),
    printcolumn(name = "Available", type_ = "integer", json_path = ".spec.availableCount"),
    printcolumn(name = "Cost", type_ = "string", json_path = ".spec.cost"),
    printcolumn(name = "Age", type_ = "date", json_path = ".metadata.creationTimestamp", priority = "1")
)]
#[serde(rename_all = "camelCase")]
pub struct AvailableCapacitySpec {
    /// The profile's requirements on node labels.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(length(max = 128), extend("x-kubernetes-list-type" = "atomic"))]
    pub requirements: Vec<Requirement>,
    /// The resources of one machine, if all matching machines have the same; otherwise empty.
    #[schemars(schema_with = "schema::resources")]
    pub resources: BTreeMap<String, Quantity>,
    /// The number of matching machines that are idle or can be created.
    #[schemars(range(min = 0))]
    pub available_count: i32,
    /// High: a matching machine is idle. Medium: one can be created. None: neither. Low is reserved.
    #[schemars(schema_with = "schema::availability")]
    pub availability: Availability,
    /// The price of the cheapest matching machine, in dollars per hour.
    #[schemars(schema_with = "schema::quantity")]
    pub cost: Quantity,
}

/// Empty in this API version.
#[derive(JsonSchema, Serialize, Deserialize, Debug, Clone, Default, PartialEq, Eq)]
pub struct AvailableCapacityStatus {}

/// How quickly capacity can be provided.
#[derive(Serialize, Deserialize, Debug, Clone, Copy, PartialEq, Eq)]
pub enum Availability {
    /// No matching machine is idle or can be created.
    None,
    /// Reserved.
    Low,
    /// A matching machine can be created.
    Medium,
    /// A matching machine is idle.
    High,
    /// A value from a newer API version. It is never written.
    #[serde(other)]
    Unknown,
}
