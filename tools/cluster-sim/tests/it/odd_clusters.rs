//! Odd nodes, `DaemonSet`s, topology keys and volumes must not strand a pod or disturb one needlessly.

use std::collections::BTreeMap;

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Settings, Workload};
use serde_json::{Value, json};

use crate::harness::{HOSTNAME, Sim, ZONE};

const GPU: &str = "nvidia.com/gpu";

fn one(key: &str, value: &str) -> BTreeMap<String, String> {
    BTreeMap::from([(key.to_owned(), value.to_owned())])
}

fn in_three_zones() -> MachineClass {
    MachineClass { zones: ["zone-a", "zone-b", "zone-c"].map(String::from).to_vec(), ..Default::default() }
}

fn with_small_machines() -> Sim {
    Sim::on(&[MachineClass::default(), MachineClass::new("small", 4, "2", "8Gi", 0.11)])
}

/// A spread of `app` with a skew of at most one, and one more field.
fn spread_with(app: &str, topology_key: &str, field: &str, value: Value) -> Value {
    let mut constraint = json!({
        "maxSkew": 1, "topologyKey": topology_key, "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": app}},
    });
    constraint[field] = value;
    json!([constraint])
}

fn claim(spec: &Value) -> Value {
    json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": spec})
}

fn with_the_claim(workload: Workload) -> Workload {
    workload.spec("volumes", json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]))
}

#[test]
fn a_taint_on_one_new_node_does_not_rule_out_the_only_type() {
    let mut sim = Sim::new();
    sim.apply(&Workload::deployment("web", 1, "1"));
    let joined = sim.next(60, |event| matches!(event, Event::Joined { .. }));
    let Event::Joined { node } = joined else { unreachable!() };
    sim.kubectl(&format!("taint node {node} example.com/bad-disk=true:NoSchedule"));
    sim.wait(2 * 3600);
    sim.expect("running==1 machines==1");
}

#[test]
fn a_failed_device_on_one_node_does_not_shrink_its_type() {
    let mut class = MachineClass::default();
    class.resources.extend(one(GPU, "8"));
    let mut sim = Sim::on(&[class]);
    sim.run(&Workload::deployment("serve", 1, "1").request(GPU, "1"), 1);
    sim.wait(30);
    let node = sim.world.nodes(0).remove(0);
    let patch = json!({"status": {"allocatable": {GPU: "7"}}});
    sim.kubectl(&format!("patch node {node} --subresource=status -p '{patch}'"));
    sim.wait(30);
    sim.run(&Workload::deployment("train", 1, "1").request(GPU, "8"), 2);
    sim.expect("machines==2 joins==2");
}

/// A pod of 7 CPUs, machines of 8, and a DaemonSet to which admission gives 2.
fn enlarged_daemon_set(labels: Value) -> Sim {
    let mut sim = Sim::on(&[MachineClass::default()]);
    let limits = json!({"limits": [{"type": "Container", "defaultRequest": {"cpu": "2"}}]});
    let metadata = json!({"name": "defaults", "labels": labels});
    sim.create(&[json!({"apiVersion": "v1", "kind": "LimitRange", "metadata": metadata, "spec": limits})]);
    sim.apply(&Workload::daemon_set("agent", "0").container("resources", json!({})));
    sim.apply(&Workload::deployment("work", 1, "7"));
    sim.wait(900);
    sim
}

#[test]
fn what_a_limit_range_adds_to_a_daemon_set_counts_before_its_first_pod() {
    enlarged_daemon_set(json!({})).expect("creates==0 untold==0");
}

#[test]
fn a_restarted_operator_remembers_what_a_webhook_adds_to_a_daemon_set() {
    let mut sim = enlarged_daemon_set(json!({"webhook": "true"}));
    sim.expect("machines==0 joins==1");
    sim.restart(Process::Operator(0));
    sim.wait(300);
    sim.expect("joins==1");
}

#[test]
fn a_daemon_set_takes_no_room_in_a_pool_that_it_avoids() {
    let mut sim = Sim::on(&[MachineClass { labels: one("pool", "batch"), ..MachineClass::default() }]);
    sim.apply(&Workload::daemon_set("agent", "2").node_affinity(&[("pool", "NotIn", &["batch"])]));
    sim.run(&Workload::deployment("work", 1, "7").select("pool", "batch"), 1);
    sim.expect("machines==1 joins==1");
}

#[test]
fn a_daemon_set_takes_no_room_on_a_type_whose_taint_keeps_it_off() {
    let node_taints = serde_json::from_value(json!([{"key": "dedicated", "effect": "NoSchedule"}])).unwrap();
    let mut sim = Sim::on(&[MachineClass { node_taints, ..MachineClass::default() }]);
    let tolerant = |name: &str, cpu: &str| {
        let tolerations = json!([{"key": "dedicated", "operator": "Exists"}]);
        Workload::deployment(name, 1, cpu).spec("tolerations", tolerations)
    };
    sim.apply(&Workload::daemon_set("agent", "2").spec("tolerations", json!([])));
    // The first node shows the taint.
    sim.run(&tolerant("first", "2"), 1);
    sim.wait(30);
    sim.run(&tolerant("second", "7"), 2);
    sim.expect("machines==2 joins==2");
}

#[test]
fn a_pod_gets_a_type_on_which_no_daemon_set_holds_its_host_port() {
    let cheap = MachineClass { labels: one("pool", "general"), ..MachineClass::default() };
    let mut sim = Sim::on(&[cheap, MachineClass::new("large", 4, "16", "64Gi", 0.9)]);
    sim.apply(&Workload::daemon_set("agent", "100m").select("pool", "general").host_port(9100));
    sim.apply(&Workload::deployment("proxy", 1, "1").host_port(9100));
    sim.wait(1200);
    sim.expect("running==1 machines==1 joins<=2");
}

#[test]
fn a_spread_over_a_label_that_only_nodes_have_gets_machines() {
    for (key, value) in [("disk.example.com/zone", "{zone}"), ("kubernetes.io/arch", "amd64")] {
        let mut sim = Sim::on(&[MachineClass { node_labels: one(key, value), ..in_three_zones() }]);
        sim.run(&Workload::deployment("first", 1, "1"), 1);
        sim.wait(30);
        sim.run(&Workload::deployment("web", 3, "5").spread(key), 4);
    }
}

#[test]
fn affinity_by_a_label_that_only_nodes_have_gets_a_machine() {
    let region = "topology.kubernetes.io/region";
    let mut sim = Sim::on(&[MachineClass { node_labels: one(region, "north"), ..MachineClass::default() }]);
    sim.run(&Workload::deployment("store", 1, "7"), 1);
    sim.wait(30);
    sim.run(&Workload::deployment("client", 1, "7").affinity(region, "store"), 2);
    sim.expect("machines==2 joins==2");
}

#[test]
fn pending_pods_that_must_share_a_node_get_one_that_holds_both() {
    let mut sim = with_small_machines();
    sim.apply(&Workload::deployment("cache", 1, "1"));
    sim.run(&Workload::deployment("web", 1, "3").affinity(HOSTNAME, "cache"), 2);
    sim.wait(600);
    sim.expect("running==2 machines==1");
}

#[test]
fn a_hostname_spread_that_honours_taints_lets_a_node_go() {
    let mut sim = Sim::new();
    let spread = spread_with("web", HOSTNAME, "nodeTaintsPolicy", json!("Honor"));
    sim.run(&Workload::deployment("filler", 2, "7"), 2);
    sim.run(&Workload::deployment("web", 2, "1").spec("topologySpreadConstraints", spread), 4);
    sim.kubectl("delete deployment filler");
    sim.wait(1200);
    sim.expect("running==2 machines==1 evictions==1 joins==2");
}

#[test]
fn a_daemon_set_pod_that_must_not_be_disrupted_keeps_its_node() {
    let mut sim = Sim::new();
    sim.apply(&Workload::daemon_set("agent", "100m").annotation("karpenter.sh/do-not-disrupt", "true"));
    sim.run(&Workload::deployment("web", 1, "1"), 1);
    sim.kubectl("delete deployment web");
    sim.wait(900);
    sim.expect("machines==1 cordoned==0");
    sim.kubectl("delete daemonset agent");
    sim.wait(300);
    sim.expect("machines==0");
}

#[test]
fn no_pod_is_evicted_for_a_cheaper_machine_that_never_joins() {
    let mut sim = with_small_machines();
    sim.run(&Workload::deployment("web", 8, "1"), 8);
    sim.world.fail_joins(100);
    sim.kubectl("scale deployment web --replicas=2");
    sim.wait(1800);
    sim.expect("running==2 creates>=2 joins==1 evictions==0 cordoned==0");
}

#[test]
fn a_pod_under_two_budgets_keeps_its_node_until_one_is_deleted() {
    let mut sim = Sim::new();
    let apps = json!({"key": "app", "operator": "In", "values": ["first", "second"]});
    let both = json!({
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "both"},
        "spec": {"maxUnavailable": 3, "selector": {"matchExpressions": [apps]}},
    });
    sim.world.apply(0, &[both]).unwrap();
    sim.leave_two_nodes_underused(|workload| workload.budget(1));
    sim.wait(900);
    sim.expect("running==6 machines==2 evictions==0");
    assert_eq!(sim.count(|event| matches!(event, Event::Cordoned { .. })), 0);
    sim.kubectl("delete pdb both");
    sim.wait(900);
    sim.expect("running==6 machines==1 evictions==3");
}

#[test]
fn a_pod_with_a_local_volume_is_neither_moved_nor_bought_a_cheaper_machine() {
    let mut sim = with_small_machines();
    sim.run(&Workload::deployment("filler", 1, "7"), 1);
    let node = sim.world.nodes(0).remove(0);
    let term = json!({"matchExpressions": [{"key": HOSTNAME, "operator": "In", "values": [node]}]});
    let volume = json!({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "disk"},
        "spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}},
    });
    sim.world.apply(0, &[volume, claim(&json!({"volumeName": "disk"}))]).unwrap();
    sim.run(&with_the_claim(Workload::stateful_set("db", 1, "1")), 2);
    sim.run(&Workload::bare_pod("anchor", "3"), 3);
    sim.kubectl("delete deployment filler");
    sim.wait(1200);
    sim.expect("running==2 machines==2 joins==2 evictions==0");
}

#[test]
fn a_spread_with_a_minimum_of_three_zones_gets_a_machine_in_each() {
    let mut sim = Sim::on(&[in_three_zones()]);
    let spread = spread_with("db", ZONE, "minDomains", json!(3));
    sim.run(
        &Workload::stateful_set("db", 3, "1").zonal_volumes().spec("topologySpreadConstraints", spread),
        3,
    );
    sim.wait(900);
    sim.expect("running==3 machines==3 joins==3 evictions==0");
}

#[test]
fn a_new_volume_gets_a_machine_in_a_zone_that_its_class_allows() {
    let mut sim = Sim::on(&[in_three_zones()]);
    let class = json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "far"},
        "provisioner": "disk.example.com", "volumeBindingMode": "WaitForFirstConsumer",
        "allowedTopologies": [{"matchLabelExpressions": [{"key": ZONE, "values": ["zone-c"]}]}],
    });
    sim.world.apply(0, &[class, claim(&json!({"storageClassName": "far"}))]).unwrap();
    sim.run(&with_the_claim(Workload::deployment("db", 1, "1")), 1);
    sim.expect("machines==1 creates==1");
}

#[test]
fn a_taint_that_was_removed_from_the_flags_is_not_learned_again_from_an_old_node() {
    let mut sim = Sim::stopped(Settings::default());
    sim.world.set_flags("operator", "--node-taints=dedicated=batch:NoSchedule").unwrap();
    sim.world.start_all();
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.next(300, |event| matches!(event, Event::Called { call: Call::Drain, .. }));
    assert!(sim.warnings("web").contains("bigfleet-operator-state"), "{}", sim.warnings("web"));
    sim.world.set_flags("operator", "").unwrap();
    sim.restart(Process::Operator(0));
    sim.wait(240);
    sim.expect("running==1 machines==1");
}

#[test]
fn a_readiness_taint_is_waited_for_longer_than_an_unknown_one() {
    let taint = json!([{"key": "readiness.k8s.io/driver", "effect": "NoSchedule"}]);
    let node_taints = serde_json::from_value(taint).unwrap();
    let mut sim = Sim::on(&[MachineClass { node_taints, ..MachineClass::default() }]);
    sim.apply(&Workload::deployment("web", 1, "1"));
    sim.wait(240);
    sim.kubectl("taint nodes --all readiness.k8s.io/driver-");
    sim.reach(10, "running==1 joins==1");
}

#[test]
fn a_label_that_arrives_after_ready_is_learned() {
    let mut sim = Sim::new();
    sim.run(&Workload::deployment("first", 1, "1"), 1);
    sim.wait(60);
    let (node, patch) = (
        sim.world.nodes(0).remove(0),
        json!({"metadata": {"labels": {"feature.node.kubernetes.io/avx": "true"}}}),
    );
    sim.kubectl(&format!("patch node {node} -p '{patch}'"));
    sim.apply(&Workload::deployment("second", 2, "5").select("feature.node.kubernetes.io/avx", "true"));
    sim.reach(60, "joins==2");
}
