//! The seeds play what the charts install.

use bigfleet_cluster_sim::property;
use serde_json::{Value, json};

fn values(chart: &str) -> Value {
    let path = format!("{}/../../deploy/helm/{chart}/values.yaml", env!("CARGO_MANIFEST_DIR"));
    serde_saphyr::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
}

#[test]
fn at_least_half_of_the_seeds_have_the_default_installation() {
    for seeds in [0..24, 1_000_000..1_000_400] {
        let count = seeds.clone().filter(|seed| property::has_default_installation(*seed)).count();
        assert!(2 * count >= seeds.clone().count(), "only {count} of the seeds {seeds:?}");
    }
}

#[test]
fn the_default_installation_is_that_of_the_charts() {
    let (operator, stack) = (values("bigfleet-operator"), values("bigfleet-stack"));
    // Without further arguments the timers are those of the cores, as in the simulation.
    let simulated = json!({
        "podDemand": true, "steering": "auto", "pools": "", "disruption": {}, "extraArgs": [], "extraEnv": [],
        "capacityBuffers": false, "provisioningRequests": false, "forceDeleteAtDeadline": false,
    });
    for (key, value) in simulated.as_object().unwrap() {
        assert_eq!(operator[key], *value, "the operator's {key}");
        assert_eq!(stack["operator"].get(key).unwrap_or(value), value, "the stack's {key}");
    }
    assert_eq!(operator["rbac"]["create"], true, "without it, steering is off");

    let (pool, mut spec) = (property::default_pool(), operator["defaultPool"]["spec"].clone());
    spec["limits"] = operator["defaultPool"]["initialLimits"].clone();
    assert_eq!((&pool["metadata"]["name"], &pool["spec"]), (&operator["defaultPool"]["name"], &spec));
    assert_eq!(stack["operator"]["defaultPool"], Value::Null);
}

#[test]
fn the_simulated_shard_has_the_defaults_of_the_charts() {
    let (shard, stack) = (&values("bigfleet")["shard"], &values("bigfleet-stack")["shard"]);
    let simulated =
        json!({"reclaimCapFraction": 0.05, "emptyRollupGuard": true, "policy": {}, "extraArgs": []});
    for (key, value) in simulated.as_object().unwrap() {
        assert_eq!((&shard[key], stack.get(key).unwrap_or(value)), (value, value), "{key}");
    }
}
