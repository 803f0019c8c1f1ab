//! Audit records with their Need and costs, in the ring and in the log, and the rotation of the log.

use std::fs;
use std::path::Path;

use bigfleet_proto::v1alpha1::{
    ActionFilter, ActionRecord, FollowActionsRequest, ListActionsRequest, MachineState,
};
use bigfleet_provider_kit::Instance;
use bigfleet_shard::audit::{Audit, Line, rotated_path};
use bigfleet_shard::io::AuditRecord;
use bigfleet_types::{CapacityType, PenaltyBucket, ShardId, UnixNanos};
use prometheus_client::metrics::counter::Counter;
use tonic::Code;

use crate::shell_flow::{cloud, hosts, rows, shard, slot};
use crate::shell_inspect::{Client, computed};
use crate::shell_operator::{LONG, Operator, row};
use crate::shell_shard::{eventually, options, start, stop};

fn lines(path: &Path) -> Vec<Line> {
    fs::read_to_string(path).unwrap().lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

pub(crate) async fn actions(client: &mut Client, filter: ActionFilter) -> Vec<ActionRecord> {
    let request = ListActionsRequest { filter: Some(filter), ..Default::default() };
    client.list_actions(request).await.unwrap().into_inner().actions
}

#[tokio::test(flavor = "multi_thread")]
async fn a_record_names_the_need_the_cost_and_the_three_next_offerings() {
    let offer = |id: &str, instance_type: &str, price_per_hour| Instance {
        instance_type: instance_type.into(),
        price_per_hour,
        ..slot(id)
    };
    let tiny = [("cpu".to_owned(), "500m".to_owned()), ("memory".to_owned(), "8Gi".to_owned())].into();
    let slots = [
        offer("best-1", "best", 0.1),
        offer("best-2", "best", 0.1),
        // The lowest price that fits, and with the Need's penalty of $1 the third lowest cost.
        Instance {
            capacity_type: CapacityType::Spot,
            interruption_probability: 0.2,
            ..offer("spot", "spot", 0.05)
        },
        offer("second-1", "second", 0.2),
        offer("second-2", "second", 0.2),
        offer("fourth", "fourth", 0.4),
        offer("fifth", "fifth", 0.5),
        Instance { resources: tiny, ..offer("tiny", "tiny", 0.01) },
    ];
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(slots).await);
    let (path, mut options) = (dir.path().join("audit.jsonl"), options(dir.path(), cloud.dial_addr()));
    options.audit_log = Some(path.clone());
    let handle = start(options).await;
    let mut client = computed(&handle).await;
    let mut operator = Operator::hello(handle.grpc_addr(), "shop").await;
    let one_dollar = PenaltyBucket::all().find(|bucket| bucket.half_dollars() == Some(2)).unwrap();
    let mut need = row(2, 500);
    (need.interruption_penalty_bucket, need.group) = (one_dollar.number().into(), "web".into());
    operator.rollup(vec![need]).await;
    operator.work_until_all(1, MachineState::Configured, b"blob").await;
    let provisions = ActionFilter { kinds: vec!["Provision".into()], ..Default::default() };
    let record =
        eventually("the record", async || actions(&mut client, provisions.clone()).await.pop()).await;
    let epoch = handle.epoch();
    stop(handle).await;

    let line = Line::from(record);
    assert_eq!(lines(&path)[0], line, "the ring and the log differ");
    assert_eq!((line.machine.as_str(), line.outcome.as_str()), ("best-1", "success"));
    assert_eq!((line.action_id, line.need.len(), line.group.as_str()), (format!("{epoch}-1"), 32, "web"));
    assert_eq!((line.priority, line.shape["cpu"].as_str(), line.preemptor_priority), (Some(500), "1", None));
    assert_eq!((line.price, line.effective_cost.map(|cost| cost.0)), (Some(0.1), Some(0.1)));
    let next = line
        .alternatives
        .iter()
        .map(|next| (next.machine.as_str(), next.price, next.effective_cost.unwrap().0));
    assert_eq!(
        next.collect::<Vec<_>>(),
        [("second-1", 0.2, 0.2), ("spot", 0.05, 0.25), ("fourth", 0.4, 0.4)]
    );
    assert!(line.duration_ms.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_has_costs_and_alternatives_and_no_duration() {
    let other = Instance { instance_type: "other".into(), price_per_hour: 1.0, ..slot("s-2") };
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud([slot("s-1"), other]).await);
    let mut options = options(dir.path(), cloud.dial_addr());
    options.control.dry_run = true;
    let handle = start(options).await;
    let mut client = computed(&handle).await;
    let mut operator = Operator::hello(handle.grpc_addr(), "shop").await;
    operator.rollup(vec![row(2, 1)]).await;
    let record =
        eventually("the record", async || actions(&mut client, ActionFilter::default()).await.pop()).await;
    assert_eq!((record.outcome.as_str(), record.chosen.unwrap().effective_cost), ("dryrun", Some(0.1)));
    assert_eq!((record.alternatives.len(), record.duration_ms), (1, None));
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_preemption_is_found_by_the_victims_and_the_preemptors_cluster() {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(hosts(1)).await);
    let handle = shard(dir.path(), cloud.dial_addr()).await;
    let (addr, mut client) = (handle.grpc_addr(), computed(&handle).await);
    let mut low = Operator::hello(addr, "low").await;
    low.rollup(vec![row(2, 10)]).await;
    low.work_until_all(1, MachineState::Configured, b"blob").await;
    let mut high = Operator::hello(addr, "high").await;
    high.rollup(vec![row(2, 1_000_000)]).await;
    low.work_until_all(1, MachineState::Draining, b"blob").await;
    for cluster in ["low", "high"] {
        let filter =
            ActionFilter { cluster_id: cluster.into(), kinds: vec!["Preempt".into()], ..Default::default() };
        let record = tokio::select! {
            record = eventually("the record", async || actions(&mut client, filter.clone()).await.pop()) => record,
            () = low.work_until("nothing", b"blob", |_| None) => unreachable!(),
        };
        let line = Line::from(record);
        assert_eq!((line.cluster.as_str(), line.need_cluster.as_str()), ("low", "high"));
        assert_eq!((line.preemptor_priority, line.victim_priority), (Some(1_000_000), Some(10)));
    }
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn actions_are_paged_and_followed_and_followers_are_limited() {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(hosts(3)).await);
    let handle = shard(dir.path(), cloud.dial_addr()).await;
    let mut client = computed(&handle).await;
    let mut followers = Vec::new();
    for _ in 0..16 {
        let filter = Some(ActionFilter { machine_id: "m-01".into(), ..Default::default() });
        let request = FollowActionsRequest { filter, after_sequence: None };
        followers.push(client.follow_actions(request).await.unwrap().into_inner());
    }
    let refused = client.follow_actions(FollowActionsRequest::default()).await.unwrap_err();
    assert_eq!(refused.code(), Code::ResourceExhausted);

    // Followers that do not read hold up nothing.
    let mut operator = Operator::hello(handle.grpc_addr(), "shop").await;
    operator.rollup(rows(3)).await;
    operator.work_until_all(3, MachineState::Configured, b"blob").await;
    let frame = tokio::time::timeout(LONG, followers[0].message()).await.unwrap().unwrap().unwrap();
    assert_eq!((frame.actions.len(), frame.actions[0].machine_id.as_str(), frame.missed), (1, "m-01", 0));

    let request = ListActionsRequest { page_size: 2, ..Default::default() };
    let first = client.list_actions(request.clone()).await.unwrap().into_inner();
    let next = ListActionsRequest { page_token: first.next_page_token, ..request.clone() };
    let second = client.list_actions(next).await.unwrap().into_inner();
    let sequences = Vec::from_iter(first.actions.iter().chain(&second.actions).map(|action| action.sequence));
    assert_eq!((sequences, second.next_page_token.as_str(), second.last_sequence), (vec![3, 2, 1], "", 3));
    let of_another_process = ListActionsRequest { page_token: "1/2".into(), ..request };
    assert_eq!(client.list_actions(of_another_process).await.unwrap_err().code(), Code::InvalidArgument);
    let middle = &first.actions[1];
    let later = ActionFilter { since_unix_nanos: middle.time_unix_nanos, ..Default::default() };
    let earlier = ActionFilter { until_unix_nanos: middle.time_unix_nanos, ..Default::default() };
    assert_eq!((actions(&mut client, later).await.len(), actions(&mut client, earlier).await.len()), (2, 1));

    stop(handle).await;
    assert_eq!(followers[0].message().await.unwrap_err().message(), "the shard is stopping");
}

/// Writes records with these cycle numbers; the file is rotated at `max_bytes`. Returns how many were lost.
fn write(path: &Path, max_bytes: u64, cycles: std::ops::Range<u64>) -> u64 {
    let lost = Counter::default();
    let audit = Audit::open(path, &ShardId::trusted("s"), 1, lost.clone(), max_bytes).unwrap();
    for cycle in cycles {
        let record = AuditRecord {
            cycle,
            decided_cycle: cycle,
            kind: "Delete",
            machine: "m-1".into(),
            cluster: String::new(),
            reason: "phase3.release",
            grace_seconds: 0,
            outcome: "success",
            detail: String::new(),
            operation_id: String::new(),
        };
        audit.record(UnixNanos(0), record);
    }
    audit.close();
    lost.get()
}

#[test]
fn rotation_keeps_eight_files_within_the_limit_across_restarts() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.jsonl");
    write(&path, 0, 100..101);
    let three_lines = 3 * fs::metadata(&path).unwrap().len();
    assert_eq!(write(&path, three_lines, 101..120) + write(&path, three_lines, 120..140), 0);
    let files =
        Vec::from_iter((1..=8).rev().map(|generation| rotated_path(&path, generation)).chain([path.clone()]));
    assert!(files.iter().all(|file| fs::metadata(file).unwrap().len() <= three_lines));
    let cycles = Vec::from_iter(files.iter().flat_map(|file| lines(file)).map(|line| line.cycle));
    assert_eq!(cycles, Vec::from_iter(115..140));
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 9);
}

#[test]
fn a_link_is_never_rotated() {
    let dir = tempfile::tempdir().unwrap();
    let link = dir.path().join("stdout");
    std::os::unix::fs::symlink(dir.path().join("target"), &link).unwrap();
    write(&link, 1, 0..3);
    assert_eq!((lines(&link).len(), fs::read_dir(dir.path()).unwrap().count()), (3, 2));
}

#[test]
fn a_rotation_that_fails_loses_no_record() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("audit.jsonl");
    (1..8).for_each(|generation| fs::write(rotated_path(&path, generation), "old").unwrap());
    // A file cannot be renamed over a folder.
    fs::create_dir(rotated_path(&path, 8)).unwrap();
    assert_eq!((write(&path, 1, 0..5), lines(&path).len()), (0, 5));
}
