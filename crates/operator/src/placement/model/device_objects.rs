//! The objects of dynamic resource allocation (DRA), reduced to the fields that affect scheduling.
//!
//! Every struct is non-exhaustive: start from `Default::default()` and set fields.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::objects::{NodeTerm, Toleration, Uid};

/// An entry of a pod's `spec.resourceClaims`.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ClaimSource {
    /// The name of a ResourceClaimTemplate, from which each pod gets a claim of its own.
    Template(String),
    /// The name of a ResourceClaim, which other pods may use too.
    Shared(String),
}

/// What a selector can read of a device.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Device {
    /// The name of its driver.
    pub driver: String,
    /// By name. A name without a domain belongs to the driver's.
    pub attributes: BTreeMap<String, Attribute>,
    /// Quantities, named like attributes.
    pub capacity: BTreeMap<String, String>,
    /// `allowMultipleAllocations`.
    #[serde(skip)]
    pub consumable: bool,
}

/// The value of a device attribute.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Attribute {
    /// A truth value.
    Bool(bool),
    /// A number.
    Int(i64),
    /// A text.
    String(String),
    /// A semantic version.
    Version(String),
}

/// A device in a ResourceSlice.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SliceDevice {
    /// `driver/pool/name`.
    pub id: String,
    /// Its properties.
    pub device: Arc<Device>,
    /// Key, value and effect of each taint.
    pub taints: Vec<(String, String, String)>,
    /// Whether it consumes counters that it shares with other devices.
    pub partitionable: bool,
}

/// A ResourceSlice.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ResourceSlice {
    /// `spec.nodeName`; empty if its devices are not local to one node.
    pub node: String,
    /// `driver/pool`.
    pub pool: String,
    /// Only the slices of a pool's highest generation count.
    pub generation: i64,
    /// How many slices that generation has.
    pub slices: usize,
    /// Its devices.
    pub devices: Vec<SliceDevice>,
}

/// A DeviceClass.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DeviceClass {
    /// CEL expressions that must all hold.
    pub selectors: Vec<String>,
    /// `spec.extendedResourceName`.
    pub extended_resource: Option<String>,
    /// The annotation `bigfleet.lucy.sh/resource`: the name under which providers declare these devices.
    pub declared_resource: Option<String>,
}

/// A request for devices of one class.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DeviceRequest {
    /// The name of the DeviceClass.
    pub class: String,
    /// CEL expressions that must hold in addition to those of the class.
    pub selectors: Vec<String>,
    /// How many devices; `None` for all that match on the node.
    pub count: Option<u32>,
    /// The device taints that it tolerates.
    pub tolerations: Vec<Toleration>,
}

/// A ResourceClaim, or the claim of a ResourceClaimTemplate.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DeviceClaim {
    /// Each request with its alternatives, best first.
    pub requests: Vec<Vec<DeviceRequest>>,
    /// Whether it has constraints between its devices, which placement does not check.
    pub constrained: bool,
    /// A feature that it uses and placement does not model, such as `adminAccess`.
    pub unsupported: Option<&'static str>,
    /// The [`SliceDevice::id`] of each device that it holds; `None` until it is allocated.
    pub allocated: Option<Vec<String>>,
    /// The nodes that can use its allocation; `None` for all.
    pub node_terms: Option<Vec<NodeTerm>>,
    /// The pods for which it is reserved. Empty if anything else holds it.
    pub consumers: Vec<Uid>,
}

/// A DeviceTaintRule.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DeviceTaintRule {
    /// The driver of the devices that it taints; `None` for any.
    pub driver: Option<String>,
    /// Their pool; `None` for any.
    pub pool: Option<String>,
    /// Their name; `None` for any.
    pub device: Option<String>,
    /// Key, value and effect.
    pub taint: (String, String, String),
}

impl DeviceTaintRule {
    pub(super) fn selects(&self, device: &SliceDevice) -> bool {
        // Only a pool's name may contain a slash.
        let parts =
            device.id.split_once('/').and_then(|(driver, rest)| Some((driver, rest.rsplit_once('/')?)));
        parts.is_some_and(|(driver, (pool, name))| {
            let wanted = [(&self.driver, driver), (&self.pool, pool), (&self.device, name)];
            wanted.into_iter().all(|(wanted, own)| wanted.as_ref().is_none_or(|wanted| wanted == own))
        })
    }
}
