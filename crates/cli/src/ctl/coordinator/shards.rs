//! `list-shards`, `list-shard-reports` and `remove-shard`.

use std::collections::BTreeMap;

use bigfleet_coordinator_client::coordinator as service;
use bigfleet_proto::v1alpha1::{
    CoordinatorStatusRequest, ListShardReportsRequest, RemoveShardRequest, ShardReportSnapshot,
    ShardStatusEntry,
};
use clap::ArgMatches;
use serde::Serialize;
use serde_json::json;

use super::client::{CONFLICT, Coordinator, Purpose, SEE_SHARDS, admin, fail, seconds};
use crate::ctl::flags::is_wide;
use crate::ctl::output::{optional, or_dash};
use crate::ctl::{names, text, time};
use crate::outcome::Outcome;

/// How long a shard must be silent before it can be removed without `--force`, in seconds. Until then it may
/// still be running.
const SILENCE_BEFORE_REMOVAL: u64 = 600;

/// The fields from `restricted` on are `None` until the shard has reported to this leader.
#[derive(Serialize)]
struct Shard {
    shard: String,
    address: String,
    registered: Option<String>,
    last_heartbeat: Option<String>,
    state: String,
    domains: u32,
    clusters: u32,
    assignment_revision: u64,
    restricted: Option<bool>,
    reported_revision: Option<u64>,
    provider_address: Option<String>,
    machines: Option<i32>,
    free_machines: Option<i32>,
    shortfalls: Option<u32>,
}

impl From<ShardStatusEntry> for Shard {
    fn from(entry: ShardStatusEntry) -> Self {
        let has_reported = entry.last_heartbeat_unix_ns != 0;
        Self {
            state: names::of_enum(entry.liveness().as_str_name(), "SHARD_LIVENESS_"),
            shard: entry.shard_id,
            address: entry.address,
            registered: time::timestamp(entry.registered_at_unix_ns),
            last_heartbeat: time::timestamp(entry.last_heartbeat_unix_ns),
            domains: entry.domains,
            clusters: entry.clusters,
            assignment_revision: entry.assignment_revision,
            restricted: has_reported.then_some(entry.restricted),
            reported_revision: has_reported.then_some(entry.reported_revision),
            provider_address: has_reported.then_some(entry.provider_address),
            machines: has_reported.then_some(entry.total_machines),
            free_machines: has_reported.then_some(entry.free_machines),
            shortfalls: has_reported.then_some(entry.shortfalls),
        }
    }
}

pub(super) async fn list(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let rows = Vec::from_iter(coordinator.shards("").await?.into_iter().map(Shard::from));
    let headers =
        ["SHARD", "ADDRESS", "REGISTERED", "LAST_HEARTBEAT", "STATE", "DOMAINS", "CLUSTERS", "ASSIGNMENT"];
    let cells = |row: &Shard| {
        let is_applied = |revision| if revision == row.assignment_revision { "applied" } else { "pending" };
        [
            row.shard.clone(),
            or_dash(&row.address),
            optional(row.registered.as_ref()),
            optional(row.last_heartbeat.as_ref()),
            row.state.clone(),
            if row.restricted == Some(false) { "all".to_owned() } else { row.domains.to_string() },
            row.clusters.to_string(),
            optional(row.reported_revision.map(is_applied)),
        ]
    };
    if is_wide(matches) {
        coordinator.print(headers, &rows, cells)
    } else {
        coordinator.print_first::<4, _, _>(headers, &rows, cells)
    }
}

#[derive(Serialize)]
struct Report {
    shard: String,
    cycle: i64,
    received: Option<String>,
    age_seconds: Option<u64>,
    machines: i32,
    free_machines: i32,
    shortfalls: usize,
    provider_address: String,
    instance_types: BTreeMap<String, i32>,
    zones: BTreeMap<String, i32>,
}

impl Report {
    /// `now` is the leader's time.
    fn new(report: ShardReportSnapshot, now: i64) -> Self {
        let summary = report.summary.unwrap_or_default();
        Self {
            shard: report.shard_id,
            cycle: report.cycle,
            received: time::timestamp(report.received_at_unix_ns),
            age_seconds: time::seconds_since(report.received_at_unix_ns, now),
            machines: summary.total_machines,
            free_machines: summary.free_machines,
            shortfalls: report.shortfalls.len(),
            provider_address: summary.provider_address,
            instance_types: summary.per_instance_type_counts,
            zones: summary.per_zone_counts,
        }
    }
}

pub(super) async fn reports(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let request = ListShardReportsRequest { shard_id: coordinator.shard_filter(matches).await? };
    let purpose = Purpose::read("list shard reports");
    let list = async |channel| service(channel).list_shard_reports(request.clone()).await;
    let reports = coordinator.call(purpose, list).await?.reports;
    let status = async |channel| admin(channel).coordinator_status(CoordinatorStatusRequest {}).await;
    let now = coordinator.call(purpose, status).await?.now_unix_ns;
    let rows = Vec::from_iter(reports.into_iter().map(|report| Report::new(report, now)));
    coordinator.print(["SHARD", "CYCLE", "AGE", "MACHINES", "FREE", "SHORTFALLS", "PROVIDER"], &rows, |row| {
        [
            row.shard.clone(),
            row.cycle.to_string(),
            optional(row.age_seconds.map(time::span)),
            row.machines.to_string(),
            row.free_machines.to_string(),
            row.shortfalls.to_string(),
            or_dash(&row.provider_address),
        ]
    })
}

pub(super) async fn remove(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let shard = text(matches, "shard");
    for entry in coordinator.shards(&shard).await? {
        let silence = seconds(entry.silent_ms);
        if silence < SILENCE_BEFORE_REMOVAL && !matches.get_flag("force") {
            let event =
                if entry.last_heartbeat_unix_ns == 0 { "the leader took over" } else { "it reported" };
            let message = format!(
                "shard {shard} may be running: {event} {} ago, and another shard could be given its machines while it \
                 acts on them; stop it, then wait 10 minutes or add --force",
                time::span(silence)
            );
            return Err(fail(CONFLICT, &message));
        }
    }
    let request = RemoveShardRequest { shard_id: shard.clone() };
    let remove = async |channel| service(channel).remove_shard(request.clone()).await;
    coordinator.call(Purpose::write("remove the shard").if_not_found(SEE_SHARDS), remove).await?;
    coordinator.done(format!("removed shard {shard}"), &json!({ "shard": shard }))
}
