//! Stored data and user files.

use std::net::SocketAddr;
use std::path::Path;

use bigfleet_net::channel;
use bigfleet_proto::v1alpha1::capacity_provider_client::CapacityProviderClient;
use bigfleet_proto::v1alpha1::{CreateRequest, Machine};
use serde_json::{Map, Value, json};
use tonic::Code;

use super::{copy, fixture, fixture_0_3, read};
use crate::peers::{RawOperator, need, rollup};
use crate::process::{Program, bigfleet, eventually, finish, get, metric, run, stderr, stdout};
use crate::provider::Client;

const LOCAL: [&str; 2] = ["--addr=127.0.0.1:0", "--metrics-addr=0"];

/// Serves the released store. It has no seeds and finishes no operation, so it lists only what was stored.
fn provider(folder: &Path) -> (Program, SocketAddr) {
    let state = format!("--state={}", folder.join("store").display());
    let slow = ["--create-latency=1h", "--drain-latency=1h", "--delete-latency=1h"];
    let args = [&["provider", "fakecloud", &state][..], &LOCAL, &slow].concat();
    let mut program = Program::start(&args, &folder.join("provider.log"));
    let addr = program.ready("provider");
    (program, addr)
}

/// A machine in the form of `machines.json`.
fn describe(machine: Machine) -> (String, Value) {
    let host = machine.host.unwrap_or_default();
    let fields = json!({
        "state": machine.state,
        "host": [host.provider, host.r#ref],
        "type": machine.instance_type,
        "zone": machine.zone,
        "capacity": machine.capacity_type,
        "price": machine.price_per_hour,
        "probability": machine.interruption_probability,
        "resources": machine.resources.unwrap_or_default().resources,
        "allocatable": machine.allocatable.unwrap_or_default().resources,
        "labels": machine.labels,
        "has_error": !machine.last_error.is_empty(),
        "cluster": machine.cluster,
        "metadata": machine.shard_metadata,
    });
    (machine.id, fields)
}

fn released_machines() -> Map<String, Value> {
    serde_json::from_str(&read("machines.json")).unwrap()
}

fn records(log: &str) -> Vec<Map<String, Value>> {
    log.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

#[tokio::test]
async fn the_provider_store_keeps_its_machines_fence_marks_and_operation_ids() {
    let folder = copy();
    let (_running, addr) = provider(folder.path());
    let listed: Map<_, _> = Client::connect(addr).list().await.into_iter().map(describe).collect();
    assert_eq!(listed, released_machines());

    let channel = channel::connect_lazy(&addr.to_string(), &channel::Options::default()).unwrap();
    let create = async |machine: &str, shard: &str, shard_epoch, sequence_number| {
        let (machine_id, shard_id) = (machine.to_owned(), shard.to_owned());
        let request = CreateRequest { machine_id, shard_id, shard_epoch, sequence_number };
        CapacityProviderClient::new(channel.clone()).create(request).await
    };
    for (sequence, machine) in (1..).zip(["idle-3", "spec-6", "idle-1", "spot-2", "idle-4"]) {
        let refused = create(machine, "shard-b", 7, sequence).await.unwrap_err();
        assert_eq!(refused.code(), Code::FailedPrecondition, "{machine}: {refused}");
    }
    for record in records(&read("audit.jsonl")) {
        let (machine, epoch) = (record["machine"].as_str().unwrap(), record["epoch"].as_i64().unwrap());
        let refused = create(machine, "shard-eu-1", epoch, 1).await.unwrap_err();
        assert_eq!(refused.code(), Code::FailedPrecondition, "{machine}: {refused}");
    }
    assert_eq!(create("spec-6", "shard-b", 7, 3).await.unwrap().into_inner().operation_id, "op-13");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_shard_reads_its_bindings_and_continues_its_epoch_and_audit_log() {
    let folder = copy();
    let (_provider, provider) = provider(folder.path());
    let path = |name: &str| folder.path().join(name).display().to_string();
    let flags = [
        format!("--config={}", path("config.yaml")),
        format!("--data-dir={}", path("data")),
        format!("--audit-log={}", path("audit.jsonl")),
        format!("--provider-addr={provider}"),
    ];
    let flags = flags.iter().map(String::as_str);
    let args: Vec<_> =
        ["shard", "--listen=127.0.0.1:0", "--metrics-addr=127.0.0.1:0"].into_iter().chain(flags).collect();
    let mut shard = Program::start(&args, &folder.path().join("shard.log"));
    let (addr, metrics) = (shard.ready("shard"), shard.ready("shard-metrics"));

    let machines = released_machines();
    let idle =
        machines.values().find(|machine| machine["state"] == 3 && machine["resources"]["cpu"].is_string());
    let operator = RawOperator::connect(addr, "new").await;
    operator.rollup(rollup("new", 1, vec![need(idle.unwrap()["type"].as_str().unwrap(), "1")])).await;
    let _session = operator.spawn();
    let before = read("audit.jsonl");
    let added = eventually("a new audit record", || {
        let log = std::fs::read_to_string(path("audit.jsonl")).unwrap();
        let added = log.strip_prefix(&before).expect("the old records are unchanged");
        Some(records(added.split_once('\n')?.0).remove(0))
    });
    let old = records(&before).remove(0);
    assert_eq!(Vec::from_iter(old.keys().filter(|key| !added.contains_key(*key))), Vec::<&String>::new());
    assert!(added["epoch"].as_i64() > old["epoch"].as_i64(), "{added:?}");

    let page = get(metrics, "/metrics").1;
    let counts = page.lines().filter(|line| line.starts_with("bigfleet_shard_inventory_machines{"));
    let known: f64 = counts.map(|line| line.rsplit_once(' ').unwrap().1.parse::<f64>().unwrap()).sum();
    assert_eq!(known.to_string(), machines.len().to_string());
    assert_eq!(metric(metrics, "bigfleet_shard_unattributed_bound_machines"), Some(0.0));
}

#[test]
fn the_configuration_gives_the_same_settings() {
    let mut command = bigfleet(&["shard", "--print-config", "--config"]);
    command.arg(fixture("config.yaml"));
    let output = finish(command);
    let (printed, stored) = (stdout(&output), read("config.txt"));
    let changed = Vec::from_iter(stored.lines().filter(|line| !printed.lines().any(|other| other == *line)));
    assert_eq!(changed, [""; 0], "{}", stderr(&output));
}

#[test]
fn decide_and_scenario_files_give_the_same_output() {
    for (command, input, expected) in
        [("decide", "decide.json", "decide.out.json"), ("simulate", "scenario.yaml", "scenario.out.jsonl")]
    {
        let output = run(&[command, fixture(input).to_str().unwrap()]);
        assert_eq!(stdout(&output), read(expected), "{input}: {}", stderr(&output));
    }
}

#[tokio::test]
async fn the_inventory_gives_the_same_machines() {
    let folder = tempfile::tempdir().unwrap();
    let inventory = format!("--inventory={}", fixture("inventory.yaml").display());
    let args = [&["provider", "baremetal", &inventory][..], &LOCAL].concat();
    let mut program = Program::start(&args, &folder.path().join("log"));
    let listed: Map<_, _> =
        Client::connect(program.ready("provider")).list().await.into_iter().map(describe).collect();
    assert_eq!(Vec::from_iter(listed.keys()), ["rack-1-a", "rack-1-b"]);
    let powered = &listed["rack-1-b"];
    assert_eq!(powered["host"], json!(["rack-1", "10.0.1.11"]));
    assert_eq!(powered["allocatable"], json!({"cpu": "62", "memory": "500Gi"}));
    assert_eq!(powered["labels"], json!({"topology.bigfleet/rack": "rack-1"}));
}

/// Descriptions may change, and optional fields and allowed values may be added. Everything else stays.
fn assert_kept(path: &str, old: &Value, new: &Value) {
    let Value::Object(fields) = old else {
        let (Some(old), Some(new)) = (old.as_array(), new.as_array()) else {
            return assert_eq!(old, new, "{path}");
        };
        let may_grow = path.rsplit('.').next() == Some("enum");
        assert!(old.len() == new.len() || (may_grow && old.len() < new.len()), "{path}");
        return old.iter().zip(new).for_each(|(old, new)| assert_kept(path, old, new));
    };
    assert_eq!(old["required"], new["required"], "{path}");
    for (key, value) in fields.iter().filter(|(key, value)| *key != "description" || !value.is_string()) {
        assert_kept(&format!("{path}.{key}"), value, &new[key]);
    }
}

#[test]
fn the_custom_resource_definitions_accept_every_stored_object() {
    let current = Path::new(env!("CARGO_MANIFEST_DIR")).join("../kubernetes/crds");
    let parse =
        |file: &Path| serde_saphyr::from_str::<Value>(&std::fs::read_to_string(file).unwrap()).unwrap();
    let first =
        ["availablecapacities", "capacityrequests", "upcomingnodes"].map(|one| (one, fixture("crds")));
    for (plural, released) in first.into_iter().chain([("capacitypools", fixture_0_3("crds"))]) {
        let name = format!("bigfleet.lucy.sh_{plural}.yaml");
        assert_kept(plural, &parse(&released.join(&name))["spec"], &parse(&current.join(&name))["spec"]);
    }
}
