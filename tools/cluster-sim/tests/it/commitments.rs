//! Clusters share what the fleet has prepaid, and count the cost of each node.

use bigfleet_cluster_sim::{Call, Event, MachineClass, Rng, Settings, Workload};
use bigfleet_types::{Machine, MachineState};

use crate::harness::Sim;
use crate::pools::of_type;

/// The type `reserved` costs more than `other`, which has the same size.
fn two_types(clusters: usize) -> Sim {
    let class = |name, price| MachineClass::new(name, 24, "8", "32Gi", price);
    let fleet = vec![class("reserved", 0.4), class("other", 0.15)];
    Sim::with(Settings { fleet, clusters, ..Settings::default() })
}

/// It has a price that suits any amount.
fn commitment(types: &str, covers: &str) -> String {
    priced(types, covers, "dollarsPerHour: 1, priceConfirmed: true")
}

fn priced(types: &str, covers: &str, price: &str) -> String {
    let requirement = format!("{{key: node.kubernetes.io/instance-type, operator: In, values: [{types}]}}");
    format!("commitments: [{{name: prepaid, requirements: [{requirement}], covers: {{{covers}}}, {price}}}]")
}

fn hosts(sim: &Sim) -> impl Iterator<Item = &Machine> {
    sim.world.provider_machines().filter(|machine| machine.state != MachineState::Speculative)
}

/// The hosts of the types `reserved` and `other`.
fn counts(sim: &Sim) -> [usize; 2] {
    ["reserved", "other"].map(|name| hosts(sim).filter(|host| &*host.instance_type == name).count())
}

fn evictions(sim: &Sim) -> usize {
    sim.count(|event| matches!(event, Event::Evicted { .. }))
}

fn creates(sim: &Sim) -> usize {
    sim.count(|event| matches!(event, Event::Called { call: Call::Create, .. }))
}

/// Gives each cluster this many pods that fill a machine.
fn deploy(sim: &mut Sim, pods: &[u32]) {
    for (cluster, replicas) in pods.iter().enumerate() {
        sim.apply_in(cluster, &Workload::deployment("web", *replicas, "7"));
    }
}

#[test]
fn clusters_that_buy_at_once_take_a_commitment_only_once() {
    let mut sim = two_types(3);
    sim.set_policy(&commitment("reserved", "cpu: 32"));
    deploy(&mut sim, &[3, 3, 3]);
    sim.wait(1800);
    assert_eq!((counts(&sim), creates(&sim), evictions(&sim)), ([4, 5], 9, 0));
    assert_eq!(sim.problems(), [""; 0]);
}

#[test]
fn a_partly_covered_machine_is_bought_only_if_its_rest_is_cheaper() {
    for (cpus, expected) in [(14, [2, 1]), (10, [1, 2])] {
        let mut sim = two_types(1);
        sim.set_policy(&commitment("reserved", &format!("cpu: {cpus}")));
        deploy(&mut sim, &[3]);
        sim.wait(1800);
        assert_eq!((counts(&sim), evictions(&sim)), (expected, 0), "{cpus} CPUs");
    }
}

#[test]
fn what_one_cluster_frees_attracts_the_pods_of_another() {
    let mut sim = two_types(3);
    sim.set_policy(&commitment("reserved", "machines: 2"));
    deploy(&mut sim, &[2]);
    sim.wait(120);
    (1..3).for_each(|cluster| sim.apply_in(cluster, &Workload::deployment("web", 2, "7")));
    sim.wait(600);
    sim.kubectl("delete deployment web");
    let before = evictions(&sim);
    sim.wait(3600);
    assert_eq!((counts(&sim), evictions(&sim) - before), ([2, 2], 2));
}

#[test]
fn only_one_of_several_clusters_replaces_a_node_to_free_the_last_uncovered_part() {
    let mut sim = two_types(3);
    sim.set_policy(&commitment("reserved", "machines: 6"));
    deploy(&mut sim, &[2, 2, 2]);
    sim.wait(600);
    sim.set_policy(&commitment("reserved", "machines: 5"));
    sim.wait(3600);
    assert_eq!((counts(&sim), creates(&sim), evictions(&sim)), ([5, 1], 7, 1));
}

#[test]
fn a_commitment_with_an_implausible_price_attracts_no_pod_and_is_reported() {
    for (covers, price) in [("cpu: 800", "0.25"), ("cpu: 16", "0"), ("cpu: 16", "365")] {
        let mut sim = two_types(1);
        deploy(&mut sim, &[2]);
        sim.wait(600);
        sim.set_policy(&priced("reserved", covers, &format!("dollarsPerHour: {price}")));
        sim.kubectl("scale deployment web --replicas=3");
        sim.wait(3600);
        assert_eq!((counts(&sim), evictions(&sim)), ([0, 3], 0));
        assert_eq!(sim.problems(), ["commitment_implausible"]);
    }
}

#[test]
fn a_mistyped_edit_moves_no_pod_off_the_covered_hosts() {
    let mut sim = two_types(1);
    sim.set_policy(&priced("reserved", "cpu: 16", "dollarsPerHour: 0.5"));
    deploy(&mut sim, &[4]);
    sim.wait(600);
    assert_eq!((counts(&sim), sim.problems()), ([2, 2], vec![]));
    sim.set_policy(&priced("reserved", "cpu: 160", "dollarsPerHour: 0.5"));
    sim.wait(3600);
    assert_eq!((counts(&sim), evictions(&sim)), ([2, 2], 0));
}

#[test]
fn a_commitment_without_a_price_is_used_and_reported() {
    let mut sim = two_types(1);
    sim.set_policy(&priced("reserved", "cpu: 16", ""));
    deploy(&mut sim, &[3]);
    sim.wait(600);
    assert_eq!(counts(&sim), [2, 1]);
    assert_eq!(sim.problems(), ["commitment_unpriced"]);
}

#[test]
fn the_end_of_a_commitment_moves_no_protected_pod_and_is_reported() {
    let mut sim = two_types(1);
    let policy = commitment("reserved", "machines: 3");
    sim.set_policy(&policy);
    sim.apply(&Workload::deployment("db", 1, "7").annotation("karpenter.sh/do-not-disrupt", "true"));
    sim.run(&Workload::deployment("web", 2, "7"), 3);
    sim.set_policy(&policy.replace("name: prepaid", "name: prepaid, until: 2020-01-01"));
    sim.wait(3600);
    assert_eq!((counts(&sim), evictions(&sim)), ([1, 2], 2));
    assert_eq!(sim.problems(), ["commitment_expired"]);
}

#[test]
fn the_successor_of_a_covered_node_takes_over_its_part() {
    let mut sim = two_types(1);
    sim.set_policy(&commitment("reserved", "machines: 1"));
    sim.run(&Workload::deployment("web", 1, "7"), 1);
    sim.kubectl("annotate node node-001 bigfleet.lucy.sh/replace=true");
    sim.wait(3600);
    assert_eq!((counts(&sim), creates(&sim), evictions(&sim)), ([1, 0], 2, 1));
}

#[test]
fn nothing_is_bought_or_kept_only_to_use_a_commitment() {
    let mut sim = two_types(1);
    sim.set_policy(&commitment("reserved", "machines: 5"));
    sim.run(&Workload::deployment("web", 1, "7"), 1);
    sim.kubectl("delete deployment web");
    sim.wait(1800);
    assert_eq!((counts(&sim), creates(&sim), sim.problems().len()), ([0, 0], 1, 0));
}

#[test]
fn a_commitment_that_a_pool_excludes_or_that_matches_nothing_is_reported() {
    let mut sim = two_types(1);
    sim.pool("main", &of_type("other", ""));
    sim.set_policy(&commitment("reserved", "machines: 2"));
    sim.run(&Workload::deployment("web", 1, "7"), 1);
    sim.wait(900);
    assert_eq!((counts(&sim), sim.problems()), ([0, 1], vec!["commitment_idle".to_owned()]));
    let now = sim.world.now();
    let cause = sim.world.shard(0).unwrap().problems(now).remove(0).cause;
    assert!(
        cause.contains("pool main of") && cause.contains("requirement on node.kubernetes.io/instance-type"),
        "{cause}"
    );
    sim.set_policy(&commitment("misspelt", "machines: 2"));
    sim.wait(30);
    assert_eq!(sim.problems(), ["commitment_unmatched"]);
}

#[test]
fn a_limit_in_dollars_counts_list_prices() {
    let mut sim = two_types(1);
    let limit = "fleet: {limits: {dollarsPerHour: 0.5}}";
    sim.set_policy(&format!("{limit}\n{}", commitment("reserved", "machines: 3")));
    deploy(&mut sim, &[3]);
    sim.wait(1800);
    // A covered machine would leave no room under the limit for the other two pods, also as a replacement.
    assert_eq!(counts(&sim), [0, 3]);
}

#[test]
fn a_cost_for_each_node_buys_fewer_and_merges_those_that_exist() {
    let fleet =
        [MachineClass::new("tiny", 24, "2", "8Gi", 0.09), MachineClass::new("large", 24, "8", "32Gi", 0.4)];
    let pods = Workload::deployment("web", 8, "2");
    for is_set_first in [true, false] {
        let mut sim = Sim::on(&fleet);
        sim.set_policy(if is_set_first { "defaults: {nodeCost: 0.2}" } else { "" });
        sim.run(&pods, 8);
        sim.expect(if is_set_first { "machines==2" } else { "machines==8" });
        sim.set_policy("defaults: {nodeCost: 0.2}");
        sim.wait(3600);
        sim.expect("machines==2 running==8");
    }
}

/// Two families in three sizes, of which a commitment covers the more expensive one, and three clusters whose demand
/// changes once.
fn settle_generated_fleet(seed: u64) {
    let mut rng = Rng::new(seed);
    let family = |name: &'static str, cents: u32| {
        [2, 4, 8].map(move |cpus| {
            let price = f64::from(cents * cpus) / 100.0;
            MachineClass::new(
                &format!("{name}{cpus}"),
                30,
                &cpus.to_string(),
                &format!("{}Gi", 4 * cpus),
                price,
            )
        })
    };
    let fleet = [family("m", 5), family("c", rng.range(2..=4))].concat();
    let mut sim = Sim::with(Settings { seed, fleet, clusters: 3, trace: false, ..Settings::default() });
    let cpus = rng.range(5..=50);
    sim.set_policy(&commitment("m2, m4, m8", &format!("cpu: {cpus}")));
    for cluster in 0..3 {
        for (name, cpu) in [("small", "900m"), ("large", "3")] {
            sim.apply_in(cluster, &Workload::deployment(name, rng.range(0..=6), cpu));
        }
        sim.wait(rng.range(0..=30).into());
    }
    sim.wait(600);
    for cluster in 0..3 {
        sim.world
            .kubectl(cluster, &format!("scale deployment small large --replicas={}", rng.range(0..=4)))
            .unwrap();
    }
    sim.wait(5400);
    let actions =
        |sim: &Sim| sim.count(|event| matches!(event, Event::Called { .. } | Event::Evicted { .. }));
    let before = actions(&sim);
    sim.wait(1800);
    assert_eq!(actions(&sim), before, "seed {seed} does not come to rest");
    let size = |host: &Machine| host.instance_type[1..].parse::<u32>().unwrap();
    let (covered, paid): (Vec<_>, Vec<_>) = hosts(&sim).partition(|host| host.instance_type.starts_with('m'));
    let unused = cpus.saturating_sub(covered.into_iter().map(size).sum());
    assert!(
        paid.into_iter().all(|host| size(host) > unused),
        "seed {seed} pays while {unused} CPUs are free"
    );
    (0..3).for_each(|cluster| sim.expect_in(cluster, "pending==0 killed==0"));
}

#[test]
fn steady_demand_comes_to_rest_and_pays_for_no_machine_that_could_be_free() {
    let seeds = std::env::var("COMMITMENT_SEEDS").map_or(6, |count| count.parse().unwrap());
    (0..seeds).for_each(settle_generated_fleet);
}
