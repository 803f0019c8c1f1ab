//! The pools, node classes and single-use hosts of release 0.3.0.

use std::net::SocketAddr;

use bigfleet_harness::Invocation;
use bigfleet_operator::placement::CapacityPool;
use serde_json::Value;

use super::fixture_0_3;
use crate::process::{Folder, Program, eventually, lasting_address, metric, run, stdout};

/// A back end that answers from the recorded files, and launches nothing.
const PLATFORM: &str = r#"case "$(tr -d ' ')" in
  *'"operation":"catalogue"'*) cat catalogue.json ;;
  *'"operation":"hosts"'*) cat hosts.json ;;
  *) echo '{"error": "the platform is read-only"}' ;;
esac"#;

fn recorded(name: &str) -> Value {
    serde_json::from_str(&std::fs::read_to_string(fixture_0_3(name)).unwrap()).unwrap()
}

fn copy() -> Folder {
    let folder = Folder::new();
    let copied = std::process::Command::new("cp").arg("-R").arg(fixture_0_3(".")).arg(folder.path()).status();
    assert!(copied.unwrap().success());
    std::fs::write(folder.file("platform.sh"), PLATFORM).unwrap();
    folder
}

fn exec(address: SocketAddr) -> Invocation {
    let args = ["provider", "exec", "--single-use", "--provider=prod-hosts", "--command=sh platform.sh"];
    Invocation::new("provider", args).unwrap().flag("addr", address)
}

fn start_providers(folder: &Folder, [unnamed, named]: [SocketAddr; 2]) -> [Program; 2] {
    let cloud = Invocation::fakecloud("cloud", named).unwrap().flag("node-classes", "node-classes.yaml");
    [folder.start(&exec(unnamed).flag("state", "provider")), folder.start(&cloud.flag("state", "cloud"))]
}

/// Waits until `ctl machines` lists each machine of a part of `machines.json`, with all its fields.
fn expect_machines(part: &str, flag: &str, address: SocketAddr) {
    for wanted in recorded("machines.json")[part].as_array().unwrap() {
        let is_same =
            |listed: &Value| wanted.as_object().unwrap().iter().all(|(key, value)| listed[key] == *value);
        eventually(&format!("{wanted} in {part}"), || {
            let output = run(&["ctl", flag, &address.to_string(), "--output=json", "machines"]);
            serde_json::from_str::<Vec<Value>>(&stdout(&output)).ok()?.into_iter().find(is_same)
        });
    }
}

#[test]
fn the_stored_pools_are_valid() {
    for pool in recorded("pools.json").as_array().unwrap() {
        assert_eq!(CapacityPool::new(pool).check(), Ok(()), "{}", pool["metadata"]["name"]);
    }
}

#[test]
fn single_use_hosts_are_recognised_by_their_tags_alone() {
    let (folder, address) = (copy(), lasting_address());
    let _provider = folder.start(&exec(address));
    expect_machines("tags", "--provider", address);
}

#[test]
fn providers_keep_their_node_classes_and_a_shard_its_pools_and_released_clusters() {
    let folder = copy();
    let [unnamed, named, address] = [(); 3].map(|()| lasting_address());
    let _providers = start_providers(&folder, [unnamed, named]);
    expect_machines("provider", "--provider", unnamed);
    expect_machines("cloud", "--provider", named);

    let shard = Invocation::shard("shard-a", address).unwrap().flag("provider-addr", unnamed);
    let shard = shard.flag("id", "shard-a").flag("provider", format!("cloud={named}"));
    let mut shard = folder.start(&shard.flag("policy-file", "policy.yaml"));
    expect_machines("shard", "--shard", address);
    let metrics = shard.ready("shard-metrics");
    let series = r#"bigfleet_shard_problem{kind="cluster_releasing",cluster="batch"}"#;
    eventually(series, || (metric(metrics, series)? == 1.0).then_some(()));
}
