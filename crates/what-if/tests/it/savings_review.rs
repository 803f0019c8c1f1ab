//! What a reviewer asks of a savings report: its causes, its risk, and what is paid for anyway.

use bigfleet_decide::policy::PolicyFile;
use bigfleet_types::UnixNanos;
use bigfleet_what_if::savings::{Catalogue, Options, Report, policy_bill, report};
use serde_json::{Value, json};

use crate::savings::{costs, four_nodes, node, pod, run};
use crate::savings_limits::{IN_POOL, cluster, node_pool};

const TYPE: &str = "node.kubernetes.io/instance-type";
const CAPACITY: &str = "karpenter.sh/capacity-type";

/// A node of 32 CPUs and 128 GiB that its pod nearly fills.
fn full_node(labels: Value) -> [Value; 2] {
    let mut items = [node("n1", labels), pod("ReplicaSet", "web", "n1", "30")];
    items[0]["status"]["allocatable"] = json!({ "cpu": "31850m", "memory": "120Gi", "pods": "234" });
    items[1]["spec"]["containers"][0]["resources"]["requests"]["memory"] = json!("110Gi");
    items
}

fn on_ec2(items: &[Value]) -> Report {
    report(&cluster(items), &Catalogue::built_in().unwrap(), &Options::default()).unwrap()
}

#[test]
fn the_causes_add_up_to_the_saving() {
    let mut items = four_nodes(&json!({}), "1900m");
    items.push(node("empty", json!({})));
    let Report { causes, saving, evictions, .. } = run(&items);
    assert_eq!((causes.empty_nodes, causes.packing, causes.cheaper_types), (292.0, 876.0, 0.0));
    assert_eq!((saving.dollars_per_month, evictions), (1168.0, 4));
}

#[test]
fn a_saving_from_riskier_spot_is_shown_apart() {
    let report = on_ec2(&full_node(json!({ TYPE: "m7i.8xlarge", CAPACITY: "spot" })));
    let ([today, after], (more, risk)) = (report.spot_interruptions.unwrap(), report.riskier_spot.unwrap());
    assert!(today < 0.05 && after <= today + 1e-9, "{today} {after}");
    assert!(more.dollars_per_month > 0.0 && risk > 0.2, "{more:?} {risk}");
}

#[test]
fn reserved_nodes_stay_and_take_the_pods_of_others() {
    let reserved = || json!({ CAPACITY: "reserved" });
    let nodes =
        [node("n0", reserved()), node("n1", reserved()), node("n2", json!({ CAPACITY: "on-demand" }))];
    let report = run(&[nodes, ["n0", "n1", "n2"].map(|name| pod("ReplicaSet", "web", name, "3"))].concat());
    assert_eq!((costs(&report), report.evictions), ([1.2, 0.8], 1));
    assert_eq!(report.reserved_nodes, ["n0", "n1"]);
}

#[test]
fn a_reservation_is_paid_in_full_on_both_sides() {
    let items = full_node(json!({ TYPE: "m6i.8xlarge", CAPACITY: "reserved" }));
    let text = b"{format: bigfleet.policy/v1, reservations: [{name: four, machines: 4, dollarsPerHour: 5}]}";
    let policy = PolicyFile::parse("policy", text).unwrap();
    let offer = (&Catalogue::built_in().unwrap(), &Options::default());
    let bill = policy_bill(&[("a", &cluster(&items))], offer, policy.whole(), UnixNanos(0)).unwrap();
    assert_eq!([bill.today.dollars_per_hour, bill.bigfleet.dollars_per_hour], [5.0; 2]);
    assert_eq!([bill.commitments[0].today, bill.commitments[0].bigfleet], [0.25; 2]);
}

#[test]
fn a_commitment_can_name_a_region_and_karpenters_family() {
    let items = full_node(json!({ TYPE: "m6i.8xlarge", "topology.kubernetes.io/region": "eu-west-1" }));
    for (region, used) in [("eu-west-1", 1.0), ("us-east-1", 0.0)] {
        let text = format!(
            "format: bigfleet.policy/v1\ncommitments:\n  - name: plan\n    covers: {{cpu: 32}}\n    dollarsPerHour: 1\n    requirements:
      - {{key: karpenter.k8s.aws/instance-family, operator: In, values: [m6i]}}
      - {{key: topology.kubernetes.io/region, operator: In, values: [{region}]}}\n"
        );
        let policy = PolicyFile::parse("policy", text.as_bytes()).unwrap();
        let offer = (&Catalogue::built_in().unwrap(), &Options::default());
        let bill = policy_bill(&[("a", &cluster(&items))], offer, policy.whole(), UnixNanos(0)).unwrap();
        assert_eq!([bill.commitments[0].today, bill.commitments[0].bigfleet], [used; 2], "{region}");
        assert_eq!(bill.today.dollars_per_hour == 1.0, used == 1.0);
    }
}

#[test]
fn a_pool_that_removes_only_empty_nodes_is_told_what_consolidation_would_add() {
    let mut items = four_nodes(&json!({ IN_POOL: "web" }), "1900m");
    items.push(node_pool(
        &json!({ "disruption": { "consolidationPolicy": "WhenEmpty", "consolidateAfter": "1m" } }),
    ));
    let report = run(&items);
    assert_eq!((costs(&report), report.consolidation_saving.unwrap().dollars_per_hour), ([1.6, 1.6], 1.2));
}

/// A node with a tiny pod for each of these times of creation.
fn tiny_pods(created: &[&str]) -> Report {
    let mut items = vec![node("n1", json!({}))];
    for (number, time) in created.iter().enumerate() {
        let mut pod = pod("ReplicaSet", &format!("app{number}"), "n1", "10m");
        pod["spec"]["containers"][0]["resources"]["requests"]["memory"] = json!("10Mi");
        pod["metadata"]["creationTimestamp"] = json!(format!("2027-01-01T{time}:00Z"));
        items.push(pod);
    }
    run(&items)
}

#[test]
fn pods_that_keep_changing_need_a_larger_saving_than_lasting_ones() {
    let with_others_from = |time| costs(&tiny_pods(&[[time; 15].as_slice(), &["12:00"]].concat()));
    assert_eq!(["01:00", "11:00"].map(with_others_from), [[0.4, 0.11], [0.4, 0.4]]);
}

#[test]
fn a_saving_that_would_not_pay_for_its_evictions_is_not_promised() {
    let report = tiny_pods(&["00:00"; 60]);
    assert_eq!((costs(&report), &*report.unprofitable_nodes), ([0.4, 0.4], &["n1".to_owned()][..]));
    assert_eq!(report.eventual_saving.unwrap().dollars_per_hour, 0.29);
}
