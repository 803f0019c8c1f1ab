//! Creates that fail for a whole type, family, zone or capacity type.

use std::time::Duration;

use bigfleet_shard::io::CallError;
use bigfleet_types::{CapacityType, Machine, MachineState, Need, Operator, PenaltyBucket, Profile, keys};

use crate::core_failure_breakers::note;
use crate::core_model::{Fault, Model, Op, cluster, gpu, need_of, priced, requires};
use crate::core_world::{World, config};

/// 12 families of three sizes in three zones, with ids such as `spot-f0.s0-a-0`. Every spot machine is cheaper than
/// every other, and the sizes of a family follow each other in price.
fn catalogue() -> Vec<Machine> {
    let all = itertools::iproduct!(
        [CapacityType::Spot, CapacityType::OnDemand],
        0..12,
        0..3,
        ["a", "b", "c"],
        0..4
    );
    let slot = |(capacity, family, size, zone, number): (CapacityType, u32, u32, &str, u32)| {
        let instance_type = format!("f{family}.s{size}");
        let slot = gpu(
            &format!("{}-{instance_type}-{zone}-{number}", capacity.label().unwrap()),
            MachineState::Speculative,
        );
        let dollars =
            if capacity == CapacityType::Spot { 1.0 } else { 9.0 } + f64::from(3 * family + size) / 100.0;
        Machine {
            instance_type: instance_type.into(),
            zone: zone.into(),
            ..priced(slot, capacity, dollars, 0.0)
        }
    };
    all.map(slot).collect()
}

/// A Create takes two seconds, and fails without a reason for the ids that contain `pattern`.
fn sold_out(pattern: &str) -> World {
    sold_out_with(|id| id.contains(pattern), &Fault::Fail)
}

fn sold_out_with(is_out: impl Fn(&str) -> bool, fault: &Fault) -> World {
    let mut model = Model::with(catalogue());
    model.dwell = Some(Duration::from_secs(2));
    let out = model.machines.keys().filter(|id| is_out(id.as_str()));
    model.faults = out.map(|id| ((id.clone(), Op::Create), vec![fault.clone(); 9].into())).collect();
    World::new(config(), model)
}

fn want(world: &mut World, machines: i64, requirement: Option<(&str, &str)>) -> Need {
    let requirements = Vec::from_iter(requirement.map(|(key, value)| requires(key, Operator::In, &[value])));
    let need = need_of(
        Profile::new(requirements, Vec::new(), 0, PenaltyBucket::ZERO, PenaltyBucket::ZERO).into(),
        machines,
    );
    world.rollup("a", vec![need.clone()]);
    need
}

fn configured(world: &World) -> Vec<&str> {
    let machines = world.model.machines.values().filter(|machine| machine.state == MachineState::Configured);
    machines.map(|machine| machine.id.as_str()).collect()
}

#[test]
fn an_exhausted_spot_quota_is_found_in_a_few_failures() {
    for fault in [
        Fault::Fail,
        Fault::Refuse(CallError::Exhausted("quota".into())),
        Fault::Refuse(CallError::Rejected("no".into())),
    ] {
        let mut world = sold_out_with(|id| id.contains("spot"), &fault);
        want(&mut world, 1, None);
        world.seconds(45);
        assert_eq!(configured(&world), ["on-demand-f0.s0-a-0"]);
        assert!(world.calls(Op::Create) <= 8, "{}", world.calls(Op::Create));
    }
}

#[test]
fn a_sold_out_family_leaves_the_other_spot_machines_in_use() {
    let mut world = sold_out("-f0.");
    want(&mut world, 1, None);
    world.seconds(30);
    assert_eq!((configured(&world), world.calls(Op::Create)), (vec!["spot-f1.s0-a-0"], 4));
}

#[test]
fn a_single_sold_out_offering_excludes_no_other() {
    let mut world = sold_out("spot-f0.s0-a");
    want(&mut world, 4, None);
    world.seconds(20);
    assert!(configured(&world).iter().all(|id| id.starts_with("spot-f0.s0-b")), "{:?}", configured(&world));
    assert_eq!((configured(&world).len(), world.metric("avoided_offerings")), (4, 1.0));
}

#[test]
fn a_sold_out_zone_is_avoided_for_types_that_have_not_failed_there() {
    let mut world = sold_out("-a-");
    want(&mut world, 1, Some((keys::ZONE, "a")));
    world.seconds(25);
    let failed = world.calls(Op::Create);
    // Only the Need that is tied to the zone goes on trying, and the other zones' spot machines are not suspected.
    world.rollup("a", Vec::new());
    world.seconds(5);
    let before = world.calls(Op::Create);
    want(&mut world, 96, None);
    world.seconds(15);
    assert!(failed >= 3 && configured(&world).iter().all(|id| id.starts_with("spot")), "{failed}");
    assert_eq!((configured(&world).len(), world.calls(Op::Create) - before), (96, 96));
}

#[test]
fn spot_is_used_again_once_it_returns() {
    let mut world = sold_out("spot");
    want(&mut world, 1, None);
    world.seconds(600);
    // Nothing is probed without demand, and then a single failure is enough.
    let before = world.calls(Op::Create);
    want(&mut world, 2, None);
    world.seconds(20);
    assert_eq!((configured(&world).len(), world.calls(Op::Create) - before), (2, 2));

    world.model.faults.clear();
    world.seconds(120);
    want(&mut world, 3, None);
    world.seconds(20);
    want(&mut world, 4, None);
    world.seconds(20);
    assert_eq!(configured(&world).iter().filter(|id| id.starts_with("spot")).count(), 2);
    world.seconds(120);
    assert_eq!(world.metric("avoided_offerings"), 0.0);
}

#[test]
fn a_need_that_accepts_only_suspected_machines_still_finds_those_in_stock() {
    let mut world = sold_out_with(|id| id.contains("spot") && !id.contains("-f7."), &Fault::Fail);
    let need = want(&mut world, 1, Some((keys::CAPACITY_TYPE, "spot")));
    world.seconds(31);
    let note = note(&world, &need.key(&cluster("a")));
    assert!(note.starts_with("spot machines cannot be created: it broke"), "{note}");
    world.seconds(30);
    assert_eq!(configured(&world).len(), 1);
}

#[test]
fn three_sold_out_families_do_not_keep_the_other_spot_machines_out_of_use() {
    let mut world =
        sold_out_with(|id| ["-f0.", "-f1.", "-f2."].iter().any(|out| id.contains(out)), &Fault::Fail);
    want(&mut world, 1, None);
    world.seconds(100);
    want(&mut world, 2, None);
    world.seconds(25);
    assert!(configured(&world).iter().any(|id| id.starts_with("spot-f3.")), "{:?}", configured(&world));
}
