//! Two installations with one provider name, a renamed provider, and what `provider repair` may terminate.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_provider_kit::server::cleanup::{self, Action, Request};
use bigfleet_provider_kit::single_use::{Host, HostState, Unlisted, tags};
use bigfleet_provider_kit::{FileStore, MemStore, Options, Provider};
use bigfleet_types::MachineState::{Configured, Configuring, Draining, Failed, Speculative};

use super::{Manual, Rig, world};
use crate::fixture::{eventually, number, settled};

const IDENTITY: &str = "bigfleet.lucy.sh/cluster-identity";

fn metadata(identity: &str) -> BTreeMap<String, String> {
    [(IDENTITY.to_owned(), identity.to_owned())].into()
}

impl Rig {
    /// Launches a host for the cluster `prod`, and returns its machine.
    async fn launch_with(&self, metadata: BTreeMap<String, String>) -> String {
        let (id, before) = (self.reserve().await, self.world.lock().hosts.len());
        self.client.configure_with(&id, "prod", b"blob", metadata).await.unwrap();
        eventually("it is launched", async || (self.world.lock().hosts.len() > before).then_some(())).await;
        id
    }

    fn states(&self) -> Vec<HostState> {
        self.world.lock().hosts.iter().map(|host| host.state).collect()
    }
}

/// A booting host that another process launched for its first slot.
async fn launched_elsewhere(identity: &str) -> Host {
    let rig = Rig::start(world(), MemStore).await;
    rig.launch_with(metadata(identity)).await;
    let tags = rig.stop().await.lock().hosts.remove(0).tags;
    Host::new("elsewhere", HostState::Starting, tags)
}

async fn with_admin_socket(socket: &Path) -> Rig {
    Rig::start_with(world(), MemStore, |options| options.admin_socket = Some(socket.to_owned())).await
}

/// The results of `provider repair --release --all`, with further options.
async fn release(socket: &Path, edit: impl FnOnce(&mut Request)) -> Vec<Result<String, String>> {
    let (mut request, mut results) = (Request::default(), Vec::new());
    request.action = Action::Release;
    edit(&mut request);
    cleanup::run(socket, &request, |report| results.push(report.result)).await.unwrap();
    results
}

#[tokio::test]
async fn a_booting_host_with_a_used_machine_id_is_terminated_only_if_it_is_for_the_same_cluster() {
    for (identity, expected) in [("theirs", Configuring), ("ours", Draining)] {
        let late = launched_elsewhere(identity).await;
        let rig = Rig::start(world(), MemStore).await;
        assert_eq!(rig.launch_with(metadata("ours")).await, late.tag(tags::MACHINE));
        rig.change(|world| world.hosts.push(late)).await;
        let is_late = |host: &bigfleet_provider_kit::pb::HostRef| host.r#ref == "elsewhere";
        let mut machines = rig.handle.provider().machines().into_iter();
        let adopted = machines.find(|it| it.host.as_ref().is_some_and(is_late)).unwrap();
        assert_eq!((adopted.state, &adopted.shard_metadata), (number(expected), &metadata(identity)));
    }
}

#[tokio::test]
async fn a_newcomer_leaves_two_launches_of_one_slot_to_their_installation() {
    let mut hosts = vec![launched_elsewhere("theirs").await, launched_elsewhere("theirs").await];
    hosts[1].id = "again".into();
    let rig = Rig::start(world(), MemStore).await;
    rig.change(|world| world.hosts = hosts).await;
    let states =
        rig.handle.provider().machines().into_iter().filter(|it| it.host.is_some()).map(|it| it.state);
    assert_eq!(Vec::from_iter(states), [number(Configuring); 2]);
}

#[tokio::test]
async fn a_refused_host_of_another_installation_stays_and_its_slot_is_freed_after_its_end() {
    let mut host = launched_elsewhere("theirs").await;
    host.state = HostState::Refused;
    let id = host.tag(tags::MACHINE).to_owned();
    let rig = Rig::start_with(world(), MemStore, |it| it.timeouts.drain = Duration::from_millis(20)).await;
    rig.change(|world| world.hosts.push(host)).await;
    assert!(!settled(&rig.client, &id, Failed).await.refused);
    assert_eq!(rig.states(), [HostState::Refused]);
    rig.world.lock().hosts.clear();
    eventually("the slot is free", async || {
        rig.change(|_| ()).await;
        (rig.get(&id).await.state == number(Speculative)).then_some(())
    })
    .await;
}

#[tokio::test]
async fn an_adopted_drain_only_waits_for_the_host_of_another_installation() {
    let mut host = launched_elsewhere("theirs").await;
    host.state = HostState::Terminating;
    let rig = Rig::start(world(), MemStore).await;
    rig.change(|world| world.hosts.push(host)).await;
    rig.change(|world| (world.hosts[0].state, world.listings) = (HostState::Ready, 0)).await;
    eventually("the Drain has looked again", async || (rig.world.lock().listings > 4).then_some(())).await;
    assert_eq!(rig.states(), [HostState::Ready]);
}

#[tokio::test]
async fn the_cluster_identity_survives_a_record_that_is_too_long_or_damaged() {
    let rig = Rig::start(world(), MemStore).await;
    let mut long = metadata("ours");
    long.insert("padding".into(), "x".repeat(5000));
    let ids = [rig.launch_with(long).await, rig.launch_with(metadata("ours")).await];
    let world = rig.stop().await;
    world.lock().hosts[1].tags.insert("bigfleet-record-0".into(), "damaged".into());
    let rig = Rig::start(world, MemStore).await;
    for id in ids {
        assert_eq!(rig.get(&id).await.shard_metadata, metadata("ours"));
    }
}

#[tokio::test]
async fn repair_terminates_an_adopted_host_only_if_it_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("admin");
    let mut host = launched_elsewhere("theirs").await;
    host.state = HostState::Failed;
    let id = host.tag(tags::MACHINE).to_owned();
    let rig = with_admin_socket(&socket).await;
    rig.change(|world| world.hosts.push(host)).await;
    settled(&rig.client, &id, Failed).await;
    let refusal = release(&socket, |it| it.skip_drain = true).await.remove(0).unwrap_err();
    assert!(refusal.contains("another installation"), "{refusal}");
    assert_eq!(rig.states(), [HostState::Failed]);
    let named = release(&socket, |it| it.machines = [id.clone()].into());
    assert!(tokio::join!(named, rig.end_host(&id, Failed)).0[0].is_ok());
}

#[tokio::test]
async fn repair_terminates_a_host_that_may_have_pods_only_with_skip_drain() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("admin");
    let rig = with_admin_socket(&socket).await;
    let id = rig.running().await;
    rig.handle.provider().fail(&id, "timeout").await.unwrap();
    for unlisted in [vec![Unlisted::node_class("web", "down")], Vec::new()] {
        let empty_listings = if unlisted.is_empty() { 0 } else { usize::MAX };
        rig.change(|world| (world.empty_listings, world.unlisted) = (empty_listings, unlisted)).await;
        let refusal = release(&socket, |_| ()).await.remove(0).unwrap_err();
        assert!(refusal.contains("--skip-drain"), "{refusal}");
    }
    assert_eq!(rig.states(), [HostState::Ready]);
    let forced = release(&socket, |it| it.skip_drain = true);
    assert!(tokio::join!(forced, rig.end_host(&id, Failed)).0[0].is_ok());
}

#[tokio::test]
async fn repair_lists_again_and_leaves_a_host_that_has_returned() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("admin");
    let rig = with_admin_socket(&socket).await;
    let id = rig.running().await;
    rig.change(|world| world.empty_listings = usize::MAX).await;
    settled(&rig.client, &id, Failed).await;
    rig.world.lock().empty_listings = 0;
    assert_eq!(release(&socket, |_| ()).await, []);
    assert_eq!((rig.get(&id).await.state, rig.states()), (number(Configured), vec![HostState::Ready]));
}

#[tokio::test]
async fn a_renamed_provider_starts_only_if_it_sees_the_hosts_of_its_store() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::start(world(), FileStore::open(folder.path()).unwrap()).await;
    let id = rig.running().await;
    let world = rig.stop().await;
    let start_renamed = async || {
        let listener = bigfleet_net::listen::bind("127.0.0.1:0").await.unwrap();
        let (platform, store) = (Manual(Arc::clone(&world)), FileStore::open(folder.path()).unwrap());
        Provider::start_single_use(listener, Arc::new(platform), "new", Options::default(), Box::new(store))
            .await
    };
    let refusal = start_renamed().await.unwrap_err().to_string();
    assert!(refusal.contains("--provider=ours"), "{refusal}");
    world.lock().hosts[0].tags.insert(tags::PROVIDER.into(), "new".into());
    let machine = start_renamed().await.unwrap().provider().machine(&id).unwrap();
    assert_eq!((machine.state, &*machine.host.as_ref().unwrap().provider), (number(Configured), "new"));
}
