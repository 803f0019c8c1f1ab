//! A satisfied gang's candidate domains have the machines that are free at its place in the fleet-wide order.

use bigfleet_types::{Operator, keys};

use crate::dsl::{N, machine, need};
use crate::packing::scene::{Scene, pods, row, slot, within};

fn gang(priority: i32) -> N {
    need(priority, "cpu=16").floor("cpu=8").group("gang").requires(keys::ZONE, Operator::Same, &[])
}

/// The gang of cluster `b` has its machines in the zone `home`. The only free machine is in the zone `other`.
fn scene(gang: &N) -> Scene {
    let own = |id| machine(id).has("cpu=8").zone("home").configured("b").of(&gang.build());
    let mut scene = Scene::new(&[own("b0"), own("b1"), slot("free", 8, 1.0).zone("other")]);
    scene.apply("b", gang, None);
    scene
}

/// Decides, and returns the gang's candidates. Cluster `a` always gets the free machine.
fn candidates(scene: &mut Scene) -> Vec<String> {
    assert_eq!(scene.decide(), ["Provision free a"]);
    let same = scene.last.verdicts.iter().find_map(|verdict| verdict.same.as_ref()).unwrap();
    same.candidates.iter().map(|candidate| candidate.domain.to_string()).collect()
}

#[test]
fn a_machine_counts_as_free_while_only_a_replacement_takes_it() {
    let (mut scene, high) = (scene(&gang(100)), row(1000, ""));
    for _ in 0..2 {
        assert_eq!(candidates(scene.want("a", &high, &[pods(1, "cpu=8")])), ["home"]);
        assert_eq!(
            candidates(scene.apply("a", &high, Some(within(5.0, pods(1, "cpu=8"))))),
            ["home", "other"]
        );
    }
}

#[test]
fn a_machine_counts_as_free_while_a_ceiling_puts_its_buyer_after_the_gang() {
    let mut scene = scene(&gang(100));
    scene.want("a", &row(1000, ""), &[pods(1, "cpu=8")]);
    for _ in 0..2 {
        assert_eq!(candidates(scene.under("a ceiling=500")), ["home"]);
        assert_eq!(candidates(scene.under("a ceiling=0")), ["home", "other"]);
    }
}

#[test]
fn a_machine_counts_as_taken_while_a_ceiling_puts_the_gang_after_its_buyer() {
    let mut scene = scene(&gang(1000));
    scene.want("a", &row(100, ""), &[pods(1, "cpu=8")]);
    for _ in 0..2 {
        assert_eq!(candidates(scene.under("b ceiling=5000")), ["home", "other"]);
        assert_eq!(candidates(scene.under("b ceiling=0")), ["home"]);
    }
}
