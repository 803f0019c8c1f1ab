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
use bigfleet_shard::providers::ProviderEntry;
use bigfleet_types::{CapacityType, Clock, MachineId, MachineState, provider};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::audit::{Entry, Tail};
use super::cluster::{Cluster, Hosts, Tier, Workload};
use super::coordinators::Coordinators;
use super::shards::{self, RunningShard};
use super::{providers, scrape};
use crate::ctl::fleet;

/// The clusters and their Deployments.
const CLUSTERS: [(&str, &[Workload]); 3] = [
    ("cluster-a", &[(Tier::Batch, "analytics/reports", 6), (Tier::Production, "shop/storefront", 16)]),
    ("cluster-b", &[(Tier::Batch, "data/etl", 6), (Tier::Production, "search/query", 0)]),
    (
        "cluster-c",
        &[
            (Tier::Batch, "ci/runners", 6),
            (Tier::Production, "payments/ledger", 0),
            (Tier::Critical, "payments/checkout", 0),
        ],
    ),
];
/// The timeout of one gRPC call.
const PATIENCE: Duration = Duration::from_secs(5);

/// The simulated cloud's latencies. Each machine has its own values, within 25% of these.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Pace {
    pub(crate) create: Duration,
    pub(crate) join: Duration,
    pub(crate) drain: Duration,
    /// The time until a failed machine is replaced. It does not vary.
    pub(crate) repair: Duration,
}

/// The on-demand machines that the policy of the scenario `commitment` covers.
pub(crate) const COMMITTED_MACHINES: u32 = 6;

/// The configuration of a `World`.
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
    /// Divides the catalogue among racks and two clouds.
    pub(crate) has_three_providers: bool,
    /// Gives the shard a policy that prepays [`COMMITTED_MACHINES`].
    pub(crate) has_commitment: bool,
}

/// The addresses and files of the demo's components. `metrics` is the first shard's.
#[derive(Debug, Clone)]
pub(crate) struct Places {
    pub(crate) provider: SocketAddr,
    /// The first shard.
    pub(crate) shard: SocketAddr,
    pub(crate) shards: Vec<SocketAddr>,
    pub(crate) metrics: SocketAddr,
    pub(crate) files: Vec<shards::Files>,
}

/// The running components of the demo. Dropping it stops them without waiting.
pub(crate) struct World {
    has_commitment: bool,
    clusters: Vec<Cluster>,
    /// By provider.
    controls: Vec<(&'static str, Control)>,
    places: Places,
    /// Receives the reason when a component stops unexpectedly.
    failed: watch::Receiver<Option<String>>,
    coordinators: Option<Coordinators>,
    repaired_after: Duration,
    began: Instant,
    stop: CancellationToken,
    _stop_on_drop: tokio_util::sync::DropGuard,
    parts: Mutex<Option<Parts>>,
}

/// The components to wait for at shutdown.
struct Parts {
    operators: Vec<operator::Handle>,
    shards: Vec<RunningShard>,
    providers: Vec<fakecloud::Handle>,
}

impl World {
    /// Starts everything; durable state goes to `data_dir`. Must run on a tokio runtime.
    ///
    /// # Errors
    /// A component failed to start; the error names it. Nothing is left running.
    pub(crate) async fn start(stage: Stage, data_dir: &Path) -> anyhow::Result<Self> {
        let began = Instant::now();
        let stop = CancellationToken::new();
        let stop_on_drop = stop.clone().drop_guard();
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::start());
        let clusters = CLUSTERS.map(|(name, opening)| Cluster::start(name, opening, clock.clone(), &stop));
        let clusters = clusters.into_iter().collect::<anyhow::Result<Vec<_>>>()?;

        let mut options = stage.shard;
        options.provider_addr.clear();
        options.control.provider_failover_after = providers::FAILOVER_AFTER;
        if stage.has_commitment {
            let commitment = format!(
                "{{name: savings-plan, covers: {{machines: {COMMITTED_MACHINES}}}, dollarsPerHour: 1.5}}"
            );
            let path = options.policy_file.insert(data_dir.join("policy.yaml"));
            std::fs::write(path, format!("format: bigfleet.policy/v1\ncommitments: [{commitment}]\n"))
                .context("cannot write the policy")?;
        }
        let (mut providers, mut controls, mut address) = (Vec::new(), Vec::new(), stage.provider_listen);
        for (name, classes) in providers::divide(stage.classes, stage.has_three_providers) {
            let hosts = Hosts {
                provider: name,
                clusters: clusters.iter().map(|c| (c.name().to_owned(), c.memory().clone())).collect(),
            };
            let folder =
                if providers.is_empty() { "provider".to_owned() } else { format!("provider-{name}") };
            let store =
                FileStore::open(data_dir.join(folder)).context("cannot open the simulated cloud's store")?;
            let listener = listen::bind_addr(&address).await.context("--provider-listen")?;
            address = "127.0.0.1:0".parse()?;
            let cloud = fakecloud::Options { classes, latency: latencies(stage.pace), ..Default::default() };
            let cloud = FakeCloud::new(cloud)?.hook(Arc::new(hosts)).store(store);
            let cloud = cloud.start(listener).await.context("cannot start the simulated cloud")?;
            match name {
                provider::DEFAULT => options.provider_addr = cloud.dial_addr().to_string(),
                _ => options.providers.push(ProviderEntry::new(name, cloud.dial_addr().to_string())),
            }
            controls.push((name, cloud.control().clone()));
            providers.push(cloud);
        }
        let names = Vec::from_iter(controls.iter().map(|(name, _)| (*name).to_owned()));
        let coordinators = if stage.has_two_shards {
            Some(Box::pin(Coordinators::start(data_dir)).await.context("cannot start the coordinators")?)
        } else {
            None
        };
        let (tell, failed) = watch::channel(None);
        let shards = Box::pin(shards::start(options, data_dir, coordinators.as_ref(), &tell, &stop)).await?;
        let places = Places {
            provider: providers[0].dial_addr(),
            shard: shards[0].address,
            shards: shards.iter().map(|shard| shard.address).collect(),
            metrics: shards[0].metrics,
            files: shards.iter().map(|shard| shard.files.clone()).collect(),
        };
        let operators = clusters.iter().enumerate().map(|(number, cluster)| {
            let shard = if number + 1 == clusters.len() { shards.len() - 1 } else { 0 };
            cluster.operate(&shards[shard].address.to_string(), &names, clock.clone(), &stop)
        });
        let operators = operators.collect::<anyhow::Result<_>>()?;
        Ok(Self {
            has_commitment: stage.has_commitment,
            clusters,
            controls,
            places,
            failed,
            coordinators,
            repaired_after: stage.pace.repair,
            began,
            stop,
            _stop_on_drop: stop_on_drop,
            parts: Mutex::new(Some(Parts { operators, shards, providers })),
        })
    }

    /// Stops operators, shards, coordinators and provider, in this order, and waits for them.
    ///
    /// # Errors
    /// A shard failed, or the provider could not be stopped.
    pub(crate) async fn stop(&self) -> anyhow::Result<()> {
        let parts = self.parts.lock().unwrap_or_else(PoisonError::into_inner).take();
        let Some(Parts { operators, shards, providers }) = parts else { return Ok(()) };
        self.stop.cancel();
        for operator in operators {
            operator.stop().await;
        }
        let ended = futures::future::join_all(shards.into_iter().map(RunningShard::ended)).await;
        self.coordinators.iter().for_each(Coordinators::kill_all);
        for provider in providers {
            provider.shutdown().await.context("cannot stop the simulated cloud")?;
        }
        ended.into_iter().collect()
    }

    /// Waits until a component stops unexpectedly, and returns a message that names it and the reason.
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

    /// The controls of the first simulated provider.
    pub(crate) fn control(&self) -> &Control {
        &self.controls[0].1
    }

    pub(crate) fn control_of(&self, provider: &str) -> Option<&Control> {
        self.controls.iter().find(|(name, _)| *name == provider).map(|(_, control)| control)
    }

    /// The machines of all providers, with the shard's ids. It bypasses injected faults.
    pub(crate) fn machines(&self) -> Vec<Arc<Machine>> {
        let all = self.controls.iter().flat_map(|(name, control)| {
            control.machines().into_iter().map(|machine| {
                Arc::new(Machine {
                    id: provider::qualified_id(name, &machine.id).into_owned(),
                    ..Machine::clone(&machine)
                })
            })
        });
        all.collect()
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

    /// Lists the provider's machines over gRPC.
    pub(crate) async fn list(&self) -> anyhow::Result<Vec<Machine>> {
        fleet::machines(fleet::Target::plaintext(&self.places.provider.to_string(), PATIENCE)).await
    }

    /// Asks the shard for the status of every Need over gRPC.
    pub(crate) async fn needs(&self) -> anyhow::Result<fleet::Needs> {
        fleet::needs(fleet::Target::plaintext(&self.places.shard.to_string(), PATIENCE), "").await
    }

    /// The hourly cost of the shard's machines according to its metrics, in dollars, excluding Speculative
    /// slots.
    pub(crate) async fn dollars_told_by_shard(&self) -> anyhow::Result<f64> {
        let page = scrape::metrics(self.places.metrics).await?;
        let slot = |labels: &str| labels.contains(MachineState::Speculative.name());
        Ok(scrape::sum(&page, "bigfleet_shard_capacity_dollars_per_hour", slot))
    }

    pub(crate) fn has_commitment(&self) -> bool {
        self.has_commitment
    }

    /// The used part of the commitment, from 0 to 1, as of the shard's last cycle.
    pub(crate) async fn commitment_told_by_shard(&self) -> anyhow::Result<f64> {
        let page = scrape::metrics(self.places.metrics).await?;
        Ok(scrape::sum(&page, "bigfleet_shard_commitment_used_ratio", |_| false))
    }

    /// How many Idle machines the shard knows of, as of its last cycle.
    pub(crate) async fn idle_told_by_shard(&self) -> anyhow::Result<f64> {
        let page = scrape::metrics(self.places.metrics).await?;
        let idle = format!("state=\"{}\"", MachineState::Idle.name());
        Ok(scrape::sum(&page, "bigfleet_shard_inventory_machines", |labels| !labels.contains(&idle)))
    }

    /// Readers of each shard's audit log, starting at this demo's first record.
    pub(crate) fn tails(&self) -> Vec<Tail> {
        self.places.files.iter().map(|files| Tail::new(&files.audit_log, files.audit_from)).collect()
    }

    /// Every action so far, from the shards' audit logs.
    pub(crate) fn audit(&self) -> anyhow::Result<Vec<Entry>> {
        Tail::read_all(&mut self.tails())
    }

    /// Whether every cluster has exactly its desired pods, all running, and no machine is in a transitional
    /// state.
    pub(crate) fn at_rest(&self) -> bool {
        self.all_run() && self.count(MachineState::is_transitional) == 0
    }

    /// Whether every cluster has exactly its desired pods, all running.
    pub(crate) fn all_run(&self) -> bool {
        self.clusters.iter().all(|cluster| cluster.is_content(&cluster.memory().view()))
    }

    /// Whether the fleet is at rest, no cluster has a node to spare, and no Idle machine is paid for.
    pub(crate) fn is_consolidated(&self) -> bool {
        let is_unsettled = |m: &Arc<Machine>| {
            state(m).is_some_and(|now| now.is_transitional() || (now == MachineState::Idle && is_bought(m)))
        };
        // The machines are read once and last. Otherwise one that changes state between two reads can pass both.
        self.all_run()
            && self.clusters.iter().all(|c| c.memory().view().nodes.len() == c.nodes_needed())
            && !self.machines().iter().any(is_unsettled)
    }

    /// Counts the provider's machines whose state matches `is`.
    pub(crate) fn count(&self, is: impl Fn(MachineState) -> bool) -> usize {
        self.machines().iter().filter(|machine| state(machine).is_some_and(&is)).count()
    }

    /// Fails one of the cluster's machines, like a spot interruption, preferring spot machines. Returns its
    /// id, or `None` if the cluster has none. The cloud replaces it after the repair latency.
    pub(crate) async fn kill(&self, cluster: &Cluster) -> anyhow::Result<Option<String>> {
        let machines = self.machines();
        let of_cluster =
            |m: &&Arc<Machine>| m.cluster == cluster.name() && state(m) == Some(MachineState::Configured);
        let Some(victim) = machines.iter().filter(of_cluster).max_by_key(|m| (m.capacity_type, &m.id)) else {
            return Ok(None);
        };
        let id = MachineId::parse(&victim.id)?;
        let mut controls = self.controls.iter();
        let (bare_id, control) = controls
            .find_map(|(name, control)| Some((provider::bare_id(name, &victim.id)?, control)))
            .context("the machine has no provider")?;
        control.fail_machine(bare_id, "taken away by the demo").await.map_err(|e| anyhow!("{e}"))?;
        cluster.memory().remove_node(&id);
        let (control, stop, instance) =
            (control.clone(), self.stop.clone(), Instance { id: bare_id.to_owned(), ..instance(victim) });
        let repaired_after = self.repaired_after;
        tokio::spawn(async move {
            tokio::select! {
                () = tokio::time::sleep(repaired_after) => {}
                () = stop.cancelled() => return,
            }
            // Nothing awaits the repair. The provider kit has already logged any failure of its store.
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

    /// Creates or removes the PAUSE file of each shard.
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

    /// Restores the initial demand.
    pub(crate) fn reset(&self) -> anyhow::Result<()> {
        self.clusters.iter().try_for_each(Cluster::reset)
    }
}

/// The state of a provider's machine; `None` for an unknown state number.
pub(crate) fn state(machine: &Machine) -> Option<MachineState> {
    MachineState::from_number(machine.state)
}

/// Whether the machine is paid for by the hour.
pub(crate) fn is_bought(machine: &Machine) -> bool {
    let kind = CapacityType::from_number(machine.capacity_type);
    matches!(kind, Some(CapacityType::OnDemand | CapacityType::Spot))
}

/// Builds the replacement of a machine in its initial form: an owned machine has a host, and the others have
/// none.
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
