//! A provider that hangs, restarts, loses machines or changes its prices.

use std::time::Duration;

use bigfleet_types::MachineState::{Configured, Configuring, Creating, Failed, Idle, Speculative};
use bigfleet_types::{CapacityType, Machine};

use crate::core_model::{Fault, Model, Op, ambiguous, bound, gpu, id, need, priced};
use crate::core_world::{Lists, World, config};

fn slots(count: usize) -> impl Iterator<Item = Machine> {
    (0..count).map(|n| priced(gpu(&format!("s{n:02}"), Speculative), CapacityType::OnDemand, 1.0, 0.0))
}

/// For `seconds`, every read fails and every lifecycle call runs into its deadline of 30 s.
fn hang(world: &mut World, seconds: u64) {
    (world.lists, world.gets_fail) = (Lists::Fail, true);
    for op in [Op::Create, Op::Configure, Op::Drain, Op::Delete] {
        world.model.always.insert(op, Fault::Refuse(ambiguous(true)));
    }
    for _ in 0..seconds / 30 {
        world.hold = true;
        world.seconds(30);
        world.fail_held(&ambiguous(true));
    }
}

fn recover(world: &mut World) {
    (world.lists, world.gets_fail) = (Lists::Truth, false);
    world.model.always.clear();
    world.model.calls.clear();
}

#[test]
fn a_provider_that_hangs_on_every_call_fails_no_machine_and_is_used_again_after_one_probe() {
    let serving = need(10, 2);
    let machines = ["b0", "b1"].map(|name| bound(name, Configured, "b", &serving));
    let idle = (0..10).map(|n| gpu(&format!("m{n}"), Idle));
    let mut world = World::new(config(), Model::with(idle.chain(machines)));
    world.rollup("b", vec![serving]);
    world.hold = true;
    world.rollup("a", vec![need(10, 6)]);
    hang(&mut world, 300);
    assert_eq!(world.metric("provider_circuit_open"), 1.0);

    // Other clusters are still heard, and what they lack is shown.
    world.frames.clear();
    world.rollup("b", vec![need(10, 4)]);
    assert_eq!(world.acks(), [("rollup".to_owned(), String::new())]);
    hang(&mut world, 300);
    assert!(world.metric("shortfalls") >= 1.0);
    assert!(world.metric("inventory_age_seconds") >= 590.0);
    assert_eq!((world.count(Failed), world.count(Configured)), (0, 2));

    recover(&mut world);
    // Probes are at most 60 s apart, and polls of a machine 10 s.
    world.seconds(70);
    assert_eq!((world.count(Configured), world.count(Idle)), (10, 2));
    assert_eq!(world.calls(Op::Configure), 8);
    assert_eq!((world.metric("provider_circuit_open"), world.metric("shortfalls")), (0.0, 0.0));
}

#[test]
fn each_lost_machine_is_bought_once_however_long_a_create_takes() {
    for create_seconds in [1, 60, 300] {
        let wanted = need(10, 12);
        let serving = (0..12).map(|n| bound(&format!("m{n}"), Configured, "a", &wanted));
        let mut model = Model::with(serving.chain(slots(30)));
        model.dwell = Some(Duration::from_secs(2));
        model.create_dwell = Some(Duration::from_secs(create_seconds));
        let mut world = World::new(config(), model);
        for n in 0..8 {
            world.rollup("a", vec![wanted.clone()]);
            // Some hosts fail and some vanish, while earlier replacements are still being created.
            let lost = id(&format!("m{n}"));
            match n % 2 {
                0 => world.model.arrive(&lost, Failed),
                _ => drop(world.model.machines.remove(&lost)),
            }
            world.seconds(20);
        }
        world.seconds(400);
        let calls = [Op::Create, Op::Configure, Op::Drain].map(|op| world.calls(op));
        assert_eq!((calls, world.count(Configured)), ([8, 8, 0], 12), "Create takes {create_seconds} s");
    }
}

#[test]
fn work_that_a_provider_restart_failed_is_replaced_on_other_slots() {
    let mut model = Model::with(slots(6).chain([gpu("metal", Idle)]));
    model.dwell = Some(Duration::from_secs(120));
    let mut world = World::new(config(), model);
    world.rollup("a", vec![need(10, 3)]);
    world.seconds(5);
    let interrupted = ["metal", "s00", "s01"];
    assert_eq!(interrupted.map(|name| world.state(name)), [Configuring, Creating, Creating]);

    hang(&mut world, 30);
    interrupted.iter().for_each(|name| world.model.arrive(&id(name), Failed));
    recover(&mut world);
    world.seconds(600);
    assert_eq!(interrupted.map(|name| world.state(name)), [Failed; 3]);
    assert!(interrupted.iter().all(|name| world.update_states(name).last() == Some(&8)));
    assert_eq!(
        ["s02", "s03", "s04", "s05"].map(|name| world.state(name)),
        [Configured, Configured, Configured, Speculative]
    );
    assert_eq!((world.calls(Op::Create), world.calls(Op::Configure)), (3, 3));
}

#[test]
fn the_next_purchase_uses_a_price_or_probability_that_changed_without_the_state() {
    let spot =
        |name, dollars, probability| priced(gpu(name, Speculative), CapacityType::Spot, dollars, probability);
    // The Need's interruption penalty is $8,192, so a probability of 0.01 costs more than the other slot.
    for (dollars, probability, bought) in [(1.0, 0.0, "first"), (3.0, 0.0, "second"), (1.0, 0.01, "second")] {
        let mut world =
            World::new(config(), Model::with([spot("first", 1.0, 0.0), spot("second", 2.0, 0.0)]));
        world.seconds(1);
        world.model.machines.insert(id("first"), spot("first", dollars, probability));
        world.seconds(10);
        world.rollup("a", vec![need(10, 1)]);
        world.seconds(5);
        assert_eq!(world.model.calls, [(id(bought), Op::Create), (id(bought), Op::Configure)]);
    }
}
