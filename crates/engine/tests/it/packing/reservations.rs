//! Atomic groups, headroom and attach limits.

use bigfleet_engine::Unserved;
use bigfleet_types::placement::{NodeUse, TypeAllocatable, UnitDemand};
use bigfleet_types::{MachineState, Operator, keys};

use super::scene::{QUIET, Scene, pods, report, row, slot, slots, units, used, within};
use crate::dsl::{need, reclaim_after};

fn atomic(count: u64) -> Option<UnitDemand> {
    let mut demand = units(&[pods(count, "cpu=8")]);
    demand.atomic = true;
    Some(demand)
}

fn headroom(count: u64) -> Option<UnitDemand> {
    let mut demand = within(1e6, pods(count, "cpu=8"));
    demand.headroom = true;
    Some(demand)
}

#[test]
fn an_atomic_group_gets_all_machines_or_leaves_them_to_later_rows() {
    for workers in [row(2, "job"), row(2, "job").requires(keys::ZONE, Operator::Same, &[])] {
        let mut scene = Scene::new(&Vec::from_iter(slots(3, "m", 8, 1.0).into_iter().map(|m| m.zone("x"))));
        scene.apply("a", &workers, atomic(3)).apply("a", &row(1, "job"), atomic(1));
        assert_eq!(scene.decide(), QUIET);
        assert_eq!(scene.unserved("a", &workers, 0).0, 3);
        assert_eq!(scene.unserved("a", &row(1, "job"), 0), (1, Some(Unserved::OutOfCapacity)));
        assert_eq!(scene.want("b", &row(1, ""), &[pods(1, "cpu=8")]).decide(), ["Provision m0 b"]);
        scene.set(slot("other", 8, 2.0).zone("y"));
        assert_eq!(
            scene.decide(),
            ["Provision m0 a", "Provision m1 a", "Provision m2 a", "Provision other a"]
        );
        scene.carry_out_all(MachineState::Creating);
        assert_eq!(scene.decide(), QUIET);
    }
}

#[test]
fn an_atomic_group_preempts_only_if_that_completes_it() {
    let victim = slot("victim", 8, 1.0).configured("b").of(&need(0, "").build());
    let mut scene = Scene::with(reclaim_after(600), &[victim, slot("free", 8, 1.0)]);
    scene.report("b", report(&[("victim", used(NodeUse::Busy, 0))]));
    assert_eq!(scene.apply("a", &row(9, "job"), atomic(3)).decide(), QUIET);
    assert_eq!(scene.apply("a", &row(9, "job"), atomic(2)).decide(), ["Preempt victim b"]);
}

#[test]
fn headroom_passes_no_limit_and_gives_its_joining_machine_to_a_pod() {
    let mut scene = Scene::new(&slots(3, "m", 8, 1.0));
    scene.under("each machines=1").apply("a", &row(i32::MIN, "headroom"), headroom(3));
    assert_eq!(scene.decide(), ["Provision m0 a"]);
    scene.carry_out_all(MachineState::Creating);
    assert_eq!(scene.want("a", &row(0, ""), &[pods(1, "cpu=8")]).decide(), QUIET);
    assert_eq!(scene.unserved("a", &row(0, ""), 0), (0, None));
}

#[test]
fn an_unseen_type_has_the_smallest_known_attach_limit_or_none() {
    let mut scene = Scene::new(&slots(9, "m", 8, 1.0));
    scene.want("a", &row(0, ""), &[pods(6, "attachable-volumes-csi-disk=1")]);
    assert_eq!(scene.decide().len(), 1);
    let mut report = report(&[]);
    for limit in [2, 3] {
        let known = TypeAllocatable {
            allocatable: pods(1, &format!("attachable-volumes-csi-disk={limit}")).resources,
            ..TypeAllocatable::default()
        };
        report.types.insert(format!("other-{limit}").into(), known);
    }
    assert_eq!(scene.report("a", report).decide().len(), 3);
}
