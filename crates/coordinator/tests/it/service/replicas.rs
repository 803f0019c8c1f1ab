//! Three replicas: redirects, fail-over and the loss of the quorum.

use bigfleet_coordinator_client::{LEADER_ADDR_TRAILER, LEADER_ID_TRAILER};
use bigfleet_proto::v1alpha1 as pb;
use tonic::Code;

use super::group::{Group, admin, assign, channel, eventually, get, metric, public, report};

/// Waits until the leader reaches three voters at their current addresses.
pub(super) async fn three_voters(group: &Group) {
    eventually("three voters", async || {
        let members = call!(group, admin.list_raft_members(pb::ListRaftMembersRequest {})).unwrap().members;
        let is_voter = |replica: &bigfleet_coordinator::Handle| {
            members
                .iter()
                .any(|m| m.voter && m.reachable && m.grpc_address == replica.grpc_addr().to_string())
        };
        (members.len() == 3 && group.running().all(is_voter)).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_names_the_leader_before_it_looks_at_arguments() {
    let group = Group::start(3).await;
    // Repeated, because a loaded machine may cause an election between the calls.
    eventually("a redirect", async || {
        let leader = group.leader().await;
        let follower = channel(group.replica((leader + 1) % 3));
        let errors = [
            public(follower.clone()).report_shard(pb::ShardReport::default()).await.err()?,
            public(follower.clone()).assign_domain(pb::AssignDomainRequest::default()).await.err()?,
            public(follower.clone()).list_quotas(pb::ListQuotasRequest {}).await.err()?,
            public(follower.clone()).snapshot_save(pb::SnapshotSaveRequest {}).await.err()?,
            admin(follower.clone()).list_transfers(pb::ListTransfersRequest {}).await.err()?,
        ];
        let (name, address) =
            (format!("coordinator-{leader}"), group.replica(leader).grpc_addr().to_string());
        let redirects = errors.iter().all(|error| {
            let trailer = |key| error.metadata().get(key).and_then(|value| value.to_str().ok());
            (error.code(), error.message()) == (Code::FailedPrecondition, "coordinator: not leader")
                && [trailer(LEADER_ID_TRAILER), trailer(LEADER_ADDR_TRAILER)]
                    == [Some(&*name), Some(&*address)]
        });
        let status =
            admin(follower).coordinator_status(pb::CoordinatorStatusRequest {}).await.unwrap().into_inner();
        (redirects && (&*status.role, status.leader, status.voters) == ("follower", name, 3)).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_has_the_state_a_higher_epoch_and_no_reports() {
    let mut group = Group::start(3).await;
    let before = group.report(pb::ShardReport { cluster_ids: vec!["east".into()], ..report("a", 1) }).await;
    call!(
        group,
        admin.bind_cluster(pb::BindClusterRequest {
            cluster_id: "east".into(),
            shard_id: "a".into(),
            move_cluster: false
        })
    )
    .unwrap();
    call!(group, public.assign_domain(assign("a", "r1"))).unwrap();
    group.kill(group.leader().await);

    assert_eq!(group.assignments().await, ["r1>a"]);
    assert_eq!(group.bindings().await[0].shard_id, "a");
    assert_eq!(group.reports().await, []);
    assert_eq!(group.shards().await[0].last_heartbeat_unix_ns, 0);
    assert!(group.report(report("a", 2)).await.coordinator_term > before.coordinator_term);
    eventually("the next report", async || {
        group.report(report("a", 3)).await;
        group.reports().await.pop()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn replicas_come_back_at_new_addresses_even_with_an_empty_disk() {
    let mut group = Group::start(3).await;
    group.register(&["a"]).await;
    for ordinal in [2, 0, 1] {
        three_voters(&group).await;
        group.stop(ordinal).await;
        if ordinal == 0 {
            std::fs::remove_dir_all(group.data_dir(0)).unwrap();
        }
        call!(group, public.assign_domain(assign("a", &format!("r{ordinal}")))).unwrap();
        group.resume().await;
    }
    three_voters(&group).await;
    assert_eq!(group.assignments().await, ["r0>a", "r1>a", "r2>a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_a_quorum_serves_nothing_and_is_alive_but_not_ready() {
    let mut group = Group::start(3).await;
    group.register(&["a"]).await;
    let leader = group.leader().await;
    group.kill((leader + 1) % 3);
    group.kill((leader + 2) % 3);
    let replica = group.replica(leader);
    let probes = replica.metrics_addr().unwrap();
    let (_, reason) =
        eventually("503", async || Some(get(probes, "/readyz").await).filter(|(status, _)| *status == 503))
            .await;
    assert!(reason.contains("leader"), "{reason}");
    assert_eq!(get(probes, "/healthz").await.0, 200);
    assert_eq!(metric(replica, "is_leader").await, Some(0.0));
    let refused = public(channel(replica)).list_shards(pb::ListShardsRequest {}).await.unwrap_err();
    assert_eq!(refused.code(), Code::FailedPrecondition);
}
