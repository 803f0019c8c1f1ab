//! DRA objects, and the attach limits of CSI drivers.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_operator::objects::Toleration;
use bigfleet_operator::placement::{
    Attribute, Device, DeviceClaim, DeviceClass, DeviceRequest, DeviceTaintRule, ResourceSlice, SliceDevice,
};
use k8s_openapi::api::resource::v1;
use k8s_openapi::api::storage::v1::CSINodeSpec;
use kube::api::ObjectMeta;
use serde_json::Value;

use super::annotation;
use super::constraints::selector_terms;

pub(super) fn attach_limits(spec: CSINodeSpec) -> BTreeMap<String, u32> {
    spec.drivers
        .into_iter()
        .filter_map(|driver| Some((driver.name, u32::try_from(driver.allocatable?.count?).ok()?)))
        .collect()
}

fn expressions(selectors: Option<Vec<v1::DeviceSelector>>) -> Vec<String> {
    selectors.into_iter().flatten().map(|selector| selector.cel.unwrap_or_default().expression).collect()
}

pub(super) fn class(meta: &ObjectMeta, spec: v1::DeviceClassSpec) -> DeviceClass {
    let mut class = DeviceClass {
        selectors: expressions(spec.selectors),
        extended_resource: spec.extended_resource_name,
        ..DeviceClass::default()
    };
    // A name such as `cpu` would make every machine look as if it had the devices.
    let is_resource = |name: &&str| name.contains('/') && name.bytes().all(|byte| byte.is_ascii_graphic());
    class.declared_resource =
        annotation(meta, "bigfleet.lucy.sh/resource").map(str::trim).filter(is_resource).map(str::to_owned);
    class
}

pub(super) fn slice(spec: v1::ResourceSliceSpec) -> ResourceSlice {
    let mut slice = ResourceSlice {
        node: spec.node_name.unwrap_or_default(),
        pool: format!("{}/{}", spec.driver, spec.pool.name),
        generation: spec.pool.generation,
        slices: usize::try_from(spec.pool.resource_slice_count).unwrap_or(0),
        ..ResourceSlice::default()
    };
    for object in spec.devices.into_iter().flatten() {
        let (mut entry, mut device) = (SliceDevice::default(), Device::default());
        device.driver.clone_from(&spec.driver);
        device.attributes = object
            .attributes
            .into_iter()
            .flatten()
            .filter_map(|(name, value)| Some((name, attribute(value)?)))
            .collect();
        device.capacity =
            object.capacity.into_iter().flatten().map(|(name, capacity)| (name, capacity.value.0)).collect();
        device.consumable = object.allow_multiple_allocations == Some(true);
        entry.id = format!("{}/{}", slice.pool, object.name);
        entry.device = Arc::new(device);
        entry.taints = object
            .taints
            .into_iter()
            .flatten()
            .map(|taint| (taint.key, taint.value.unwrap_or_default(), taint.effect))
            .collect();
        entry.partitionable = object.consumes_counters.is_some_and(|counters| !counters.is_empty());
        slice.devices.push(entry);
    }
    slice
}

fn attribute(value: v1::DeviceAttribute) -> Option<Attribute> {
    (value.bool.map(Attribute::Bool))
        .or(value.int.map(Attribute::Int))
        .or(value.string.map(Attribute::String))
        .or(value.version.map(Attribute::Version))
}

pub(super) fn claim(spec: v1::ResourceClaimSpec, status: v1::ResourceClaimStatus) -> DeviceClaim {
    let (mut claim, devices) = (DeviceClaim::default(), spec.devices.unwrap_or_default());
    claim.constrained = devices.constraints.is_some_and(|constraints| !constraints.is_empty());
    for object in devices.requests.into_iter().flatten() {
        let is_admin = object.exactly.as_ref().is_some_and(|exact| exact.admin_access == Some(true));
        let exact = object.exactly.map(
            |v1::ExactDeviceRequest {
                 allocation_mode,
                 capacity,
                 count,
                 device_class_name,
                 selectors,
                 tolerations,
                 ..
             }| {
                v1::DeviceSubRequest {
                    allocation_mode,
                    capacity,
                    count,
                    device_class_name,
                    selectors,
                    tolerations,
                    ..Default::default()
                }
            },
        );
        let alternatives =
            Vec::from_iter(exact.into_iter().chain(object.first_available.into_iter().flatten()));
        let is_known = |one: &v1::DeviceSubRequest| {
            matches!(one.allocation_mode.as_deref(), None | Some("ExactCount" | "All"))
        };
        if is_admin {
            claim.unsupported = Some("adminAccess");
        } else if alternatives.iter().any(|one| one.capacity.is_some()) {
            claim.unsupported = Some("consumable capacity");
        } else if alternatives.is_empty() || !alternatives.iter().all(is_known) {
            claim.unsupported = Some("an unknown kind of request");
        }
        claim.requests.push(alternatives.into_iter().map(request).collect());
    }
    if let Some(allocation) = status.allocation {
        let results = allocation.devices.and_then(|devices| devices.results).into_iter().flatten();
        let held = results.filter(|result| result.admin_access != Some(true));
        claim.allocated =
            Some(held.map(|result| format!("{}/{}/{}", result.driver, result.pool, result.device)).collect());
        claim.node_terms = allocation.node_selector.as_ref().map(selector_terms);
    }
    let pods =
        status.reserved_for.into_iter().flatten().map(|one| (one.resource == "pods").then(|| one.uid.into()));
    claim.consumers = pods.collect::<Option<_>>().unwrap_or_default();
    claim
}

fn request(object: v1::DeviceSubRequest) -> DeviceRequest {
    let toleration = |one: v1::DeviceToleration| {
        let [key, operator, value, effect] =
            [one.key, one.operator, one.value, one.effect].map(Option::unwrap_or_default);
        Toleration { key, operator, value, effect }
    };
    DeviceRequest {
        class: object.device_class_name,
        selectors: expressions(object.selectors),
        count: (object.allocation_mode.as_deref() != Some("All"))
            .then(|| u32::try_from(object.count.unwrap_or(1).max(1)).unwrap_or(u32::MAX)),
        tolerations: object.tolerations.into_iter().flatten().map(toleration).collect(),
    }
}

/// `None` for a rule without a selector, which taints no device.
pub(super) fn taint_rule(spec: &Value) -> Option<DeviceTaintRule> {
    let selector = spec["deviceSelector"].as_object()?;
    let mut rule = DeviceTaintRule::default();
    [rule.driver, rule.pool, rule.device] =
        ["driver", "pool", "device"].map(|field| selector.get(field)?.as_str().map(str::to_owned));
    rule.taint = ["key", "value", "effect"]
        .map(|field| spec["taint"][field].as_str().unwrap_or_default().to_owned())
        .into();
    Some(rule)
}
