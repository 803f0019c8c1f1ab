//! `coordinator-status`, `raft members` and `raft remove`.

use bigfleet_proto::v1alpha1::{
    CoordinatorStatusRequest, CoordinatorStatusResponse, ListRaftMembersRequest, RemoveRaftMemberRequest,
};
use clap::ArgMatches;
use serde::Serialize;
use serde_json::json;

use super::client::{CHECK_REPLICAS, Coordinator, Purpose, UNAVAILABLE, admin, fail};
use crate::ctl::output::{notice, or_dash};
use crate::ctl::text;
use crate::outcome::Outcome;

const SEE_MEMBERS: &str = "see `bigfleet ctl raft members`";

/// One replica's own view.
#[derive(Serialize)]
struct Replica {
    replica: String,
    address: String,
    role: String,
    leader: String,
    leader_address: String,
    group_id: String,
    raft_term: u64,
    leader_epoch: i64,
    last_log_index: u64,
    applied_index: u64,
    snapshot_index: u64,
    voters: u32,
    shards: u32,
    clusters: u32,
    domains: u32,
    shards_awaiting_acceptance: u32,
    version: String,
}

impl Replica {
    fn new(address: String, status: CoordinatorStatusResponse) -> Self {
        Self {
            replica: status.replica,
            address,
            role: status.role,
            leader: status.leader,
            leader_address: status.leader_address,
            group_id: status.group_id,
            raft_term: status.raft_term,
            leader_epoch: status.leader_epoch,
            last_log_index: status.last_log_index,
            applied_index: status.applied_index,
            snapshot_index: status.snapshot_index,
            voters: status.voters,
            shards: status.shards,
            clusters: status.clusters,
            domains: status.domains,
            shards_awaiting_acceptance: status.shards_awaiting_acceptance,
            version: status.version,
        }
    }
}

/// Asks every replica, so that it also works without a leader.
pub(super) async fn status(coordinator: &Coordinator<'_>) -> Outcome {
    let request =
        |channel| async move { admin(channel).coordinator_status(CoordinatorStatusRequest {}).await };
    let mut rows = Vec::new();
    for (address, answer) in coordinator.client.call_each(coordinator.context.timeout, request).await {
        match answer {
            Ok(status) => rows.push(Replica::new(address, status)),
            Err(problem) => notice(&format!("cannot ask coordinator {address}: {problem}")),
        }
    }
    rows.sort_by(|a, b| a.replica.cmp(&b.replica));
    let headers = [
        "REPLICA", "ADDRESS", "ROLE", "LEADER", "EPOCH", "APPLIED", "VOTERS", "SHARDS", "CLUSTERS",
        "DOMAINS", "VERSION",
    ];
    coordinator.print(headers, &rows, |row| {
        [
            row.replica.clone(),
            row.address.clone(),
            row.role.clone(),
            or_dash(&row.leader),
            row.leader_epoch.to_string(),
            row.applied_index.to_string(),
            row.voters.to_string(),
            row.shards.to_string(),
            row.clusters.to_string(),
            row.domains.to_string(),
            row.version.clone(),
        ]
    })?;
    if rows.iter().any(|row| row.shards_awaiting_acceptance > 0) {
        notice(
            "assignments are on hold after a restore; see `bigfleet ctl list-assignment-drift`, then `accept-assignments`",
        );
    }
    if rows.iter().all(|row| row.leader.is_empty()) {
        return Err(fail(UNAVAILABLE, &format!("no replica names a leader; {CHECK_REPLICAS}")));
    }
    Ok(())
}

#[derive(Serialize)]
struct Member {
    replica: String,
    node_id: u64,
    role: &'static str,
    reachable: bool,
    matched_index: u64,
    address: String,
    raft_address: String,
}

pub(super) async fn members(coordinator: &Coordinator<'_>) -> Outcome {
    let list = async |channel| admin(channel).list_raft_members(ListRaftMembersRequest {}).await;
    let mut members = coordinator.call(Purpose::read("list the replicas"), list).await?.members;
    members.sort_by(|a, b| a.name.cmp(&b.name));
    let rows = Vec::from_iter(members.into_iter().map(|member| Member {
        replica: member.name,
        node_id: member.node_id,
        role: match (member.leader, member.voter) {
            (true, _) => "leader",
            (false, true) => "follower",
            (false, false) => "learner",
        },
        reachable: member.reachable,
        matched_index: member.matched_index,
        address: member.grpc_address,
        raft_address: member.raft_address,
    }));
    coordinator.print(
        ["REPLICA", "ROLE", "REACHABLE", "LOG_INDEX", "ADDRESS", "RAFT_ADDRESS"],
        &rows,
        |row| {
            [
                row.replica.clone(),
                row.role.to_owned(),
                if row.reachable { "yes" } else { "no" }.to_owned(),
                row.matched_index.to_string(),
                or_dash(&row.address),
                row.raft_address.clone(),
            ]
        },
    )
}

pub(super) async fn remove(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let request = RemoveRaftMemberRequest { name: text(matches, "id"), force: matches.get_flag("force") };
    let purpose = Purpose::write("remove the replica").if_not_found(SEE_MEMBERS).if_conflict(SEE_MEMBERS);
    coordinator
        .call(purpose, async |channel| admin(channel).remove_raft_member(request.clone()).await)
        .await?;
    coordinator.done(format!("removed replica {}", request.name), &json!({ "replica": request.name }))
}
