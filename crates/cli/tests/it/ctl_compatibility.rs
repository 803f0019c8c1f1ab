//! `bigfleet ctl` with a shard that has no inspection service, with a provider alone, and with old audit logs.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{Engine, Event, Policy};
use bigfleet_net::{grpc, listen};
use bigfleet_proto::v1alpha1::{Machine, MachineState};
use bigfleet_shard::inspect::ReadService;
use bigfleet_shard::io::Published;
use bigfleet_types::{ClusterId, Group, Need, PenaltyBucket, Profile, ResourceName, Resources, UnixNanos};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::ctl::{assert_has, ctl, json, refusing};
use crate::peers::{idle, serve_fixed};
use crate::process::{run, stderr, stdout};

/// Serves `ShardRead` alone, with one unmet Need of cluster `east`.
async fn old_shard() -> (String, DropGuard) {
    let cpu = Resources::from_amounts([(ResourceName::new("cpu"), 1000)]);
    let profile = Arc::new(Profile::new(Vec::new(), Vec::new(), 5, PenaltyBucket::ZERO, PenaltyBucket::ZERO));
    let need = Need { profile, aggregate: cpu.clone(), min_unit: cpu, group: Group::NONE, arrival: None };
    let mut engine = Engine::new(Policy::default());
    engine.apply(Event::Demand { cluster: ClusterId::trusted("east"), rows: vec![need], at: UnixNanos(1) });
    let published = Published { cycle: 1, decisions: engine.decide(UnixNanos(1)), ..Published::default() };
    let service = ReadService::new(tokio::sync::watch::channel(Arc::new(published)).1).into_server();
    let server = grpc::Server::new(listen::bind("127.0.0.1:0").await.unwrap()).add_service(service);
    let (addr, stop) = (server.dial_addr(), CancellationToken::new());
    tokio::spawn(server.serve(stop.clone(), Duration::ZERO));
    (addr.to_string(), stop.drop_guard())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_old_shard_and_a_provider_alone_still_answer() {
    let bound =
        Machine { state: MachineState::Configured.into(), cluster: "east".into(), ..idle("m-2", "t") };
    let (provider, _serving) = serve_fixed(vec![bound, idle("m-1", "t")]).await;
    let ((shard, _old), (down, _socket), provider) = (old_shard().await, refusing(), provider.to_string());
    let at: &[&str] = &["--shard", &shard, "--provider", &provider];

    assert_eq!(json(&[at, &["needs", "--unmet", "--cluster", "east"]])[0]["priority"], 5);
    assert_eq!(ctl(0, &[at, &["needs", "--status", "satisfied", "--no-headers"]]), "");
    assert_has(
        &ctl(0, &[at, &["explain", "--cluster", "east"]]),
        &["no machine of this shard could", "Remedy:"],
    );
    assert_has(&ctl(0, &[at, &["watch", "--count", "1"]]), &["1 Configured, 1 Idle", "1 unmet"]);
    for asked in [at, &["--provider", &provider], &["--shard", &down, "--provider", &provider]] {
        let machines = json(&[asked, &["machines", "--state", "configured"]]);
        assert_eq!((machines.as_array().unwrap().len(), &machines[0]["host"]), (1, &"host-m-2".into()));
    }
    for command in ["needs", "machines"] {
        assert_has(&ctl(1, &[at, &[command, "--cluster", "eats"]]), &["the clusters are east"]);
    }
    for command in [&["sessions"][..], &["actions"], &["status"], &["machines", "--summary"]] {
        assert_has(&ctl(1, &[at, command]), &["has no inspection service", "upgrade the shard"]);
    }
    for command in [&["workloads"][..], &["explain", "pod/web-0"], &["cost", "--by", "namespace"]] {
        assert_has(&ctl(1, &[at, command]), &["by name", "upgrade the shard"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_state_filter_reaches_the_provider() {
    use bigfleet_provider_kit::fakecloud::{FakeCloud, Options};
    use bigfleet_provider_kit::{Host, Instance};
    let cloud = FakeCloud::new(Options::default()).unwrap().start(listen::bind("127.0.0.1:0").await.unwrap());
    let cloud = cloud.await.unwrap();
    let machine = Instance {
        id: "m-1".into(),
        host: Some(Host { provider: "test".into(), reference: "h-1".into() }),
        instance_type: "t".into(),
        zone: "z".into(),
        capacity_type: bigfleet_types::CapacityType::BareMetal,
        price_per_hour: 0.0,
        interruption_probability: 0.0,
        resources: [("cpu".to_owned(), "2".to_owned())].into(),
        allocatable: Default::default(),
        labels: Default::default(),
    };
    assert!(cloud.control().add_configured(machine, "east").await.unwrap());
    // `ctl` prints this note only if the provider's response has no machine of the cluster.
    let provider = cloud.dial_addr().to_string();
    let output = run(&[
        "ctl",
        "machines",
        "--provider",
        &provider,
        "--state=Failed",
        "--cluster=east",
        "--no-headers",
    ]);
    assert_eq!((output.status.code(), stdout(&output).as_str()), (Some(0), ""));
    assert_has(&stderr(&output), &["no machine in these states belongs to \"east\""]);
}

/// A line as the first release wrote it.
fn old_line(minute: u32, machine: &str, cluster: &str) -> String {
    format!(
        r#"{{"time":"2026-01-31T14:{minute:02}:00.5Z","level":"INFO","msg":"action","cycle":8,"decided_cycle":7,"kind":"Reclaim","machine":"{machine}","cluster":"{cluster}","reason":"phase3.excess","grace_seconds":600,"outcome":"success","detail":"\u001b[2J","operation_id":"op-7","shard":"shard-0","epoch":42}}"#
    ) + "\n"
}

#[test]
fn audit_filters_old_and_rotated_logs_and_survives_a_torn_line() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("audit.jsonl");
    let log = path.to_str().unwrap();
    let current = old_line(2, "m-2", "east") + &old_line(9, "m-3", "west") + "{\"time\":\"2026-";
    std::fs::write(log, current).unwrap();
    // More than one page of output.
    std::fs::write(format!("{log}.1"), old_line(0, "m-1", "east").repeat(1001)).unwrap();
    let machines = |args: &[&str]| {
        let lines = json(&[&["audit", log], args]);
        Vec::from_iter(
            lines.as_array().unwrap().iter().map(|line| line["machine"].as_str().unwrap().to_owned()),
        )
    };
    assert_eq!(machines(&[]), ["m-2", "m-3"]);
    assert_eq!(machines(&["--cluster", "west"]), ["m-3"]);
    assert_eq!(machines(&["--rotated", "--cluster", "east"])[1000..], ["m-1", "m-2"]);
    assert_eq!(
        machines(&["--rotated", "--since=2026-01-31T14:02:00Z", "--until=2026-01-31T15:09:00+01:00"]),
        ["m-2"]
    );
    let unchanged: serde_json::Value = serde_json::from_str(&old_line(9, "m-3", "west")).unwrap();
    assert_eq!(json(&[&["audit", log, "--machine", "m-3"]])[0], unchanged);
    let yaml = ctl(0, &[&["audit", log, "--rotated", "--output", "yaml"]]);
    assert_eq!(yaml.lines().filter(|line| line.starts_with("- time:")).count(), 1003);

    let output = run(&["ctl", "audit", log]);
    assert_has(&stdout(&output), &["TIME ", "2026-01-31T14:02:00Z  Reclaim  m-2", r"\u001b[2J"]);
    assert_has(&stderr(&output), &["audit.jsonl:3: not an audit record"]);
    assert_has(&ctl(1, &[&["audit", log, "--cluster", "wets"]]), &["the clusters are west, east"]);
    assert_has(&ctl(1, &[&["audit", &format!("{log}.2")]]), &["cannot read the audit log", "audit.jsonl.2"]);
    std::fs::write(log, b"\xff\xfe no log\n{}\n").unwrap();
    assert_has(&ctl(1, &[&["audit", log]]), &["contains no audit record"]);
}
