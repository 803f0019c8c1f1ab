//! The devices that one pod needs, and their choice among those of a node or an instance type.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::sync::Arc;

use bigfleet_types::{ResourceName, Resources, is_extended};

use crate::objects::NodeTerm;
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::device_objects::{ClaimSource, Device, DeviceRequest, SliceDevice};
use crate::placement::model::devices::Devices;
use crate::placement::model::instance_types::{Facts, InstanceTypes};
use crate::placement::model::matching::admits;
use crate::placement::model::objects::PodSpec;

/// The maximum number of combinations of `firstAvailable` alternatives that are tried.
const MAX_VARIANTS: usize = 16;
const NOT_WATCHED: &str = "it has a DRA resource claim, and the operator cannot read the API resource.k8s.io/v1; its log says what is missing";

/// A request and its number of devices; `None` for all that match.
type Wanted<'a> = (&'a DeviceRequest, Option<u32>);

#[derive(Debug, Default)]
pub(crate) struct DeviceNeeds<'a> {
    /// The ways to satisfy its unallocated claims, best first. A request of a shared claim has that claim's name.
    variants: Vec<Vec<(&'a DeviceRequest, Option<&'a str>)>>,
    /// Its extended resources that a class serves on nodes which do not list them.
    extended: Vec<(&'a str, Wanted<'a>)>,
    /// The names of its unallocated shared claims.
    pub(crate) shared: Vec<&'a str>,
    /// A node must meet one term of each list, because these claims are allocated.
    pub(crate) node_terms: Vec<&'a [NodeTerm]>,
    pub(crate) constrained: bool,
    /// See [`Devices::companions`].
    companions: Vec<&'a ResourceName>,
}

impl<'a> DeviceNeeds<'a> {
    /// `generated` are the claims that an existing pod got from its templates. A replacement gets new ones.
    ///
    /// # Errors
    /// A message for the pod's owner: why its claims cannot be planned, and what to do.
    pub(crate) fn of(cluster: &'a Cluster, spec: &'a PodSpec, generated: &[String]) -> Result<Self, String> {
        let (devices, mut needs) = (&cluster.devices, Self::default());
        if spec.resource_claims && (!devices.is_watched || spec.device_claims.is_empty()) {
            return Err(NOT_WATCHED.to_owned());
        }
        for (name, amount) in spec.requests.iter().filter(|(name, _)| is_extended(name.as_str())) {
            let count = Some(u32::try_from(amount).unwrap_or(u32::MAX));
            needs
                .extended
                .extend(devices.serving(name.as_str()).map(|request| (name.as_str(), (request, count))));
        }
        if !(spec.device_claims.is_empty() && needs.extended.is_empty()) {
            needs.variants.push(Vec::new());
            needs.companions = devices.companions(spec);
        }
        for (at, source) in spec.device_claims.iter().enumerate() {
            let (kind, name, own, shared) = match source {
                ClaimSource::Shared(name) => ("ResourceClaim", name, None, Some(&**name)),
                ClaimSource::Template(name) => ("ResourceClaimTemplate", name, generated.get(at), None),
            };
            let own = own.and_then(|own| devices.claim(&spec.namespace, own));
            let claim = own.or_else(|| devices.of_source(&spec.namespace, source));
            let claim = claim.ok_or_else(|| format!("its {kind} {name} does not exist; create it"))?;
            if claim.allocated.is_some() {
                needs.node_terms.extend(claim.node_terms.as_deref());
                continue;
            }
            if let Some(feature) = claim.unsupported {
                return Err(format!(
                    "its {kind} {name} uses {feature}, which BigFleet does not model; add the node yourself"
                ));
            }
            needs.constrained |= claim.constrained;
            needs.shared.extend(shared);
            for alternatives in &claim.requests {
                alternatives.iter().try_for_each(|request| devices.check(request))?;
                let longer = needs.variants.iter().flat_map(|known| {
                    alternatives.iter().map(move |next| [&known[..], &[(next, shared)]].concat())
                });
                needs.variants = longer.take(MAX_VARIANTS).collect();
            }
        }
        Ok(needs)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.variants.is_empty()
    }

    /// The part of a pod's size that a node must have as allocatable resources; `None` for all of it.
    pub(crate) fn size_on(&self, node: &NodeState, size: &Resources) -> Option<Resources> {
        let is_device = |name: &str| {
            self.extended.iter().any(|(own, _)| *own == name) && node.status.allocatable.get(name) == 0
        };
        let others = size.iter().filter(|(name, _)| !is_device(name.as_str()));
        (!self.extended.is_empty())
            .then(|| Resources::from_amounts(others.map(|(name, amount)| (name.clone(), amount))))
    }

    /// Chooses devices of a node. `has_claim` tells whether a shared claim already has its devices there.
    pub(crate) fn allocate(
        &self,
        cluster: &'a Cluster,
        node: &NodeState,
        is_taken: impl Fn(&str) -> bool,
        has_claim: impl Fn(&str) -> bool,
    ) -> Option<Vec<&'a SliceDevice>> {
        if self.is_empty() {
            return Some(Vec::new());
        }
        let all = Vec::from_iter(cluster.devices.on_node(&node.name));
        let is_usable = |request: &DeviceRequest, at: usize| {
            let one = all[at];
            !is_taken(&one.id)
                && !cluster.holds(one)
                && cluster.devices.taints(one).all(|taint| admits(taint, &request.tolerations))
        };
        let extended = self.extended.iter().filter(|(name, _)| node.status.allocatable.get(name) == 0);
        let properties = Vec::from_iter(all.iter().map(|one| &one.device));
        let chosen = self.variants.iter().find_map(|variant| {
            let open = variant.iter().filter(|(_, shared)| !shared.is_some_and(&has_claim));
            let wanted = open
                .map(|(request, _)| (*request, request.count))
                .chain(extended.clone().map(|(_, wanted)| *wanted));
            choose(&cluster.devices, wanted, &properties, is_usable)
        })?;
        Some(chosen.into_iter().map(|at| all[at]).collect())
    }

    /// # Errors
    /// A message for the pod's owner: a selector fails on a device that a new node may have.
    pub(crate) fn check_types(&self, devices: &Devices, types: &InstanceTypes) -> Result<(), String> {
        self.variants.iter().flatten().try_for_each(|(request, _)| {
            let mut known = types.types.values().flat_map(|facts| &facts.devices);
            known.try_for_each(|device| devices.matches(request, device).map(drop))
        })
    }

    /// Whether a provider's resources do not tell which machines serve the claims: one narrows its class, or is a companion.
    pub(crate) fn is_selective(&self) -> bool {
        let narrows =
            |variant: &Vec<(&DeviceRequest, _)>| variant.iter().any(|(one, _)| !one.selectors.is_empty());
        !self.is_empty() && (!self.companions.is_empty() || self.variants.iter().all(narrows))
    }

    /// How many such pods the devices of the best known type serve, if the resources would suggest more; and a hash of the
    /// requests.
    pub(crate) fn limit(&self, devices: &Devices, types: &InstanceTypes) -> Option<(u32, u64)> {
        let [variant] = &self.variants[..] else { return None };
        let fits = |facts: &Facts| {
            let counts = devices.count(facts.devices.iter());
            let of_request = |(request, _): &(&DeviceRequest, _)| {
                let matching =
                    facts.devices.iter().filter(|one| devices.matches(request, one) == Ok(true)).count();
                let resource = devices.resource(request).filter(|name| !self.companions.contains(name));
                let counted = resource.map(|name| counts.get(name.as_str()));
                let is_fewer = counted.is_none_or(|counted| usize::try_from(counted) != Ok(matching));
                Some((matching.checked_div(request.count? as usize)?, is_fewer))
            };
            variant.iter().filter_map(of_request).min().filter(|(pods, _)| *pods > 0)
        };
        let known = Vec::from_iter(types.types.values().filter(|_| self.is_selective()).filter_map(fits));
        let (most, _) = known.iter().max().filter(|_| known.iter().any(|(_, is_fewer)| *is_fewer))?;
        let mut hasher = DefaultHasher::new();
        variant.iter().for_each(|(request, _)| (&request.class, &request.selectors).hash(&mut hasher));
        Some((u32::try_from(*most).ok()?, hasher.finish()))
    }

    /// Whether the devices that a type has shown satisfy the claims.
    pub(crate) fn is_served_by(&self, devices: &Devices, facts: &Facts) -> bool {
        let known = Vec::from_iter(&facts.devices);
        self.variants.iter().any(|variant| {
            choose(devices, variant.iter().map(|(request, _)| (*request, request.count)), &known, |_, _| true)
                .is_some()
        })
    }

    /// Whether a type has shown other devices, or offers them through a device plugin.
    pub(crate) fn rejects(&self, devices: &Devices, facts: &Facts) -> bool {
        let mut resources =
            self.variants.iter().flatten().filter_map(|(request, _)| devices.resource(request));
        resources.any(|name| !facts.devices.is_empty() || facts.lists(name.as_str()))
            && !self.is_served_by(devices, facts)
    }

    /// `requests` with the devices as resources: one result for each variant, and at least one.
    pub(crate) fn shapes(
        &self,
        devices: &Devices,
        types: &InstanceTypes,
        requests: &Resources,
    ) -> Vec<Resources> {
        let amount = |(request, count): Wanted<'_>| {
            let of_type = |facts: &Facts| {
                facts.devices.iter().map(|one| i64::from(devices.matches(request, one) == Ok(true))).sum()
            };
            let fewest = || types.types.values().map(of_type).filter(|count| *count > 0).min().unwrap_or(1);
            Resources::from_amounts(
                devices
                    .resource(request)
                    .filter(|name| !self.companions.contains(name))
                    .map(|name| (name.clone(), count.map_or_else(fewest, i64::from))),
            )
        };
        let others =
            requests.iter().filter(|(name, _)| self.extended.iter().all(|(own, _)| *own != name.as_str()));
        let others = Resources::from_amounts(others.map(|(name, amount)| (name.clone(), amount)));
        let base = self.extended.iter().fold(others, |sum, (_, wanted)| sum.add(&amount(*wanted)));
        if self.is_empty() {
            return vec![base];
        }
        let shapes = self.variants.iter().map(|variant| {
            let mut by_class = BTreeMap::<&str, Resources>::new();
            for (request, _) in variant {
                let sum = by_class.entry(&request.class).or_default();
                *sum = sum.add(&amount((request, request.count)));
            }
            // Classes with one resource have devices of their own, and a type counts its largest.
            base.add(&by_class.values().fold(Resources::EMPTY, |most, sum| most.max(sum)))
        });
        shapes.collect()
    }
}

/// What one machine needs for the replacements of some pods, with their devices and volumes as resources.
pub(crate) fn total_size<'p>(
    cluster: &'p Cluster,
    types: &InstanceTypes,
    pods: impl Iterator<Item = &'p PodState> + Clone,
) -> Resources {
    let volumes = types.attach_requests(cluster.storage.attachments(pods.clone().map(|pod| &*pod.pod.spec)));
    pods.fold(volumes, |sum, pod| match DeviceNeeds::of(cluster, &pod.pod.spec, &[]) {
        Ok(needs) if !needs.is_empty() => {
            sum.add(&needs.shapes(&cluster.devices, types, &cluster.replacement_size(pod))[0])
        }
        _ => sum.add(&cluster.replacement_size(pod)),
    })
}

/// Gives each request distinct devices, and returns their positions.
fn choose<'w>(
    devices: &Devices,
    wanted: impl Iterator<Item = Wanted<'w>>,
    all: &[&Arc<Device>],
    is_usable: impl Fn(&DeviceRequest, usize) -> bool,
) -> Option<Vec<usize>> {
    let (mut candidates, mut owners) = (Vec::new(), vec![None; all.len()]);
    for (request, count) in wanted {
        let mut matching =
            Vec::from_iter((0..all.len()).filter(|at| devices.matches(request, all[*at]) == Ok(true)));
        let count = count.map_or(matching.len().max(1), |count| count as usize);
        matching.retain(|at| is_usable(request, *at));
        candidates.push(matching);
        if !(0..count).all(|_| {
            augment(candidates.len() - 1, &candidates, &mut owners, &mut vec![false; candidates.len()])
        }) {
            return None;
        }
    }
    Some((0..all.len()).filter(|at| owners[*at].is_some()).collect())
}

/// Finds one more device for a request, if need be by moving other requests to other devices.
fn augment(
    request: usize,
    candidates: &[Vec<usize>],
    owners: &mut [Option<usize>],
    visited: &mut [bool],
) -> bool {
    visited[request] = true;
    let own = || candidates[request].iter().copied();
    let found = own().find(|at| owners[*at].is_none()).or_else(|| {
        own().find(|at| {
            owners[*at].is_some_and(|other| !visited[other] && augment(other, candidates, owners, visited))
        })
    });
    found.map(|at| owners[at] = Some(request)).is_some()
}
