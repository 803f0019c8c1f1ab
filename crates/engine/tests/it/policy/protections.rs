//! Protected nodes, and hosts with another cluster's disk.

use bigfleet_types::placement::NodeUse::Busy;
use bigfleet_types::{MachineId, MachineState, PenaltyBucket, Protection, keys};

use super::{Example, each_mode, gang, nodes, offers, wish};
use crate::dsl::M;
use crate::packing::scene::{QUIET, report, used};

/// Reports pods of priority 0 on the machines of cluster `b`.
fn protect(example: &mut Example, protections: &[(&str, &[Protection])]) {
    let entry = |(id, kinds): &(_, &[Protection])| {
        let mut usage = used(Busy, 0);
        usage.protections = kinds.iter().copied().collect();
        (*id, usage)
    };
    example.scene.report("b", report(&Vec::from_iter(protections.iter().map(entry))));
}

fn labelled(machines: Vec<M>, key: &str, value: &str) -> Vec<M> {
    machines.into_iter().map(|machine| machine.label(key, value)).collect()
}

#[test]
fn a_protected_node_is_no_victim_and_the_weakest_protection_is_named() {
    each_mode(&[nodes(3, "b")], "", |example| {
        example.scene.engine.set_fleet_policy(None);
        protect(example, &[("b0", &[Protection::Volumes]), ("b1", &[Protection::Jobs]), ("b2", &[])]);
        assert_eq!(example.want("a", &wish(i32::MAX, 3)).scene.decide(), ["Preempt b2 b"]);
        assert!(example.restraint().contains("`preemption: {ignore: [jobs]}`"), "{}", example.restraint());
    });
}

#[test]
fn a_protection_is_not_named_to_a_priority_that_could_not_preempt_anyway() {
    each_mode(&[nodes(1, "b")], "", |example| {
        protect(example, &[("b0", &[Protection::Jobs])]);
        assert_eq!(example.want("a", &wish(0, 1)).scene.decide(), QUIET);
        assert!(example.scene.last.restraints.is_empty());
    });
}

#[test]
fn a_node_is_a_victim_only_if_its_own_cluster_ignores_all_of_its_protections() {
    for (policy, victims) in [("b ignore=jobs", 1), ("b ignore=jobs ignore=budgets", 2), ("a ignore=jobs", 0)]
    {
        each_mode(&[nodes(2, "b")], policy, |example| {
            protect(
                example,
                &[("b0", &[Protection::Jobs, Protection::Budgets]), ("b1", &[Protection::Jobs])],
            );
            assert_eq!(example.want("a", &wish(10, 2)).count("Preempt"), victims, "{policy}");
        });
    }
}

#[test]
fn neither_a_gang_nor_a_floor_nor_another_shard_takes_a_protected_node() {
    for (policy, row, victims) in [("", gang(10, 2), 0), ("a floor=2", wish(0, 2), 1)] {
        each_mode(&[nodes(2, "b")], policy, |example| {
            protect(example, &[("b0", &[Protection::Budgets]), ("b1", &[])]);
            assert_eq!(example.want("a", &row).count("Preempt"), victims, "{policy}");
            let (engine, ids) = (&example.scene.engine, ["b0", "b1"].map(MachineId::trusted));
            assert_eq!(
                ids.each_ref().map(|id| engine.victim_rank(id, (10, PenaltyBucket::PINNED)).is_some()),
                [false, true]
            );
            assert_eq!(
                ids.each_ref().map(|id| engine.victim_rank_by_priority(id, 10).is_some()),
                [false, true]
            );
        });
    }
}

#[test]
fn a_host_that_keeps_its_disk_is_preempted_only_within_a_trust_group() {
    for (policy, victims) in [
        ("", 0),
        ("a trust=x", 0),
        ("a trust=x; b trust=y", 0),
        ("a trust=x; b trust=x", 1),
        ("each trust=x", 1),
    ] {
        each_mode(&[labelled(nodes(1, "b"), keys::KEEPS_DISK, "true")], policy, |example| {
            assert_eq!(example.busy("b", 0).want("a", &wish(10, 1)).count("Preempt"), victims, "{policy}");
            assert!(victims == 1 || example.restraint().contains("`trustGroup`"));
        });
    }
}

#[test]
fn a_used_idle_host_goes_to_its_own_cluster_while_another_buys() {
    let idle = offers(1, "i").into_iter().map(|machine| machine.state(MachineState::Idle)).collect();
    let fleet = [labelled(idle, keys::USED_BY, "b"), offers(1, "s")];
    for row in [wish(10, 1), gang(10, 1)] {
        each_mode(&fleet, "", |example| {
            example.scene.engine.set_fleet_policy(None);
            assert_eq!(example.want("a", &row).scene.decide(), ["Provision s0 a"]);
            let mut actions = example.want("b", &wish(0, 1)).scene.decide();
            actions.sort();
            assert_eq!(actions, ["Bootstrap i0 b", "Provision s0 a"]);
        });
    }
}
