//! The catalogue and the hosts that follow from a cluster's objects. `e2e/story.py` tests the rest beside Karpenter.

use std::collections::BTreeSet;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bigfleet_catalogue::karpenter::{HASH_VERSION, NodePool};
use bigfleet_provider_kit::pb;
use bigfleet_provider_kit::single_use::{Catalogue, HostState, Offering, Tags, tags};
use bigfleet_types::CapacityType;
use serde_json::{Value, json};

use crate::claim::{self, Claim};
use crate::cluster::{Cluster, View};
use crate::market::Market;
use crate::secrets::Access;
use crate::{Settings, platform};

const LONG_AGO: &str = "2020-01-01T00:00:00Z";

fn cluster() -> Cluster {
    let catalogue = bigfleet_catalogue::Catalogue::ec2().unwrap();
    let settings =
        Settings { provider: "p".to_owned(), catalogue, metrics_path: String::new(), max_slots: 0 };
    Cluster::new("prod", Arc::new(settings), Err(String::new()))
}

fn is_in(key: &str, values: &[&str]) -> Value {
    json!({"key": key, "operator": "In", "values": values})
}

fn node_pool(requirements: &[Value]) -> Value {
    let class = json!({"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"});
    let metadata = json!({"name": "web", "uid": "u", "annotations": {HASH_VERSION: "v3", "karpenter.sh/nodepool-hash": "7"}});
    let template =
        json!({"spec": {"nodeClassRef": class, "requirements": requirements, "expireAfter": "720h"}});
    NodePool::new(&json!({"metadata": metadata, "spec": {"template": template}})).parked("prod")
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

fn catalogue(view: &View) -> Catalogue {
    platform::catalogue(&[(&cluster(), view)], 60_000, |_| ())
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
fn a_tight_budget_keeps_every_ordinary_size_and_says_what_it_cuts() {
    let catalogue = platform::catalogue(&[(&cluster(), &view(&[], &json!({})))], 400, |_| ());
    let offerings = &catalogue.node_classes[0].offerings;
    assert!(offerings.iter().map(|it| it.free_slots.unwrap()).sum::<usize>() <= 400);
    for name in ["c6a.large", "m6a.48xlarge", "r6g.4xlarge"] {
        assert!(offerings.iter().any(|it| it.instance_type == name), "{name}");
    }
    assert!(reasons(&catalogue).contains("only 200 of 1345 instance types"), "{}", reasons(&catalogue));
}

#[test]
fn spot_is_offered_only_at_karpenters_current_prices() {
    let mut view = of_types(&["m5.large"]);
    assert!(offerings(&view).iter().all(|it| it.capacity_type == CapacityType::OnDemand));
    assert!(reasons(&catalogue(&view)).contains("no spot is bought"));
    let sample = |name: &str, zone: &str, value: f64| {
        format!(
            "karpenter_cloudprovider_instance_type_offering_{name}{{capacity_type=\"spot\",instance_type=\"m5.large\",zone=\"us-east-1{zone}\"}} {value}\n"
        )
    };
    let samples = [
        ("price_estimate", "a", 0.04),
        ("price_estimate", "b", 0.03),
        ("available", "a", 1.0),
        ("available", "b", 0.0),
    ];
    view.market = Market::parse(&samples.map(|(name, zone, value)| sample(name, zone, value)).concat());
    let [offering] = &offerings(&view)[..] else { panic!("{:?}", offerings(&view)) };
    assert_eq!((&*offering.zone, offering.price_per_hour), ("us-east-1a", 0.04));
    assert_eq!(offering.labels["topology.k8s.aws/zone-id"], "use1-az1");
    assert_eq!(offering.labels["topology.kubernetes.io/region"], "us-east-1");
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
}

#[test]
fn a_pool_that_is_not_bigfleets_is_named_offers_nothing_and_disowns_its_hosts() {
    let mut object = claim_object("m5.large", &["Registered", "Initialized"]);
    object["metadata"]["annotations"] = json!({tags::CLUSTER: "prod"});
    for (pointer, value, reason) in [
        ("/spec/limits/cpu", json!(100), "is not parked"),
        ("/spec/disruption/budgets", json!([{"nodes": "10%"}]), "is not parked"),
        ("/spec", json!({"replicas": 1}), "has replicas"),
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
}

#[test]
fn nothing_is_offered_while_karpenter_starts_a_node_of_its_own() {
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
fn a_new_claim_has_one_offering_and_the_labels_that_keep_it_from_drifting() {
    let mut types = is_in("beta.kubernetes.io/instance-type", &["m5.large", "c5.large"]);
    types["minValues"] = 2.into();
    let pool = node_pool(&[types, is_in("team", &["a", "b"]), is_in("tier", &["x", "y"])]);
    let machine = pb::Machine {
        instance_type: "m5.large".to_owned(),
        zone: "us-east-1a".to_owned(),
        capacity_type: pb::CapacityType::Spot.into(),
        shard_metadata: [("bigfleet.lucy.sh/assigned-group".to_owned(), "pool:web,team=b;pods".to_owned())]
            .into(),
        ..pb::Machine::default()
    };
    let name = claim::name("a-pool-with-a-very-l.ong-name", "op-1");
    assert_eq!((name.len(), name.contains(".-")), (33, false));
    let claim = claim::new(&name, NodePool::new(&pool), &machine, &Tags::new());
    let labels = json!({"karpenter.sh/nodepool": "web", "karpenter.k8s.aws/ec2nodeclass": "default", "team": "b", "tier": "x"});
    assert_eq!(claim["metadata"]["labels"], labels);
    assert_eq!(claim["metadata"]["annotations"]["karpenter.sh/nodepool-hash"], "7");
    let values =
        Vec::from_iter(claim["spec"]["requirements"].as_array().unwrap().iter().map(|it| &it["values"][0]));
    assert_eq!(values, ["m5.large", "us-east-1a", "spot", "a", "x"]);
}

#[test]
fn a_kubeconfig_must_be_self_contained_and_its_token_is_renewed_at_half_time() {
    let kubeconfig = |user: Value| json!({"users": [{"name": "u", "user": user}]}).to_string();
    let claims = json!({"iat": 1000, "exp": 2000, "sub": "system:serviceaccount:n:s"});
    let token = format!("h.{}.s", URL_SAFE_NO_PAD.encode(claims.to_string()));
    let access = Access::read(&kubeconfig(json!({"token": token}))).unwrap();
    assert_eq!(access.renewal(1499), None);
    assert_eq!(access.renewal(1500).unwrap().0, "/api/v1/namespaces/n/serviceaccounts/s/token");
    for user in [json!({"token": token, "exec": {"command": "aws"}}), json!({"tokenFile": "token"})] {
        assert!(Access::read(&kubeconfig(user)).err().unwrap().contains("no program or file"));
    }
}
