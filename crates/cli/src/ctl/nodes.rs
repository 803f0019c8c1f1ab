//! `bigfleet ctl nodes`: the machines that belong to a cluster, by the names of their nodes.

use bigfleet_proto::v1alpha1::{ListMachinesRequest, MachineFilter, MachineState};
use clap::ArgMatches;

use super::amounts::{money, percent};
use super::client::{self, Shard};
use super::machines::{self, Row};
use super::output::{List, optional, or_dash};
use super::{Context, text, time};
use crate::outcome::{Failure, Outcome};

const HEADERS: [&str; 14] = [
    "NODE",
    "CLUSTER",
    "POOL",
    "MACHINE",
    "TYPE",
    "ZONE",
    "CAPACITY",
    "STATE",
    "AGE",
    "PODS",
    "CPU",
    "MEMORY",
    "$/H",
    "KEPT BECAUSE",
];

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let (shard, mut is_unnamed) = (Shard::new(context)?, false);
    let mut list = List::new(context, HEADERS).narrow(&["ZONE", "CAPACITY", "STATE", "AGE"]);
    let (cluster, search) = (text(matches, "cluster"), text(matches, "search"));
    let labels = matches.get_one("selector").cloned().unwrap_or_default();
    let filter = MachineFilter { labels, ..named(&cluster, &search) };
    each_page(&shard, filter, client::limit(matches), |rows| {
        is_unnamed |= rows.iter().any(|row| row.node().is_empty());
        list.page(&rows, cells)
    })
    .await?;
    list.finish()?;
    if is_unnamed {
        context.hint(
            "a node has no name here until it has joined and its operator reports names (--report-names)",
        );
    }
    Ok(())
}

/// Matches the nodes of `cluster`, or of all clusters, whose name or id contains `search`.
pub(super) fn named(cluster: &str, search: &str) -> MachineFilter {
    let states = [MachineState::Configuring, MachineState::Configured, MachineState::Draining];
    MachineFilter {
        states: states.map(Into::into).into(),
        cluster_id: cluster.to_owned(),
        text: search.to_owned(),
        ..MachineFilter::default()
    }
}

/// Passes up to `limit` machines that match `filter` to `take`, page by page.
pub(super) async fn each_page(
    shard: &Shard<'_>,
    filter: MachineFilter,
    mut limit: usize,
    mut take: impl FnMut(Vec<Row>) -> Outcome,
) -> Result<(), Failure> {
    let cluster = &filter.cluster_id.clone();
    let mut request = ListMachinesRequest { filter: Some(filter), ..ListMachinesRequest::default() };
    loop {
        request.page_size = client::page_size(limit);
        let page = shard
            .ask("its nodes", cluster, async |client| client.list_machines(request.clone()).await)
            .await?;
        let now = client::computed(page.freshness)?;
        let rows =
            Vec::from_iter(page.machines.into_iter().take(limit).map(|row| machines::shard_row(row, now)));
        limit -= rows.len();
        take(rows)?;
        request.page_token = page.next_page_token;
        if limit == 0 || request.page_token.is_empty() {
            return Ok(());
        }
    }
}

fn cells(row: &Row) -> [String; HEADERS.len()] {
    let (standing, load) = (row.standing.as_ref(), row.load());
    let kept = match row.state.as_str() {
        "Configuring" => "it is joining the cluster",
        "Draining" => "it is being removed",
        _ => standing.map_or("", |standing| standing.kept_because()),
    };
    [
        or_dash(row.node()),
        row.cluster.clone(),
        or_dash(standing.map_or("", |standing| &standing.pool)),
        row.id.clone(),
        or_dash(&row.instance_type),
        or_dash(&row.zone),
        row.capacity_type.clone(),
        row.state.clone(),
        optional(standing.and_then(|standing| standing.age_seconds).map(time::span)),
        optional(load.map(|load| load.pods)),
        optional(load.and_then(|load| percent(load.requested_cpu_millis, load.allocatable_cpu_millis))),
        optional(load.and_then(|load| percent(load.requested_memory_mib, load.allocatable_memory_mib))),
        money(row.dollars_per_hour()),
        or_dash(kept),
    ]
}
