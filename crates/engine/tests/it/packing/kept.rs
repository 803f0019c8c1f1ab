//! Decisions that continue the packings of the one before.

use std::collections::BTreeMap;

use bigfleet_real_data::{Source, offerings, shapes};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{MachineState, keys};

use super::real::{fleet, units};
use super::scene::{QUIET, Scene, pods, report, row, slot, slots, used};

fn next(scene: &mut Scene) -> Vec<String> {
    scene.engine.keep_packings();
    scene.decide()
}

#[test]
fn nothing_more_is_bought_while_machines_join_one_by_one_with_their_pods() {
    let mut all = offerings();
    all.retain(|one| {
        one.of.instance_type.starts_with(['c', 'm', 'r']) && one.of.instance_type.contains("6a.")
    });
    let (mut scene, web, mut waiting) =
        (Scene::new(&fleet(&all, 20)), row(0, ""), units(&shapes(Source::Cpu, 200, 1)));
    scene.want("a", &web, &waiting).decide();
    scene.carry_out_all(MachineState::Configured);
    let (planned, mut joined) = (scene.last.packings[0].clone(), Vec::new());
    let machines = scene.claimed();
    assert!(machines.len() > 10);
    for machine in &machines {
        for (unit, planned) in waiting.iter_mut().zip(&planned.units) {
            unit.count -= planned
                .machines
                .iter()
                .filter(|on| on.machine.as_str() == machine)
                .map(|on| on.pods)
                .sum::<u64>();
        }
        joined.push((machine.as_str(), used(NodeUse::Busy, 0)));
        let listed = Vec::from_iter(waiting.iter().filter(|unit| unit.count > 0).cloned());
        assert_eq!(
            next(scene.report("a", report(&joined)).want("a", &web, &listed)),
            QUIET,
            "after {machine}"
        );
        let before =
            BTreeMap::from_iter(planned.units.iter().map(|unit| (unit.unit.resources.to_string(), unit)));
        for unit in scene.last.packings.iter().flat_map(|packing| &packing.units) {
            let earlier = &before[&unit.unit.resources.to_string()].machines;
            assert!(unit.machines.iter().all(|on| earlier.contains(on)), "pods moved after {machine}");
        }
    }
}

#[test]
fn pods_are_packed_again_when_a_node_took_other_pods_than_planned() {
    let (mut scene, web) = (Scene::new(&slots(5, "m", 8, 1.0)), row(0, ""));
    scene.want("a", &web, &[pods(3, "cpu=5"), pods(3, "cpu=3")]).decide();
    scene.carry_out_all(MachineState::Configured);
    scene.report("a", report(&[("m0", used(NodeUse::Busy, 0))]));
    assert_eq!(next(scene.want("a", &web, &[pods(1, "cpu=5"), pods(1, "cpu=3"), pods(1, "cpu=8")])), QUIET);
    assert_eq!(scene.unserved("a", &web, 2), (0, None));
}

#[test]
fn only_a_higher_priority_takes_a_machine_between_its_create_and_its_configure() {
    for (priority, actions) in
        [(0, ["Provision small a", "Bootstrap large b"]), (1, ["Bootstrap large a", "Provision spare b"])]
    {
        let mut scene = Scene::new(&[slot("small", 2, 0.1), slot("large", 64, 3.0), slot("spare", 64, 3.0)]);
        scene.want("b", &row(0, ""), &[pods(1, "cpu=60")]).decide();
        scene.carry_out_all(MachineState::Idle);
        let (mut decided, mut actions) =
            (next(scene.want("a", &row(priority, ""), &[pods(1, "cpu=1")])), actions);
        decided.sort();
        actions.sort_unstable();
        assert_eq!(decided, actions);
    }
}

#[test]
fn an_idle_machine_whose_pods_are_gone_is_free_at_once() {
    let mut scene = Scene::new(&[slot("small", 2, 0.1), slot("large", 64, 3.0)]);
    scene.want("b", &row(0, ""), &[pods(1, "cpu=60")]).decide();
    scene.carry_out_all(MachineState::Idle);
    scene.want("b", &row(0, ""), &[]).want("a", &row(0, ""), &[pods(1, "cpu=1")]);
    assert_eq!(next(&mut scene), ["Bootstrap large a"]);
}

#[test]
fn avoided_slots_are_taken_last_and_the_least_avoided_first() {
    let avoided = |id, price, level| slot(id, 8, price).label(keys::AVOIDED, level);
    let mut scene =
        Scene::new(&[avoided("twice", 0.1, "2"), avoided("once", 0.5, "1"), slot("costly", 8, 9.0)]);
    for (count, claimed) in (1..).zip([&["costly"][..], &["costly", "once"], &["costly", "once", "twice"]]) {
        scene.want("a", &row(0, ""), &[pods(count, "cpu=8")]).decide();
        assert_eq!(scene.claimed(), claimed);
    }
}
