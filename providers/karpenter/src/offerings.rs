//! What a NodePool can launch: the instance types, zones and capacity types that it and its node class allow.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use bigfleet_catalogue::Entry;
use bigfleet_catalogue::karpenter::{
    AUTO_MODE_PREFIX, AWS_PREFIX, EFA, NodePool, Requirements, TENANCY, ZONE_ID,
};
use bigfleet_provider_kit::single_use::{NodeClass, Offering, Taint};
use bigfleet_types::{CapacityType, Resources, keys};
use serde_json::Value;

use crate::api::{items, text};
use crate::claim::{Claim, RISK, parse_risk};
use crate::learned::Learned;
use crate::lists::Lists;
use crate::market::Market;
use crate::risk;
use crate::sizing::{Family, Sizing, with};
use crate::slots::{Type, kind};

const OS: &str = "kubernetes.io/os";
const WINDOWS_BUILD: &str = "node.kubernetes.io/windows-build";
const PLACEMENT_GROUP: &str = "karpenter.k8s.aws/placement-group-id";
/// A node class has no limit of its own, because its CapacityPool has one.
const MAX_MACHINES: usize = 100_000;

/// All that decides the hosts of a NodePool.
pub(crate) struct Recipe<'a> {
    pool: NodePool<'a>,
    /// The node class; null if it cannot be read.
    class: &'a Value,
    lists: &'a Lists,
    learned: &'a Learned,
    market: Option<&'a Market>,
    requirements: Requirements,
    sizing: Sizing<'a>,
    /// For each type, a claim that has the present node class.
    claims: BTreeMap<&'a str, &'a Claim>,
    zones_in_use: BTreeSet<&'a str>,
    /// The share of its spot CPUs that were interrupted in a month before its takeover.
    pub(crate) risk_baseline: f64,
}

/// A copy of what a recipe is made of. Recipes with equal inputs have equal offerings.
#[derive(PartialEq)]
pub(crate) struct Inputs {
    pool: Value,
    class: Value,
    learned_types: BTreeMap<String, Entry>,
    full_reservations: Vec<[String; 2]>,
    /// When the market was read.
    market: Option<Instant>,
    claims: Vec<Claim>,
    zones_in_use: Vec<String>,
    risk_baseline: f64,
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
        (lists, learned): (&'a Lists, &'a Learned),
        all_claims: impl Iterator<Item = &'a Claim>,
    ) -> Self {
        let (mut claims, mut zones_in_use) = (BTreeMap::new(), BTreeSet::new());
        let all_claims = Vec::from_iter(all_claims);
        let risk_baseline = risk::baseline(lists, &all_claims);
        for claim in all_claims.into_iter().filter(|claim| claim.is_registered()) {
            let [instance_type, zone, _] = &claim.offering;
            zones_in_use.insert(zone.as_str());
            if !claim.is_drifted && !claim.allocatable.is_empty() {
                claims.insert(instance_type.as_str(), claim);
            }
        }
        let is_aws = pool.class().is_aws();
        let samples = Vec::from_iter(
            claims.iter().filter_map(|(name, claim)| Some((lists.get(is_aws, name)?, *claim))),
        );
        let (sizing, requirements) =
            (Sizing::new(pool.class(), &class["spec"], &samples), pool.requirements());
        let market = learned.market.as_ref().filter(|market| market.is_current() && is_aws);
        Self {
            pool,
            class,
            lists,
            learned,
            market,
            requirements,
            sizing,
            claims,
            zones_in_use,
            risk_baseline,
        }
    }

    pub(crate) fn inputs(&self) -> Inputs {
        // Every field is named, so that a new one cannot be forgotten. The omitted ones are constant or derived.
        let Self {
            pool,
            class,
            lists: _,
            learned,
            market,
            requirements: _,
            sizing: _,
            claims,
            zones_in_use,
            risk_baseline,
        } = self;
        Inputs {
            pool: pool.object().clone(),
            class: (*class).clone(),
            learned_types: learned.types.clone(),
            full_reservations: learned.full_reservations().cloned().collect(),
            market: market.map(|market| market.read),
            claims: claims.values().map(|claim| (*claim).clone()).collect(),
            zones_in_use: zones_in_use.iter().map(|zone| (*zone).to_owned()).collect(),
            risk_baseline: *risk_baseline,
        }
    }

    fn is_aws(&self) -> bool {
        self.pool.class().is_aws()
    }

    fn entry(&self, name: &str) -> Option<&'a Entry> {
        self.lists.get(self.is_aws(), name).or(self.learned.types.get(name).filter(|_| self.is_aws()))
    }

    pub(crate) fn is_in_use(&self, instance_type: &str) -> bool {
        self.claims.contains_key(instance_type)
    }

    /// Whether it is on AWS, and Karpenter's prices are not known.
    pub(crate) fn lacks_market(&self) -> bool {
        self.is_aws() && self.market.is_none()
    }

    /// Whether Karpenter's prices are in yuan.
    pub(crate) fn is_in_china(&self) -> bool {
        self.is_aws() && self.zones().iter().any(|zone| zone.starts_with("cn-"))
    }

    fn allows(&self, capacity_type: CapacityType) -> bool {
        self.requirements.allow(keys::CAPACITY_TYPE_KARPENTER, capacity_type.label())
    }

    pub(crate) fn zone_labels(&self, zone: &str) -> BTreeMap<String, String> {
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
        let listed = self.lists.own.entries().flat_map(|entry| &entry.zones).map(String::as_str);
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

    /// The node class's capacity reservations for a type in a zone.
    fn reservations(&self, instance_type: &str, zone: &str) -> Vec<&'a Value> {
        let is_usable = |one: &&Value| {
            one["instanceType"] == instance_type
                && one["availabilityZone"] == zone
                && one["state"] != "expiring"
        };
        items(&self.class["status"]["capacityReservations"]).filter(is_usable).collect()
    }

    /// The price at which an offering can be bought now.
    fn price(&self, instance_type: &str, zone: &str, capacity_type: CapacityType) -> Option<f64> {
        if capacity_type == CapacityType::Reserved && self.is_aws() {
            // It is paid for whether it is used or not. The metrics show a new one late, and a full one as available.
            let has_room = !self.reservations(instance_type, zone).is_empty()
                && !self.learned.is_full(instance_type, zone);
            return has_room.then_some(0.0);
        }
        let Some(market) = self.market else { return self.listed_price(instance_type, zone, capacity_type) };
        let quote = market.quote(instance_type, zone, capacity_type).filter(|quote| quote.is_available)?;
        self.own_price(instance_type, zone, capacity_type).or(Some(quote.price)).filter(|price| *price > 0.0)
    }

    fn own_price(&self, instance_type: &str, zone: &str, capacity_type: CapacityType) -> Option<f64> {
        self.lists.own.find(instance_type, Some(capacity_type), zone).map(|entry| entry.price.dollars())
    }

    fn listed_price(&self, instance_type: &str, zone: &str, capacity_type: CapacityType) -> Option<f64> {
        let built_in = || self.lists.built_in(instance_type, capacity_type).filter(|_| self.is_aws());
        self.own_price(instance_type, zone, capacity_type).or_else(|| Some(built_in()?.price.dollars()))
    }

    /// # Errors
    /// Why the pool can launch nothing, and what to do.
    pub(crate) fn types(&self) -> Result<Vec<Type<'a>>, String> {
        let (name, mut known) = (self.pool.name(), self.lists.types(self.is_aws()));
        if known.is_empty() {
            return Err(format!(
                "NodePool {name} is not on AWS, so its types have no price; give the provider --prices"
            ));
        }
        known.extend(self.learned.types.values().filter(|_| self.is_aws()));
        let mut entries = self.requirements.select(known.into_iter()).map_err(|one| {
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
            types.push(Type { entry, kind: kind(entry), offers: offers.collect() });
        }
        let limit = self.pool.annotation(RISK).and_then(parse_risk);
        risk::restrict(&mut types, self.lists, limit.unwrap_or(self.risk_baseline));
        types.retain(|one| !one.offers.is_empty());
        if types.is_empty() {
            return Err(format!("no type of NodePool {name} has an image, a price and stock in its zones"));
        }
        Ok(types)
    }

    pub(crate) fn risk_problem(&self) -> Option<String> {
        risk::problem(self.pool)
    }

    /// The requested types that the catalogue lacks.
    pub(crate) fn unpriced(&self) -> Vec<String> {
        let listed =
            self.requirements.iter().filter(|one| one.key == keys::INSTANCE_TYPE && one.operator == "In");
        listed.flat_map(|one| &one.values).filter(|name| self.entry(name).is_none()).cloned().collect()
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
        let is_windows =
            Family::of(&self.class["spec"]) == Family::Windows || !self.requirements.allow(OS, Some("linux"));
        class.labels.insert(OS.to_owned(), if is_windows { "windows" } else { "linux" }.to_owned());
        class.labels.insert(self.pool.class().label_key(), self.pool.class().name.to_owned());
        let of_image = Requirements::new(&self.class["status"]["amis"][0]["requirements"]);
        let build = of_image.iter().find(|one| one.key == WINDOWS_BUILD).and_then(|one| one.values.first());
        class.labels.extend(build.map(|build| (WINDOWS_BUILD.to_owned(), build.clone())));
        let seen =
            || self.claims.values().find_map(|claim| Some(claim.labels.get(PLACEMENT_GROUP)?.as_str()));
        let group = self.class["spec"]["placementGroupSelector"]["id"].as_str().or_else(seen);
        class.labels.extend(group.map(|id| (PLACEMENT_GROUP.to_owned(), id.to_owned())));
        // Karpenter takes any other label that the NodePool requires from the claim.
        let per_offering = [keys::ZONE, ZONE_ID, keys::REGION, keys::CAPACITY_TYPE_KARPENTER, OS, TENANCY];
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

    /// What pods can use of a type: what Karpenter has computed for one of its claims, or else an estimate.
    pub(crate) fn allocatable(&self, entry: &Entry) -> Resources {
        let estimate = self.sizing.estimate(entry);
        // A claim has an EFA only if it asked for one.
        let of_claim =
            |claim: &&Claim| with(&claim.allocatable, EFA, estimate.get(EFA).max(claim.allocatable.get(EFA)));
        self.claims.get(&*entry.instance_type).map(of_claim).unwrap_or(estimate)
    }

    pub(crate) fn offering(
        &self,
        (entry, allocatable): (&Entry, &Resources),
        (zone, capacity_type, price): (&str, CapacityType, f64),
    ) -> Offering {
        let name = &entry.instance_type;
        let mut offering = Offering::default();
        (offering.instance_type, offering.zone) = (name.clone(), zone.to_owned());
        (offering.capacity_type, offering.price_per_hour) = (capacity_type, price);
        (offering.resources, offering.allocatable) =
            (entry.resources.max(allocatable).to_strings(), allocatable.to_strings());
        if capacity_type == CapacityType::Spot {
            offering.interruption_probability = risk::of_type(self.lists, name, zone) / risk::HOURS_PER_MONTH;
        }
        let prefix = if self.pool.class().is_auto_mode() { AUTO_MODE_PREFIX } else { AWS_PREFIX };
        offering.labels = self.zone_labels(zone);
        offering
            .labels
            .extend(entry.labels.iter().map(|(key, value)| (key.replace(AWS_PREFIX, prefix), value.clone())));
        // Of several reservations, Karpenter chooses one.
        if capacity_type == CapacityType::Reserved
            && let [reservation] = self.reservations(name, zone)[..]
        {
            for (label, field) in [("id", "id"), ("type", "reservationType")] {
                let key = format!("karpenter.k8s.aws/capacity-reservation-{label}");
                offering.labels.extend(reservation[field].as_str().map(|value| (key, value.to_owned())));
            }
        }
        offering
    }

    /// The offering that Karpenter has launched for a claim. `None` if it has no price.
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
        let quoted = quoted.map(|quote| quote.price).filter(|price| *price > 0.0);
        let price = match capacity_type {
            CapacityType::Reserved => 0.0,
            _ => self.own_price(name, zone, capacity_type).or(quoted).or_else(listed)?,
        };
        let entry = self.entry(name)?;
        let allocatable =
            if claim.allocatable.is_empty() { self.allocatable(entry) } else { claim.allocatable.clone() };
        Some(self.offering((entry, &allocatable), (zone, capacity_type, price)))
    }
}
