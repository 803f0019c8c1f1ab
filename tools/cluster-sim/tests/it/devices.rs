//! DRA claims and attach limits. The simulated drivers register 15 seconds after their node is Ready.

use bigfleet_cluster_sim::{MachineClass, Process, Workload};
use serde_json::{Value, json};

use crate::harness::Sim;

fn gpus(model: &str, count: u32, price: f64) -> MachineClass {
    MachineClass::new(model, 8, "16", "64Gi", price).with_gpus(count, model)
}

fn fleet() -> Sim {
    Sim::on(&[MachineClass::default(), gpus("a100", 2, 3.0), gpus("h100", 2, 5.0)])
}

fn train(name: &str, replicas: u32, model: Option<&str>) -> Workload {
    Workload::deployment(name, replicas, "1").claim_gpus(1, model)
}

/// The objects of [`train`], with one field of its device request changed.
fn with_request(name: &str, field: &str, value: Value) -> Vec<Value> {
    let mut objects = train(name, 1, None).manifests();
    objects[1]["spec"]["spec"]["devices"]["requests"][0]["exactly"][field] = value;
    objects
}

#[test]
fn claims_buy_by_their_devices_and_move_only_to_free_ones() {
    let mut sim = fleet();
    sim.run(&train("first", 2, None), 2);
    sim.run(&train("second", 2, None), 4);
    sim.kubectl("scale deployment first --replicas=1");
    sim.wait(900);
    sim.expect("running==3 creates==2 cents==600 evictions==0");
    sim.kubectl("scale deployment second --replicas=1");
    sim.wait(600);
    sim.expect("running==2 creates==2 machines==1 evictions==1");
}

#[test]
fn a_type_that_fails_a_selector_is_tried_once_even_across_a_restart() {
    let mut sim = fleet();
    sim.run(&train("train", 1, Some("h100")), 1);
    sim.kubectl("delete deployment train");
    sim.reach(600, "machines==0 joins==2");
    sim.restart(Process::Operator(0));
    sim.run(&train("again", 4, Some("h100")), 4);
    sim.wait(900);
    sim.expect("joins==4 cents==1000 evictions==0");
}

#[test]
fn a_selector_finds_its_model_behind_several_cheaper_ones() {
    let mut sim =
        Sim::on(&[gpus("t4", 1, 1.0), gpus("l4", 1, 2.0), gpus("a100", 1, 3.0), gpus("h100", 1, 5.0)]);
    sim.run(&train("train", 6, Some("h100")), 6);
    sim.expect("creates==9");
}

#[test]
fn a_class_without_a_declared_resource_is_served_once_a_node_has_shown_it() {
    let mut sim = fleet();
    let mut objects = train("train", 4, None).manifests();
    objects[0]["spec"] = json!({});
    sim.create(&objects);
    sim.wait(120);
    sim.expect("creates==0 untold==0");
    assert!(sim.warnings("train").contains("annotate the class with bigfleet.lucy.sh/resource"));
    sim.run(&Workload::deployment("seed", 1, "1").select("node.kubernetes.io/instance-type", "a100"), 5);
    sim.expect("creates==2");
}

#[test]
fn extended_resources_and_claims_share_the_devices_of_a_class() {
    let mut sim = fleet();
    sim.run(&train("train", 1, None), 1);
    sim.run(&Workload::deployment("plain", 3, "1").request("example.com/gpu", "1"), 4);
    sim.wait(900);
    sim.expect("creates==2 evictions==0");
    sim.kubectl("delete deployment train");
    sim.kubectl("scale deployment plain --replicas=2");
    sim.reach(400, "running==2 machines==1");
}

#[test]
fn a_shared_claim_gets_one_machine_for_all_its_pods_and_keeps_it() {
    let mut sim =
        Sim::on(&[gpus("a100", 2, 3.0), MachineClass::new("small", 8, "4", "16Gi", 1.0).with_gpus(1, "t4")]);
    let claims = json!([{"name": "gpu", "resourceClaimName": "shared"}]);
    let mut objects = train("shared", 6, None).spec("resourceClaims", claims).manifests();
    (objects[1]["kind"], objects[1]["spec"]) = ("ResourceClaim".into(), objects[1]["spec"]["spec"].clone());
    sim.create(&objects);
    sim.reach(200, "running==6");
    sim.kubectl("scale deployment shared --replicas=17");
    sim.wait(200);
    sim.expect("running==16 untold==0");
    sim.kubectl("scale deployment shared --replicas=2");
    sim.wait(900);
    sim.expect("creates==1 evictions==0");
}

#[test]
fn a_bad_claim_affects_only_its_own_pod() {
    let mut sim = fleet();
    sim.run(&train("good", 2, None), 2);
    let selector = |text: &str| json!([{"cel": {"expression": text}}]);
    let costly = format!("{}true{}", "[1,2,3,4,5,6,7,8,9].all(x, ".repeat(8), ")".repeat(8));
    let cases = [
        ("syntax", "selectors", selector("device.driver =="), "is invalid"),
        ("typo", "selectors", selector("device.attributes['gpu.example'].modle == 1"), "fails on a device"),
        ("costly", "selectors", selector(&costly), "too expensive"),
        ("class", "deviceClassName", "none".into(), "DeviceClass none does not exist"),
        ("share", "capacity", json!({"requests": {"memory": "1Gi"}}), "consumable capacity"),
        ("many", "count", 1_000_000_000_000_u64.into(), "no machine"),
    ];
    cases.iter().for_each(|(name, field, value, _)| sim.create(&with_request(name, field, value.clone())));
    sim.run(&Workload::deployment("web", 2, "8"), 4);
    sim.wait(600);
    sim.expect("creates==2 pending==6 untold==0");
    for (name, .., why) in cases {
        assert!(sim.warnings(name).contains(why), "{name}: {}", sim.warnings(name));
    }
}

#[test]
fn devices_that_cannot_be_counted_get_a_warning_and_no_machine() {
    for (node, device) in [
        (None, json!({"name": "network"})),
        (Some("n"), json!({"name": "part", "consumesCounters": [{"counterSet": "gpu"}]})),
        (Some("n"), json!({"name": "consumable", "allowMultipleAllocations": true})),
    ] {
        let mut sim = fleet();
        let spec = json!({"driver": "other", "nodeName": node, "pool": {"name": "p"}, "devices": [device]});
        sim.create(&[json!({"kind": "ResourceSlice", "metadata": {"name": "s"}, "spec": spec})]);
        sim.apply(&train("train", 1, None));
        sim.wait(120);
        sim.expect("creates==0");
        assert!(sim.warnings("train").contains("counts only whole devices"));
    }
}

#[test]
fn a_due_node_is_replaced_by_one_with_its_devices_and_attach_limit() {
    let mut sim =
        Sim::on(&[MachineClass::default().with_attach_limit(2), gpus("a100", 2, 3.0).with_attach_limit(2)]);
    sim.run(&Workload::stateful_set("db", 2, "1").zonal_volumes().claim_gpus(1, None), 2);
    let node = sim.world.nodes(0).remove(0);
    sim.kubectl(&format!("annotate node {node} bigfleet.lucy.sh/replace=true"));
    sim.wait(900);
    sim.expect("running==2 creates==2 machines==1 evictions==2");
}

#[test]
fn a_known_attach_limit_buys_all_machines_at_once() {
    let mut sim = Sim::on(&[MachineClass::default().with_attach_limit(2)]);
    sim.run(&Workload::stateful_set("db", 2, "100m").zonal_volumes(), 2);
    sim.wait(10);
    sim.kubectl("scale statefulset db --replicas=10");
    sim.reach(15, "creates==5 running==2");
    sim.wait(900);
    sim.expect("running==10 creates==5 evictions==0");
}

#[test]
fn no_pod_is_evicted_for_a_device_that_a_rule_has_tainted() {
    let mut sim = fleet();
    sim.world.set_disruption_file("budgets: [{nodes: 0, reasons: [cheaper]}]").unwrap();
    sim.run(&train("first", 2, None), 2);
    sim.run(&train("second", 2, None), 4);
    sim.create(&[json!({
        "apiVersion": "resource.k8s.io/v1", "kind": "DeviceTaintRule", "metadata": {"name": "repair"},
        "spec": {"deviceSelector": {}, "taint": {"key": "example.com/repair", "effect": "NoSchedule"}},
    })]);
    sim.kubectl("scale deployment first second --replicas=1");
    sim.wait(900);
    sim.expect("running==2 machines==2 evictions==0");
    sim.kubectl("delete devicetaintrule repair");
    sim.reach(300, "running==2 machines==1 evictions==1");
}
