//! The weights of pools hold after the purchase, and one pool's trouble does not stop another.

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Workload};

use crate::disruption_kit::{is_launch, node_uids};
use crate::harness::Sim;
use crate::pools::{POOL, large, of_type};

/// The pool `first` is preferred, although its machines cost more. `more` are further fields of its spec.
fn two_pools(more: &str) -> Sim {
    let class = |name, price| MachineClass::new(name, 12, "8", "32Gi", price);
    let mut sim = Sim::on(&[class("costly", 0.9), class("cheap", 0.16)]);
    sim.pool("first", &of_type("costly", &format!("weight: 50, disruption: {{drift: true}}, {more}")));
    sim.pool("second", &of_type("cheap", "disruption: {drift: true}"));
    sim
}

fn nodes_in(sim: &Sim, pool: &str) -> usize {
    sim.labels(POOL).into_iter().filter(|name| *name == pool).count()
}

fn publish_new_revision(sim: &mut Sim) {
    sim.world.set_flags("operator", "--bootstrap-revision=two --node-failure-timeout=60s").unwrap();
    sim.restart(Process::Operator(0));
}

#[test]
fn scale_down_empties_the_lower_weight_first_whatever_it_costs() {
    for nodes in [2_usize, 4] {
        let mut sim = two_pools(&format!("limits: {{nodes: '{nodes}'}}"));
        sim.apply(&Workload::deployment("web", 0, "2"));
        sim.apply(&Workload::deployment("batch", 0, "2"));
        for replicas in (2..=4 * nodes).step_by(2) {
            sim.kubectl(&format!("scale deployment web batch --replicas={replicas}"));
            sim.reach(300, &format!("running=={}", 2 * replicas));
        }
        let joins = format!("joins=={}", 2 * nodes);
        sim.expect(&joins);
        sim.kubectl("delete deployment batch");
        sim.wait(3600);
        assert_eq!(sim.labels(POOL), vec!["first"; nodes]);
        sim.expect(&format!("{joins} pending==0"));
    }
}

#[test]
fn no_pod_is_moved_to_a_lower_weight_for_its_cost() {
    let mut sim = two_pools("");
    sim.run(&Workload::deployment("web", 1, "1"), 1);
    sim.run(&Workload::deployment("pinned", 1, "1").select(POOL, "second"), 2);
    sim.wait(3600);
    sim.expect("machines==2 evictions==0");
}

#[test]
fn pods_return_when_the_preferred_pool_has_stock_again() {
    let mut sim = two_pools("");
    sim.world.set_flags("provider", "--async-stock-out=costly").unwrap();
    sim.run(&large("web", 3), 3);
    sim.wait(1800);
    assert_eq!(sim.labels(POOL), ["second"; 3]);
    sim.expect("evictions==0");
    sim.world.set_flags("provider", "--async-stock-out=none").unwrap();
    sim.wait(2 * 3600);
    assert_eq!(sim.labels(POOL), ["first"; 3]);
    sim.expect("running==3 evictions==3");
    assert!(sim.world.timeline().contains("its pods return to a pool of higher weight"));
}

#[test]
fn no_pod_returns_to_a_pool_that_is_no_longer_preferred() {
    let edits: [fn(&mut Sim); 2] = [
        |sim| sim.pool("second", &of_type("cheap", "weight: 50")),
        |sim| sim.kubectl("delete capacitypool second"),
    ];
    for edit in edits {
        let mut sim = two_pools("");
        sim.world.set_flags("provider", "--async-stock-out=costly").unwrap();
        sim.run(&large("web", 1), 1);
        sim.wait(1800);
        sim.world.set_flags("provider", "--async-stock-out=none").unwrap();
        sim.next(2 * 3600, |event| matches!(event, Event::Joined { .. }));
        sim.world.pause_shards(true);
        sim.wait(20);
        edit(&mut sim);
        sim.wait(10);
        sim.world.pause_shards(false);
        sim.wait(900);
        sim.expect("running==1 evictions==0 cents==16");
    }
}

#[test]
fn pods_return_only_as_far_as_the_preferred_pools_limit_allows() {
    // The limit leaves room for a pod, but not for its machine.
    let mut sim = two_pools("limits: {cpu: '14'}");
    sim.run(&large("web", 4), 4);
    sim.wait(3600);
    assert_eq!(nodes_in(&sim, "first"), 1);
    sim.expect("joins==4 evictions==0");
    sim.pool("first", &of_type("costly", "weight: 50, disruption: {drift: true}, limits: {cpu: '22'}"));
    sim.wait(3600);
    assert_eq!(nodes_in(&sim, "first"), 2);
    sim.expect("running==4 joins==5 evictions==1");
}

#[test]
fn a_pod_that_waits_for_two_full_pools_gets_the_first_room_in_the_lower_one() {
    let mut sim = Sim::on(&[MachineClass::default(), MachineClass::new("small", 4, "2", "8Gi", 0.1)]);
    sim.pool("first", "{weight: 50, limits: {nodes: '1'}}");
    sim.pool("second", "{limits: {nodes: '1'}}");
    sim.run(&large("web", 1), 1);
    sim.run(&Workload::deployment("api", 1, "1").select(POOL, "second"), 2);
    sim.kubectl("scale deployment web --replicas=2");
    sim.wait(30);
    sim.kubectl("delete deployment api");
    sim.next(200, |event| matches!(event, Event::Called { call: Call::Drain, .. }));
    sim.next(10, is_launch);
    sim.reach(60, "running==2");
}

#[test]
fn a_due_node_whose_pool_is_sold_out_is_replaced_in_the_next_pool() {
    let mut sim = two_pools("");
    sim.run(&large("web", 2), 2);
    sim.world.set_flags("provider", "--async-stock-out=costly").unwrap();
    publish_new_revision(&mut sim);
    sim.wait(900);
    assert_eq!(sim.labels(POOL), ["second"; 2]);
    sim.expect("running==2 evictions==2");
}

#[test]
fn a_failing_rollout_pauses_only_its_pool() {
    for image in ["never-joins", "pods-crash-after-10s"] {
        let mut sim = two_pools("");
        sim.run(&large("model", 3).select(POOL, "first"), 3);
        sim.run(&large("web", 3).select(POOL, "second"), 6);
        let before = node_uids(&sim.world);
        sim.world.set_flags("provider", &format!("--image={image} --image-for-type=costly")).unwrap();
        publish_new_revision(&mut sim);
        let old = |sim: &Sim| node_uids(&sim.world).iter().filter(|uid| before.contains(uid)).count();
        let state = |sim: &Sim| (old(sim), sim.world.running(0));
        let expected = if image == "never-joins" { (3, 6) } else { (2, 5) };
        sim.wait(900);
        assert_eq!(state(&sim), expected);
        // The pause is saved for its pool.
        sim.restart(Process::Operator(0));
        sim.wait(1800);
        assert_eq!(state(&sim), expected);
    }
}
