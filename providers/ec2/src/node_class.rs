//! Turns a configured node class into the offerings that shards choose from.

use bigfleet_provider_kit::Unavailable;
use bigfleet_provider_kit::single_use::{NodeClass, Offering};
use sha2::{Digest as _, Sha256};

use crate::config::{Class, Purchase};
use crate::instance_type::{InstanceType, matches};
use crate::market::Market;
use crate::prices::Prices;
use crate::selection;
use crate::subnets::Subnets;
use crate::template::{Template, USUAL_DISK_GIB};

const NO_DRIVER: &str = "the launch template's image has no driver for their devices; move them to a node class with \
    the NVIDIA or Neuron image, or set installsDrivers";

/// What is known about a node class. Without its template or subnets it still has offerings, of any architecture
/// or zone, so that the pods that would fit are told why they wait.
pub(crate) struct Sources<'a> {
    pub(crate) class: &'a Class,
    pub(crate) template: Option<&'a Template>,
    pub(crate) subnets: Option<&'a Subnets>,
    pub(crate) market: &'a Market,
    pub(crate) prices: &'a Prices,
}

impl Sources<'_> {
    /// The node class, and the matching types that cannot be launched.
    pub(crate) fn node_class(&self, region: &str) -> (NodeClass, Vec<Unavailable>) {
        let mut class = self.class.declared();
        class.labels.insert("kubernetes.io/os".to_owned(), "linux".to_owned());
        class.labels.insert("topology.kubernetes.io/region".to_owned(), region.to_owned());
        let mut types = self.types();
        types.retain(|it| !self.offerings(it).is_empty());
        // These keep their slots, so that the pods that need their devices are told.
        let undriven = Vec::from_iter(types.iter().copied().filter(|it| self.lacks_driver(it)));
        let (all, cut) = (types.len(), self.surplus(&types));
        types.retain(|it| cut.iter().all(|other| other.name != it.name));
        let too_many = format!(
            "only {} of its {all} types are offered, the cheapest of each shape; narrow instanceTypes, or raise maxInstanceTypes",
            types.len()
        );
        let unavailable = [self.withhold(&undriven, NO_DRIVER), self.withhold(&cut, &too_many)];
        class.offerings = types.into_iter().flat_map(|it| self.offerings(it)).collect();
        (class, unavailable.into_iter().flatten().collect())
    }

    /// The types beyond `maxInstanceTypes`. One that the node class names without a `*` is the last to go.
    fn surplus<'t>(&self, types: &[&'t InstanceType]) -> Vec<&'t InstanceType> {
        let (ranks, mut types) = (selection::ranks(types, self.prices), types.to_vec());
        types.sort_by_cached_key(|it| {
            (self.lacks_driver(it), !self.class.instance_types.contains(&it.name), ranks[it.name.as_str()])
        });
        types.split_off(types.len().min(self.class.max_instance_types))
    }

    fn withhold(&self, types: &[&InstanceType], reason: &str) -> Option<Unavailable> {
        let mut entry = Unavailable::node_class(&self.class.name, reason);
        entry.instance_types = types.iter().map(|it| it.name.clone()).collect();
        // An empty list would cover all types.
        (!types.is_empty()).then_some(entry)
    }

    /// Whether an instance would be billed for devices that its Node never offers.
    fn lacks_driver(&self, of: &InstanceType) -> bool {
        let drivers = self.template.and_then(|it| it.drivers).filter(|_| !self.class.installs_drivers);
        drivers.is_some_and(|drivers| {
            of.devices.keys().any(|device| !drivers.iter().any(|it| device.starts_with(it)))
        })
    }

    /// The matching types, in the order of the patterns and then by size.
    pub(crate) fn types(&self) -> Vec<&InstanceType> {
        let place = |it: &InstanceType| {
            self.class.instance_types.iter().position(|pattern| matches(pattern, &it.name))
        };
        let fits = |it: &&InstanceType| self.template.is_none_or(|template| template.arch == it.arch);
        let mut types =
            Vec::from_iter(self.market.types.values().filter(fits).filter(|it| place(it).is_some()));
        types.sort_by_cached_key(|it| (place(it), it.vcpus));
        types
    }

    fn offerings(&self, of: &InstanceType) -> Vec<Offering> {
        let (mut offerings, mut offering) = (Vec::new(), Offering::default());
        offering.instance_type.clone_from(&of.name);
        (offering.resources, offering.allocatable) = of.resources(
            self.template.map_or(USUAL_DISK_GIB, |it| it.disk_gib),
            self.class.max_pods,
            &self.class.resources,
        );
        for zone in self.market.zones.get(&of.name).into_iter().flatten() {
            let subnet = self.subnets.map(|subnets| subnets.get(zone));
            if matches!(subnet, Some(None)) {
                continue;
            }
            offering.zone.clone_from(zone);
            offering.labels.clone_from(&of.labels);
            let zone_id = subnet.flatten().and_then(|it| it.zone_id.clone());
            offering.labels.extend(zone_id.map(|id| ("topology.k8s.aws/zone-id".to_owned(), id)));
            for purchase in of.purchases.iter().filter(|it| self.class.capacity_types.contains(it)) {
                let Some(price) = self.price(&of.name, zone, *purchase) else { continue };
                offering.capacity_type = (*purchase).into();
                offering.price_per_hour = price;
                offering.interruption_probability =
                    if *purchase == Purchase::Spot { self.prices.interruption(&of.name) } else { 0.0 };
                offerings.push(offering.clone());
            }
        }
        offerings
    }

    fn price(&self, name: &str, zone: &str, purchase: Purchase) -> Option<f64> {
        // Without any spot prices those slots are unavailable, and exist only to say so.
        if purchase == Purchase::OnDemand || self.market.spot_failure.is_some() {
            return self.prices.on_demand(name);
        }
        self.market.spot_prices.get(&(name.to_owned(), zone.to_owned())).copied()
    }
}

/// Changes when a new node would differ from the old ones. Other subnets or types leave the nodes as they are.
pub(crate) fn revision(class: &Class, template: &Template) -> String {
    let taints = Vec::from_iter(class.taints.iter().map(|it| [&it.key, &it.value, &it.effect]));
    let declared = Sha256::digest(serde_json::json!([class.labels, taints]).to_string());
    format!("{}:{}:{}:{}", template.id, template.version, template.image, hex::encode(&declared[..6]))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::sync::Arc;

    use super::*;
    use crate::config::tests::class;
    use crate::instance_type::tests::sized;
    use crate::subnets::Subnet;
    use crate::template::drivers;

    fn offered(template: Option<&Template>, subnets: Option<&Subnets>) -> Vec<String> {
        let mut class = class("capacityTypes: [spot, on-demand]");
        class.instance_types = vec!["m*large".to_owned(), "c5.large".to_owned()];
        let types = [("m5.2xlarge", 8), ("m5.large", 2), ("m99.large", 2), ("c5.large", 2), ("r5.large", 2)];
        let types = types.map(|(name, vcpus)| sized(name, "x86_64", vcpus));
        let types = types.into_iter().chain([sized("m6g.large", "arm64", 2)]);
        let mut market = Market::default();
        market.types = Arc::new(types.map(|it| (it.name.clone(), it)).collect());
        let zones = || ["a".to_owned(), "b".to_owned()].into();
        market.zones = Arc::new(market.types.keys().map(|name| (name.clone(), zones())).collect());
        market.spot_prices = Arc::new([(("m99.large".to_owned(), "a".to_owned()), 0.03)].into());
        let prices = Prices::new(&BTreeMap::new());
        let (class, _) =
            Sources { class: &class, template, subnets, market: &market, prices: &prices }.node_class("r");
        assert_eq!(class.slots().unwrap().len(), class.offerings.len());
        let describe = |it: &Offering| {
            format!("{} {} {:?} {}", it.instance_type, it.zone, it.capacity_type, it.price_per_hour)
        };
        class.offerings.iter().map(describe).collect()
    }

    #[test]
    fn an_offering_needs_the_images_architecture_a_subnet_and_a_price() {
        let template = Template { arch: "amd64", disk_gib: 20, ..Template::default() };
        let subnets =
            [("a".to_owned(), Subnet { id: String::new(), zone_id: None, free_addresses: 1 })].into();
        assert_eq!(
            offered(Some(&template), Some(&subnets)),
            [
                "m5.large a OnDemand 0.096",
                "m99.large a Spot 0.03",
                "m5.2xlarge a OnDemand 0.384",
                "c5.large a OnDemand 0.085"
            ]
        );
    }

    /// The types that have slots, and what is unavailable.
    fn catalogue(class: &Class, image: &str, types: Vec<InstanceType>) -> (Vec<String>, Vec<Unavailable>) {
        let template = Template { arch: "amd64", drivers: drivers(image), ..Template::default() };
        let mut market = Market::default();
        market.zones = Arc::new(types.iter().map(|it| (it.name.clone(), ["a".to_owned()].into())).collect());
        market.types = Arc::new(types.into_iter().map(|it| (it.name.clone(), it)).collect());
        let prices = Prices::new(&BTreeMap::new());
        let sources =
            Sources { class, template: Some(&template), subnets: None, market: &market, prices: &prices };
        let (class, unavailable) = sources.node_class("r");
        (class.slots().unwrap().into_iter().map(|it| it.instance_type).collect(), unavailable)
    }

    #[test]
    fn a_type_is_withheld_if_the_stock_image_has_no_driver_for_its_devices() {
        let with = |name, device| {
            let mut it = sized(name, "x86_64", 4);
            it.devices.insert(device, 1);
            it
        };
        let types = vec![
            with("g5.xlarge", "nvidia.com/gpu"),
            with("inf2.xlarge", "aws.amazon.com/neuroncore"),
            sized("m5.xlarge", "x86_64", 4),
        ];
        let stock = |variant| format!("amazon-eks-node-al2023-x86_64-{variant}-1.35-v20260520");
        for (keys, image, expected) in [
            ("", stock("standard"), &["g5.xlarge inf2.xlarge"][..]),
            ("", stock("nvidia"), &["inf2.xlarge"]),
            ("", stock("neuron"), &["g5.xlarge"]),
            ("", "our-own-image".to_owned(), &[]),
            ("installsDrivers: true", stock("standard"), &[]),
        ] {
            let mut class = class(keys);
            class.instance_types = vec!["*".to_owned()];
            let (offered, unavailable) = catalogue(&class, &image, types.clone());
            assert_eq!(offered.len(), 3);
            assert_eq!(
                Vec::from_iter(unavailable.iter().map(|it| it.instance_types.join(" "))),
                expected,
                "{image}"
            );
        }
    }

    #[test]
    fn broad_patterns_keep_the_cheapest_types_of_every_shape_and_report_the_rest() {
        let mut types = Vec::new();
        for (category, gib) in [("c", 2), ("m", 4), ("r", 8)] {
            for family in ["6a", "6i", "7a", "7i"] {
                for size in [2_u8, 4, 8, 12, 16, 24, 32] {
                    let mut it =
                        sized(&format!("{category}{family}.{size}xlarge"), "x86_64", 4 * i32::from(size));
                    it.memory_mib = it.vcpus * gib * 1024;
                    types.push(it);
                }
            }
        }
        let offered = |most: usize| {
            let mut class = class(&format!("maxInstanceTypes: {most}"));
            class.instance_types = ["c*", "m*", "r*", "r7a.32xlarge"].map(str::to_owned).into();
            catalogue(&class, "", types.clone())
        };
        let count =
            |names: &[String], family: &str| names.iter().filter(|it| it[1..].starts_with(family)).count();

        // The 7i families have no 32xlarge, so those three have no price.
        let (names, unavailable) = offered(43);
        assert_eq!(["6a", "6i", "7i", "7a"].map(|family| count(&names, family)), [21, 21, 0, 1]);
        let [entry] = &unavailable[..] else { panic!("expected one entry") };
        assert!(entry.reason.starts_with("only 43 of its 81 types are offered"), "{}", entry.reason);
        assert!(
            entry.instance_types.len() == 38 && names.iter().all(|it| !entry.instance_types.contains(it))
        );

        // With fewer types than shapes, the large ones of each category are still there.
        let (names, _) = offered(16);
        assert!(
            ["c6a", "m6a", "r6a"].iter().all(|it| names.contains(&format!("{it}.24xlarge"))),
            "{names:?}"
        );
        assert_eq!(offered(81).1, []);
    }

    #[test]
    fn a_broken_node_class_keeps_offerings() {
        assert!(offered(None, None).contains(&"m6g.large b OnDemand 0.077".to_owned()));
    }

    #[test]
    fn the_revision_follows_what_a_node_is_made_of() {
        let (plain, template) = (class(""), Template::default());
        let first = revision(&plain, &template);
        assert_eq!(first, revision(&class("capacityTypes: [spot], freeSlots: 9"), &template));
        assert_ne!(first, revision(&class("labels: {a: b}"), &template));
        assert_ne!(first, revision(&class("taints: [{key: a, effect: NoSchedule}]"), &template));
        assert_ne!(first, revision(&plain, &Template { version: 2, ..template.clone() }));
        assert_ne!(first, revision(&plain, &Template { image: "ami-2".to_owned(), ..template }));
    }
}
