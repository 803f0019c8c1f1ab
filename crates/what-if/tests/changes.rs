//! Manifests and other changes on a small saved fleet.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking, also in its helper functions")]

use std::time::Instant;

use bigfleet_decide::State;
use bigfleet_what_if::{Change, Error, Prediction, predict};
use serde_json::{Value, json};

fn machine(id: &str, zone: &str, state: &str) -> Value {
    let mut machine = json!({
        "id": id, "state": format!("MACHINE_STATE_{state}"), "instanceType": "large", "zone": zone,
        "capacityType": "CAPACITY_TYPE_ON_DEMAND", "pricePerHour": 0.5, "resources": { "resources": { "cpu": "8", "memory": "32Gi" } },
    });
    if state == "CONFIGURED" {
        machine["cluster"] = "shop".into();
    }
    json!({ "machine": machine })
}

/// Cluster `shop` runs two pods of 5 CPUs on two nodes in zone `a`; zone `b` has three slots.
fn fleet() -> State {
    let bound = ["a-1", "a-2"].map(|id| machine(id, "a", "CONFIGURED"));
    let slots = ["b-1", "b-2", "b-3"].map(|id| machine(id, "b", "SPECULATIVE"));
    let nodes = ["a-1", "a-2"].map(|id| json!({ "machineId": id, "use": "USE_BUSY", "priority": 100 }));
    let need = json!({ "byUnits": true, "group": "pods", "priority": 100, "aggregateResources": { "cpu": "10" }, "minUnit": { "cpu": "5" } });
    let file = json!({
        "format": "bigfleet.decide/v1",
        "fleet": Vec::from_iter(bound.into_iter().chain(slots)),
        "demand": [{ "rollup": { "clusterId": "shop", "needs": [need], "nodeReport": { "nodes": nodes } } }],
    });
    State::read(file.to_string().as_bytes()).unwrap()
}

fn add(manifest: &str) -> Result<Prediction, Error> {
    predict(&fleet(), &[Change::AddManifest { cluster: "shop".into(), manifest: manifest.into() }], None)
}

const WEB: &str = "\
# A comment before the first document.
---
apiVersion: v1
kind: Service
metadata: {name: web}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  template:
    spec:
      containers:
      - {name: web, resources: {requests: {cpu: 6, memory: 1Gi}}}
---
";

#[test]
fn a_manifest_is_read_as_kubectl_reads_it() {
    let expected = add(WEB).unwrap();
    assert_eq!((expected.with.bought, expected.dollars_per_hour_change), (2, 1.0));
    assert!(
        expected.notes.contains(&"Service web: left out, because this kind asks for no machine".to_owned())
    );
    let job = WEB.replace("Deployment", "Job").replace("replicas: 2", "parallelism: 5\n  completions: 2");
    for variant in [
        format!("\u{feff}{WEB}"),
        WEB.replace('\n', "\r\n"),
        WEB.replace("requests", "limits"),
        WEB.replace("cpu: 6", "cpu: 5.5"),
        job,
    ] {
        assert_eq!(add(&variant).unwrap().bought, expected.bought, "{variant}");
    }
}

#[test]
fn a_manifest_that_cannot_be_used_is_refused_with_the_reason() {
    let with_class = WEB.replace("      containers:", "      priorityClassName: gold\n      containers:");
    for (manifest, reason) in [
        ("a: [", "neither JSON nor YAML: a bracket is not closed"),
        ("just text", "has no kind"),
        ("", "no pod with resource requests"),
        (&WEB.replace("resources", "resouces"), "no pod with resource requests"),
        (&WEB.replace("replicas: 2", "replicas: two"), "Deployment web: replicas is \"two\""),
        (&WEB.replace("replicas: 2", "replicas: 200000"), "at most 150000"),
        (&WEB.replace("1Gi", "1GB"), "Deployment web: resource memory"),
        (&with_class, "add that object to the manifest"),
        (&"#".repeat(2 << 20), "at most 1 MiB"),
    ] {
        let error = add(manifest).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn the_pods_of_a_lost_zone_get_machines_in_another() {
    let prediction = predict(&fleet(), &[Change::LoseZone { zone: "a".into() }], None).unwrap();
    let moved = Vec::from_iter(prediction.fleet.iter().map(|row| (&*row.zone, row.machines)));
    assert_eq!((moved, prediction.lost[0].machines), (vec![("a", -2), ("b", 2)], 2));
    assert!(prediction.unmet.is_empty());
    let both = ["a", "b"].map(|zone| Change::LoseZone { zone: zone.into() });
    assert_eq!(predict(&fleet(), &both, None).unwrap().unmet[0].pods, Some(2));
}

#[test]
fn a_misspelt_name_is_an_error_and_not_a_change_without_effect() {
    let price = |name: &str, capacity: &str, dollars_per_hour| Change::SetPrice {
        instance_type: name.into(),
        capacity_type: Some(capacity.into()),
        dollars_per_hour,
    };
    for (change, reason) in [
        (Change::LoseZone { zone: "c".into() }, "there is no zone \"c\"; use one of: a, b"),
        (Change::LoseSpot { instance_type: None }, "the fleet has no spot machine"),
        (price("lrage", "on-demand", 1.0), "use one of: large"),
        (price("large", "spot", 1.0), "use one of: on-demand"),
        (price("large", "on-demand", -1.0), "is no price"),
        (Change::SetPriority { cluster: "shop".into(), from: 10, to: 5 }, "use one of: 100"),
        (Change::SetPriority { cluster: "shpo".into(), from: 100, to: 5 }, "use one of: shop"),
    ] {
        let error = predict(&fleet(), &[change], None).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn a_deadline_ends_the_run() {
    let change = Change::LoseZone { zone: "a".into() };
    assert_eq!(predict(&fleet(), &[change], Some(Instant::now())), Err(Error::Timeout));
}
