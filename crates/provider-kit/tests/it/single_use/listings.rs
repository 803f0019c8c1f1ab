//! Listings that omit hosts, are wrong about them, or cover only a part of the platform.

use std::time::Duration;

use bigfleet_provider_kit::exec::Exec;
use bigfleet_provider_kit::program::Program;
use bigfleet_provider_kit::single_use::{HostState, Platform as _, Unlisted};
use bigfleet_provider_kit::{FileStore, MemStore};
use bigfleet_types::MachineState::{Configured, Draining, Failed, Idle};
use tonic::Code;

use super::{Rig, World, world};
use crate::fixture::{code, eventually, number, settled};

const HOUR: Duration = Duration::from_secs(3600);

/// Puts the small machines into zone `a`, and the large ones into `b`.
fn two_zones(world: &mut World) {
    let offerings = &mut world.catalogue.node_classes[0].offerings;
    (offerings[0].zone, offerings[1].zone) = ("a".into(), "b".into());
}

impl Rig {
    async fn reconcile_often(&self) {
        for _ in 0..5 {
            self.change(|_| ()).await;
        }
    }
}

#[tokio::test]
async fn one_listing_that_lacks_a_host_does_not_fail_its_machine() {
    let rig = Rig::start(world(), MemStore).await;
    let (_, revision) = (rig.running().await, rig.handle.provider().revision());
    rig.change(|world| world.empty_listings = 1).await;
    rig.reconcile_often().await;
    assert_eq!(rig.handle.provider().revision(), revision);
}

#[tokio::test]
async fn a_machine_whose_host_was_confirmed_gone_is_taken_back_even_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let mut rig = Rig::start(world(), FileStore::open(folder.path()).unwrap()).await;
    let id = rig.running().await;
    let before = rig.get(&id).await;
    for restarts in [false, true] {
        rig.change(|world| world.empty_listings = usize::MAX).await;
        settled(&rig.client, &id, Failed).await;
        if restarts {
            rig = Rig::start(rig.stop().await, FileStore::open(folder.path()).unwrap()).await;
        }
        rig.change(|world| world.empty_listings = 0).await;
        assert_eq!(rig.get(&id).await, before);
    }
}

#[tokio::test]
async fn a_host_that_was_listed_as_ended_or_failed_is_taken_back_when_it_is_ready() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.running().await;
    for state in [HostState::Terminated, HostState::Failed] {
        rig.change(|world| world.hosts[0].state = state).await;
        rig.change(|world| world.hosts[0].state = HostState::Starting).await;
        assert_eq!(rig.get(&id).await.state, number(Failed));
        rig.change(|world| world.hosts[0].state = HostState::Ready).await;
        assert_eq!(rig.get(&id).await.state, number(Configured));
    }
}

#[tokio::test]
async fn a_machine_is_not_taken_back_once_its_release_has_begun() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.running().await;
    rig.change(|world| (world.hosts[0].state, world.throttled) = (HostState::Failed, usize::MAX)).await;
    rig.client.release(&id).await.unwrap();
    eventually("it is tried", async || (rig.world.lock().throttled < usize::MAX).then_some(())).await;
    rig.change(|world| world.hosts[0].state = HostState::Ready).await;
    assert_eq!(rig.get(&id).await.state, number(Failed));
}

#[tokio::test]
async fn a_drain_terminates_a_host_that_listings_omit() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.running().await;
    rig.change(|world| (world.lag, world.empty_listings) = (HOUR, usize::MAX)).await;
    rig.client.drain(&id, 0).await.unwrap();
    let terminates = async || (rig.world.lock().hosts[0].state == HostState::Terminating).then_some(());
    eventually("the host terminates", terminates).await;
}

#[tokio::test]
async fn an_unlisted_zone_loses_only_its_free_slots_even_across_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::start(world(), FileStore::open(folder.path()).unwrap()).await;
    rig.change(two_zones).await;
    let id = rig.running().await;
    let hosts = rig.world.lock().hosts.clone();
    rig.change(|world| {
        (world.hosts, world.unlisted) = (Vec::new(), vec![Unlisted::zone("a", "zone a is down")])
    })
    .await;
    let rig = Rig::start(rig.stop().await, FileStore::open(folder.path()).unwrap()).await;
    rig.reconcile_often().await;
    assert_eq!(rig.get(&id).await.state, number(Configured));
    assert_eq!(rig.reasons().await, ["zone a is down"]);
    assert_eq!(code(rig.client.create(&rig.free("small")[0]).await), Code::ResourceExhausted);

    let other = rig.free("large").remove(0);
    rig.client.create(&other).await.unwrap();
    rig.client.configure(&other, "prod").await.unwrap();
    eventually("it boots", async || rig.world.lock().hosts.first_mut().map(|it| it.state = HostState::Ready))
        .await;
    settled(&rig.client, &other, Configured).await;

    rig.change(|world| {
        world.hosts.extend(hosts);
        world.unlisted.clear();
    })
    .await;
    assert!(rig.reasons().await.is_empty());
    rig.reserve().await;
}

#[tokio::test]
async fn a_drain_in_an_unlisted_node_class_ends_only_when_it_is_listed_again() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.running().await;
    rig.change(|world| {
        world.hosts.clear();
        world.unlisted = vec![Unlisted::node_class("web", "down")];
    })
    .await;
    rig.client.drain(&id, 0).await.unwrap();
    rig.reconcile_often().await;
    assert_eq!(rig.get(&id).await.state, number(Draining));
    rig.change(|world| world.unlisted.clear()).await;
    settled(&rig.client, &id, Idle).await;
}

#[tokio::test]
async fn a_launch_that_times_out_while_it_is_unlisted_is_taken_back() {
    let rig =
        Rig::start_with(world(), MemStore, |it| it.timeouts.configure = Duration::from_millis(200)).await;
    let id = rig.reserve().await;
    rig.world.lock().empty_listings = usize::MAX;
    rig.world.lock().unlisted = vec![Unlisted::node_class("web", "the API is down")];
    rig.client.configure(&id, "prod").await.unwrap();
    assert!(!settled(&rig.client, &id, Failed).await.refused);
    rig.change(|world| {
        (world.empty_listings, world.hosts[0].state) = (0, HostState::Ready);
        world.unlisted.clear();
    })
    .await;
    let machine = rig.get(&id).await;
    assert_eq!((machine.state, machine.host.unwrap().r#ref), (number(Configured), format!("i-{id}")));
}

#[tokio::test]
async fn an_unreachable_cluster_keeps_its_machines_and_slots_without_its_catalogue() {
    let world = world();
    {
        let classes = &mut world.lock().catalogue.node_classes;
        classes.push(classes[0].clone());
        for (class, cluster) in classes.iter_mut().zip(["prod", "test"]) {
            (class.name, class.only_cluster) = (format!("{cluster}.web"), cluster.to_owned());
        }
    }
    let rig = Rig::start(world, MemStore).await;
    let id = rig.running().await;
    let free = rig.free("small");
    rig.change(|world| {
        world.catalogue.node_classes.remove(0);
        (world.empty_listings, world.unlisted) = (usize::MAX, vec![Unlisted::cluster("prod", "no route")]);
    })
    .await;
    rig.reconcile_often().await;
    assert_eq!((rig.get(&id).await.state, rig.free("small")), (number(Configured), free.clone()));
    let withheld = rig.client.list_since(b"", 1).await.unavailable;
    assert_eq!(Vec::from_iter(withheld.iter().map(|it| &it.node_class)), ["prod.web"]);
    assert!(rig.client.create(&free[0]).await.unwrap_err().message().contains("no route"));

    // Without a store, not even the names of its node classes are known.
    let rig = Rig::start(rig.stop().await, MemStore).await;
    assert_eq!(rig.reasons().await, ["no route"]);
    assert!(rig.reserve().await.starts_with("test.web"));
    rig.change(|world| (world.empty_listings, world.unlisted) = (0, Vec::new())).await;
    assert_eq!(rig.get(&id).await.state, number(Configured));
}

#[tokio::test]
async fn a_script_can_report_what_it_cannot_list() {
    let script = r#"cat >/dev/null; echo '{"hosts": [], "unlisted": [{"zone": "a", "reason": "down"}]}'"#;
    let exec = Exec::new(Program::of(["sh", "-c", script].map(str::to_owned)).unwrap(), None, 0, false);
    assert_eq!(exec.listing().await.unwrap().unlisted, [Unlisted::zone("a", "down")]);
    assert_eq!(exec.hosts().await.unwrap_err().to_string(), "down");
}
