//! The two-step hand-over of domains and quota.

use bigfleet_coordinator::state::Command;
use bigfleet_proto::v1alpha1::open_transfer::State::{Adopted, Lent, Recalled};

use super::fleet::{Fleet, RACK, ZONE, assign, ids, move_quota, remove, set_quota, transfer, unassign};

/// Shard `a` holds rack `r1`.
fn fleet(shards: &[&str]) -> Fleet {
    let mut fleet = Fleet::of(shards);
    fleet.commit(assign("a", RACK, &["r1"]));
    fleet.settle();
    fleet
}

/// One shard reports several times, and says which domains it has then.
fn obtains(fleet: &mut Fleet, id: &str) -> Vec<String> {
    (0..4).for_each(|_| drop(fleet.report(id)));
    fleet.holds(id).into_iter().map(str::to_owned).collect()
}

#[test]
fn a_domain_is_withheld_until_its_previous_owner_confirms_and_has_its_loans_back() {
    let mut fleet = fleet(&["a", "b"]);
    fleet.commit(unassign(RACK, &["r1"], false));
    fleet.commit(assign("b", RACK, &["r1"]));
    assert!(obtains(&mut fleet, "b").is_empty());
    assert!(fleet.reason(RACK, "r1").contains("previous owner a"));

    fleet.shard("a").report.open_transfers = vec![transfer("t", "b", Recalled, &["m"])];
    assert!(obtains(&mut fleet, "a").is_empty());
    assert!(obtains(&mut fleet, "b").is_empty());

    fleet.shard("a").report.open_transfers.clear();
    fleet.report("a");
    assert_eq!(obtains(&mut fleet, "b"), ["r1"]);
}

#[test]
fn a_late_confirmation_of_an_earlier_release_does_not_end_a_later_one() {
    let mut fleet = fleet(&["a", "b"]);
    fleet.commit(unassign(RACK, &["r1"], false));
    fleet.report("a");
    let late = fleet.next_report("a");
    fleet.commit(assign("a", RACK, &["r1"]));
    assert_eq!(obtains(&mut fleet, "a"), ["r1"]);
    fleet.commit(unassign(RACK, &["r1"], false));
    fleet.commit(assign("b", RACK, &["r1"]));
    fleet.change_leader();
    fleet.deliver(late);
    assert!(obtains(&mut fleet, "b").is_empty());
}

#[test]
fn force_and_removal_do_not_wait_for_a_dead_owner() {
    let Command::AssignDomains(mut forced) = assign("b", RACK, &["r1"]) else { unreachable!() };
    forced.force = true;
    for remedy in [Command::AssignDomains(forced), remove("a")] {
        let mut fleet = fleet(&["a", "b"]);
        for command in [unassign(RACK, &["r1"], false), assign("b", RACK, &["r1"]), remedy] {
            fleet.commit(command);
        }
        assert_eq!(obtains(&mut fleet, "b"), ["r1"]);
    }
}

#[test]
fn force_and_removal_still_wait_for_the_shard_that_borrowed_from_the_dead_owner() {
    for remedy in [unassign(RACK, &["r1"], true), remove("a")] {
        let mut fleet = fleet(&["a", "b", "c"]);
        fleet.shard("a").report.open_transfers = vec![transfer("t", "c", Lent, &["m"])];
        fleet.shard("c").report.open_transfers = vec![transfer("t", "a", Adopted, &["m"])];
        fleet.settle();
        fleet.commit(remedy);
        fleet.commit(assign("b", RACK, &["r1"]));
        fleet.report("c");
        assert_eq!(ids(&fleet.report("c")), ["t.abort"]);
        assert!(obtains(&mut fleet, "b").is_empty());
        assert!(fleet.reason(RACK, "r1").contains("shard c may hold machines"));

        fleet.shard("c").report.open_transfers[0].machine_ids.clear();
        fleet.report("c");
        assert_eq!(obtains(&mut fleet, "b"), ["r1"]);
    }
}

#[test]
fn an_unrestricted_shard_blocks_only_the_domains_of_its_own_provider() {
    let mut fleet = Fleet::new(&["a", "b", "c"], false);
    fleet.shard("c").report.summary.as_mut().unwrap().provider_address = "other:1".into();
    fleet.settle();
    fleet.commit(assign("a", RACK, &["r1"]));
    fleet.settle();
    assert!(fleet.holds("a").is_empty() && fleet.shards["a"].set.restricted);
    assert!(fleet.reason(RACK, "r1").contains("shard b still acts on every unbound machine"));

    fleet.commit(assign("b", RACK, &["r2"]));
    // It has stored the set, but a provider call from before is still in flight.
    fleet.shard("b").report.restricted = true;
    let report = fleet.next_report("b");
    fleet.deliver(report);
    assert!(obtains(&mut fleet, "a").is_empty());
    fleet.settle();
    assert_eq!((fleet.holds("a"), fleet.holds("b")), (vec!["r1"], vec!["r2"]));
}

#[test]
fn a_rack_is_granted_after_its_exclusion_and_stays_excluded_until_its_release() {
    let machine = [(RACK, "r1"), (ZONE, "z1")];
    let mut fleet = Fleet::of(&["a", "b"]);
    fleet.commit(assign("a", ZONE, &["z1"]));
    fleet.settle();
    fleet.commit(assign("b", RACK, &["r1"]));
    assert!(obtains(&mut fleet, "b").is_empty());
    assert!(fleet.reason(RACK, "r1").contains("shard a has a wider domain"));
    fleet.settle();
    assert_eq!(fleet.shards["a"].set.domain_keys, [RACK, ZONE]);
    assert!(fleet.acts_on("b", &machine) && !fleet.acts_on("a", &machine));

    fleet.commit(unassign(RACK, &["r1"], false));
    obtains(&mut fleet, "a");
    assert!(!fleet.acts_on("a", &machine));
    fleet.settle();
    assert!(fleet.acts_on("a", &machine) && fleet.shards["a"].set.excluded_domains.is_empty());
}

#[test]
fn moved_quota_arrives_after_the_donor_confirms_less_what_it_used_meanwhile() {
    for (used, expected) in [(2, [(4, 0), (6, 0)]), (7, [(7, 0), (3, 0)]), (12, [(10, 0), (0, 0)])] {
        let mut fleet = Fleet::of(&["a", "b"]);
        fleet.commit(set_quota(&[("a", 10), ("b", 0)]));
        fleet.settle();
        fleet.commit(move_quota("a", "b", 2));
        fleet.report("a");
        fleet.commit(move_quota("a", "b", 4));
        fleet.shard("a").used = used;
        fleet.report("a");
        assert_eq!(fleet.slices(), [(4, 0), (0, 6)], "only the first move is confirmed");
        fleet.report("a");
        assert_eq!(fleet.slices(), expected);
        fleet.settle();
        assert_eq!(fleet.shards["b"].set.quotas[0].limit, expected[1].0);
    }
}

#[test]
fn setting_a_quota_cancels_its_pending_moves() {
    let mut fleet = Fleet::of(&["a", "b"]);
    for command in
        [set_quota(&[("a", 10), ("b", 0)]), move_quota("a", "b", 4), set_quota(&[("a", 6), ("b", 1)])]
    {
        fleet.commit(command);
    }
    fleet.settle();
    assert_eq!(fleet.slices(), [(6, 0), (1, 0)]);
}
