//! A shard's release of Failed machines, and the fake of the providers that lack it.

use std::time::Duration;

use bigfleet_proto::v1alpha1::ListFilter;
use bigfleet_provider_kit::Kind;
use bigfleet_provider_kit::fakecloud::{FakeCloud, Options};
use bigfleet_types::MachineState::{Configured, Failed, Idle, Speculative};
use tonic::Code;

use crate::fixture::{Client, Cloud, code, number, options, serve, start};

async fn bind(cloud: &Cloud, id: &str) {
    cloud.client.create(id).await.unwrap();
    cloud.settled(id, Idle).await;
    cloud.client.configure(id, "a").await.unwrap();
    cloud.settled(id, Configured).await;
}

#[tokio::test]
async fn a_failed_machine_gets_its_slot_back_although_its_drain_fails() {
    let cloud = start(options()).await;
    assert!(cloud.client.list(ListFilter::default()).await.releases_failed);
    bind(&cloud, "spec-0").await;
    cloud.control().lose_host("spec-0", "host gone").await.unwrap();
    assert_eq!(code(cloud.client.delete("spec-0").await), Code::Internal, "a plain Delete is still refused");
    cloud.control().fail_next_work("spec-0", Kind::Drain, "no route to host");
    assert_eq!(cloud.client.release("spec-0").await.unwrap().machine.unwrap().state, number(Failed));
    let slot = cloud.settled("spec-0", Speculative).await;
    assert_eq!((slot.host, slot.cluster.as_str(), slot.last_error.as_str()), (None, "", ""));
    bind(&cloud, "spec-0").await;
    cloud.stop().await;
}

#[tokio::test]
async fn a_host_names_its_last_cluster_until_it_is_deleted() {
    let cloud = start(options()).await;
    bind(&cloud, "spec-0").await;
    cloud.client.drain("spec-0", 1).await.unwrap();
    assert_eq!(cloud.settled("spec-0", Idle).await.last_cluster, "a");
    cloud.client.delete("spec-0").await.unwrap();
    assert_eq!(cloud.settled("spec-0", Speculative).await.last_cluster, "");
    cloud.stop().await;
}

#[tokio::test]
async fn a_host_that_cannot_be_deleted_is_drained_and_kept() {
    let cloud = start(Options { can_delete: false, ..options() }).await;
    bind(&cloud, "spec-0").await;
    cloud.control().fail_machine("spec-0", "the join timed out").await.unwrap();
    cloud.client.release("spec-0").await.unwrap();
    let kept = cloud.settled("spec-0", Idle).await;
    assert_eq!((kept.host.is_some(), kept.last_cluster.as_str()), (true, "a"));
    assert_eq!(cloud.control().actions("spec-0").drain, 1);
    cloud.stop().await;
}

#[tokio::test]
async fn a_release_is_fenced_and_never_touches_a_machine_that_has_not_failed() {
    let cloud = start(options()).await;
    for id in ["spec-0", "spec-1"] {
        bind(&cloud, id).await;
    }
    cloud.control().fail_machine("spec-1", "broken").await.unwrap();
    let addr = cloud.handle.dial_addr().to_string();
    let (older, newer) = (Client::connect(&addr, "s", 1), Client::connect(&addr, "s", 2));
    for id in ["spec-0", "spec-1"] {
        newer.release(id).await.unwrap();
        assert_eq!(code(older.release(id).await), Code::FailedPrecondition);
    }
    assert_eq!(code(newer.release("unknown").await), Code::NotFound);
    cloud.settled("spec-1", Speculative).await;
    assert_eq!(cloud.control().state("spec-0"), Some(Configured));
    cloud.stop().await;
}

/// A cloud like the public providers, and the id of one of its slots.
async fn public(boot_time: Duration) -> (Cloud, String) {
    let cloud = serve(FakeCloud::new(options()).unwrap().like_public_providers(boot_time)).await;
    let id = cloud.control().machines().iter().find(|one| one.id.ends_with("/spec-0")).unwrap().id.clone();
    (cloud, id)
}

#[tokio::test]
async fn like_the_public_providers_a_configure_before_boot_fails_for_good() {
    let (cloud, id) = public(Duration::from_secs(3600)).await;
    assert!(!cloud.client.list(ListFilter::default()).await.releases_failed);
    cloud.client.create(&id).await.unwrap();
    cloud.settled(&id, Idle).await;
    cloud.client.configure(&id, "a").await.unwrap();
    assert!(cloud.settled(&id, Failed).await.last_error.contains("connection refused"));
    assert_eq!(code(cloud.client.release(&id).await), Code::Internal);
    cloud.stop().await;
}

#[tokio::test]
async fn like_the_public_providers_only_a_drain_notices_a_lost_host() {
    let (cloud, id) = public(Duration::ZERO).await;
    bind(&cloud, &id).await;
    cloud.control().lose_host(&id, "interrupted").await.unwrap();
    assert_eq!(cloud.control().state(&id), Some(Configured));
    cloud.client.drain(&id, 30).await.unwrap();
    assert!(cloud.settled(&id, Failed).await.last_error.contains("no route to host"));
    cloud.stop().await;
}
