//! How node reports affect credit and reclaim.

use bigfleet_engine::Event;
use bigfleet_types::placement::NodeUse::{self, Busy, Drained, Empty, Failed, Movable};
use bigfleet_types::{Operator, keys};

use super::scene::{QUIET, Scene, pods, report, row, slot, used};
use crate::dsl::{M, cluster, need, reclaim_after};

fn node(id: &str) -> M {
    slot(id, 8, 1.0).zone("z").configured("a")
}

fn set_use(scene: &mut Scene, node_use: NodeUse) -> &mut Scene {
    scene.report("a", report(&[("m", used(node_use, 0))]))
}

#[test]
fn the_excess_clock_runs_across_empty_and_movable_and_stops_when_busy() {
    let mut scene = Scene::with(reclaim_after(100), &[node("m")]);
    assert_eq!(set_use(&mut scene, Busy).decide_at(0), QUIET);
    assert_eq!(scene.decide_at(1000), QUIET);
    assert_eq!(set_use(&mut scene, Movable).decide_at(1000), QUIET);
    assert_eq!(set_use(&mut scene, Empty).decide_at(1099), QUIET);
    assert_eq!(set_use(&mut scene, Movable).decide_at(1100), ["Reclaim m a"]);
    assert_eq!(set_use(&mut scene, Busy).decide_at(1101), QUIET);
    assert_eq!(set_use(&mut scene, Empty).decide_at(1102), QUIET);
    assert_eq!(scene.decide_at(1202), ["Reclaim m a"]);
}

#[test]
fn drained_and_failed_machines_are_never_credited_and_go_at_once() {
    let plain = need(0, "cpu=8");
    for node_use in [Drained, Failed] {
        let mut scene = Scene::with(
            reclaim_after(100),
            &[node("m").of(&plain.build()), slot("new", 8, 1.0), node("waits").has("")],
        );
        assert_eq!(scene.apply("a", &plain, None).decide(), QUIET);
        assert_eq!(set_use(&mut scene, node_use).decide(), ["Provision new a", "Reclaim m a"]);
    }
}

#[test]
fn empty_machines_are_released_before_movable_ones() {
    let mut scene = Scene::new(&[node("movable").price(9.0), node("empty"), node("drained").price(0.1)]);
    scene.report(
        "a",
        report(&[("movable", used(Movable, 0)), ("empty", used(Empty, 0)), ("drained", used(Drained, 0))]),
    );
    assert_eq!(scene.decide(), ["Reclaim drained a", "Reclaim empty a", "Reclaim movable a"]);
}

#[test]
fn plain_rows_credit_machines_with_pods_only_if_attributed_to_them() {
    let small = need(0, "cpu=8");
    let gang = need(0, "cpu=16").requires(keys::ZONE, Operator::Same, &[]);
    for (plain, others) in [(small, 0), (gang, 1)] {
        for (node_use, is_own, is_credited) in [
            (Empty, false, true),
            (Movable, false, false),
            (Busy, false, false),
            (Movable, true, true),
            (Busy, true, true),
        ] {
            let m = if is_own { node("m").of(&plain.build()) } else { node("m") };
            let mut scene = Scene::new(&[m, slot("new", 8, 1.0).zone("z"), node("other")][..2 + others]);
            set_use(&mut scene, node_use).apply("a", &plain, None).decide();
            assert_eq!(
                scene.claimed().contains(&"m".to_owned()),
                is_credited,
                "{node_use:?} {is_own} {others}"
            );
        }
    }
}

#[test]
fn a_plain_row_keeps_its_busy_machine_before_a_cheaper_empty_one() {
    let plain = need(0, "cpu=8");
    let mut scene =
        Scene::new(&[node("busy").price(2.0).of(&plain.build()), node("empty").of(&plain.build())]);
    scene.report("a", report(&[("busy", used(Busy, 0)), ("empty", used(Empty, 0))])).apply("a", &plain, None);
    assert_eq!(scene.decide(), ["Reclaim empty a"]);
}

#[test]
fn rows_with_units_credit_no_reported_machine() {
    let mut scene =
        Scene::with(reclaim_after(100), &[node("m").of(&row(0, "").build()), slot("new", 8, 1.0)]);
    assert_eq!(scene.want("a", &row(0, ""), &[pods(1, "cpu=1")]).decide(), QUIET);
    assert_eq!(set_use(&mut scene, Empty).decide(), ["Provision new a"]);
}

#[test]
fn an_entry_counts_only_while_its_machine_is_in_the_cluster() {
    let mut scene = Scene::new(&[]);
    assert_eq!(set_use(&mut scene, Busy).decide(), QUIET);
    scene.engine.apply(Event::Heard(cluster("b")));
    scene.set(node("m").configured("b"));
    assert_eq!(scene.decide(), ["Reclaim m b"]);
    scene.set(node("m"));
    assert_eq!(scene.decide(), QUIET);
    scene.engine.apply(Event::NodeReport { cluster: cluster("a"), report: None });
    assert_eq!(scene.decide(), ["Reclaim m a"]);
}

#[test]
fn an_equal_report_costs_the_next_decision_nothing() {
    let mut scene = Scene::new(&[node("m")]);
    set_use(&mut scene, Busy).want("a", &row(0, ""), &[pods(1, "cpu=1")]).decide();
    set_use(&mut scene, Busy).want("a", &row(0, ""), &[pods(1, "cpu=1")]).decide();
    assert_eq!(scene.engine.stats(), bigfleet_engine::DecisionStats::default());
    assert_eq!(scene.last.packings.len(), 1);
}
