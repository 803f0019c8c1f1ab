//! Manifests and other changes on a small saved fleet.

use std::time::Instant;

use bigfleet_decide::State;
use bigfleet_decide::policy::PolicyFile;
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
    assert!(!expected.notes.concat().contains("Service"), "{:?}", expected.notes);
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
        ("", "has no workload"),
        (&WEB.replace("containers", "container"), "$.spec.template.spec: has no containers"),
        (
            &WEB.replace("replicas: 2", "replicas: two"),
            "$.spec.replicas: \"two\" is not a number (in Deployment web) (line 11,",
        ),
        (
            &WEB.replace("replicas: 2", "replicas: 2000000000"),
            "at most 150000 are simulated (in Deployment web) (line 11,",
        ),
        (&WEB.replace("1Gi", "1GB"), "containers[0].resources.requests.memory: \"1GB\""),
        (&with_class, "add that object to the manifest"),
        (&"#".repeat(257 << 20), "at most 256 MiB"),
    ] {
        let error = add(manifest).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn pods_without_requests_use_existing_nodes_and_are_named() {
    let prediction = add(&WEB.replace("resources", "resouces")).unwrap();
    assert!(prediction.bought.is_empty() && prediction.unmet.is_empty());
    assert!(
        prediction.notes.iter().any(|note| note.starts_with("Deployment web: its pods request no resources"))
    );
}

#[test]
fn a_new_priority_applies_to_pods_that_were_added_before() {
    let manifest = WEB.replace("replicas: 2", "replicas: 4");
    let changes = [
        Change::AddManifest { cluster: "shop".into(), manifest },
        Change::SetPriority { cluster: "shop".into(), from: 0, to: 7 },
    ];
    let unmet = predict(&fleet(), &changes, None).unwrap().unmet;
    assert_eq!(Vec::from_iter(unmet.iter().map(|row| (row.priority, row.pods))), [(7, Some(1))]);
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

fn set_policy(rules: &str) -> Change {
    Change::SetPolicy { policy: format!("format: bigfleet.policy/v1\n{rules}") }
}

#[test]
fn a_new_limit_holds_back_pods_but_releases_nothing() {
    let web = Change::AddManifest { cluster: "shop".into(), manifest: WEB.into() };
    let limit = set_policy("clusters: {shop: {limits: {machines: 3}}, shpo: {}}");
    let prediction = predict(&fleet(), &[web, limit], None).unwrap();
    assert_eq!((prediction.with.bought, prediction.unmet[0].pods), (1, Some(1)));
    let rule = "the fleet policy limits this cluster to 3 machines, and it has 3 machines";
    assert_eq!(prediction.unmet[0].reason, rule);
    assert!(prediction.notes.iter().any(|note| note.starts_with("Deployment web") && note.contains(rule)));
    assert!(prediction.notes.iter().any(|note| note.ends_with("not in this fleet (1): shpo")));
    let lowered = predict(&fleet(), &[set_policy("defaults: {limits: {machines: 0}}")], None).unwrap();
    assert_eq!(lowered.with, lowered.without);
}

#[test]
fn the_exported_policy_applies_until_a_change_replaces_it() {
    let (mut state, lose) = (fleet(), Change::LoseZone { zone: "a".into() });
    let file = PolicyFile::parse("", b"{format: bigfleet.policy/v1, fleet: {limits: {machines: 1}}}");
    state.placement.fleet_policy = Some(file.unwrap().for_shard("", false));
    assert_eq!(predict(&state, std::slice::from_ref(&lose), None).unwrap().with.bought, 1);
    assert_eq!(predict(&state, &[lose, set_policy("")], None).unwrap().with.bought, 2);
}

#[test]
fn a_policy_with_shares_needs_the_shard_and_an_invalid_one_is_refused() {
    let mut state = fleet();
    let changes = [
        Change::LoseZone { zone: "a".into() },
        set_policy("fleet: {limits: {machines: 4}, shares: {x: 1, y: 3}}"),
    ];
    assert!(predict(&state, &changes, None).unwrap_err().to_string().ends_with("one of: x, y"));
    state.shard = Some("x".into());
    assert_eq!(predict(&state, &changes, None).unwrap().with.bought, 1);
    let error = predict(&state, &[set_policy("fleet: {limit: 1}")], None).unwrap_err().to_string();
    assert!(error.contains("$.fleet.limit: ") && error.contains("(line 2,"), "{error}");
}

#[test]
fn kinds_that_cannot_be_counted_are_named_first() {
    let monitor = |number| {
        format!("{{apiVersion: example.com/v1, kind: Monitor, metadata: {{name: m{number}}}}}\n---\n")
    };
    let prometheus =
        "{apiVersion: example.k8s.io/v1, kind: Prometheus, metadata: {name: main}, spec: {replicas: 2}}";
    let manifest = format!("{WEB}{}{prometheus}", String::from_iter((0..20).map(monitor)));
    let notes = add(&manifest).unwrap().notes;
    assert!(
        notes[0].starts_with("Prometheus main: not counted") && notes[0].contains("seems to have pods"),
        "{notes:?}"
    );
    assert!(notes[1].starts_with("Monitor m0, Monitor m1, Monitor m2 and 17 more: not counted"), "{notes:?}");
    assert!(add(prometheus).unwrap_err().to_string().contains("Prometheus main: not counted"));
}

#[test]
fn a_release_manifest_of_several_megabytes_is_read() {
    let schema = format!("{{apiVersion: v1, kind: ConfigMap, data: {{a: {}}}}}", "x".repeat(3 << 20));
    assert_eq!(add(&format!("{WEB}{schema}")).unwrap().with.bought, 2);
}
