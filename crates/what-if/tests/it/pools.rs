//! CapacityPools of a manifest and of the saved cluster.

use bigfleet_decide::State;
use bigfleet_types::MachineState;
use bigfleet_what_if::{Change, Prediction, predict};
use serde_json::{Value, json};

/// The tainted pool `data`, which has the more expensive type.
fn data() -> Value {
    let spec = json!({
        "requirements": [{ "key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["expensive"] }],
        "taints": [{ "key": "team", "value": "data", "effect": "NoSchedule" }],
    });
    json!({ "template": { "metadata": { "labels": { "team": "data" } }, "spec": spec } })
}

/// Cluster `shop` runs a pod of 5 CPUs in zone `a`, in the pool `data` if it has one. Zone `b` has slots of two types.
fn fleet(data: Option<&Value>, more: &[Value]) -> State {
    let machine = |id: String, instance_type: &str, price: f64| {
        json!({ "machine": {
            "id": id, "state": "MACHINE_STATE_SPECULATIVE", "instanceType": instance_type, "zone": "b", "pricePerHour": price,
            "capacityType": "CAPACITY_TYPE_ON_DEMAND", "resources": { "resources": { "cpu": "8", "memory": "32Gi" } },
        }})
    };
    let slots = (0..4).flat_map(|at| {
        [machine(format!("c{at}"), "cheap", 0.25), machine(format!("d{at}"), "expensive", 0.5)]
    });
    let mut bound = machine("a".to_owned(), "expensive", 0.5);
    for (key, value) in [("state", "MACHINE_STATE_CONFIGURED"), ("cluster", "shop"), ("zone", "a")] {
        bound["machine"][key] = value.into();
    }
    let pools = Vec::from_iter(data.map(|spec| {
        let limits = spec["limits"]["nodes"]
            .as_i64()
            .map(|limit| json!({ "name": "nodes", "limit": limit, "used": 1 }));
        json!({ "name": "data", "spec": spec.to_string(), "limits": Vec::from_iter(limits) })
    }));
    let team = data.map(|_| json!({ "key": "team", "operator": "OPERATOR_IN", "values": ["data"] }));
    let running = json!({ "byUnits": true, "group": "pods", "requirements": Vec::from_iter(team), "aggregateResources": { "cpu": "5" }, "minUnit": { "cpu": "5" } });
    let report = json!({ "nodes": [{ "machineId": "a", "use": "USE_BUSY" }], "pools": pools });
    let needs = [&[running], more].concat();
    let file = json!({
        "format": "bigfleet.decide/v1",
        "fleet": Vec::from_iter([bound].into_iter().chain(slots)),
        "demand": [{ "rollup": { "clusterId": "shop", "needs": needs, "nodeReport": report } }],
    });
    let mut state = State::read(file.to_string().as_bytes()).unwrap();
    for (machine, _) in state.input.fleet.iter_mut().filter(|(one, _)| one.state == MachineState::Configured)
    {
        machine.attribution.group = data.map(|_| "pool:data;pods".into());
    }
    state
}

fn pool(name: &str, spec: &Value) -> Value {
    json!({ "kind": "CapacityPool", "metadata": { "name": name }, "spec": spec })
}

/// Pods that each need a machine. Those of `data` select and tolerate that pool.
fn deployment(name: &str, replicas: u32) -> Value {
    let mut spec = json!({ "containers": [{ "name": "c", "resources": { "requests": { "cpu": "6" } } }] });
    if name == "data" {
        (spec["nodeSelector"], spec["tolerations"]) =
            (json!({ "team": "data" }), json!([{ "key": "team", "operator": "Exists" }]));
    }
    json!({ "kind": "Deployment", "metadata": { "name": name }, "spec": { "replicas": replicas, "template": { "spec": spec } } })
}

fn adding(objects: &[Value]) -> Change {
    Change::AddManifest { cluster: "shop".into(), manifest: json!(objects).to_string() }
}

fn add(state: &State, objects: &[Value]) -> Prediction {
    predict(state, &[adding(objects)], None).unwrap()
}

fn bought(prediction: &Prediction) -> Vec<(&str, i64)> {
    prediction.bought.iter().map(|row| (&*row.instance_type, row.machines)).collect()
}

#[test]
fn the_pools_of_a_manifest_choose_the_machines() {
    let objects =
        [pool("data", &data()), pool("general", &json!({})), deployment("web", 2), deployment("data", 1)];
    let prediction = add(&fleet(None, &[]), &objects);
    assert_eq!(bought(&prediction), [("cheap", 2), ("expensive", 1)], "{prediction:?}");
    assert_eq!(prediction.unmet, []);
}

#[test]
fn an_invalid_pool_is_refused_with_its_field() {
    let change = adding(&[pool("a", &json!({ "limits": { "cpus": 4 } }))]);
    let error = predict(&fleet(None, &[]), &[change], None).unwrap_err().to_string();
    assert!(
        error.contains("$[0].spec.limits.cpus: is not a resource") && error.contains("CapacityPool a"),
        "{error}"
    );
}

#[test]
fn a_pod_that_fits_no_saved_pool_gets_no_machine_and_the_reason() {
    let prediction = add(&fleet(Some(&data()), &[]), &[deployment("web", 1)]);
    assert_eq!(bought(&prediction), []);
    assert!(prediction.notes.concat().contains("data: its taint team=data:NoSchedule"), "{prediction:?}");
}

#[test]
fn saved_nodes_count_against_a_limit_until_they_are_lost() {
    let mut spec = data();
    spec["limits"] = json!({ "nodes": 2 });
    let (state, pods) = (fleet(Some(&spec), &[]), deployment("data", 3));
    assert_eq!(bought(&add(&state, std::slice::from_ref(&pods))), [("expensive", 1)]);
    let changes = [adding(std::slice::from_ref(&pods)), Change::LoseZone { zone: "a".into() }];
    assert_eq!(bought(&predict(&state, &changes, None).unwrap()), [("expensive", 2)]);
    spec["limits"] = json!({ "cpu": 24 });
    assert_eq!(bought(&add(&state, &[pool("data", &spec), pods])), [("expensive", 2)]);
}

#[test]
fn only_a_raised_minimum_buys_machines_and_a_static_pool_stays_static() {
    let mut spec = data();
    spec["replicas"] = 1.into();
    let state = fleet(Some(&spec), &[]);
    assert_eq!(bought(&add(&state, &[deployment("data", 1)])), []);
    spec["replicas"] = 3.into();
    assert_eq!(bought(&add(&state, &[pool("data", &spec)])), [("expensive", 2)]);
}

#[test]
fn saved_pods_return_to_their_tainted_pool() {
    let pending = json!({
        "byUnits": true, "group": "pool:data;pods", "aggregateResources": { "cpu": "6" }, "minUnit": { "cpu": "6" },
        "units": [{ "resources": { "cpu": "6" }, "count": 1 }],
    });
    let state = fleet(Some(&data()), &[pending]);
    let prediction = predict(&state, &[Change::LoseZone { zone: "a".into() }], None).unwrap();
    assert_eq!(
        (prediction.without.bought, bought(&prediction)),
        (1, vec![("expensive", 1)]),
        "{prediction:?}"
    );
    assert_eq!(prediction.with.unmet_needs, 0);
}
