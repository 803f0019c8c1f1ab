//! A host stays while it may run a protected pod or holds a claimed volume, and is reported.

use bigfleet_cluster_sim::{MachineClass, Process, Workload};
use bigfleet_types::keys::{HOSTNAME, ZONE};
use serde_json::{Value, json};

use crate::disruption_kit::{install, large, publish};
use crate::harness::Sim;

const DO_NOT_DISRUPT: &str = "karpenter.sh/do-not-disrupt";

/// Kubernetes leaves its pods on an unready node.
fn tolerant(workload: Workload) -> Workload {
    let toleration = |state| json!({"key": format!("node.kubernetes.io/{state}"), "operator": "Exists"});
    workload.spec("tolerations", json!(["not-ready", "unreachable"].map(toleration)))
}

/// A cluster with one node, which has run the workload for a minute.
fn one_node(mut sim: Sim, workload: &Workload) -> (Sim, String) {
    sim.run(workload, 1);
    sim.wait(60);
    let node = sim.world.nodes(0).remove(0);
    (sim, node)
}

fn pinned(by: &str, key: &str, value: &str) -> Value {
    let term = json!({by: [{"key": key, "operator": "In", "values": [value]}]});
    json!({"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}})
}

impl Sim {
    fn add_volume(&mut self, spec: &Value) {
        self.create(&[json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "disk"}, "spec": spec})]);
    }

    fn claim_volume(&mut self, mut metadata: Value) {
        metadata["name"] = "data".into();
        let spec = json!({"volumeName": "disk"});
        self.create(&[
            json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}),
        ]);
    }

    fn add_claimed_volume(&mut self, node: &str) {
        self.add_volume(&pinned("matchExpressions", HOSTNAME, node));
        self.claim_volume(json!({}));
    }

    fn has_node(&self, node: &str) -> bool {
        self.world.nodes(0).iter().any(|name| name == node)
    }

    /// The shard's findings about kept hosts.
    fn kept(&mut self) -> String {
        let now = self.world.now();
        let problems = self.world.shard(0).unwrap().problems(now).into_iter();
        let kept = problems.filter(|problem| problem.kind == "hosts_kept");
        kept.map(|one| format!("{}: {}; {}", one.title, one.cause, one.remedy)).collect()
    }
}

#[test]
fn an_unready_host_stays_for_a_protected_pod_until_it_is_annotated_for_replacement() {
    let web = || Workload::deployment("web", 1, "7");
    for (workload, why) in [
        (web().annotation(DO_NOT_DISRUPT, "true"), "is annotated as not safe to evict"),
        (web().annotation(DO_NOT_DISRUPT, "4h"), "not to be disrupted yet"),
        (web().annotation("cluster-autoscaler.kubernetes.io/safe-to-evict", "false"), "not safe to evict"),
        (web().budget(0), "the PodDisruptionBudget web allows no eviction"),
        (Workload::job("web", 1, "7", 100_000), "belongs to a running Job"),
    ] {
        let (mut sim, node) = one_node(Sim::new(), &tolerant(workload));
        sim.kill_kubelet(&node);
        sim.wait(300);
        assert_eq!(sim.kept(), "");
        sim.restart(Process::Operator(0));
        sim.wait(1800);
        sim.expect("evictions==0 killed==0");
        let found = sim.kept();
        for part in ["1 host at $0.40 an hour", why, "bigfleet.lucy.sh/replace=true"] {
            assert!(sim.has_node(&node) && found.contains(part), "{part}: {found}");
        }
        sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
        sim.until(900, |world| {
            world.node_of(0, "web").is_some_and(|new| new != node) || !world.nodes(0).contains(&node)
        });
        assert_eq!(sim.kept(), "");
    }
}

#[test]
fn a_dead_host_is_repaired_if_its_pods_are_deleted_or_unprotected_or_its_provider_has_lost_it() {
    let protected = || Workload::stateful_set("db", 1, "7").annotation(DO_NOT_DISRUPT, "true");
    let tolerates_all =
        Workload::deployment("db", 1, "7").spec("tolerations", json!([{"operator": "Exists"}]));
    for (workload, is_lost) in [(protected(), false), (tolerates_all, false), (tolerant(protected()), true)] {
        let (mut sim, node) = one_node(Sim::new(), &workload);
        if is_lost {
            sim.world.lose_host(&node);
        } else {
            sim.kill_kubelet(&node);
        }
        sim.wait(2400);
        sim.expect("running==1 machines==1 joins==2");
        assert_eq!(sim.kept(), "");
    }
}

#[test]
fn unready_hosts_whose_pods_still_serve_are_released_within_their_budget() {
    let mut sim = Sim::on(&[MachineClass { count: 12, ..MachineClass::default() }]);
    sim.run(&tolerant(Workload::deployment("web", 2, "3").budget(1)), 2);
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {node} kubelet.example/not-ready=yes"));
    sim.wait(1800);
    sim.expect("evictions==0 killed==0 joins==1");
    assert!(sim.kept().contains("PodDisruptionBudget web"));
}

#[test]
fn an_empty_host_stays_for_every_kind_of_local_volume() {
    for kind in ["hostname", "name", "driver", "host path"] {
        let (mut sim, node) = one_node(Sim::new(), &Workload::deployment("web", 1, "1"));
        let key = "storage.example/disk-id";
        sim.kubectl(&format!("patch node {node} '{}'", json!({"metadata": {"labels": {key: "7f3a"}}})));
        sim.add_volume(&match kind {
            "hostname" => pinned("matchExpressions", HOSTNAME, &node),
            "name" => pinned("matchFields", "metadata.name", &node),
            "driver" => pinned("matchExpressions", key, "7f3a"),
            _ => json!({"hostPath": {"path": "/data"}}),
        });
        sim.claim_volume(json!({"annotations": {"volume.kubernetes.io/selected-node": node}}));
        sim.kubectl("scale deployment web --replicas=0");
        sim.wait(1800);
        let found = sim.kept();
        for part in ["1 host at $0.40 an hour", "PersistentVolumeClaim default/data", "delete the"] {
            assert!(sim.has_node(&node) && found.contains(part), "{kind}: {part}: {found}");
        }
        sim.claim_volume(json!({"annotations": {"bigfleet.lucy.sh/disposable": "true"}}));
        sim.reach(900, "machines==0");
        assert_eq!(sim.kept(), "");
    }
}

#[test]
fn a_zonal_unclaimed_or_ephemeral_volume_keeps_no_host() {
    for kind in ["zonal", "unclaimed", "ephemeral"] {
        let (mut sim, node) = one_node(Sim::new(), &Workload::deployment("web", 1, "1"));
        let (key, value) = if kind == "zonal" { (ZONE, "zone-a") } else { (HOSTNAME, &*node) };
        sim.add_volume(&pinned("matchExpressions", key, value));
        let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": "web", "uid": "u", "controller": true});
        match kind {
            "zonal" => sim.claim_volume(json!({})),
            "ephemeral" => sim.claim_volume(json!({"ownerReferences": [owner]})),
            _ => {}
        }
        sim.kubectl("scale deployment web --replicas=0");
        sim.reach(900, "machines==0");
    }
}

#[test]
fn a_host_whose_pod_uses_its_volume_is_no_problem() {
    let (mut sim, node) = one_node(Sim::new(), &Workload::deployment("web", 1, "1"));
    sim.add_claimed_volume(&node);
    let volumes = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    sim.run(&Workload::stateful_set("db", 1, "1").spec("volumes", volumes), 2);
    sim.wait(120);
    assert_eq!(sim.kept(), "");
}

#[test]
fn a_host_with_a_claimed_volume_is_not_replaced_for_any_reason() {
    for reason in ["drift", "expiry", "request", "death", "failure"] {
        let expiry = if reason == "expiry" { "5m" } else { "Never" };
        let template = json!({"spec": {"expireAfter": expiry, "terminationGracePeriod": "1m"}});
        let sim = install(&json!({"disruption": {"drift": true}, "template": template}));
        let (mut sim, node) = one_node(sim, &large("web", 1));
        sim.add_claimed_volume(&node);
        match reason {
            "drift" => publish(&mut sim, "good"),
            "request" => sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true")),
            "death" => sim.kill_kubelet(&node),
            "failure" => sim.world.lose_host(&node),
            _ => {}
        }
        sim.wait(2400);
        assert!(sim.has_node(&node) && sim.kept().contains("default/data"), "{reason}");
        sim.expect("evictions==0");
    }
}

#[test]
fn other_pods_are_consolidated_onto_the_host_with_the_volume() {
    for at in 0..2 {
        let mut sim = Sim::new();
        sim.leave_two_nodes_underused(|workload| workload);
        let node = sim.world.nodes(0).remove(at);
        sim.add_claimed_volume(&node);
        sim.wait(1800);
        assert_eq!(sim.world.nodes(0), [node]);
    }
}

#[test]
fn a_spot_host_that_its_provider_has_lost_is_released_in_spite_of_its_volume() {
    let sim = Sim::on(&[MachineClass { capacity_type: "spot".to_owned(), ..MachineClass::default() }]);
    let (mut sim, node) = one_node(sim, &Workload::deployment("web", 1, "1"));
    sim.add_claimed_volume(&node);
    sim.world.lose_host(&node);
    sim.wait(2400);
    sim.expect("running==1 machines==1");
    assert_eq!(sim.kept(), "");
}

#[test]
fn another_clusters_priority_does_not_take_a_host_with_a_claimed_volume() {
    let fleet = vec![MachineClass { count: 1, ..MachineClass::default() }];
    let sim = Sim::with(bigfleet_cluster_sim::Settings { clusters: 2, fleet, ..Default::default() });
    let (mut sim, node) = one_node(sim, &Workload::deployment("db", 1, "7"));
    sim.add_claimed_volume(&node);
    sim.kubectl("scale deployment db --replicas=0");
    sim.apply_in(1, &Workload::deployment("urgent", 1, "7").priority(1000));
    sim.wait(600);
    assert!(sim.has_node(&node));
    assert!(sim.warnings("urgent").contains("ignore: [volumes]"), "{}", sim.warnings("urgent"));
}
