//! Nodes that are due: requested, drifted, expired and unhealthy ones, with budgets and rollouts.

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Workload, World};
use serde_json::json;

use crate::harness::Sim;

/// A cluster with this disruption file, whose `nodes` each have one pod of `web` and room for no other.
fn full_nodes(nodes: u32, file: &str) -> Sim {
    let mut sim = Sim::on(&[MachineClass::new("m", 2 * nodes + 4, "8", "32Gi", 0.4)]);
    sim.world.set_disruption_file(file).unwrap();
    sim.run(
        &Workload::deployment("web", nodes, "6").annotation("kubelet.example/starts-in", "5s"),
        nodes as usize,
    );
    sim.wait(20);
    sim
}

impl Sim {
    fn request(&mut self, node: &str) {
        self.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
    }

    fn change_revision(&mut self, revision: &str) {
        self.world.set_flags("operator", &format!("--bootstrap-revision={revision}")).unwrap();
        self.restart(Process::Operator(0));
    }

    #[track_caller]
    fn until_gone(&mut self, seconds: u64, old: &[String]) {
        self.until(seconds, |world| world.nodes(0).iter().all(|node| !old.contains(node)));
        self.wait(120);
    }

    fn set_condition(&mut self, node: &str, kind: &str) {
        let conditions =
            [json!({"type": "Ready", "status": "True"}), json!({"type": kind, "status": "True"})];
        self.kubectl(&format!("patch node {node} '{}'", json!({"status": {"conditions": conditions}})));
    }

    fn due_nodes(&self) -> Vec<(&'static str, &'static str, u64)> {
        let due = self.world.placement_stats(0).unwrap().due_nodes;
        due.into_iter().map(|((reason, obstacle), count)| (reason, obstacle, count)).collect()
    }

    /// How many nodes were cordoned and not yet drained, after each cordon.
    fn cordoned_at_once(&self) -> Vec<usize> {
        let (mut now, mut counts, mut cordoned) = (0, Vec::new(), Vec::new());
        for entry in self.world.history() {
            match &entry.event {
                // The operator repeats the cordon of a released node to name its machine.
                Event::Cordoned { node } if !cordoned.contains(&node) => {
                    cordoned.push(node);
                    now += 1;
                    counts.push(now);
                }
                Event::Uncordoned { node } => {
                    cordoned.retain(|other| *other != node);
                    now -= 1;
                }
                Event::Told { reason: "BigFleetDrained", .. } => now -= 1,
                _ => {}
            }
        }
        counts
    }
}

fn is_delete(event: &Event) -> bool {
    matches!(event, Event::Called { call: Call::Delete, .. })
}

#[test]
fn a_requested_node_goes_after_its_replacement_is_ready_and_its_host_is_deleted() {
    let mut sim = full_nodes(2, "{}");
    let old = sim.world.nodes(0);
    sim.kubectl(&format!("annotate node {} karpenter.sh/do-not-disrupt=true", old[0]));
    sim.request(&old[0]);
    sim.next(60, |event| matches!(event, Event::Ready { .. }));
    sim.expect("evictions==0 cordoned==0");
    let told = sim.next(120, |event| matches!(event, Event::Told { reason: "BigFleetReclaim", .. }));
    assert!(told.to_string().contains("is being replaced (requested)"), "{told}");
    sim.next(90, is_delete);
    sim.wait(700);
    sim.expect("running==2 machines==2 creates==3 evictions==1 killed==0");
    assert_eq!(sim.count(|event| matches!(event, Event::Unschedulable { .. })), 2);
}

#[test]
fn a_due_node_whose_pods_fit_elsewhere_buys_nothing() {
    let mut sim = Sim::new();
    sim.world.set_disruption_file("budgets: [{nodes: 0, reasons: [underused]}]").unwrap();
    sim.leave_two_nodes_underused(|workload| workload);
    sim.wait(300);
    sim.expect("machines==2 evictions==0");
    let old = sim.world.nodes(0);
    sim.request(&old[0]);
    sim.until_gone(300, &old[..1]);
    sim.expect("running==6 machines==1 creates==2");
}

#[test]
fn a_requested_node_that_its_owner_has_cordoned_is_replaced() {
    let mut sim = full_nodes(2, "{}");
    let old = sim.world.nodes(0);
    sim.kubectl(&format!("cordon {}", old[0]));
    sim.request(&old[0]);
    sim.until_gone(300, &old[..1]);
    sim.expect("running==2 machines==2 evictions==1");
}

#[test]
fn bare_metal_that_rejoins_with_its_old_node_is_not_replaced_again() {
    let metal = MachineClass {
        capacity_type: "bare-metal".to_owned(),
        ..MachineClass::new("m", 2, "8", "32Gi", 0.0)
    };
    let mut sim = Sim::on(&[metal]);
    sim.run(&Workload::deployment("web", 1, "6"), 1);
    let old = sim.world.nodes(0);
    sim.request(&old[0]);
    sim.next(300, |event| matches!(event, Event::Called { call: Call::Drain, .. }));
    sim.kubectl("scale deployment web --replicas=2");
    sim.wait(900);
    sim.expect("running==2 machines==2 evictions==1 cordoned==0");
    assert_eq!((sim.due_nodes(), sim.count(is_delete)), (vec![], 0));
}

#[test]
fn drift_is_opt_in_and_a_restart_alone_drifts_nothing() {
    let mut sim = full_nodes(2, "drift: true");
    sim.restart(Process::Operator(0));
    sim.wait(300);
    sim.world.set_disruption_file("{}").unwrap();
    sim.change_revision("2");
    sim.wait(900);
    sim.expect("joins==2 evictions==0");
    let old = sim.world.nodes(0);
    sim.world.set_disruption_file("drift: true").unwrap();
    sim.until_gone(600, &old);
    sim.expect("running==2 joins==4 evictions==2");
}

#[test]
fn drift_starts_with_one_node_and_widens_up_to_the_budget() {
    let mut sim = full_nodes(12, "{drift: true, budgets: [{nodes: 3}]}");
    let old = sim.world.nodes(0);
    sim.change_revision("2");
    sim.next(200, |event| matches!(event, Event::Evicted { .. }));
    sim.expect("joins==13");
    let mut most = 0;
    sim.until(1200, |world| {
        most = most.max(world.provider_machines().filter(|machine| machine.cluster.is_some()).count());
        world.nodes(0).iter().all(|node| !old.contains(node))
    });
    sim.wait(700);
    sim.expect("running==12 machines==12 creates==24 evictions==12 killed==0");
    assert!(most >= 15 && sim.cordoned_at_once().iter().all(|count| *count <= 3), "{most}");
}

#[test]
fn a_rollout_at_the_limit_continues_whenever_the_surge_is_free() {
    let mut sim = full_nodes(3, "drift: true");
    sim.set_policy("defaults: {limits: {machines: 3}}");
    let old = sim.world.nodes(0);
    sim.change_revision("2");
    let mut most = 0;
    // A refusal was remembered for ten minutes.
    sim.until(540, |world| {
        most = most.max(world.provider_machines().filter(|machine| machine.cluster.is_some()).count());
        world.nodes(0).iter().all(|node| !old.contains(node))
    });
    sim.expect("running==3 evictions==3 killed==0");
    assert_eq!(most, 4);
}

#[test]
fn an_old_kubelet_is_drift() {
    let mut sim = full_nodes(2, "drift: true");
    let old = sim.world.nodes(0);
    for (node, version) in old.iter().zip(["v1.34.9", "v1.35.0-rc.1"]) {
        sim.kubectl(&format!(
            "patch node {node} '{}'",
            json!({"status": {"nodeInfo": {"kubeletVersion": version}}})
        ));
    }
    sim.until_gone(300, &old[..1]);
    sim.wait(600);
    sim.expect("running==2 evictions==1");
}

#[test]
fn a_rollout_whose_nodes_never_join_evicts_nothing_and_backs_off() {
    let mut sim = full_nodes(6, "{drift: true, budgets: [{nodes: 100%}]}");
    let old = sim.world.nodes(0);
    sim.world.fail_joins(1000);
    sim.change_revision("broken");
    sim.wait(2 * 3600);
    sim.expect("running==6 evictions==0 creates<=12 machines<=7");
    assert!(sim.warnings("Node/").contains("have failed"), "{}", sim.warnings("Node/"));
    sim.world.fail_joins(0);
    sim.change_revision("fixed");
    sim.until_gone(1800, &old);
}

#[test]
fn a_rollout_stops_when_pods_do_not_become_ready_on_new_nodes() {
    let mut sim = Sim::new();
    sim.world.set_disruption_file("{drift: true, budgets: [{nodes: 100%}]}").unwrap();
    let apps = ["a", "b", "c", "d"];
    apps.iter().zip(1..).for_each(|(app, count)| sim.run(&Workload::deployment(app, 1, "6"), count));
    apps.iter().for_each(|app| sim.world.break_new_pods(0, app));
    sim.change_revision("2");
    sim.wait(900);
    sim.expect("evictions==1");
    assert_eq!(sim.due_nodes(), [("drifted", "backoff", 3)]);
    sim.restart(Process::Operator(0));
    sim.wait(30);
    assert_eq!(sim.due_nodes(), [("drifted", "backoff", 3)]);
}

#[test]
fn nodes_expire_and_their_replacements_start_a_new_life() {
    let mut sim = full_nodes(2, "expireAfter: 1h");
    let old = sim.world.nodes(0);
    sim.wait(3400);
    sim.restart(Process::Operator(0));
    sim.expect("joins==2");
    sim.until_gone(700, &old);
    sim.wait(2400);
    sim.expect("running==2 joins==4 evictions==2");
}

const UNHEALTHY: &str = "unhealthy: [{condition: KernelDeadlock, after: 5m}]";

#[test]
fn a_node_with_a_listed_condition_is_replaced_after_its_time_and_reported_failed() {
    let mut sim = full_nodes(2, UNHEALTHY);
    let old = sim.world.nodes(0);
    sim.set_condition(&old[0], "KernelDeadlock");
    sim.set_condition(&old[1], "SomethingElse");
    sim.wait(290);
    sim.expect("joins==2");
    sim.until_gone(400, &old[..1]);
    sim.expect("running==2 machines==2 evictions==1 killed==0");
    assert!(sim.world.timeline().contains("Failed (its node is unhealthy)"));
}

#[test]
fn no_node_is_replaced_when_all_are_unhealthy() {
    let mut sim = full_nodes(4, UNHEALTHY);
    sim.world.nodes(0).iter().for_each(|node| sim.set_condition(node, "KernelDeadlock"));
    sim.wait(1800);
    sim.expect("joins==4 evictions==0");
    assert_eq!(sim.due_nodes(), [("unhealthy", "mass_failure", 4)]);
}

#[test]
fn a_budget_of_zero_stops_replacements_and_an_invalid_file_keeps_it() {
    let mut sim = full_nodes(2, "budgets: [{nodes: 0}]");
    let old = sim.world.nodes(0);
    sim.request(&old[0]);
    sim.world.set_disruption_file("budgets: [{nodes: many}]").unwrap_err();
    sim.wait(700);
    sim.expect("joins==2 evictions==0");
    assert!(sim.world.placement_stats(0).unwrap().disruption_file_invalid);
    assert!(sim.warnings(&format!("Node/{}", old[0])).contains("budget for requested nodes allows 0"));
    sim.kubectl("scale deployment web --replicas=0");
    sim.wait(700);
    sim.expect("machines==2");
    sim.world.set_disruption_file("{}").unwrap();
    sim.until_gone(200, &old);
}

#[test]
fn a_window_delays_a_replacement_until_it_closes() {
    let mut sim = full_nodes(2, "budgets: [{nodes: 0, schedule: '0 * * * *', duration: 59m}]");
    let old = sim.world.nodes(0);
    sim.request(&old[0]);
    sim.wait(3 * 3600);
    // A minute is too short for a machine to join and for the shard to propose the node.
    sim.expect("evictions==0");
    sim.world.set_disruption_file("budgets: [{nodes: 0, schedule: '0 * * * *', duration: 40m}]").unwrap();
    sim.until_gone(3600, &old[..1]);
}

#[test]
fn a_cordoned_node_finishes_when_its_budget_falls_to_zero() {
    let mut sim = full_nodes(2, "{}");
    let old = sim.world.nodes(0);
    old.iter().for_each(|node| sim.request(node));
    sim.next(200, |event| matches!(event, Event::Cordoned { .. }));
    sim.world.set_disruption_file("budgets: [{nodes: 0}]").unwrap();
    sim.wait(900);
    sim.expect("running==2 machines==2 evictions==1 cordoned==0");
}

#[test]
fn a_protected_node_uses_no_budget_and_is_told_what_blocks_it() {
    let mut sim = full_nodes(2, "expireAfter: 1h");
    let old = sim.world.nodes(0);
    sim.run(&Workload::deployment("db", 1, "1").annotation("karpenter.sh/do-not-disrupt", "true"), 3);
    let kept = sim.world.node_of(0, "db").unwrap();
    sim.wait(3600 + 700);
    assert_eq!(Vec::from_iter(old.iter().filter(|node| sim.world.nodes(0).contains(node))), [&kept]);
    assert_eq!(sim.due_nodes(), [("expired", "protection", 1)]);
    let warnings = sim.warnings("Node/");
    assert!(
        warnings.contains("due for replacement (expired), but pod default/db") && !warnings.contains('\n'),
        "{warnings}"
    );
}

#[test]
fn a_due_node_without_a_machine_stays_and_preempts_nothing() {
    let mut sim = Sim::on(&[MachineClass::new("m", 2, "8", "32Gi", 0.4)]);
    sim.run(&Workload::deployment("web", 2, "6"), 2);
    sim.request(&sim.world.nodes(0)[0]);
    sim.wait(700);
    sim.expect("running==2 evictions==0");
    assert!(sim.warnings("Node/").contains("no machines can take its pods"));
}

#[test]
fn a_request_gets_its_turn_during_a_rollout() {
    let mut sim = full_nodes(8, "drift: true");
    let old = sim.world.nodes(0);
    sim.change_revision("2");
    sim.wait(30);
    sim.request(&old[7]);
    sim.until_gone(300, &old[7..]);
    assert!(old.iter().filter(|node| sim.world.nodes(0).contains(node)).count() >= 4);
}

/// Requests a node's replacement, then adds a pod of `growing` every six seconds for five minutes.
fn replace_during_scale_up(growing: &Workload) -> (Sim, Vec<String>) {
    let classes =
        [MachineClass::new("m", 60, "8", "32Gi", 0.4), MachineClass::new("l", 60, "16", "64Gi", 0.9)];
    let mut sim = Sim::on(&classes);
    sim.run(&Workload::deployment("web", 1, "7"), 1);
    let old = sim.world.nodes(0);
    sim.request(&old[0]);
    sim.apply(growing);
    for replicas in 1..=50 {
        sim.kubectl(&format!("scale deployment growing --replicas={replicas}"));
        sim.wait(6);
    }
    (sim, old)
}

#[test]
fn constant_scale_up_delays_no_replacement() {
    let (sim, old) = replace_during_scale_up(&Workload::deployment("growing", 0, "14"));
    assert!(!sim.world.nodes(0).contains(&old[0]));
}

#[test]
fn a_due_node_asks_again_when_pending_pods_take_its_new_machine() {
    let (mut sim, old) = replace_during_scale_up(&Workload::deployment("growing", 0, "7").host_port(80));
    sim.until_gone(200, &old);
    sim.expect("running==51 evictions==1");
}

#[test]
fn a_restart_at_any_moment_buys_no_second_replacement_and_leaves_no_mark() {
    for process in [Process::Shard, Process::Operator(0)] {
        for seconds in [6, 9, 12, 16, 40, 76, 80, 84, 90, 110] {
            let mut sim = full_nodes(2, "{}");
            let old = sim.world.nodes(0);
            sim.request(&old[0]);
            sim.wait(seconds);
            sim.restart(process);
            sim.until_gone(400, &old[..1]);
            sim.expect("running==2 machines==2 creates==3 evictions==1 cordoned==0");
            assert!(!has_taint(&sim.world));
        }
    }
}

fn has_taint(world: &World) -> bool {
    let in_use =
        world.node_objects(0).filter(|node| world.nodes(0).contains(node.metadata.name.as_ref().unwrap()));
    in_use.flat_map(|node| node.spec.as_ref()?.taints.as_ref()).any(|taints| !taints.is_empty())
}

fn single_replica() -> Workload {
    let workload =
        Workload::deployment("api", 1, "6").budget(0).annotation("kubelet.example/starts-in", "20s");
    workload.annotation("bigfleet.lucy.sh/move-by", "rollout")
}

#[test]
fn a_pod_that_moves_by_rollout_stays_ready_in_spite_of_its_budget() {
    let mut sim = Sim::new();
    sim.run(&single_replica(), 1);
    sim.world.track(0, "api");
    let old = sim.world.nodes(0);
    sim.request(&old[0]);
    sim.until_gone(400, &old);
    sim.expect("running==1 machines==1 joins==2 evictions==0 fewest_ready==1");
}

#[test]
fn the_node_of_a_deployment_that_cannot_surge_stays() {
    let mut sim = Sim::new();
    let mut manifests = single_replica().manifests();
    manifests.last_mut().unwrap()["spec"]["strategy"] = json!({"type": "Recreate"});
    sim.world.apply(0, &manifests).unwrap();
    sim.until(120, |world| world.running(0) == 1);
    sim.world.track(0, "api");
    let old = sim.world.nodes(0);
    sim.request(&old[0]);
    sim.wait(900);
    sim.expect("running==1 evictions==0 cordoned==0 fewest_ready==1");
    assert_eq!(sim.world.nodes(0), old);
    assert!(sim.warnings("Node/").contains("was not moved by a rollout"));
}

#[test]
fn a_rollout_whose_new_pod_fails_is_undone() {
    let mut sim = Sim::new();
    sim.apply(&single_replica().annotation("kubelet.example/starts-in", "700s"));
    sim.wait(800);
    sim.world.track(0, "api");
    sim.request(&sim.world.nodes(0)[0]);
    sim.wait(1600);
    assert!(sim.warnings("Node/").contains("was not moved by a rollout"));
    sim.expect("running==1 pending==0 machines==1 fewest_ready==1");
}

#[test]
fn a_pod_whose_volume_cannot_be_shared_is_not_moved_by_a_rollout() {
    let mut sim = Sim::new();
    sim.create(&[
        json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "disk"}, "spec": {}}),
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"},
               "spec": {"volumeName": "disk", "accessModes": ["ReadWriteOncePod"]}}),
    ]);
    sim.run(
        &single_replica()
            .spec("volumes", json!([{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}])),
        1,
    );
    sim.request(&sim.world.nodes(0)[0]);
    sim.wait(900);
    sim.expect("running==1 creates==1 evictions==0");
    assert!(sim.warnings("Node/").contains("remove its move-by annotation"));
}
