//! Several shards on one real provider, without a coordinator, and the assignments file.

use std::path::Path;
use std::time::Duration;

use bigfleet_proto::v1alpha1::{AssignDomain, AssignmentSet, ClusterOwner, MachineState as Wire, ReportAck};
use bigfleet_provider_kit::{Method, fakecloud};
use bigfleet_shard::service::{Handle, Shard};
use bigfleet_types::{MachineState, ShardId, keys};
use prometheus_client::registry::Registry;

use crate::shell_flow::{all_in, cloud, cycles, hosts};
use crate::shell_operator::{Operator, row};
use crate::shell_shard::{eventually, inspect, options, ready, stop};

async fn start(id: &str, dir: &Path, cloud: &fakecloud::Handle, adopts: Option<&str>) -> Handle {
    let mut options = options(dir, cloud.dial_addr());
    options.id = ShardId::trusted(id);
    // So that only ownership protects the other shard's machines.
    options.control.silent_cluster_protection = Some(Duration::ZERO);
    options.ownership.adopt_machines_of.extend(adopts.map(ShardId::trusted));
    let handle = Shard::start(options, Registry::default()).await.unwrap();
    ready(&handle).await;
    handle
}

/// Shard `a` binds all four hosts to cluster `first`.
async fn bound_by_a(dir: &Path) -> (fakecloud::Handle, Handle) {
    let cloud = cloud(hosts(4)).await;
    let a = start("a", dir, &cloud, None).await;
    let mut operator = Operator::hello(a.grpc_addr(), "first").await;
    operator.rollup(vec![row(8, 1)]).await;
    operator.work_until_all(4, Wire::Configured, b"blob").await;
    all_in(&cloud, MachineState::Configured, 4).await;
    (cloud, a)
}

/// How many machines the shard counts for the demand of cluster `first`.
async fn claimed_for_first(shard: &Handle) -> i32 {
    let mut operator = Operator::hello(shard.grpc_addr(), "first").await;
    operator.rollup(vec![row(8, 1)]).await;
    cycles(shard.grpc_addr(), 2).await;
    inspect(shard.grpc_addr(), "first", 0).await.unwrap().1[0].claimed_machine_count
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_shard_leaves_the_machines_of_the_first_alone() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (cloud, _a) = bound_by_a(dirs[0].path()).await;
    assert_eq!(cloud.control().provider().machine("m-00").unwrap().shard_metadata["bigfleet.shard"], "a");

    let b = start("b", dirs[1].path(), &cloud, None).await;
    let mut important = Operator::hello(b.grpc_addr(), "second").await;
    important.rollup(vec![row(8, 1_000_000)]).await;
    let refusal = Operator::refused(b.grpc_addr(), "first").await;
    assert!(refusal.message().contains("the machines of cluster first belong to shard a"), "{refusal}");
    cycles(b.grpc_addr(), 4).await;
    assert_eq!(b.coordinator_link().report().await.unwrap().summary.unwrap().total_machines, 0);
    assert_eq!(cloud.control().total_calls(Method::Drain), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn bound_machines_follow_a_renamed_shard_and_one_that_adopts_them() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (cloud, a) = bound_by_a(dirs[0].path()).await;
    stop(a).await;
    for (id, dir, adopts) in [("c", 1, Some("a")), ("d", 0, None), ("e", 0, None)] {
        let shard = start(id, dirs[dir].path(), &cloud, adopts).await;
        assert_eq!(claimed_for_first(&shard).await, 4, "shard {id}");
        stop(shard).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_assignment_survives_a_restart_and_a_corrupt_file_stops_the_start() {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(hosts(2)).await);
    let shard = start("a", dir.path(), &cloud, None).await;
    let link = shard.coordinator_link();
    let domains = vec![AssignDomain { topology_key: keys::ZONE.into(), topology_value: "zone-b".into() }];
    let assignment = Some(AssignmentSet { revision: 3, domains, ..Default::default() });
    let answer = ReportAck { coordinator_term: 1, acknowledged: true, assignment, ..Default::default() };
    link.answer(link.report().await.unwrap().cycle, answer).await;
    link.report_due().await;
    eventually("the revision", async || link.report().await.filter(|report| report.assignment_revision == 3))
        .await;
    stop(shard).await;

    let shard = start("a", dir.path(), &cloud, None).await;
    let report = shard.coordinator_link().report().await.unwrap();
    assert_eq!((report.assignment_revision, report.summary.unwrap().total_machines), (3, 0));
    stop(shard).await;

    let file = dir.path().join("assignments.json");
    std::fs::write(&file, "{\"format_v").unwrap();
    let error = Shard::start(options(dir.path(), cloud.dial_addr()), Registry::default())
        .await
        .unwrap_err()
        .to_string();
    assert!(error.contains("assignments.json") && error.contains("away and start again"), "{error}");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "{\"format_v");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_move_survives_a_restart_and_leaves_the_assignments_file_readable_for_the_last_release() {
    let dir = tempfile::tempdir().unwrap();
    let (cloud, shard) = bound_by_a(dir.path()).await;
    let link = shard.coordinator_link();
    let (cluster_id, shard_id, shard_address) = ("first".into(), "b".into(), "b.example:7780".into());
    let cluster_owners = vec![ClusterOwner { cluster_id, shard_id, generation: 1, shard_address }];
    let answer = ReportAck { coordinator_term: 1, acknowledged: true, cluster_owners, ..Default::default() };
    link.answer(link.report().await.unwrap().cycle, answer).await;
    eventually("the record", async || link.report().await.filter(|report| !report.moved_clusters.is_empty()))
        .await;
    stop(shard).await;

    let stored = std::fs::read(dir.path().join("assignments.json")).unwrap();
    let stored: std::collections::BTreeMap<String, serde_json::Value> =
        serde_json::from_slice(&stored).unwrap();
    let released =
        ["assignment", "clusters", "coordinator_term", "format_version", "former_ids", "shard", "transfers"];
    assert_eq!(Vec::from_iter(stored.keys()), released);
    let shard = start("a", dir.path(), &cloud, None).await;
    let refusal = Operator::refused(shard.grpc_addr(), "first").await;
    assert_eq!(refusal.metadata().get(bigfleet_proto::REDIRECT_KEY).unwrap(), "b.example:7780");
}
