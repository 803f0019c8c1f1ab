//! A rollout waits for the pods that it has moved, and a new revision ends that wait.

use bigfleet_cluster_sim::{Process, Workload};
use serde_json::{Value, json};

use crate::disruption_kit::{
    are_replaced, install, is_eviction, large, node_uids, publish, reasons, set_pool,
};
use crate::harness::Sim;

fn pool(revision: &str) -> Value {
    let template = json!({"metadata": {"labels": {"example.com/image": revision}}});
    json!({"disruption": {"drift": true}, "template": template})
}

/// Where a revision comes from.
#[derive(Debug, Clone, Copy)]
enum Source {
    Provider,
    Pool,
    Bootstrap,
}

/// Hosts boot `image` from now on. Revision `1` is the first one, so a return to it is a rollback.
fn change(sim: &mut Sim, source: Source, revision: &str, image: &str) {
    sim.world.set_flags("provider", &format!("--image={image}")).unwrap();
    match source {
        Source::Provider => publish(sim, image),
        Source::Pool => set_pool(sim, &pool(revision)),
        Source::Bootstrap => {
            sim.world.set_flags("operator", &format!("--bootstrap-revision={revision}")).unwrap();
            sim.restart(Process::Operator(0));
        }
    }
}

/// `workloads` Deployments, each with `replicas` nodes.
fn cluster(workloads: u32, replicas: u32) -> Sim {
    let mut sim = install(&pool("1"));
    for number in 1..=workloads {
        sim.run(&large(&format!("app{number}"), replicas), (number * replicas) as usize);
    }
    sim.wait(30);
    sim
}

#[test]
fn a_rollout_stops_when_pods_fail_after_they_were_ready() {
    for (workloads, replicas) in [(1, 8), (8, 1)] {
        let mut sim = cluster(workloads, replicas);
        publish(&mut sim, "pods-crash-after-10s");
        sim.wait(1800);
        sim.expect("running==7 evictions==1 cordoned==0");
        assert!(reasons(&sim).contains("has no Ready successor"));
        sim.restart(Process::Operator(0));
        sim.wait(3 * 3600);
        sim.expect("running==7 evictions==1 machines==8");
    }
}

#[test]
fn expiry_stops_for_a_bad_image_also_when_nodes_expire_one_by_one() {
    for gap in [0, 300] {
        let mut sim = install(&json!({"template": {"spec": {"expireAfter": "1h"}}}));
        for number in 1..=4 {
            sim.run(&large(&format!("app{number}"), 1), number);
            sim.wait(gap);
        }
        sim.world.set_flags("provider", "--image=pods-crash-after-10s").unwrap();
        sim.wait(3600 + 900 - 2 * gap);
        sim.expect("running==3 evictions==1");
    }
}

#[test]
fn a_rollout_continues_once_the_failed_workload_is_deleted() {
    let mut sim = cluster(3, 1);
    publish(&mut sim, "pods-crash-after-10s");
    let evicted = sim.next(120, is_eviction).to_string();
    sim.world.set_flags("provider", "--image=good").unwrap();
    sim.wait(400);
    sim.expect("evictions==1");
    let app = ["app1", "app2", "app3"].into_iter().find(|app| evicted.contains(app)).unwrap();
    sim.kubectl(&format!("delete deployment {app}"));
    sim.reach(900, "evictions==3 running==2");
}

#[test]
fn an_unready_pod_that_no_rollout_has_moved_delays_none() {
    let mut sim = cluster(1, 3);
    sim.apply(&Workload::deployment("broken", 1, "1").annotation("kubelet.example/crashes", "yes"));
    sim.wait(30);
    let old = node_uids(&sim.world);
    publish(&mut sim, "good");
    sim.until(300, |world| are_replaced(world, &old));
}

#[test]
fn a_rollback_replaces_the_bad_node_at_once_and_no_other() {
    for source in [Source::Pool, Source::Bootstrap] {
        for (image, seconds) in
            [("pods-never-start", 20), ("pods-never-start", 700), ("pods-crash-after-5s", 30)]
        {
            let mut sim = cluster(1, 3);
            change(&mut sim, source, "2", image);
            sim.next(120, is_eviction);
            sim.wait(seconds);
            sim.expect("running==2");
            change(&mut sim, source, "1", "good");
            sim.reach(90, "running==3");
            sim.wait(600);
            sim.expect("running==3 machines==3 evictions==2");
        }
    }
}

#[test]
fn a_fixed_image_goes_to_the_bad_node_first_and_then_to_the_others() {
    for source in [Source::Provider, Source::Pool, Source::Bootstrap] {
        for seconds in [20, 700] {
            let mut sim = cluster(4, 1);
            change(&mut sim, source, "2", "pods-never-start");
            sim.next(120, is_eviction);
            sim.wait(seconds);
            let old = node_uids(&sim.world);
            change(&mut sim, source, "3", "good");
            sim.reach(90, "running==4");
            sim.expect("evictions==2");
            sim.until(400, |world| are_replaced(world, &old));
            sim.reach(60, "running==4 evictions==5");
        }
    }
}

#[test]
fn a_second_bad_image_costs_no_further_pod() {
    let mut sim = cluster(4, 1);
    publish(&mut sim, "pods-crash-after-10s");
    sim.wait(300);
    publish(&mut sim, "pods-never-start");
    sim.wait(3600);
    sim.expect("running==3 evictions==2");
}

#[test]
fn a_new_revision_frees_the_node_whose_drain_was_waiting_or_had_failed() {
    for seconds in [20, 700] {
        let mut sim = install(&pool("1"));
        sim.run(&Workload::deployment("first", 2, "2"), 2);
        sim.run(&Workload::deployment("second", 2, "1"), 4);
        publish(&mut sim, "pods-never-start");
        sim.next(120, is_eviction);
        sim.wait(seconds);
        sim.expect("running==3 evictions==1");
        let old = node_uids(&sim.world);
        publish(&mut sim, "good");
        sim.until(400, |world| world.running(0) == 4 && are_replaced(world, &old));
    }
}

#[test]
fn an_edit_of_the_pool_ends_the_wait_after_machines_that_never_joined() {
    let mut sim = cluster(1, 2);
    change(&mut sim, Source::Pool, "2", "never-joins");
    sim.wait(2 * 3600);
    sim.until(3600, |world| {
        world.placement_stats(0).unwrap().due_nodes.contains_key(&("drifted", "machine"))
    });
    sim.until(3600, |world| {
        world.placement_stats(0).unwrap().due_nodes.get(&("drifted", "backoff")) == Some(&2)
    });
    change(&mut sim, Source::Pool, "3", "good");
    sim.reach(300, "running==2 evictions==2");
}

#[test]
fn pods_that_fail_on_the_bad_image_after_the_rollback_do_not_delay_it() {
    let mut sim = cluster(1, 8);
    change(&mut sim, Source::Pool, "2", "pods-crash-after-100s");
    sim.until(300, |world| world.figure(0).expect("evictions>=3 running==7").is_ok());
    sim.until(300, |world| world.running(0) <= 6);
    change(&mut sim, Source::Pool, "1", "good");
    sim.wait(280);
    sim.expect("running==8");
}
