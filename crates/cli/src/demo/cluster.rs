//! A simulated cluster of the demo, with the real operator, and the hosts that join and leave it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use anyhow::Context as _;
use async_trait::async_trait;
use bigfleet_operator::memory::{Config, Deployment, MemoryCluster, PodPhase, PodSpec, View, blob};
use bigfleet_operator::template::Template;
use bigfleet_operator::template::bootstrap::{Bootstrap, Statics};
use bigfleet_operator::{placement, service};
use bigfleet_provider_kit::backend::Error;
use bigfleet_provider_kit::fakecloud::NodeHook;
use bigfleet_provider_kit::{Blob, Operation};
use bigfleet_types::{CapacityType, Clock, ClusterId, MachineId, keys, provider};
use serde_json::json;
use tokio_util::sync::CancellationToken;

/// The number of pods in one level of demand. Together they fill a machine: 7 of its 7.5 cores and all its
/// memory.
pub(crate) const PODS_PER_LEVEL: u32 = 7;
/// The maximum level of one deployment.
pub(crate) const MOST_LEVELS: u32 = 40;
/// How long a bootstrap blob may be used.
const BLOB_TTL: Duration = Duration::from_secs(600);

/// The kinds of demand.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tier {
    /// Priority 100; an interruption costs nothing.
    Batch,
    /// Priority 100,000; an interruption costs 50 cents.
    Production,
    /// Priority 1,000,000; an interruption costs $16.
    Critical,
}

impl Tier {
    pub(crate) fn priority(self) -> i32 {
        match self {
            Self::Batch => 100,
            Self::Production => 100_000,
            Self::Critical => 1_000_000,
        }
    }

    fn pod(self) -> PodSpec {
        let interruption = match self {
            Self::Batch => None,
            Self::Production => Some("0.5".to_owned()),
            Self::Critical => Some("16".to_owned()),
        };
        let requests = [("cpu", "1"), ("memory", "4Gi")];
        PodSpec {
            requests: requests.map(|(name, amount)| (name.to_owned(), amount.to_owned())).into(),
            priority: self.priority(),
            interruption_penalty: interruption,
            ..PodSpec::default()
        }
    }
}

/// A Deployment: its tier, its `namespace/name`, and its initial level. A cluster has at most one in each tier.
pub(crate) type Workload = (Tier, &'static str, u32);

/// A simulated cluster and its demand in each tier.
pub(crate) struct Cluster {
    memory: MemoryCluster,
    workloads: &'static [Workload],
    levels: Mutex<BTreeMap<Tier, u32>>,
}

impl Cluster {
    /// Creates a cluster with these Deployments. Its operator is not started yet.
    pub(crate) fn start(
        name: &str,
        workloads: &'static [Workload],
        clock: Arc<dyn Clock>,
        stop: &CancellationToken,
    ) -> anyhow::Result<Self> {
        let id = ClusterId::parse(name).with_context(|| format!("cluster {name}"))?;
        let memory = MemoryCluster::start(id, Config::default(), clock, stop.clone());
        memory.stop_pod_controller();
        memory.scale_down_evenly();
        let amd64 = json!({"key": "kubernetes.io/arch", "operator": "In", "values": ["amd64"]});
        let mut spec = json!({"accelerators": "OnRequest", "template": {"spec": {"requirements": [amd64]}}});
        // A day passes in a minute, so no saving could last long enough to pay for an eviction.
        spec["disruption"] = json!({"evictionCost": 0});
        memory
            .add_pool(placement::CapacityPool::new(&json!({"metadata": {"name": "general"}, "spec": spec})));
        for (tier, deployment, level) in workloads {
            let (namespace, name) = split(deployment);
            memory.apply_deployment(Deployment {
                namespace: namespace.to_owned(),
                name: name.to_owned(),
                replicas: level * PODS_PER_LEVEL,
                pod: tier.pod(),
                daemon_set: false,
            })?;
        }
        let levels = Mutex::new(workloads.iter().map(|(tier, _, level)| (*tier, *level)).collect());
        Ok(Self { memory, workloads, levels })
    }

    /// Starts the cluster's operator in `pods` mode, with `--pod-demand` and its default timers. It connects to the shard.
    pub(crate) fn operate(
        &self,
        shard: &str,
        providers: &[String],
        clock: Arc<dyn Clock>,
        stop: &CancellationToken,
    ) -> anyhow::Result<service::Handle> {
        let id = self.memory.id().clone();
        let template =
            Template::parse(blob::TEMPLATE).context("the bootstrap template of simulated machines")?;
        let bootstrap = Bootstrap::new(id.clone(), Some(template), Statics::default(), BLOB_TTL)
            .with_providers(providers);
        let mut options = service::Options::new(id, shard);
        let (mut config, shell) = (placement::Config::default(), Arc::new(self.memory.clone()));
        config.pod_demand = true;
        options.core.placement = Some(config);
        Ok(service::start(options, Arc::new(bootstrap), shell, clock, stop)?)
    }

    pub(crate) fn name(&self) -> &str {
        self.memory.id().as_str()
    }

    pub(crate) fn memory(&self) -> &MemoryCluster {
        &self.memory
    }

    fn levels(&self) -> MutexGuard<'_, BTreeMap<Tier, u32>> {
        self.levels.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The `namespace/name` of a tier's Deployment; empty if the cluster has none.
    pub(crate) fn deployment(&self, tier: Tier) -> &'static str {
        self.workloads.iter().find(|workload| workload.0 == tier).map_or("", |workload| workload.1)
    }

    /// The phase of each pod of a tier.
    pub(crate) fn phases<'a>(&self, view: &'a View, tier: Tier) -> impl Iterator<Item = PodPhase> + use<'a> {
        let (_, name) = split(self.deployment(tier));
        view.pods.iter().filter(move |pod| pod.deployment == name).map(|pod| pod.phase)
    }

    /// The current level of each tier.
    pub(crate) fn demand(&self) -> Vec<(Tier, u32)> {
        self.levels().iter().map(|(tier, level)| (*tier, *level)).collect()
    }

    /// The current level of a tier; 0 if the cluster does not have that tier.
    pub(crate) fn level(&self, tier: Tier) -> u32 {
        self.levels().get(&tier).copied().unwrap_or(0)
    }

    /// Sets a tier's level, capped at [`MOST_LEVELS`]. Returns a sentence that says so.
    pub(crate) fn set_level(&self, tier: Tier, level: u32) -> anyhow::Result<String> {
        let level = level.min(MOST_LEVELS);
        let mut levels = self.levels();
        let (deployment, pods) = (self.deployment(tier), level * PODS_PER_LEVEL);
        self.memory.scale(split(deployment).1, pods)?;
        levels.insert(tier, level);
        Ok(format!("{deployment} in {} is scaled to {pods} pods", self.name()))
    }

    /// Restores the initial levels.
    pub(crate) fn reset(&self) -> anyhow::Result<()> {
        for (tier, _, level) in self.workloads {
            self.set_level(*tier, *level)?;
        }
        Ok(())
    }

    /// The fewest nodes that hold the desired pods.
    pub(crate) fn nodes_needed(&self) -> usize {
        self.levels().values().sum::<u32>() as usize
    }

    /// The desired number of pods.
    pub(crate) fn pods_wanted(&self) -> usize {
        self.nodes_needed() * PODS_PER_LEVEL as usize
    }

    /// Whether exactly the desired number of pods exist and all are running.
    pub(crate) fn is_content(&self, view: &View) -> bool {
        view.pods.len() == self.pods_wanted() && view.pods_in(PodPhase::Running) == view.pods.len()
    }
}

fn split(deployment: &str) -> (&str, &str) {
    deployment.split_once('/').unwrap_or(("default", deployment))
}

/// Simulates hosts joining and leaving their clusters.
pub(crate) struct Hosts {
    pub(crate) provider: &'static str,
    pub(crate) clusters: BTreeMap<String, MemoryCluster>,
}

impl Hosts {
    /// The id by which the cluster knows the machine.
    fn id(&self, operation: Operation<'_>) -> MachineId {
        MachineId::trusted(provider::qualified_id(self.provider, operation.id.as_str()))
    }

    fn cluster(&self, operation: Operation<'_>) -> Result<&MemoryCluster, Error> {
        let name = &operation.machine.cluster;
        self.clusters
            .get(name)
            .ok_or_else(|| Error::new(format!("there is no cluster {name:?} in this demo")))
    }
}

#[async_trait]
impl NodeHook for Hosts {
    /// Boots with the blob and waits until the node is Ready: a machine is Configured only then.
    async fn configure(&self, operation: Operation<'_>, blob: &Blob) -> Result<(), Error> {
        let machine = operation.machine;
        let mut labels = machine.labels.clone();
        labels.insert(keys::INSTANCE_TYPE.to_owned(), machine.instance_type.clone());
        labels.insert(keys::ZONE.to_owned(), machine.zone.clone());
        if let Some(label) = CapacityType::from_number(machine.capacity_type).and_then(CapacityType::label) {
            labels.insert(keys::CAPACITY_TYPE.to_owned(), label.to_owned());
        }
        let of = |vector: &Option<bigfleet_proto::v1alpha1::Resources>| {
            vector.as_ref().map(|vector| vector.resources.clone()).filter(|vector| !vector.is_empty())
        };
        let mut allocatable = of(&machine.allocatable).or_else(|| of(&machine.resources)).unwrap_or_default();
        allocatable.insert("pods".to_owned(), "110".to_owned());
        let joined =
            self.cluster(operation)?.join(&self.id(operation), blob.expose(), labels, &allocatable).await;
        joined.map(|_node| ()).map_err(|error| Error::new(error.to_string()))
    }

    /// Waits up to the grace period for the operator's evictions, then removes the node.
    async fn drain(&self, operation: Operation<'_>) -> Result<(), Error> {
        let (cluster, id) = (self.cluster(operation)?, self.id(operation));
        let grace = Duration::from_secs(u64::try_from(operation.grace_seconds).unwrap_or(0));
        let empty =
            cluster.wait_for(|view| view.nodes.iter().all(|node| node.machine != id || node.pods == 0));
        // Pods that remain after the grace period are lost with their host.
        let _ = tokio::time::timeout(grace, empty).await;
        cluster.remove_node(&id);
        Ok(())
    }
}
