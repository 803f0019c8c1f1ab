//! What the labels of a node say, on the common clouds.

use bigfleet_catalogue::{Catalogue, parse_capacity_type};
use bigfleet_operator::placement::Labels;
use bigfleet_types::attributes::{self, Hardware};
use bigfleet_types::{CapacityType, Resources, keys};

pub(super) const ARCH: &str = "kubernetes.io/arch";
pub(super) const ARCH_BETA: &str = "beta.kubernetes.io/arch";
pub(super) const AMD64: &str = "amd64";
pub(super) const ARM64: &str = "arm64";
pub(super) const OS: &str = "kubernetes.io/os";
const CONTROL_PLANE: [&str; 3] = [
    "node-role.kubernetes.io/control-plane",
    "node-role.kubernetes.io/master",
    "node-role.kubernetes.io/controlplane",
];
/// Labels whose value names a capacity type.
const CAPACITY_TYPES: [&str; 8] = [
    keys::CAPACITY_TYPE,
    keys::CAPACITY_TYPE_KARPENTER,
    "eks.amazonaws.com/capacityType",
    "cloud.google.com/gke-provisioning",
    "kubernetes.azure.com/scalesetpriority",
    "kubernetes.azure.com/priority",
    "node.kubernetes.io/lifecycle",
    "node-lifecycle",
];
/// Labels that are `true` on spot nodes.
const SPOT_FLAGS: [&str; 3] =
    ["cloud.google.com/gke-spot", "cloud.google.com/gke-preemptible", "node-role.kubernetes.io/spot-worker"];
/// Parts of the keys of labels that describe a machine's hardware.
const HARDWARE: [&str; 8] =
    ["instance-", "machine-family", "gpu", "accelerator", "sku", "cpu", "nvidia.com/", "feature.node."];
const ZONAL: [&str; 4] = ["zone", "zone-id", "location", "region"];

/// What decides the value of a label on a new node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    Node,
    Zone,
    InstanceType,
    CapacityType,
    NodeGroup,
}

pub(super) fn scope(key: &str) -> Scope {
    match key {
        keys::HOSTNAME | keys::MACHINE_ID => Scope::Node,
        _ if key.rsplit('/').next().is_some_and(|name| ZONAL.contains(&name)) => Scope::Zone,
        _ if CAPACITY_TYPES.contains(&key) || SPOT_FLAGS.contains(&key) => Scope::CapacityType,
        _ if key.contains('/') && HARDWARE.iter().any(|part| key.contains(part)) => Scope::InstanceType,
        _ => Scope::NodeGroup,
    }
}

fn first<'a>(labels: &'a Labels, keys: &[&str]) -> Option<&'a str> {
    keys.iter().filter_map(|key| labels.get(*key)).map(String::as_str).find(|value| !value.is_empty())
}

pub(super) fn instance_type(labels: &Labels) -> Option<&str> {
    first(labels, &[keys::INSTANCE_TYPE, keys::INSTANCE_TYPE_BETA])
}

pub(super) fn zone(labels: &Labels) -> &str {
    first(labels, &[keys::ZONE, keys::ZONE_BETA]).unwrap_or_default()
}

pub(super) fn architecture(labels: &Labels) -> Option<&str> {
    first(labels, &[ARCH, ARCH_BETA])
}

pub(super) fn system(labels: &Labels) -> &str {
    first(labels, &[OS, "beta.kubernetes.io/os"]).unwrap_or("linux")
}

pub(super) fn is_control_plane(labels: &Labels) -> bool {
    CONTROL_PLANE.iter().any(|key| labels.contains_key(*key))
}

/// `None` if no label says it.
pub(super) fn capacity_type(labels: &Labels) -> Option<CapacityType> {
    let is_spot = SPOT_FLAGS.iter().any(|key| labels.get(*key).is_some_and(|value| value == "true"));
    let named = || CAPACITY_TYPES.iter().find_map(|key| parse_capacity_type(labels.get(*key)?));
    is_spot.then_some(CapacityType::Spot).or_else(named)
}

/// The architecture that the name of an instance type implies. Price lists write names in any case.
pub(super) fn architecture_of_name(name: &str) -> &'static str {
    let (name, none) = (name.to_ascii_lowercase(), Resources::EMPTY);
    let architecture = Hardware::new(&name, &none).get(attributes::ARCH, |_| None);
    if architecture.as_deref() == Some(ARM64) { ARM64 } else { AMD64 }
}

pub(super) fn has_arm64(catalogue: &Catalogue) -> bool {
    catalogue.entries().any(|entry| {
        architecture(&entry.labels).unwrap_or_else(|| architecture_of_name(&entry.instance_type)) == ARM64
    })
}

pub(super) fn is_burstable(instance_type: &str) -> bool {
    let (name, none) = (instance_type.to_ascii_lowercase(), Resources::EMPTY);
    Hardware::new(&name, &none).get(attributes::BURSTABLE, |_| None).is_some_and(|value| value == "true")
}

pub(super) fn pool(labels: &Labels) -> Option<&str> {
    first(labels, &[keys::POOL, keys::POOL_KARPENTER])
}
