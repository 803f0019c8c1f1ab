//! Which machines a row with units gets.

use bigfleet_engine::{UnmetReason, Unserved};
use bigfleet_types::placement::{NodeReport, NodeUse, TypeAllocatable, Unit};
use bigfleet_types::{MachineId, MachineState, NanoDollars, Operator, WhenUnsatisfiable, keys};

use super::scene::{QUIET, Scene, pods, report, row, slot, slots, units, used, within};
use crate::dsl::{need, secs, vector, verdict};

#[test]
fn machines_are_counted_in_whole_pods() {
    let (mut scene, web) = (Scene::new(&slots(20, "m", 8, 1.0)), row(0, ""));
    assert_eq!(scene.want("a", &web, &[pods(10, "cpu=5")]).decide().len(), 10);
    let verdict = verdict(&scene.last, "a", &web);
    assert_eq!((verdict.satisfied, verdict.claimed, verdict.provisions), (true, 10, 10));
    assert_eq!(scene.last.actions[0].need_key, Some(web.key("a")));
}

#[test]
fn a_row_without_units_is_satisfied_and_keeps_nothing() {
    let (mut scene, web) = (Scene::new(&slots(2, "m", 8, 1.0)), row(0, ""));
    scene.want("a", &web, &[pods(1, "cpu=1")]).decide();
    scene.carry_out_all(MachineState::Configured);
    assert_eq!(scene.want("a", &web, &[]).decide(), ["Reclaim m0 a"]);
    assert!(verdict(&scene.last, "a", &web).satisfied && scene.last.packings.is_empty());
    scene.apply("a", &web.aggregate(vector("cpu=1")), Some(units(&[]))).decide();
    assert_eq!(scene.engine.stats().needs, 0);
}

#[test]
fn a_row_changes_between_plain_and_units() {
    let gang = need(0, "cpu=16").requires(keys::ZONE, Operator::Same, &[]);
    let mut scene = Scene::new(&slots(4, "m", 8, 1.0).into_iter().map(|m| m.zone("z")).collect::<Vec<_>>());
    assert_eq!(scene.apply("a", &gang, None).decide().len(), 2);
    scene.now = secs(9);
    assert_eq!(scene.want("a", &gang, &[pods(3, "cpu=5")]).decide().len(), 3);
    assert_eq!(verdict(&scene.last, "a", &gang).arrival, secs(0));
    assert_eq!(scene.apply("a", &gang, None).decide().len(), 2);
}

#[test]
fn a_shape_that_no_machine_holds_affects_no_other() {
    let (mut scene, web) = (Scene::new(&slots(3, "m", 8, 1.0)), row(0, ""));
    let nowhere = row(0, "x").requires("disk", Operator::Exists, &[]);
    scene.want("a", &web, &[pods(2, "cpu=500"), pods(4, "cpu=2")]).want("a", &nowhere, &[pods(1, "")]);
    assert_eq!(scene.decide(), ["Provision m0 a"]);
    assert_eq!(scene.unserved("a", &web, 0), (2, Some(Unserved::TooLarge)));
    assert_eq!(scene.unit("a", &web, 0).largest, vector("cpu=8"));
    assert_eq!(scene.unserved("a", &web, 1), (0, None));
    assert_eq!(scene.unserved("a", &nowhere, 0), (1, Some(Unserved::NoMatchingMachine)));
    let verdict = verdict(&scene.last, "a", &web);
    assert_eq!((verdict.reason, &verdict.residual), (UnmetReason::NoMatchingSupply, &vector("cpu=1000")));
    let mut deficits: Vec<_> =
        scene.last.shortfalls.iter().map(|shortfall| shortfall.deficit.to_string()).collect();
    deficits.sort();
    assert_eq!(deficits, ["cpu 1k", "pods 1"].map(|text| vector(&text.replace(' ', "=")).to_string()));
}

#[test]
fn pods_with_a_choice_leave_the_only_machine_that_holds_the_others() {
    let fleet = [slot("both", 8, 1.0).has("cpu=8 memory=64"), slot("cpu", 8, 3.0).has("cpu=8 memory=8")];
    let (mut scene, web) = (Scene::new(&fleet), row(0, ""));
    scene.want("a", &web, &[pods(1, "cpu=8"), pods(1, "cpu=1 memory=16")]).decide();
    assert_eq!([scene.placed("a", &web, 0), scene.placed("a", &web, 1)], [["cpu:1"], ["both:1"]]);
}

#[test]
fn pod_slots_and_per_machine_limits_count() {
    let web = row(0, "");
    let machines = |has: &str, wanted: &[Unit]| {
        let fleet: Vec<_> = slots(9, "m", 8, 1.0).into_iter().map(|m| m.has(has)).collect();
        Scene::new(&fleet).want("a", &web, wanted).decide().len()
    };
    assert_eq!(machines("cpu=8", &[pods(221, "")]), 3);
    assert_eq!(machines("cpu=8 pods=10", &[pods(21, "cpu=1m")]), 3);
    assert_eq!(machines("cpu=8 pods=10", &[pods(4, "pods=5")]), 2);
    assert_eq!(machines("cpu=8", &[pods(8, "ephemeral-storage=100Ti")]), 1);
    assert_eq!(machines("cpu=8 ephemeral-storage=10", &[pods(3, "ephemeral-storage=6")]), 3);
    let apart = Unit::new(vector("cpu=1"), 3, 1);
    assert_eq!(machines("cpu=8", &[apart.clone(), apart]), 3);
}

fn types(known: &[(&str, &str, &str, &str)]) -> NodeReport {
    let mut report = NodeReport::default();
    for (name, allocatable, overhead, reserved) in known {
        let mut known = TypeAllocatable::default();
        (known.allocatable, known.overhead, known.reserved) =
            (vector(allocatable), vector(overhead), vector(reserved));
        report.types.insert((*name).into(), known);
    }
    report
}

#[test]
fn a_machine_offers_its_allocatable_less_overhead() {
    let (mut scene, web) = (Scene::new(&[slot("m", 16, 1.0).has("cpu=16 example.com/fpga=2")]), row(0, ""));
    let mut demand = units(&[pods(99, "cpu=1"), pods(9, "example.com/fpga=1")]);
    demand.overhead = vector("cpu=1");
    scene.apply("a", &web, Some(demand));
    for (report, fit) in [
        (types(&[]), "m:15"),
        (types(&[("other", "cpu=1", "", "cpu=3"), ("third", "cpu=1", "cpu=9", "cpu=2")]), "m:13"),
        (types(&[("c16", "cpu=12", "cpu=4", "cpu=4"), ("other", "cpu=1", "", "cpu=1")]), "m:7"),
    ] {
        scene.report("a", report).decide();
        assert_eq!([scene.placed("a", &web, 0), scene.placed("a", &web, 1)], [[fit], ["m:2"]]);
    }
}

#[test]
fn small_rows_share_a_machine_where_they_match() {
    let mut scene = Scene::new(&[slot("m0", 8, 1.0).zone("x"), slot("m1", 8, 1.0).zone("y")]);
    (0..8).for_each(|at| drop(scene.want("a", &row(at, ""), &[pods(1, "cpu=500m")]).decide()));
    assert_eq!(scene.decide(), ["Provision m0 a"]);
    scene.want("a", &row(-1, "").requires(keys::ZONE, Operator::In, &["y"]), &[pods(1, "cpu=500m")]);
    assert_eq!(scene.decide(), ["Provision m0 a", "Provision m1 a"]);
}

#[test]
fn a_joining_machine_serves_whichever_row_it_was_bought_for() {
    for state in [MachineState::Creating, MachineState::Configuring, MachineState::Configured] {
        for (priority, stays) in [(-1, 0), (1, 0), (-1, 4), (1, 4), (1, 8)] {
            let (mut scene, old, new) =
                (Scene::new(&slots(4, "m", 8, 1.0)), row(0, "old"), row(priority, "new"));
            scene.want("a", &old, &[pods(16, "cpu=1")]).decide();
            scene.carry_out_all(state);
            scene.want("a", &old, &[pods(stays, "cpu=1")][..usize::from(stays > 0)]);
            assert_eq!(
                scene.want("a", &new, &[pods(16 - stays, "cpu=1")]).decide(),
                QUIET,
                "{state:?} {priority} {stays}"
            );
            assert_eq!(scene.claimed(), ["m0", "m1"]);
        }
    }
}

#[test]
fn a_higher_row_takes_a_lower_rows_joining_machine_when_there_is_no_other() {
    let (mut scene, low, high) = (Scene::new(&slots(1, "m", 8, 1.0)), row(0, ""), row(1, ""));
    scene.want("a", &low, &[pods(1, "cpu=8")]).decide();
    scene.carry_out_all(MachineState::Creating);
    assert_eq!(scene.want("a", &high, &[pods(1, "cpu=8")]).decide(), QUIET);
    assert_eq!(scene.placed("a", &high, 0), ["m0:1"]);
    assert_eq!(scene.unserved("a", &low, 0), (1, Some(Unserved::OutOfCapacity)));
}

#[test]
fn more_pods_add_to_the_machines_that_are_coming() {
    let (mut scene, web) =
        (Scene::new(&[slots(9, "s", 8, 1.0), slots(2, "l", 64, 7.5)].concat()), row(0, ""));
    assert_eq!(scene.want("a", &web, &[pods(56, "cpu=1")]).decide().len(), 7);
    scene.carry_out_all(MachineState::Creating);
    assert_eq!(scene.want("a", &web, &[pods(60, "cpu=1")]).decide(), ["Provision s7 a"]);
    assert_eq!(scene.claimed().len(), 8);
}

#[test]
fn machines_are_used_in_the_order_joining_unowned_idle_speculative() {
    let fleet = [
        slot("joining", 8, 4.0).configuring("a"),
        slot("unowned", 8, 3.0).creating(),
        slot("idle", 8, 2.0).state(MachineState::Idle),
        slot("slot", 8, 1.0),
        slot("stuck", 8, 0.1).configuring("a").facts(|facts| facts.eligibility.creditable = false),
        slot("busy", 8, 0.1).configured("a"),
    ];
    let mut scene = Scene::new(&fleet);
    scene.report("a", report(&[("busy", used(NodeUse::Busy, 0))]));
    for (count, claimed) in
        (1..).zip([&["joining"][..], &["joining", "unowned"], &["idle", "joining", "unowned"]])
    {
        scene.want("a", &row(0, ""), &[pods(count, "cpu=8")]).decide();
        assert_eq!(scene.claimed(), claimed);
    }
    scene.want("a", &row(0, ""), &[pods(5, "cpu=8")]).decide();
    assert_eq!(scene.unserved("a", &row(0, ""), 0), (1, Some(Unserved::OutOfCapacity)));
}

#[test]
fn rows_of_both_kinds_compete_in_precedence_order_and_share_no_machine() {
    for home in ["a", "b"] {
        for (priority, winner) in [(-1, "units"), (1, "plain")] {
            let (mut scene, plain, packed) =
                (Scene::new(&slots(1, "m", 8, 1.0)), need(priority, "cpu=1"), row(0, ""));
            scene.apply(home, &plain, None).want("a", &packed, &[pods(1, "cpu=1")]).decide();
            scene.carry_out_all(MachineState::Configured);
            assert_eq!(scene.decide(), QUIET);
            assert_eq!(verdict(&scene.last, home, &plain).satisfied, winner == "plain");
            assert_eq!(verdict(&scene.last, "a", &packed).satisfied, winner == "units");
        }
    }
}

#[test]
fn a_spread_is_ignored() {
    let mut scene = Scene::new(&[
        slot("x0", 8, 1.0).zone("x"),
        slot("x1", 8, 1.0).zone("x"),
        slot("y", 8, 2.0).zone("y"),
    ]);
    scene.want("a", &row(0, "").spread(keys::ZONE, WhenUnsatisfiable::DoNotSchedule), &[pods(2, "cpu=8")]);
    assert_eq!(scene.decide(), ["Provision x0 a", "Provision x1 a"]);
}

#[test]
fn a_pinned_row_takes_interruptible_machines_last() {
    let mut scene = Scene::new(&[slot("spot", 8, 0.1).interrupted(0.01), slot("steady", 8, 9.0)]);
    let pinned = row(0, "").buckets(27, 1);
    assert_eq!(scene.want("a", &pinned, &[pods(1, "cpu=8")]).decide(), ["Provision steady a"]);
    assert_eq!(scene.want("a", &pinned, &[pods(2, "cpu=8")]).decide().len(), 2);
}

#[test]
fn equal_costs_go_by_unrequested_devices_then_id() {
    for price in [0.0, 1.0] {
        let fleet = [
            slot("a", 8, price).has("cpu=8 nvidia.com/gpu=1"),
            slot("b", 8, price).zone("z"),
            slot("c", 8, price),
        ];
        assert_eq!(
            Scene::new(&fleet).want("x", &row(0, ""), &[pods(1, "cpu=1")]).decide(),
            ["Provision b x"]
        );
    }
}

#[test]
fn a_replacement_comes_last_stays_within_its_cost_and_is_no_shortfall() {
    let mut scene =
        Scene::new(&[slot("cheap", 8, 1.0), slot("costly", 8, 3.0), slot("victim", 8, 0.1).configured("b")]);
    let (replacement, low) = (row(100, "r"), row(-5, ""));
    scene.report("b", report(&[("victim", used(NodeUse::Busy, -5))]));
    scene.apply("a", &replacement, Some(within(1.0, pods(1, "cpu=6 pods=3"))));
    assert_eq!(scene.decide(), ["Provision cheap a"]);
    assert_eq!(scene.want("c", &low, &[pods(1, "cpu=1")]).decide(), ["Provision cheap c"]);
    assert_eq!(scene.unserved("a", &replacement, 0), (1, Some(Unserved::TooExpensive)));
    assert!(scene.last.shortfalls.is_empty() && verdict(&scene.last, "a", &replacement).satisfied);
}

#[test]
fn a_replacement_is_not_bought_while_the_replaced_machine_costs_less_than_its_limit_assumes() {
    let old = |price| slot("old", 8, price).configured("a");
    let (mut scene, replacement) = (Scene::new(&[slot("new", 8, 0.4), old(0.4)]), row(0, "r"));
    let mut demand = within(0.5, pods(1, "cpu=6"));
    demand.replaces = vec![(MachineId::trusted("old"), NanoDollars::from_dollars(1.0).unwrap())];
    scene.report("a", report(&[("old", used(NodeUse::Busy, 0))]));
    assert_eq!(scene.apply("a", &replacement, Some(demand)).decide(), QUIET);
    assert_eq!(scene.unserved("a", &replacement, 0), (1, Some(Unserved::TooExpensive)));
    scene.set(old(1.0));
    assert_eq!(scene.decide(), ["Provision new a"]);
}

#[test]
fn the_machine_of_a_replacement_stays_its_own_while_unreported() {
    let (mut scene, replacement) = (Scene::new(&slots(3, "m", 8, 1.0)), row(0, "r"));
    scene.apply("a", &replacement, Some(within(1.0, pods(1, "cpu=4")))).decide();
    scene.carry_out_all(MachineState::Configured);
    scene.apply("a", &replacement, Some(within(0.5, pods(1, "cpu=4"))));
    scene.want("a", &row(9, ""), &[pods(1, "cpu=1")]).apply("a", &need(5, "cpu=1"), None);
    assert_eq!(scene.decide(), ["Provision m1 a", "Provision m2 a"]);
    assert_eq!(scene.placed("a", &replacement, 0), ["m0:1"]);
}

#[test]
fn work_follows_machines_and_not_pods() {
    let (mut scene, web) = (Scene::new(&slots(3, "m", 8, 1.0)), row(0, ""));
    scene.want("a", &web, &[pods(u64::MAX, "cpu=1"), pods(u64::MAX, "")]).decide();
    assert_eq!(scene.unserved("a", &web, 0).0, u64::MAX - 24);
}
