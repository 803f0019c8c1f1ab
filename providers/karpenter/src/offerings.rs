//! What a NodePool can launch: the instance types, zones and capacity types that it and its node class allow.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_catalogue::karpenter::{AUTO_MODE_PREFIX, AWS_PREFIX, NodePool, Requirements, ZONE_ID};
use bigfleet_catalogue::{Catalogue, Entry};
use bigfleet_provider_kit::single_use::{NodeClass, Offering, Taint};
use bigfleet_types::{CapacityType, ResourceName, Resources, Rounding, keys};
use serde_json::Value;

use crate::api::{items, text};
use crate::claim::Claim;
use crate::market::Market;

const OS: &str = "kubernetes.io/os";
const DISK: &str = "ephemeral-storage";
const GIB: i64 = 1 << 30;
/// For a spot type that the catalogue says nothing about: the worst of the Spot Advisor's bands.
const INTERRUPTION_PROBABILITY: f64 = 0.25 / 730.0;
/// A node class has no limit of its own, because its CapacityPool has one.
const MAX_MACHINES: usize = 100_000;

/// An instance type of a NodePool.
pub(crate) struct Type<'a> {
    pub(crate) entry: &'a Entry,
    /// Each zone with a capacity type and the price in dollars an hour.
    pub(crate) offers: Vec<(&'a str, CapacityType, f64)>,
}

/// All that decides the hosts of a NodePool.
pub(crate) struct Recipe<'a> {
    pool: NodePool<'a>,
    /// The node class; null if it cannot be read.
    class: &'a Value,
    catalogue: &'a Catalogue,
    market: Option<&'a Market>,
    requirements: Requirements,
    /// What Karpenter computed for each type's latest claims.
    allocatable: BTreeMap<&'a str, &'a Resources>,
    zones_in_use: BTreeSet<&'a str>,
}

fn amount(name: &str, value: &Value) -> Option<i64> {
    let written = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    Resources::parse([(name, &*written)], Rounding::Down).ok().map(|parsed| parsed.get(name))
}

fn with(resources: &Resources, name: &str, amount: i64) -> Resources {
    let others =
        resources.iter().filter(|(own, _)| own.as_str() != name).map(|(own, amount)| (own.clone(), amount));
    Resources::from_amounts(others.chain([(ResourceName::new(name), amount.max(0))]))
}

/// The region of a zone such as `us-east-1a`, `us-east-1-bos-1a` or Azure's `eastus-1`.
fn region(zone: &str, is_aws: bool) -> Option<&str> {
    if !is_aws {
        return zone
            .rsplit_once('-')
            .filter(|(_, number)| number.parse::<u8>().is_ok())
            .map(|(region, _)| region);
    }
    let number = zone.find(|c: char| c.is_ascii_digit())?;
    Some(
        &zone[..zone[number..]
            .find(|c: char| !c.is_ascii_digit())
            .map_or(zone.len(), |length| number + length)],
    )
}

impl<'a> Recipe<'a> {
    pub(crate) fn new(
        (pool, class): (NodePool<'a>, &'a Value),
        catalogue: &'a Catalogue,
        market: Option<&'a Market>,
        claims: impl Iterator<Item = &'a Claim>,
    ) -> Self {
        let (mut allocatable, mut zones_in_use) = (BTreeMap::new(), BTreeSet::new());
        for claim in claims.filter(|claim| claim.is_registered()) {
            let [instance_type, zone, _] = &claim.offering;
            zones_in_use.insert(zone.as_str());
            if !claim.is_drifted && !claim.allocatable.is_empty() {
                allocatable.insert(instance_type.as_str(), &claim.allocatable);
            }
        }
        let market = market.filter(|market| market.is_current() && pool.class().is_aws());
        Self { pool, class, catalogue, market, requirements: pool.requirements(), allocatable, zones_in_use }
    }

    pub(crate) fn is_in_use(&self, instance_type: &str) -> bool {
        self.allocatable.contains_key(instance_type)
    }

    /// Whether the pool allows spot, and no current spot price is known.
    pub(crate) fn lacks_spot_prices(&self) -> bool {
        self.market.is_none() && self.catalogue.source().is_some() && self.allows(CapacityType::Spot)
    }

    fn allows(&self, capacity_type: CapacityType) -> bool {
        self.requirements.allow(keys::CAPACITY_TYPE_KARPENTER, capacity_type.label())
    }

    fn zone_labels(&self, zone: &str) -> BTreeMap<String, String> {
        let subnet = items(&self.class["status"]["subnets"]).find(|subnet| subnet["zone"] == zone);
        let id = subnet.and_then(|subnet| subnet["zoneID"].as_str());
        let labels = [(ZONE_ID, id), (keys::REGION, region(zone, self.pool.class().is_aws()))];
        labels.into_iter().filter_map(|(key, value)| Some((key.to_owned(), value?.to_owned()))).collect()
    }

    /// The allowed zones of the first source that names any.
    fn zones(&self) -> Vec<&'a str> {
        let of_subnets = items(&self.class["status"]["subnets"]).filter_map(|subnet| subnet["zone"].as_str());
        let required = items(&self.pool.object()["spec"]["template"]["spec"]["requirements"])
            .filter(|one| {
                [keys::ZONE, keys::ZONE_BETA].contains(&text(&one["key"])) && one["operator"] == "In"
            })
            .flat_map(|one| items(&one["values"]).map(text));
        let listed = self.catalogue.entries().flat_map(|entry| &entry.zones).map(String::as_str);
        let sources = [of_subnets.collect(), required.collect(), listed.collect(), self.zones_in_use.clone()];
        let zones = sources.into_iter().find(|zones: &BTreeSet<&str>| !zones.is_empty()).unwrap_or_default();
        let is_allowed = |zone: &&str| {
            let labels = self.zone_labels(zone);
            self.requirements.allow(keys::ZONE, Some(zone))
                && [ZONE_ID, keys::REGION]
                    .iter()
                    .all(|key| self.requirements.allow(key, labels.get(*key).map(String::as_str)))
        };
        zones.into_iter().filter(is_allowed).collect()
    }

    /// The price at which an offering can be bought now.
    fn price(&self, instance_type: &str, zone: &str, capacity_type: CapacityType) -> Option<f64> {
        let quote = self
            .market
            .map(|market| market.quote(instance_type, zone, capacity_type).filter(|it| it.is_available));
        if capacity_type == CapacityType::Reserved && self.pool.class().is_aws() {
            let mut reservations = items(&self.class["status"]["capacityReservations"]);
            let is_reserved = reservations
                .any(|one| one["instanceType"] == instance_type && one["availabilityZone"] == zone);
            // It is paid for whether it is used or not.
            return (is_reserved && quote != Some(None)).then_some(0.0);
        }
        match quote {
            Some(quote) => quote.map(|quote| quote.price).filter(|price| *price > 0.0),
            None if capacity_type == CapacityType::Spot && self.lacks_spot_prices() => None,
            None => self.listed_price(instance_type, zone, capacity_type),
        }
    }

    fn listed_price(&self, instance_type: &str, zone: &str, capacity_type: CapacityType) -> Option<f64> {
        self.catalogue.find(instance_type, Some(capacity_type), zone).map(|entry| entry.price.dollars())
    }

    /// # Errors
    /// Why the pool can launch nothing, and what to do.
    pub(crate) fn types(&self) -> Result<Vec<Type<'a>>, String> {
        let name = self.pool.name();
        if self.catalogue.source().is_some() && !self.pool.class().is_aws() {
            return Err(format!(
                "NodePool {name} is not on AWS, so its types have no price; give the provider --prices"
            ));
        }
        let mut entries = self.requirements.select(self.catalogue.types()).map_err(|one| {
            format!("no instance type with a price meets {one} of NodePool {name}; correct that, or add the type to --prices")
        })?;
        // An image serves only some architectures and accelerators.
        let images = Vec::from_iter(
            items(&self.class["status"]["amis"]).map(|one| Requirements::new(&one["requirements"])),
        );
        entries.retain(|entry| images.is_empty() || images.iter().any(|image| image.allow_type(entry)));
        let zones = self.zones();
        if zones.is_empty() {
            return Err(format!(
                "no zone of NodePool {name} is known; list its zones in a requirement on {}",
                keys::ZONE
            ));
        }
        let capacity_types = [CapacityType::OnDemand, CapacityType::Spot, CapacityType::Reserved];
        let capacity_types = Vec::from_iter(capacity_types.into_iter().filter(|one| self.allows(*one)));
        let mut types = Vec::new();
        for entry in entries {
            let all = zones.iter().flat_map(|zone| capacity_types.iter().map(move |kind| (*zone, *kind)));
            let offers = all
                .filter_map(|(zone, kind)| Some((zone, kind, self.price(&entry.instance_type, zone, kind)?)));
            types.push(Type { entry, offers: offers.collect() });
        }
        types.retain(|one| !one.offers.is_empty());
        if types.is_empty() {
            return Err(format!(
                "no type of NodePool {name} has an image, a current price and stock in its zones"
            ));
        }
        Ok(types)
    }

    /// The requested types that the catalogue lacks.
    pub(crate) fn unpriced(&self) -> Vec<String> {
        let listed =
            self.requirements.iter().filter(|one| one.key == keys::INSTANCE_TYPE && one.operator == "In");
        listed
            .flat_map(|one| &one.values)
            .filter(|name| self.catalogue.get(name).is_none())
            .cloned()
            .collect()
    }

    fn has_image(&self, family: &str) -> bool {
        let spec = &self.class["spec"];
        let mut names =
            items(&spec["amiSelectorTerms"]).map(|term| &term["alias"]).chain([&spec["amiFamily"]]);
        names.any(|name| text(name).to_lowercase().starts_with(family))
    }

    /// The node class without offerings. The labels of the template are left to the CapacityPool: declared for
    /// machines, they would keep other pools from choosing their own values.
    pub(crate) fn node_class(&self, cluster: &str) -> NodeClass {
        let mut class = NodeClass::new(self.pool.node_class(cluster), MAX_MACHINES);
        cluster.clone_into(&mut class.only_cluster);
        class.max_instance_types = Some(usize::MAX);
        // It only ends the wait after a refusal. Whether a host is outdated is Karpenter's verdict.
        let hash = self.pool.annotation("karpenter.sh/nodepool-hash").unwrap_or_default();
        class.revision = format!("{hash}-{}", self.class["metadata"]["generation"]);
        let is_windows = self.has_image("windows") || !self.requirements.allow(OS, Some("linux"));
        class.labels.insert(OS.to_owned(), if is_windows { "windows" } else { "linux" }.to_owned());
        class.labels.insert(self.pool.class().label_key(), self.pool.class().name.to_owned());
        // Such as the tenancy or the build of Windows, which Karpenter takes from the claim.
        let per_offering = [keys::ZONE, ZONE_ID, keys::REGION, keys::CAPACITY_TYPE_KARPENTER, OS];
        for one in self
            .requirements
            .iter()
            .filter(|one| !one.is_on_type() && !one.is_custom() && one.operator == "In")
        {
            if let Some(value) =
                self.requirements.choose(&one.key).filter(|_| !per_offering.contains(&&*one.key))
            {
                class.labels.insert(one.key.clone(), value);
            }
        }
        for taint in items(&self.pool.object()["spec"]["template"]["spec"]["taints"]) {
            let [key, value, effect] = ["key", "value", "effect"].map(|field| text(&taint[field]).to_owned());
            class.taints.push(Taint { key, value, effect });
        }
        class
    }

    /// The size of the disk that an EC2NodeClass gives pods, in bytes.
    fn disk(&self, entry: &Entry) -> i64 {
        let spec = &self.class["spec"];
        let local = entry.label(&[AWS_PREFIX, "local-nvme"].concat()).and_then(|it| it.parse::<i64>().ok());
        if let Some(gigabytes) = local.filter(|_| spec["instanceStorePolicy"] == "RAID0") {
            return gigabytes.saturating_mul(1_000_000_000);
        }
        let device = if self.has_image("bottlerocket") { "/dev/xvdb" } else { "/dev/xvda" };
        let disks = || items(&spec["blockDeviceMappings"]);
        let own = disks()
            .find(|one| one["rootVolume"] == true)
            .or_else(|| disks().find(|one| one["deviceName"] == device));
        let size = own.map_or(&spec["ephemeralStorage"]["size"], |one| &one["ebs"]["volumeSize"]);
        amount(DISK, size).unwrap_or(20 * GIB)
    }

    /// What pods can use of a type that has no claim yet.
    fn estimate(&self, entry: &Entry) -> Resources {
        let mut allocatable =
            if entry.allocatable.is_empty() { &entry.resources } else { &entry.allocatable }.clone();
        if self.pool.class().is_aws() {
            // The kubelet evicts at 10 % of free disk, and 1 GiB is reserved.
            allocatable = with(&allocatable, DISK, self.disk(entry) / 10 * 9 - GIB);
        }
        let kubelet = &self.class["spec"]["kubelet"];
        let stated = kubelet["maxPods"].as_i64().or(self.class["spec"]["maxPods"].as_i64());
        let listed = Some(allocatable.get("pods")).filter(|pods| *pods > 0);
        let per_core = kubelet["podsPerCore"].as_i64().filter(|pods| *pods > 0);
        let most = per_core.map_or(i64::MAX, |pods| pods.saturating_mul(entry.resources.get("cpu") / 1000));
        allocatable = with(&allocatable, "pods", stated.or(listed).unwrap_or(110).min(most));
        for name in ["cpu", "memory"] {
            let reserved = amount(name, &kubelet["systemReserved"][name]).unwrap_or(0);
            allocatable = with(&allocatable, name, allocatable.get(name) - reserved);
        }
        allocatable
    }

    pub(crate) fn offering(
        &self,
        entry: &Entry,
        (zone, capacity_type, price): (&str, CapacityType, f64),
    ) -> Offering {
        let name = &entry.instance_type;
        let allocatable =
            self.allocatable.get(&**name).map_or_else(|| self.estimate(entry), |&known| known.clone());
        let mut offering = Offering::default();
        (offering.instance_type, offering.zone) = (name.clone(), zone.to_owned());
        (offering.capacity_type, offering.price_per_hour) = (capacity_type, price);
        (offering.resources, offering.allocatable) =
            (entry.resources.max(&allocatable).to_strings(), allocatable.to_strings());
        if capacity_type == CapacityType::Spot {
            let listed = self
                .catalogue
                .find(name, Some(capacity_type), zone)
                .map(|it| it.interruption_probability.value());
            offering.interruption_probability =
                listed.filter(|it| *it > 0.0).unwrap_or(INTERRUPTION_PROBABILITY);
        }
        let prefix = if self.pool.class().is_auto_mode() { AUTO_MODE_PREFIX } else { AWS_PREFIX };
        offering.labels = self.zone_labels(zone);
        offering
            .labels
            .extend(entry.labels.iter().map(|(key, value)| (key.replace(AWS_PREFIX, prefix), value.clone())));
        offering
    }

    /// The offering of a claim that Karpenter has launched by itself. `None` if it has no price.
    pub(crate) fn offering_of(&self, claim: &Claim) -> Option<Offering> {
        let [name, zone, capacity_type] = &claim.offering;
        let capacity_type = bigfleet_catalogue::parse_capacity_type(capacity_type)?;
        let quoted = self.market.and_then(|market| market.quote(name, zone, capacity_type));
        // An old spot price is good enough to compare the node with others, and on-demand is the most that spot costs.
        let listed = || {
            [capacity_type, CapacityType::OnDemand]
                .into_iter()
                .find_map(|it| self.listed_price(name, zone, it))
        };
        let price = match capacity_type {
            CapacityType::Reserved => 0.0,
            _ => quoted.map(|quote| quote.price).filter(|price| *price > 0.0).or_else(listed)?,
        };
        let mut offering = self.offering(self.catalogue.get(name)?, (zone, capacity_type, price));
        if !claim.allocatable.is_empty() {
            offering.allocatable = claim.allocatable.to_strings();
        }
        Some(offering)
    }
}
