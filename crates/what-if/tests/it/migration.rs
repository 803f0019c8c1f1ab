//! Karpenter's NodePools as CapacityPools, and the workloads that fit none.

use bigfleet_operator::placement::Conversion;
use bigfleet_what_if::migration::{Input, Migration};
use serde_json::{Value, json};

fn node_pool(name: &str) -> Value {
    let spec =
        json!({ "requirements": [{ "key": "kubernetes.io/arch", "operator": "In", "values": ["amd64"] }] });
    json!({ "apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": { "name": name }, "spec": { "template": { "spec": spec } } })
}

fn migrate(items: &[Value]) -> Migration {
    let mut input = Input::default();
    input.read("in.json", &json!({ "kind": "List", "items": items }).to_string()).unwrap();
    input.convert()
}

fn convert(edit: impl FnOnce(&mut Value)) -> Conversion {
    let mut pool = node_pool("a");
    edit(&mut pool);
    let mut migration = migrate(&[pool]);
    assert_eq!(migration.errors, [""; 0]);
    migration.pools.remove(0).conversion
}

#[test]
fn karpenters_defaults_are_written_out() {
    let conversion =
        convert(|pool| pool["spec"]["disruption"] = json!({ "budgets": [{ "reasons": ["Empty"] }] }));
    let (spec, budgets) = (&conversion.object["spec"], json!([{ "nodes": "10%", "reasons": ["Empty"] }]));
    assert_eq!(spec["disruption"], json!({ "consolidateAfter": "0s", "drift": true, "budgets": budgets }));
    assert_eq!((&spec["template"]["spec"]["expireAfter"], conversion.losses.len()), (&json!("720h"), 0));
}

#[test]
fn what_has_the_same_effect_is_a_change_and_no_loss() {
    let conversion = convert(|pool| {
        pool["metadata"]["annotations"] =
            json!({ "karpenter.sh/nodepool-hash": "1", "nodepool.karpenter.sh/note": "x" });
        let template = &mut pool["spec"]["template"];
        template["metadata"]["labels"] = json!({ "karpenter.sh/nodepool": "a" });
        template["spec"]["taints"] = json!([{ "key": "gpu", "operator": "Exists", "effect": "NoSchedule" }]);
        template["spec"]["requirements"][0]["minValues"] = "1".into();
        pool["spec"]["weight"] = "10".into();
    });
    assert_eq!(conversion.losses, [""; 0]);
    assert_eq!(conversion.object["metadata"]["annotations"], json!({ "nodepool.karpenter.sh/note": "x" }));
    assert_eq!(conversion.object["spec"]["weight"], 10);
    assert!(conversion.changes.concat().contains("karpenter.sh/nodepool-hash"));
}

#[test]
fn labels_that_bigfleet_cannot_give_and_unknown_fields_are_losses() {
    let conversion = convert(|pool| {
        pool["spec"]["disruption"] = "${DISRUPTION}".into();
        pool["spec"]["limit"] = json!({ "cpu": 1 });
        let template = &mut pool["spec"]["template"];
        template["metadata"]["labels"] =
            json!({ "karpenter.sh/pool": "a", "karpenter.k8s.aws/instance-local-nvme": "9" });
        template["spec"]["requirements"][0]["key"] = "karpenter.kwok.sh/instance-size".into();
    });
    for expected in [
        "spec.disruption is",
        "spec.limit is",
        "karpenter.sh/pool is dropped",
        "local-nvme is kept",
        "instance-size is kept",
    ] {
        assert!(conversion.losses.concat().contains(expected), "{expected}: {:?}", conversion.losses);
    }
}

#[test]
fn googles_machine_family_still_selects_machines() {
    let conversion = convert(|pool| {
        pool["spec"]["template"]["spec"]["requirements"][0]["key"] =
            "karpenter.k8s.gcp/instance-family".into();
    });
    let key = conversion.object["spec"]["template"]["spec"]["requirements"][0]["key"].as_str().unwrap();
    assert_eq!(bigfleet_types::attributes::canonical(key), "bigfleet.lucy.sh/instance-family");
}

#[test]
fn a_pool_that_cannot_be_converted_is_named_and_affects_no_other() {
    let (mut cut, mut foreign) = (node_pool("cut"), node_pool("foreign"));
    (cut["spec"], foreign["apiVersion"]) = (json!({}), "hypershift.openshift.io/v1beta1".into());
    let legacy = json!({ "apiVersion": "karpenter.sh/v1alpha5", "kind": "Provisioner", "metadata": { "name": "old" } });
    let migration =
        migrate(&[node_pool("twice"), cut, foreign, legacy, node_pool("good"), node_pool("twice")]);
    assert_eq!(Vec::from_iter(migration.pools.iter().map(|pool| &*pool.name)), ["good"]);
    assert!(
        migration.errors[0].starts_with("in.json: NodePool cut: spec.template.spec.requirements: is missing")
    );
    assert!(migration.errors[1].starts_with("in.json: NodePool twice: metadata.name: 2 NodePools"));
    assert!(migration.notes[0].contains("Provisioner old is not converted"));
}

#[test]
fn workloads_that_fit_no_pool_are_named_with_each_pools_reason() {
    let spec = |arch: &str, node: &str| json!({ "nodeName": node, "nodeSelector": { "kubernetes.io/arch": arch }, "containers": [{ "name": "c" }] });
    let pod = |kind: &str, name: &str, arch: &str, node: &str| {
        let owners =
            json!([{ "apiVersion": "apps/v1", "kind": kind, "name": name, "uid": name, "controller": true }]);
        json!({ "kind": "Pod", "metadata": { "name": format!("{name}-{node}"), "ownerReferences": owners }, "spec": spec(arch, node) })
    };
    let mut items = vec![
        node_pool("a"),
        node_pool("b"),
        json!({ "kind": "Node", "metadata": { "name": "own", "labels": { "karpenter.sh/nodepool": "a" } } }),
        json!({ "kind": "Node", "metadata": { "name": "fixed" } }),
        json!({ "kind": "Deployment", "metadata": { "name": "new" }, "spec": { "template": { "spec": spec("arm64", "") } } }),
        pod("StatefulSet", "db", "arm64", "fixed"),
        pod("StatefulSet", "db", "arm64", "own"),
        pod("StatefulSet", "dns", "arm64", "fixed"),
        pod("StatefulSet", "web", "amd64", "own"),
        pod("DaemonSet", "agent", "arm64", "own"),
    ];
    let migration = migrate(&items);
    let misfits = Vec::from_iter(migration.misfits.iter().map(|one| (&*one.workload, one.runs_elsewhere)));
    let expected = [
        ("Deployment default/new", false),
        ("StatefulSet default/db", false),
        ("StatefulSet default/dns", true),
    ];
    assert_eq!((migration.workloads, &misfits[..]), (4, &expected[..]));
    let (pool, why) = &migration.misfits[0].reasons[1];
    assert!(pool == "b" && why.contains("arm64"), "{why}");
    items.push(json!({ "kind": "CapacityPool", "metadata": { "name": "any" }, "spec": {} }));
    assert_eq!(migrate(&items).misfits, []);
}

fn on_aws(name: &str, class: &str, requirement: Value) -> Value {
    let mut pool = node_pool(name);
    let class = json!({ "group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": class });
    pool["spec"]["template"]["spec"] = json!({ "nodeClassRef": class, "requirements": [requirement] });
    pool
}

fn family(names: &[&str]) -> Value {
    json!({ "key": "karpenter.k8s.aws/instance-family", "operator": "In", "values": names })
}

fn workload(kind: &str, name: &str, selector: Value, limits: Value) -> Value {
    let spec = json!({ "nodeSelector": selector, "containers": [{ "name": "c", "resources": { "requests": limits } }] });
    json!({ "kind": kind, "metadata": { "name": name }, "spec": { "template": { "spec": spec } } })
}

fn in_place(items: &[Value]) -> Migration {
    let mut input = Input::default();
    input.read("in.json", &json!({ "kind": "List", "items": items }).to_string()).unwrap();
    input.convert_in_place("prod")
}

fn required_classes(migration: &Migration) -> Vec<&Value> {
    let all = migration
        .pools
        .iter()
        .map(|pool| &pool.conversion.object["spec"]["template"]["spec"]["requirements"]);
    all.map(|requirements| &requirements[1]["values"][0]).collect()
}

#[test]
fn pools_of_different_node_classes_each_require_their_own() {
    let pools =
        [on_aws("backend", "internal", family(&["m6i"])), on_aws("ingress", "edge", family(&["m6i"]))];
    assert_eq!(required_classes(&migrate(&pools)), ["internal", "edge"]);
    assert_eq!(required_classes(&migrate(&pools[..1])), [&Value::Null]);
    assert_eq!(required_classes(&in_place(&pools)), ["prod.backend", "prod.ingress"]);
}

#[test]
fn a_node_class_is_lost_field_by_field_unless_karpenter_launches_the_hosts() {
    let spec =
        json!({ "amiSelectorTerms": [{ "alias": "bottlerocket@latest" }], "kubelet": { "maxPods": 110 } });
    let class = json!({ "kind": "EC2NodeClass", "metadata": { "name": "hardened" }, "spec": spec });
    let nvme = json!({ "key": "karpenter.k8s.aws/instance-local-nvme", "operator": "Gt", "values": ["99"] });
    let items = [on_aws("web", "hardened", nvme), class];
    let losses = migrate(&items).pools[0].conversion.losses.concat();
    assert!(
        ["Bottlerocket", "kubelet.maxPods", "local-nvme"].iter().all(|it| losses.contains(it)),
        "{losses}"
    );
    assert_eq!(in_place(&items).pools[0].conversion.losses, [""; 0]);
}

#[test]
fn an_overlay_is_a_loss_of_the_pools_whose_types_it_changes() {
    let spec = json!({ "requirements": [family(&["m6i"])], "priceAdjustment": "-30%" });
    let overlay = json!({ "kind": "NodeOverlay", "metadata": { "name": "plan" }, "spec": spec });
    let pools =
        in_place(&[on_aws("a", "c", family(&["c6i"])), on_aws("b", "c", family(&["m6i"])), overlay]).pools;
    assert_eq!(pools[0].conversion.losses, [""; 0]);
    assert!(pools[1].conversion.losses[0].contains("NodeOverlay plan is not applied"));
}

#[test]
fn workloads_that_need_a_label_or_resource_of_the_cloud_are_named() {
    let items = [
        on_aws("a", "c", family(&["i4i"])),
        workload("DaemonSet", "disks", json!({ "karpenter.k8s.aws/instance-local-nvme": "468" }), json!({})),
        workload("Deployment", "billing", json!({}), json!({ "vpc.amazonaws.com/pod-eni": "1" })),
        workload("Deployment", "fuse", json!({}), json!({ "smarter-devices/fuse": "1" })),
    ];
    let (elsewhere, in_place) = (migrate(&items), in_place(&items));
    let dependents = Vec::from_iter(elsewhere.dependents.iter().map(|(name, _)| &**name));
    assert_eq!(dependents, ["DaemonSet default/disks", "Deployment default/billing"]);
    assert_eq!((in_place.dependents.len(), in_place.misfits.len()), (0, 1));
    assert!(in_place.misfits[0].reasons[0].1.ends_with("enough smarter-devices/fuse"));
}

#[test]
fn a_pod_whose_only_pool_allows_no_type_is_named() {
    let migration =
        in_place(&[on_aws("a", "c", family(&["m0"])), workload("Deployment", "web", json!({}), json!({}))]);
    assert!(migration.misfits[0].reasons[0].1.contains("instance-family In m0"), "{:?}", migration.misfits);
}

#[test]
fn a_pool_that_is_taken_over_is_converted_with_the_budgets_that_it_had() {
    let mut pool = node_pool("a");
    pool["spec"]["limits"] = json!({ "cpu": "64" });
    let taken = bigfleet_catalogue::karpenter::NodePool::new(&pool).taken_over();
    assert_eq!(in_place(&[taken]).pools[0].conversion.object, in_place(&[pool]).pools[0].conversion.object);
}
