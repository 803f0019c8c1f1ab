//! A coordinator that is restored from a backup which is older than the shards' disks.

use bigfleet_coordinator::state::Refusal;
use bigfleet_proto::v1alpha1::AssignmentSet;
use bigfleet_proto::v1alpha1::accept_assignments_request::Source;
use bigfleet_proto::v1alpha1::open_transfer::State::Released;

use super::fleet::{Fleet, RACK, assign, move_quota, set_quota, transfer, unassign};

/// The backup gives `r1` and `r2` to `a`. Since then `r1` and some quota went to `b`, and leaders changed.
fn restored() -> (Fleet, Vec<u8>) {
    let mut fleet = Fleet::of(&["a", "b"]);
    fleet.commit(assign("a", RACK, &["r1", "r2"]));
    fleet.commit(set_quota(&[("a", 10), ("b", 0)]));
    let backup = fleet.state.snapshot();
    for command in [unassign(RACK, &["r1"], false), assign("b", RACK, &["r1"]), move_quota("a", "b", 3)] {
        fleet.commit(command);
        fleet.change_leader();
    }
    fleet.settle();
    fleet.restore(&backup);
    (fleet, backup)
}

fn accept(fleet: &mut Fleet, source: Source, force: bool) -> Result<(), Refusal> {
    let commands = fleet.leader.accept_assignments(&fleet.state, source, force)?;
    commands.iter().try_for_each(|command| fleet.try_commit(command).map(drop))
}

#[test]
fn each_restore_outranks_every_epoch_and_revision_that_shards_have_seen() {
    let (mut fleet, _) = restored();
    // A backup of a restored state already has a high epoch.
    let backup = fleet.state.snapshot();
    for _ in 0..3 {
        let seen = fleet.shards["a"].report.clone();
        assert!(fleet.report("a").coordinator_term > seen.coordinator_term);
        fleet.settle();
        accept(&mut fleet, Source::Shards, false).unwrap();
        fleet.change_leader();
        fleet.settle();
        assert!(fleet.shards["a"].set.revision > seen.assignment_revision);
        fleet.restore(&backup);
    }
}

#[test]
fn sets_and_transfers_are_held_and_the_drift_is_shown() {
    let (mut fleet, _) = restored();
    fleet.shard("a").report.open_transfers = vec![transfer("t", "b", Released, &["m"])];
    for id in ["a", "b"].repeat(4) {
        let ack = fleet.report(id);
        assert!(ack.assignment.is_none() && ack.instructions.is_empty());
    }
    let drift = fleet.leader.drift(&fleet.state);
    assert_eq!(
        (drift[0].only_in_coordinator[0].value.as_str(), drift[1].only_on_shard[0].value.as_str()),
        ("r1", "r1")
    );
    assert_eq!((drift[0].shard_quotas[0].limit, drift[0].coordinator_quotas[0].limit), (7, 10));
    assert_eq!(fleet.leader.figures(&fleet.state, fleet.now).assignment_drift, 4);
}

#[test]
fn accepting_the_shards_sets_takes_nothing_from_them() {
    let (mut fleet, _) = restored();
    fleet.settle();
    accept(&mut fleet, Source::Shards, false).unwrap();
    for _ in 0..4 {
        fleet.report_all();
        assert_eq!((fleet.holds("a"), fleet.holds("b")), (vec!["r2"], vec!["r1"]));
    }
    assert_eq!(fleet.slices(), [(7, 0), (3, 0)]);
}

#[test]
fn a_blank_or_outdated_disk_takes_nothing_from_the_backup() {
    for is_blank in [true, false] {
        let mut fleet = Fleet::of(&["a", "b"]);
        let outdated = fleet.shard("a").set.clone();
        fleet.commit(assign("a", RACK, &["r1"]));
        fleet.commit(set_quota(&[("a", 10), ("b", 5)]));
        fleet.settle();
        let backup = fleet.state.snapshot();
        fleet.commit(assign("b", RACK, &["r2"]));
        fleet.settle();
        let shard = fleet.shard("a");
        shard.set = if is_blank { AssignmentSet::default() } else { outdated };
        shard.report.assignment_revision = shard.set.revision;
        fleet.restore(&backup);
        fleet.settle();

        // The domain may have gone to a shard that the backup lacks.
        let refusal = accept(&mut fleet, Source::Shards, false).unwrap_err().message;
        assert!(refusal.contains("no known shard holds domain topology.kubernetes.io/rack=r1"), "{refusal}");
        accept(&mut fleet, Source::Shards, true).unwrap();
        fleet.settle();
        assert_eq!((fleet.holds("a"), fleet.holds("b")), (vec!["r1"], vec!["r2"]));
        assert_eq!(fleet.slices(), [(10, 0), (5, 0)]);
    }
}

#[test]
fn accepting_the_backup_returns_a_domain_only_after_its_holder_gave_it_up() {
    let (mut fleet, _) = restored();
    fleet.settle();
    accept(&mut fleet, Source::Coordinator, false).unwrap();
    (0..4).for_each(|_| drop(fleet.report("a")));
    assert_eq!(fleet.holds("a"), ["r2"]);
    fleet.settle();
    assert_eq!((fleet.holds("a"), fleet.holds("b")), (vec!["r1", "r2"], vec![]));
}

#[test]
fn accepting_is_refused_while_a_shard_is_silent_or_may_be_missing_from_the_backup() {
    let mut fleet = Fleet::new(&["a", "new"], true);
    fleet.report("a");
    fleet.commit(assign("a", RACK, &["r1"]));
    let backup = fleet.state.snapshot();
    fleet.settle();
    fleet.commit(unassign(RACK, &["r1"], false));
    fleet.commit(assign("new", RACK, &["r1"]));
    fleet.settle();
    fleet.restore(&backup);
    let refusal = |fleet: &mut Fleet| accept(fleet, Source::Coordinator, false).unwrap_err().message;
    assert!(refusal(&mut fleet).contains("shard a has not sent its assignments"));
    (0..3).for_each(|_| drop(fleet.report("a")));
    assert!(refusal(&mut fleet).contains("no known shard holds domain topology.kubernetes.io/rack=r1"));
    fleet.settle();
    accept(&mut fleet, Source::Coordinator, false).unwrap();
    assert!(fleet.reason(RACK, "r1").contains("shard new may hold machines"));
}
