//! Creates and joins that fail repeatedly.

use std::time::Duration;

use bigfleet_shard::io::CallError;
use bigfleet_types::{
    CapacityType, Machine, MachineState, Need, NeedKey, Operator, PenaltyBucket, Profile, keys,
};

use crate::core_model::{Fault, Model, Op, bound, cluster, gpu, id, need, need_of, priced, requires};
use crate::core_world::{World, config};

fn slots(prefix: &str, zone: &str, dollars: f64, n: usize) -> Vec<Machine> {
    let slot = |i| {
        let machine = gpu(&format!("{prefix}{i:03}"), MachineState::Speculative);
        Machine { zone: zone.into(), ..priced(machine, CapacityType::OnDemand, dollars, 0.0) }
    };
    (0..n).map(slot).collect()
}

fn world(machines: Vec<Machine>) -> World {
    let mut model = Model::with(machines);
    model.dwell = Some(Duration::from_millis(200));
    World::new(config(), model)
}

fn failing_joins(n: usize) -> World {
    let mut world = world(slots("s", "a", 1.0, n));
    world.model.always.insert(Op::Configure, Fault::Fail);
    world
}

pub(crate) fn note(world: &World, key: &NeedKey) -> String {
    let notes = &world.published.as_ref().unwrap().notes;
    notes.get(key).map(|note| note.cause.to_string()).unwrap_or_default()
}

fn in_zone(zone: &str, priority: i32) -> Need {
    let zero = PenaltyBucket::ZERO;
    let requirement = requires(keys::ZONE, Operator::In, &[zone]);
    need_of(Profile::new(vec![requirement], Vec::new(), priority, zero, zero).into(), 1)
}

#[test]
fn failing_joins_cost_at_most_five_hosts_in_a_minute_and_ten_in_all() {
    let mut world = failing_joins(40);
    world.rollup("a", vec![need(1000, 1)]);
    world.seconds(60);
    assert_eq!(world.calls(Op::Create), 4);
    let key = need(1000, 1).key(&cluster("a"));
    assert!(note(&world, &key).contains("it broke"), "{}", note(&world, &key));
    assert_eq!(world.core.shortfalls().count(), 1);
    let failed =
        world.audit.iter().filter(|record| record.outcome == "failed" && record.detail == "it broke");
    assert_eq!(failed.count(), 4);

    world.seconds(2 * 3600);
    assert_eq!((world.calls(Op::Create), world.metric("failed_hosts")), (10, 10.0));
    assert!(note(&world, &key).contains("--max-failed-hosts"), "{}", note(&world, &key));

    // The cause is fixed and one Failed machine is cleaned up.
    world.model.always.clear();
    world.model.arrive(&id("s000"), MachineState::Speculative);
    world.seconds(30);
    assert_eq!((world.count(MachineState::Configured), note(&world, &key)), (1, String::new()));
}

#[test]
fn joins_resume_by_themselves_after_a_burst_of_failures_above_the_cap() {
    let mut world = failing_joins(80);
    world.rollup("a", vec![need(1000, 30)]);
    world.seconds(20);
    assert!(
        world.count(MachineState::Failed) > 20 && world.calls(Op::Create) <= 32,
        "{:?}",
        world.outcomes()
    );
    world.model.always.clear();
    world.seconds(30);
    assert_eq!((world.count(MachineState::Configured), world.count(MachineState::Idle)), (30, 0));
    assert_eq!(world.metric("failure_breakers_open{operation=\"join\"}"), 0.0);
}

#[test]
fn rejected_configures_do_not_buy_a_host_each() {
    let mut world = world(slots("s", "a", 1.0, 40));
    world.model.always.insert(Op::Configure, Fault::Refuse(CallError::Rejected("bad blob".into())));
    world.rollup("a", vec![need(1000, 1)]);
    world.seconds(300);
    assert!(world.calls(Op::Create) <= 3, "{}", world.calls(Op::Create));
    assert!(note(&world, &need(1000, 1).key(&cluster("a"))).contains("bad blob"));
}

#[test]
fn one_broken_offering_stops_neither_other_offerings_nor_other_clusters() {
    let mut world = world([slots("bad", "a", 1.0, 20), slots("good", "b", 1.0, 5)].concat());
    (0..20).for_each(|i| world.model.fault(&format!("bad{i:03}"), Op::Configure, Fault::Fail));
    world.rollup("a", vec![in_zone("a", 2000)]);
    world.seconds(5);
    assert_eq!(world.count(MachineState::Failed), 3);
    world.rollup("b", vec![in_zone("b", 1)]);
    world.seconds(2);
    assert_eq!(world.count(MachineState::Configured), 1);
    world.rollup("a", vec![in_zone("a", 2000), in_zone("b", 1)]);
    world.seconds(15);
    assert_eq!((world.count(MachineState::Configured), world.count(MachineState::Failed)), (2, 3));
}

#[test]
fn a_cluster_whose_joins_fail_does_not_preempt_one_machine_after_another() {
    let low = need(10, 20);
    let mut world =
        world((0..20).map(|i| bound(&format!("m{i:02}"), MachineState::Configured, "low", &low)).collect());
    world.model.always.insert(Op::Configure, Fault::Fail);
    world.rollup("low", vec![low]);
    world.rollup("high", vec![need(1_000_000, 1)]);
    world.seconds(60);
    assert_eq!(world.calls(Op::Drain), 4);
}

#[test]
fn an_asynchronous_stock_out_falls_back_at_once_and_is_probed() {
    let mut world = world([slots("cheap", "a", 1.0, 30), slots("other", "b", 2.0, 30)].concat());
    (0..2).for_each(|i| world.model.fault(&format!("cheap{i:03}"), Op::Create, Fault::Fail));
    let mut grow = |machines, wait| {
        world.rollup("a", vec![need(1000, machines)]);
        world.seconds(wait);
        let cheap = |m: &&Machine| m.state == MachineState::Configured && &*m.zone == "a";
        (
            world.count(MachineState::Failed),
            world.count(MachineState::Configured),
            world.core.machines().filter(cheap).count(),
        )
    };
    assert_eq!(grow(1, 70), (1, 1, 0));
    assert_eq!(grow(2, 70), (2, 2, 0), "the offering is tried again after a minute");
    assert_eq!(grow(7, 70), (2, 7, 0), "the second pause is two minutes");
    assert_eq!(grow(8, 5), (2, 8, 1));
    assert_eq!(grow(12, 5), (2, 12, 5));
}

#[test]
fn demand_without_another_offering_is_told_of_the_failing_one() {
    for (fault, expected) in [
        (Fault::Fail, "creates of on-demand a3-highgpu-8g in a failed"),
        (Fault::Refuse(CallError::Rejected("no such image".into())), "no such image"),
        (Fault::Refuse(CallError::Exhausted("none".into())), "on-demand a3-highgpu-8g in a is out of stock"),
    ] {
        let mut world = world(slots("s", "a", 1.0, 30));
        world.model.always.insert(Op::Create, fault);
        world.rollup("a", vec![need(1000, 1)]);
        world.seconds(20);
        assert!(world.calls(Op::Create) <= 3);
        let note = note(&world, &need(1000, 1).key(&cluster("a")));
        assert!(note.contains(expected), "{note}");
    }
}
