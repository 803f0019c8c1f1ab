//! The workload report: its content, its size, and the flag that keeps names from the shard.

use bigfleet_operator::placement::{Budget, Observation};
use bigfleet_proto::names::pod_hash;
use bigfleet_proto::v1alpha1::{PendingState, WorkloadReport, WorkloadUsage};
use prost::Message as _;

use crate::core_kit::Rig;
use crate::placement_kit::{pod, spec};

fn newest(rig: &Rig) -> &WorkloadReport {
    rig.rollups.iter().rev().find_map(|(_, rollup)| rollup.workload_report.as_ref()).unwrap()
}

fn workloads(report: &WorkloadReport) -> impl Iterator<Item = &WorkloadUsage> {
    report.namespaces.iter().flat_map(|namespace| &namespace.workloads)
}

fn dollars(report: &WorkloadReport) -> f32 {
    let omitted: f32 = report.namespaces.iter().map(|namespace| namespace.omitted_dollars_per_hour).sum();
    omitted + workloads(report).map(|workload| workload.dollars_per_hour).sum::<f32>()
}

/// Deployments of two small pods in 50 namespaces, on 125 nodes, and one workload that waits for its volume.
fn large_cluster(count: u32, prefix: &str) -> Rig {
    let mut rig = Rig::placing_with(|config| config.pod_demand = true);
    (0..125).for_each(|number| rig.add_machine(number));
    for number in 0..count {
        let mut spec = spec(&format!("{prefix}-{number}-6dd6"), "50m");
        spec.namespace = format!("team-{}", number % 50);
        spec.labels.insert("pod-template-hash".to_owned(), "6dd6".to_owned());
        for replica in 0..2 {
            let (name, node) = (format!("{prefix}-{number}-6dd6-{replica}"), format!("n-{}", number % 125));
            rig.core.handle(rig.now, Observation::Pod(pod(&name, &spec, Some(&node))).into());
        }
    }
    let mut waiting = spec("zz-waiting", "1");
    waiting.claims = vec!["data".to_owned()];
    rig.observe(Observation::Pod(pod("zz-waiting-0", &waiting, None)));
    rig.seconds(30);
    rig
}

#[test]
fn a_report_has_each_workloads_pods_cost_and_cause_and_is_sent_once() {
    let mut rig = Rig::placing();
    rig.add_machine(1);
    rig.add_pod("web-a", &spec("web", "2"), Some("n-1"));
    let mut database = spec("db", "1");
    database.claims = vec!["data".to_owned()];
    rig.add_pod("db-0", &database, None);
    rig.seconds(20);
    let report = newest(&rig).clone();
    let [db, web] = &report.namespaces[0].workloads[..] else { panic!("{report:?}") };
    assert_eq!((&*web.name, web.bound_pods, web.cpu_millis), ("web", 1, 2000));
    assert!((web.dollars_per_hour - 0.1).abs() < 1e-6, "2 of 8 CPUs at $0.40: {web:?}");
    assert_eq!((&web.pod_hashes[..], &web.pod_nodes[..]), (&[pod_hash("web-a")][..], &[1][..]));
    let node = &report.nodes[0];
    assert_eq!((&*node.name, node.requested_cpu_millis, node.allocatable_cpu_millis), ("n-1", 2000, 8000));
    let waiting = &db.pending[0];
    assert_eq!(
        (waiting.state(), &waiting.pod_hashes[..]),
        (PendingState::CannotHelp, &[pod_hash("db-0")][..])
    );
    assert!(report.messages[waiting.message as usize].contains("PersistentVolumeClaim data does not exist"));

    rig.confirm();
    rig.seconds(20);
    assert_eq!(rig.rollup().workload_report, None);
    rig.connect_placing();
    rig.seconds(1);
    assert_eq!(rig.rollup().workload_report, Some(report));
}

#[test]
fn a_row_names_the_workloads_that_its_machines_are_for() {
    let mut rig = Rig::placing();
    for name in ["web", "api", "batch"] {
        (0..2).for_each(|number| rig.add_pod(&format!("{name}-{number}"), &spec(name, "1"), None));
    }
    rig.seconds(5);
    assert_eq!(rig.rows_with_units()[0].purpose, "for ReplicaSet ns/api, ReplicaSet ns/batch and 1 more");
}

#[test]
fn five_thousand_workloads_are_all_named_within_256_kb() {
    let rig = large_cluster(5000, "checkout-worker");
    let report = newest(&rig);
    assert!(report.encoded_len() <= 256_000, "{}", report.encoded_len());
    assert_eq!(workloads(report).count(), 5001);
    assert!(workloads(report).all(|workload| workload.kind.is_empty() || workload.name == "zz-waiting"));
    assert!((dollars(report) - 25.0).abs() < 0.01, "500 of 1,000 CPUs at $50: {}", dollars(report));
}

#[test]
fn past_the_limit_pending_workloads_and_the_cost_of_each_namespace_remain() {
    let rig = large_cluster(5000, &"long".repeat(50));
    let report = newest(&rig);
    assert!(report.encoded_len() <= 256_000, "{}", report.encoded_len());
    let omitted: u32 = report.namespaces.iter().map(|namespace| namespace.omitted_workloads).sum();
    assert!(omitted > 3000);
    assert_eq!(workloads(report).count() + omitted as usize, 5001);
    assert!(workloads(report).any(|workload| workload.name == "zz-waiting"));
    assert!(report.namespaces.iter().all(|namespace| !namespace.name.is_empty()));
    assert!((dollars(report) - 25.0).abs() < 0.01);
}

#[test]
fn with_names_off_no_rollup_has_one_and_the_demand_is_the_same() {
    let [named, unnamed] = [true, false].map(|report_names| {
        let mut rig = Rig::placing_with(|config| config.report_names = report_names);
        let (mut protected, mut budgeted, mut waiting) =
            (spec("secret-a", "2"), spec("secret-b", "2"), spec("secret-c", "1"));
        (protected.safe_to_evict, waiting.claims) = (Some(false), vec!["secret-claim".to_owned()]);
        for spec in [&mut protected, &mut budgeted, &mut waiting] {
            spec.namespace = "secret-team".to_owned();
        }
        let budget = Budget { selector: Some(Default::default()), ..Budget::default() };
        rig.observe(Observation::Budget(("secret-team".to_owned(), "secret-pdb".to_owned()), Some(budget)));
        (1..=2).for_each(|number| rig.add_machine(number));
        rig.add_pod("secret-a-0", &protected, Some("n-1"));
        rig.add_pod("secret-b-0", &budgeted, Some("n-2"));
        rig.add_pod("secret-c-0", &waiting, None);
        rig.seconds(90);
        rig
    });
    let text = |rig: &Rig| format!("{:?}", rig.rollups);
    assert!(["secret-a-0", "secret-pdb", "secret-claim"].iter().all(|name| text(&named).contains(name)));
    assert!(!text(&unnamed).contains("secret"), "{:?}", unnamed.rollup());
    assert!(text(&unnamed).contains("is annotated as not safe to evict"));
    assert!((dollars(newest(&unnamed)) - 0.2).abs() < 1e-6);
    let decisive = |rig: &Rig| {
        let rows =
            rig.rollup().needs.iter().map(|need| (need.aggregate_resources.clone(), need.units.clone()));
        (rig.rollups.len(), rig.uses(), rows.collect::<Vec<_>>())
    };
    assert_eq!(decisive(&named), decisive(&unnamed));
}
