//! Workload reports over gRPC: what the shard keeps of them, and `ListWorkloads`.

use std::assert_matches;
use std::path::Path;
use std::time::Duration;

use bigfleet_net::channel;
use bigfleet_proto::names::{MAX_BYTES, pod_hash};
use bigfleet_proto::v1alpha1::node_usage::Use;
use bigfleet_proto::v1alpha1::workload_inspect_client::WorkloadInspectClient;
use bigfleet_proto::v1alpha1::{
    self as wire, ClusterCapacityNeeds, ListWorkloadsRequest as Ask, ListWorkloadsResponse, Machine,
    MachineFilter, MachineState, NamespaceUsage, NodeLoad, NodeReport, NodeUsage, PendingPods, PendingState,
    PodMatch, SessionRow, WorkloadReport, WorkloadUsage,
};
use bigfleet_shard::service::Handle;
use prost::Message as _;
use tonic::Code;
use tonic::transport::Channel;

use crate::core_reporter::usage;
use crate::shell_fake::{Fake, Served, idle};
use crate::shell_inspect::{all_machines, client, computed, status};
use crate::shell_logs;
use crate::shell_operator::{Operator, pods};
use crate::shell_shard::{eventually, inspect, metric, options, start, stop};

pub(crate) fn workload_client(handle: &Handle) -> WorkloadInspectClient<Channel> {
    let addr = handle.grpc_addr().to_string();
    WorkloadInspectClient::new(channel::connect_lazy(&addr, &channel::Options::default()).unwrap())
}

pub(crate) fn bound(id: &str, cluster: &str, price_per_hour: f64) -> Machine {
    Machine { state: MachineState::Configured.into(), cluster: cluster.into(), price_per_hour, ..idle(id) }
}

/// A paused shard over a provider that lists these machines.
pub(crate) async fn fleet(dir: &Path, machines: Vec<Machine>, cycle_millis: u64) -> (Served, Handle) {
    let provider = Fake::with(machines).serve("127.0.0.1:0").await;
    let mut options = options(dir, provider.addr);
    options.control.actuation_paused = true;
    options.control.cycle_interval = Duration::from_millis(cycle_millis);
    let handle = start(options).await;
    computed(&handle).await;
    (provider, handle)
}

pub(crate) fn workload(name: &str, dollars_per_hour: f32) -> WorkloadUsage {
    WorkloadUsage { name: name.into(), dollars_per_hour, ..Default::default() }
}

pub(crate) fn report(namespaces: Vec<(&str, Vec<WorkloadUsage>)>) -> WorkloadReport {
    let namespace =
        |(name, workloads): (&str, _)| NamespaceUsage { name: name.into(), workloads, ..Default::default() };
    WorkloadReport { namespaces: namespaces.into_iter().map(namespace).collect(), ..Default::default() }
}

/// Sends the same demand each time, with `workload_report`.
pub(crate) async fn send(operator: &mut Operator, workload_report: Option<WorkloadReport>) {
    let rollup = ClusterCapacityNeeds { needs: vec![pods(1)], workload_report, ..Default::default() };
    assert_eq!(operator.send(rollup).await.echo, "rollup");
}

/// Unsorted, as an operator should not send it. The last node is another cluster's.
fn shop() -> WorkloadReport {
    let node = |id: &str| NodeLoad {
        machine_id: id.into(),
        name: format!("ip-{id}"),
        pods: 4,
        ..Default::default()
    };
    let pending = PendingPods {
        state: PendingState::NoMachine.into(),
        count: 2,
        message: 1,
        pod_hashes: ["web-p1", "web-p2"].map(pod_hash).into(),
        ..Default::default()
    };
    let web = WorkloadUsage {
        bound_pods: 4,
        cpu_millis: 600,
        pod_hashes: ["web-1", "web-2", "web-3", "web-4"].map(pod_hash).into(),
        pod_nodes: vec![2, 1, 1, 3],
        pending: vec![pending],
        ..workload("web", 0.5)
    };
    let unlisted =
        |name, kind: &str| WorkloadUsage { bound_pods: 9, kind: kind.into(), ..workload(name, 0.25) };
    let batch = vec![unlisted("etl-night", "Job"), unlisted("etl", "Job"), unlisted("etl", "CronJob")];
    WorkloadReport {
        nodes: vec![node("a-2"), node("a-1"), node("b-1")],
        messages: vec!["other".into(), "too large".into()],
        unreported_pods: 3,
        ..report(vec![("shop", vec![web]), ("batch", batch)])
    }
}

async fn list(handle: &Handle, request: Ask) -> ListWorkloadsResponse {
    workload_client(handle).list_workloads(request).await.unwrap().into_inner()
}

async fn until_total(handle: &Handle, total: i64) {
    eventually("the workloads", async || (list(handle, Ask::default()).await.total == total).then_some(()))
        .await;
}

/// The matches of all pages.
async fn names(handle: &Handle, mut request: Ask) -> Vec<String> {
    let mut names = Vec::new();
    loop {
        let page = list(handle, request.clone()).await;
        let rows = page.workloads.iter();
        names.extend(
            rows.map(|row| format!("{}/{}/{}/{}", row.cluster_id, row.namespace, row.name, row.kind)),
        );
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            assert_eq!(usize::try_from(page.total).unwrap(), names.len());
            return names;
        }
    }
}

async fn session_with(handle: &Handle, note: &str) -> SessionRow {
    eventually(note, async || {
        let sessions = client(handle).list_sessions(wire::ListSessionsRequest::default()).await;
        let row = sessions.unwrap().into_inner().sessions.remove(0);
        (row.names_note.contains(note) && row.names_note.is_empty() == note.is_empty()).then_some(row)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn workloads_and_nodes_are_found_by_name_and_only_on_their_clusters_machines() {
    let dir = tempfile::tempdir().unwrap();
    let machines =
        [("a-1", "a"), ("a-2", "a"), ("b-1", "b"), ("c-1", "c")].map(|(id, of)| bound(id, of, 1.0));
    let (_provider, handle) = fleet(dir.path(), machines.into(), 500).await;
    let (mut a, mut b) =
        (Operator::hello(handle.grpc_addr(), "a").await, Operator::hello(handle.grpc_addr(), "b").await);
    let kept =
        NodeUsage { reason: "pod shop/web-1 has a disruption budget".into(), ..usage("a-1", Use::Busy) };
    a.send(ClusterCapacityNeeds {
        needs: vec![pods(1)],
        placement: true,
        node_report: Some(NodeReport { nodes: vec![kept], ..Default::default() }),
        workload_report: Some(shop()),
        ..Default::default()
    })
    .await;
    send(&mut b, Some(report(vec![("shop", vec![workload("db", 4.0)])]))).await;
    until_total(&handle, 5).await;

    let all = [
        "a/batch/etl/CronJob",
        "a/batch/etl/Job",
        "a/batch/etl-night/Job",
        "a/shop/web/Deployment",
        "b/shop/db/Deployment",
    ];
    let pod = |pod: &str| Ask { pod: pod.into(), ..Default::default() };
    let on = |machine_id: &str| Ask { machine_id: machine_id.into(), ..Default::default() };
    for (request, expected) in [
        (Ask { page_size: 1, ..Default::default() }, &all[..]),
        (Ask { cluster_ids: vec!["b".into(), "elsewhere".into()], ..Default::default() }, &all[4..]),
        (Ask { namespace: "shop".into(), ..Default::default() }, &all[3..]),
        (Ask { name: "etl".into(), ..Default::default() }, &all[..2]),
        (Ask { kind: "job".into(), ..Default::default() }, &all[1..3]),
        (Ask { text: "BATC".into(), ..Default::default() }, &all[..3]),
        (Ask { text: "night".into(), ..Default::default() }, &all[2..3]),
        (Ask { pending_only: true, ..Default::default() }, &all[3..4]),
        (on("a-1"), &all[3..4]),
        (on("b-1"), &[]),
        (pod("etl-night-x7k2p"), &all[2..3]),
        (pod("etlx-1"), &[]),
        (pod("web-gone"), &[]),
    ] {
        assert_eq!(names(&handle, request.clone()).await, expected, "{request:?}");
    }
    let exact = PodMatch { exact: true, ..Default::default() };
    for (name, expected) in [
        ("web-1", PodMatch { machine_id: "a-1".into(), node_name: "ip-a-1".into(), ..exact.clone() }),
        ("web-p2", PodMatch { pending: Some(0), ..exact.clone() }),
        ("web-4", exact),
        ("etl-1", PodMatch::default()),
    ] {
        assert_eq!(list(&handle, pod(name)).await.workloads[0].pod, Some(expected), "{name}");
    }
    let page = list(&handle, Ask::default()).await;
    let (web, db) = (&page.workloads[3], &page.workloads[4]);
    assert_eq!((web.bound_pods, web.pending_pods, web.cpu_millis, web.connected), (4, 2, 600, true));
    assert_eq!(
        (web.pending[0].state(), web.pending[0].message.as_str()),
        (PendingState::NoMachine, "too large")
    );
    let nodes = Vec::from_iter(web.nodes.iter().map(|node| (node.node_name.as_str(), node.pods)));
    assert_eq!((nodes, page.total_pending_pods), (vec![("ip-a-2", 2), ("ip-a-1", 1)], 2));
    assert_eq!(
        (web.dollars_per_hour, db.dollars_per_hour),
        (0.5, 1.0),
        "b claims more than its machine costs"
    );
    assert_matches!(&page.notes[..], [note] if note.starts_with("c: its operator has not"), "{page:?}");
    assert!(
        list(&handle, Ask { cluster_ids: vec!["a".into()], ..Default::default() }).await.notes.is_empty()
    );
    for bad in [Ask { page_token: "x".into(), ..Default::default() }, on("a b")] {
        assert_eq!(
            workload_client(&handle).list_workloads(bad).await.unwrap_err().code(),
            Code::InvalidArgument
        );
    }

    let by_node_name = MachineFilter { text: "IP-".into(), ..Default::default() };
    let rows = eventually("the operator's reason", async || {
        let rows = all_machines(&mut client(&handle), by_node_name.clone(), 0).await;
        rows[0].cause.ends_with("has a disruption budget").then_some(rows)
    })
    .await;
    assert_eq!(
        Vec::from_iter(rows.into_iter().flat_map(|row| row.node)),
        [1, 0].map(|at| shop().nodes.remove(at))
    );
    assert_eq!(all_machines(&mut client(&handle), MachineFilter::default(), 0).await[2].node, None);
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_of_five_thousand_workloads_starts_no_cycle_whether_or_not_it_changes() {
    let dir = tempfile::tempdir().unwrap();
    let (_provider, handle) = fleet(dir.path(), vec![bound("a-1", "a", 1.0)], 3_600_000).await;
    let mut operator = Operator::hello(handle.grpc_addr(), "a").await;
    send(&mut operator, None).await;
    let cycle_with = async |rows: usize| {
        let seen = async || {
            Some(inspect(handle.grpc_addr(), "", 0).await.unwrap()).filter(|(_, all)| all.len() == rows)
        };
        eventually("the demand", seen).await.0.cycle
    };
    let before = cycle_with(1).await;
    let large = |workloads: u32| {
        let one = |n| WorkloadUsage {
            bound_pods: 2,
            cpu_millis: 500,
            ..workload(&format!("service-{n:04}"), 0.01)
        };
        report(vec![("shop", (0..workloads).map(one).collect())])
    };
    assert!(large(5000).encoded_len() < MAX_BYTES);
    for workloads in [4999, 4999, 5000] {
        send(&mut operator, Some(large(workloads))).await;
        send(&mut operator, None).await;
        until_total(&handle, workloads.into()).await;
    }
    let listed = names(&handle, Ask { page_size: 2000, ..Default::default() }).await;
    assert!(listed.is_sorted() && listed.len() == 5000);
    operator.rollup(vec![pods(1), crate::shell_operator::row(1, 7)]).await;
    assert_eq!(cycle_with(2).await, before + 1, "only the change of demand starts a cycle");
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_report_is_dropped_and_its_demand_applies() {
    type Spoil = fn(&mut WorkloadReport);
    fn web(report: &mut WorkloadReport) -> &mut WorkloadUsage {
        &mut report.namespaces[0].workloads[0]
    }
    let cases: [(&str, Spoil); 14] = [
        ("workloads[0].dollars_per_hour: NaN", |r| web(r).dollars_per_hour = f32::NAN),
        ("dollars_per_hour: -1", |r| web(r).dollars_per_hour = -1.0),
        ("omitted_dollars_per_hour: inf", |r| r.namespaces[1].omitted_dollars_per_hour = f32::INFINITY),
        ("workloads[0].name: has 318 bytes", |r| web(r).name = "x".repeat(318)),
        ("pod_nodes: 4 is not", |r| web(r).pod_nodes[0] = 4),
        ("pod_nodes: has 5 elements", |r| web(r).pod_nodes.push(0)),
        ("pending[0].message: 2 is not", |r| web(r).pending[0].message = 2),
        ("pending: has 9 elements", |r| web(r).pending = vec![PendingPods::default(); 9]),
        ("messages[0]: has 1025 bytes", |r| r.messages[0] = "x".repeat(1025)),
        ("workloads: \"web\" is not unique", |r| r.namespaces[0].workloads.push(workload("web", 0.0))),
        ("namespaces: \"shop\" is not unique", |r| r.namespaces[1].name = "shop".into()),
        ("nodes: \"a-1\" is not unique", |r| r.nodes[0].machine_id = "a-1".into()),
        ("at most 512000", |r| r.namespaces = vec![NamespaceUsage::default(); 300_000]),
        ("at most 4194304", |r| r.nodes[0].name = "x".repeat(5 << 20)),
    ];
    shell_logs::keep();
    let dir = tempfile::tempdir().unwrap();
    let (_provider, handle) = fleet(dir.path(), Vec::new(), 500).await;
    let mut operator = Operator::hello(handle.grpc_addr(), "spoiled").await;
    send(&mut operator, Some(shop())).await;
    until_total(&handle, 4).await;
    for (rows, (problem, spoil)) in (2..).zip(cases) {
        let mut spoiled = shop();
        spoil(&mut spoiled);
        let needs = crate::shell_flow::rows(rows);
        operator
            .send(ClusterCapacityNeeds { needs, workload_report: Some(spoiled), ..Default::default() })
            .await;
        assert_eq!(session_with(&handle, problem).await.rows, i64::from(rows));
        assert_eq!(list(&handle, Ask::default()).await.total, 0);
    }
    assert_eq!(shell_logs::with(&["cluster=spoiled", "report is invalid"]).len(), 1);
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_outlasts_its_session_until_the_next_one_sends_none() {
    let dir = tempfile::tempdir().unwrap();
    let (_provider, handle) = fleet(dir.path(), Vec::new(), 500).await;
    let unreported = async |pods: i32| {
        let gauge = async || metric(&handle, "unreported_pods", &["cluster=\"a\""]).await;
        eventually("the gauge", async || (gauge().await == f64::from(pods)).then_some(())).await;
        let totals = status(&mut client(&handle)).await.totals.unwrap();
        assert_eq!(
            (totals.unreported_pods, totals.clusters_with_unreported_pods),
            (pods.into(), pods.min(1).into())
        );
    };
    let mut operator = Operator::hello(handle.grpc_addr(), "a").await;
    send(&mut operator, Some(WorkloadReport { names_off: true, ..Default::default() })).await;
    session_with(&handle, "--report-names=false").await;
    let mut partial = shop();
    partial.namespaces[0].omitted_workloads = 12;
    send(&mut operator, Some(partial)).await;
    session_with(&handle, "leaves out 12").await;
    send(&mut operator, Some(shop())).await;
    assert_eq!(session_with(&handle, "").await.unreported_pods, 3);
    unreported(3).await;

    drop(operator);
    unreported(0).await;
    let stale = list(&handle, Ask::default()).await.workloads;
    assert!(stale.len() == 4 && stale.iter().all(|row| !row.connected));
    let mut older = Operator::hello(handle.grpc_addr(), "a").await;
    send(&mut older, None).await;
    session_with(&handle, "does not report workloads").await;
    until_total(&handle, 0).await;
    stop(handle).await;
}
