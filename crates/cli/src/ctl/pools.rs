//! `bigfleet ctl pools`.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{BoundUse, ListSessionsRequest, PoolRow};
use clap::ArgMatches;
use serde::Serialize;

use super::amounts::money;
use super::client::{self, Shard};
use super::output::{List, or_dash};
use super::{Context, text};
use crate::outcome::Outcome;

const HEADERS: [&str; 10] =
    ["POOL", "CLUSTER", "NODES", "PENDING", "LIMITS", "$/H", "COMMITTED", "DRIFTED", "LEAVING", "STATUS"];

/// One pool as JSON or YAML.
#[derive(Serialize)]
struct Row {
    pool: String,
    cluster: String,
    /// If not, the figures are those of the cluster's last report.
    connected: bool,
    problem: String,
    nodes: i64,
    pending_pods: i64,
    allocatable: BTreeMap<String, String>,
    limits: Vec<Limit>,
    dollars_per_hour: f64,
    committed_nodes: i64,
    drifted_nodes: i64,
    leaving_nodes: i64,
}

#[derive(Serialize)]
struct Limit {
    name: String,
    limit: String,
    used: String,
}

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let (shard, mut list, mut is_empty) = (Shard::new(context)?, List::new(context, HEADERS), true);
    let mut request = ListSessionsRequest {
        page_size: client::page_size(usize::MAX),
        cluster_id: text(matches, "cluster"),
        pools: true,
        ..ListSessionsRequest::default()
    };
    loop {
        let page = shard
            .ask("its pools", &request.cluster_id, async |client| client.list_sessions(request.clone()).await)
            .await?;
        client::computed(page.freshness)?;
        let rows = Vec::from_iter(page.sessions.into_iter().flat_map(|session| {
            session.pools.into_iter().map(move |pool| row(&session.cluster_id, session.connected, pool))
        }));
        is_empty &= rows.is_empty();
        list.page(&rows, cells)?;
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    list.finish()?;
    if is_empty {
        context.hint("no cluster reports a CapacityPool; see `kubectl get capacitypools`");
    }
    Ok(())
}

fn row(cluster: &str, connected: bool, pool: PoolRow) -> Row {
    let limit = |one: BoundUse| Limit {
        name: if one.measure == "machines" { bigfleet_types::pool::NODES.to_owned() } else { one.measure },
        limit: one.bound_text,
        used: one.used_text,
    };
    Row {
        pool: pool.name,
        cluster: cluster.to_owned(),
        connected,
        problem: pool.problem,
        nodes: pool.nodes,
        pending_pods: pool.pending_pods,
        allocatable: pool.allocatable.unwrap_or_default().resources,
        limits: pool.limits.into_iter().map(limit).collect(),
        dollars_per_hour: pool.dollars_per_hour,
        committed_nodes: pool.committed_nodes,
        drifted_nodes: pool.drifted_nodes,
        leaving_nodes: pool.leaving_nodes,
    }
}

fn cells(row: &Row) -> [String; HEADERS.len()] {
    let limits = row.limits.iter().map(|one| format!("{} {}/{}", one.name, one.used, one.limit));
    let status = match &*row.problem {
        _ if !row.connected => "unknown, because its operator is not connected",
        "" => "Ready",
        problem => problem,
    };
    [
        row.pool.clone(),
        row.cluster.clone(),
        row.nodes.to_string(),
        row.pending_pods.to_string(),
        or_dash(&Vec::from_iter(limits).join(", ")),
        money(row.dollars_per_hour),
        row.committed_nodes.to_string(),
        row.drifted_nodes.to_string(),
        row.leaving_nodes.to_string(),
        status.to_owned(),
    ]
}
