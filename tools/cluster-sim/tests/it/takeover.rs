//! BigFleet holds a NodePool only while it can buy for it, and its CapacityPool follows it. No Karpenter runs here.

use bigfleet_cluster_sim::{Event, MachineClass, Process, Workload};
use serde_json::{Value, json};

use crate::harness::Sim;
use crate::pools::{large, object};

fn node_pool(name: &str, more: &str) -> Value {
    object("NodePool", name, &format!("{{template: {{spec: {{requirements: []}}}}, {more}}}"))
}

fn taken(more: &str) -> Value {
    let mut pool = node_pool("web", &format!("disruption: {{budgets: [{{nodes: '0'}}]}}, {more}"));
    pool["metadata"]["annotations"] = json!({"bigfleet.lucy.sh/cluster-id": "*"});
    pool
}

fn holding(pools: &[Value]) -> Sim {
    let mut class = MachineClass::new("m", 6, "8", "32Gi", 0.4);
    class.labels.insert(bigfleet_types::keys::NODE_CLASS.to_owned(), "c0.web".to_owned());
    let mut sim = Sim::on(&[class]);
    sim.create(pools);
    sim.wait(40);
    assert_eq!(sim.world.held_pools(0), ["web"], "{}", sim.world.pool_status(0, "web"));
    sim
}

/// For how many of the next seconds Karpenter may buy.
fn open_seconds(sim: &mut Sim, seconds: usize) -> usize {
    let is_open = |_: &usize| {
        sim.wait(1);
        sim.world.held_pools(0).is_empty()
    };
    (0..seconds).filter(is_open).count()
}

#[test]
fn a_healthy_pool_stays_held_through_purchases_and_restarts() {
    let mut sim = holding(&[taken("")]);
    sim.apply(&large("web", 3));
    let mut open = open_seconds(&mut sim, 200);
    for process in [Process::Operator(0), Process::Shard] {
        sim.restart(process);
        open += open_seconds(&mut sim, 100);
    }
    assert_eq!((open, &*sim.condition("web", "Held")), (0, "True Held "));
    sim.expect("running==3 joins==3");
}

#[test]
fn karpenter_buys_while_a_part_is_down_or_paused() {
    let faults: [fn(&mut Sim, bool); 3] = [
        |sim, is_on| if is_on { sim.world.kill(Process::Shard) } else { sim.world.start(Process::Shard) },
        |sim, is_on| {
            if is_on { sim.world.kill(Process::Operator(0)) } else { sim.world.start(Process::Operator(0)) }
        },
        |sim, is_on| sim.world.pause_shards(is_on),
    ];
    for fault in faults {
        let mut sim = holding(&[taken("")]);
        sim.run(&large("web", 1), 1);
        fault(&mut sim, true);
        sim.until(60, |world| world.held_pools(0).is_empty());
        assert_eq!(open_seconds(&mut sim, 300), 300);
        fault(&mut sim, false);
        sim.until(60, |world| world.held_pools(0) == ["web"]);
        sim.run(&large("more", 1), 2);
        sim.expect("joins==2 evictions==0");
    }
}

#[test]
fn a_pod_that_neither_can_serve_opens_the_pool_once_in_ten_minutes() {
    let mut sim = holding(&[taken("")]);
    sim.apply(&Workload::deployment("huge", 1, "64"));
    sim.until(45, |world| world.held_pools(0).is_empty());
    sim.wait(40);
    sim.kubectl("scale deployment huge --replicas=3");
    assert_eq!(open_seconds(&mut sim, 500), 0);
    assert!(sim.warnings("huge").contains("Karpenter may now buy one in the NodePool web"));
    assert_eq!(sim.world.placement_stats(0).unwrap().fallback_pods, 1);
    assert!((20..40).contains(&open_seconds(&mut sim, 300)));
}

#[test]
fn a_limit_keeps_the_pool_held_and_the_lower_one_applies() {
    for (of_node_pool, own) in [(16, 80), (80, 16)] {
        let mut sim = holding(&[taken(&format!("limits: {{cpu: {of_node_pool}}}"))]);
        sim.pool("web", &format!("{{limits: {{cpu: {own}}}}}"));
        sim.wait(5);
        sim.apply(&large("web", 4));
        assert_eq!(open_seconds(&mut sim, 300), 0);
        sim.expect("running==2 machines==2");
    }
}

#[test]
fn a_pool_without_a_fallback_stays_held() {
    let mut pool = taken("");
    pool["metadata"]["labels"] = json!({"bigfleet.lucy.sh/fallback": "never"});
    let mut sim = holding(&[pool]);
    sim.apply(&Workload::deployment("huge", 1, "64"));
    sim.world.pause_shards(true);
    assert_eq!(open_seconds(&mut sim, 200), 0);
}

#[test]
fn nothing_is_bought_for_pods_while_the_policy_is_missing() {
    let mut sim = holding(&[taken("")]);
    sim.kubectl("delete validatingadmissionpolicy bigfleet-gate");
    sim.wait(20);
    sim.apply(&large("web", 1));
    sim.wait(100);
    sim.expect("creates==0");
    let why = "Karpenter buys for the NodePool web at present, because there is no policy";
    assert_eq!(sim.count(|event| matches!(event, Event::Told { message, .. } if message.contains(why))), 1);
}

#[test]
fn a_pod_gets_the_pool_that_karpenter_would_choose() {
    // Karpenter would go on to the held pool if its first one cannot serve the pod.
    for (own_weight, seconds) in [(90, 0..20), (10, 30..50)] {
        let mut sim = holding(&[taken(&format!("weight: {own_weight}")), node_pool("other", "weight: 50")]);
        let began = sim.world.elapsed();
        sim.apply(&large("web", 1));
        sim.reach(60, "creates==1");
        assert!(seconds.contains(&(sim.world.elapsed() - began).as_secs()), "{own_weight}");
    }
}

#[test]
fn the_capacity_pool_follows_its_node_pool_and_goes_with_the_takeover() {
    let mut sim = holding(&[taken("limits: {cpu: 16}")]);
    sim.create(&[taken("limits: {cpu: 24}")]);
    sim.until(10, |world| world.pool_spec(0, "web")["limits"]["cpu"] == "24");
    let spec = sim.world.pool_spec(0, "web").clone();
    assert_eq!(spec["disruption"]["budgets"], json!([{"nodes": "10%"}]));
    sim.kubectl("delete capacitypool web");
    sim.until(20, |world| *world.pool_spec(0, "web") == spec);
    sim.create(&[node_pool("web", "")]);
    sim.until(20, |world| world.pool_spec(0, "web").is_null() && world.held_pools(0).is_empty());
}

#[test]
fn a_parked_pool_keeps_its_capacity_pool_and_needs_no_gate() {
    let mut parked = taken("limits: {cpu: 0}");
    parked["metadata"]["annotations"]["bigfleet.lucy.sh/cluster-id"] = "c0".into();
    let mut sim = Sim::with_pool("{limits: {cpu: 800}}");
    parked["metadata"]["name"] = "main".into();
    sim.create(&[parked]);
    sim.run(&large("web", 2), 2);
    assert_eq!(*sim.world.pool_spec(0, "main"), json!({"limits": {"cpu": 800}}));
}
