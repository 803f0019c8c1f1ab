//! Hosts that the provider did not launch, and those that their platform disowns or ends by itself.

use std::time::{SystemTime, UNIX_EPOCH};

use bigfleet_provider_kit::MemStore;
use bigfleet_provider_kit::pb::HostNotice;
use bigfleet_provider_kit::single_use::{Host, HostState, tags};
use bigfleet_types::MachineState::{Configured, Draining};
use tonic::Code;

use super::{Rig, world};
use crate::fixture::{code, eventually, number, settled};

const HOUR: u64 = 3600;

fn now() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs()
}

impl Rig {
    /// Lists a host that something else launched for `prod` this many seconds ago, and returns its machine.
    async fn adopt(&self, age: u64) -> String {
        self.change(|world| {
            let mut class = world.catalogue.node_classes[0].clone();
            class.offerings.truncate(1);
            class.only_cluster = "prod".to_owned();
            let tags = tags::of_existing("ours", &class, "theirs", now() - age).unwrap();
            world.hosts.push(Host::new("theirs", HostState::Ready, tags));
        })
        .await;
        let bound = || self.handle.provider().machines().into_iter().find(|it| it.cluster == "prod");
        eventually("it is adopted", async || bound().map(|it| it.id.clone())).await
    }

    async fn notice_after(&self, id: &str, change: impl FnOnce(&mut Host)) -> HostNotice {
        self.change(|world| change(&mut world.hosts[0])).await;
        self.get(id).await.host_notice()
    }
}

#[tokio::test]
async fn an_existing_host_is_adopted_under_the_same_id_after_a_restart_and_can_be_drained() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.adopt(HOUR).await;
    let rig = Rig::start(rig.stop().await, MemStore).await;
    assert_eq!(settled(&rig.client, &id, Configured).await.host.unwrap().r#ref, "theirs");
    rig.client.drain(&id, 0).await.unwrap();
    rig.end_host(&id, Draining).await;
    assert_eq!(rig.world.lock().launches, 0);
}

#[tokio::test]
async fn a_disowned_host_cannot_be_drained_until_it_is_taken_back() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.running().await;
    assert_eq!(rig.notice_after(&id, |host| host.state = HostState::Disowned).await, HostNotice::Disowned);
    assert_ne!(code(rig.client.drain(&id, 0).await), Code::Ok);
    assert_eq!(rig.world.lock().hosts[0].state, HostState::Disowned);
    assert_eq!(rig.notice_after(&id, |host| host.state = HostState::Ready).await, HostNotice::Unspecified);
    rig.client.drain(&id, 0).await.unwrap();
    rig.end_host(&id, Draining).await;
}

#[tokio::test]
async fn a_drain_ends_without_a_termination_when_its_host_is_disowned() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.running().await;
    rig.world.lock().throttled = usize::MAX;
    rig.client.drain(&id, 0).await.unwrap();
    rig.change(|world| (world.hosts[0].state, world.throttled) = (HostState::Disowned, 0)).await;
    assert_eq!(settled(&rig.client, &id, Configured).await.host_notice(), HostNotice::Disowned);
    assert_eq!(rig.world.lock().hosts[0].state, HostState::Disowned);
}

#[tokio::test]
async fn a_host_expires_in_the_last_tenth_of_its_life_and_stays_configured_while_it_leaves() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.adopt(90 * HOUR).await;
    for (hours, expected) in [(11, HostNotice::Unspecified), (9, HostNotice::Expiring)] {
        assert_eq!(rig.notice_after(&id, |host| host.deadline = Some(now() + hours * HOUR)).await, expected);
    }
    assert_eq!(rig.notice_after(&id, |host| host.state = HostState::Leaving).await, HostNotice::Leaving);
    assert_eq!(rig.get(&id).await.state, number(Configured));
}

#[tokio::test]
async fn a_platforms_verdict_on_drift_overrides_the_revision() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.running().await;
    for (revision, verdict) in [("1", true), ("2", false)] {
        rig.change(|world| {
            world.catalogue.node_classes[0].revision = revision.to_owned();
            world.hosts[0].outdated = Some(verdict);
        })
        .await;
        assert_eq!(rig.get(&id).await.outdated, verdict);
    }
}

#[tokio::test]
async fn an_offering_can_have_fewer_free_slots_than_its_node_class() {
    let world = world();
    world.lock().catalogue.node_classes[0].offerings[1].free_slots = Some(1);
    let rig = Rig::start(world, MemStore).await;
    assert!(rig.free("small").len() > 1);
    assert_eq!(rig.free("large").len(), 1);
}

#[test]
fn a_compacted_node_class_has_the_same_slots() {
    let mut class = world().lock().catalogue.node_classes.remove(0);
    let slots = class.slots().unwrap();
    class.compact();
    assert_eq!((class.slots().unwrap(), class.offerings.len()), (slots, 0));
}

#[test]
fn a_node_class_that_shares_memory_keeps_its_own_slots() {
    let mut earlier = world().lock().catalogue.node_classes.remove(0);
    let mut class = earlier.clone();
    class.offerings[0].price_per_hour = 2.0;
    let slots = class.slots().unwrap();
    earlier.compact();
    class.compact();
    class.share_memory_with(&earlier);
    assert_eq!(class.slots().unwrap(), slots);
}
