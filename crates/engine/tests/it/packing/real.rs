//! Plans on EC2's instance types, for production pods.

use std::collections::BTreeMap;

use bigfleet_real_data::{Offering, Pod, Source, offerings, shapes};
use bigfleet_types::chance::{Rng, Seeded, shuffle};
use bigfleet_types::placement::Unit;

use super::scene::{Scene, pods, row, slot};
use crate::dsl::{M, machine, secs};

fn text(amounts: BTreeMap<String, String>) -> String {
    Vec::from_iter(amounts.iter().map(|(name, amount)| format!("{name}={amount}"))).join(" ")
}

pub(super) fn fleet(offerings: &[Offering], each: usize) -> Vec<M> {
    let of = |one: &Offering| {
        let (name, has) = (one.name(), text(one.allocatable()));
        let numbered =
            |at| machine(&format!("{name}-{at:03}")).kind(&name).has(&has).price(one.price).speculative();
        Vec::from_iter((0..each).map(numbered))
    };
    offerings.iter().flat_map(of).collect()
}

pub(super) fn units(shapes: &BTreeMap<Pod, u32>) -> Vec<Unit> {
    shapes.iter().map(|(pod, count)| pods((*count).into(), &text(pod.requests()))).collect()
}

/// The price of what a decision buys, if it serves every pod.
fn dollars(scene: &mut Scene) -> Option<f64> {
    let decisions = scene.engine.decide(secs(0));
    let prices =
        decisions.actions.iter().map(|action| scene.machines[&action.machine].machine.price.dollars());
    decisions.shortfalls.is_empty().then(|| prices.sum())
}

/// Of a plan that the scheduler will follow.
fn cost(scene: &mut Scene, shapes: &BTreeMap<Pod, u32>) -> Option<f64> {
    let mut demand = super::scene::units(&units(shapes));
    demand.steered = true;
    dollars(scene.apply("a", &row(0, ""), Some(demand)))
}

#[test]
fn one_large_pod_does_not_raise_the_cost_of_the_small_ones() {
    let mut all = offerings();
    all.retain(|one| one.gpus > 0 && one.capacity_type == "spot");
    let mut scene = Scene::new(&fleet(&all, 60));
    let small = (Pod { millicores: 3152, mib: 5600, gpus: 1 }, 56);
    let large = (Pod { millicores: 88_000, mib: 327_680, gpus: 8 }, 1);
    let [small, large, both] = [&[small][..], &[large], &[small, large]]
        .map(|shapes| cost(&mut scene, &shapes.iter().copied().collect()).unwrap());
    assert!(both <= 1.02 * (small + large), "{small} and {large} alone, {both} together");
}

#[test]
fn pods_that_need_cpu_share_machines_with_pods_that_need_memory() {
    let types = [
        ("m", "cpu=7910m memory=29Gi", 0.43),
        ("c", "cpu=7910m memory=13Gi", 0.36),
        ("r", "cpu=3910m memory=29Gi", 0.28),
    ];
    let of = |(name, has, price)| {
        (0..12).map(move |at| slot(&format!("{name}{at}"), 8, price).kind(name).has(has))
    };
    let mut scene = Scene::new(&Vec::from_iter(types.into_iter().flat_map(of)));
    scene.want("a", &row(0, ""), &[pods(24, "cpu=1 memory=1Gi"), pods(20, "cpu=250m memory=4Gi")]);
    assert_eq!(dollars(&mut scene), Some(1.72));
}

#[test]
fn more_types_rarely_raise_the_cost_by_three_percent_and_never_by_five() {
    let (mut all, mut rng, mut compared, mut raised) = (offerings(), Seeded::new(1), 0, 0);
    for seed in 0..12 {
        shuffle(&mut all, &mut rng);
        let types = [8, 40, 200][seed % 3];
        let [mut few, mut many] = [types / 2, types].map(|types| Scene::new(&fleet(&all[..types], 40)));
        for source in [Source::Web, Source::Cpu, Source::Gpu, Source::Mixed].repeat(3) {
            let shapes = shapes(source, [3, 10, 40][usize::try_from(rng.below(3)).unwrap()], rng.next_u64());
            let Some(before) = cost(&mut few, &shapes) else { continue };
            let after = cost(&mut many, &shapes).unwrap();
            assert!(after <= 1.05 * before, "{before} and then {after} for {shapes:?}");
            compared += 1;
            raised += u32::from(after > 1.03 * before);
        }
    }
    assert!(compared > 80 && raised <= 1, "{raised} of {compared}");
}

#[test]
fn a_gpu_machine_is_chosen_for_its_spare_cpus_too() {
    let gpu =
        |id, cores: u32, price| slot(id, cores, price).kind(id).has(&format!("cpu={cores} nvidia.com/gpu=1"));
    for (gpu_group, plain_group) in [("a", "b"), ("b", "a")] {
        let mut scene = Scene::new(&[gpu("small", 4, 1.0), gpu("large", 20, 1.2), slot("plain", 16, 0.8)]);
        scene.want(
            "a",
            &row(0, gpu_group).floor("cpu=4 nvidia.com/gpu=1"),
            &[pods(1, "cpu=4 nvidia.com/gpu=1")],
        );
        assert_eq!(
            scene.want("a", &row(0, plain_group), &[pods(4, "cpu=4")]).decide(),
            ["Provision large a"]
        );
    }
}

#[test]
fn equal_tiny_and_huge_prices_give_a_complete_plan() {
    let shapes = shapes(Source::Gpu, 1000, 1);
    for price in [|_| 0.0, |_| 1.0, |_| 1e-9, |_| 1e6, |at: usize| [1e-9, 1e6][at % 2]] {
        let mut all = offerings();
        all.iter_mut().enumerate().for_each(|(at, one)| one.price = price(at));
        assert!(cost(&mut Scene::new(&fleet(&all, 4)), &shapes).is_some());
    }
}

/// [`Scene::decide`] compares each decision with that of an engine without cached plans.
#[test]
fn a_cached_plan_is_dropped_when_earlier_clusters_take_its_machines() {
    let mut all = offerings();
    all.retain(|one| one.of.instance_type.starts_with("m6"));
    let mut scene = Scene::new(&fleet(&all, 3));
    for (priority, seed) in (0..8).zip(0..) {
        scene
            .want(&format!("c{priority}"), &row(priority, ""), &units(&shapes(Source::Cpu, 12, seed)))
            .decide();
        assert!(scene.last.shortfalls.is_empty());
    }
}

#[test]
fn small_steered_pods_get_a_few_large_machines_and_not_many_tiny_ones() {
    let mut all = offerings();
    all.retain(|one| {
        one.capacity_type == "on-demand"
            && one.of.arch == "amd64"
            && ["c", "m", "r"].contains(&&*one.of.category)
    });
    let (mut scene, mut machines) = (Scene::new(&fleet(&all, 30)), 0);
    for seed in 0..8 {
        cost(&mut scene, &shapes(Source::Web, 300, seed)).unwrap();
        machines += scene.claimed().len();
    }
    assert!(machines <= 8 * 6, "{machines}");
}
