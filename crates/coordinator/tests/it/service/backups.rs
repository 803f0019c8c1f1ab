//! Saving, exporting and restoring.

use std::num::NonZeroUsize;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use bigfleet_coordinator::backup::{Backup, Export};
use bigfleet_proto::v1alpha1 as pb;
use bigfleet_proto::v1alpha1::accept_assignments_request::Source;
use prost::Message as _;

use super::group::{Group, assign, eventually, metric, quota, racks, report};
use super::replicas::three_voters;

/// The encoded answers of all calls that list replicated state.
async fn listed(group: &Group) -> Vec<Vec<u8>> {
    let shards = group
        .shards()
        .await
        .into_iter()
        .map(|shard| pb::ShardRegistryEntry { last_heartbeat_unix_ns: 0, ..shard });
    vec![
        pb::ListShardsResponse { shards: shards.collect() }.encode_to_vec(),
        call!(group, public.list_domain_assignments(pb::ListDomainAssignmentsRequest {}))
            .unwrap()
            .encode_to_vec(),
        call!(group, public.list_quotas(pb::ListQuotasRequest {})).unwrap().encode_to_vec(),
        call!(group, public.list_providers(pb::ListProvidersRequest {})).unwrap().encode_to_vec(),
        pb::ListClusterBindingsResponse { bindings: group.bindings().await, ..Default::default() }
            .encode_to_vec(),
    ]
}

fn mode(path: &Path) -> u32 {
    path.metadata().unwrap().permissions().mode() & 0o777
}

fn names(dir: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(dir).unwrap();
    let mut names: Vec<_> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

async fn exporting(dir: &Path) -> Group {
    let export =
        Export { dir: dir.into(), interval: Duration::from_millis(20), keep: NonZeroUsize::new(2).unwrap() };
    Group::start_with(1, move |options| options.export = Some(export.clone())).await
}

async fn exported(dir: &Path, domains: usize) -> Backup {
    eventually("the export", async || {
        Backup::read(dir).ok().filter(|backup| backup.counts().domains == domains)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_saved_archive_restores_three_replicas_with_equal_state() {
    let group = Group::start(1).await;
    group.register(&["a", "b"]).await;
    call!(group, public.assign_domain(assign("a", "r1"))).unwrap();
    call!(
        group,
        admin.bind_cluster(pb::BindClusterRequest {
            cluster_id: "east".into(),
            shard_id: "b".into(),
            move_cluster: false
        })
    )
    .unwrap();
    call!(group, admin.set_quota(quota(&[("a", 3), ("b", 4)]))).unwrap();
    let provider = pb::ProviderEntry {
        name: "aws".into(),
        address: super::group::PROVIDER_ADDRESS.into(),
        region: "eu".into(),
    };
    call!(group, admin.upsert_provider(pb::UpsertProviderRequest { provider: Some(provider) })).unwrap();

    let path = group.dir.path().join("backup.tar");
    group.backup().await.save(&path).unwrap();
    assert_eq!(mode(&path), 0o600);
    let mut archive = tar::Archive::new(std::fs::File::open(&path).unwrap());
    let entries: Vec<_> =
        archive.entries().unwrap().map(|entry| entry.unwrap().path().unwrap().into_owned()).collect();
    assert_eq!(entries, [Path::new("meta.json"), Path::new("state")]);

    let restored = Group::restored(3, &Backup::read(&path).unwrap()).await;
    three_voters(&restored).await;
    assert_eq!(listed(&restored).await, listed(&group).await);
}

#[tokio::test]
async fn a_large_state_is_streamed_in_frames_of_one_mebibyte() {
    let group = Group::start(1).await;
    group.register(&["a"]).await;
    for batch in 0..17 {
        let domains = racks((0..1_000).map(|n| format!("{:063}", batch * 1_000 + n)));
        call!(
            group,
            admin.assign_domains(pb::AssignDomainsRequest { shard_id: "a".into(), domains, force: false })
        )
        .unwrap();
    }
    let (meta, frames) = group.snapshot().await;
    assert!(frames.len() > 1 && frames.iter().all(|frame| frame.len() <= 1 << 20));
    assert_eq!(Backup::from_parts(&meta, frames.concat()).unwrap().counts().domains, 17_000);
}

#[tokio::test]
async fn an_old_backup_outranks_later_leaders_and_takes_nothing_from_a_shard() {
    let mut group = Group::start(1).await;
    group.register(&["a"]).await;
    call!(group, public.assign_domain(assign("a", "r1"))).unwrap();
    let backup = group.backup().await;
    group.stop(0).await;
    group.resume().await;
    call!(group, public.assign_domain(assign("a", "r2"))).unwrap();
    let last = group.report(report("a", 2)).await;
    assert!(last.coordinator_term > backup.meta().leader_epoch);
    let held = last.assignment.unwrap();

    let group = Group::restored(1, &backup).await;
    let holding = |cycle, coordinator_term| pb::ShardReport {
        assignment_revision: held.revision,
        coordinator_term,
        ..report("a", cycle)
    };
    let ack = group.report(holding(3, last.coordinator_term)).await;
    assert!(ack.coordinator_term > last.coordinator_term);
    assert_eq!((ack.assignment, ack.want_assignment), (None, true));
    group
        .report(pb::ShardReport { held_assignment: Some(held.clone()), ..holding(4, ack.coordinator_term) })
        .await;
    let drift =
        call!(group, admin.list_assignment_drift(pb::ListAssignmentDriftRequest::default())).unwrap().shards;
    assert_eq!(drift[0].only_on_shard, racks(["r2"]));
    assert_eq!(group.status().await.shards_awaiting_acceptance, 1);
    assert_eq!(metric(group.replica(0), "assignment_drift").await, Some(1.0));

    let accept = pb::AcceptAssignmentsRequest { source: Source::Shards.into(), force: false };
    assert_eq!(call!(group, admin.accept_assignments(accept)).unwrap().shards, drift);
    let set = group.report(holding(5, ack.coordinator_term)).await.assignment.unwrap();
    assert!(set.revision > held.revision);
    assert_eq!(set.domains, held.domains);
}

#[tokio::test]
async fn without_a_backup_an_empty_one_rebuilds_the_state_from_the_shards() {
    let lost = Group::start(1).await;
    lost.register(&["a"]).await;
    call!(lost, public.assign_domain(assign("a", "r1"))).unwrap();
    call!(lost, admin.set_quota(quota(&[("a", 3)]))).unwrap();
    let held = lost.report(report("a", 2)).await.assignment.unwrap();

    let group = Group::restored(1, &Group::start(1).await.backup().await).await;
    let mut holding =
        pb::ShardReport { assignment_revision: held.revision, coordinator_term: 1, ..report("a", 3) };
    let ack = group.report(holding.clone()).await;
    assert_eq!(ack.assignment, None);
    (holding.cycle, holding.coordinator_term, holding.held_assignment) =
        (4, ack.coordinator_term, Some(held.clone()));
    group.report(holding.clone()).await;
    let accept = pb::AcceptAssignmentsRequest { source: Source::Shards.into(), force: false };
    call!(group, admin.accept_assignments(accept)).unwrap();
    let set = group.report(pb::ShardReport { cycle: 5, ..holding }).await.assignment.unwrap();
    assert_eq!((set.domains, set.quotas), (held.domains, held.quotas));
}

#[tokio::test]
async fn restore_refuses_a_used_directory_and_with_force_keeps_the_old_files() {
    let mut group = Group::start(1).await;
    let backup = group.backup().await;
    group.register(&["after-the-backup"]).await;
    let dir = group.data_dir(0);
    let restore = |force| backup.restore(&dir, "coordinator-0", "127.0.0.1:1", force);
    let running = restore(true).unwrap_err();
    assert!(running.is_conflict() && running.to_string().contains("in use"), "{running}");
    group.stop(0).await;
    let used = restore(false).unwrap_err();
    assert!(used.is_conflict() && used.to_string().contains("--force"), "{used}");
    assert!(restore(true).unwrap().unwrap().join("raft.redb").exists());
    group.resume().await;
    assert_eq!(group.shards().await, []);

    let volume = tempfile::tempdir().unwrap();
    std::fs::create_dir(volume.path().join("lost+found")).unwrap();
    assert_eq!(backup.restore(volume.path(), "coordinator-0", "127.0.0.1:1", false).unwrap(), None);
}

#[tokio::test]
async fn exports_move_the_latest_link_and_only_the_newest_of_this_group_stay() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("exports");
    let mut lost = exporting(&dir).await;
    lost.register(&["a"]).await;
    exported(&dir, 0).await;
    lost.stop(0).await;
    let of_lost_group = dir.join("latest").canonicalize().unwrap();
    std::fs::create_dir(dir.join(".partial-crashed")).unwrap();

    let group = exporting(&dir).await;
    group.register(&["a"]).await;
    for domains in 1..=3 {
        call!(group, public.assign_domain(assign("a", &format!("r{domains}")))).unwrap();
        exported(&dir, domains).await;
    }
    // A registration is several commands, so how often the lost group exported depends on timing. It had no domain.
    let domains_in =
        |name: &String| Backup::read(&dir.join(name)).map_or(usize::MAX, |backup| backup.counts().domains);
    eventually("pruning", async || {
        let mut kept: Vec<usize> =
            names(&dir).iter().map(domains_in).filter(|domains| *domains > 0).collect();
        kept.sort_unstable();
        // The link is the second 3.
        (kept == [2, 3, 3]).then_some(())
    })
    .await;
    let newest = dir.join("latest").canonicalize().unwrap();
    assert!(of_lost_group.exists());
    assert_eq!((mode(&newest), mode(&newest.join("state"))), (0o700, 0o600));

    std::fs::write(newest.join("state"), "damaged").unwrap();
    let restored = Group::restored(1, &exported(&dir, 3).await).await;
    assert_eq!(restored.assignments().await, ["r1>a", "r2>a", "r3>a"]);
}

#[tokio::test]
async fn a_failed_export_is_counted_and_tried_again() {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("exports");
    std::fs::write(&dir, "a file in the way").unwrap();
    let group = exporting(&dir).await;
    group.register(&["a"]).await;
    let failures = async || {
        metric(group.replica(0), "snapshot_export_failures_total").await.filter(|count| *count > 0.0)
    };
    eventually("a failure", failures).await;
    std::fs::remove_file(&dir).unwrap();
    assert_eq!(exported(&dir, 0).await.counts().shards, 1);
}
