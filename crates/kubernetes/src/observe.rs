//! Converts Kubernetes objects into the observations that the operator's placement reads. No I/O.
//!
//! Each function returns `None` for an object that lacks the name or uid that identifies it.

pub(crate) mod constraints;
mod devices;
mod namespace_limits;
mod optional;
mod protections;
mod reservations;
mod rollout;
mod storage;
mod workloads;

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_operator::io::Input;
use bigfleet_operator::objects::NodeStatus;
use bigfleet_operator::placement::{Budget, Observation};
use bigfleet_types::{Quantity, ResourceName, Resources, Rounding, UnixNanos};
use k8s_openapi::api::core::v1::{Namespace, Node, NodeCondition};
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use kube::api::ObjectMeta;

pub use self::optional::{optional, optional_gone};
pub use self::reservations::status_json;
pub use self::rollout::restart_obstacle;
pub use self::storage::{claim, storage_class, volume};
pub use self::workloads::{
    daemon_set, pod, replica_set, replica_set_scale, scheduling_failure, stateful_set, stateful_set_scale,
};
use crate::crd;

/// A Node. An allocatable amount that cannot be read counts as zero.
#[must_use]
pub fn node(object: &Node) -> Option<Input> {
    let meta = &object.metadata;
    meta.name.as_ref()?;
    let status = object.status.as_ref();
    let allocatable = status.and_then(|status| status.allocatable.as_ref()).into_iter().flatten();
    let conditions = || status.and_then(|status| status.conditions.as_ref()).into_iter().flatten();
    let amount = |name: &str, text: &str| {
        Some((ResourceName::new(name), Resources::amount(name, Quantity::parse(text).ok()?, Rounding::Down)))
    };
    let mut observed = NodeStatus {
        allocatable: Resources::from_amounts(allocatable.filter_map(|(name, text)| amount(name, &text.0))),
        capacity: Resources::from_amounts(
            ["cpu", "memory"]
                .into_iter()
                .filter_map(|name| amount(name, &status?.capacity.as_ref()?.get(name)?.0)),
        ),
        created: meta.creation_timestamp.as_ref().map(unix_nanos).unwrap_or_default(),
        ..NodeStatus::default()
    };
    let created = observed.created;
    let since =
        |condition: &NodeCondition| condition.last_transition_time.as_ref().map_or(created, unix_nanos);
    observed.ready_changed = conditions().find(|condition| condition.type_ == "Ready").map(since);
    observed.heartbeat =
        conditions().filter_map(|one| one.last_heartbeat_time.as_ref()).map(unix_nanos).max();
    let others = conditions().filter(|condition| condition.type_ != "Ready");
    observed.conditions = others.map(|one| (one.type_.clone(), one.status.clone(), since(one))).collect();
    // The order in which agents write their conditions may vary.
    observed.conditions.sort_unstable();
    let info = status.and_then(|status| status.node_info.as_ref());
    observed.kubelet_version = info.map(|info| info.kubelet_version.clone()).unwrap_or_default();
    observed.deleting = meta.deletion_timestamp.is_some();
    let attached = status.into_iter().flat_map(|status| status.volumes_attached.iter().flatten());
    let in_use = status.into_iter().flat_map(|status| status.volumes_in_use.iter().flatten());
    observed.volumes = attached.map(|volume| &volume.name).chain(in_use).collect::<BTreeSet<_>>().len();
    Some(Input::Node(Arc::new(crate::convert::node(object)), observed))
}

/// A CapacityRequest, with the uid of the pod that owns it.
#[must_use]
pub fn request(object: &crd::CapacityRequest) -> Option<Input> {
    let request = crd::convert::capacity_request(object).ok()?;
    let mut owners = object.metadata.owner_references.iter().flatten();
    let pod = owners.find(|owner| owner.kind == "Pod" && owner.api_version == "v1");
    Some(Input::Request(Arc::new(request), pod.map(|owner| owner.uid.as_str().into())))
}

/// A PodDisruptionBudget. It allows no disruption until its controller has seen the current spec, as in the Eviction API.
#[must_use]
pub fn budget(object: &PodDisruptionBudget) -> Option<Observation> {
    let generation = object.metadata.generation.unwrap_or(0);
    let status =
        object.status.as_ref().filter(|status| status.observed_generation.unwrap_or(0) >= generation);
    let mut budget = Budget {
        selector: object.spec.as_ref().and_then(|spec| spec.selector.as_ref()).map(crd::convert::selector),
        disruptions_allowed: status
            .and_then(|status| u32::try_from(status.disruptions_allowed?).ok())
            .unwrap_or(0),
        ..Budget::default()
    };
    let policy = object.spec.as_ref().and_then(|spec| spec.unhealthy_pod_eviction_policy.as_deref());
    budget.allows_unready = policy == Some("AlwaysAllow")
        || object.status.as_ref().is_some_and(|status| {
            status.current_healthy >= status.desired_healthy && status.desired_healthy > Some(0)
        });
    Some(Observation::Budget(namespaced_name(&object.metadata)?, Some(budget)))
}

/// A Namespace's labels.
#[must_use]
pub fn namespace(object: &Namespace) -> Option<Observation> {
    let name = object.metadata.name.clone()?;
    let mut labels = object.metadata.labels.clone().unwrap_or_default();
    labels.insert("kubernetes.io/metadata.name".to_owned(), name.clone());
    Some(Observation::Namespace(name, Some(labels)))
}

/// An object's namespace and name.
pub(crate) fn namespaced_name(meta: &ObjectMeta) -> Option<(String, String)> {
    Some((meta.namespace.clone().unwrap_or_default(), meta.name.clone()?))
}

fn annotation<'a>(meta: &'a ObjectMeta, key: &str) -> Option<&'a str> {
    meta.annotations.as_ref()?.get(key).map(String::as_str)
}

fn non_empty(text: Option<&String>) -> Option<&str> {
    text.map(String::as_str).filter(|text| !text.is_empty())
}

fn unix_nanos(time: &Time) -> UnixNanos {
    UnixNanos(i64::try_from(time.0.as_nanosecond().max(0)).unwrap_or(i64::MAX))
}
