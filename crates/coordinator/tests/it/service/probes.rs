//! Health, reflection and metrics.

use bigfleet_coordinator::{Coordinator, Handle, Options};
use bigfleet_proto::v1alpha1 as pb;
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_check_response::ServingStatus;
use tonic_health::pb::health_client::HealthClient;
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;

use super::group::{Group, admin, assign, channel, eventually, get, metric};

const SERVICE: &str = "bigfleet.v1alpha1.Coordinator";

async fn health(replica: &Handle, service: &str) -> ServingStatus {
    let request = HealthCheckRequest { service: service.into() };
    HealthClient::new(channel(replica)).check(request).await.unwrap().into_inner().status()
}

#[tokio::test]
async fn a_replica_is_alive_at_once_and_ready_only_with_a_leader() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = Options::new("alone", dir.path());
    options.bootstrap = false;
    let waiting = Box::pin(Coordinator::start(options)).await.unwrap();
    assert_eq!(health(&waiting, "").await, ServingStatus::Serving);
    assert_eq!(health(&waiting, SERVICE).await, ServingStatus::NotServing);
    let status = admin(channel(&waiting)).coordinator_status(pb::CoordinatorStatusRequest {}).await.unwrap();
    assert_eq!(status.get_ref().role, "uninitialized");

    let group = Group::start(1).await;
    assert_eq!(health(group.replica(0), SERVICE).await, ServingStatus::Serving);
    assert_eq!(get(group.replica(0).metrics_addr().unwrap(), "/readyz").await.0, 200);

    let join =
        pb::JoinRaftClusterRequest { node_id: "alone".into(), raft_address: waiting.raft_addr().into() };
    call!(group, public.join_raft_cluster(join)).unwrap();
    eventually("readiness", async || {
        (health(&waiting, SERVICE).await == ServingStatus::Serving).then_some(())
    })
    .await;
}

#[tokio::test]
async fn reflection_lists_both_services() {
    let group = Group::start(1).await;
    let list = Some(MessageRequest::ListServices(String::new()));
    let requests =
        futures::stream::iter([ServerReflectionRequest { host: String::new(), message_request: list }]);
    let mut client = ServerReflectionClient::new(channel(group.replica(0)));
    let answer = client.server_reflection_info(requests).await.unwrap().into_inner().message().await.unwrap();
    let Some(MessageResponse::ListServicesResponse(list)) = answer.unwrap().message_response else {
        panic!()
    };
    let names: Vec<_> = list.service.into_iter().map(|service| service.name).collect();
    assert_eq!(names, [SERVICE, "bigfleet.v1alpha1.CoordinatorAdmin"]);
}

#[tokio::test]
async fn metrics_follow_the_state_and_forget_a_removed_shard() {
    let group = Group::start(1).await;
    group.register(&["a"]).await;
    call!(group, public.assign_domain(assign("a", "r1"))).unwrap();
    call!(group, public.assign_domain(assign("nobody", "r2"))).unwrap_err();
    let pending = r#"pending_instructions{shard="a"}"#;
    for (series, value) in [
        ("is_leader", 1.0),
        ("leader_epoch", 1.0),
        ("voters", 1.0),
        ("domains", 1.0),
        (r#"shards{state="live"}"#, 1.0),
        (r#"apply_total{outcome="fsm_error"}"#, 1.0),
        (r#"apply_total{outcome="error"}"#, 0.0),
        (pending, 0.0),
    ] {
        assert_eq!(metric(group.replica(0), series).await, Some(value), "{series}");
    }
    assert!(metric(group.replica(0), r#"storage_fsync_seconds_bucket{le="+Inf"}"#).await > Some(0.0));
    call!(group, public.remove_shard(pb::RemoveShardRequest { shard_id: "a".into() })).unwrap();
    assert_eq!(metric(group.replica(0), pending).await, None);
}

#[tokio::test]
async fn every_metric_is_documented() {
    let group = Group::start(1).await;
    let (_, page) = get(group.replica(0).metrics_addr().unwrap(), "/metrics").await;
    let manual = include_str!("../../../../../docs/reference/metrics.md");
    let types = page.lines().filter_map(|line| line.strip_prefix("# TYPE bigfleet_coordinator_"));
    let names: Vec<&str> = types.filter_map(|line| line.split(' ').next()).collect();
    assert!(names.len() > 20, "{page}");
    let missing: Vec<_> =
        names.iter().filter(|name| !manual.contains(&format!("`bigfleet_coordinator_{name}"))).collect();
    assert!(missing.is_empty(), "docs/reference/metrics.md lacks {missing:?}");
}
