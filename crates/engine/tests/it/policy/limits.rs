//! Limits, surge and capacity types.

use bigfleet_types::{CapacityType, MachineState};

use super::{each_mode, gang, nodes, offers, wish};
use crate::dsl::{M, need};
use crate::packing::scene::{QUIET, Scene, pods, row, slot, slots, within};

#[test]
fn each_kind_of_limit_stops_purchases_and_is_named() {
    for (limit, named) in [
        ("machines=3", "3 machines, and it has 3 machines"),
        ("dollars=3.5", "$3.5 an hour, and it has $3 an hour"),
        ("cpu=30", "30 cpu, and it has 24 cpu"),
    ] {
        each_mode(&[offers(9, "s")], &format!("each {limit}"), |example| {
            assert_eq!(example.want("a", &wish(0, 8)).count("Provision"), 3);
            assert_eq!(example.restraint(), format!("limits this cluster to {named}"));
            example.scene.carry_out_all(MachineState::Creating);
            assert_eq!(example.scene.decide(), QUIET, "machines in flight count");
            assert_eq!(example.restraint(), format!("limits this cluster to {named}"));
        });
    }
}

#[test]
fn the_rows_of_a_cluster_share_its_limit_by_priority() {
    each_mode(&[offers(9, "s")], "each machines=3", |example| {
        assert_eq!(example.want("a", &wish(0, 2)).want("a", &wish(5, 2)).count("Provision"), 3);
        assert!(example.scene.last.restraints.keys().eq([&wish(0, 2).key("a")]));
    });
}

#[test]
fn limited_demand_takes_nothing_from_a_lower_priority() {
    each_mode(&[offers(4, "s"), nodes(4, "c")], "a machines=2", |example| {
        example.busy("c", 0).want("a", &wish(1000, 100)).want("b", &wish(0, 2));
        assert_eq!(
            example.scene.decide(),
            ["Provision s0 a", "Provision s1 a", "Provision s2 b", "Provision s3 b"]
        );
    });
}

#[test]
fn machines_that_drain_for_a_cluster_count_against_its_limit() {
    each_mode(&[nodes(4, "b")], "a machines=2", |example| {
        assert_eq!(example.busy("b", 0).want("a", &wish(10, 4)).count("Preempt"), 2);
        example.scene.carry_out_all(MachineState::Draining);
        assert_eq!(example.scene.decide(), QUIET);
    });
}

#[test]
fn a_reached_limit_is_named_even_if_the_shard_has_no_machine_to_give() {
    each_mode(&[nodes(2, "a")], "each machines=2", |example| {
        assert_eq!(example.busy("a", 0).want("a", &wish(0, 5)).scene.decide(), QUIET);
        assert_eq!(example.restraint(), "limits this cluster to 2 machines, and it has 2 machines");
    });
}

#[test]
fn lowering_a_limit_releases_nothing_and_raising_it_takes_effect_at_once() {
    each_mode(&[nodes(3, "a"), offers(9, "s")], "each machines=1", |example| {
        example.busy("a", 0).want("a", &wish(0, 9));
        assert_eq!(example.scene.decide_at(9999), QUIET);
        assert_eq!(example.restraint(), "limits this cluster to 1 machine, and it has 3 machines");
        example.scene.under("each machines=5");
        assert_eq!(example.scene.decide_on_last_usage(), ["Provision s0 a", "Provision s1 a"]);
    });
}

#[test]
fn a_policy_that_is_removed_and_set_again_sees_the_unchanged_usage() {
    let mut scene = Scene::new(&[nodes(2, "a"), offers(1, "s")].concat());
    let mut usage = scene.usage();
    for _ in 0..2 {
        scene.under("each machines=2").apply("a", &wish(0, 3), None);
        scene.engine.apply_usage(&mut usage);
        assert_eq!(scene.decide_on_last_usage(), QUIET);
        scene.engine.set_fleet_policy(None);
        assert_eq!(scene.decide_on_last_usage(), ["Provision s0 a"]);
    }
}

#[test]
fn the_fleet_limit_counts_idle_hosts_but_not_bare_metal() {
    let one = |id: &str, paid| vec![slot(id, 8, 1.0).paid(paid).state(MachineState::Idle)];
    let machines = [one("idle", CapacityType::Spot), one("metal", CapacityType::BareMetal), offers(9, "s")];
    each_mode(&machines, "fleet machines=3", |example| {
        assert_eq!(example.want("a", &wish(0, 9)).count("Bootstrap"), 2);
        assert_eq!(example.count("Provision"), 2);
        assert!(
            example.restraint().starts_with("limits this shard's on-demand and spot hosts to 3 machines")
        );
    });
}

#[test]
fn at_the_fleet_limit_priority_decides() {
    each_mode(&[nodes(2, "b"), offers(9, "s")], "fleet dollars=2", |example| {
        assert_eq!(example.busy("b", 5).want("a", &wish(5, 1)).scene.decide(), QUIET);
        assert_eq!(example.want("c", &wish(6, 1)).scene.decide(), ["Preempt b0 b"]);
    });
}

#[test]
fn a_gang_fits_whole_or_gets_nothing() {
    for policy in ["each machines=3", "fleet machines=3"] {
        each_mode(&[offers(9, "s")], policy, |example| {
            assert_eq!(example.want("a", &gang(0, 4)).scene.decide(), QUIET);
            assert!(example.restraint().contains("to 3 machines, and it has 0"));
            assert_eq!(example.want("a", &gang(0, 3)).count("Provision"), 3);
        });
    }
}

#[test]
fn a_gang_goes_to_the_domain_in_which_it_fits_its_limit() {
    let large = |id| slot(id, 16, 9.0).zone("y");
    each_mode(&[offers(4, "s"), vec![large("l0"), large("l1")]], "each machines=2", |example| {
        assert_eq!(example.want("a", &gang(0, 4)).scene.decide(), ["Provision l0 a", "Provision l1 a"]);
    });
}

#[test]
fn a_moving_gang_spends_its_limit_on_idle_machines_before_new_ones() {
    let wanted = gang(9, 4);
    let in_y = |id, cores| slot(id, cores, 1.0).zone("y");
    let mut scene = Scene::with(
        Default::default(),
        &[
            slot("z-idle", 28, 1.0).zone("z").state(MachineState::Idle),
            in_y("new", 10).price(2.0),
            in_y("old", 16).state(MachineState::Idle),
            in_y("victim", 16).configured("b").of(&wish(0, 2).build()),
        ],
    );
    scene.under("a dollars=2");
    scene.apply("b", &wish(0, 2), None).apply("a", &wanted, None);
    assert_eq!(scene.decide(), ["Preempt victim b"]);
}

#[test]
fn pods_get_fewer_and_larger_machines_if_the_cheapest_would_pass_the_limit() {
    let mut scene = Scene::new(&[slots(8, "small", 2, 0.1), slots(8, "large", 8, 1.0)].concat());
    scene.under("each machines=2").want("a", &row(0, ""), &[pods(8, "cpu=2")]);
    assert_eq!(scene.decide(), ["Provision large0 a", "Provision large1 a"]);
    assert!(scene.last.restraints.is_empty());
}

#[test]
fn a_replacement_passes_a_limit_by_one_machine_unless_that_is_forbidden() {
    let bought = |policy: &str, has_pending_pod: bool| {
        let mut scene = Scene::new(&[nodes(2, "a"), offers(4, "s")].concat());
        scene.under(policy).apply("a", &need(0, "cpu=16"), None);
        for group in ["first", "second"] {
            scene.apply("a", &row(0, group), Some(within(5.0, pods(1, "cpu=8"))));
        }
        if has_pending_pod {
            scene.want("a", &row(0, "pending"), &[pods(1, "cpu=8")]);
        }
        scene.decide().len()
    };
    for policy in ["each machines=2", "fleet machines=2"] {
        assert_eq!([bought(policy, false), bought(policy, true)], [1, 0], "{policy}");
    }
    assert_eq!(bought("each machines=2 no-surge", false), 0);
    assert_eq!(bought("each machines=1", false), 0, "it starts only within the limit");
}

#[test]
fn no_replacement_passes_a_limit_of_zero() {
    let mut scene = Scene::new(&offers(1, "s"));
    scene.under("fleet machines=0").apply("a", &row(0, ""), Some(within(5.0, pods(1, "cpu=8"))));
    assert_eq!(scene.decide(), QUIET);
}

#[test]
fn a_cluster_neither_buys_nor_preempts_other_capacity_types() {
    let spot =
        |machines: Vec<M>| machines.into_iter().map(|m| m.paid(CapacityType::Spot).price(0.1)).collect();
    let machines = [spot(offers(2, "cheap")), spot(nodes(2, "b")), offers(1, "s")];
    each_mode(&machines, "a on-demand", |example| {
        assert_eq!(example.busy("b", 0).want("a", &wish(10, 2)).scene.decide(), ["Provision s0 a"]);
        assert!(example.restraint().contains("capacity type"));
    });
}
