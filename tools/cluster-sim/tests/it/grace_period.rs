//! A pool's `terminationGracePeriod` ends the protections of a due node, and nothing else.

use std::time::Duration;

use bigfleet_cluster_sim::{Event, MachineClass, Process, Workload};
use bigfleet_types::keys;
use serde_json::{Value, json};

use crate::disruption_kit::{
    are_replaced, install, install_on, is_cordon, is_eviction, large, machines, node_uids, publish, set_pool,
};
use crate::harness::Sim;

fn pool(instance_type: &str) -> Value {
    let requirement = json!({"key": keys::INSTANCE_TYPE, "operator": "In", "values": [instance_type]});
    let template = json!({"spec": {"requirements": [requirement], "terminationGracePeriod": "2m"}});
    json!({"disruption": {"drift": true}, "template": template})
}

fn protected(name: &str, replicas: u32) -> Workload {
    large(name, replicas).annotation("karpenter.sh/do-not-disrupt", "true")
}

fn protected_nodes(nodes: u32) -> Sim {
    let mut sim = install(&pool("m"));
    sim.run(&protected("web", nodes), nodes as usize);
    sim.wait(30);
    sim
}

fn pause(sim: &mut Sim, is_paused: bool) {
    sim.world.set_flags("shard", &format!("--actuation-paused={is_paused}")).unwrap();
}

#[test]
fn a_pool_that_can_buy_nothing_evicts_nothing_at_the_deadline() {
    let mut sim = protected_nodes(4);
    set_pool(&mut sim, &pool("misspelt"));
    sim.wait(1800);
    sim.expect("running==4 evictions==0 cordoned==0");
    assert!(sim.warnings("Node/").contains("no machines can take its pods"));
}

#[test]
fn the_new_node_is_ready_before_a_protected_pod_is_evicted() {
    let mut sim = protected_nodes(2);
    publish(&mut sim, "good");
    sim.wait(110);
    sim.expect("joins==2 evictions==0");
    sim.next(120, is_eviction);
    assert_eq!(sim.count(|event| matches!(event, Event::Ready { .. })), 3);
    sim.wait(600);
    sim.expect("running==2 machines==2 joins==4 evictions==2 grace_cut==0");
    assert_eq!(sim.count(|event| matches!(event, Event::Unschedulable { .. })), 2);
    assert_eq!(sim.count(|event| matches!(event, Event::Told { reason: "BigFleetGracePeriodEnded", .. })), 2);
}

#[test]
fn the_deadline_ends_the_protection_of_a_job_and_of_a_cordon() {
    let mut sim = install(&pool("m"));
    sim.run(&Workload::job("batch", 1, "6", 100_000), 1);
    sim.run(&large("web", 2), 3);
    let old = node_uids(&sim.world);
    sim.kubectl(&format!("cordon {}", sim.world.node_of(0, "web").unwrap()));
    publish(&mut sim, "good");
    sim.wait(1200);
    assert!(are_replaced(&sim.world, &old));
    sim.expect("running==3 machines==3 evictions==3 killed==0");
}

#[test]
fn a_bad_image_stops_a_rollout_that_is_past_its_deadline() {
    for (image, evictions) in [("never-joins", 0), ("pods-never-start", 1)] {
        let mut sim = protected_nodes(4);
        publish(&mut sim, image);
        sim.wait(3600);
        sim.expect(&format!("evictions=={evictions}"));
    }
}

#[test]
fn a_protected_pod_is_not_evicted_to_save_money_while_its_replacement_is_forbidden() {
    let mut spec = pool("m");
    spec["disruption"]["budgets"] = json!([{"nodes": "0", "reasons": ["Drifted"]}]);
    let mut sim = install(&spec);
    sim.leave_two_nodes_underused(|workload| workload.annotation("karpenter.sh/do-not-disrupt", "true"));
    publish(&mut sim, "good");
    sim.wait(1200);
    sim.expect("machines==2 evictions==0");
}

#[test]
fn a_pod_disruption_budget_outlasts_the_deadline_unless_pods_may_be_deleted() {
    let mut sim = install(&pool("m"));
    sim.run(&large("db", 1).budget(0), 1);
    let old = sim.world.nodes(0);
    publish(&mut sim, "good");
    sim.wait(1200);
    assert_eq!((sim.world.nodes(0), sim.count(is_cordon)), (old.clone(), 0));
    assert!(sim.warnings("Node/").contains("the PodDisruptionBudget db allows no eviction"));

    sim.world.set_flags("operator", "--force-delete-at-deadline=true").unwrap();
    sim.restart(Process::Operator(0));
    sim.wait(600);
    assert_ne!(sim.world.nodes(0), old);
    sim.expect("running==1 machines==1 joins==2 killed==0");
}

#[test]
fn the_deadline_starts_no_drain_during_a_pause_or_without_a_shard() {
    for is_down in [false, true] {
        let mut sim = protected_nodes(3);
        publish(&mut sim, "good");
        sim.wait(30);
        if is_down {
            sim.world.kill(Process::Shard);
        } else {
            pause(&mut sim, true);
        }
        sim.wait(1800);
        assert_eq!((sim.count(is_cordon), sim.count(is_eviction)), (0, 0));
        sim.world.start(Process::Shard);
        pause(&mut sim, false);
        sim.reach(1500, "evictions==3 running==3");
    }
}

#[test]
fn a_pause_stops_a_drain_that_the_deadline_has_started() {
    let mut sim = install(&pool("m"));
    let workload = Workload::deployment("web", 4, "1").annotation("karpenter.sh/do-not-disrupt", "true");
    sim.run(&workload.annotation("kubelet.example/starts-in", "20s"), 4);
    publish(&mut sim, "good");
    sim.next(300, is_eviction);
    pause(&mut sim, true);
    sim.wait(600);
    sim.expect("running==4 evictions==1 cordoned==0");
}

#[test]
fn a_platforms_early_notice_of_an_expiry_begins_no_period() {
    let labels = [(keys::SINGLE_USE.to_owned(), "true".to_owned())].into();
    let mut sim = install_on(MachineClass { labels, ..machines() }, Duration::from_secs(5), &pool("m"));
    sim.run(&protected("web", 1), 1);
    let node = sim.world.nodes(0).remove(0);
    sim.world.set_flags("provider", &format!("--host-notice={node}:expiring")).unwrap();
    sim.wait(1800);
    sim.expect("running==1 joins==1 evictions==0");
    assert!(sim.warnings("Node/").contains("due for replacement (expired)"));
}

#[test]
fn the_period_of_a_drifted_node_begins_when_a_budget_has_room_for_it() {
    let with_budget = |nodes: &str| {
        let mut spec = pool("m");
        spec["disruption"]["budgets"] = json!([{"nodes": nodes, "reasons": ["Drifted"]}]);
        spec
    };
    let mut sim = install(&with_budget("0"));
    sim.run(&protected("web", 2), 2);
    publish(&mut sim, "good");
    sim.wait(1200);
    set_pool(&mut sim, &with_budget("1"));
    for evictions in 0..2 {
        sim.wait(115);
        sim.expect(&format!("evictions=={evictions}"));
        sim.next(120, is_eviction);
    }
}

#[test]
fn an_annotated_node_is_replaced_after_its_expiry_but_not_for_drift() {
    let mut spec = pool("m");
    spec["template"]["spec"]["expireAfter"] = "1h".into();
    let mut sim = install(&spec);
    sim.run(&large("web", 1), 1);
    sim.kubectl(&format!("annotate node {} karpenter.sh/do-not-disrupt=true", sim.world.nodes(0)[0]));
    publish(&mut sim, "good");
    sim.wait(3660);
    sim.expect("evictions==0");
    sim.next(300, is_eviction);
}

#[test]
fn a_protected_pod_that_starts_during_the_period_gets_all_of_it_on_a_cordoned_node() {
    let mut spec = pool("m");
    spec["template"]["spec"]["terminationGracePeriod"] = "1h".into();
    let mut sim = install(&spec);
    sim.run(&protected("web", 1), 1);
    let old = node_uids(&sim.world);
    publish(&mut sim, "good");
    sim.wait(3000);
    sim.run(&Workload::deployment("late", 1, "1").annotation("karpenter.sh/do-not-disrupt", "true"), 2);
    sim.wait(3590);
    sim.expect("evictions==0 cordoned==1 joins==2");
    sim.wait(600);
    assert!(are_replaced(&sim.world, &old));
    sim.expect("running==2 evictions==2 joins==2 killed==0");
}
