//! The custom resources of `bigfleet.lucy.sh/v1alpha1`.
//!
//! | Kind | Scope | Written by | Meaning |
//! |---|---|---|---|
//! | [`CapacityRequest`] | namespace | users, pod controller; operator (status) | one pod's demand |
//! | [`UpcomingNode`] | cluster | operator | a machine that is joining, in or leaving this cluster |
//! | [`AvailableCapacity`] | cluster | operator | a hint of what the fleet could provide |
//! | `CapacityPool` | cluster | users; operator (status) | which machines the cluster may use |
//!
//! The types accept unknown fields and enum values from newer versions, whereas the schemas validate
//! strictly. [`manifest`] generates the CRDs, [`install`] applies them to a cluster, and [`names`] and
//! [`convert`] map to and from the operator core's types.

#![allow(
    clippy::duplicated_attributes,
    reason = "the derive takes one `printcolumn` with equal keys for each column"
)]

mod available_capacity;
mod capacity_pool;
mod capacity_request;
pub mod convert;
pub mod install;
pub mod manifest;
pub mod names;
mod schema;
mod upcoming_node;

pub use available_capacity::{
    Availability, AvailableCapacity, AvailableCapacitySpec, AvailableCapacityStatus,
};
pub use capacity_request::{
    CapacityRequest, CapacityRequestPhase, CapacityRequestSpec, CapacityRequestStatus, CoLocation,
    Requirement, TopologySpread,
};
pub use upcoming_node::{UpcomingNode, UpcomingNodePhase, UpcomingNodeSpec, UpcomingNodeStatus};

/// The API group of all kinds.
pub const GROUP: &str = "bigfleet.lucy.sh";
/// The only version so far.
pub const VERSION: &str = "v1alpha1";
/// Field manager of the operator: status and read-backs.
pub const OPERATOR: &str = "bigfleet-operator";
/// Field manager of the pod controller: the spec of CapacityRequests.
pub const POD_CONTROLLER: &str = "bigfleet-unschedulable-pod-controller";
