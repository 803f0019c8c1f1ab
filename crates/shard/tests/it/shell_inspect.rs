//! `ShardInspect` over gRPC: Needs, machines, sessions, domains, status and history.

use std::collections::BTreeMap;
use std::path::Path;

use bigfleet_net::channel;
use bigfleet_proto::v1alpha1::shard_inspect_client::ShardInspectClient;
use bigfleet_proto::v1alpha1::{
    self as wire, Disposition, Facet, ListMachinesRequest, ListNeedsRequest, Machine, MachineFilter,
    MachineState, NeedOrder, NeedRef, NeedRow, NeedStatus, UnmetReason,
};
use bigfleet_shard::service::Handle;
use tonic::Code;
use tonic::transport::Channel;

use crate::shell_fake::{Fake, Served, idle};
use crate::shell_flow::{cloud, host, hosts, rows, shard, slot};
use crate::shell_operator::{Operator, row};
use crate::shell_shard::{eventually, inspect, options, start, stop};

pub(crate) type Client = ShardInspectClient<Channel>;

pub(crate) fn client(handle: &Handle) -> Client {
    let addr = handle.grpc_addr().to_string();
    ShardInspectClient::new(channel::connect_lazy(&addr, &channel::Options::default()).unwrap())
}

pub(crate) async fn status(client: &mut Client) -> wire::GetStatusResponse {
    client.get_status(wire::GetStatusRequest {}).await.unwrap().into_inner()
}

/// A client of a shard that has run a cycle.
pub(crate) async fn computed(handle: &Handle) -> Client {
    let mut client = client(handle);
    eventually("a cycle", async || status(&mut client).await.freshness.unwrap().computed.then_some(())).await;
    client
}

/// A paused shard over a provider that lists these machines.
async fn fixed(dir: &Path, machines: Vec<Machine>) -> (Served, Handle, Client) {
    let provider = Fake::with(machines).serve("127.0.0.1:0").await;
    let mut options = options(dir, provider.addr);
    options.control.actuation_paused = true;
    options.control.cycle_interval = std::time::Duration::from_secs(60);
    let handle = start(options).await;
    let client = computed(&handle).await;
    (provider, handle, client)
}

async fn all_needs(client: &mut Client, mut request: ListNeedsRequest) -> Vec<NeedRow> {
    let mut rows = Vec::new();
    loop {
        let page = client.list_needs(request.clone()).await.unwrap().into_inner();
        rows.extend(page.needs);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            assert_eq!(usize::try_from(page.total).unwrap(), rows.len());
            return rows;
        }
    }
}

pub(crate) async fn all_machines(
    client: &mut Client,
    filter: MachineFilter,
    page_size: i32,
) -> Vec<wire::MachineRow> {
    let mut request = ListMachinesRequest { page_size, filter: Some(filter), ..Default::default() };
    let mut rows = Vec::new();
    loop {
        let page = client.list_machines(request.clone()).await.unwrap().into_inner();
        rows.extend(page.machines);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return rows;
        }
    }
}

fn ids(rows: &[wire::MachineRow]) -> Vec<&str> {
    rows.iter().map(|row| row.machine.as_ref().unwrap().id.as_str()).collect()
}

fn counts<'a>(facets: &'a [Facet], name: &str) -> BTreeMap<&'a str, i64> {
    let facet = facets.iter().find(|facet| facet.name == name).unwrap();
    facet.values.iter().map(|value| (value.value.as_str(), value.count)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn before_the_first_list_nothing_is_reported_as_zero() {
    // Bound and not listening: connections are refused.
    let provider = tokio::net::TcpSocket::new_v4().unwrap();
    provider.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let handle = start(options(dir.path(), provider.local_addr().unwrap())).await;
    let mut client = client(&handle);
    let _operator = Operator::hello(handle.grpc_addr(), "early").await;

    let status = status(&mut client).await;
    assert_eq!((status.totals, status.cycle_seconds, status.listed_unix_nanos), (None, None, 0));
    assert!(!status.freshness.unwrap().computed && status.epoch == handle.epoch());
    let request = ListNeedsRequest { cluster_id: "unheard".into(), facets: true, ..Default::default() };
    let needs = client.list_needs(request).await.unwrap().into_inner();
    assert!(!needs.freshness.unwrap().computed && needs.facets.is_empty() && needs.deficit.is_none());
    let request = ListMachinesRequest { facets: true, ..Default::default() };
    let machines = client.list_machines(request).await.unwrap().into_inner();
    assert!(!machines.freshness.unwrap().computed && machines.total.is_none());
    let sessions =
        client.list_sessions(wire::ListSessionsRequest::default()).await.unwrap().into_inner().sessions;
    assert_eq!((sessions[0].connected, sessions[0].configured_machines), (true, None));
    let history = client.get_history(wire::GetHistoryRequest::default()).await.unwrap().into_inner();
    assert!(history.times_unix_nanos.is_empty() && history.series.is_empty());
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn machines_are_paged_filtered_and_summed_across_slices() {
    // More than two slices of a scan. Every thousandth has failed, every third is in zone-b.
    let machine = |n: usize| Machine {
        state: if n % 1000 == 999 { MachineState::Failed } else { MachineState::Idle }.into(),
        last_error: if n % 1000 == 999 { "Disk died" } else { "" }.into(),
        zone: if n.is_multiple_of(3) { "zone-b" } else { "zone-a" }.into(),
        price_per_hour: 0.5,
        ..idle(&format!("m-{n:04}"))
    };
    let dir = tempfile::tempdir().unwrap();
    let (_provider, handle, mut client) = fixed(dir.path(), (0..4500).rev().map(machine).collect()).await;

    let all = all_machines(&mut client, MachineFilter::default(), 2200).await;
    assert_eq!(ids(&all), (0..4500).map(|n| format!("m-{n:04}")).collect::<Vec<_>>());
    let failed = ["m-0999", "m-1999", "m-2999", "m-3999"];
    let by_state = MachineFilter { states: vec![MachineState::Failed.into()], ..Default::default() };
    let by_text = MachineFilter { text: "disk DIED".into(), ..Default::default() };
    let by_reason = MachineFilter { dispositions: vec![Disposition::Failed.into()], ..Default::default() };
    for filter in [by_state, by_text, by_reason] {
        assert_eq!(ids(&all_machines(&mut client, filter, 3).await), failed);
    }

    let filter = Some(MachineFilter { zone: "zone-b".into(), ..Default::default() });
    let request = ListMachinesRequest {
        page_size: 2,
        page_token: "m-4000".into(),
        filter,
        facets: true,
        facets_only: false,
    };
    let page = client.list_machines(request).await.unwrap().into_inner();
    assert_eq!((ids(&page.machines), page.next_page_token.as_str()), (vec!["m-4002", "m-4005"], "m-4005"));
    assert_eq!(page.total.map(|total| (total.count, total.dollars_per_hour)), Some((1500, 750.0)));
    assert_eq!(counts(&page.facets, "state"), [("Failed", 2), ("Idle", 1498)].into());
    assert_eq!(counts(&page.facets, "last_error")["Disk died"], 2);
    assert_eq!(status(&mut client).await.totals.unwrap().dollars_per_hour, 2250.0);
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_machine_says_why_it_is_kept() {
    let dir = tempfile::tempdir().unwrap();
    let rented = bigfleet_provider_kit::Instance { host: host("held").host, ..slot("held") };
    let cloud = cloud([host("spare"), rented, slot("slot")]).await;
    for (id, cluster) in [("a-1", "a"), ("a-2", "a"), ("silent-1", "silent")] {
        assert!(cloud.control().add_configured(host(id), cluster).await.unwrap());
    }
    let mut options = options(dir.path(), cloud.dial_addr());
    options.control.policy.reclaim_after = std::time::Duration::from_secs(600);
    let handle = start(options).await;
    let mut client = computed(&handle).await;
    let mut operator = Operator::hello(handle.grpc_addr(), "a").await;
    operator.rollup(vec![row(2, 7)]).await;
    let machines = eventually("an excess machine", async || {
        let machines = all_machines(&mut client, MachineFilter::default(), 0).await;
        machines.iter().any(|machine| machine.disposition() == Excess).then_some(machines)
    })
    .await;

    use Disposition::{Available, Claimed, Excess, Held, Protected};
    assert_eq!(ids(&machines), ["a-1", "a-2", "held", "silent-1", "slot", "spare"]);
    let dispositions: Vec<_> = machines.iter().map(wire::MachineRow::disposition).collect();
    assert_eq!(dispositions, [Claimed, Excess, Held, Protected, Available, Available]);
    assert_eq!((machines[0].priority, machines[0].effective_cost), (Some(7), Some(0.0)));
    assert_eq!(machines[2].until_unix_nanos - machines[2].since_unix_nanos, 600_000_000_000);
    assert!(
        machines[1].until_unix_nanos > machines[1].since_unix_nanos
            && machines[3].remedy.contains("operator")
    );
    let serving = MachineFilter { serving: machines[0].need.clone(), ..Default::default() };
    assert_eq!(ids(&all_machines(&mut client, serving, 0).await), ["a-1"]);
    let of_cluster = MachineFilter { cluster_id: "a".into(), ..Default::default() };
    assert_eq!(ids(&all_machines(&mut client, of_cluster, 1).await), ["a-1", "a-2"]);

    let request = wire::ListSessionsRequest { page_size: 1, ..Default::default() };
    let first = client.list_sessions(request.clone()).await.unwrap().into_inner();
    let request = wire::ListSessionsRequest { page_token: first.next_page_token, ..request };
    let second = client.list_sessions(request).await.unwrap().into_inner();
    let brief =
        |s: &wire::SessionRow| (s.cluster_id.clone(), s.connected, s.reported, s.rows, s.configured_machines);
    assert_eq!(brief(&first.sessions[0]), ("a".into(), true, true, 1, Some(2)));
    assert_eq!(brief(&second.sessions[0]), ("silent".into(), false, false, 0, Some(1)));
    assert_eq!((second.total, second.next_page_token.as_str()), (2, ""));

    let request =
        wire::GetHistoryRequest { name_prefixes: vec!["machines/Configured".into()], ..Default::default() };
    let series = eventually("a point of history", async || {
        client.get_history(request.clone()).await.unwrap().into_inner().series.pop()
    })
    .await;
    assert_eq!((series.name.as_str(), series.values[0]), ("machines/Configured/BareMetal", 3.0));
    let status = status(&mut client).await;
    assert_eq!(
        (status.sessions, status.phase_seconds.len(), status.totals.unwrap().unreported_clusters),
        (1, 8, 1)
    );
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn needs_are_paged_in_the_order_of_the_stream_and_filtered() {
    let (dir, cloud) = (tempfile::tempdir().unwrap(), cloud(hosts(3)).await);
    let handle = shard(dir.path(), cloud.dial_addr()).await;
    let (addr, mut client) = (handle.grpc_addr(), computed(&handle).await);
    let mut east = Operator::hello(addr, "east").await;
    east.rollup(rows(5)).await;
    east.work_until_all(3, MachineState::Configured, b"blob").await;
    let mut west = Operator::hello(addr, "west").await;
    let mut gpu = row(1, 2000);
    gpu.min_unit.insert("example.com/gpu".into(), "1".into());
    gpu.aggregate_resources.insert("example.com/gpu".into(), "1".into());
    west.rollup(vec![gpu]).await;
    let paged = eventually("three satisfied Needs of six", async || {
        let rows = client.list_needs(ListNeedsRequest::default()).await.unwrap().into_inner().needs;
        let satisfied = rows.iter().filter(|row| row.status() == NeedStatus::Satisfied).count();
        ((rows.len(), satisfied) == (6, 3)).then_some(rows)
    })
    .await;

    let priorities = |rows: &[NeedRow]| {
        Vec::from_iter(rows.iter().map(|row| row.view.clone().unwrap().need.unwrap().priority))
    };
    let streamed = inspect(addr, "", 0).await.unwrap().1;
    assert_eq!(
        priorities(&paged),
        Vec::from_iter(streamed.iter().map(|view| view.need.as_ref().unwrap().priority))
    );
    let small = ListNeedsRequest { page_size: 2, ..Default::default() };
    let fingerprint = streamed[1].profile_fingerprint.clone();
    for (request, expected) in [
        (small.clone(), &[2000, 104, 103, 102, 101, 100][..]),
        (ListNeedsRequest { statuses: vec![NeedStatus::Unmet.into()], ..small.clone() }, &[2000, 101, 100]),
        (ListNeedsRequest { reasons: vec![UnmetReason::NoMatchingSupply.into()], ..small.clone() }, &[2000]),
        (ListNeedsRequest { cluster_id: "west".into(), ..small.clone() }, &[2000]),
        (ListNeedsRequest { text: "GPU".into(), ..small.clone() }, &[2000]),
        (ListNeedsRequest { fingerprint_prefix: fingerprint[..12].to_uppercase(), ..small.clone() }, &[104]),
    ] {
        assert_eq!(priorities(&all_needs(&mut client, request.clone()).await), expected, "{request:?}");
    }
    for order in [NeedOrder::Arrival, NeedOrder::Cluster] {
        let rows = all_needs(&mut client, ListNeedsRequest { order: order.into(), ..small.clone() }).await;
        assert_eq!((rows.len(), priorities(&rows)[5]), (6, 2000), "{order:?}");
    }

    let page = client.list_needs(ListNeedsRequest { facets_only: true, ..small }).await.unwrap().into_inner();
    assert!(page.needs.is_empty() && page.next_page_token.is_empty());
    assert_eq!(counts(&page.facets, "cluster"), [("east", 5), ("west", 1)].into());
    assert_eq!(counts(&page.facets, "priority_class"), [("batch", 5), ("service", 1)].into());
    assert_eq!(page.deficit.unwrap().resources["cpu"], "5");
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn domains_count_machines_and_gangs_and_a_pause_is_an_obstacle() {
    let in_rack =
        |id: &str, rack: &str| Machine { labels: [("rack".into(), rack.into())].into(), ..idle(id) };
    let machines = vec![
        in_rack("m-1", "r3"),
        in_rack("m-2", "r2"),
        in_rack("m-3", "r1"),
        in_rack("m-4", "r1"),
        idle("m-5"),
    ];
    let dir = tempfile::tempdir().unwrap();
    let (_provider, handle, mut client) = fixed(dir.path(), machines).await;
    let same = wire::node_selector_requirement::Operator::Same.into();
    let requirements =
        vec![wire::NodeSelectorRequirement { key: "rack".into(), operator: same, values: Vec::new() }];
    let mut operator = Operator::hello(handle.grpc_addr(), "ml").await;
    operator.rollup(vec![wire::CapacityNeed { requirements, group: "g".into(), ..row(4, 1) }]).await;
    let gang =
        eventually("the gang", async || all_needs(&mut client, ListNeedsRequest::default()).await.pop())
            .await;
    assert_eq!(gang.status(), NeedStatus::Waiting);
    let obstacle = gang.obstacle.unwrap();
    assert!(obstacle.cause == "paused" && obstacle.since_unix_nanos > 0, "{obstacle:?}");
    assert_eq!(status(&mut client).await.breakers[0].cause, "paused");

    let request =
        wire::ListDomainsRequest { page_size: 2, topology_key: "rack".into(), ..Default::default() };
    let first = client.list_domains(request.clone()).await.unwrap().into_inner();
    let request = wire::ListDomainsRequest { page_token: first.next_page_token.clone(), ..request };
    let second = client.list_domains(request).await.unwrap().into_inner();
    let domains =
        first.domains.iter().chain(&second.domains).map(|d| (d.value.as_str(), d.idle, d.gangs_placed));
    assert_eq!(domains.collect::<Vec<_>>(), [("r1", 2, 1), ("r2", 1, 0), ("r3", 1, 0)]);
    assert_eq!(
        (first.unlabelled_machines, first.gang_keys, second.next_page_token),
        (1, vec!["rack".into()], "".into())
    );

    let profile_fingerprint = gang.view.unwrap().profile_fingerprint;
    let fitting = Some(NeedRef { cluster_id: "ml".into(), profile_fingerprint, group: "g".into() });
    let fitting = all_machines(&mut client, MachineFilter { fitting, ..Default::default() }, 0).await;
    let chosen = Vec::from_iter(fitting.iter().map(|machine| machine.disposition() == Disposition::Chosen));
    assert_eq!((ids(&fitting), chosen), (vec!["m-1", "m-2", "m-3", "m-4"], vec![false, false, true, true]));
    stop(handle).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_requests_name_their_field() {
    let dir = tempfile::tempdir().unwrap();
    let (_provider, handle, mut client) = fixed(dir.path(), vec![idle("m-1")]).await;
    let needs = ListNeedsRequest::default;
    for (request, code, named) in [
        (ListNeedsRequest { page_size: -1, ..needs() }, Code::InvalidArgument, "page_size"),
        (ListNeedsRequest { page_token: "m-1".into(), ..needs() }, Code::InvalidArgument, "page_token"),
        (ListNeedsRequest { statuses: vec![99], ..needs() }, Code::InvalidArgument, "statuses: 99"),
        (ListNeedsRequest { reasons: vec![1; 17], ..needs() }, Code::InvalidArgument, "at most 16"),
        (ListNeedsRequest { text: "x".repeat(257), ..needs() }, Code::InvalidArgument, "text"),
        (
            ListNeedsRequest { fingerprint_prefix: "xyz".into(), ..needs() },
            Code::InvalidArgument,
            "fingerprint",
        ),
        (ListNeedsRequest { cluster_id: "a b".into(), ..needs() }, Code::InvalidArgument, "cluster_id"),
        (ListNeedsRequest { cluster_id: "nowhere".into(), ..needs() }, Code::NotFound, "nowhere"),
    ] {
        let status = client.list_needs(request).await.unwrap_err();
        assert!(status.code() == code && status.message().contains(named), "{named}: {status}");
    }
    let gone = NeedRef { cluster_id: "a".into(), profile_fingerprint: "0".repeat(32), group: String::new() };
    for (filter, code, named) in [
        (MachineFilter { states: vec![0], ..Default::default() }, Code::InvalidArgument, "states"),
        (MachineFilter { machine_id: "m-2".into(), ..Default::default() }, Code::NotFound, "m-2"),
        (MachineFilter { serving: Some(gone), ..Default::default() }, Code::NotFound, "serving"),
    ] {
        let request = ListMachinesRequest { filter: Some(filter), ..Default::default() };
        let status = client.list_machines(request).await.unwrap_err();
        assert!(status.code() == code && status.message().contains(named), "{named}: {status}");
    }
    stop(handle).await;
}
