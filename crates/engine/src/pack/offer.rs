//! The resources that a new node offers to the pods of one cluster.

use std::sync::Arc;

use bigfleet_types::placement::{ATTACHABLE_VOLUMES, NodeReport, UnitDemand};
use bigfleet_types::{NanoDollars, ResourceName, Resources, is_extended, provider};

use crate::base::hash::Map;
use crate::base::index::{CapacityIx, ClassIx, ValueIx};
use crate::model::resource_vector::ResourceVector;
use crate::pass::Pass;

pub(super) const PODS: &str = "pods";
/// The kubelet's default.
const DEFAULT_PODS: i64 = 110;

/// All that a cluster's offers depend on besides the class: the resource names, the smallest reservation, the
/// smallest memory overhead, each reported type, and the node cost.
pub(super) type OfferInputs = (Vec<ResourceName>, ResourceVector, i64, Vec<TypeInputs>, NanoDollars);

/// A reported type, its allocatable resources and overhead, and whether the DaemonSets need more memory than it has.
type TypeInputs = (Arc<str>, [ResourceVector; 2], bool);

/// Translates resources into a cluster's own dimensions: the resources that its units request, sorted by
/// name.
pub(super) struct Offers<'a> {
    names: Vec<ResourceName>,
    report: Option<&'a NodeReport>,
    /// By dimension: the smallest reservation known in the cluster.
    reserved: ResourceVector,
    /// The memory that DaemonSets take in every row. A machine needs it even for pods that request none.
    daemon_memory: i64,
    /// What each on-demand or spot node costs in an hour besides its machine.
    pub(super) node_cost: NanoDollars,
    /// By provider, instance type, node class and declared capacity.
    known: Map<(ValueIx, ValueIx, ValueIx, CapacityIx), ResourceVector>,
}

impl<'a> Offers<'a> {
    pub(super) fn new<'d>(
        demands: impl Iterator<Item = &'d UnitDemand> + Clone,
        report: Option<&'a NodeReport>,
        node_cost: NanoDollars,
    ) -> Self {
        let daemon_memory = demands.clone().map(|demand| demand.overhead.get("memory")).min().unwrap_or(0);
        let requested = demands.flat_map(|demand| &demand.units).flat_map(|unit| unit.resources.iter());
        let mut names = vec![ResourceName::new(PODS)];
        for (name, _) in requested {
            if let Err(at) = names.binary_search(name) {
                names.insert(at, name.clone());
            }
        }
        let smallest = |name: &ResourceName| {
            let types =
                report.filter(|_| matches!(name.as_str(), "cpu" | "memory")).map(|report| &report.types);
            types.and_then(|types| types.values().map(|known| known.reserved.get(name.as_str())).min())
        };
        let reserved = names.iter().map(|name| smallest(name).unwrap_or(0)).collect();
        Self { names, report, reserved, daemon_memory, node_cost, known: Map::default() }
    }

    pub(super) fn inputs(&self) -> OfferInputs {
        let types = self.report.iter().flat_map(|report| &report.types);
        let types = types.map(|(name, known)| {
            let sizes = [&known.allocatable, &known.overhead].map(|one| self.vector(one));
            (name.clone(), sizes, known.allocatable.get("memory") < self.daemon_memory)
        });
        (self.names.clone(), self.reserved.clone(), self.daemon_memory, types.collect(), self.node_cost)
    }

    pub(super) fn has_report(&self) -> bool {
        self.report.is_some()
    }

    pub(super) fn vector(&self, resources: &Resources) -> ResourceVector {
        self.names.iter().map(|name| resources.get(name.as_str())).collect()
    }

    /// The resources that one pod takes: its requests, and one `pods` slot unless it requests more.
    pub(super) fn request(&self, resources: &Resources) -> ResourceVector {
        let amount = |name: &str| resources.get(name).max(i64::from(name == PODS));
        self.names.iter().map(|name| amount(name.as_str())).collect()
    }

    /// The amounts of those resources that `wanted` has.
    pub(super) fn resources(&self, amounts: &ResourceVector, wanted: &Resources) -> Resources {
        let named = self.names.iter().cloned().zip(amounts.amounts().iter().copied());
        Resources::from_amounts(named.filter(|(name, _)| wanted.get(name.as_str()) > 0))
    }

    /// What a machine of a class offers before a row's overhead.
    pub(super) fn of(&mut self, pass: &Pass<'_>, class: ClassIx) -> &ResourceVector {
        let class = pass.fleet.classes.get(class);
        let key =
            (class.traits.provider, class.traits.instance_type, class.traits.node_class, class.capacity);
        self.known.entry(key).or_insert_with(|| {
            let instance_type = pass.symbols.value_text(class.traits.instance_type);
            let provider =
                pass.symbols.value_text(class.traits.provider).map_or(provider::DEFAULT, |name| name);
            let node_class = pass.symbols.value_text(class.traits.node_class).map_or("", |name| name);
            let reported = self.report.zip(instance_type).and_then(|(report, name)| {
                provider::reported_type(&report.types, provider, name, node_class)
            });
            let capacity = |name: &ResourceName| {
                pass.symbols.dimensions.find(name).map_or(0, |at| class.traits.capacity.get(at))
            };
            let declared = capacity(&ResourceName::new("memory"));
            let memory = reported.map_or(declared, |known| known.allocatable.get("memory"));
            if declared > 0 && memory < self.daemon_memory {
                return self.names.iter().map(|_| 0).collect();
            }
            let offer = |(dimension, resource): (usize, &ResourceName)| {
                let name = resource.as_str();
                let declared = match (capacity(resource), name) {
                    (0, PODS) => DEFAULT_PODS,
                    (0, "ephemeral-storage") => i64::MAX,
                    (0, _) if name.starts_with(ATTACHABLE_VOLUMES) => smallest_limit(self.report, name),
                    (declared, _) => declared,
                };
                let Some(reported) = reported else {
                    return (declared - self.reserved.get(dimension)).max(0);
                };
                let allocatable = match reported.allocatable.get(name) {
                    // Device plugins register after the node has joined.
                    0 if is_extended(name) || matches!(name, PODS | "ephemeral-storage") => declared,
                    0 if name.starts_with(ATTACHABLE_VOLUMES) => declared,
                    allocatable => allocatable,
                };
                (allocatable - reported.overhead.get(name)).max(0)
            };
            self.names.iter().enumerate().map(offer).collect()
        })
    }
}

/// The attach limit of a type that has shown none: the smallest in the cluster, or no limit.
fn smallest_limit(report: Option<&NodeReport>, name: &str) -> i64 {
    let limits =
        report.iter().flat_map(|report| report.types.values()).map(|known| known.allocatable.get(name));
    limits.filter(|limit| *limit > 0).min().unwrap_or(i64::MAX)
}
