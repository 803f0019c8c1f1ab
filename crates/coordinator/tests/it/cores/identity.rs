//! Two processes with one shard id, and a shard that has lost its disk.

use bigfleet_proto::v1alpha1::open_transfer::State::{Adopted, Lent, Released};
use bigfleet_proto::v1alpha1::{ReportAck, ShardReport};

use super::fleet::{Fleet, RACK, assign, ids, transfer};

/// A report of another process of shard `a`, which reports every 10 s.
fn other(fleet: &mut Fleet, shard_epoch: i64, recovering: bool) -> ReportAck {
    let mut report =
        ShardReport { shard_epoch, recovering, report_interval_millis: 10_000, ..fleet.next_report("a") };
    if recovering {
        (report.assignment_revision, report.open_transfers, report.cluster_ids) = (0, Vec::new(), Vec::new());
    }
    fleet.deliver(report).ack
}

#[test]
fn a_process_with_an_empty_disk_waits_until_the_first_is_silent() {
    let mut fleet = Fleet::of(&["a"]);
    for _ in 0..10 {
        fleet.run(10);
        assert!(!other(&mut fleet, 9, true).acknowledged && fleet.report("a").acknowledged);
    }
    fleet.change_leader();
    assert!(!other(&mut fleet, 9, true).acknowledged, "a new leader has not heard the first one yet");
    fleet.wait(30);
    assert!(other(&mut fleet, 9, true).assignment.is_some());
}

#[test]
fn the_older_process_is_told_to_pass_one_that_is_silent_or_serves_no_cluster() {
    for is_silent in [true, false] {
        let mut fleet = Fleet::of(&["a"]);
        assert!(other(&mut fleet, 9, false).acknowledged);
        let raised = [29, 1].map(|seconds| {
            fleet.wait(seconds);
            if !is_silent {
                fleet.shard("a").report.cluster_ids.clear();
                other(&mut fleet, 9, false);
                fleet.shard("a").report.cluster_ids.push("c".into());
            }
            fleet.report("a").raise_epoch_above
        });
        assert_eq!(raised, [0, 9]);
    }
}

#[test]
fn a_lender_that_lost_its_disk_gets_its_set_only_with_its_loans() {
    let mut fleet = Fleet::of(&["a", "b"]);
    fleet.commit(assign("a", RACK, &["r1"]));
    fleet.shard("a").report.open_transfers.push(transfer("t", "b", Released, &["m1", "m2"]));
    fleet.settle();
    fleet.shard("b").report.open_transfers.push(transfer("t", "a", Adopted, &["m1"]));
    fleet.report("b");
    fleet.wait(30);
    let waiting = other(&mut fleet, 9, true);
    assert!(waiting.acknowledged && waiting.want_full && waiting.assignment.is_none());

    fleet.wait(1);
    assert_eq!(ids(&fleet.report("b")), [""; 0], "the borrower keeps its machines");
    let ack = other(&mut fleet, 9, true);
    assert_eq!(
        (ack.assignment.unwrap().domains.len(), ack.restored_transfers),
        (1, vec![transfer("t", "b", Lent, &["m1"])])
    );
}
