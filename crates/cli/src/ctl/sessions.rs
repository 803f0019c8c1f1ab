//! `bigfleet ctl sessions`.

use std::collections::BTreeMap;

use bigfleet_inspect::pending::REPORT_PODS;
use bigfleet_proto::v1alpha1::{ListSessionsRequest, SessionRow};
use clap::ArgMatches;
use serde::Serialize;

use super::amounts::count;
use super::client::{self, Shard};
use super::output::{List, optional, or_dash};
use super::{Context, text, time};
use crate::outcome::{Failure, Outcome};

pub(super) const WHAT: &str = "its sessions";
const HEADERS: [&str; 12] = [
    "CLUSTER",
    "SESSION",
    "FOR",
    "DEMAND",
    "REPORT AGE",
    "NEEDS",
    "PENDING",
    "UNREPORTED",
    "MACHINES",
    "UNSENT MESSAGES",
    "NAMES",
    "NODES",
];
/// How many clusters a message names.
const NAMED: usize = 5;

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
    pub(super) unreported_pods: i64,
    names_note: String,
}

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let (shard, mut unreported_pods) = (Shard::new(context)?, 0);
    let mut list = List::new(context, HEADERS).narrow(&["NEEDS", "UNSENT MESSAGES", "NAMES"]).fitted();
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
        unreported_pods += page.sessions.iter().map(|session| session.unreported_pods).sum::<i64>();
        let rows = page.sessions.into_iter().map(|session| row(session, freshness.now_unix_nanos));
        list.page(&rows.collect::<Vec<_>>(), cells)?;
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            break;
        }
    }
    list.finish()?;
    if unreported_pods > 0 {
        context.hint(&unreported(unreported_pods, ""));
    }
    Ok(())
}

/// Describes Pending pods that nothing reports as demand. `place` is empty or names their clusters.
pub(super) fn unreported(pods: i64, place: &str) -> String {
    format!(
        "nothing reports {}{place} to BigFleet, so no machine will come; {REPORT_PODS}",
        count(pods, "Pending pod")
    )
}

/// The first few clusters that have such pods.
pub(super) async fn with_unreported_pods(shard: &Shard<'_>) -> Result<Vec<String>, Failure> {
    let mut request = ListSessionsRequest { page_size: client::page_size(usize::MAX), ..Default::default() };
    let mut clusters = Vec::new();
    loop {
        let page = shard.ask(WHAT, "", async |client| client.list_sessions(request.clone()).await).await?;
        clusters.extend(
            page.sessions.into_iter().filter(|row| row.unreported_pods > 0).map(|row| row.cluster_id),
        );
        request.page_token = page.next_page_token;
        if clusters.len() >= NAMED || request.page_token.is_empty() {
            clusters.truncate(NAMED);
            return Ok(clusters);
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
        unreported_pods: session.unreported_pods,
        names_note: session.names_note,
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
        optional(row.rows.map(|_| row.unreported_pods)),
        optional(row.configured_machines),
        row.outbox_frames.to_string(),
        if row.names_note.is_empty() { "all".to_owned() } else { row.names_note.clone() },
        or_dash(&nodes.join(", ")),
    ]
}
