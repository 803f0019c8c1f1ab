//! The offerings that one claim allows, and what its refusal says about others.

use bigfleet_catalogue::Entry;
use bigfleet_catalogue::karpenter::{Requirement, Requirements};
use bigfleet_provider_kit::{Blob, Unavailable, pb};
use bigfleet_types::{CapacityType, Resources, attributes, keys};

use crate::offerings::Recipe;
use crate::slots::Type;

/// A spot host may cost this many times the planned price.
const PRICE_MARGIN: f64 = 1.1;
/// Karpenter sends no more to EC2.
const MOST_TYPES: usize = 60;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Choice {
    node_class: String,
    /// The planned one is the first.
    pub(crate) types: Vec<String>,
    /// The planned one is the first.
    pub(crate) zones: Vec<String>,
    pub(crate) capacity_type: CapacityType,
    /// Whether the pool has these types in no other zone.
    has_all_zones: bool,
}

/// The requirements of the machine's pods, which the chart's bootstrap template prints as its last line.
fn requirements(blob: &Blob) -> Option<Requirements> {
    let line = str::from_utf8(blob.expose()).ok()?.lines().last()?;
    Some(Requirements::new(&serde_json::from_str(line).ok().filter(serde_json::Value::is_array)?))
}

impl Choice {
    /// Only the planned offering.
    pub(crate) fn planned(machine: &pb::Machine) -> Self {
        Self {
            node_class: machine.node_class.clone(),
            types: vec![machine.instance_type.clone()],
            zones: vec![machine.zone.clone()],
            capacity_type: CapacityType::from_number(machine.capacity_type).unwrap_or_default(),
            has_all_zones: false,
        }
    }

    /// Adds the spot offerings that hold the same pods at about the same price, so that EC2 can take the one with the most spare
    /// capacity. `None` if the pods' requirements or the planned offering are unknown.
    pub(crate) fn of_spot(
        recipe: &Recipe<'_>,
        machine: &pb::Machine,
        blob: &Blob,
        has_devices: bool,
    ) -> Option<Self> {
        let (requirements, types) = (requirements(blob)?, recipe.types().ok()?);
        let planned = types.iter().find(|one| one.entry.instance_type == machine.instance_type)?;
        let value = |entry: &Entry, zone: &str, key: &str| match key {
            keys::PROVIDER_TYPE => Some(entry.instance_type.clone()),
            _ if key == keys::ZONE || key.ends_with("/zone") => Some(zone.to_owned()),
            _ => entry.label(key).map(Into::into).or_else(|| recipe.zone_labels(zone).remove(key)),
        };
        let suits = |entry: &Entry, zone: &str| {
            requirements.iter().all(|one @ Requirement { key, .. }| {
                let own = value(entry, zone, key);
                own == value(planned.entry, &machine.zone, key)
                    || (key != keys::PROVIDER_TYPE && one.holds(own.as_deref()))
            })
        };
        let spot = |one: &'_ Type<'_>| {
            Vec::from_iter(
                one.offers
                    .iter()
                    .filter(|offer| offer.1 == CapacityType::Spot)
                    .map(|offer| (offer.0.to_owned(), offer.2)),
            )
        };
        let most = machine.price_per_hour * PRICE_MARGIN;
        let mut this = Self::planned(machine);
        let zones = spot(planned)
            .into_iter()
            .filter(|(zone, price)| *zone != machine.zone && *price <= most && suits(planned.entry, zone));
        this.zones.extend(zones.map(|(zone, _)| zone));

        let allocatable = recipe.allocatable(planned.entry);
        // Most types have network devices that few pods ask for.
        let needed = allocatable
            .iter()
            .filter(|(name, _)| has_devices || !name.as_str().starts_with("vpc.amazonaws.com/"));
        let needed = Resources::from_amounts(needed.map(|(name, amount)| (name.clone(), amount)));
        let is_alike = |entry: &Entry| {
            entry.resources.get("cpu") == planned.entry.resources.get("cpu")
                && [attributes::ARCH, attributes::BURSTABLE, attributes::ACCELERATOR]
                    .iter()
                    .all(|key| entry.label(key) == planned.entry.label(key))
                && this.zones.iter().all(|zone| suits(entry, zone))
                && recipe.allocatable(entry).covers(&needed)
        };
        // A claim allows each of its types in each of its zones.
        let is_affordable = |one: &Type<'_>| {
            let prices = Vec::from_iter(spot(one).into_iter().filter(|(zone, _)| this.zones.contains(zone)));
            !prices.is_empty() && prices.iter().all(|(_, price)| *price <= most)
        };
        let others = types
            .iter()
            .filter(|one| one.entry != planned.entry && is_affordable(one) && is_alike(one.entry));
        let others = Vec::from_iter(others.take(MOST_TYPES - 1));
        this.has_all_zones = others
            .iter()
            .chain([&planned])
            .flat_map(|one| spot(one))
            .all(|(zone, _)| this.zones.contains(&zone));
        this.types.extend(others.iter().map(|one| one.entry.instance_type.clone()));
        Some(this)
    }

    /// All that a refusal with this message of Karpenter's covers.
    pub(crate) fn refusal(&self, message: &str) -> Unavailable {
        let mut scope = Unavailable::node_class(&self.node_class, message);
        if message.contains("MaxSpotInstanceCountExceeded") {
            scope.capacity_type = CapacityType::Spot;
            return scope;
        }
        // A quota applies to the region.
        if !self.has_all_zones && !message.contains("VcpuLimitExceeded") {
            scope.zone.clone_from(&self.zones[0]);
        }
        if !message.contains("InsufficientFreeAddressesInSubnet")
            || message.contains("InsufficientInstanceCapacity")
        {
            (scope.capacity_type, scope.instance_types) = (self.capacity_type, self.types.clone());
        }
        scope
    }
}
