//! Spot offerings whose hosts are interrupted.

use bigfleet_types::{CapacityType, Machine, MachineState, PenaltyBucket, Probability};

use crate::core_model::{Model, gpu, id, need_of, priced, profile};
use crate::core_world::{World, config};

/// Slots `a0`, `a1`, ... of one spot offering in the zone `a`.
fn slots(zone: &str, dollars: f64, chance: f64) -> impl Iterator<Item = Machine> {
    (0..10).map(move |number| {
        let slot = gpu(&format!("{zone}{number}"), MachineState::Speculative);
        Machine { zone: zone.into(), ..priced(slot, CapacityType::Spot, dollars, chance) }
    })
}

fn want(world: &mut World, machines: i64) {
    world.rollup("c", vec![need_of(profile(0, 1, PenaltyBucket::ZERO), machines)]);
    world.seconds(15);
}

/// The cluster has the first `machines` of the cheaper of two offerings.
fn running(machines: i64) -> World {
    let mut world = World::new(config(), Model::with(slots("a", 1.0, 0.05).chain(slots("b", 2.0, 0.05))));
    want(&mut world, machines);
    assert_eq!(world.state("a0"), MachineState::Configured);
    world
}

fn announce(world: &mut World, name: &str) {
    world.model.machines.get_mut(&id(name)).unwrap().interruption_probability =
        Probability::new(1.0).unwrap();
    world.seconds(10);
}

/// Waits until nothing is avoided, and returns the minutes that this took.
fn pause(world: &mut World) -> u64 {
    let mut minutes = 0;
    while world.metric("avoided_offerings") > 0.0 && minutes < 100 {
        world.seconds(60);
        minutes += 1;
    }
    minutes
}

#[test]
fn an_interrupted_offering_is_not_bought_for_three_minutes() {
    let mut world = running(1);
    announce(&mut world, "a0");
    want(&mut world, 2);
    assert_eq!(
        ["a1", "b0"].map(|name| world.state(name)),
        [MachineState::Speculative, MachineState::Configured]
    );
    assert_eq!(pause(&mut world), 3);
    want(&mut world, 3);
    assert_eq!(world.state("a1"), MachineState::Configured);
}

#[test]
fn a_host_that_is_lost_without_a_notice_is_replaced_from_another_offering() {
    let mut world = running(1);
    world.model.arrive(&id("a0"), MachineState::Failed);
    world.seconds(30);
    assert_eq!(
        ["a1", "b0"].map(|name| world.state(name)),
        [MachineState::Speculative, MachineState::Configured]
    );
}

#[test]
fn an_interruption_holds_for_every_node_class_of_the_offering() {
    let in_class = |mut slot: Machine| {
        slot.launch.node_class = Some(format!("class-{}", slot.id).into());
        slot
    };
    let mut world =
        World::new(config(), Model::with(slots("a", 1.0, 0.05).chain(slots("b", 2.0, 0.05)).map(in_class)));
    want(&mut world, 1);
    announce(&mut world, "a0");
    want(&mut world, 2);
    assert_eq!(world.state("b0"), MachineState::Configured);
}

#[test]
fn the_only_offering_that_serves_a_need_is_bought_at_once() {
    let mut world = World::new(config(), Model::with(slots("a", 1.0, 0.05)));
    want(&mut world, 1);
    announce(&mut world, "a0");
    want(&mut world, 2);
    assert_eq!((world.state("a1"), world.metric("avoided_offerings")), (MachineState::Configured, 1.0));
}

#[test]
fn one_wave_counts_once_and_a_host_is_not_counted_again_when_it_ends() {
    let mut world = running(3);
    for name in ["a0", "a1", "a2"] {
        announce(&mut world, name);
    }
    world.seconds(120);
    world.model.arrive(&id("a0"), MachineState::Failed);
    assert_eq!(pause(&mut world), 1);
}

#[test]
fn the_pause_doubles_up_to_a_limit_and_shrinks_without_interruptions() {
    let mut world = running(8);
    let mut pause_after = |quiet_minutes: u64, name| {
        world.seconds(60 * quiet_minutes);
        announce(&mut world, name);
        pause(&mut world)
    };
    assert_eq!(["a0", "a1", "a2", "a3", "a4", "a5"].map(|name| pause_after(0, name)), [3, 6, 12, 24, 48, 48]);
    assert_eq!([pause_after(90, "a6"), pause_after(90, "a7")], [12, 3]);
}

#[test]
fn a_restarted_shard_avoids_the_offering_of_a_host_that_has_a_notice() {
    let mut world = running(1);
    announce(&mut world, "a0");
    let mut world = world.restart(config());
    want(&mut world, 2);
    assert_eq!(
        ["a1", "b0"].map(|name| world.state(name)),
        [MachineState::Speculative, MachineState::Configured]
    );
}

#[test]
fn a_high_probability_of_a_whole_offering_is_no_interruption() {
    let mut world = World::new(config(), Model::with(slots("a", 1.0, 0.95)));
    want(&mut world, 1);
    assert_eq!((world.state("a0"), world.metric("avoided_offerings")), (MachineState::Configured, 0.0));
    let mut world = world.restart(config());
    want(&mut world, 1);
    assert_eq!(world.metric("avoided_offerings"), 0.0);
}
