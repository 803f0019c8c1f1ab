//! Single-use machines, on a platform whose hosts change only when a test says so.

mod listings;
mod notices;
mod ownership;

use std::sync::Arc;
use std::time::Duration;

use bigfleet_provider_kit::backend::Error;
use bigfleet_provider_kit::exec::Exec;
use bigfleet_provider_kit::program::Program;
use bigfleet_provider_kit::single_use::{
    Catalogue, Events, Host, HostState, Listing, Platform, Tags, Unlisted, tags,
};
use bigfleet_provider_kit::{
    Blob, FileStore, Handle, MemStore, Operation, Options, Provider, Store, Unavailable, async_trait, pb,
};
use bigfleet_types::MachineState::{self, Configured, Configuring, Draining, Failed, Idle, Speculative};
use parking_lot::Mutex;
use serde_json::json;
use tonic::Code;

use crate::fixture::{Client, code, eventually, number, settled};

#[derive(Default)]
struct World {
    catalogue: Catalogue,
    hosts: Vec<Host>,
    launch_error: Option<Error>,
    list_error: Option<Error>,
    /// How many of the next listings lack every host.
    empty_listings: usize,
    unlisted: Vec<Unlisted>,
    /// How many of the next terminations fail.
    throttled: usize,
    lag: Duration,
    launches: usize,
    listings: usize,
    events: Option<Events>,
}

struct Manual(Arc<Mutex<World>>);

#[async_trait]
impl Platform for Manual {
    async fn catalogue(&self) -> Result<Catalogue, Error> {
        Ok(self.0.lock().catalogue.clone())
    }

    async fn hosts(&self) -> Result<Vec<Host>, Error> {
        let mut world = self.0.lock();
        world.listings += 1;
        if world.empty_listings > 0 {
            world.empty_listings -= 1;
            return Ok(Vec::new());
        }
        world.list_error.clone().map_or(Ok(world.hosts.clone()), Err)
    }

    async fn listing(&self) -> Result<Listing, Error> {
        Ok(Listing::new(self.hosts().await?, self.0.lock().unlisted.clone()))
    }

    async fn launch(&self, operation: Operation<'_>, tags: &Tags, _blob: &Blob) -> Result<(), Error> {
        let mut world = self.0.lock();
        world.launches += 1;
        if !world.launch_error.as_ref().is_some_and(Error::is_untouched) {
            world.hosts.push(Host::new(format!("i-{}", operation.id), HostState::Starting, tags.clone()));
        }
        world.launch_error.clone().map_or(Ok(()), Err)
    }

    async fn terminate(&self, host: &Host, _grace: Duration) -> Result<(), Error> {
        let mut world = self.0.lock();
        if world.throttled > 0 {
            world.throttled -= 1;
            return Err(Error::new("throttled"));
        }
        world.hosts.iter_mut().filter(|it| it.id == host.id).for_each(|it| it.state = HostState::Terminating);
        Ok(())
    }

    async fn watch(&self, events: Events) {
        self.0.lock().events = Some(events);
    }

    fn listing_lag(&self) -> Duration {
        self.0.lock().lag
    }

    fn poll_interval(&self) -> Duration {
        Duration::from_millis(10)
    }
}

struct Rig {
    world: Arc<Mutex<World>>,
    handle: Handle,
    client: Client,
}

fn world() -> Arc<Mutex<World>> {
    let offerings = ["small", "large"].map(|name| json!({"instance_type": name, "capacity_type": "on-demand", "price_per_hour": 1, "resources": {"cpu": "2"}}));
    let taints = [json!({"key": "gpu", "effect": "NoSchedule"})];
    let class = json!({"name": "web", "max_machines": 500, "revision": "1", "taints": taints, "offerings": offerings});
    let catalogue = serde_json::from_value(json!({"node_classes": [class]})).unwrap();
    Arc::new(Mutex::new(World { catalogue, ..World::default() }))
}

async fn serve(platform: impl Platform, name: &str, options: Options, store: impl Store) -> (Handle, Client) {
    let options = Options { reconcile_interval: None, ..options };
    let listener = bigfleet_net::listen::bind("127.0.0.1:0").await.unwrap();
    let handle = Provider::start_single_use(listener, Arc::new(platform), name, options, Box::new(store))
        .await
        .unwrap();
    let client = Client::connect(&handle.dial_addr().to_string(), "s", 1);
    (handle, client)
}

impl Rig {
    async fn start(world: Arc<Mutex<World>>, store: impl Store) -> Self {
        Self::start_with(world, store, |_| ()).await
    }

    async fn start_with(
        world: Arc<Mutex<World>>,
        store: impl Store,
        edit: impl FnOnce(&mut Options),
    ) -> Self {
        let mut options = Options::default();
        edit(&mut options);
        let (handle, client) = serve(Manual(Arc::clone(&world)), "ours", options, store).await;
        Self { world, handle, client }
    }

    async fn stop(self) -> Arc<Mutex<World>> {
        self.handle.shutdown().await.unwrap();
        self.world
    }

    fn free(&self, instance_type: &str) -> Vec<String> {
        let all = self.handle.provider().machines().into_iter();
        all.filter(|it| it.state == number(Speculative) && it.instance_type == instance_type)
            .map(|it| it.id.clone())
            .collect()
    }

    async fn reserve(&self) -> String {
        let id = self.free("small").remove(0);
        self.client.create(&id).await.unwrap();
        id
    }

    /// Returns a Configuring machine that has its real host.
    async fn launch(&self) -> String {
        let id = self.reserve().await;
        self.client.configure(&id, "prod").await.unwrap();
        eventually("the host is stored", async || {
            (self.get(&id).await.host?.r#ref == format!("i-{id}")).then_some(())
        })
        .await;
        id
    }

    async fn running(&self) -> String {
        let id = self.launch().await;
        self.world.lock().hosts.last_mut().unwrap().state = HostState::Ready;
        settled(&self.client, &id, Configured).await;
        id
    }

    async fn get(&self, id: &str) -> pb::Machine {
        self.client.get(id).await.unwrap()
    }

    async fn change(&self, change: impl FnOnce(&mut World)) {
        change(&mut self.world.lock());
        self.handle.provider().reconcile().await.unwrap();
    }

    /// Requires the machine to stay in `state` while its host terminates, and then ends the host.
    async fn end_host(&self, id: &str, state: MachineState) {
        let ends = |host: &Host| host.state == HostState::Terminating;
        eventually("a host terminates", async || self.world.lock().hosts.iter().any(ends).then_some(()))
            .await;
        self.change(|_| ()).await;
        assert_eq!(self.get(id).await.state, number(state));
        self.world.lock().hosts.retain(|host| !ends(host));
    }

    async fn reasons(&self) -> Vec<String> {
        self.client.list_since(b"", 1).await.unavailable.into_iter().map(|entry| entry.reason).collect()
    }
}

#[tokio::test]
async fn a_host_exists_only_from_configure_to_drain() {
    let rig = Rig::start(world(), MemStore).await;
    let reserved = rig.reserve().await;
    rig.change(|world| assert_eq!(world.launches, 0)).await;
    assert_eq!(rig.get(&reserved).await.state, number(Idle));
    let id = rig.running().await;
    rig.client.drain(&id, 0).await.unwrap();
    rig.end_host(&id, Draining).await;
    assert_eq!(settled(&rig.client, &id, Idle).await.host.unwrap().r#ref, format!("reserved:{id}"));
}

#[tokio::test]
async fn a_refusal_withholds_its_slots_until_the_node_class_changes() {
    let rig = Rig::start(world(), MemStore).await;
    let ids = [rig.reserve().await, rig.reserve().await];
    let entry = Unavailable::offering(&rig.get(&ids[0]).await, "sold out");
    rig.world.lock().launch_error = Some(Error::refused(entry));
    for id in &ids {
        rig.client.configure(id, "prod").await.unwrap();
        let failed = settled(&rig.client, id, Failed).await;
        assert_eq!((failed.refused, failed.host, &*failed.last_error), (true, None, "sold out"));
        rig.client.release(id).await.unwrap();
        assert!(!settled(&rig.client, id, Speculative).await.refused);
    }
    assert_eq!(rig.world.lock().launches, 1);
    assert_eq!(rig.reasons().await, ["sold out"]);
    assert_eq!(code(rig.client.create(&ids[0]).await), Code::ResourceExhausted);
    rig.client.create(&rig.free("large")[0]).await.unwrap();
    rig.change(|world| world.catalogue.node_classes[0].revision = "2".into()).await;
    rig.client.create(&ids[0]).await.unwrap();
}

#[tokio::test]
async fn a_host_that_never_starts_is_terminated_before_it_counts_as_refused() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.launch().await;
    rig.change(|world| {
        (world.hosts[0].state, world.hosts[0].reason) = (HostState::Refused, "no quota".into())
    })
    .await;
    rig.end_host(&id, Configuring).await;
    assert!(settled(&rig.client, &id, Failed).await.refused);
    assert_eq!(rig.reasons().await, [format!("host i-{id} did not start: no quota")]);
}

#[tokio::test]
async fn a_refused_host_may_withhold_more_than_its_offering() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.launch().await;
    let scope = Some(Unavailable::node_class("web", ""));
    rig.change(|world| (world.hosts[0].state, world.hosts[0].refusal) = (HostState::Refused, scope)).await;
    rig.end_host(&id, Configuring).await;
    settled(&rig.client, &id, Failed).await;
    assert_eq!(code(rig.client.create(&rig.free("large")[0]).await), Code::ResourceExhausted);
}

#[tokio::test]
async fn a_machine_has_the_offering_that_the_platform_chose_until_its_release() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.launch().await;
    rig.change(|world| {
        let mut class = world.catalogue.node_classes[0].clone();
        class.offerings.remove(0);
        let host = &mut world.hosts[0];
        (host.tags, host.state) = (tags::with_offering(&host.tags, &class).unwrap(), HostState::Ready);
    })
    .await;
    assert_eq!(settled(&rig.client, &id, Configured).await.instance_type, "large");
    rig.change(|_| ()).await;
    assert!(rig.free("small").len() >= 5 && !rig.free("small").contains(&id));
    rig.client.drain(&id, 0).await.unwrap();
    rig.end_host(&id, Draining).await;
    settled(&rig.client, &id, Idle).await;
    rig.change(|_| ()).await;
    assert_eq!(rig.get(&id).await.instance_type, "small");
}

#[tokio::test]
async fn a_launch_that_times_out_keeps_its_host_until_the_release() {
    let rig =
        Rig::start_with(world(), MemStore, |it| it.timeouts.configure = Duration::from_millis(200)).await;
    let id = rig.launch().await;
    let failed = settled(&rig.client, &id, Failed).await;
    assert_eq!((failed.refused, &*failed.cluster), (false, "prod"));
    assert_eq!(rig.world.lock().hosts[0].state, HostState::Starting);
    rig.change(|world| world.hosts[0].state = HostState::Ready).await;
    rig.client.release(&id).await.unwrap();
    rig.end_host(&id, Failed).await;
    settled(&rig.client, &id, Speculative).await;
}

#[tokio::test]
async fn a_lost_response_and_a_lagging_list_fail_no_machine() {
    let rig = Rig::start(world(), MemStore).await;
    rig.change(|world| {
        (world.lag, world.launch_error) = (Duration::from_secs(3600), Some(Error::new("reset")))
    })
    .await;
    let id = rig.running().await;
    rig.change(|world| world.hosts.clear()).await;
    assert_eq!(rig.get(&id).await.state, number(Configured));
    rig.change(|world| world.lag = Duration::ZERO).await;
    assert!(rig.get(&id).await.last_error.starts_with("host gone"));
}

#[tokio::test]
async fn a_restart_without_a_store_rebuilds_only_its_own_machines() {
    let rig = Rig::start(world(), MemStore).await;
    let (running, leaving, booting) = (rig.running().await, rig.running().await, rig.launch().await);
    let before = (rig.get(&running).await, rig.free("small"));
    let world = rig.stop().await;
    world.lock().hosts[1].state = HostState::Terminating;
    let (other, _) = serve(Manual(Arc::clone(&world)), "theirs", Options::default(), MemStore).await;
    assert!(other.provider().machines().iter().all(|it| it.host.is_none()));

    let rig = Rig::start(world, MemStore).await;
    assert_eq!((rig.get(&running).await, rig.free("small")), before);
    rig.end_host(&leaving, Draining).await;
    settled(&rig.client, &leaving, Idle).await;
    rig.world.lock().hosts[1].state = HostState::Ready;
    settled(&rig.client, &booting, Configured).await;
    rig.running().await;
    let world = rig.world.lock();
    assert_eq!(world.launches, 4);
    assert_ne!(world.hosts[0].tag(tags::OPERATION), world.hosts[2].tag(tags::OPERATION));
}

#[tokio::test]
async fn an_unready_host_that_may_have_pods_is_not_adopted_as_a_launch() {
    let rig = Rig::start(world(), MemStore).await;
    let ids = [rig.launch().await, rig.launch().await, rig.launch().await];
    let world = rig.stop().await;
    world.lock().hosts[0].has_node = true;
    *world.lock().hosts[1].tags.get_mut("bigfleet-launched").unwrap() = "1".into();
    let rig = Rig::start(world, MemStore).await;
    for (id, state) in ids.iter().zip([Configured, Configured, Configuring]) {
        assert_eq!(rig.get(id).await.state, number(state), "{id}");
    }
}

#[tokio::test]
async fn an_acknowledged_drain_survives_a_restart_without_a_store() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.running().await;
    rig.world.lock().throttled = 3;
    rig.client.drain(&id, 0).await.unwrap();
    let rig = Rig::start(rig.stop().await, MemStore).await;
    assert_eq!(rig.get(&id).await.state, number(Draining));
}

#[tokio::test]
async fn an_interrupted_launch_without_a_host_is_refused_and_a_late_host_is_adopted() {
    let folder = tempfile::tempdir().unwrap();
    let rig = Rig::start(world(), FileStore::open(folder.path()).unwrap()).await;
    let id = rig.reserve().await;
    rig.world.lock().list_error = Some(Error::new("access denied"));
    rig.client.configure(&id, "prod").await.unwrap();
    assert!(
        eventually("all is unavailable", async || rig.reasons().await.pop()).await.ends_with("access denied")
    );
    let world = rig.stop().await;
    let mut host = world.lock().hosts.remove(0);
    world.lock().list_error = None;

    let rig = Rig::start(world, FileStore::open(folder.path()).unwrap()).await;
    assert!(settled(&rig.client, &id, Failed).await.refused);
    host.state = HostState::Ready;
    host.tags.insert("bigfleet-record-0".into(), "damaged".into());
    rig.change(|world| world.hosts.push(host)).await;
    let adopted = rig.handle.provider().machines().into_iter().find(|it| it.host.is_some()).unwrap();
    assert_eq!((adopted.state, &*adopted.cluster), (number(Configured), "prod"));
}

#[tokio::test]
async fn a_late_host_whose_slot_was_launched_again_is_terminated_before_it_joins() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.launch().await;
    let world = rig.stop().await;
    let late = Host::new("late", HostState::Starting, world.lock().hosts.remove(0).tags);
    let rig = Rig::start(world, MemStore).await;
    assert_eq!(rig.running().await, id);
    rig.change(|world| world.hosts.push(late)).await;
    rig.end_host(&id, Configured).await;
    assert_eq!(rig.world.lock().hosts[0].state, HostState::Ready);
}

#[tokio::test]
async fn pushed_events_need_no_listing_and_end_with_the_host() {
    let rig = Rig::start(world(), MemStore).await;
    let (first, second) = (rig.running().await, rig.running().await);
    rig.world.lock().list_error = Some(Error::new("throttled"));
    let events = rig.world.lock().events.clone().unwrap();
    events.interrupted(&format!("i-{first}"));
    events.lost(&format!("i-{second}"), "retired");
    assert_eq!(settled(&rig.client, &second, Failed).await.last_error, "host gone: retired");
    rig.change(|world| world.list_error = None).await;
    assert_eq!(rig.get(&first).await.interruption_probability, 0.99);
    rig.client.drain(&first, 0).await.unwrap();
    rig.end_host(&first, Draining).await;
    eventually("the notice ends", async || {
        (rig.get(&first).await.interruption_probability == 0.0).then_some(())
    })
    .await;
}

#[tokio::test]
async fn the_window_doubles_and_one_listing_serves_all_launches() {
    let rig = Rig::start(world(), MemStore).await;
    rig.world.lock().lag = Duration::from_secs(3600);
    let mut all = Vec::new();
    for size in [5, 10, 20, 40, 80] {
        let free = rig.free("small");
        assert_eq!((free.len(), rig.free("large").len()), (size, 5));
        for id in free {
            rig.client.create(&id).await.unwrap();
            rig.client.configure(&id, "prod").await.unwrap();
            all.push(id);
        }
    }
    eventually("all boot at once", async || (rig.world.lock().hosts.len() == 155).then_some(())).await;
    rig.change(|world| {
        world.listings = 0;
        world.hosts.iter_mut().for_each(|host| host.state = HostState::Ready);
    })
    .await;
    for id in &all {
        settled(&rig.client, id, Configured).await;
    }
    assert!(rig.world.lock().listings <= 4);
}

#[tokio::test]
async fn concurrent_creates_stop_at_the_maximum_of_the_node_class() {
    let rig = Rig::start(world(), MemStore).await;
    rig.change(|world| world.catalogue.node_classes[0].max_machines = 3).await;
    let ids = [rig.free("small"), rig.free("large")].concat();
    let answers = futures::future::join_all(ids.iter().map(|id| rig.client.create(id))).await;
    let created = Vec::from_iter(answers.into_iter().filter_map(|ack| ack.ok()?.machine));
    assert_eq!(created.len(), 3);
    assert!(rig.reasons().await[0].contains("maximum of 3"));
    rig.client.delete(&created[0].id).await.unwrap();
    assert!(rig.reasons().await.is_empty());
}

#[tokio::test]
async fn a_changed_catalogue_updates_slots_and_outdates_hosts() {
    let rig = Rig::start(world(), MemStore).await;
    let id = rig.running().await;
    for (price, published) in [(1.015, 1.0), (1.03, 1.03)] {
        rig.change(|world| world.catalogue.node_classes[0].offerings[0].price_per_hour = price).await;
        assert_eq!(rig.get(&id).await.price_per_hour, published);
    }
    rig.change(|world| {
        let class = &mut world.catalogue.node_classes[0];
        (class.revision, class.max_instance_types, class.taints[0].key) = ("2".into(), Some(1), "new".into());
    })
    .await;
    let (old, slot) = (rig.get(&id).await, rig.get(&rig.free("small")[0]).await);
    assert_eq!(
        [(old.outdated, &*old.taints[0].key), (slot.outdated, &*slot.taints[0].key)],
        [(true, "gpu"), (false, "new")]
    );
    assert!(rig.free("large").is_empty());
    rig.change(|world| world.catalogue.node_classes[0].taints[0].effect = "Never".into()).await;
    assert!(rig.client.create(&slot.id).await.unwrap_err().message().contains("new=:Never"));
    rig.change(|world| world.catalogue.node_classes.clear()).await;
    assert_eq!(rig.handle.provider().machines(), [Arc::new(old)]);
}

#[tokio::test]
async fn the_example_script_launches_interrupts_terminates_and_refuses() {
    let folder = tempfile::tempdir().unwrap();
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../examples/providers/single_use.py");
    let program =
        Program::of(["python3", script, folder.path().to_str().unwrap()].map(str::to_owned)).unwrap();
    let (handle, client) =
        serve(Exec::new(program, None, 0, false), "exec", Options::default(), MemStore).await;
    let id = handle.provider().machines()[0].id.clone();
    client.create(&id).await.unwrap();
    let launch = client.configure(&id, "prod").await.unwrap().operation_id;
    assert_eq!(settled(&client, &id, Configured).await.host.unwrap().r#ref, launch);
    std::fs::write(folder.path().join(format!("{launch}.interrupted")), "").unwrap();
    eventually("the interruption is pushed", async || {
        (client.get(&id).await.ok()?.interruption_probability == 0.99).then_some(())
    })
    .await;
    client.drain(&id, 0).await.unwrap();
    settled(&client, &id, Idle).await;
    std::fs::write(folder.path().join("sold-out"), "").unwrap();
    client.configure(&id, "prod").await.unwrap();
    assert!(settled(&client, &id, Failed).await.refused);
    assert_eq!(client.list_since(b"", 1).await.unavailable[0].instance_types, ["small"]);
}
