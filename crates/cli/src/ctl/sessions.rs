//! `bigfleet ctl sessions`.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{ListSessionsRequest, SessionRow};
use clap::ArgMatches;
use serde::Serialize;

use super::client::{self, Shard};
use super::output::{List, optional, or_dash};
use super::{Context, text, time};
use crate::outcome::Outcome;

pub(super) const WHAT: &str = "its sessions";
const HEADERS: [&str; 10] =
    ["CLUSTER", "SESSION", "FOR", "DEMAND", "ROLL-UP", "ROWS", "PENDING", "MACHINES", "OUTBOX", "NODES"];

/// One cluster as JSON or YAML.
#[derive(Serialize)]
pub(super) struct Row {
    cluster: String,
    pub(super) connected: bool,
    since: Option<String>,
    pub(super) age_seconds: Option<u64>,
    pub(super) reported: bool,
    pub(super) rollup_age_seconds: Option<u64>,
    /// `None` before the first roll-up, as is `pending_pods`.
    rows: Option<i64>,
    pending_pods: Option<i64>,
    pub(super) held_rollups: i32,
    pub(super) held_rollups_limit: i32,
    configured_machines: Option<i64>,
    outbox_frames: i64,
    reports_nodes: bool,
    nodes: BTreeMap<String, i64>,
}

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let (shard, mut list) = (Shard::new(context)?, List::new(context, HEADERS));
    let mut request = ListSessionsRequest {
        page_size: client::page_size(usize::MAX),
        cluster_id: text(matches, "cluster"),
        disconnected_only: matches.get_flag("disconnected"),
        ..ListSessionsRequest::default()
    };
    loop {
        let page = shard
            .ask(WHAT, &request.cluster_id, async |client| client.list_sessions(request.clone()).await)
            .await?;
        let freshness = page.freshness.unwrap_or_default();
        if !freshness.computed && request.page_token.is_empty() {
            super::output::notice(client::NOT_COMPUTED);
        }
        let rows = page.sessions.into_iter().map(|session| row(session, freshness.now_unix_nanos));
        list.page(&rows.collect::<Vec<_>>(), cells)?;
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return list.finish();
        }
    }
}

/// `now` is the shard's time.
pub(super) fn row(session: SessionRow, now: i64) -> Row {
    let has_rollup = session.rollup_unix_nanos != 0;
    Row {
        cluster: session.cluster_id,
        connected: session.connected,
        since: time::timestamp(session.since_unix_nanos),
        age_seconds: time::seconds_since(session.since_unix_nanos, now),
        reported: session.reported,
        rollup_age_seconds: time::seconds_since(session.rollup_unix_nanos, now),
        rows: has_rollup.then_some(session.rows),
        pending_pods: has_rollup.then_some(session.pending_pods),
        held_rollups: session.held_rollups,
        held_rollups_limit: session.held_rollups_limit,
        configured_machines: session.configured_machines,
        outbox_frames: session.outbox_frames,
        reports_nodes: session.reports_nodes,
        nodes: session.nodes,
    }
}

fn cells(row: &Row) -> [String; HEADERS.len()] {
    let demand = match row.held_rollups {
        0 if row.reported => "reported".to_owned(),
        0 => "unknown".to_owned(),
        held => format!("held {held}/{}", row.held_rollups_limit),
    };
    let nodes: Vec<String> =
        row.nodes.iter().map(|(node_use, nodes)| format!("{nodes} {node_use}")).collect();
    [
        row.cluster.clone(),
        if row.connected { "connected" } else { "disconnected" }.to_owned(),
        optional(row.age_seconds.map(time::span)),
        demand,
        optional(row.rollup_age_seconds.map(time::span)),
        optional(row.rows),
        optional(row.pending_pods),
        optional(row.configured_machines),
        row.outbox_frames.to_string(),
        or_dash(&nodes.join(", ")),
    ]
}
