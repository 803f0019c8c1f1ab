//! `cargo xtask e2e-fleet`: three coordinators, two shards and one provider as processes, with shortened timers.
//!
//! Cluster `east` reports to `shard-a`, `west` to `shard-b`. Every pod fills a machine, and every step has an instance
//! type of its own ([`fleet::CATALOGUE`]), so a count of running pods says exactly which machines a cluster holds. A
//! machine's id is its type, its zone and a number. The operators run in `pods` mode.

mod fleet;
mod gate;
mod history;

use std::time::{Duration, Instant};

use bigfleet_proto::v1alpha1::MachineState;
use serde_json::{Value, json};

use crate::process::eventually;
use fleet::{EAST, Fleet, WEST, ZONE};
use gate::Gate;

const QUOTA: &str = "--provider fakecloud --region r1";

#[test]
#[ignore = "takes minutes; `cargo xtask e2e-fleet` runs it"]
fn a_fleet_of_two_shards_survives_every_failure() {
    type Step = fn(&mut Fleet);
    let steps: [(&str, Step); 11] = [
        ("without a coordinator, shards leave each other's machines alone", no_coordinator),
        ("the quorum forms and the shards register", quorum),
        ("domains partition the fleet", partition),
        ("a quota is enforced and moved", quota),
        ("idle machines are lent while the leader is killed", idle_transfer),
        ("a loan survives killed shards and is returned", killed_shards),
        ("a more important pod drains another shard's machine", cross_shard_drain),
        ("a shard that is cut off keeps working and keeps its domain", cut_off),
        ("without any coordinator, shards bind and reclaim in their own domains", outage),
        ("a backup is restored after total loss", restore),
        ("a cluster moves to the other shard, and its old shard is removed", merge),
    ];
    let mut fleet = Fleet::start();
    for (name, step) in steps {
        let began = Instant::now();
        println!("e2e-fleet: {name}");
        step(&mut fleet);
        let actions = fleet.check_history();
        println!(
            "e2e-fleet:   passed in {:.1} s; {actions} actions so far had one owner",
            began.elapsed().as_secs_f64()
        );
    }
}

fn no_coordinator(fleet: &mut Fleet) {
    fleet.run_pods(EAST, "shared", 2);
    // West has the higher priority, and its shard may preempt from clusters that do not report to it. Only
    // ownership protects east.
    fleet.start_shard(WEST, None);
    fleet.scale(WEST, "shared", 3);
    fleet.holds_at(WEST, "shared", 2);
    assert_eq!((fleet.running(EAST, "shared"), fleet.disruptions(EAST)), (2, 0));
    fleet.run_pods(WEST, "shared", 2);
}

fn quorum(fleet: &mut Fleet) {
    fleet.coordinators.start_all();
    let addresses = fleet.coordinators.addresses();
    for side in [EAST, WEST] {
        fleet.start_shard(side, Some(&addresses));
    }
    fleet.coordinators.wait_for_voters();
    fleet.wait_for_rows(
        "list-clusters",
        &["cluster", "shard"],
        json!([["east", "shard-a"], ["west", "shard-b"]]),
    );
}

fn partition(fleet: &mut Fleet) {
    for (zone, shard) in [("a", "shard-a"), ("b", "shard-b"), ("c", "shard-b")] {
        fleet.ctl(&format!("assign-domain --key {ZONE} --value {zone} --shard {shard}"));
        fleet.history.hand_over(zone, shard);
    }
    fleet.wait_until_assignments_are_applied();
    let began = Instant::now();
    fleet.scale(WEST, "local", 2);
    fleet.run_pods(EAST, "local", 2);
    println!("e2e-fleet:   pods ran after {:.1} s", began.elapsed().as_secs_f64());
    fleet.run_pods(WEST, "local", 2);
    assert_eq!([fleet.zones(EAST, "local"), fleet.zones(WEST, "local")], ["aa", "bb"]);
    // Bound machines stay with their shard, whoever owns their domain.
    assert_eq!(fleet.zones(WEST, "shared"), "aa");
}

fn quota(fleet: &mut Fleet) {
    let bought = |fleet: &Fleet| fleet.count("cloud", |machine| machine.state() != MachineState::Speculative);
    let slices = |fleet: &Fleet| {
        fleet.wait_until_assignments_are_applied();
        eventually("no quota is on its way", || {
            let rows = fleet.coordinators.json("list-quotas");
            let slice = |row: &Value| row["slice"].as_i64().filter(|_| row["incoming"] == 0);
            Some([slice(&rows[0])?, slice(&rows[1])?])
        })
    };
    fleet.ctl(&format!("set-quota {QUOTA} --slice shard-a=2,shard-b=0"));
    assert_eq!(slices(fleet), [2, 0]);
    fleet.scale(EAST, "cloud", 4);
    fleet.holds_at(EAST, "cloud", 2);
    assert_eq!(bought(fleet), 2);

    fleet.ctl(&format!("set-quota {QUOTA} --slice shard-a=2,shard-b=8"));
    fleet.run_pods(EAST, "cloud", 4);
    assert_eq!((slices(fleet), bought(fleet), fleet.zones(EAST, "cloud").as_str()), ([4, 6], 4, "aaaa"));
    fleet.ctl(&format!("move-quota {QUOTA} --from shard-b --to shard-a --count 1"));
    assert_eq!(slices(fleet), [5, 5]);
}

fn idle_transfer(fleet: &mut Fleet) {
    fleet.history.allow_loans_of("spare");
    fleet.scale(EAST, "spare", 3);
    eventually("a transfer", || fleet.coordinators.json("transfers").get(0).cloned());
    let leader = fleet.coordinators.leader();
    fleet.coordinators.kill(leader);
    fleet.run_pods(EAST, "spare", 3);
    assert_eq!(fleet.zones(EAST, "spare"), "bbb");
    fleet.wait_for_rows(
        "transfers",
        &["from", "to", "state", "machines"],
        json!([["shard-b", "shard-a", "lent", 3]]),
    );
    assert_ne!(fleet.coordinators.leader(), leader);
    fleet.coordinators.start(leader);
    fleet.coordinators.wait_for_voters();
}

fn killed_shards(fleet: &mut Fleet) {
    let (addresses, before) = (fleet.coordinators.addresses(), fleet.bindings());
    for side in [EAST, WEST] {
        fleet.start_shard(side, Some(&addresses));
    }
    fleet.scale(WEST, "spare", 6);
    fleet.holds_at(WEST, "spare", 3);
    assert!(before.is_subset(&fleet.bindings()));

    fleet.run_pods(EAST, "spare", 0);
    fleet.run_pods(WEST, "spare", 6);
    fleet.wait_for_rows("transfers", &["state"], json!([]));
    assert_eq!([fleet.disruptions(EAST), fleet.disruptions(WEST)], [0, 0]);
}

fn cross_shard_drain(fleet: &mut Fleet) {
    fleet.history.allow_loans_of("scarce");
    fleet.run_pods(WEST, "scarce", 3);
    fleet.run_pods(EAST, "scarce", 1);
    fleet.holds_at(WEST, "scarce", 2);
    assert_eq!((fleet.zones(EAST, "scarce").as_str(), fleet.disruptions(WEST)), ("b", 1));
    fleet.run_pods(WEST, "scarce", 2);
}

fn cut_off(fleet: &mut Fleet) {
    let gate = Gate::closed(&fleet.runtime, fleet.coordinators.address(0));
    fleet.start_shard(WEST, Some(&gate.address.to_string()));
    fleet.ctl(&format!("unassign-domain --key {ZONE} --value c"));
    fleet.ctl(&format!("assign-domain --key {ZONE} --value c --shard shard-a"));
    fleet.scale(EAST, "moved", 1);
    fleet.run_pods(WEST, "moved", 1);
    fleet.holds_at(EAST, "moved", 0);
    let waiting = "list-domain-assignments --waiting";
    fleet.wait_for_rows(waiting, &["value", "state", "waiting_for"], json!([["c", "withheld", ["shard-b"]]]));

    fleet.check_history();
    fleet.history.hand_over("c", "shard-a");
    gate.open();
    fleet.run_pods(EAST, "moved", 1);
    fleet.wait_until_assignments_are_applied();
    fleet.start_shard(WEST, Some(&fleet.coordinators.addresses()));
}

fn outage(fleet: &mut Fleet) {
    fleet.ctl(&format!("snapshot save {}", fleet.path("backup.tar")));
    // The backup lacks this domain and this leader epoch.
    fleet.ctl(&format!("assign-domain --key {ZONE} --value d --shard shard-a"));
    let leader = fleet.coordinators.leader();
    fleet.coordinators.kill(leader);
    fleet.wait_until_assignments_are_applied();
    fleet.history.hand_over("d", "shard-a");
    fleet.coordinators.kill_all();
    let (before, minutes) = (fleet.bindings(), std::env::var("BIGFLEET_OUTAGE_MINUTES"));
    std::thread::sleep(Duration::from_mins(minutes.map_or(0, |minutes| minutes.parse().unwrap())));
    assert_eq!(fleet.bindings(), before);

    let began = Instant::now();
    fleet.run_pods(EAST, "local", 3);
    println!("e2e-fleet:   pods ran after {:.1} s", began.elapsed().as_secs_f64());
    // The node report tells the shard which of the two machines is empty.
    fleet.run_pods(WEST, "local", 1);
    assert_eq!(fleet.disruptions(WEST), 1);
    fleet.run_pods(WEST, "local", 0);

    fleet.start_shard(EAST, Some(&fleet.coordinators.addresses()));
    fleet.scale(EAST, "local", 7);
    fleet.holds_at(EAST, "local", 5);
    assert_eq!(fleet.zones(EAST, "local"), "aaaad");
}

fn restore(fleet: &mut Fleet) {
    let backup = fleet.path("backup.tar");
    fleet.coordinators.restore(&backup);
    fleet.coordinators.wait_for_voters();
    let drift = json!([["shard-a", true, [format!("{ZONE}=d")]], ["shard-b", true, []]]);
    fleet.wait_for_rows("list-assignment-drift", &["shard", "reported", "only_on_shard"], drift);
    fleet.history.allow_loans_of("local");
    fleet.ctl("accept-assignments");
    let domains = json!([["a", "shard-a"], ["c", "shard-a"], ["d", "shard-a"], ["b", "shard-b"]]);
    fleet.wait_for_rows("list-domain-assignments", &["value", "shard"], domains);
    fleet.wait_for_rows("list-quotas", &["slice"], json!([[5], [5]]));
    fleet.wait_for_rows(
        "list-clusters",
        &["cluster", "shard"],
        json!([["east", "shard-a"], ["west", "shard-b"]]),
    );

    // The shards accept the restored leader, although they have seen a later leader epoch than the backup's.
    fleet.run_pods(EAST, "local", 7);
    assert_eq!(fleet.zones(EAST, "local"), "aaaabbd");
    assert_eq!([fleet.disruptions(EAST), fleet.disruptions(WEST)], [0, 1]);
}

fn merge(fleet: &mut Fleet) {
    let before = fleet.bindings();
    fleet.move_west_to_shard_a();
    fleet.ctl("unbind-cluster --cluster west");
    fleet.wait_for_rows(
        "list-clusters",
        &["cluster", "shard"],
        json!([["east", "shard-a"], ["west", "shard-a"]]),
    );
    assert_eq!(fleet.bindings(), before);
    fleet.run_pods(WEST, "spare", 0);

    fleet.stop_shard(WEST);
    fleet.coordinators.ctl(4, "remove-shard --shard shard-b");
    fleet.ctl("remove-shard --shard shard-b --force");
    fleet.ctl(&format!("assign-domain --key {ZONE} --value b --shard shard-a"));
    fleet.history.hand_over("b", "shard-a");
    fleet.run_pods(WEST, "spare", 6);
    fleet.wait_for_rows("transfers", &["state"], json!([]));
    assert_eq!([fleet.disruptions(EAST), fleet.disruptions(WEST)], [0, 1]);
}
