//! A cluster builds a node class again exactly when it may have changed.

use bigfleet_provider_kit::single_use::Catalogue;
use serde_json::json;

use super::{catalogue_of, claim_object, cluster, market, of_types, reasons};
use crate::claim::{self, Claim};
use crate::cluster::View;
use crate::lists::Lists;

type Change = fn(&mut View);

fn add_claim(view: &mut View, edit: impl FnOnce(&mut serde_json::Value)) {
    let mut object = claim_object("m5.large", &["Registered"]);
    edit(&mut object);
    view.claims.insert("a".to_owned(), Claim::read(&object));
}

#[test]
fn every_change_of_a_cluster_reaches_its_cached_node_class() {
    let changes: [(&str, Change); 10] = [
        ("taint", |view| {
            view.pools.get_mut("web").unwrap()["spec"]["template"]["spec"]["taints"] =
                json!([{"key": "gpu", "effect": "NoSchedule"}]);
        }),
        ("reservation", |view| {
            view.classes.get_mut("web").unwrap().as_mut().unwrap()["status"]["capacityReservations"] =
                json!([{"instanceType": "m5.large", "availabilityZone": "us-east-1b"}]);
        }),
        ("full reservation", |view| {
            view.learned.set_full(["m5.large", "us-east-1b"].map(str::to_owned), &view.claims);
        }),
        ("claim", |view| add_claim(view, |_| ())),
        ("claim's size", |view| add_claim(view, |it| it["status"]["allocatable"]["cpu"] = "1400m".into())),
        ("risk", |view| {
            let mut object = claim_object("m5.large", &[]);
            object["metadata"]["annotations"] = json!({claim::RISK: "0"});
            view.claims.insert("b".to_owned(), Claim::read(&object));
        }),
        ("market", |view| {
            view.learned.market = Some(market(&[("m5.large", "a", 0.04), ("z99.large", "a", 0.1)], ""));
        }),
        ("price", |view| {
            view.learned.market = Some(market(&[("m5.large", "a", 0.05), ("z99.large", "a", 0.1)], ""));
        }),
        ("learned type", |view| {
            let mut object = claim_object("z99.large", &["Registered"]);
            object["metadata"]["labels"]["karpenter.k8s.aws/instance-memory"] = "8192".into();
            object["status"]["capacity"] = json!({"cpu": "2", "pods": "20"});
            view.learned.observe(&Claim::read(&object), &Lists::new(Default::default()).unwrap());
        }),
        ("hand-back", |view| view.pools.get_mut("web").unwrap()["spec"]["disruption"] = json!({})),
    ];
    let prices = "instance_type,capacity_type,price,cpu,memory,interruption_probability\n\
        safe,spot,0.05,2,8Gi,0.000000001\nrisky,spot,0.02,2,8Gi,0.0002\n";
    let (cached, mut view) =
        (super::cluster_with(prices), of_types(&["m5.large", "z99.large", "safe", "risky"]));
    let mut before = catalogue_of(&cached, &view, 1000);
    for (name, change) in changes {
        change(&mut view);
        let after = catalogue_of(&cached, &view, 1000);
        assert_eq!(after, catalogue_of(&super::cluster_with(prices), &view, 1000), "{name}");
        assert_ne!(after.node_classes, before.node_classes, "{name}");
        before = after;
    }
}

#[test]
fn a_node_class_is_built_again_only_for_another_share_of_the_slots() {
    let (cluster, mut view) = (cluster(), of_types(&["m5.large", "c5.large"]));
    let [all] = cluster.slot_demands(&view)[..] else { panic!() };
    let cached = |view: &View, slots| {
        let mut catalogue = Catalogue::default();
        cluster.add_to(&mut catalogue, view, slots, |_| panic!("it was built again"));
        catalogue
    };
    let whole = catalogue_of(&cluster, &view, all);
    assert_eq!(cached(&view, all + 1), whole);

    // What is unavailable is not cached.
    view.claims.insert("a".to_owned(), Claim::read(&claim_object("m5.large", &["Launched"])));
    assert!(reasons(&cached(&view, all)).contains("is still being launched or adopted"));

    let part = catalogue_of(&cluster, &view, 1);
    assert!(part.node_classes[0].offerings.len() < whole.node_classes[0].offerings.len());
}
