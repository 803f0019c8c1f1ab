//! Manifests on an empty cluster, with 42 slots of 8 CPUs, 32 GiB and 2 GPUs in three zones.

use bigfleet_decide::State;
use bigfleet_what_if::{Change, Prediction, predict};
use serde_json::{Value, json};

fn add(manifest: String) -> Prediction {
    let slot = |number: usize| {
        json!({ "machine": {
            "id": format!("m{number}"), "state": "MACHINE_STATE_SPECULATIVE", "instanceType": "large",
            "zone": (["zone-a", "zone-b", "zone-c"][number / 14]), "capacityType": "CAPACITY_TYPE_ON_DEMAND",
            "pricePerHour": 0.4, "resources": { "resources": { "cpu": "8", "memory": "32Gi", "example.com/gpu": "2" } },
        } })
    };
    let demand = json!([{ "rollup": { "clusterId": "shop", "nodeReport": {} } }]);
    let file = json!({ "format": "bigfleet.decide/v1", "fleet": Vec::from_iter((0..42).map(slot)), "demand": demand });
    let state = State::read(file.to_string().as_bytes()).unwrap();
    predict(&state, &[Change::AddManifest { cluster: "shop".into(), manifest }], None).unwrap()
}

/// `expected` is such as `machines=4..8 zones=3 unmet=0`.
#[track_caller]
fn check(name: &str, manifest: String, expected: &str) {
    let prediction = add(manifest);
    for (figure, range) in expected.split_whitespace().map(|word| word.split_once('=').unwrap()) {
        let seen = match figure {
            "machines" => prediction.with.bought.unsigned_abs(),
            "zones" => prediction.bought.len() as u64,
            _ => prediction.unmet.iter().map(|row| row.pods.unwrap()).sum(),
        };
        let (least, most) = range.split_once("..").unwrap_or((range, range));
        assert!(
            (least.parse().unwrap()..=most.parse().unwrap()).contains(&seen),
            "{name}: {figure}={seen} {prediction:#?}"
        );
    }
}

#[test]
fn each_saved_manifest_gets_the_answer_in_its_first_line() {
    let files =
        Vec::from_iter(std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/manifests")).unwrap());
    assert!(files.len() > 10);
    for path in files.into_iter().map(|entry| entry.unwrap().path()) {
        let text = std::fs::read_to_string(&path).unwrap();
        check(
            path.to_str().unwrap(),
            text.clone(),
            text.lines().next().unwrap().strip_prefix("# Right: ").unwrap(),
        );
    }
}

fn object(kind: &str, name: &str, fields: Value) -> Value {
    merged(json!({ "kind": kind, "metadata": { "name": name } }), fields)
}

fn merged(mut base: Value, more: Value) -> Value {
    let Value::Object(members) = more else { return more };
    for (key, value) in members {
        base[&key] = merged(base[&key].take(), value);
    }
    base
}

/// `pod` is merged into the pod's spec, and `spec` into the workload's.
fn workload(kind: &str, name: &str, cpu: u32, pod: Value, spec: Value) -> Value {
    let resources = if cpu == 0 { json!({}) } else { json!({ "requests": { "cpu": cpu } }) };
    let pod = merged(json!({ "containers": [{ "name": "c", "resources": resources }] }), pod);
    let template = json!({ "metadata": { "labels": { "app": name } }, "spec": pod });
    object(kind, name, json!({ "spec": merged(json!({ "template": template }), spec) }))
}

fn deployment(name: &str, replicas: u32, cpu: u32, pod: Value) -> Value {
    workload("Deployment", name, cpu, pod, json!({ "replicas": replicas }))
}

fn required(kind: &str, key: &str, app: &str, more: Value) -> Value {
    let term =
        merged(json!({ "topologyKey": key, "labelSelector": { "matchLabels": { "app": app } } }), more);
    json!({ "affinity": { kind: { "requiredDuringSchedulingIgnoredDuringExecution": [term] } } })
}

const HOST: &str = "kubernetes.io/hostname";
const ZONE: &str = "topology.kubernetes.io/zone";

#[track_caller]
fn check_all<const N: usize>(cases: [(&str, Vec<Value>, &str); N]) {
    for (name, items, expected) in cases {
        check(name, json!({ "kind": "List", "items": items }).to_string(), expected);
    }
}

#[test]
fn pods_are_created_as_the_controllers_would() {
    let none = || json!({});
    let web = || deployment("web", 2, 8, none());
    let job = |spec| workload("Job", "job", 8, none(), spec);
    let cron = |suspend| {
        object(
            "CronJob",
            "cron",
            json!({ "spec": { "suspend": suspend, "jobTemplate": job(json!({ "parallelism": 3 })) } }),
        )
    };
    let target = json!({ "scaleTargetRef": { "kind": "Deployment", "name": "web" }, "minReplicas": 5, "maxReplicas": 9 });
    let pod = |fields| merged(object("Pod", "web-6dd6-a", web()["spec"]["template"].clone()), fields);
    let owned = json!({ "metadata": { "ownerReferences": [{ "kind": "ReplicaSet", "name": "web-6dd6", "controller": true }] } });
    let elsewhere = merged(web(), json!({ "metadata": { "namespace": "other" } }));
    let half_done =
        merged(job(json!({ "parallelism": 9, "completions": 6 })), json!({ "status": { "succeeded": 4 } }));
    check_all([
        ("twice", vec![web(), web()], "machines=2"),
        ("two namespaces", vec![web(), elsewhere], "machines=4"),
        (
            "typed list",
            vec![json!({ "kind": "DeploymentList", "items": [merged(web(), json!({ "kind": null }))] })],
            "machines=2",
        ),
        ("without the ReplicaSet", vec![web(), pod(owned)], "machines=2"),
        ("finished pod", vec![pod(json!({ "status": { "phase": "Succeeded" } }))], "machines=0 unmet=0"),
        (
            "saved pod",
            vec![pod(json!({ "spec": { "nodeName": "old" }, "status": { "phase": "Running" } }))],
            "machines=1",
        ),
        ("half-done Job", vec![half_done], "machines=2"),
        ("CronJob", vec![cron(false)], "machines=3"),
        ("suspended CronJob", vec![cron(true)], "machines=0"),
        (
            "autoscaler",
            vec![web(), object("HorizontalPodAutoscaler", "web", json!({ "spec": target }))],
            "machines=5",
        ),
        (
            "gates",
            vec![deployment("web", 2, 8, json!({ "schedulingGates": [{ "name": "g" }] }))],
            "machines=0 unmet=0",
        ),
        (
            "DaemonSet",
            vec![deployment("web", 4, 4, none()), workload("DaemonSet", "agent", 1, none(), none())],
            "machines=4 unmet=0",
        ),
        ("no requests", vec![deployment("web", 120, 0, none())], "machines=2 unmet=0"),
    ]);
}

#[test]
fn pods_are_admitted_as_the_api_server_would() {
    let none = || json!({});
    let range = object(
        "LimitRange",
        "r",
        json!({ "spec": { "limits": [{ "type": "Container", "default": { "cpu": 4 } }] } }),
    );
    let runtime = object("RuntimeClass", "kata", json!({ "overhead": { "podFixed": { "cpu": 1 } } }));
    let quota = object("ResourceQuota", "q", json!({ "spec": { "hard": { "requests.cpu": 24 } } }));
    let by_revision =
        || required("podAntiAffinity", HOST, "web", json!({ "matchLabelKeys": ["pod-template-hash"] }));
    let canary = merged(deployment("web", 3, 1, by_revision()), json!({ "metadata": { "name": "canary" } }));
    check_all([
        ("LimitRange", vec![deployment("web", 6, 0, none()), range], "machines=3"),
        (
            "RuntimeClass",
            vec![deployment("web", 4, 4, json!({ "runtimeClassName": "kata" })), runtime],
            "machines=4",
        ),
        ("ResourceQuota", vec![deployment("web", 9, 8, none()), quota], "machines=3"),
        ("matchLabelKeys", vec![deployment("web", 3, 1, by_revision()), canary], "machines=3 unmet=0"),
    ]);
}

#[test]
fn constraints_between_pods_and_on_volumes_decide_the_machines() {
    let none = || json!({});
    let apart = |key, app| required("podAntiAffinity", key, app, none());
    let claims = json!({ "replicas": 2, "volumeClaimTemplates": [{ "metadata": { "name": "data" }, "spec": { "storageClassName": "b" } }] });
    let in_b = json!({ "provisioner": "disk", "allowedTopologies": [{ "matchLabelExpressions": [{ "key": ZONE, "values": ["zone-b"] }] }] });
    let in_a = deployment("web", 1, 1, json!({ "nodeSelector": { ZONE: "zone-a" } }));
    let cache = deployment("cache", 6, 2, required("podAffinity", HOST, "web", none()));
    check_all([
        ("too large", vec![deployment("web", 2, 9, none())], "machines=0 unmet=2"),
        ("too many", vec![deployment("web", 50, 8, none())], "machines=42 unmet=8"),
        ("too few zones", vec![deployment("web", 5, 1, apart(ZONE, "web"))], "machines=3 zones=3 unmet=2"),
        (
            "ordered",
            vec![workload("StatefulSet", "db", 1, apart(ZONE, "db"), json!({ "replicas": 5 }))],
            "machines=3 unmet=2",
        ),
        ("no anchor", vec![cache.clone()], "machines=0 unmet=6"),
        ("followers", vec![deployment("web", 6, 1, none()), cache], "machines=3 unmet=0"),
        (
            "beside others",
            vec![deployment("web", 3, 1, apart(HOST, "web")), deployment("api", 8, 2, none())],
            "machines=3 unmet=0",
        ),
        (
            "zonal class",
            vec![
                workload("StatefulSet", "db", 1, none(), claims.clone()),
                object("StorageClass", "b", in_b),
                in_a,
            ],
            "machines=2 zones=2 unmet=0",
        ),
        ("unknown class", vec![workload("StatefulSet", "db", 1, none(), claims)], "machines=1 unmet=0"),
    ]);
}

#[test]
fn a_note_names_the_workload_whose_pods_get_no_node_and_says_why() {
    let notes = add(deployment("web", 2, 9, json!({})).to_string()).notes;
    assert!(
        notes[0].starts_with("Deployment web: 2 pods get no node.") && notes[0].contains("cpu"),
        "{notes:?}"
    );
}

#[test]
fn buffers_requests_and_claims_ask_for_machines() {
    let spec = |kind, spec| object(kind, "x", json!({ "spec": spec }));
    let web = || deployment("web", 10, 8, json!({}));
    let template = || object("PodTemplate", "t", web()["spec"].take());
    let buffer = |more| {
        spec(
            "CapacityBuffer",
            merged(json!({ "scalableRef": { "kind": "Deployment", "name": "web" } }), more),
        )
    };
    let request = |count: u32| {
        let sets = json!([{ "podTemplateRef": { "name": "t" }, "count": count }]);
        let class = "best-effort-atomic-scale-up.autoscaling.x-k8s.io";
        spec("ProvisioningRequest", json!({ "provisioningClassName": class, "podSets": sets }))
    };
    let claims = |class| {
        let requests = json!([{ "name": "gpu", "exactly": { "deviceClassName": "x" } }]);
        let pod = json!({ "resourceClaims": [{ "name": "gpu", "resourceClaimTemplateName": "x" }] });
        let template =
            spec("ResourceClaimTemplate", json!({ "spec": { "devices": { "requests": requests } } }));
        vec![spec("DeviceClass", class), template, deployment("train", 6, 1, pod)]
    };
    check_all([
        ("percentage", vec![web(), buffer(json!({ "replicas": 1, "percentage": 21 }))], "machines=13"),
        ("replicas", vec![web(), buffer(json!({ "replicas": 4, "percentage": 21 }))], "machines=14"),
        ("limits", vec![web(), buffer(json!({ "replicas": 4, "limits": { "cpu": 23 } }))], "machines=12"),
        ("limits alone", vec![web(), buffer(json!({ "limits": { "cpu": "40" } }))], "machines=15"),
        ("headroom is last", vec![web(), buffer(json!({ "replicas": 50 }))], "machines=42 unmet=0"),
        ("whole", vec![template(), request(42)], "machines=42 unmet=0"),
        ("not whole", vec![template(), request(43)], "machines=0 unmet=43"),
        ("declared", claims(json!({ "extendedResourceName": "example.com/gpu" })), "machines=3 unmet=0"),
        ("undeclared", claims(json!({})), "machines=0 unmet=6"),
    ]);
    assert!(add(request(1).to_string()).notes.concat().contains("its PodTemplate \"t\" does not exist"));
}
