//! Predictions for clusters that report whole pods, against the real operator and a scheduler.

use bigfleet_cluster_sim::{MachineClass, Rng, Settings, Workload};
use bigfleet_what_if::{Change, Prediction, predict};

use crate::harness::{HOSTNAME, Sim};

fn two_clusters(machines: u32) -> Sim {
    let fleet = vec![MachineClass { count: machines, ..MachineClass::default() }];
    Sim::with(Settings { clusters: 2, fleet, trace: false, ..Settings::default() })
}

/// Predicts a workload, applies it, and compares machines, purchases and pending pods.
#[track_caller]
fn predict_and_apply(sim: &mut Sim, cluster: usize, workload: &Workload) -> Prediction {
    let manifest = serde_json::json!({ "kind": "List", "items": workload.manifests() }).to_string();
    let change = Change::AddManifest { cluster: format!("c{cluster}"), manifest };
    let prediction = predict(&sim.world.export().unwrap(), &[change], None).unwrap();
    let before = [0, 1].map(|at| (sim.world.nodes(at).len(), sim.world.cost(at)));
    sim.apply_in(cluster, workload);
    sim.wait(900);
    for (at, (nodes, _)) in before.into_iter().enumerate() {
        let name = format!("c{at}");
        let more: i64 = prediction
            .fleet
            .iter()
            .filter(|row| row.cluster.as_ref() == Some(&name))
            .map(|row| row.machines)
            .sum();
        let pending: u64 =
            prediction.unmet.iter().filter(|row| row.cluster == name).filter_map(|row| row.pods).sum();
        let expected = format!("machines=={} pending=={pending}", i64::try_from(nodes).unwrap() + more);
        sim.world.expect(at, &expected).map_err(|error| format!("{error}\n{prediction:#?}")).unwrap();
    }
    let change = sim.world.cost(0) + sim.world.cost(1) - before[0].1 - before[1].1;
    assert!((change - prediction.dollars_per_hour_change).abs() < 0.005, "{change} {prediction:#?}");
    prediction
}

#[test]
fn pods_that_fit_on_existing_nodes_buy_nothing() {
    let mut sim = two_clusters(12);
    sim.run(&Workload::deployment("base", 3, "5"), 3);
    sim.wait(100);
    assert!(predict_and_apply(&mut sim, 0, &Workload::deployment("small", 6, "1")).bought.is_empty());
}

#[test]
fn one_pod_for_each_node_needs_as_many_nodes() {
    let mut sim = two_clusters(12);
    sim.run(&Workload::deployment("base", 2, "5"), 2);
    sim.wait(100);
    let apart = Workload::deployment("apart", 5, "1").anti_affinity(HOSTNAME, "apart");
    assert_eq!(predict_and_apply(&mut sim, 0, &apart).with.bought, 3);
}

#[test]
fn preemption_names_the_victim_and_leaves_its_pods_unmet() {
    let mut sim = two_clusters(4);
    sim.run(&Workload::deployment("middle", 2, "7").priority(100), 2);
    sim.run(&Workload::deployment("low", 2, "7").priority(10), 4);
    sim.wait(100);
    let prediction =
        predict_and_apply(&mut sim, 1, &Workload::deployment("urgent", 1, "7").priority(1_000_000));
    let victims =
        Vec::from_iter(prediction.preempted.iter().map(|row| (&*row.cluster, row.priority, row.machines)));
    assert_eq!(victims, [("c0", Some(10), 1)]);
    assert_eq!(prediction.unmet[0].priority, 10);
}

#[test]
fn seeded_workloads_end_as_predicted() {
    for seed in 0..20 {
        let (mut rng, mut sim) = (Rng::new(seed), two_clusters(14));
        let mut draw = |below: u32| rng.range(0..=below - 1);
        let pods = 2 + draw(6);
        sim.run(&Workload::deployment("base", pods, "5"), pods as usize);
        sim.wait(100);
        let added =
            Workload::deployment("added", 1 + draw(12), ["1", "2", "5", "7", "500"][draw(5) as usize]);
        predict_and_apply(&mut sim, draw(2) as usize, &added);
    }
}
