//! Rows with units that share a domain, and machines with devices.

use bigfleet_engine::{Event, UnmetReason, Unserved};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{MachineState, Operator, keys};

use super::scene::{QUIET, Scene, pods, report, row, slot, slots, used};
use crate::dsl::{M, N, verdict};

fn gang(priority: i32, key: &str) -> N {
    row(priority, "job").requires(key, Operator::Same, &[])
}

fn zone(name: &str, count: usize, price: f64) -> Vec<M> {
    slots(count, name, 8, price).into_iter().map(|m| m.zone(name)).collect()
}

#[test]
fn a_gang_goes_whole_to_the_cheapest_domain_and_stays() {
    let (mut scene, job) = (
        Scene::new(&[zone("x", 1, 1.0), zone("y", 2, 3.0), zone("z", 2, 2.0)].concat()),
        gang(0, keys::ZONE),
    );
    assert_eq!(scene.want("a", &job, &[pods(2, "cpu=5")]).decide(), ["Provision z0 a", "Provision z1 a"]);
    assert_eq!(verdict(&scene.last, "a", &job).same.as_ref().unwrap().domain.as_deref(), Some("z"));
    let first = scene.last.actions[0].clone();
    scene.carry_out(&first, MachineState::Creating);
    zone("x", 2, 1.5).into_iter().for_each(|m| scene.set(m));
    assert_eq!(scene.decide(), ["Provision z1 a"]);
}

#[test]
fn a_gang_without_a_domain_acquires_nothing() {
    let (mut scene, job) =
        (Scene::new(&[zone("x", 2, 1.0), zone("y", 2, 1.0)].concat()), gang(0, keys::ZONE));
    assert_eq!(scene.want("a", &job, &[pods(3, "cpu=5")]).decide(), QUIET);
    assert_eq!(scene.unserved("a", &job, 0), (3, Some(Unserved::NoDomain)));
    assert_eq!(verdict(&scene.last, "a", &job).reason, UnmetReason::TopologyUnsatisfiable);
    assert_eq!(scene.want("a", &job, &[pods(1, "cpu=5"), pods(1, "cpu=50")]).decide(), QUIET);
    assert_eq!(scene.unserved("a", &job, 0), (1, Some(Unserved::NoDomain)));
    assert_eq!(scene.unserved("a", &job, 1), (1, Some(Unserved::TooLarge)));
}

#[test]
fn rows_of_one_group_share_a_domain_and_others_do_not() {
    let mut scene = Scene::new(
        &[zone("x", 2, 1.0), vec![slot("y0", 8, 2.0).zone("y"), slot("y1", 16, 5.0).zone("y")]].concat(),
    );
    scene.want("a", &gang(1, keys::ZONE), &[pods(1, "cpu=8")]).want(
        "a",
        &gang(0, keys::ZONE),
        &[pods(1, "cpu=16")],
    );
    scene.want("a", &gang(0, keys::ZONE).group("other"), &[pods(1, "cpu=8")]);
    assert_eq!(scene.decide(), ["Provision y0 a", "Provision y1 a", "Provision x0 a"]);
}

#[test]
fn gangs_see_what_earlier_rows_left_in_each_of_many_equal_domains() {
    let fleet: Vec<M> = (10..30).flat_map(|at| zone(&format!("z{at}-"), 3, 1.0)).collect();
    let (mut scene, two) = (Scene::new(&fleet), [pods(2, "cpu=8")]);
    scene.want("first", &gang(9, keys::ZONE), &two);
    // A plain row takes the last machine of the first domain and two of the second.
    scene.apply("plain", &crate::dsl::need(8, "cpu=24"), None);
    scene.want("second", &gang(7, keys::ZONE), &two).want("third", &gang(6, keys::ZONE), &[pods(1, "cpu=8")]);
    scene.decide();
    assert_eq!(scene.placed("first", &gang(9, keys::ZONE), 0), ["z10-0:1", "z10-1:1"]);
    assert_eq!(scene.placed("second", &gang(7, keys::ZONE), 0), ["z12-0:1", "z12-1:1"]);
    assert_eq!(scene.placed("third", &gang(6, keys::ZONE), 0), ["z11-2:1"]);
}

#[test]
fn the_domain_with_the_cheapest_machine_loses_if_the_gang_needs_many_of_them() {
    let large = slot("large", 32, 3.0).zone("y");
    let (mut scene, job) = (Scene::new(&[zone("x", 4, 1.0), vec![large]].concat()), gang(0, keys::ZONE));
    assert_eq!(scene.want("a", &job, &[pods(4, "cpu=8")]).decide(), ["Provision large a"]);
}

#[test]
fn the_same_hostname_means_one_machine() {
    let mut scene = Scene::new(&[slots(3, "s", 8, 1.0), slots(2, "l", 32, 9.0)].concat());
    let job = gang(0, keys::HOSTNAME);
    assert_eq!(scene.want("a", &job, &[pods(3, "cpu=4")]).decide(), ["Provision l0 a"]);
    assert_eq!(
        scene.want("a", &gang(-1, keys::HOSTNAME).group("next"), &[pods(2, "cpu=9")]).decide(),
        ["Provision l0 a"]
    );
    scene.want("a", &job, &[pods(9, "cpu=4")]).decide();
    assert_eq!(scene.unserved("a", &job, 0), (9, Some(Unserved::NoDomain)));
}

#[test]
fn a_device_machine_waits_until_the_other_machines_are_reported() {
    let gpu = slot("gpu", 8, 4.0).has("cpu=8 nvidia.com/gpu=1").zone("y");
    let fleet = [zone("x", 3, 0.4), zone("y", 3, 0.4), vec![gpu]].concat();
    let (loader, trainer) = (gang(0, keys::ZONE), gang(0, keys::ZONE).buckets(2, 1));
    let mut scene = Scene::new(&fleet);
    scene.report("a", report(&[]));
    scene.want("a", &loader, &[pods(12, "cpu=1")]).want("a", &trainer, &[pods(1, "cpu=1 nvidia.com/gpu=1")]);
    assert_eq!(scene.decide(), ["Provision y0 a"]);
    assert_eq!(scene.claimed(), ["gpu", "y0"]);
    assert_eq!(scene.placed("a", &trainer, 0), ["gpu:1"]);
    scene.carry_out_all(MachineState::Configured);
    assert_eq!(scene.decide(), QUIET);
    scene.report("a", report(&[("y0", used(NodeUse::Busy, 0))])).want("a", &loader, &[pods(4, "cpu=1")]);
    assert_eq!(scene.decide(), ["Provision gpu a"]);
}

#[test]
fn device_machines_do_not_wait_for_each_other_or_for_other_rows() {
    let gpus = slots(2, "g", 8, 4.0).into_iter().map(|m| m.has("cpu=8 nvidia.com/gpu=1"));
    let mut scene = Scene::new(&gpus.chain(slots(2, "m", 8, 0.4)).collect::<Vec<_>>());
    scene.want("a", &row(1, ""), &[pods(2, "cpu=1 nvidia.com/gpu=1"), pods(10, "cpu=1")]);
    scene.want("a", &row(0, ""), &[pods(1, "cpu=8")]).report("a", report(&[]));
    assert_eq!(scene.decide(), ["Provision g0 a", "Provision g1 a", "Provision m0 a"]);
    scene.want("a", &row(1, ""), &[pods(2, "cpu=1 nvidia.com/gpu=1"), pods(20, "cpu=1")]);
    assert_eq!(scene.decide(), ["Provision m0 a", "Provision m1 a"]);
    // Without a report nothing would ever end the wait.
    scene.engine.apply(Event::NodeReport { cluster: crate::dsl::cluster("a"), report: None });
    assert_eq!(scene.decide().len(), 4);
}

#[test]
fn a_gang_preempts_all_or_nothing_and_gets_each_victim_as_it_becomes_idle() {
    let bound = |m: M| m.configured("b");
    let fleet: Vec<M> = [zone("x", 2, 1.0), zone("y", 2, 1.0)]
        .concat()
        .into_iter()
        .map(bound)
        .chain([slot("y2", 8, 1.0).zone("y")])
        .collect();
    let (mut scene, job) = (Scene::new(&fleet), gang(10, keys::ZONE));
    scene.report("b", report(&["x0", "x1", "y0", "y1"].map(|id| (id, used(NodeUse::Busy, 0)))));
    assert_eq!(scene.want("a", &job, &[pods(4, "cpu=8")]).decide(), QUIET);
    assert_eq!(scene.want("a", &job, &[pods(3, "cpu=8")]).decide(), ["Preempt y0 b", "Preempt y1 b"]);
    assert_eq!(scene.placed("a", &job, 0), ["y0:1!", "y1:1!", "y2:1"]);
    let first = scene.last.actions[0].clone();
    scene.carry_out_all(MachineState::Draining);
    scene.carry_out(&first, MachineState::Idle);
    scene.want("b", &row(0, ""), &[pods(2, "cpu=8")]);
    assert_eq!(scene.decide(), ["Bootstrap y0 a", "Provision y2 a"]);
}
