//! Clusters whose pods all wait for joining machines are left out of a decision.

use bigfleet_types::MachineState::{Configured, Configuring, Creating, Failed, Idle};
use bigfleet_types::chance::{Rng, Seeded};
use bigfleet_types::placement::NodeUse;

use super::catalogue::{catalogue, mix};
use super::scene::{QUIET, Scene, pods, report, row, slots, used};

fn next(scene: &mut Scene) -> Vec<String> {
    scene.engine.keep_packings();
    scene.decide()
}

#[test]
fn a_change_in_one_cluster_does_not_visit_the_clusters_that_wait_for_a_boot() {
    let mut scene = Scene::new(&slots(30, "m", 8, 1.0));
    for number in 0..20 {
        scene.want(&format!("c{number}"), &row(0, ""), &[pods(2, "cpu=4")]);
    }
    scene.decide();
    scene.carry_out_all(Configured);
    for _ in 0..3 {
        assert_eq!(next(&mut scene), QUIET);
    }
    assert_eq!(next(scene.want("new", &row(0, ""), &[pods(1, "cpu=4")])).len(), 1);
    assert_eq!((scene.engine.stats().needs, scene.last.packings.len()), (1, 21));
}

/// [`Scene::decide`] compares each decision with a full one.
#[test]
fn decisions_with_standing_plans_equal_full_ones() {
    let (fleet, mut skipped) = (catalogue(4), 0);
    for seed in 0..60 {
        let (mut scene, mut chance) = (Scene::new(&fleet), Seeded::new(seed));
        let pick = |chance: &mut Seeded, among: usize| usize::try_from(chance.below(among as u64)).unwrap();
        for _ in 0..60 {
            let name = ["a", "b", "c", "d"][pick(&mut chance, 4)];
            let own = |m: &&crate::dsl::M| m.machine.cluster.as_ref().is_some_and(|id| id.as_str() == name);
            let members = Vec::from_iter(scene.machines.values().filter(own).cloned());
            match (chance.below(12), members.get(pick(&mut chance, members.len().max(1)))) {
                (0 | 1, _) => {
                    let row = row([0, 0, 9][pick(&mut chance, 3)], ["x", "y"][pick(&mut chance, 2)]);
                    let deployments = chance.below(3);
                    scene.want(name, &row, &mix(&mut chance, deployments, 6));
                }
                (2, Some(m)) => {
                    let node_use = [NodeUse::Busy, NodeUse::Empty][pick(&mut chance, 2)];
                    scene.report(name, report(&[(m.machine.id.as_str(), used(node_use, 0))]));
                }
                (3, Some(m)) => scene.set(m.clone().state([Failed, Configured][pick(&mut chance, 2)])),
                (4, _) => {
                    let slot = &fleet[pick(&mut chance, fleet.len())];
                    scene.set(scene.machines[&slot.machine.id].clone().price(0.001));
                }
                (5, _) => scene.set(fleet[pick(&mut chance, fleet.len())].clone().state(Idle)),
                _ => {}
            }
            next(&mut scene);
            skipped += usize::from(scene.engine.stats().needs < scene.last.packings.len() as u64);
            for action in scene.last.actions.clone().iter().filter(|action| action.need.is_some()) {
                scene.carry_out(action, [Creating, Configuring, Configured][pick(&mut chance, 3)]);
            }
        }
    }
    assert!(skipped > 500, "only {skipped} decisions left a cluster out");
}
