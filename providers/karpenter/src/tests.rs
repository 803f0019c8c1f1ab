//! The catalogue and the hosts that follow from a cluster's objects. `e2e/story.py` tests the rest beside Karpenter.

mod cache;

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_catalogue::karpenter::{HASH_VERSION, NodePool};
use bigfleet_provider_kit::single_use::{Catalogue, HostState, Offering, Tags, tags};
use bigfleet_provider_kit::{Blob, pb};
use bigfleet_types::CapacityType;
use serde_json::{Value, json};

use crate::Settings;
use crate::choice::Choice;
use crate::claim::{self, Claim};
use crate::cluster::{Cluster, View};
use crate::lists::Lists;
use crate::market::Market;

const LONG_AGO: &str = "2020-01-01T00:00:00Z";

fn cluster_with(prices: &str) -> Cluster {
    let lists = Lists::new(bigfleet_catalogue::Catalogue::read(prices).unwrap_or_default()).unwrap();
    let settings = Settings { provider: "p".to_owned(), lists, max_slots: 0 };
    Cluster::new("prod", Arc::new(settings))
}

fn cluster() -> Cluster {
    cluster_with("")
}

fn is_in(key: &str, values: &[&str]) -> Value {
    json!({"key": key, "operator": "In", "values": values})
}

fn node_pool(requirements: &[Value]) -> Value {
    let class = json!({"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"});
    let metadata = json!({"name": "web", "uid": "u", "annotations": {HASH_VERSION: "v3", "karpenter.sh/nodepool-hash": "7"}});
    let template =
        json!({"spec": {"nodeClassRef": class, "requirements": requirements, "expireAfter": "720h"}});
    NodePool::new(&json!({"metadata": metadata, "spec": {"template": template}})).taken_over()
}

/// The pool `web` with a node class in two zones.
fn view(requirements: &[Value], class: &Value) -> View {
    let subnets =
        json!([{"zone": "us-east-1a", "zoneID": "use1-az1"}, {"zone": "us-east-1b", "zoneID": "use1-az2"}]);
    let mut view = View::default();
    view.pools.insert("web".to_owned(), node_pool(requirements));
    view.classes.insert("web".to_owned(), Ok(json!({"spec": class, "status": {"subnets": subnets}})));
    view
}

fn of_types(types: &[&str]) -> View {
    view(&[is_in("node.kubernetes.io/instance-type", types)], &json!({}))
}

fn catalogue_of(cluster: &Cluster, view: &View, slots: usize) -> Catalogue {
    let mut catalogue = Catalogue::default();
    cluster.add_to(&mut catalogue, view, slots, |_| ());
    catalogue
}

fn catalogue(view: &View) -> Catalogue {
    catalogue_of(&cluster(), view, 60_000)
}

fn offerings(view: &View) -> Vec<Offering> {
    catalogue(view).node_classes.remove(0).offerings
}

fn reasons(catalogue: &Catalogue) -> String {
    catalogue.unavailable.iter().map(|entry| &*entry.reason).collect()
}

fn claim_object(instance_type: &str, conditions: &[&str]) -> Value {
    let labels = json!({
        "karpenter.sh/nodepool": "web", "node.kubernetes.io/instance-type": instance_type,
        "topology.kubernetes.io/zone": "us-east-1a", "karpenter.sh/capacity-type": "on-demand",
    });
    let conditions = Vec::from_iter(conditions.iter().map(|kind| json!({"type": kind, "status": "True"})));
    json!({
        "metadata": {"uid": "c", "labels": labels, "creationTimestamp": LONG_AGO},
        "spec": {"expireAfter": "720h"},
        "status": {"providerID": "aws:///i-1", "conditions": conditions, "allocatable": {"cpu": "1500m", "memory": "6Gi"}},
    })
}

#[test]
fn a_broad_pool_offers_all_its_types_with_few_slots_for_the_expensive_ones() {
    let view = view(&[is_in("karpenter.k8s.aws/instance-category", &["c", "m", "r"])], &json!({}));
    let catalogue = catalogue(&view);
    let class = &catalogue.node_classes[0];
    assert!(BTreeSet::from_iter(class.offerings.iter().map(|it| &it.instance_type)).len() > 900);
    assert_eq!(class.slots().unwrap().len(), class.offerings.len());
    let slots = |name: &str| class.offerings.iter().find(|it| it.instance_type == name).unwrap().free_slots;
    assert_eq!((slots("c6a.large"), slots("c6in.large")), (Some(5), Some(1)));
    assert!(!reasons(&catalogue).contains("are offered"));
}

#[test]
fn a_tight_budget_keeps_an_expensive_type_that_is_reserved() {
    let mut view = view(&[is_in("karpenter.sh/capacity-type", &["on-demand", "reserved"])], &json!({}));
    view.classes.get_mut("web").unwrap().as_mut().unwrap()["status"]["capacityReservations"] =
        json!([{"instanceType": "c6in.large", "availabilityZone": "us-east-1b"}]);
    let catalogue = catalogue_of(&cluster(), &view, 400);
    assert!(catalogue.node_classes[0].offerings.iter().any(|it| it.capacity_type == CapacityType::Reserved));
}

#[test]
fn a_tight_budget_keeps_every_ordinary_size_and_says_what_it_cuts() {
    let view = view(&[is_in("karpenter.sh/capacity-type", &["on-demand"])], &json!({}));
    let catalogue = catalogue_of(&cluster(), &view, 400);
    let offerings = &catalogue.node_classes[0].offerings;
    assert!(offerings.iter().map(|it| it.free_slots.unwrap()).sum::<usize>() <= 400);
    for name in ["c6a.large", "m6a.48xlarge", "r6g.4xlarge"] {
        assert!(offerings.iter().any(|it| it.instance_type == name), "{name}");
    }
    assert!(reasons(&catalogue).contains("only 200 of 1345 instance types"), "{}", reasons(&catalogue));
}

/// Karpenter's metrics with the spot price of each type in a zone of us-east-1. A price of 0 is sold out.
fn market(quotes: &[(&str, &str, f64)], more: &str) -> Market {
    let lines = quotes.iter().map(|(name, zone, price)| {
        let labels = format!("{{capacity_type=\"spot\",instance_type=\"{name}\",zone=\"us-east-1{zone}\"}}");
        let prefix = "karpenter_cloudprovider_instance_type_offering";
        format!(
            "{prefix}_price_estimate{labels} {price}\n{prefix}_available{labels} {}\n",
            u8::from(*price > 0.0)
        )
    });
    Market::parse(&(lines.collect::<String>() + more)).unwrap()
}

#[test]
fn karpenters_prices_replace_the_built_in_ones_and_the_users_replace_those() {
    let mut view = of_types(&["m5.large"]);
    assert!(offerings(&view).iter().any(|it| it.capacity_type == CapacityType::Spot));
    assert!(reasons(&catalogue(&view)).contains("is priced as in us-east-1"));
    view.learned.market = Some(market(&[("m5.large", "a", 0.04), ("m5.large", "b", 0.0)], ""));
    let own = cluster_with("name,cpu,memory,spot_price\nm5.large,2,8Gi,0.02\n");
    let listed = catalogue_of(&own, &view, 100).node_classes.remove(0).offerings;
    assert_eq!((listed.len(), listed[0].price_per_hour, &*listed[0].allocatable["pods"]), (1, 0.02, "29"));
    let [offering] = &offerings(&view)[..] else { panic!("{:?}", offerings(&view)) };
    assert_eq!((&*offering.zone, offering.price_per_hour), ("us-east-1a", 0.04));
    assert_eq!(offering.labels["topology.k8s.aws/zone-id"], "use1-az1");
    assert_eq!(offering.labels["topology.kubernetes.io/region"], "us-east-1");
}

#[test]
fn a_price_list_with_one_type_leaves_the_others() {
    let own = cluster_with("name,cpu,memory,price\nr99g.large,2,16Gi,0.1\n");
    let class = catalogue_of(&own, &of_types(&["m5.large", "r99g.large"]), 100).node_classes.remove(0);
    assert_eq!(
        BTreeSet::from_iter(class.offerings.iter().map(|it| &*it.instance_type)),
        ["m5.large", "r99g.large"].into()
    );
}

#[test]
fn a_new_type_is_learned_from_the_metrics_or_from_a_claim() {
    let (mut view, lists) =
        (of_types(&["r99g.large", "p99.48xlarge"]), Lists::new(Default::default()).unwrap());
    let sizes = [("r99g.large", 2, "1.7179869184e+10"), ("p99.48xlarge", 192, "2.199023255552e+12")].map(
        |(name, cpus, bytes)| {
            let (prefix, labels) =
                ("karpenter_cloudprovider_instance_type", format!("{{instance_type=\"{name}\"}}"));
            format!("{prefix}_cpu_cores{labels} {cpus}\n{prefix}_memory_bytes{labels} {bytes}\n")
        },
    );
    view.learned.set_market(
        market(&[("r99g.large", "a", 0.05), ("p99.48xlarge", "a", 50.0)], &sizes.concat()),
        &lists,
    );
    let [ordinary] = &offerings(&view)[..] else { panic!("{:?}", offerings(&view)) };
    assert_eq!(ordinary.allocatable["memory"], offerings(&of_types(&["r8g.large"]))[0].allocatable["memory"]);

    let mut object = claim_object("p99.48xlarge", &["Registered"]);
    object["metadata"]["labels"]["karpenter.k8s.aws/instance-memory"] = "2097152".into();
    object["status"]["capacity"] =
        json!({"cpu": "192", "memory": "1940Gi", "nvidia.com/gpu": "8", "pods": "100"});
    view.learned.observe(&Claim::read(&object), &lists);
    assert!(
        offerings(&view)
            .iter()
            .any(|it| it.allocatable.get("nvidia.com/gpu").is_some_and(|gpus| gpus == "8"))
    );
}

#[test]
fn the_estimate_is_what_karpenter_computes_for_each_type_by_default() {
    let (cluster, view) = (cluster(), view(&[], &json!({})));
    let recipe = cluster.recipe(&view, NodePool::new(&view.pools["web"]));
    let ec2 = bigfleet_catalogue::Catalogue::ec2().unwrap();
    for one in recipe.types().unwrap() {
        let (name, estimate) = (&one.entry.instance_type, recipe.allocatable(one.entry));
        let expected = &ec2.get(name).unwrap().allocatable;
        let close = |resource, margin| (estimate.get(resource) - expected.get(resource)).abs() <= margin;
        assert!(
            close("cpu", 1) && close("pods", 0) && close("memory", 1 << 20),
            "{name}: {estimate} is not {expected}"
        );
    }
}

#[test]
fn the_estimate_follows_the_image_family_and_the_kubelet() {
    let alias = |name: &str| json!([{"alias": name}]);
    let expression = json!({"maxPods": "min(110, (default_enis - 1) * (ips_per_eni - 1) + 2)", "kubeReserved": {"memory": "max_pods * 50"}});
    let disks = json!([{"ebs": {"volumeSize": "4Gi"}}, {"ebs": {"volumeSize": "100Gi"}}]);
    for (class, name, expected) in [
        (
            json!({"amiSelectorTerms": alias("bottlerocket@latest"), "kubelet": {"maxPods": 160}}),
            "memory",
            "1673Mi",
        ),
        (json!({"kubelet": {"maxPods": 160}}), "memory", "3114Mi"),
        (
            json!({"kubelet": {"kubeReserved": {"cpu": "500m"}, "systemReserved": {"cpu": "100m"}}}),
            "cpu",
            "1400m",
        ),
        (json!({"kubelet": {"evictionHard": {"memory.available": "600Mi"}}}), "memory", "2614Mi"),
        (json!({"kubelet": expression}), "pods", "20"),
        (json!({"kubelet": expression}), "memory", "2680Mi"),
        (json!({"amiFamily": "Custom", "blockDeviceMappings": disks}), "ephemeral-storage", "89Gi"),
        (json!({"amiSelectorTerms": alias("windows2022@latest")}), "ephemeral-storage", "44Gi"),
        (json!({"amiSelectorTerms": alias("windows2022@latest")}), "pods", "110"),
        (
            json!({"amiSelectorTerms": alias("windows2022@latest")}),
            "vpc.amazonaws.com/PrivateIPv4Address",
            "9",
        ),
    ] {
        let view = view(&[is_in("node.kubernetes.io/instance-type", &["c6a.large"])], &class);
        assert_eq!(offerings(&view)[0].allocatable[name], expected, "{class}");
    }
}

#[test]
fn a_claim_shows_karpenters_flags_and_hides_no_efa() {
    let mut view = of_types(&["c5n.9xlarge", "c6a.large"]);
    let mut object = claim_object("c5n.9xlarge", &["Registered"]);
    // 10 % of the memory and one network interface are reserved.
    object["status"]["capacity"] = json!({"memory": "88473Mi", "pods": "205"});
    view.claims.insert("a".to_owned(), Claim::read(&object));
    let of =
        |name: &str| offerings(&view).into_iter().find(|it| it.instance_type == name).unwrap().allocatable;
    assert_eq!((&*of("c6a.large")["pods"], &*of("c6a.large")["memory"]), ("20", "3012Mi"));
    assert_eq!(of("c5n.9xlarge")["vpc.amazonaws.com/efa"], "1");
}

#[test]
fn a_node_on_aks_has_its_reservations() {
    let mut view = of_types(&["Standard_D4s_v5"]);
    view.pools.get_mut("web").unwrap()["spec"]["template"]["spec"]["nodeClassRef"]["kind"] =
        "AKSNodeClass".into();
    let own = cluster_with("name,cpu,memory,price\nStandard_D4s_v5,4,16Gi,0.19\n");
    let class = catalogue_of(&own, &view, 100).node_classes.remove(0);
    let allocatable = &class.offerings[0].allocatable;
    assert_eq!((&*allocatable["cpu"], &*allocatable["pods"]), ("3860m", "250"));
}

fn spot_machine(group: &str) -> pb::Machine {
    pb::Machine {
        node_class: "prod.web".to_owned(),
        instance_type: "m5.large".to_owned(),
        zone: "us-east-1a".to_owned(),
        capacity_type: pb::CapacityType::Spot.into(),
        price_per_hour: 0.04,
        shard_metadata: [("bigfleet.lucy.sh/assigned-group".to_owned(), group.to_owned())].into(),
        ..pb::Machine::default()
    }
}

#[test]
fn a_spot_claim_allows_what_holds_its_pods_at_about_the_planned_price() {
    let (cluster, mut view) = (cluster(), view(&[], &json!({})));
    let types = [
        ("m5.large", 0.04),
        ("m6a.large", 0.042),
        ("r5.large", 0.05),
        ("c5.large", 0.03),
        ("m6g.large", 0.03),
        ("t3.large", 0.02),
    ];
    view.learned.market =
        Some(market(&types.map(|(name, price)| [(name, "a", price), (name, "b", price)]).concat(), ""));
    let recipe = cluster.recipe(&view, NodePool::new(&view.pools["web"]));
    let choice = |blob: String| Choice::of_spot(&recipe, &spot_machine(""), &Blob::new(blob), false);
    let allowed = |requirements: Value| {
        let Choice { types, zones, .. } = choice(format!("# A comment\n{requirements}\n")).unwrap();
        format!("{} in {}", types.join(" "), zones.join(" ").replace("us-east-1", ""))
    };
    assert_eq!(allowed(json!([])), "m5.large m6a.large in a b");
    assert_eq!(allowed(json!([is_in("topology.k8s.aws/zone-id", &["use1-az1"])])), "m5.large m6a.large in a");
    assert_eq!(
        allowed(json!([{"key": "topology.kubernetes.io/zone", "operator": "Same"}])),
        "m5.large m6a.large in a"
    );
    assert_eq!(
        allowed(json!([is_in("bigfleet.lucy.sh/instance-cpu-manufacturer", &["intel"])])),
        "m5.large in a b"
    );
    assert_eq!(choice("#cloud-config\n".to_owned()), None);
    let sold_out = choice("[]".to_owned()).unwrap().refusal("InsufficientInstanceCapacity");
    assert_eq!((&*sold_out.zone, sold_out.instance_types.len()), ("", 2));
}

#[test]
fn a_refusal_withholds_all_that_its_error_covers() {
    let planned = spot_machine("");
    let other_type = pb::Machine { instance_type: "c5.large".to_owned(), ..planned.clone() };
    let other_zone = pb::Machine { zone: "us-east-1b".to_owned(), ..planned.clone() };
    let on_demand = pb::Machine { capacity_type: pb::CapacityType::OnDemand.into(), ..planned.clone() };
    for (code, expected) in [
        ("InsufficientInstanceCapacity", [false, false, false]),
        ("MaxSpotInstanceCountExceeded", [true, true, false]),
        ("InsufficientFreeAddressesInSubnet", [true, false, true]),
        ("VcpuLimitExceeded", [false, true, false]),
    ] {
        let scope = Choice::planned(&planned).refusal(code);
        assert!(scope.covers(&planned));
        assert_eq!(
            [&other_type, &other_zone, &on_demand].map(|machine| scope.covers(machine)),
            expected,
            "{code}"
        );
    }
}

#[test]
fn the_node_class_and_then_a_claim_correct_the_size() {
    let class = json!({"kubelet": {"maxPods": 110}, "instanceStorePolicy": "RAID0"});
    let mut view = view(&[is_in("node.kubernetes.io/instance-type", &["m5d.large"])], &class);
    let estimate = offerings(&view).remove(0).allocatable;
    assert_eq!((&*estimate["pods"], &*estimate["cpu"]), ("110", "1930m"));
    assert_eq!(
        estimate["ephemeral-storage"].parse::<bigfleet_types::Quantity>().unwrap().nano() / 10_i128.pow(18),
        66
    );
    view.claims.insert("a".to_owned(), Claim::read(&claim_object("m5d.large", &["Registered"])));
    assert_eq!(offerings(&view)[0].allocatable["cpu"], "1500m");
}

#[test]
fn a_riskier_spot_type_than_the_pools_own_is_offered_only_on_request_or_without_a_substitute() {
    let prices = "instance_type,capacity_type,price,cpu,memory,interruption_probability\n\
        own,spot,0.05,2,8Gi,0.0001\nrisky,spot,0.02,2,8Gi,0.0003\nhuge,spot,0.9,64,256Gi,0.0003\n";
    let spot = |view: &View| {
        let catalogue = catalogue_of(&cluster_with(prices), view, 60_000);
        let offerings = catalogue.node_classes[0].offerings.iter();
        (
            Vec::from_iter(BTreeSet::from_iter(offerings.map(|it| it.instance_type.clone()))).join(" "),
            reasons(&catalogue),
        )
    };
    let with_claim = |instance_type: &str, remembered: Value| {
        let (mut view, mut claim) =
            (of_types(&["own", "risky", "huge"]), claim_object(instance_type, &["Registered"]));
        claim["metadata"]["labels"]["karpenter.sh/capacity-type"] = "spot".into();
        claim["metadata"]["annotations"] = json!({claim::RISK: remembered});
        claim["status"]["capacity"] = json!({"cpu": "2"});
        view.claims.insert("one".to_owned(), Claim::read(&claim));
        view
    };
    assert_eq!(spot(&with_claim("own", Value::Null)).0, "huge own");
    assert_eq!(spot(&with_claim("risky", Value::Null)).0, "huge own risky");
    assert_eq!(
        spot(&with_claim("own", "0.219".into())).0,
        "huge own risky",
        "a safer purchase does not lower the limit"
    );
    let mut view = with_claim("own", Value::Null);
    for (limit, types, is_refused) in [("0.25", "huge own risky", false), ("25 %", "huge own", true)] {
        view.pools.get_mut("web").unwrap()["metadata"]["annotations"][claim::RISK] = limit.into();
        let (offered, reasons) = spot(&view);
        assert_eq!((&*offered, reasons.contains("give a share from 0 to 1")), (types, is_refused));
    }
}

#[test]
fn a_type_needs_an_image_and_reserved_capacity_needs_a_reservation() {
    let mut view = of_types(&["m5.large", "g5.xlarge", "m6g.large"]);
    let status = &mut view.classes.get_mut("web").unwrap().as_mut().unwrap()["status"];
    let no_gpu = json!({"key": "karpenter.k8s.aws/instance-gpu-count", "operator": "DoesNotExist"});
    status["amis"] = json!([{"requirements": [is_in("kubernetes.io/arch", &["amd64"]), no_gpu]}]);
    status["capacityReservations"] = json!([{"instanceType": "m5.large", "availabilityZone": "us-east-1b"}]);
    let offerings = offerings(&view);
    assert!(offerings.iter().all(|it| it.instance_type == "m5.large"));
    let reserved = offerings.iter().filter(|it| it.capacity_type == CapacityType::Reserved);
    assert_eq!(Vec::from_iter(reserved.map(|it| (&*it.zone, it.price_per_hour))), [("us-east-1b", 0.0)]);
    view.learned.set_full(["m5.large", "us-east-1b"].map(str::to_owned), &view.claims);
    assert!(self::offerings(&view).iter().all(|it| it.capacity_type != CapacityType::Reserved));
}

#[test]
fn a_pool_that_is_not_bigfleets_is_named_offers_nothing_and_disowns_its_hosts() {
    let mut object = claim_object("m5.large", &["Registered", "Initialized"]);
    object["metadata"]["annotations"] = json!({tags::CLUSTER: "prod"});
    for (pointer, value, reason) in [
        ("/spec/disruption/budgets", json!([{"nodes": "10%"}]), "has no disruption budget of zero"),
        ("/spec", json!({"replicas": 1, "disruption": {"budgets": [{"nodes": "0"}]}}), "has replicas"),
        (
            "/metadata/annotations/karpenter.sh~1nodepool-hash-version",
            json!("v9"),
            "unknown Karpenter version",
        ),
        ("/metadata/annotations/bigfleet.lucy.sh~1cluster-id", json!("dev"), "names the cluster dev"),
    ] {
        let mut view = of_types(&["m5.large"]);
        view.claims.insert("a".to_owned(), Claim::read(&object));
        assert_eq!(cluster().hosts(&view)[0].state, HostState::Ready);
        *view.pools.get_mut("web").unwrap().pointer_mut(pointer).unwrap() = value;
        let catalogue = catalogue(&view);
        assert!(catalogue.node_classes.is_empty() && reasons(&catalogue).contains(reason), "{reason}");
        assert_eq!(cluster().hosts(&view)[0].state, HostState::Disowned);
    }
}

#[test]
fn a_type_without_a_price_is_named_and_neither_adopted_nor_in_the_way() {
    let mut view = of_types(&["m5.large", "z9.huge"]);
    view.claims.insert("a".to_owned(), Claim::read(&claim_object("z8.huge", &["Registered"])));
    let reasons = reasons(&catalogue(&view));
    assert!(
        reasons.contains("z8.huge") && reasons.contains("z9.huge") && !reasons.contains("adopted"),
        "{reasons}"
    );
    assert!(cluster().hosts(&view).is_empty());
    assert!(cluster().report_on(&view, NodePool::new(&view.pools["web"])).problems[0].contains("z8.huge"));
}

#[test]
fn nothing_is_offered_until_a_node_that_karpenter_starts_is_adopted() {
    let mut view = of_types(&["m5.large"]);
    view.claims.insert("a".to_owned(), Claim::read(&claim_object("m5.large", &["Launched"])));
    let catalogue = catalogue(&view);
    let slots = catalogue.node_classes[0].slots().unwrap();
    assert!(slots.iter().all(|slot| catalogue.unavailable.iter().any(|entry| entry.covers(slot))));
}

#[test]
fn a_claims_status_is_the_state_of_its_host() {
    let host = |object: &Value| Claim::read(object).host("h".to_owned(), true, None);
    let mut object = claim_object("m5.large", &["Launched"]);
    assert_eq!((host(&object).state, &*host(&object).reference), (HostState::Starting, ""));
    object["status"]["conditions"] =
        json!([{"type": "Launched", "status": "Unknown", "reason": "Denied", "message": "no role"}]);
    assert_eq!((host(&object).state, &*host(&object).reason), (HostState::Refused, "no role"));

    object = claim_object("m5.large", &["Registered", "Initialized", "Drifted"]);
    let ready = host(&object);
    assert_eq!(
        (ready.state, &*ready.reference, ready.outdated),
        (HostState::Ready, "aws:///i-1", Some(true))
    );
    assert_eq!(ready.deadline, Some(1_577_836_800 + 720 * 3600));
    object["metadata"]["deletionTimestamp"] = LONG_AGO.into();
    assert_eq!(host(&object).state, HostState::Leaving);
    object["metadata"]["annotations"][claim::TERMINATED] = "true".into();
    assert_eq!(host(&object).state, HostState::Terminating);
}

#[test]
fn a_new_claim_has_what_its_pods_need_and_the_labels_that_keep_it_from_drifting() {
    let mut types = is_in("beta.kubernetes.io/instance-type", &["m5.large", "c5.large"]);
    types["minValues"] = 2.into();
    let pool = node_pool(&[types, is_in("team", &["a", "b"]), is_in("tier", &["x", "y"])]);
    let machine = spot_machine(
        "pool:web,bigfleet.lucy.sh/efa=true,karpenter.k8s.aws/instance-tenancy=dedicated,team=b;pods",
    );
    let [types, zones, spot] = ["m5.large", "us-east-1a", "spot"].map(|value| [value.to_owned()]);
    let name = claim::name("a-pool-with-a-very-l.ong-name", "op-1");
    assert_eq!((name.len(), name.contains(".-")), (33, false));
    let claim = claim::new(&name, NodePool::new(&pool), (&machine, [&types, &zones, &spot]), &Tags::new());
    assert_eq!(claim["spec"]["resources"]["requests"], json!({"pods": "1", "vpc.amazonaws.com/efa": "1"}));
    let labels = json!({"karpenter.sh/nodepool": "web", "karpenter.k8s.aws/ec2nodeclass": "default", "team": "b", "tier": "x"});
    assert_eq!(claim["metadata"]["labels"], labels);
    assert_eq!(claim["metadata"]["annotations"]["karpenter.sh/nodepool-hash"], "7");
    let values =
        Vec::from_iter(claim["spec"]["requirements"].as_array().unwrap().iter().map(|it| &it["values"][0]));
    assert_eq!(values, ["m5.large", "us-east-1a", "spot", "a", "x", "dedicated"]);
}

#[test]
fn a_claim_cannot_stand_for_the_machine_of_another_cluster() {
    for (machine, hosts) in [("prod.web-1-000", 1), ("dev.web-1-000", 0), ("production.web-1-000", 0)] {
        let (mut view, mut claim) = (of_types(&["m5.large"]), claim_object("m5.large", &["Registered"]));
        claim["metadata"]["annotations"] = json!({tags::CLUSTER: "prod", tags::MACHINE: machine});
        view.claims.insert("one".to_owned(), Claim::read(&claim));
        assert_eq!(cluster().hosts(&view).len(), hosts, "{machine}");
    }
}
