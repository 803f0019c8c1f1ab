//! The spread of a cluster's spot machines over offerings.

use std::collections::BTreeMap;

use bigfleet_real_data::{Source, offerings, shapes};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{CapacityType, MachineId, MachineState, Operator, keys};

use super::real;
use super::scene::{QUIET, Scene, pods, report, row, slots, used, within};
use crate::dsl::{M, secs};

/// Six spot slots of the instance type `name`, with eight cores.
fn offering(name: &str, price: f64) -> Vec<M> {
    let spot = |slot: M| slot.kind(name).paid(CapacityType::Spot).interrupted(0.01);
    slots(6, name, 8, price).into_iter().map(spot).collect()
}

/// `c` costs exactly the premium more than `a`, and `d` a little more.
fn market() -> Vec<M> {
    [offering("a", 1.0), offering("b", 1.02), offering("c", 1.05), offering("d", 1.06)].concat()
}

/// The first letters of the machines that a decision acquires, sorted.
fn bought(scene: &mut Scene) -> String {
    scene.decide();
    let mut letters = Vec::from_iter(scene.last.actions.iter().map(|action| &action.machine.as_str()[..1]));
    letters.sort_unstable();
    letters.concat()
}

fn bought_for(fleet: &[M], machines: u64) -> String {
    bought(Scene::new(fleet).want("x", &row(0, ""), &[pods(machines, "cpu=6")]))
}

#[test]
fn spot_machines_are_spread_evenly_within_the_premium_and_then_stay() {
    let mut scene = Scene::new(&market());
    assert_eq!(bought(scene.want("x", &row(0, ""), &[pods(6, "cpu=6")])), "aabbcc");
    scene.carry_out_all(MachineState::Creating);
    assert_eq!(scene.decide(), QUIET);
}

#[test]
fn zones_of_one_type_are_different_offerings() {
    let in_zone = |zone| offering(zone, 1.0).into_iter().map(move |slot| slot.kind("m").zone(zone));
    assert_eq!(bought_for(&Vec::from_iter(in_zone("a").chain(in_zone("b"))), 4), "aabb");
}

#[test]
fn other_capacity_types_are_neither_spread_nor_used_for_a_spread() {
    let on_demand = |slots: Vec<M>| slots.into_iter().map(|slot| slot.paid(CapacityType::OnDemand));
    assert_eq!(bought_for(&Vec::from_iter(on_demand(market())), 4), "aaaa");
    let mixed = offering("a", 1.0).into_iter().chain(on_demand(offering("b", 1.01)));
    assert_eq!(bought_for(&Vec::from_iter(mixed), 4), "aaaa");
}

#[test]
fn a_substitute_is_about_as_large_and_is_not_avoided() {
    let smaller = offering("b", 1.01).into_iter().map(|slot| slot.has("cpu=7"));
    let avoided = offering("c", 1.01).into_iter().map(|slot| slot.label(keys::AVOIDED, "1"));
    let fleet = Vec::from_iter(offering("a", 1.0).into_iter().chain(smaller).chain(avoided));
    assert_eq!(bought_for(&fleet, 4), "aaaa");
}

#[test]
fn a_single_purchase_or_replacement_goes_where_the_cluster_has_least() {
    let mut fleet = market();
    fleet[0] = fleet[0].clone().configured("x");
    let with_node = || {
        let mut scene = Scene::new(&fleet);
        scene.report("x", report(&[("a0", used(NodeUse::Busy, 0))]));
        scene
    };
    assert_eq!(bought(with_node().want("x", &row(0, ""), &[pods(1, "cpu=6")])), "b");
    assert_eq!(bought(with_node().want("y", &row(0, ""), &[pods(1, "cpu=6")])), "a");
    for (limit, expected) in [(2.0, "b"), (1.01, "a")] {
        assert_eq!(
            bought(with_node().apply("x", &row(0, ""), Some(within(limit, pods(1, "cpu=6"))))),
            expected
        );
    }
}

#[test]
fn a_spread_takes_no_slot_and_no_dollar_that_pods_need() {
    let mut scene = Scene::new(&[offering("a", 1.0), offering("b", 1.02)].concat());
    scene.want("x", &row(1, ""), &[pods(4, "cpu=6")]);
    scene.want("y", &row(0, "").requires(keys::INSTANCE_TYPE, Operator::In, &["b"]), &[pods(6, "cpu=6")]);
    assert_eq!(bought(&mut scene), "aaaabbbbbb");

    for (policy, expected) in [("x dollars=4", "aaaa"), ("fleet dollars=4.03", "aaab")] {
        let mut scene = Scene::new(&market());
        assert_eq!(bought(scene.under(policy).want("x", &row(0, ""), &[pods(4, "cpu=6")])), expected);
    }
}

#[test]
fn a_gang_is_not_spread() {
    let fleet = Vec::from_iter(market().into_iter().map(|slot| slot.zone("z")));
    let gang = row(0, "g").requires(keys::ZONE, Operator::Same, &[]);
    assert_eq!(bought(Scene::new(&fleet).want("x", &gang, &[pods(4, "cpu=6")])), "aaaa");
}

/// What a decision buys.
struct Bill {
    machines: usize,
    dollars: f64,
    /// Of the offering with the most machines.
    largest_share: f64,
}

fn bill(scene: &mut Scene, source: Source, seed: u64) -> Bill {
    scene.want("x", &row(0, ""), &real::units(&shapes(source, 200, seed)));
    let decisions = scene.engine.decide(secs(0));
    assert!(decisions.shortfalls.is_empty());
    let (mut counts, mut dollars) = (BTreeMap::<_, u32>::new(), 0.0);
    for action in decisions.actions.iter() {
        let machine = &scene.machines[&action.machine].machine;
        *counts.entry((&machine.instance_type, &machine.zone)).or_default() += 1;
        dollars += machine.price.dollars();
    }
    let (machines, most) = (decisions.actions.len(), counts.values().copied().max().unwrap());
    Bill { machines, dollars, largest_share: f64::from(most) / machines as f64 }
}

/// The table has one spot price for each type, so two further zones cost 3 % and 10 % more. The same slots are not spread
/// if they are on demand. `--nocapture` shows the figures.
#[test]
#[allow(clippy::disallowed_macros, reason = "prints the figures that the manual gives")]
fn on_ec2_the_spread_costs_under_three_percent_and_lowers_the_largest_share() {
    let mut all = offerings();
    all.retain(|one| one.capacity_type == "spot");
    let in_zone = |capacity_type, zone: &str, factor: f64| {
        let mut priced = all.clone();
        priced.iter_mut().for_each(|one| one.price *= factor);
        Vec::from_iter(real::fleet(&priced, 40).into_iter().map(|mut slot| {
            slot.machine.id = MachineId::trusted(format!("{zone}-{}", slot.machine.id));
            slot.zone(zone).paid(capacity_type)
        }))
    };
    let [mut cheapest, mut spread] = [CapacityType::OnDemand, CapacityType::Spot].map(|capacity_type| {
        let zones = [("a", 1.0), ("b", 1.03), ("c", 1.1)];
        Scene::new(&zones.map(|(zone, factor)| in_zone(capacity_type, zone, factor)).concat())
    });
    for source in [Source::Cpu, Source::Gpu, Source::Mixed] {
        let [before, after] =
            [&mut cheapest, &mut spread].map(|scene| [1, 2, 3, 4, 5].map(|seed| bill(scene, source, seed)));
        let mean = |bills: &[Bill], of: fn(&Bill) -> f64| bills.iter().map(of).sum::<f64>() / 5.0;
        let premium = mean(&after, |bill| bill.dollars) / mean(&before, |bill| bill.dollars);
        let shares = [&before, &after].map(|bills| mean(bills, |bill| bill.largest_share));
        println!("{source:?}: cost {premium:.4}, largest share {shares:.2?}");
        assert_eq!(after.map(|bill| bill.machines), before.map(|bill| bill.machines));
        assert!(premium < 1.03 && shares[1] < shares[0]);
    }
}
