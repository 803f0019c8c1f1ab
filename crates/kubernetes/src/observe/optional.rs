//! The kinds that placement can do without: those of attach limits, devices, gangs, load balancers, namespace limits, pools and reservations.

use bigfleet_operator::placement::{CapacityPool, NodePool, Observation};
use kube::api::ObjectMeta;
use serde::Deserialize;
use serde_json::{Error, Value};

use super::{devices, namespace_limits, reservations};

const TEMPLATES: [&str; 5] = ["PodTemplate", "Deployment", "StatefulSet", "ReplicaSet", "Job"];

/// The deletion of an object that [`optional`] reads; `None` for any other kind.
#[must_use]
pub fn optional_gone(kind: &str, meta: &ObjectMeta) -> Option<Observation> {
    let (namespace, name) = super::namespaced_name(meta)?;
    Some(match kind {
        "CSINode" => Observation::AttachLimits(name, None),
        "DeviceClass" => Observation::DeviceClass(name, None),
        "ResourceSlice" => Observation::ResourceSlice(name, None),
        "ResourceClaim" => Observation::DeviceClaim((namespace, name), None),
        "ResourceClaimTemplate" => Observation::DeviceClaimTemplate((namespace, name), None),
        "DeviceTaintRule" => Observation::DeviceTaintRule(name, None),
        "Service" => Observation::NodeService((namespace, name), false),
        "CapacityPool" => Observation::Pool(name, None),
        "NodePool" => Observation::NodePool(name, None),
        "LimitRange" => Observation::LimitRange((namespace, name), None),
        "ResourceQuota" => Observation::ResourceQuota((namespace, name), None),
        "PodGroup" => Observation::PodGroup((namespace, name), None),
        "PriorityClass" => Observation::PriorityClass(name, None),
        "CapacityBuffer" | "ProvisioningRequest" => {
            Observation::Reservation(meta.uid.as_deref()?.into(), None)
        }
        _ => Observation::PodTemplate(
            (TEMPLATES.into_iter().find(|known| *known == kind)?, namespace, name),
            None,
        ),
    })
}

/// A CSINode, DeviceClass, ResourceSlice, ResourceClaim, ResourceClaimTemplate, DeviceTaintRule, Service, PriorityClass,
/// LimitRange, ResourceQuota, PodGroup, CapacityPool, NodePool, CapacityBuffer or ProvisioningRequest, or the
/// pod template of a PodTemplate, Deployment, StatefulSet, ReplicaSet or Job.
///
/// # Errors
/// The object does not have the form of its kind.
pub fn optional(kind: &str, object: &Value) -> Result<Option<Observation>, Error> {
    fn read<'v, T: Deserialize<'v> + Default>(value: &'v Value) -> Result<T, Error> {
        Option::deserialize(value).map(Option::unwrap_or_default)
    }
    let (meta, spec, status): (ObjectMeta, _, _) =
        (read(&object["metadata"])?, &object["spec"], &object["status"]);
    let mut observation = optional_gone(kind, &meta);
    match &mut observation {
        Some(Observation::AttachLimits(_, limits)) => *limits = Some(devices::attach_limits(read(spec)?)),
        Some(Observation::DeviceClass(_, class)) => *class = Some(devices::class(&meta, read(spec)?)),
        Some(Observation::ResourceSlice(_, slice)) => *slice = Some(devices::slice(read(spec)?)),
        Some(Observation::DeviceClaim(_, claim)) => *claim = Some(devices::claim(read(spec)?, read(status)?)),
        Some(Observation::DeviceClaimTemplate(_, claim)) => {
            *claim = Some(devices::claim(read(&spec["spec"])?, Default::default()))
        }
        Some(Observation::DeviceTaintRule(_, rule)) => *rule = devices::taint_rule(spec),
        Some(Observation::NodeService(_, uses_nodes)) => {
            *uses_nodes = matches!(spec["type"].as_str(), Some("LoadBalancer" | "NodePort"))
        }
        Some(Observation::Pool(_, pool)) if meta.deletion_timestamp.is_none() => {
            *pool = Some(Box::new(CapacityPool::new(object)))
        }
        Some(Observation::NodePool(_, pool)) => *pool = Some(Box::new(NodePool::new(object))),
        Some(Observation::LimitRange(_, defaults)) => {
            *defaults = Some(namespace_limits::default_requests(read(spec)?))
        }
        Some(Observation::ResourceQuota(_, left)) => {
            *left = namespace_limits::quota_left(read(spec)?, read(status)?)
        }
        Some(Observation::PodGroup(_, least)) => {
            *least = read(&spec["schedulingPolicy"]["gang"]["minCount"])?
        }
        Some(Observation::PriorityClass(_, class)) => {
            *class = Some(reservations::priority_class(&read(object)?))
        }
        Some(Observation::Reservation(_, reservation)) if meta.deletion_timestamp.is_none() => {
            *reservation = Some(Box::new(reservations::reservation(kind, meta, read(spec)?, read(status)?)));
        }
        Some(Observation::PodTemplate((_, namespace, _), template)) => {
            let size: Option<u32> = read(&spec[if kind == "Job" { "parallelism" } else { "replicas" }])?;
            let (parent, size) =
                if kind == "PodTemplate" { (object, None) } else { (spec, size.or(Some(1))) };
            *template = reservations::template(namespace, read(&parent["template"])?, size);
        }
        _ => {}
    }
    Ok(observation)
}
