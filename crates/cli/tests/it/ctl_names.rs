//! `bigfleet ctl` on pods, workloads, nodes and their cost, with a real provider and shard.

use std::path::Path;

use bigfleet_proto::names::pod_hash;
use bigfleet_proto::v1alpha1::node_selector_requirement::Operator;
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::{
    CapacityNeed, ClusterCapacityNeeds, NamespaceUsage, NodeLoad, NodeReport, NodeSelectorRequirement,
    NodeUsage, OperatorMessage, OperatorStatus, PendingPods, PendingState, PoolUsage, Unit, WorkloadReport,
    WorkloadUsage, operator_message, pool_usage,
};
use serde_json::Value;

use crate::ctl::{assert_has, ctl, json, start_shard};
use crate::peers::{RawOperator, rollup};
use crate::process::{Program, eventually, run, stderr};

const CATALOGUE: &str = "
- {name: medium, instance_type: medium, count: 2, zones: [a], price_per_hour: 0.4, resources: {cpu: 8, memory: 32Gi, pods: 110}}
- {name: large, instance_type: large, count: 2, zones: [a], price_per_hour: 0.9, resources: {cpu: 16, memory: 64Gi, pods: 110}}
";
const TOO_LARGE: &str = "The pod requests cpu 40, and no machine holds that. Lower the requests.";
const KEPT: &str = "pod payments/db-0 is protected by PodDisruptionBudget db";
const HOSTILE: &str = "=cmd()\u{1b}[2J\u{202e}\nFAKE";

fn start_provider(folder: &Path) -> (Program, String) {
    let catalogue = folder.join("catalogue.yaml");
    std::fs::write(&catalogue, CATALOGUE).unwrap();
    start_fakecloud(folder, &["--instant", "--archetypes", catalogue.to_str().unwrap()])
}

fn start_fakecloud(folder: &Path, flags: &[&str]) -> (Program, String) {
    let args = ["provider", "fakecloud", "--addr=127.0.0.1:0", "--metrics-addr=0"];
    let mut provider = Program::start(&[&args[..], flags].concat(), &folder.join("provider.log"));
    let address = provider.ready("provider").to_string();
    (provider, address)
}

/// Pending pods of these sizes, in the form in which the operator reports them.
fn demand(timestamp: i64, cpus: &[&str]) -> ClusterCapacityNeeds {
    let cpu = |amount: &str| [("cpu".to_owned(), amount.to_owned())].into();
    let any_type = NodeSelectorRequirement {
        key: "node.kubernetes.io/instance-type".into(),
        operator: Operator::Exists.into(),
        values: Vec::new(),
    };
    let need = CapacityNeed {
        requirements: vec![any_type],
        aggregate_resources: cpu("46"),
        min_unit: cpu("6"),
        units: cpus
            .iter()
            .map(|amount| Unit { resources: cpu(amount), count: 1, max_per_machine: 0 })
            .collect(),
        pending_pods: cpus.len().try_into().unwrap(),
        ..CapacityNeed::default()
    };
    rollup("prod", timestamp, vec![need])
}

/// `web` and `db` run on `machine`, `report` is too large, and `staging` has a `web` of its own.
pub(crate) fn workloads(machine: &str) -> WorkloadReport {
    let running = |name: &str, kind: &str, pod: &str, dollars_per_hour| WorkloadUsage {
        name: name.into(),
        kind: kind.into(),
        bound_pods: 1,
        cpu_millis: 2000,
        memory_mib: 4096,
        dollars_per_hour,
        pod_hashes: vec![pod_hash(pod)],
        pod_nodes: vec![1],
        ..WorkloadUsage::default()
    };
    let pending = PendingPods {
        state: PendingState::NoMachine.into(),
        count: 1,
        pod_hashes: vec![pod_hash("report-77f-abcde")],
        ..PendingPods::default()
    };
    let report = WorkloadUsage {
        name: "report".into(),
        cpu_millis: 40_000,
        pending: vec![pending],
        ..Default::default()
    };
    let payments =
        vec![running("db", "StatefulSet", "db-0", 0.1), report, running("web", "", "web-6dd6-x7k2p", 0.1)];
    let omitted =
        WorkloadUsage { pod_hashes: Vec::new(), pod_nodes: Vec::new(), ..running("web", "", "", 0.05) };
    let namespace =
        |name: &str, workloads| NamespaceUsage { name: name.into(), workloads, ..Default::default() };
    let node = NodeLoad {
        machine_id: machine.into(),
        name: "worker-1".into(),
        pods: 3,
        requested_cpu_millis: 6000,
        allocatable_cpu_millis: 8000,
        requested_memory_mib: 12_288,
        allocatable_memory_mib: 32_768,
    };
    WorkloadReport {
        namespaces: vec![namespace("payments", payments), namespace("staging", vec![omitted])],
        nodes: vec![node],
        messages: vec![TOO_LARGE.to_owned()],
        ..WorkloadReport::default()
    }
}

/// Reports `workloads` with one busy node, and keeps the session open.
async fn report(shard: std::net::SocketAddr, machine: &str, workloads: WorkloadReport) {
    let node = NodeUsage {
        machine_id: machine.into(),
        r#use: Use::Busy.into(),
        reason: KEPT.into(),
        pool: "general".into(),
        ..Default::default()
    };
    let limits = vec![pool_usage::Limit { name: "cpu".into(), limit: 64_000, used: 8_000 }];
    let pools = vec![PoolUsage { name: "general".into(), limits, drifted_nodes: 1, ..PoolUsage::default() }];
    let rollup = ClusterCapacityNeeds {
        placement: true,
        node_report: Some(NodeReport { nodes: vec![node], pools, ..NodeReport::default() }),
        workload_report: Some(workloads),
        ..demand(2, &["40"])
    };
    let frames = RawOperator::connect(shard, "prod").await.spawn();
    frames.send(OperatorMessage { payload: Some(operator_message::Payload::Rollup(rollup)) }).await.unwrap();
    let shard = shard.to_string();
    eventually("the node", || {
        ctl(0, &[&["--shard", &shard, "nodes", "--wide"]]).contains(KEPT).then_some(())
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn pods_workloads_and_nodes_are_explained_by_name() {
    let folder = tempfile::tempdir().unwrap();
    let (_provider, provider) = start_provider(folder.path());
    let (program, addr) = start_shard(folder.path(), &provider, &["--cycle-interval=200ms"]);
    let operator = RawOperator::connect(addr, "prod").await;
    operator.rollup(demand(1, &["6", "40"])).await;
    operator.spawn();
    let shard = addr.to_string();
    let at: &[&str] = &["--shard", &shard];
    let bought = || json(&[at, &["machines", "--state=Configured"]])[0]["id"].as_str().map(str::to_owned);
    let machine = eventually("a machine", || {
        run(&["ctl", "--shard", &shard, "nodes"]).status.success().then(bought)?
    });
    report(addr, &machine, workloads(&machine)).await;
    let explain = |args: &[&str]| ctl(0, &[at, &["explain"], args]);

    assert_has(&ctl(0, &[at, &["pools"]]), &["general", "prod", "cpu 8/64", "0.40", "Ready"]);
    assert_eq!(json(&[at, &["pools"]])[0]["drifted_nodes"], 1);
    assert_has(&ctl(0, &[at, &["nodes", "--search=gener"]]), &["worker-1"]);

    let pending = explain(&["--pod", "payments/report-77f-abcde"]);
    assert_has(
        &pending,
        &["Deployment payments/report in cluster prod", "Pending: no machine", TOO_LARGE, "Next:"],
    );
    for form in
        [&["pod/report-77f-abcde"][..], &["pod", "report-77f-abcde", "-n", "payments"], &["report-77f-abcde"]]
    {
        assert_eq!(explain(form), pending);
    }
    let choice = ["it was bought", "Instead of: large in a", "$0.90 an hour: costs $0.50 an hour more"];
    let running = explain(&["db-0"]);
    assert_has(&running, &["StatefulSet payments/db", "bound to node worker-1", "Type:       medium in "]);
    assert_has(&running, &choice);
    assert_has(
        &explain(&["--pod=web-1-a", "-n=staging"]),
        &["omits this workload's pods", "1 bound, 0 pending"],
    );
    assert_has(
        &explain(&["deploy/web", "-n", "payments"]),
        &["$0.10 an hour", "Nodes:      worker-1: 1 pod"],
    );
    let node = explain(&["node/worker-1"]);
    assert_has(
        &node,
        &[&machine, KEPT, "6 of 8 CPUs (75%)", "$0.40 an hour", "StatefulSet payments/db: 1 pod"],
    );
    assert_has(&node, &choice);
    let yaml: Value = serde_saphyr::from_str(&explain(&["--node", "worker-1", "-o", "yaml"])).unwrap();
    assert_eq!(
        (&yaml["node"]["name"], &yaml["choice"]["alternatives"][0]["price_per_hour"]),
        (&"worker-1".into(), &0.9.into())
    );
    assert_eq!(json(&[at, &["explain", "report-77f-abcde"]])["pod"]["pending"]["state"], "no-machine");
    assert_has(
        &explain(&["--cluster", "prod"]),
        &["Deployment payments/report, 1 pod: The pod requests cpu 40"],
    );

    for (args, said) in [
        (
            &["web"][..],
            "2 matches; give one of: payments/deployment/web --cluster prod; staging/deployment/web",
        ),
        (&["--workload", "reprot"], "similar names: payments/deployment/report"),
        (&["pod/report-77f-gone1"], "similar names: payments/deployment/report"),
        (&["--node", "wroker-1"], "similar names: node/worker-1"),
        (&["sts/web"], "no pod, workload or node \"sts/web\""),
        (&["db", "--cluster", "prdo"], "the clusters are prod"),
    ] {
        assert_has(&ctl(1, &[at, &["explain"], args]), &[said]);
    }
    assert_has(&explain(&["staging/deployment/web", "--cluster", "prod"]), &["Deployment staging/web"]);
    assert_has(&ctl(2, &[at, &["explain", "--pod", "a/b/c"]]), &["write NAME or NAMESPACE/NAME"]);

    for (command, parts) in [
        ("workloads", ["report  Deployment   0      1", "no machine is available"]),
        ("needs", ["1 x cpu 40", "too large for every matching machine"]),
        ("sessions", ["prod", "1 busy"]),
    ] {
        let table = ctl(0, &[at, &[command]]);
        assert_has(&table, &parts);
        assert!(table.lines().all(|line| line.chars().count() <= 120), "{table}");
    }
    assert_has(&ctl(0, &[at, &["nodes"]]), &["worker-1", "75%", KEPT]);
    assert!(!ctl(0, &[at, &["needs", "-o", "wide"]]).contains("instance-type"));
    assert_has(&stderr(&run(&["ctl", "--shard", &shard, "needs"])), &["`bigfleet ctl workloads`"]);
    assert_has(&ctl(0, &[at, &["machines", "--search", "worker"]]), &["worker-1"]);
    let count = |filter: &[&str]| json(&[at, &["workloads"], filter]).as_array().unwrap().len();
    let filters: [&[&str]; 5] =
        [&["-A"], &["--pending"], &["--search", "PAY"], &["--kind=statefulset"], &["--limit=2"]];
    assert_eq!(filters.map(count), [4, 1, 3, 1, 2]);

    let rates = eventually("the costs", || {
        Some(ctl(0, &[at, &["cost", "--by", "namespace", "-o", "csv"]]))
            .filter(|csv| csv.contains("payments"))
    });
    assert_has(
        &rates,
        &["\"requested\",\"prod\",\"payments\",\"\",\"\",0.2\n", "\"unused\",\"prod\",\"\",\"\",\"\",0.15\n"],
    );
    assert_has(
        &ctl(0, &[at, &["cost", "--by", "workload"]]),
        &["StatefulSet/db", "(unused capacity)  0.15", "0.40"],
    );
    assert_eq!(json(&[at, &["cost", "-n", "staging"]])[0]["dollars_per_hour"], 0.05);
    let history = json(&[at, &["cost", "--days", "30", "--by", "namespace"]]);
    let [days, series] = ["days", "series"].map(|list| history[list].as_array().unwrap().len());
    let csv = ctl(0, &[at, &["cost", "--days", "30", "--by", "namespace", "--output", "csv"]]);
    // The machine's cost is unattributed if a sample was taken before the first workload report.
    let unattributed = usize::from(csv.contains("\"other\""));
    assert!(series == 3 + unattributed && csv.lines().count() == 1 + days * series, "{csv}");
    assert_has(&ctl(0, &[at, &["cost", "--days", "7"]]), &["BY DAY", "prod (unused capacity)"]);
    assert_has(&ctl(2, &[at, &["cost", "--days", "7", "--by", "zone"]]), &["zone cannot be combined"]);
    assert_has(&ctl(2, &[at, &["cost", "--days", "36"]]), &["1..=35"]);

    // A restarted shard has no record of the purchase.
    program.terminate();
    let (_program, addr) = start_shard(folder.path(), &provider, &["--cycle-interval=200ms"]);
    let shard = addr.to_string();
    let at: &[&str] = &["--shard", &shard];
    eventually("the first cycle", || {
        run(&["ctl", "--shard", &shard, "nodes"]).status.success().then_some(())
    });
    let mut hostile = workloads(&machine);
    (hostile.namespaces[0].workloads[0].name, hostile.messages[0]) = (HOSTILE.into(), HOSTILE.into());
    report(addr, &machine, hostile).await;
    let node = ctl(0, &[at, &["explain", "worker-1"]]);
    assert_has(&node, &["no record of it", "On offer:   large in ", "costs $0.50 an hour more"]);
    let costs = ["cost", "--by=workload", "--output=csv"];
    eventually("the name as text", || ctl(0, &[at, &costs]).contains("\"'=cmd()").then_some(()));
    for command in [
        &costs[..],
        &["workloads"],
        &["explain", "worker-1"],
        &["explain", "report"],
        &["cost", "--by=workload"],
    ] {
        let text = ctl(0, &[at, command]);
        assert!(text.contains(r"cmd()\u001b[2J\u202e\u000aFAKE") && !text.contains("\nFAKE"), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pod_that_is_too_large_does_not_hide_the_alternatives_of_other_pods() {
    let folder = tempfile::tempdir().unwrap();
    let (_provider, provider) = start_provider(folder.path());
    let (_program, addr) = start_shard(folder.path(), &provider, &["--cycle-interval=200ms"]);
    let (operator, mut demand) = (RawOperator::connect(addr, "prod").await, demand(1, &["6", "40"]));
    demand.needs[0].min_unit.insert("cpu".to_owned(), "40".to_owned());
    operator.rollup(demand).await;
    operator.spawn();
    let explained = eventually("the purchase", || {
        let output = run(&["ctl", "--shard", &addr.to_string(), "explain", "machine/medium-0"]);
        Some(crate::process::stdout(&output)).filter(|text| text.contains("it was bought"))
    });
    assert_has(&explained, &["large in a, on-demand, $0.90 an hour: costs $0.50 an hour more"]);
    assert!(!explained.contains("cpu 40") && !explained.contains("no other"), "{explained}");
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_fails_for_unreported_pods_and_for_a_provider_that_has_died() {
    let folder = tempfile::tempdir().unwrap();
    let (mut provider, address) = start_provider(folder.path());
    let (_program, addr) = start_shard(folder.path(), &address, &["--cycle-interval=200ms"]);
    let shard = addr.to_string();
    let doctor = |status: i32, text: &str| {
        eventually(text, || {
            let output = run(&["ctl", "--shard", &shard, "doctor"]);
            let table = crate::process::stdout(&output);
            (output.status.code() == Some(status) && table.contains(text)).then_some(table)
        })
    };
    doctor(0, "answered");
    let operator = RawOperator::connect(addr, "prod").await;
    let workload_report = Some(WorkloadReport { unreported_pods: 40, ..WorkloadReport::default() });
    operator.rollup(ClusterCapacityNeeds { workload_report, ..rollup("prod", 1, Vec::new()) }).await;
    assert_has(&doctor(1, "40 Pending pods in prod"), &["--pod-demand", "pod controller"]);
    assert_has(&ctl(0, &[&["--shard", &shard, "status"]]), &["40 Pending pods in 1 cluster"]);
    assert_eq!(json(&[&["--shard", &shard, "sessions"]])[0]["unreported_pods"], 40);

    provider.kill();
    let table = doctor(1, "halted: the provider does not answer");
    let check = table.lines().find(|line| line.contains("  provider  ")).unwrap();
    assert!(check.starts_with("FAIL") && check.contains(&address), "{table}");
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_names_what_an_operator_waits_for_until_it_has_that() {
    let folder = tempfile::tempdir().unwrap();
    let (_provider, address) = start_provider(folder.path());
    let (_program, addr) = start_shard(folder.path(), &address, &["--cycle-interval=200ms"]);
    let frames = RawOperator::connect(addr, "prod").await.spawn();
    for (waiting_for, status) in [("may not list pods\u{1b}", 1), ("", 0)] {
        let payload =
            Some(operator_message::Payload::Status(OperatorStatus { waiting_for: waiting_for.into() }));
        frames.send(OperatorMessage { payload }).await.unwrap();
        let table = eventually("the verdict", || {
            let output = run(&["ctl", "--shard", &addr.to_string(), "doctor"]);
            (output.status.code() == Some(status)).then(|| crate::process::stdout(&output))
        });
        let is_named =
            table.contains("cluster prod reports no demand") && table.contains("may not list pods");
        assert!(is_named == (status == 1) && !table.contains('\u{1b}'), "{table}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_on_a_price_list_names_the_type_and_the_workload_and_says_that_it_is_simulated() {
    let folder = tempfile::tempdir().unwrap();
    let prices = folder.path().join("prices.csv");
    std::fs::write(&prices, "name,cpu,memory,price\nsmall,2,8Gi,0.1\nfits,4,16Gi,0.2\nlarge,8,32Gi,0.5\n")
        .unwrap();
    assert_dry_run_buys(prices.to_str().unwrap(), &["fits", "0.2"]).await;
    assert_dry_run_buys("built-in", &[".xlarge"]).await;
}

async fn assert_dry_run_buys(prices: &str, machine: &[&str]) {
    let folder = tempfile::tempdir().unwrap();
    let (_provider, address) = start_fakecloud(folder.path(), &["--prices", prices]);
    let (_shard, addr) = start_shard(folder.path(), &address, &["--dry-run"]);
    let (operator, mut demand) = (RawOperator::connect(addr, "prod").await, demand(1, &["3"]));
    demand.needs[0].purpose = format!("for Deployment shop/web{HOSTILE}");
    operator.rollup(demand).await;
    let shard = addr.to_string();
    let at = &["--shard", &shard][..];
    let actions =
        eventually("the action", || Some(ctl(0, &[at, &["actions"]])).filter(|text| text.contains("dryrun")));
    assert_has(&actions, machine);
    assert_has(&actions, &["for Deployment shop/web"]);
    assert_eq!(actions.lines().count(), 2, "{actions}");
    assert_has(&ctl(0, &[at, &["doctor"]]), &["The provider is simulated"]);
}
