//! Requests that are refused before they reach the log.

use bigfleet_net::limits::CALL_BYTES;
use bigfleet_proto::v1alpha1 as pb;
use tonic::Code;

use super::group::{Group, assign, quota, racks, report};

#[tokio::test]
async fn invalid_requests_are_refused_and_write_nothing() {
    let group = Group::start(1).await;
    group.register(&["a"]).await;
    let before = group.status().await.last_log_index;
    let batch = |domains| pb::AssignDomainsRequest { shard_id: "a".into(), domains, force: false };
    let many_clusters =
        pb::ShardReport { cluster_ids: (0..5_001).map(|n| format!("c{n}")).collect(), ..report("b", 1) };
    let bad_token = pb::ListDomainStatusesRequest { page_token: "x".into(), ..Default::default() };
    let errors = [
        call!(group, public.report_shard(report("", 1))).err(),
        call!(group, public.report_shard(report("a\u{1b}[2J", 1))).err(),
        call!(group, public.report_shard(report(&"a".repeat(254), 1))).err(),
        call!(group, public.report_shard(many_clusters)).err(),
        call!(group, public.assign_domain(assign("", "r1"))).err(),
        call!(group, public.assign_domain(assign("a", ""))).err(),
        call!(group, public.assign_domain(assign("a", &"r".repeat(64)))).err(),
        call!(group, public.unassign_domain(pb::UnassignDomainRequest::default())).err(),
        call!(group, public.remove_shard(pb::RemoveShardRequest::default())).err(),
        call!(group, public.join_raft_cluster(pb::JoinRaftClusterRequest::default())).err(),
        call!(group, admin.assign_domains(batch(Vec::new()))).err(),
        call!(group, admin.assign_domains(batch(racks(0..1_001)))).err(),
        call!(group, admin.list_domain_statuses(bad_token)).err(),
        call!(group, admin.bind_cluster(pb::BindClusterRequest::default())).err(),
        call!(group, admin.set_quota(quota(&[("a", -1)]))).err(),
        call!(group, admin.move_quota(pb::MoveQuotaRequest::default())).err(),
        call!(group, admin.upsert_provider(pb::UpsertProviderRequest::default())).err(),
        call!(group, admin.accept_assignments(pb::AcceptAssignmentsRequest { source: 9, force: false }))
            .err(),
    ];
    for (n, error) in errors.into_iter().enumerate() {
        let error = error.unwrap_or_else(|| panic!("request {n} was accepted"));
        assert_eq!(error.code(), Code::InvalidArgument, "request {n}: {error}");
        assert!(!error.message().contains(char::is_control), "request {n}: {error}");
    }
    assert_eq!(group.status().await.last_log_index, before);
}

#[tokio::test]
async fn a_report_above_the_size_limit_is_refused_and_registers_nothing() {
    let group = Group::start(1).await;
    let oversized = pb::ShardReport { shard_address: "x".repeat(CALL_BYTES), ..report("a", 1) };
    // The product's client would not send it.
    let mut client = pb::coordinator_client::CoordinatorClient::new(super::group::channel(group.replica(0)));
    assert_eq!(client.report_shard(oversized).await.unwrap_err().code(), Code::ResourceExhausted);
    assert_eq!(group.shards().await, []);
}

#[tokio::test]
async fn unknown_transfers_and_members_are_not_found_and_the_last_voter_stays() {
    let group = Group::start(1).await;
    let abort = pb::AbortTransferRequest { transfer_id: "t-1-1".into(), force: false };
    assert_eq!(call!(group, admin.abort_transfer(abort)).unwrap_err().code(), Code::NotFound);
    for (name, code) in [("nobody", Code::NotFound), ("coordinator-0", Code::Aborted)] {
        let remove = pb::RemoveRaftMemberRequest { name: name.into(), force: true };
        assert_eq!(call!(group, admin.remove_raft_member(remove)).unwrap_err().code(), code);
    }
}
