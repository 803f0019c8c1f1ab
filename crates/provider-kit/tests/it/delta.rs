//! Whether a List continued from its cursor, and full Lists that run while machines change.

use std::collections::BTreeSet;

use bigfleet_proto::v1alpha1 as pb;
use bigfleet_provider_kit::FileStore;
use bigfleet_provider_kit::fakecloud::{FakeCloud, Options, Seeds};

use crate::fixture::{Cloud, ids, options, serve, start};

/// The answer and its `bigfleet-list` header.
async fn since(cloud: &Cloud, cursor: &[u8]) -> (pb::MachineList, String) {
    let filter = pb::ListFilter { since_revision: cursor.to_vec().into(), ..pb::ListFilter::default() };
    let answer = cloud.client.raw().list(filter).await.unwrap();
    let kind = answer.metadata().get("bigfleet-list").unwrap().to_str().unwrap().to_owned();
    (answer.into_inner(), kind)
}

fn slots(speculative: u32) -> Options {
    Options { seeds: Seeds { speculative, ..Seeds::default() }, instant: true, ..Options::default() }
}

#[tokio::test]
async fn a_removal_is_reported_after_a_restart_or_the_answer_is_marked_full() {
    let dir = tempfile::tempdir().unwrap();
    let open = async |options| {
        serve(FakeCloud::new(options).unwrap().store(FileStore::open(dir.path()).unwrap())).await
    };
    let cloud = open(slots(3)).await;
    let (first, kind) = since(&cloud, b"").await;
    assert_eq!(kind, "full");
    cloud.control().remove_machine("spec-2").await.unwrap();
    cloud.stop().await;

    let durable = open(slots(2)).await;
    let (delta, kind) = since(&durable, &first.revision).await;
    assert_eq!(
        (kind.as_str(), delta.machines.len(), delta.removed_ids),
        ("delta", 0, vec!["spec-2".to_owned()])
    );
    durable.stop().await;

    let forgetful = start(options()).await;
    let (full, kind) = since(&forgetful, &first.revision).await;
    assert_eq!((kind.as_str(), full.machines.len(), full.removed_ids.len()), ("full", 10, 0));
}

#[tokio::test]
async fn a_cursor_older_than_the_remembered_removals_gets_an_answer_marked_full() {
    let cloud = start(slots(10_002)).await;
    let remove = async |n: u32| cloud.control().remove_machine(&format!("spec-{n}")).await.unwrap();
    let old = since(&cloud, b"").await.0.revision;
    remove(0).await;
    let recent = since(&cloud, &old).await.0.revision;
    futures::future::join_all((1..=10_000).map(remove)).await;
    let (delta, kind) = since(&cloud, &recent).await;
    assert_eq!((kind.as_str(), delta.removed_ids.len()), ("delta", 10_000));
    let (full, kind) = since(&cloud, &old).await;
    assert_eq!((kind.as_str(), ids(&full)), ("full", vec!["spec-10001"]));
}

#[tokio::test]
async fn a_full_list_has_every_machine_once_and_its_cursor_misses_no_change() {
    let cloud = start(slots(5_000)).await;
    let fail = async {
        for n in (0..5_000).step_by(25) {
            cloud.control().fail_machine(&format!("spec-{n}"), "broken").await.unwrap();
        }
    };
    let ((full, _), ()) = tokio::join!(since(&cloud, b""), fail);
    assert_eq!((full.machines.len(), ids(&full).into_iter().collect::<BTreeSet<_>>().len()), (5_000, 5_000));
    let (delta, _) = since(&cloud, &full.revision).await;
    let failed = full.machines.iter().chain(&delta.machines).filter(|machine| machine.last_error == "broken");
    assert_eq!(failed.map(|machine| &machine.id).collect::<BTreeSet<_>>().len(), 200);
}

#[tokio::test]
async fn calls_add_no_metric_series() {
    let cloud = start(Options { instant: true, ..options() }).await;
    let series = || {
        let mut text = String::new();
        prometheus_client::encoding::text::encode(&mut text, &cloud.handle.pages().registry).unwrap();
        text.lines().filter_map(|line| Some(line.rsplit_once(' ')?.0.to_owned())).collect::<BTreeSet<_>>()
    };
    let at_start = series();
    cloud.client.create("spec-0").await.unwrap();
    cloud.client.create("unknown").await.unwrap_err();
    cloud.client.drain("idle-0", 0).await.unwrap_err();
    let mut superseded = cloud.client.clone();
    superseded.epoch = 0;
    superseded.create("spec-0").await.unwrap_err();
    cloud.control().provider().reconcile().await.unwrap();
    since(&cloud, b"").await;
    assert_eq!(series(), at_start);
}
