//! A used disk does not reach a cluster outside its last one's trust group.

use std::time::Duration;

use bigfleet_decide::policy::PolicyFile;
use bigfleet_shard::io::CallError;
use bigfleet_types::{CapacityType, Machine, MachineState};

use crate::core_model::{Fault, Model, Op, bound, cluster, gpu, id, need, priced};
use crate::core_world::{World, config};

fn of_bank(name: &str, kind: CapacityType) -> Machine {
    priced(bound(name, MachineState::Configured, "bank", &need(0, 1)), kind, 1.0, 0.0)
}

/// `bank` needs all of its machines, and each transition takes 20 s.
fn world(machines: Vec<Machine>) -> World {
    let held = machines.iter().filter(|machine| machine.cluster.is_some()).count();
    let mut model = Model::with(machines);
    (model.keeps_disks, model.dwell) = (true, Some(Duration::from_secs(20)));
    let mut world = World::new(config(), model);
    world.rollup("bank", vec![need(0, i64::try_from(held).unwrap())]);
    world
}

fn free_all(world: &mut World) {
    world.rollup("bank", vec![need(0, 0)]);
    world.seconds(200);
    assert_eq!(world.count(MachineState::Configured), 0);
    world.model.calls.clear();
}

fn calls(world: &World, name: &str) -> Vec<Op> {
    world.model.calls.iter().filter(|(machine, _)| *machine == id(name)).map(|(_, op)| *op).collect()
}

fn set_policy(world: &mut World, rules: &str) {
    let file =
        PolicyFile::parse("policy", format!("format: bigfleet.policy/v1\n{rules}").as_bytes()).unwrap();
    world.core.set_fleet_policy(world.now, Some(file.for_saved_fleet(None).unwrap()));
}

#[test]
fn a_victim_is_deleted_and_created_again_while_nobody_else_is_preempted() {
    let mut world = world(["m0", "m1"].map(|name| of_bank(name, CapacityType::OnDemand)).to_vec());
    world.rollup("sandbox", vec![need(1000, 1)]);
    world.seconds(200);
    assert_eq!(calls(&world, "m0"), [Op::Drain, Op::Delete, Op::Create, Op::Configure]);
    assert_eq!(calls(&world, "m1"), []);
    assert_eq!(world.core.machine(&id("m0")).unwrap().cluster, Some(cluster("sandbox")));
}

#[test]
fn a_free_slot_is_bought_without_waiting_for_the_deletions() {
    let slot = priced(gpu("slot", MachineState::Speculative), CapacityType::OnDemand, 1.0, 0.0);
    let mut world = world(
        ["m0", "m1", "m2"]
            .map(|name| of_bank(name, CapacityType::OnDemand))
            .into_iter()
            .chain([slot])
            .collect(),
    );
    free_all(&mut world);
    world.rollup("sandbox", vec![need(0, 1)]);
    world.run(Duration::from_millis(150));
    assert_eq!(calls(&world, "slot"), [Op::Create]);
    world.seconds(100);
    assert_eq!(["m0", "m1", "m2"].map(|name| calls(&world, name)), [[Op::Delete]; 3]);
}

#[test]
fn nothing_is_preempted_for_a_replacement_that_is_out_of_stock() {
    let slot = priced(gpu("slot", MachineState::Speculative), CapacityType::OnDemand, 1.0, 0.0);
    let mut world = world(vec![of_bank("m0", CapacityType::OnDemand), slot]);
    world.model.always.insert(Op::Create, Fault::Refuse(CallError::Exhausted("sold out".to_owned())));
    world.rollup("sandbox", vec![need(1000, 1)]);
    world.seconds(900);
    assert_eq!(calls(&world, "m0"), []);
}

#[test]
fn a_host_that_turns_out_not_to_be_deletable_stays_with_its_cluster() {
    let mut world = world(vec![of_bank("m0", CapacityType::OnDemand)]);
    free_all(&mut world);
    world.model.always.insert(Op::Delete, Fault::Refuse(CallError::Unimplemented));
    world.rollup("sandbox", vec![need(1000, 1)]);
    world.seconds(100);
    assert_eq!(calls(&world, "m0"), [Op::Delete]);
    world.rollup("bank", vec![need(0, 1)]);
    world.seconds(100);
    assert_eq!(world.core.machine(&id("m0")).unwrap().cluster, Some(cluster("bank")));
}

#[test]
fn a_rack_goes_only_to_the_trust_group_of_its_last_cluster() {
    for kind in [CapacityType::BareMetal, CapacityType::Reserved] {
        let mut world = world(vec![of_bank("m0", kind)]);
        set_policy(&mut world, "clusters: {bank: {trustGroup: prod}, shop: {trustGroup: prod}}");
        free_all(&mut world);
        world.rollup("sandbox", vec![need(1000, 1)]);
        world.seconds(100);
        assert_eq!(calls(&world, "m0"), []);
        world.rollup("shop", vec![need(0, 1)]);
        world.seconds(100);
        assert_eq!(calls(&world, "m0"), [Op::Configure]);
        assert_eq!(world.core.machine(&id("m0")).unwrap().cluster, Some(cluster("shop")));
    }
}

#[test]
fn a_new_process_knows_a_used_host_from_the_provider_or_from_what_was_saved() {
    for is_recorded in [true, false] {
        let mut world = world(vec![of_bank("m0", CapacityType::BareMetal), gpu("new", MachineState::Idle)]);
        free_all(&mut world);
        let saved = world.core.used_hosts();
        assert_eq!(saved, [(id("m0"), cluster("bank"))].into());
        let mut world = world.restart(config());
        match is_recorded {
            true => world.model.machines.get_mut(&id("m0")).unwrap().last_cluster = Some(cluster("bank")),
            false => world.core.restore_used_hosts(saved),
        }
        world.rollup("sandbox", vec![need(1000, 2)]);
        world.seconds(200);
        assert_eq!((calls(&world, "m0"), calls(&world, "new")), (vec![], vec![Op::Configure]));
    }
}
