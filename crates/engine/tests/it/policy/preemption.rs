//! Priority ceilings, preemption rates and floors.

use std::time::Duration;

use bigfleet_types::placement::NodeUse::{Busy, Empty};
use bigfleet_types::{MachineState, PenaltyBucket};

use super::{each_mode, gang, nodes, offers, rate, wish};
use crate::dsl::{cluster, secs};
use crate::packing::scene::{QUIET, report, used};

#[test]
fn a_ceiling_caps_a_preemptor() {
    each_mode(&[nodes(2, "b"), nodes(1, "c")], "a ceiling=100", |example| {
        example.busy("b", 100).busy("c", 99).want("a", &wish(1_000_000, 3));
        assert_eq!(example.scene.decide(), ["Preempt c0 c"]);
        assert_eq!(example.scene.last.actions[0].preemptor_priority, 100);
        assert!(example.restraint().contains("at most 100"));
    });
}

#[test]
fn a_ceiling_caps_a_victim() {
    each_mode(&[nodes(1, "b")], "b ceiling=100", |example| {
        assert_eq!(example.busy("b", 1_000_000).want("a", &wish(100, 1)).scene.decide(), QUIET);
        assert_eq!(example.want("a", &wish(101, 1)).scene.decide(), ["Preempt b0 b"]);
    });
}

#[test]
fn a_ceiling_changes_the_order_between_clusters_but_not_within_one() {
    each_mode(&[offers(2, "s")], "a ceiling=100", |example| {
        example.want("a", &wish(500, 1)).want("a", &wish(900, 1)).want("b", &wish(101, 1));
        assert_eq!(example.scene.decide(), ["Provision s0 b", "Provision s1 a"]);
        assert_eq!(example.scene.last.actions[1].need_key, Some(wish(900, 1).key("a")));
    });
}

const RATE: &str = "b rate=2";

#[test]
fn a_rate_starts_at_zero_and_refills_with_time_alone() {
    each_mode(&[nodes(5, "b")], RATE, |example| {
        example.busy("b", 0).want("a", &wish(10, 3)).want("c", &wish(10, 2));
        let (scene, rate) = (&mut example.scene, rate(2));
        let mut usage = scene.usage();
        usage.start_rates(secs(0));
        scene.engine.apply_usage(&mut usage);
        for (seconds, victims) in [(0, 0), (299, 0), (300, 1), (600, 2), (9000, 2)] {
            scene.now = secs(seconds);
            assert_eq!(scene.decide_on_last_usage().len(), victims, "at {seconds}");
        }
        usage.count_preemption(&cluster("b"), rate, secs(9000));
        scene.engine.apply_usage(&mut usage);
        assert_eq!(scene.decide_on_last_usage().len(), 1);
    });
}

#[test]
fn a_rate_does_not_count_empty_machines() {
    each_mode(&[nodes(5, "b")], RATE, |example| {
        let nodes = [("b0", Busy), ("b1", Busy), ("b2", Busy), ("b3", Empty), ("b4", Empty)];
        example.scene.report("b", report(&nodes.map(|(id, node_use)| (id, used(node_use, 0)))));
        assert_eq!(example.want("a", &wish(10, 5)).count("Preempt"), 4);
        assert!(example.restraint().contains("how fast"));
    });
}

#[test]
fn a_gang_that_needs_more_than_the_rate_takes_nothing() {
    each_mode(&[nodes(5, "b")], RATE, |example| {
        assert_eq!(example.busy("b", 0).want("a", &gang(10, 3)).count("Preempt"), 0);
        assert!(example.restraint().contains("how fast"));
        assert_eq!(example.want("a", &gang(10, 2)).count("Preempt"), 2);
    });
}

#[test]
fn machines_with_pinned_pods_are_spared_on_request() {
    each_mode(&[nodes(2, "b")], "each spare-pinned", |example| {
        let mut pinned = used(Busy, 0);
        pinned.interruption = PenaltyBucket::PINNED;
        example.scene.report("b", report(&[("b0", pinned), ("b1", used(Busy, 0))]));
        assert_eq!(example.want("a", &wish(10, 2)).scene.decide(), ["Preempt b1 b"]);
        example.scene.under("");
        assert_eq!(example.count("Preempt"), 2);
    });
}

#[test]
fn preemption_stops_at_the_floor() {
    for floor in ["b floor=2", "b floor-cpu=9"] {
        each_mode(&[nodes(5, "b")], floor, |example| {
            assert_eq!(
                example.busy("b", 0).want("a", &wish(10, 2)).want("c", &wish(9, 3)).count("Preempt"),
                3
            );
            assert!(example.restraint().contains("floors"));
            example.scene.carry_out_all(MachineState::Draining);
            assert_eq!(example.scene.decide(), QUIET);
        });
    }
}

#[test]
fn a_cluster_is_served_first_only_up_to_its_floor() {
    each_mode(&[offers(5, "s")], "low floor=2", |example| {
        let lines = example.want("high", &wish(10, 9)).want("low", &wish(0, 9)).scene.decide();
        let of = |cluster| lines.iter().filter(|line| line.ends_with(cluster)).count();
        assert_eq!([of("high"), of("low")], [3, 2]);
    });
}

#[test]
fn a_cluster_below_its_floor_preempts_a_higher_priority_and_keeps_the_machines() {
    each_mode(&[nodes(4, "high")], "low floor=2", |example| {
        example.busy("high", 1000).want("high", &wish(1000, 9)).want("low", &wish(0, 9));
        assert_eq!(example.count("Preempt"), 2);
        let (preemptions, scene) = (example.scene.last.actions.clone(), &mut example.scene);
        assert_eq!(preemptions[0].grace, Duration::from_mins(10));
        scene.carry_out_all(MachineState::Draining);
        assert_eq!(scene.decide(), QUIET);
        preemptions.iter().for_each(|action| scene.carry_out(action, MachineState::Idle));
        assert_eq!(scene.decide(), ["Bootstrap high0 low", "Bootstrap high1 low"]);
        scene.carry_out_all(MachineState::Configured);
        assert_eq!(scene.decide(), QUIET);
    });
}

/// If the higher priority counted on that machine, the floor would preempt another one without need.
#[test]
fn a_floor_comes_first_for_a_machine_that_is_being_created_for_an_unknown_need() {
    let machines = [vec![offers(1, "c")[0].clone().creating()], nodes(1, "high")];
    each_mode(&machines, "low floor=1", |example| {
        example.busy("high", 10).want("high", &wish(10, 9)).want("low", &wish(0, 9));
        assert_eq!(example.scene.decide(), QUIET);
    });
}

#[test]
fn a_floor_respects_the_floors_and_rates_of_others() {
    for policy in ["low floor=3; high floor=3", "low floor=3; high rate=1"] {
        each_mode(&[nodes(4, "high")], policy, |example| {
            assert_eq!(example.busy("high", 1000).want("low", &wish(0, 9)).count("Preempt"), 1);
        });
    }
}

#[test]
fn a_floor_buys_nothing_without_demand() {
    each_mode(&[offers(5, "s")], "each floor=3", |example| {
        assert_eq!(example.want("a", &wish(0, 1)).count("Provision"), 1);
    });
}
