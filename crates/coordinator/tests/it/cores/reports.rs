//! Reports that are malformed, late, repeated or from a restarted shard, and what the leader keeps of them.

use bigfleet_coordinator::leader::{Event, Freshness, Report};
use bigfleet_coordinator::state::command::UnbindCluster;
use bigfleet_coordinator::state::{Applied, Command, RefusalKind};
use bigfleet_proto::v1alpha1::open_transfer::State::{Lent, Unspecified};
use bigfleet_proto::v1alpha1::{InstructAck, QuotaUsage, ShardLiveness, ShardReport, Shortfall};

use super::fleet::{Fleet, RACK, assign, cpus, pool, remove, shortfall, transfer};

#[test]
fn a_malformed_report_is_refused_with_its_field() {
    type Damage = fn(&mut ShardReport);
    let cases: [(Damage, &str); 15] = [
        (|r| r.shard_id.clear(), "shard_id must not be empty"),
        (|r| r.shard_id = "a\nb".into(), "\"a\\nb\" must be printable"),
        (|r| r.shard_address = "a".repeat(2000), "shard_address has 2000 bytes"),
        (|r| r.cycle = -1, "cycle must not be negative"),
        (|r| r.assignment_revision = u64::MAX, "assignment_revision"),
        (|r| r.cluster_ids = vec!["c".into(); 5001], "cluster_ids has 5001 entries"),
        (|r| r.instruction_acks = vec![InstructAck::default(); 10_001], "instruction_acks"),
        (|r| r.summary.as_mut().unwrap().free_machines = -1, "a count of the summary"),
        (|r| r.summary.as_mut().unwrap().pools.push(pool("m", -1)), "summary.pools"),
        (
            |r| r.shortfalls.push(Shortfall { min_unit: cpus(-1), ..shortfall(1) }),
            "min_unit[cpu]: must not be negative",
        ),
        (|r| r.quota_usage.push(QuotaUsage { slice: None, used: -1 }), "quota_usage.used"),
        (|r| r.open_transfers = vec![transfer("t", "b", Lent, &["m"]); 2], "listed twice"),
        (|r| r.open_transfers.push(transfer("t", "a", Lent, &["m"])), "the shard itself"),
        (|r| r.open_transfers.push(transfer("t", "b", Unspecified, &["m"])), "does not fit its role"),
        (|r| r.open_transfers.push(transfer("t", "b", Lent, &[""])), "machine_ids must not be empty"),
    ];
    let valid = Fleet::new(&["a"], true).next_report("a");
    for (damage, text) in cases {
        let mut report = valid.clone();
        damage(&mut report);
        let refusal = Report::validate(report).unwrap_err();
        assert!(refusal.kind == RefusalKind::Invalid && refusal.message.contains(text), "{refusal}");
    }
    let huge = ShardReport { shard_address: "a".repeat(16 << 20), ..valid };
    assert_eq!(Report::validate(huge).unwrap_err().kind, RefusalKind::Exhausted);
}

#[test]
fn excess_shortfalls_of_the_lowest_priority_are_dropped_and_small_counts_are_summed() {
    let mut fleet = Fleet::of(&["a"]);
    let report = &mut fleet.shard("a").report;
    report.shortfalls = (0..103).map(|priority| Shortfall { priority, ..shortfall(1) }).collect();
    report.summary.as_mut().unwrap().per_zone_counts = (0..2050).map(|n| (format!("z{n}"), n)).collect();
    fleet.report("a");
    let kept = fleet.leader.reports(&fleet.state, "a").remove(0);
    assert_eq!((kept.shortfalls.len(), kept.shortfalls[99].priority), (100, 3));
    let zones = kept.summary.unwrap().per_zone_counts;
    assert_eq!((zones.len(), zones["other"]), (2048, 3));
    assert!(
        fleet.leader.take_events().iter().any(|event| matches!(event, Event::Truncated { count: 6, .. }))
    );
}

#[test]
fn only_the_newest_report_of_the_newest_process_counts() {
    let mut fleet = Fleet::new(&["a"], true);
    let base = fleet.next_report("a");
    for (shard_epoch, cycle, freshness, kept_cycle) in [
        (5, 7, Freshness::Fresh, 7),
        (5, 6, Freshness::OutOfOrder, 7),
        (5, 7, Freshness::Duplicate, 7),
        (6, 1, Freshness::Fresh, 1),
        (5, 8, Freshness::Superseded, 1),
    ] {
        let answer = fleet.deliver(ShardReport { shard_epoch, cycle, ..base.clone() });
        assert_eq!(
            (answer.freshness, answer.ack.acknowledged),
            (freshness, freshness != Freshness::Superseded)
        );
        assert_eq!(
            answer.ack.assignment.is_some(),
            matches!(freshness, Freshness::Fresh | Freshness::Duplicate)
        );
        assert_eq!(fleet.leader.reports(&fleet.state, "")[0].cycle, kept_cycle);
    }
    assert!(fleet.leader.take_events().last().unwrap().to_string().contains("stop the older one"));
}

#[test]
fn a_report_without_shortfalls_clears_them() {
    let mut fleet = Fleet::of(&["a"]);
    fleet.shard("a").report.shortfalls.push(shortfall(1));
    fleet.report("a");
    assert_eq!(fleet.leader.figures(&fleet.state, fleet.now).shortfalls, [(("sustained", false), 1)].into());
    fleet.shard("a").report.shortfalls.clear();
    fleet.report("a");
    assert!(fleet.leader.reports(&fleet.state, "a")[0].shortfalls.is_empty());
    assert!(fleet.leader.figures(&fleet.state, fleet.now).shortfalls.is_empty());
}

#[test]
fn concurrent_first_reports_register_one_shard() {
    let mut fleet = Fleet::new(&["a"], false);
    let reports = [(); 2].map(|()| Report::validate(fleet.next_report("a")).unwrap());
    let commands = reports.each_ref().map(|report| report.registration(&fleet.state).unwrap());
    assert_eq!(commands.map(|command| fleet.commit(command)), [Applied::Changed(1), Applied::Changed(0)]);
    for report in reports {
        assert!(fleet.leader.report(&fleet.state, fleet.now, report).unwrap().ack.acknowledged);
    }
}

#[test]
fn a_steady_shard_writes_nothing_to_the_log_and_a_new_address_once() {
    let mut fleet = Fleet::of(&["a"]);
    fleet.commit(assign("a", RACK, &["r1"]));
    fleet.settle();
    let before = fleet.commits;
    fleet.shard("a").report.shard_address = "new:1".into();
    fleet.run(100);
    assert_eq!(fleet.commits, before + 1);
    assert_eq!(fleet.leader.shards(&fleet.state, fleet.now)[0].address, "new:1");
    assert_eq!(fleet.holds("a"), ["r1"]);
}

#[test]
fn a_removed_shard_registers_again_with_an_empty_restricted_set() {
    let mut fleet = Fleet::of(&["a"]);
    fleet.commit(assign("a", RACK, &["r1"]));
    fleet.settle();
    fleet.commit(remove("a"));
    assert!(fleet.leader.reports(&fleet.state, "").is_empty());
    let set = fleet.report("a").assignment.unwrap();
    assert!(set.restricted && set.domains.is_empty());
}

#[test]
fn a_cluster_stays_with_its_first_shard_until_it_is_unbound() {
    let mut fleet = Fleet::of(&["a", "b"]);
    fleet.shard("a").report.cluster_ids.push("c".into());
    fleet.report("a");
    assert!(!fleet.report("a").want_full);
    fleet.shard("a").report.cluster_ids.clear();
    fleet.shard("b").report.cluster_ids.push("c".into());
    fleet.settle();
    assert_eq!(fleet.leader.conflicts(&fleet.state), [("c".to_owned(), vec!["b".to_owned()])].into());
    assert_eq!(fleet.leader.take_events().len(), 1, "one warning, not one for each report");

    fleet.commit(Command::UnbindCluster(UnbindCluster { cluster: "c".into() }));
    fleet.report_all();
    assert_eq!(fleet.state.binding("c").unwrap().as_str(), "b");
    assert!(fleet.leader.conflicts(&fleet.state).is_empty());
}

#[test]
fn liveness_counts_from_the_last_report_or_from_the_start_of_the_leader() {
    let mut fleet = Fleet::of(&["a", "b"]);
    fleet.change_leader();
    fleet.report("a");
    let (live, suspect, dead) = (ShardLiveness::Live, ShardLiveness::Suspect, ShardLiveness::Dead);
    for (seconds, expected) in [(29, [live, ShardLiveness::Unknown]), (1, [suspect; 2]), (571, [dead; 2])] {
        fleet.wait(seconds);
        let shards = fleet.leader.shards(&fleet.state, fleet.now);
        assert_eq!([shards[0].liveness(), shards[1].liveness()], expected);
        assert_eq!(shards[1].last_heartbeat_unix_ns, 0);
    }
}

#[test]
fn a_shard_that_cannot_store_the_epoch_is_not_made_to_spin() {
    let mut fleet = Fleet::of(&["a"]);
    fleet.change_leader();
    let urged = [(); 5].map(|()| {
        let report = fleet.next_report("a");
        fleet.deliver(report).ack.more
    });
    assert_eq!(urged, [true, true, false, false, false]);
}
