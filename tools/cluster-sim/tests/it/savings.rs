//! A cluster that comes to BigFleet settles near the cost that `bigfleet savings` has promised for it.

use std::fmt::Write as _;

use bigfleet_cluster_sim::{Event, MachineClass, Process, Rng, Settings, Workload};
use bigfleet_real_data::offerings;
use bigfleet_types::keys;
use bigfleet_what_if::savings::{self, Catalogue, Cluster, Options};
use serde_json::{Value, json};

use crate::harness::Sim;
use crate::pools::of_type;

/// Millicores and MiB.
const SHAPES: [(u32, u32); 9] = [
    (250, 512),
    (500, 1024),
    (500, 2048),
    (1000, 2048),
    (1000, 4096),
    (2000, 4096),
    (100, 256),
    (250, 1024),
    (2000, 8192),
];
/// The replicas of each shape in a cluster that fills twelve nodes of 8 CPUs to three quarters.
const REPLICAS: [u32; 9] = [18, 16, 14, 12, 10, 8, 20, 12, 4];
const DAEMON: (u32, u32) = (280, 256);

/// Three families of EC2, from 2 to 32 CPUs.
fn classes() -> Vec<MachineClass> {
    let mut all = offerings();
    all.retain(|one| {
        one.capacity_type == "on-demand"
            && one.of.allocatable_millicores < 32_000
            && ["c6a.", "m6a.", "r6a."].iter().any(|family| one.of.instance_type.starts_with(family))
    });
    let class = |one: &bigfleet_real_data::Offering| MachineClass {
        resources: one.allocatable(),
        ..MachineClass::new(&one.of.instance_type, 40, "", "", one.price)
    };
    all.iter().map(class).collect()
}

fn start(seed: u64, steering: bool) -> Sim {
    let mut sim = Sim::stopped(Settings { seed, fleet: classes(), trace: false, ..Settings::default() });
    sim.world.set_flags("operator", &format!("--steering={steering}")).unwrap();
    sim
}

/// Returns the number of pods.
fn deploy(sim: &mut Sim, replicas: [u32; 9]) -> usize {
    let sized = |workload: Workload, mib: u32| workload.request("memory", &format!("{mib}Mi"));
    sim.apply(&sized(Workload::daemon_set("agent", &format!("{}m", DAEMON.0)), DAEMON.1));
    let mut apps = Vec::from_iter(SHAPES.into_iter().zip(replicas).enumerate());
    apps.sort_by_key(|(_, (shape, _))| std::cmp::Reverse(*shape));
    for (at, ((cpu, mib), count)) in apps {
        sim.apply(&sized(Workload::deployment(&format!("app{at}"), count, &format!("{cpu}m")), mib));
        sim.wait(1);
    }
    let pods = replicas.iter().sum::<u32>() as usize;
    sim.until(300, |world| world.running(0) == pods);
    pods
}

fn pod(name: &str, node: &str, (kind, owner): (&str, &str), (cpu, mib): (u32, u32)) -> Value {
    let requests = json!({"cpu": format!("{cpu}m"), "memory": format!("{mib}Mi")});
    let owner =
        json!({"apiVersion": "apps/v1", "kind": kind, "name": owner, "uid": owner, "controller": true});
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "ownerReferences": [owner]},
           "spec": {"nodeName": node, "containers": [{"name": "c", "resources": {"requests": requests}}]}})
}

/// What `savings` estimates for the cluster as it is, in dollars an hour.
fn promised(sim: &Sim) -> f64 {
    let mut items = Vec::from_iter(sim.world.node_objects(0).map(|node| json!(node)));
    items.push(json!({"kind": "CapacityPool", "metadata": {"name": "main"}, "spec": {}}));
    let summary = sim.world.summary();
    for (node, pods) in summary.lines().filter_map(|line| line.strip_prefix("c0 ")?.split_once(':')) {
        if !["pending", "upcoming"].contains(&node) {
            items.push(pod(&format!("agent-{node}"), node, ("DaemonSet", "agent"), DAEMON));
            let of_name = |name: &str| {
                pod(name, node, ("ReplicaSet", &name[..4]), SHAPES[name[3..4].parse::<usize>().unwrap()])
            };
            items.extend(pods.split_whitespace().map(of_name));
        }
    }
    let mut prices = "instance_type,cpu,memory,pods,price\n".to_owned();
    for MachineClass { name, resources, price_per_hour, .. } in classes() {
        let [cpu, memory, pods] = ["cpu", "memory", "pods"].map(|name| &resources[name]);
        writeln!(prices, "{name},{cpu},{memory},{pods},{price_per_hour}").unwrap();
    }
    let mut cluster = Cluster::default();
    cluster.read(&json!({"kind": "List", "items": items}).to_string()).unwrap();
    let report = savings::report(&cluster, &Catalogue::read(&prices).unwrap(), &Options::default());
    report.unwrap().bigfleet.dollars_per_hour
}

fn seeds() -> std::ops::Range<u64> {
    0..std::env::var("SAVINGS_SEEDS").map_or(2, |count| count.parse().unwrap())
}

fn evictions(sim: &Sim) -> usize {
    sim.count(|event| matches!(event, Event::Evicted { .. }))
}

#[test]
fn a_cluster_that_is_taken_over_settles_near_the_estimate_and_moves_its_pods_once() {
    for seed in seeds() {
        let (mut rng, mut sim) = (Rng::new(seed), start(seed, true));
        let old_type =
            ["m6a.xlarge", "m6a.2xlarge", "r6a.xlarge", "r6a.2xlarge", "c6a.2xlarge"][rng.index(5)];
        sim.world.start_all();
        sim.pool("main", &of_type(old_type, "disruption: {drift: false}"));
        let pods = deploy(&mut sim, REPLICAS.map(|count| rng.range(count / 2..=count * 3 / 2)));
        sim.wait(30);
        let (before, promised) = (sim.world.cost(0), promised(&sim));

        // An operator that meets running nodes has taken them over.
        sim.world.kill(Process::Operator(0));
        sim.kubectl("delete upcomingnodes --all");
        sim.pool("main", "{disruption: {drift: false}}");
        sim.world.start(Process::Operator(0));
        sim.wait(3 * 3600);
        let (cost, evictions) = (sim.world.cost(0), evictions(&sim));
        println!(
            "seed {seed}: {old_type} ${before:.2}, promised ${promised:.2}, ${cost:.2}, {evictions} of {pods} moved"
        );
        assert!(cost <= 1.1 * promised && evictions <= pods + pods / 10, "seed {seed}");
        sim.expect(&format!("running=={pods} killed==0 cordoned==0"));
    }
}

#[test]
fn a_cluster_that_is_drained_one_node_at_a_time_settles_near_the_estimate() {
    for (seed, steering) in seeds().flat_map(|seed| [(seed, true), (seed, false)]) {
        let mut sim = start(seed, steering);
        let size = classes().into_iter().find(|class| class.name == "m6a.2xlarge").unwrap().resources;
        let old = (0..12).map(|at| {
            let labels = json!({keys::INSTANCE_TYPE: "m6a.2xlarge", keys::ZONE: "zone-a", "stage": "old"});
            json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": format!("old-{at}"), "labels": labels},
                   "status": {"allocatable": size}})
        });
        sim.world.apply(0, &Vec::from_iter(old)).unwrap();
        sim.wait(10);
        let (pods, promised) = (deploy(&mut sim, REPLICAS), promised(&sim));
        sim.world.start_all();
        sim.pool("main", "{disruption: {budgets: [{nodes: 10%}], consolidateAfter: 0s}}");
        sim.kubectl("cordon -l stage=old");
        for at in 0..12 {
            sim.kubectl(&format!("drain old-{at}"));
            sim.wait(35);
            sim.kubectl(&format!("delete node old-{at}"));
            sim.until(300, |world| world.running(0) == pods);
        }
        sim.wait(1800);
        let (cost, nodes) = (sim.world.cost(0), sim.world.nodes(0).len());
        println!(
            "seed {seed}, steering {steering}: promised ${promised:.2}, ${cost:.2} on {nodes} nodes, {} moved",
            evictions(&sim)
        );
        assert!(cost <= 1.1 * promised, "seed {seed}");
    }
}
