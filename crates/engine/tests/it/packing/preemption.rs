//! Preemption by rows with units, and how node reports affect the choice of victims.

use bigfleet_engine::{Purpose, UnmetReason, Unserved};
use bigfleet_types::placement::NodeUse::{Busy, Empty, Failed, Movable};
use bigfleet_types::{MachineState, PenaltyBucket};

use super::scene::{QUIET, Scene, pods, report, row, slot, units, used};
use crate::dsl::{M, need, reclaim_after, verdict};

fn node(id: &str, cores: u32) -> M {
    slot(id, cores, 1.0).configured("b").of(&need(1000, "").build())
}

#[test]
fn victims_go_by_reported_harm_for_rows_of_both_kinds() {
    let mut costly = used(Movable, 0);
    costly.interruption = PenaltyBucket::PINNED;
    let nodes = [
        ("f-empty", used(Empty, 77)),
        ("e-lowest", used(Busy, -100)),
        ("d-movable", used(Movable, 0)),
        ("c-busy", used(Busy, 0)),
        ("b-costly", costly),
        ("a-equal", used(Busy, 10)),
        ("a-failed", used(Failed, -999)),
    ];
    for by_units in [true, false] {
        let mut scene = Scene::with(reclaim_after(600), &nodes.map(|(id, _)| node(id, 8)));
        scene.report("b", report(&nodes));
        for count in 1..=6 {
            match by_units {
                true => scene.want("a", &row(10, ""), &[pods(count, "cpu=8")]),
                false => scene.apply("a", &need(10, &format!("cpu={}", 8 * count)), None),
            };
            let mut victims: Vec<_> =
                scene.decide().into_iter().filter(|line| line.starts_with("Preempt")).collect();
            victims.sort_by(|a, b| b.cmp(a));
            let expected = nodes.iter().zip(0..count.min(5)).map(|((id, _), _)| format!("Preempt {id} b"));
            assert_eq!(victims, expected.collect::<Vec<_>>(), "{count} {by_units}");
        }
    }
}

#[test]
fn an_empty_machine_goes_to_equal_priority_unless_a_row_credits_it() {
    let mut scene = Scene::with(reclaim_after(600), &[node("m", 8)]);
    scene.report("b", report(&[("m", used(Empty, 0))]));
    for priority in [0, i32::MAX] {
        assert_eq!(scene.want("a", &row(priority, ""), &[pods(1, "cpu=1")]).decide(), ["Preempt m b"]);
        scene.want("a", &row(priority, ""), &[]);
    }
    scene.want("a", &row(0, ""), &[pods(1, "cpu=1")]);
    assert_eq!(scene.apply("b", &need(0, "cpu=8"), None).decide(), QUIET);
}

#[test]
fn a_row_that_never_preempts_takes_only_empty_machines() {
    let mut scene = Scene::with(reclaim_after(600), &[node("busy", 8), node("empty", 8)]);
    scene.report("b", report(&[("busy", used(Busy, -100)), ("empty", used(Empty, 0))]));
    let mut demand = units(&[pods(2, "cpu=8")]);
    demand.never_preempts = true;
    assert_eq!(scene.apply("a", &row(1000, ""), Some(demand)).decide(), ["Preempt empty b"]);
}

#[test]
fn nothing_is_preempted_that_holds_no_unserved_pod_or_is_superfluous() {
    let nodes = [
        ("small", used(Empty, 0)),
        ("medium", used(Busy, -1)),
        ("large", used(Busy, 0)),
        ("own", used(Busy, -9)),
    ];
    let mut scene = Scene::with(
        reclaim_after(600),
        &[node("small", 2), node("medium", 4), node("large", 16), node("own", 16).configured("a")],
    );
    let web = row(10, "");
    scene.report("b", report(&nodes)).report("a", report(&nodes));
    assert_eq!(scene.want("a", &web, &[pods(3, "cpu=4")]).decide(), ["Preempt large b"]);
    assert_eq!(scene.placed("a", &web, 0), ["large:3!"]);
    assert!(scene.last.shortfalls.is_empty());
    assert_eq!(scene.want("a", &web, &[pods(9, "cpu=4")]).decide().len(), 2);
    assert_eq!(scene.unserved("a", &web, 0), (4, Some(Unserved::OutOfCapacity)));
    assert_eq!(verdict(&scene.last, "a", &web).reason, UnmetReason::PreemptionExhausted);
    assert!(scene.last.shortfalls[0].preempted);
}

#[test]
fn a_victim_is_preempted_once_shared_by_small_rows_and_goes_to_the_preemptor() {
    let (mut scene, rows) = (Scene::new(&[node("m0", 8), node("m1", 8)]), [row(10, ""), row(9, "")]);
    scene.report("b", report(&[("m0", used(Busy, 0)), ("m1", used(Busy, 0))]));
    scene.want("a", &rows[0], &[pods(1, "cpu=4")]).want("a", &rows[1], &[pods(1, "cpu=4")]);
    assert_eq!(scene.decide(), ["Preempt m0 b"]);
    let action = scene.last.actions[0].clone();
    scene.carry_out(&action, MachineState::Draining);
    assert_eq!(scene.want("b", &row(0, ""), &[pods(8, "cpu=1")]).decide(), QUIET);
    assert_eq!([scene.placed("a", &rows[0], 0), scene.placed("a", &rows[1], 0)], [["m0:1!"], ["m0:1!"]]);
    // After a restart, the purpose of the drain is unknown.
    scene.set(scene.machines[&action.machine].clone().facts(|facts| facts.preempted_for = Purpose::Unknown));
    assert_eq!(scene.decide(), QUIET);
    scene.carry_out(&action, MachineState::Idle);
    assert_eq!(scene.decide(), ["Bootstrap m0 a"]);
}

#[test]
fn a_joining_machine_has_the_priority_of_its_highest_row() {
    let mut scene = Scene::new(&[slot("m", 8, 1.0).configured("b").of(&row(0, "").build())]);
    scene.want("b", &row(0, ""), &[pods(1, "cpu=1")]).want("a", &row(5, ""), &[pods(1, "cpu=1")]);
    assert_eq!(scene.decide(), ["Preempt m b"]);
    assert_eq!(scene.want("b", &row(9, ""), &[pods(1, "cpu=1")]).decide(), QUIET);
}
