//! The coordinator, as its leader sees the fleet.

use bigfleet_inspect::names::of_enum;
use bigfleet_proto::v1alpha1 as wire;
use schemars::JsonSchema;
use serde::Serialize;

use crate::ask::Ask;
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::values::{Amounts, amounts, text, time};

const WAITING_DOMAINS: u32 = 100;

/// `status` is null and the lists are empty until the leader has answered.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Coordinator {
    status: Option<CoordinatorStatus>,
    replicas: Vec<Replica>,
    shards: Vec<RegisteredShard>,
    quotas: Vec<Quota>,
    transfers: Vec<Transfer>,
    shortfalls: Vec<FleetShortfall>,
    /// The first 100 domains that are being handed over.
    waiting_domains: Vec<WaitingDomain>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct CoordinatorStatus {
    leader: Option<String>,
    version: String,
    raft_term: u64,
    applied_index: u64,
    snapshot_index: u64,
    clusters: u32,
    domains: u32,
    /// After a restore: shards that get no assignments until `ctl accept-assignments`.
    shards_awaiting_acceptance: u32,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Replica {
    name: String,
    address: String,
    voter: bool,
    leader: bool,
    reachable: bool,
    matched_index: u64,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct RegisteredShard {
    id: String,
    address: String,
    /// `live`, `suspect`, `dead` or `unknown`.
    liveness: String,
    /// Null if it has not reported to this leader; the counts of machines are then null too.
    reported_at: Option<String>,
    /// Null for a shard that acts on every unbound machine.
    domains: Option<u32>,
    clusters: u32,
    machines: Option<i32>,
    free_machines: Option<i32>,
    /// It has applied its latest assignment.
    up_to_date: Option<bool>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Quota {
    provider: String,
    region: String,
    shard: String,
    limit: i32,
    used: Option<i32>,
    incoming: i32,
}

/// A loan of machines.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Transfer {
    id: String,
    from: String,
    to: String,
    state: String,
    machines: u32,
    age_ms: i64,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct FleetShortfall {
    shard: String,
    priority: Option<i32>,
    deficit: Amounts,
    age_ms: i64,
    /// Why the rebalancer did or did not move capacity.
    explanation: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct WaitingDomain {
    key: String,
    value: String,
    shard: Option<String>,
    reason: String,
}

fn registered(entry: &wire::ShardStatusEntry) -> RegisteredShard {
    let has_reported = entry.last_heartbeat_unix_ns != 0;
    RegisteredShard {
        id: entry.shard_id.clone(),
        address: entry.address.clone(),
        liveness: of_enum(entry.liveness().as_str_name(), "SHARD_LIVENESS_"),
        reported_at: time(entry.last_heartbeat_unix_ns),
        domains: (entry.restricted || entry.domains > 0).then_some(entry.domains),
        clusters: entry.clusters,
        machines: has_reported.then_some(entry.total_machines),
        free_machines: has_reported.then_some(entry.free_machines),
        up_to_date: has_reported.then_some(entry.reported_revision == entry.assignment_revision),
    }
}

pub(super) async fn coordinator(ask: Ask, _: NoParameters) -> Result<Coordinator, Problem> {
    let waiting = wire::ListDomainStatusesRequest {
        waiting_only: true,
        page_size: WAITING_DOMAINS,
        ..Default::default()
    };
    let (members, shards, quotas, transfers, shortfalls, waiting) = tokio::try_join!(
        Box::pin(ask.coordinator(wire::ListRaftMembersRequest {})),
        Box::pin(ask.coordinator(wire::ListShardStatusesRequest::default())),
        Box::pin(ask.coordinator(wire::ListQuotaStatusesRequest {})),
        Box::pin(ask.coordinator(wire::ListTransfersRequest {})),
        Box::pin(ask.coordinator(wire::ListFleetShortfallsRequest::default())),
        Box::pin(ask.coordinator(waiting)),
    )?;
    let status = ask.coordinator(wire::CoordinatorStatusRequest {}).await?.map(|status| CoordinatorStatus {
        leader: text(&status.leader),
        version: status.version.clone(),
        raft_term: status.raft_term,
        applied_index: status.applied_index,
        snapshot_index: status.snapshot_index,
        clusters: status.clusters,
        domains: status.domains,
        shards_awaiting_acceptance: status.shards_awaiting_acceptance,
    });
    let replicas = members.iter().flat_map(|list| list.members.clone()).map(|member| {
        let wire::RaftMemberEntry { name, grpc_address, voter, leader, reachable, matched_index, .. } =
            member;
        Replica { name, address: grpc_address, voter, leader, reachable, matched_index }
    });
    let quotas = quotas.iter().flat_map(|list| list.slices.clone()).map(|slice| {
        let wire::QuotaStatusEntry { provider, region, shard_id, limit, used, incoming } = slice;
        Quota { provider, region, shard: shard_id, limit, used, incoming }
    });
    let transfers = transfers.iter().flat_map(|list| list.transfers.clone()).map(|loan| {
        let wire::TransferStatusEntry {
            transfer_id,
            from_shard_id,
            to_shard_id,
            state,
            machines,
            age_ms,
            ..
        } = loan;
        Transfer { id: transfer_id, from: from_shard_id, to: to_shard_id, state, machines, age_ms }
    });
    let shortfalls = shortfalls.iter().flat_map(|list| &list.shortfalls).map(|entry| FleetShortfall {
        shard: entry.shard_id.clone(),
        priority: entry.shortfall.as_ref().map(|shortfall| shortfall.priority),
        deficit: amounts(entry.shortfall.as_ref().and_then(|shortfall| shortfall.deficit.as_ref())),
        age_ms: entry.age_ms,
        explanation: entry.explanation.clone(),
    });
    let waiting = waiting.iter().flat_map(|list| list.domains.clone());
    Ok(Coordinator {
        status,
        replicas: replicas.collect(),
        shards: shards.iter().flat_map(|list| &list.shards).map(registered).collect(),
        quotas: quotas.collect(),
        transfers: transfers.collect(),
        shortfalls: shortfalls.collect(),
        waiting_domains: waiting
            .map(|domain| WaitingDomain {
                shard: text(&domain.shard_id),
                key: domain.key,
                value: domain.value,
                reason: domain.reason,
            })
            .collect(),
    })
}
