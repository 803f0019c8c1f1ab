//! Everything that the demo runs, in one process: a simulated cloud behind the real provider server, a shard, and
//! three simulated clusters with real operators. They talk gRPC over loopback like separate processes.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow};
use bigfleet_net::clock::SystemClock;
use bigfleet_net::listen;
use bigfleet_operator::service as operator;
use bigfleet_proto::v1alpha1::Machine;
use bigfleet_provider_kit::fakecloud::{self, Class, Control, FakeCloud, Latency};
use bigfleet_provider_kit::{FileStore, Host, Instance};
use bigfleet_shard::options::Options as ShardOptions;
use bigfleet_types::{CapacityType, Clock, MachineId, MachineState};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::audit::{Entry, Tail};
use super::cluster::{Cluster, Hosts, Tier};
use super::coordinators::Coordinators;
use super::scrape;
use super::shards::{self, RunningShard};
use crate::ctl::fleet;

/// The clusters, with their tiers and how many levels they want of each at first.
const CLUSTERS: [(&str, &[(Tier, u32)]); 3] = [
    ("cluster-a", &[(Tier::Batch, 6), (Tier::Production, 16)]),
    ("cluster-b", &[(Tier::Batch, 6), (Tier::Production, 0)]),
    ("cluster-c", &[(Tier::Batch, 6), (Tier::Production, 0), (Tier::Critical, 0)]),
];
/// How long one question over the wire may take.
const PATIENCE: Duration = Duration::from_secs(5);

/// How slow the simulated cloud is. Each machine has its own time within a quarter around these.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pace {
    pub(crate) create: Duration,
    pub(crate) join: Duration,
    pub(crate) drain: Duration,
    /// Until a machine that broke has been replaced; exact.
    pub(crate) repair: Duration,
}

/// What a world is made of.
#[derive(Debug, Clone)]
pub(crate) struct Stage {
    /// The cloud's catalogue.
    pub(crate) classes: Vec<Class>,
    pub(crate) pace: Pace,
    pub(crate) provider_listen: listen::Addr,
    /// The shard with all its safety limits; the provider's address and the data directory are filled in.
    pub(crate) shard: ShardOptions,
    /// Adds three coordinators and a second shard, which serves the last cluster.
    pub(crate) has_two_shards: bool,
}

/// Where the parts of a world can be reached. The shard is the first one.
#[derive(Debug, Clone)]
pub(crate) struct Places {
    pub(crate) provider: SocketAddr,
    /// The first shard.
    pub(crate) shard: SocketAddr,
    pub(crate) shards: Vec<SocketAddr>,
    pub(crate) metrics: SocketAddr,
    pub(crate) files: Vec<shards::Files>,
}

/// A running world. Dropping it stops everything without waiting.
pub(crate) struct World {
    clusters: Vec<Cluster>,
    control: Control,
    places: Places,
    /// Told why a part ended unexpectedly.
    failed: watch::Receiver<Option<String>>,
    coordinators: Option<Coordinators>,
    repaired_after: Duration,
    began: Instant,
    stop: CancellationToken,
    _stop_on_drop: tokio_util::sync::DropGuard,
    parts: Mutex<Option<Parts>>,
}

/// What has to be waited for at the end.
struct Parts {
    operators: Vec<operator::Handle>,
    shards: Vec<RunningShard>,
    provider: fakecloud::Handle,
}

impl World {
    /// Starts everything; durable state goes to `data_dir`. Must run on a tokio runtime.
    ///
    /// # Errors
    /// The part that does not start, and why. Nothing is left running.
    pub(crate) async fn start(stage: Stage, data_dir: &Path) -> anyhow::Result<Self> {
        let began = Instant::now();
        let stop = CancellationToken::new();
        let stop_on_drop = stop.clone().drop_guard();
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::start());
        let clusters = CLUSTERS.map(|(name, opening)| Cluster::start(name, opening, clock.clone(), &stop));
        let clusters = clusters.into_iter().collect::<anyhow::Result<Vec<_>>>()?;

        let hosts = Hosts(clusters.iter().map(|c| (c.name().to_owned(), c.memory().clone())).collect());
        let store =
            FileStore::open(data_dir.join("provider")).context("cannot open the simulated cloud's store")?;
        let listener = listen::bind_addr(&stage.provider_listen).await.context("--provider-listen")?;
        let cloud = fakecloud::Options {
            classes: stage.classes,
            latency: latencies(stage.pace),
            ..Default::default()
        };
        let cloud = FakeCloud::new(cloud)?.hook(Arc::new(hosts)).store(store);
        let provider = cloud.start(listener).await.context("cannot start the simulated cloud")?;

        let mut options = stage.shard;
        options.provider_addr = provider.dial_addr().to_string();
        let coordinators = if stage.has_two_shards {
            Some(Box::pin(Coordinators::start(data_dir)).await.context("cannot start the coordinators")?)
        } else {
            None
        };
        let (tell, failed) = watch::channel(None);
        let shards = Box::pin(shards::start(options, data_dir, coordinators.as_ref(), &tell, &stop)).await?;
        let places = Places {
            provider: provider.dial_addr(),
            shard: shards[0].address,
            shards: shards.iter().map(|shard| shard.address).collect(),
            metrics: shards[0].metrics,
            files: shards.iter().map(|shard| shard.files.clone()).collect(),
        };
        let operators = clusters.iter().enumerate().map(|(number, cluster)| {
            let shard = if number + 1 == clusters.len() { shards.len() - 1 } else { 0 };
            cluster.operate(&shards[shard].address.to_string(), clock.clone(), &stop)
        });
        let operators = operators.collect::<anyhow::Result<_>>()?;
        Ok(Self {
            clusters,
            control: provider.control().clone(),
            places,
            failed,
            coordinators,
            repaired_after: stage.pace.repair,
            began,
            stop,
            _stop_on_drop: stop_on_drop,
            parts: Mutex::new(Some(Parts { operators, shards, provider })),
        })
    }

    /// Stops operators, shards, coordinators and provider, in this order, and waits for them.
    ///
    /// # Errors
    /// When a part had failed by itself.
    pub(crate) async fn stop(&self) -> anyhow::Result<()> {
        let parts = self.parts.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(Parts { operators, shards, provider }) = parts else { return Ok(()) };
        self.stop.cancel();
        for operator in operators {
            operator.stop().await;
        }
        let ended = futures::future::join_all(shards.into_iter().map(RunningShard::ended)).await;
        self.coordinators.iter().for_each(Coordinators::kill_all);
        provider.shutdown().await.context("cannot stop the simulated cloud")?;
        ended.into_iter().collect()
    }

    /// Waits until a part ends unexpectedly; gives which and why.
    pub(crate) async fn failed(&self) -> String {
        let mut failed = self.failed.clone();
        match failed.wait_for(Option::is_some).await {
            Ok(why) => why.clone().unwrap_or_default(),
            // The shard was stopped on purpose.
            Err(_) => std::future::pending().await,
        }
    }

    pub(crate) fn clusters(&self) -> &[Cluster] {
        &self.clusters
    }

    /// One of the clusters by its name.
    pub(crate) fn cluster(&self, name: &str) -> anyhow::Result<&Cluster> {
        self.clusters
            .iter()
            .find(|cluster| cluster.name() == name)
            .ok_or_else(|| anyhow!("there is no cluster {name}"))
    }

    /// The cloud's knobs, and its machines before any fault.
    pub(crate) fn control(&self) -> &Control {
        &self.control
    }

    pub(crate) fn coordinators(&self) -> Option<&Coordinators> {
        self.coordinators.as_ref()
    }

    pub(crate) fn places(&self) -> &Places {
        &self.places
    }

    pub(crate) fn uptime(&self) -> Duration {
        self.began.elapsed()
    }

    /// The provider's machines, asked for over the wire.
    pub(crate) async fn list(&self) -> anyhow::Result<Vec<Machine>> {
        fleet::machines(fleet::Target::plaintext(&self.places.provider.to_string(), PATIENCE)).await
    }

    /// What the shard says about every Need, asked for over the wire.
    pub(crate) async fn needs(&self) -> anyhow::Result<fleet::Needs> {
        fleet::needs(fleet::Target::plaintext(&self.places.shard.to_string(), PATIENCE), "").await
    }

    /// What the shard says its machines cost, in dollars an hour, quota slots aside.
    pub(crate) async fn dollars_told_by_shard(&self) -> anyhow::Result<f64> {
        let page = scrape::metrics(self.places.metrics).await?;
        let slot = |labels: &str| labels.contains(MachineState::Speculative.name());
        Ok(scrape::sum(&page, "bigfleet_shard_capacity_dollars_per_hour", slot))
    }

    /// How many Idle machines the shard knows of, as of its last cycle.
    pub(crate) async fn idle_told_by_shard(&self) -> anyhow::Result<f64> {
        let page = scrape::metrics(self.places.metrics).await?;
        let idle = format!("state=\"{}\"", MachineState::Idle.name());
        Ok(scrape::sum(&page, "bigfleet_shard_inventory_machines", |labels| !labels.contains(&idle)))
    }

    /// A reader of this world's part of each shard's audit log.
    pub(crate) fn tails(&self) -> Vec<Tail> {
        self.places.files.iter().map(|files| Tail::new(&files.audit_log, files.audit_from)).collect()
    }

    /// Every action so far, from the shards' audit logs.
    pub(crate) fn audit(&self) -> anyhow::Result<Vec<Entry>> {
        Tail::read_all(&mut self.tails())
    }

    /// Whether every cluster has exactly the pods that it wants, all running, and no machine is on its way.
    pub(crate) fn at_rest(&self) -> bool {
        let on_its_way = |m: &Arc<Machine>| state(m).is_some_and(MachineState::is_transitional);
        self.all_run() && !self.control.machines().iter().any(on_its_way)
    }

    /// Whether every cluster has exactly the pods that it wants, all running.
    pub(crate) fn all_run(&self) -> bool {
        self.clusters.iter().all(|cluster| cluster.is_content(&cluster.memory().view()))
    }

    /// How many of the provider's machines are in such a state.
    pub(crate) fn count(&self, is: impl Fn(MachineState) -> bool) -> usize {
        self.control.machines().iter().filter(|machine| state(machine).is_some_and(&is)).count()
    }

    /// Breaks a machine of the cluster as a spot reclaim would: spot ones first. Gives which; `None` when the cluster
    /// has none. The cloud replaces it after a while.
    pub(crate) async fn kill(&self, cluster: &Cluster) -> anyhow::Result<Option<String>> {
        let machines = self.control.machines();
        let of_cluster =
            |m: &&Arc<Machine>| m.cluster == cluster.name() && state(m) == Some(MachineState::Configured);
        let Some(victim) = machines.iter().filter(of_cluster).max_by_key(|m| (m.capacity_type, &m.id)) else {
            return Ok(None);
        };
        let id = MachineId::parse(&victim.id)?;
        self.control.fail_machine(id.as_str(), "taken away by the demo").await.map_err(|e| anyhow!("{e}"))?;
        cluster.memory().remove_node(&id);
        let (control, stop, instance) = (self.control.clone(), self.stop.clone(), instance(victim));
        let repaired_after = self.repaired_after;
        tokio::spawn(async move {
            tokio::select! {
                () = tokio::time::sleep(repaired_after) => {}
                () = stop.cancelled() => return,
            }
            // Nobody waits for the repair; a store that refuses has been logged by the kit.
            let replaced = match control.remove_machine(&instance.id).await {
                Ok(_) => control.add(instance).await.map(|_| ()),
                Err(error) => Err(error),
            };
            if let Err(error) = replaced {
                tracing::error!(%error, "the simulated cloud cannot replace a machine");
            }
        });
        Ok(Some(id.to_string()))
    }

    /// Whether the PAUSE file is there.
    pub(crate) fn is_paused(&self) -> bool {
        self.places.files.iter().any(|files| files.pause.exists())
    }

    /// Makes or removes the PAUSE file of each shard.
    pub(crate) fn pause(&self, pause: bool) -> anyhow::Result<()> {
        self.places.files.iter().map(|files| &files.pause).try_for_each(|path| {
            let changed = match (pause, path.exists()) {
                (true, false) => std::fs::write(path, "by the demo\n"),
                (false, true) => std::fs::remove_file(path),
                _ => return Ok(()),
            };
            changed.with_context(|| format!("cannot create or remove {}", path.display()))
        })
    }

    /// Back to the demand of the beginning.
    pub(crate) fn reset(&self) -> anyhow::Result<()> {
        self.clusters.iter().try_for_each(Cluster::reset)
    }
}

/// The state of a provider's record; `None` for a number that no state has.
pub(crate) fn state(machine: &Machine) -> Option<MachineState> {
    MachineState::from_number(machine.state)
}

/// Whether it is paid for by the hour.
pub(crate) fn is_bought(machine: &Machine) -> bool {
    let kind = CapacityType::from_number(machine.capacity_type);
    matches!(kind, Some(CapacityType::OnDemand | CapacityType::Spot))
}

/// The slot of a machine as the cloud described it at first: owned machines with a host, the others without.
fn instance(machine: &Machine) -> Instance {
    let of = |vector: &Option<bigfleet_proto::v1alpha1::Resources>| {
        vector.as_ref().map(|vector| vector.resources.clone()).unwrap_or_default()
    };
    let host = Host { provider: "fakecloud".to_owned(), reference: format!("host-{}-replaced", machine.id) };
    Instance {
        id: machine.id.clone(),
        host: (!is_bought(machine)).then_some(host),
        instance_type: machine.instance_type.clone(),
        zone: machine.zone.clone(),
        capacity_type: CapacityType::from_number(machine.capacity_type).unwrap_or_default(),
        price_per_hour: machine.price_per_hour,
        interruption_probability: machine.interruption_probability,
        resources: of(&machine.resources),
        allocatable: of(&machine.allocatable),
        labels: machine.labels.clone(),
    }
}

fn latencies(pace: Pace) -> fakecloud::Latencies {
    let around = |duration: Duration| {
        let quarter = Latency::fixed(duration / 4).min_ms;
        let middle = Latency::fixed(duration).min_ms;
        Latency { min_ms: middle - quarter, max_ms: middle.saturating_add(quarter) }
    };
    fakecloud::Latencies {
        create: around(pace.create),
        configure: around(pace.join),
        drain: around(pace.drain),
        delete: around(pace.drain),
    }
}

#[cfg(test)]
mod tests;
