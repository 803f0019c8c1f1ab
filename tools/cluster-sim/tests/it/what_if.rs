//! Predictions for clusters that report whole pods, against the real operator and a scheduler.

use bigfleet_cluster_sim::{MachineClass, Rng, Settings, Workload};
use bigfleet_what_if::{Change, Prediction, predict};

use crate::harness::{HOSTNAME, Sim, ZONE};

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

/// One to four workloads, each with one kind of constraint or none.
fn generate(rng: &mut Rng) -> Vec<Workload> {
    let count = rng.range(1..=4);
    let workload = |number: u32| {
        let name = format!("w{number}");
        let plain = Workload::deployment(&name, rng.range(1..=7), ["300m", "1", "2", "3", "5"][rng.index(5)]);
        let earlier = format!("w{}", rng.range(0..=number.saturating_sub(1)));
        match rng.index(13) {
            0 => plain.anti_affinity(HOSTNAME, &name),
            1 => plain.anti_affinity(ZONE, &name),
            2 => plain.anti_affinity(HOSTNAME, &earlier),
            3 => plain.affinity(ZONE, &earlier),
            4 => plain.spread(ZONE),
            5 => plain.spread(HOSTNAME),
            6 => plain.host_port([80, 443][rng.index(2)]),
            7 => plain.select(ZONE, ["zone-b", "zone-x"][usize::from(rng.percent(20))]),
            8 => plain.node_affinity(&[("pool", "In", &["none"]), (ZONE, "NotIn", &["zone-a"])]),
            9 => plain.select("kubernetes.io/os", "linux").request("memory", ["12Gi", "40Gi"][rng.index(2)]),
            _ => plain,
        }
    };
    (0..count).map(workload).collect()
}

/// Machines bought, cents an hour at rest, and pods without a node: as predicted, and in the closed loop.
fn compare(seed: u64) -> [[i64; 3]; 2] {
    let workloads = generate(&mut Rng::new(seed));
    let zones = ["zone-a", "zone-b", "zone-c"].map(str::to_owned).to_vec();
    let fleet = vec![MachineClass { count: 45, zones, ..MachineClass::default() }];
    let mut sim = Sim::with(Settings { seed, fleet, trace: false, ..Settings::default() });
    let objects = Vec::from_iter(workloads.iter().flat_map(Workload::manifests));
    let manifest = serde_json::json!({ "kind": "List", "items": objects }).to_string();
    let change = Change::AddManifest { cluster: "c0".to_owned(), manifest };
    let prediction = predict(&sim.world.export().unwrap(), &[change], None).unwrap();
    sim.world.apply(0, &objects).unwrap();
    sim.wait(240);
    let cents = format!("{:.0}", prediction.with.dollars_per_hour * 100.0).parse().unwrap();
    let unmet: u64 = prediction.unmet.iter().filter_map(|row| row.pods).sum();
    let live = sim.world.figure(0);
    let both = [
        [prediction.with.bought, cents, unmet.try_into().unwrap()],
        ["joins", "cents", "pending"]
            .map(|name| (0..100_000).find(|n| live.expect(&format!("{name}=={n}")).is_ok()).unwrap()),
    ];
    if both[0] != both[1] {
        println!("seed {seed}: {both:?}");
        workloads.iter().for_each(|workload| println!("  {workload}"));
    }
    both
}

/// The scheduler spreads pods over nodes in the random order in which they join, so it may strand room that the
/// prediction uses. That is the tolerance. `WHAT_IF_SEEDS=600` runs more seeds.
#[test]
fn generated_manifests_end_as_predicted() {
    let seeds: u64 = std::env::var("WHAT_IF_SEEDS").map_or(16, |count| count.parse().unwrap());
    let (mut exact, mut same_cost, mut gangs_bought_twice) = (0, 0, 0);
    for seed in 0..seeds {
        let [predicted, live] = compare(seed);
        let [bought, cents, unmet] = [0, 1, 2].map(|at| predicted[at].abs_diff(live[at]));
        // Only the first workload can be a gang. If the scheduler starts it in another zone, each of its up to seven
        // pods may need a second machine. Only steering can keep the scheduler from that, and it is off by default.
        let has_gang = generate(&mut Rng::new(seed))[0].to_string().contains("podAffinity");
        assert!(
            unmet == 0 && cents <= 80 && bought <= if has_gang { 7 } else { 4 },
            "seed {seed}: predicted {predicted:?}, live {live:?}"
        );
        gangs_bought_twice += u64::from(bought > 4);
        exact += u64::from(predicted == live);
        same_cost += u64::from(cents == 0);
    }
    println!(
        "of {seeds} seeds, {exact} are exact and {same_cost} have the same cost; {gangs_bought_twice} buy twice for a gang"
    );
    assert!(
        gangs_bought_twice <= 1 + seeds / 100,
        "{gangs_bought_twice} of {seeds} seeds buy twice for a gang"
    );
    assert!(exact * 10 >= seeds * 7 && same_cost * 10 >= seeds * 8);
}
