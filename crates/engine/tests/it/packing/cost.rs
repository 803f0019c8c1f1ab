//! Compares the cost of plans with first-fit decreasing on the best single instance type.

use std::cmp::Reverse;

use bigfleet_types::chance::{Rng, Seeded};
use bigfleet_types::placement::Unit;

use super::catalogue::{SHAPES, catalogue, deployment, mix};
use super::scene::{Scene, row};
use crate::dsl::{M, secs};

/// The cost of first-fit decreasing on the best single type, in nano-dollars per hour.
fn best_single_type(types: &[M], units: &[Unit]) -> i64 {
    let request = |unit: &Unit| [unit.resources.get("cpu"), unit.resources.get("memory"), 1];
    let mut pods: Vec<[i64; 3]> =
        units.iter().flat_map(|unit| (0..unit.count).map(|_| request(unit))).collect();
    pods.sort_by_key(|pod| Reverse(*pod));
    let cost = |m: &M| {
        let empty = [m.machine.resources.get("cpu"), m.machine.resources.get("memory"), 110];
        let mut nodes: Vec<[i64; 3]> = Vec::new();
        for pod in &pods {
            let fits = |node: &[i64; 3]| node.iter().zip(pod).all(|(room, wanted)| room >= wanted);
            if !nodes.iter().any(fits) {
                nodes.push(empty);
            }
            nodes
                .iter_mut()
                .find(|node| fits(node))?
                .iter_mut()
                .zip(pod)
                .for_each(|(room, wanted)| *room -= wanted);
        }
        Some(m.machine.price.nano() * i64::try_from(nodes.len()).unwrap())
    };
    types.iter().filter_map(cost).min().unwrap()
}

/// The cost of the machines bought for some units, after checking that each holds its pods and that every pod has one.
fn planned(scene: &mut Scene, units: &[Unit]) -> i64 {
    let decisions = scene.want("a", &row(0, ""), units).engine.decide(secs(0));
    let packed = &decisions.packings[0].units;
    assert!(packed.iter().all(|unit| unit.machines.iter().map(|on| on.pods).sum::<u64>() == unit.unit.count));
    let price = |action: &bigfleet_engine::Action| {
        let machine = &scene.machines[&action.machine].machine;
        for name in ["cpu", "memory"] {
            let on_it = packed.iter().flat_map(|unit| {
                let here = unit.machines.iter().filter(|on| on.machine == machine.id);
                here.map(|on| i64::try_from(on.pods).unwrap() * unit.unit.resources.get(name))
            });
            assert!(on_it.sum::<i64>() <= machine.resources.get(name));
        }
        machine.price.nano()
    };
    decisions.actions.iter().map(price).sum()
}

#[test]
fn one_deployment_never_costs_more_than_on_the_best_single_type() {
    let (mut scene, types) = (Scene::new(&catalogue(200)), catalogue(1));
    for shape in SHAPES {
        for replicas in (1..40).chain((40..=200).step_by(8)) {
            let units = [deployment(replicas, shape)];
            assert!(
                planned(&mut scene, &units) <= best_single_type(&types, &units),
                "{replicas} of {shape:?}"
            );
        }
    }
}

#[test]
fn mixes_cost_at_most_95_percent_of_the_best_single_type() {
    let (mut scene, types, mut chance) = (Scene::new(&catalogue(200)), catalogue(1), Seeded::new(1));
    let per_mille = |_| {
        let deployments = 2 + chance.below(7);
        let units = mix(&mut chance, deployments, 40);
        1000 * planned(&mut scene, &units) / best_single_type(&types, &units)
    };
    let mean = (0..100).map(per_mille).sum::<i64>() / 100;
    assert!(mean <= 950, "{mean} per mille");
}
