//! The Go dashboard's views of the coordinator.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1 as wire;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::needs::bucket_name;
use crate::ask::Ask;
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::values::{Amounts, amounts};

const SECOND: i64 = 1_000_000_000;

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Topology {
    coordinator: RaftFigures,
    shards: Vec<TopologyShard>,
    domain_assignments: Vec<DomainAssignment>,
    warnings: Vec<String>,
}

/// Rates and pending instructions are in the metrics only, and null here.
#[derive(Debug, Default, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct RaftFigures {
    raft_term: Option<u64>,
    apply_rate_per_sec: Option<f64>,
    apply_error_rate_per_sec: Option<f64>,
    pending_instructions_total: Option<u64>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct TopologyShard {
    shard_id: String,
    address: String,
    registered_at_unix_sec: i64,
    last_heartbeat_unix_sec: Option<i64>,
    /// Always null.
    pending_instructions: Option<u64>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct DomainAssignment {
    topology_key: String,
    topology_value: String,
    shard_id: String,
}

pub(super) async fn topology(ask: Ask, _: NoParameters) -> Result<Topology, Problem> {
    let shards = ask.coordinator(wire::ListShardStatusesRequest::default()).await?;
    let domains = ask.coordinator(wire::ListDomainAssignmentsRequest {}).await?;
    let status = ask.coordinator(wire::CoordinatorStatusRequest {}).await?;
    let (shards, domains) =
        shards.zip(domains).ok_or_else(|| ask.absent("the coordinator has not answered".to_owned()))?;
    let shard = |entry: &wire::ShardStatusEntry| TopologyShard {
        shard_id: entry.shard_id.clone(),
        address: entry.address.clone(),
        registered_at_unix_sec: entry.registered_at_unix_ns / SECOND,
        last_heartbeat_unix_sec: Some(entry.last_heartbeat_unix_ns / SECOND).filter(|time| *time != 0),
        pending_instructions: None,
    };
    let domain = |wire::DomainAssignment { topology_key, topology_value, shard_id }| DomainAssignment {
        topology_key,
        topology_value,
        shard_id,
    };
    Ok(Topology {
        coordinator: RaftFigures {
            raft_term: status.map(|status| status.raft_term),
            ..RaftFigures::default()
        },
        shards: shards.shards.iter().map(shard).collect(),
        domain_assignments: domains.assignments.iter().cloned().map(domain).collect(),
        warnings: ask.sources().into_iter().filter_map(|source| source.error).collect(),
    })
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct ReportsQuery {
    shard: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ShardReports {
    reports: Vec<ShardReport>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ShardReport {
    shard_id: String,
    cycle: i64,
    received_at_unix_ns: i64,
    summary: Option<ShardSummary>,
    shortfalls: Vec<Shortfall>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ShardSummary {
    total_machines: i32,
    free_machines: i32,
    instance_type_counts: BTreeMap<String, i32>,
    zone_counts: BTreeMap<String, i32>,
    provider_address: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Shortfall {
    priority: i32,
    deficit: Amounts,
    age_cycles: i32,
    penalty_bucket: String,
}

fn report(report: wire::ShardReportSnapshot) -> ShardReport {
    let shortfall = |shortfall: &wire::Shortfall| Shortfall {
        priority: shortfall.priority,
        deficit: amounts(shortfall.deficit.as_ref()),
        age_cycles: shortfall.age_cycles,
        penalty_bucket: bucket_name(shortfall.interruption_penalty_bucket()),
    };
    ShardReport {
        shard_id: report.shard_id,
        cycle: report.cycle,
        received_at_unix_ns: report.received_at_unix_ns,
        summary: report.summary.map(|summary| ShardSummary {
            total_machines: summary.total_machines,
            free_machines: summary.free_machines,
            instance_type_counts: summary.per_instance_type_counts,
            zone_counts: summary.per_zone_counts,
            provider_address: summary.provider_address,
        }),
        shortfalls: report.shortfalls.iter().map(shortfall).collect(),
    }
}

pub(super) async fn reports(ask: Ask, ReportsQuery { shard }: ReportsQuery) -> Result<ShardReports, Problem> {
    let list = ask.coordinator(wire::ListShardReportsRequest::default()).await?;
    let list = list.ok_or_else(|| ask.absent("the coordinator has not answered".to_owned()))?;
    let wanted = list.reports.iter().filter(|report| shard.is_empty() || report.shard_id == shard);
    Ok(ShardReports { reports: wanted.cloned().map(report).collect() })
}
