//! What a savings report must not promise, and the bill under a policy.

use bigfleet_decide::policy::PolicyFile;
use bigfleet_types::UnixNanos;
use bigfleet_what_if::savings::{Catalogue, Cluster, Options, Report, policy_bill, report};
use serde_json::{Value, json};

use crate::savings::{PRICES, costs, four_nodes, node, pod, run, run_with};

pub(crate) const IN_POOL: &str = "karpenter.sh/nodepool";

pub(crate) fn node_pool(spec: &Value) -> Value {
    json!({ "apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": { "name": "web" }, "spec": spec })
}

fn requiring(label: &str, operator: &str, value: &str) -> Value {
    let requirement = json!({ "key": format!("karpenter.k8s.aws/instance-{label}"), "operator": operator, "values": [value] });
    node_pool(&json!({ "template": { "spec": { "requirements": [requirement] } } }))
}

pub(crate) fn cluster(items: &[Value]) -> Cluster {
    let mut cluster = Cluster::default();
    cluster.read(&json!({ "kind": "List", "items": items }).to_string()).unwrap();
    cluster
}

fn reasons(report: &Report) -> String {
    String::from_iter(report.protected.iter().map(|row| format!("{}: {}\n", row.node, row.reason)))
}

#[test]
fn new_types_have_the_disk_and_the_gpu_memory_that_the_pool_requires() {
    let ec2 = Catalogue::ec2().unwrap();
    for (today, label, least) in [("r6id.2xlarge", "local-nvme", 100), ("g6e.2xlarge", "gpu-memory", 40_000)]
    {
        let labels = json!({ IN_POOL: "web", "node.kubernetes.io/instance-type": today });
        let mut items = four_nodes(&labels, "1");
        items.push(requiring(label, "Gt", &least.to_string()));
        let report = report(&cluster(&items), &Catalogue::built_in().unwrap(), &Options::default()).unwrap();
        assert!(report.saving.nodes > 0, "{report:?}");
        for row in report.changes.iter().filter(|row| row.bigfleet.nodes > 0) {
            let value =
                ec2.get(&row.instance_type).unwrap().label(&format!("karpenter.k8s.aws/instance-{label}"));
            assert!(value.unwrap().parse::<i64>().unwrap() > least, "{}", row.instance_type);
        }
    }
}

#[test]
fn a_type_that_cannot_be_checked_is_not_used_and_the_requirement_is_named() {
    let mut items = four_nodes(&json!({ IN_POOL: "web" }), "100m");
    items.push(requiring("local-nvme", "Gt", "100"));
    let report = run(&items);
    assert_eq!(costs(&report), [1.6, 0.4]);
    let expected =
        "requires karpenter.k8s.aws/instance-local-nvme Gt 100, and the catalogue lacks that label for small";
    assert!(report.assumptions[0].contains(expected), "{:?}", report.assumptions);
}

#[test]
fn the_nodes_of_a_missing_invalid_or_frozen_pool_stay() {
    let frozen = node_pool(&json!({ "disruption": { "budgets": [{ "nodes": "0" }] } }));
    for (pool, expected) in [
        (None, "n1: its NodePool web is not in the input"),
        (Some(requiring("cpu", "Gt", "many")), "n1: its NodePool web is invalid"),
        (Some(frozen), "n1: its pool web moves no pods"),
    ] {
        let mut items = four_nodes(&json!({ IN_POOL: "web" }), "100m");
        items.extend(pool);
        let report = run(&items);
        assert!(costs(&report) == [1.6, 1.6] && reasons(&report).contains(expected), "{report:?}");
    }
}

#[test]
fn beside_karpenter_other_node_groups_stay_and_so_do_windows_nodes() {
    let mut items = four_nodes(&json!({ IN_POOL: "web" }), "100m");
    items[0] = node("n1", json!({ "eks.amazonaws.com/nodegroup": "system" }));
    items[2] = node("n2", json!({ IN_POOL: "web", "kubernetes.io/os": "windows" }));
    items.push(node_pool(&json!({})));
    let report = run(&items);
    assert_eq!(costs(&report), [1.6, 0.91]);
    let expected = "n1: it is in no NodePool, so a switch from Karpenter leaves it as it is\n\
                    n2: the catalogue has no prices for windows\n";
    assert_eq!(reasons(&report), expected);
}

#[test]
fn plain_pods_do_not_move_to_accelerators_or_metal() {
    let prices = format!("{PRICES}inf1.2xlarge,8,32Gi,0.05,\nc5.metal,96,192Gi,0.06,\n");
    assert_eq!(costs(&run_with(&four_nodes(&json!({}), "7"), &prices, false).unwrap()), [1.6, 1.6]);
}

#[test]
fn more_pools_than_an_operator_uses_get_a_warning() {
    let mut items = vec![node("n1", json!({})), pod("ReplicaSet", "web", "n1", "1")];
    items.extend(
        (0..1025).map(|n| json!({ "kind": "NodePool", "metadata": { "name": format!("p{n}") }, "spec": {} })),
    );
    assert!(run(&items).assumptions.concat().contains("There are 1025 pools"));
    let mut input = bigfleet_what_if::migration::Input::default();
    input.read("file", &json!({ "kind": "List", "items": items }).to_string()).unwrap();
    assert!(input.convert().notes.concat().contains("There are 1025 pools"));
}

#[test]
fn clusters_share_a_commitment_that_list_prices_would_leave_idle() {
    let catalogue = Catalogue::read(&format!("{PRICES}reserved,8,32Gi,0.50,\n")).unwrap();
    let policy = "{format: bigfleet.policy/v1, commitments: [{name: r, covers: {machines: 6}, dollarsPerHour: 1.5, \
                  until: 2030-01-01, requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [reserved]}]}]}";
    let policy = PolicyFile::parse("policy", policy.as_bytes()).unwrap();
    let one = cluster(&four_nodes(&json!({}), "7"));
    let bill = |now| {
        let all = [("east", &one), ("west", &one)];
        let bill = policy_bill(&all, (&catalogue, &Options::default()), policy.whole(), now).unwrap();
        (
            [bill.today, bill.bigfleet, bill.added_by_sharing].map(|side| side.dollars_per_hour),
            bill.expired.len(),
        )
    };
    // Six of the eight nodes are covered.
    assert_eq!(bill(UnixNanos(0)), ([4.7, 2.3, 2.4], 0));
    assert_eq!(bill(UnixNanos(i64::MAX)), ([3.2, 3.2, 0.0], 1));
}

#[test]
fn a_commitment_with_a_missing_or_implausible_price_is_left_out_of_the_bill() {
    let catalogue = Catalogue::read(&format!("{PRICES}reserved,8,32Gi,0.50,\n")).unwrap();
    let one = cluster(&four_nodes(&json!({}), "7"));
    for (price, reason) in [
        ("", "no dollarsPerHour"),
        ("dollarsPerHour: 0.03,", "a discount of 99.0 %"),
        ("dollarsPerHour: 0,", "100.0 %"),
    ] {
        let policy = format!(
            "{{format: bigfleet.policy/v1, commitments: [{{name: r, covers: {{machines: 6}}, {price} \
             requirements: [{{key: node.kubernetes.io/instance-type, operator: In, values: [reserved]}}]}}]}}"
        );
        let policy = PolicyFile::parse("policy", policy.as_bytes()).unwrap();
        let bill =
            policy_bill(&[("a", &one)], (&catalogue, &Options::default()), policy.whole(), UnixNanos(0))
                .unwrap();
        assert_eq!([bill.today, bill.bigfleet].map(|side| side.dollars_per_hour), [1.6, 1.6]);
        assert!(bill.not_counted[0].reason.contains(reason), "{:?}", bill.not_counted);
    }
}

#[test]
fn a_node_with_a_claimed_local_volume_is_kept_although_no_pod_uses_it() {
    let mut items = four_nodes(&json!({}), "1");
    let name = items.iter().find(|item| item["kind"] == "Node").unwrap()["metadata"]["name"].clone();
    let term = json!({ "matchFields": [{ "key": "metadata.name", "operator": "In", "values": [name] }] });
    let spec = json!({ "nodeAffinity": { "required": { "nodeSelectorTerms": [term] } } });
    let object = |kind, spec| json!({ "apiVersion": "v1", "kind": kind, "metadata": { "name": "data" }, "spec": spec });
    items.extend([
        object("PersistentVolume", spec),
        object("PersistentVolumeClaim", json!({ "volumeName": "data" })),
    ]);
    assert!(reasons(&run(&items)).contains("the local volume of the PersistentVolumeClaim default/data"));
}
