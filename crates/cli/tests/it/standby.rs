//! A shard and its standby as processes with separate disks, and real operators that have both addresses.

mod fleet;
mod leases;
mod ramp;

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use bigfleet_proto::v1alpha1::MachineState;
use rustix::process::Signal;

use crate::ctl::json;
use crate::peers::needs;
use crate::process::{PATIENCE, Program, eventually, get, lasting_address, metric, run, stderr};
use fleet::{Fleet, HIGH, LEASE, LOW, count};

/// A fleet in which two clusters have two machines each.
fn serving() -> Fleet {
    let mut fleet = Fleet::start(LEASE, 20, "100ms");
    fleet.add_pods(LOW, 2);
    fleet.add_pods(HIGH, 2);
    fleet.settle();
    fleet
}

fn local_epoch(fleet: &Fleet, process: usize) -> i64 {
    fleet.read(process, "data/epoch").trim().parse().unwrap()
}

#[test]
fn a_standby_replaces_a_frozen_shard_which_does_nothing_and_exits_when_it_continues() {
    let mut fleet = serving();
    let audit = fleet.read(0, "data.jsonl").matches("Provision").count();
    fleet.shard(0).signal(Signal::STOP);
    // This demand waits in the frozen process's sockets, and a second purchase for it would be a duplicate.
    fleet.add_pods(HIGH, 3);
    fleet.settle();
    assert_eq!(fleet.holder(), Some(1));
    let epoch = fleet.leases.epoch();
    assert!(epoch == local_epoch(&fleet, 1) && epoch > local_epoch(&fleet, 0));

    fleet.shard(0).signal(Signal::CONT);
    assert_eq!(fleet.shard(0).ended(PATIENCE).code(), Some(1));
    assert!(fleet.read(0, "data.log").contains("the Lease fleet/shard-0-leader was lost"));
    assert_eq!(fleet.read(0, "data.jsonl").matches("Provision").count(), audit);
    fleet.add_pods(LOW, 1);
    fleet.settle();
    assert_eq!((fleet.holder(), fleet.leases.epoch()), (Some(1), epoch));
}

#[test]
fn a_standby_takes_over_the_domains_while_the_coordinator_is_down() {
    let mut fleet = serving();
    fleet.coordinator.kill_all();
    fleet.shard(0).kill();
    fleet.add_pods(LOW, 3);
    fleet.settle();
    let group = fleet.read(1, "data/coordinator-group");
    assert!(!group.is_empty() && group == fleet.read(0, "data/coordinator-group"));
}

#[test]
fn a_takeover_keeps_a_pause_and_the_last_valid_policy() {
    let mut fleet = serving();
    fleet.write_policy("defaults: {limits: {machines: 3}}");
    std::fs::write(fleet.path(0, "data/PAUSE"), "").unwrap();
    // Nothing shows when a standby has read the file, which takes two polls of 2 s.
    fleet.watch_for(Duration::from_secs(7));
    fleet.write_policy("defaults: {limits: {machines: many}}");
    fleet.shard(0).ask_to_stop();
    let metrics = fleet.shard(1).ready("shard-metrics");
    fleet.add_pods(LOW, 3);
    eventually("the alert", || {
        (metric(metrics, "bigfleet_shard_policy_file_invalid") == Some(1.0)).then_some(())
    });
    std::fs::remove_file(fleet.path(1, "data/PAUSE")).unwrap();
    fleet.until("one more machine", |_, bought| count(bought, MachineState::Configured) >= 5);
    assert_eq!(fleet.bought().len(), 5);
}

#[test]
fn a_pause_that_was_set_while_both_processes_were_stopped_holds() {
    let mut fleet = serving();
    for process in [1, 0] {
        fleet.shard(process).ask_to_stop();
        fleet.shard(process).ended(PATIENCE);
        std::fs::write(fleet.path(process, "data/PAUSE"), "").unwrap();
    }
    fleet.add_pods(LOW, 2);
    let metrics = fleet.start_shard(1).ready("shard-metrics");
    fleet.until("a session", |fleet, _| fleet.clusters[LOW].operator.session_stats().connected);
    fleet.watch_for(Duration::from_secs(3));
    assert_eq!((fleet.bought().len(), metric(metrics, "bigfleet_shard_actuation_paused")), (4, Some(1.0)));
    std::fs::remove_file(fleet.path(1, "data/PAUSE")).unwrap();
    fleet.settle();
}

#[test]
fn the_cost_history_has_the_time_before_a_takeover_once() {
    let (began, mut fleet) = (Instant::now(), serving());
    let spent = |address: SocketAddr| {
        let history = json(&[&["--shard", &address.to_string(), "cost", "--days=2"]]);
        history["series"]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| one["total_dollars"].as_f64().unwrap())
            .sum::<f64>()
    };
    // Four machines at $2 an hour.
    let per_second = 8.0 / 3600.0;
    eventually("ten seconds of cost", || (spent(fleet.addresses[0]) > 10.0 * per_second).then_some(()));
    for (old, new) in [(0, 1), (1, 0)] {
        let before = spent(fleet.addresses[old]);
        fleet.shard(old).ask_to_stop();
        fleet.shard(old).ended(PATIENCE);
        fleet.shard(new).ready("shard");
        let after = spent(fleet.addresses[new]);
        assert!(
            (before..began.elapsed().as_secs_f64() * per_second).contains(&after),
            "{before}, then {after}"
        );
        fleet.start_shard(old).ready("standby");
    }
}

#[test]
fn a_takeover_keeps_machines_for_the_cluster_that_reconnects_last() {
    let mut fleet = Fleet::start(LEASE, 4, "4s");
    fleet.add_pods(LOW, 2);
    fleet.settle();
    fleet.add_pods(HIGH, 2);
    fleet.until("the last slots are bought", |_, bought| count(bought, MachineState::Creating) == 2);
    fleet.shard(0).kill();
    fleet.add_pods(LOW, 2);
    // Nothing listens at the killed process's address.
    fleet.restart_operator(HIGH, [fleet.addresses[0]; 2]);
    fleet.shard(1).ready("shard");
    fleet.until("a session", |fleet, _| fleet.clusters[LOW].operator.session_stats().connected);
    fleet.watch_for(Duration::from_secs(2));
    fleet.restart_operator(HIGH, fleet.addresses);
    fleet.until("the pods of high priority run", |fleet, _| fleet.clusters[HIGH].memory.view().all_running());
    fleet.assert_no_drains();
}

#[test]
fn a_standby_passes_connections_on_until_a_graceful_stop_releases_the_lease_to_it() {
    let mut fleet = serving();
    let (active, standby) = (fleet.shard(0).ready("shard-metrics"), fleet.shard(1).ready("standby-metrics"));
    let state = |addr: SocketAddr| {
        (get(addr, "/healthz").0, get(addr, "/readyz").0, metric(addr, "bigfleet_shard_leader"))
    };
    assert_eq!((state(active), state(standby)), ((200, 200, Some(1.0)), (200, 503, Some(0.0))));
    let views =
        eventually("an answer through the standby", || fleet.runtime.block_on(needs(fleet.addresses[1]))).1;
    assert_eq!(views.len(), 2);
    fleet.shard(1).signal(Signal::HUP);

    fleet.shard(0).ask_to_stop();
    assert_eq!(fleet.shard(0).ended(PATIENCE).code(), Some(0));
    assert_ne!(fleet.holder(), Some(0));
    assert_eq!(fleet.shard(1).ready("shard-metrics"), standby);
    eventually("readiness", || (state(standby) == (200, 200, Some(1.0))).then_some(()));

    fleet.start_shard(0).ready("standby");
    fleet.shard(0).ask_to_stop();
    assert_eq!((fleet.shard(0).ended(PATIENCE).code(), fleet.holder()), (Some(0), Some(1)));
}

#[test]
fn no_process_acts_while_the_api_server_is_down() {
    let mut fleet = serving();
    fleet.leases.set_down(true);
    assert_eq!(fleet.shard(0).ended(PATIENCE).code(), Some(1));
    fleet.start_shard(0);
    fleet.add_pods(HIGH, 1);
    fleet.watch_for(LEASE);
    assert_eq!(fleet.bought().len(), 4);
    fleet.leases.set_down(false);
    fleet.settle();
}

#[test]
fn a_shard_restarts_in_its_process_above_the_epoch_of_a_twin_without_operators() {
    let mut fleet = serving();
    // The twin has a copy of the disk and a clock that is far ahead.
    let (twin, ahead) = (fleet.path(0, "twin"), fleet.leases.epoch() + 1_000_000_000);
    std::fs::create_dir(&twin).unwrap();
    std::fs::write(twin.join("epoch"), ahead.to_string()).unwrap();
    std::fs::copy(fleet.path(0, "data/assignments.json"), twin.join("assignments.json")).unwrap();
    let line = format!(
        "shard --listen=127.0.0.1:0 --metrics-addr=0 --provider-addr={} --coordinator-addr={} \
         --coordinator-heartbeat-interval=1s --data-dir={}",
        fleet.provider_addr,
        fleet.coordinator.addresses(),
        twin.display()
    );
    let mut twin = Program::start(&Vec::from_iter(line.split(' ')), &twin.join("log"));
    let metrics = fleet.shard(0).ready("shard-metrics");
    fleet.until("a higher epoch", |fleet, _| local_epoch(fleet, 0) > ahead);
    twin.kill();
    fleet.add_pods(LOW, 1);
    fleet.settle();
    assert_eq!((fleet.holder(), fleet.leases.epoch()), (Some(0), local_epoch(&fleet, 0)));
    assert_eq!(metric(metrics, "bigfleet_shard_leader"), Some(1.0));
}

#[test]
fn invalid_settings_stop_a_standby_at_its_start() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name).display().to_string();
    let _leases = leases::Leases::start(&dir.path().join("kubeconfig"));
    std::fs::write(path("policy.yaml"), "format: bigfleet.policy/v1\ndefaults: {limit: 5}\n").unwrap();
    let common = format!(
        "shard --listen=127.0.0.1:0 --metrics-addr=0 --provider-addr=127.0.0.1:{} --kubeconfig={}",
        lasting_address().port(),
        path("kubeconfig")
    );
    let data = format!("--data-dir={}", path("data"));
    for (flags, code, message) in [
        (format!("--leader-elect {data} --policy-file={}", path("policy.yaml")), 2, "line 2"),
        (format!("--leader-elect {data} --policy-file={}", path("missing")), 2, "--policy-file: cannot read"),
        (format!("--leader-elect {data} --id=Shard_0"), 2, "cannot name a Lease"),
        (format!("--leader-elect {data} --leader-elect-lease-duration=1500ms"), 2, "whole number of seconds"),
        (format!("--leader-elect --data-dir={}", path("policy.yaml")), 1, "--data-dir: cannot write"),
        (data.clone(), 2, "set --leader-elect too"),
    ] {
        let output = run(&Vec::from_iter(common.split(' ').chain(flags.split(' '))));
        assert!(
            output.status.code() == Some(code) && stderr(&output).contains(message),
            "{flags}: {}",
            stderr(&output)
        );
    }
}
