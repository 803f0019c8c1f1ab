//! The programs and clusters of the test, and the checks of the state that the fleet must reach.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use bigfleet_harness::Invocation;
use bigfleet_operator::core::Order;
use bigfleet_operator::memory::{Disruption, DisruptionReason};
use bigfleet_proto::v1alpha1::{Machine, MachineState, NeedView};
use tokio::task::block_in_place;

use super::demand::{Demand, Moving, Workload, YIELDING_PRIORITY};
use super::ledger::{Ledger, count_of};
use super::programs::{contested, provider, shard};
use super::settled::Snapshot;
use super::world::World;
use crate::clusters::Cluster;
use crate::peers::{machines, needs};
use crate::process::{Folder, Program, lasting_address};

/// The timeout for the fleet to settle. Only a failing test should reach it.
const REST_WITHIN: Duration = Duration::from_secs(240);
/// How often progress is printed while the fleet has not settled.
const SAY_EVERY: Duration = Duration::from_secs(15);
/// The provider's error for a machine whose Configure was interrupted by a kill.
const INTERRUPTED: &str = "Configure was interrupted by a restart of the provider";

/// The programs to kill.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Victim {
    Shard,
    Provider,
    Both,
}

impl Victim {
    fn hits_shard(self) -> bool {
        self != Self::Provider
    }

    fn hits_provider(self) -> bool {
        self != Self::Shard
    }
}

/// The state of a settled fleet that a kill must not change.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Standing {
    /// The id, state and cluster of every bound or Failed machine.
    bound: BTreeSet<(String, &'static str, String)>,
    bought: Vec<String>,
    /// How many bound pods have ended, by cluster.
    ended: BTreeMap<String, usize>,
}

/// The shard, the provider and the clusters under test.
pub(super) struct Fleet {
    seed: u64,
    shard_addr: SocketAddr,
    provider_addr: SocketAddr,
    /// Of the shard, and of the provider.
    invocations: (Invocation, Invocation),
    shard: Program,
    provider: Program,
    provider_kills: usize,
    world: World,
    demand: Demand,
    ledger: Ledger,
    folder: Folder,
}

impl Fleet {
    /// Starts everything. The only initial demand is `Yielding`'s, for all contested machines.
    pub(super) async fn start(points: u64, seed: u64) -> Self {
        let (folder, shard_addr, provider_addr) = (Folder::new(), lasting_address(), lasting_address());
        let world = World::start(folder.path(), shard_addr.port(), seed).await;
        let invocations =
            (shard(shard_addr, provider_addr), provider(&folder, provider_addr, points, &world));
        let [provider, shard] =
            block_in_place(|| [&invocations.1, &invocations.0].map(|it| folder.start(it)));
        let demand = Demand::default();
        let pods = u32::try_from(contested(points)).unwrap();
        demand.set(&world.home(Workload::Yielding).memory, Workload::Yielding, pods);
        let ledger = Ledger::start(provider_addr, demand.clone());
        Self {
            folder,
            seed,
            shard_addr,
            provider_addr,
            invocations,
            shard,
            provider,
            provider_kills: 0,
            world,
            demand,
            ledger,
        }
    }

    pub(super) fn move_demand(&self, seed: u64) -> Moving {
        let clusters = self.world.clusters.iter().map(|cluster| cluster.memory.clone()).collect();
        Moving::start(clusters, self.demand.clone(), seed)
    }

    /// Adds one `Urgent` pod, for which no machine is free.
    pub(super) fn urge(&self) {
        let west = &self.world.home(Workload::Urgent).memory;
        self.demand.set(west, Workload::Urgent, self.demand.total(Workload::Urgent) + 1);
    }

    /// Waits until the provider lists a machine in transition.
    pub(super) async fn until_a_machine_changes(&self) {
        let deadline = Instant::now() + REST_WITHIN;
        while !machines(self.provider_addr).await.unwrap_or_default().iter().any(is_in_transition) {
            assert!(Instant::now() < deadline, "no machine follows the demand: {}", self.story());
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    pub(super) fn kill(&mut self, victim: Victim) {
        block_in_place(|| {
            if victim.hits_shard() {
                assert!(self.shard.runs(), "the shard ended by itself: {}", self.story());
                self.shard.kill();
            }
            if victim.hits_provider() {
                assert!(self.provider.runs(), "the provider ended by itself: {}", self.story());
                self.provider.kill();
                self.provider_kills += 1;
            }
        });
    }

    pub(super) fn restart(&mut self, victim: Victim) {
        if victim.hits_shard() {
            self.shard = block_in_place(|| self.folder.start(&self.invocations.0));
        }
        if victim.hits_provider() {
            self.provider = block_in_place(|| self.folder.start(&self.invocations.1));
        }
    }

    /// Summarizes demand and machine states on one line.
    pub(super) fn summary(&self) -> String {
        let pods = |workload| self.demand.total(workload);
        format!(
            "pods wanted: {} moving, {} growing, {} bursting, {} urgent; machines {}",
            pods(Workload::Moving),
            pods(Workload::Growing),
            pods(Workload::Bursting),
            pods(Workload::Urgent),
            self.ledger.latest()
        )
    }

    /// Waits until the fleet matches the demand in three consecutive checks.
    pub(super) async fn settle(&mut self, when: &str) {
        let deadline = Instant::now() + REST_WITHIN;
        let (mut good, mut said) = (0, Instant::now());
        while good < 3 {
            let differences = self.differences().await;
            good = if differences.is_empty() { good + 1 } else { 0 };
            if said.elapsed() > SAY_EVERY {
                said = Instant::now();
                println!("kill9: {when}, not at rest yet: {}", differences.join("; "));
            }
            if Instant::now() > deadline && good == 0 {
                let differences = differences.join("\n  ");
                panic!("{when}, the fleet never came to rest:\n  {differences}\n{}", self.story());
            }
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
    }

    /// The differences between the fleet and the demand; empty once it has settled.
    async fn differences(&mut self) -> Vec<String> {
        for (name, runs) in [("shard", self.shard.runs()), ("provider", self.provider.runs())] {
            assert!(runs, "the {name} ended by itself: {}", self.story());
        }
        let Some(machines) = machines(self.provider_addr).await else {
            return vec!["the provider does not answer".into()];
        };
        let mut found =
            Snapshot { world: &self.world, demand: &self.demand, machines: &machines }.differences();
        for machine in machines.iter().filter(|machine| is_in_transition(machine)) {
            found.push(format!(
                "{} is {} for {:?}",
                machine.id,
                machine.state().as_str_name(),
                machine.cluster
            ));
        }
        let rows = self.demand.rows();
        match needs(self.shard_addr).await {
            None => found.push("the shard does not answer".into()),
            Some((cycle, views)) => {
                if views.len() != rows {
                    found.push(format!(
                        "the shard knows {} Needs, {rows} are stated (cycle {cycle})",
                        views.len()
                    ));
                }
                // `Yielding` is expected to be short of machines.
                let yields = |view: &NeedView| {
                    view.need.as_ref().is_some_and(|need| need.priority == YIELDING_PRIORITY)
                };
                for view in views.iter().filter(|view| !view.satisfied && !yields(view)) {
                    found.push(format!("a Need of {} is not satisfied: {view:?}", view.cluster_id));
                }
            }
        }
        found
    }

    /// Checks the invariants over the whole run, and panics with all violations.
    pub(super) fn check_history(&self) {
        let mut wrongs: Vec<String> = self.ledger.wrongs().into_iter().collect();
        for machine in self.ledger.failures() {
            if !machine.last_error.contains(INTERRUPTED) || self.provider_kills == 0 {
                wrongs.push(format!(
                    "{} is Failed, but not by a kill in its Configure: {}",
                    machine.id, machine.last_error
                ));
            }
        }
        for cluster in &self.world.clusters {
            let ordered = self.ordered_drains(cluster);
            for end in cluster.memory.evictions() {
                if let Some(why) = wrongful(&end, &ordered) {
                    wrongs.push(format!("{}: pod {} on {} {why}", cluster.memory.id(), end.name, end.node));
                }
            }
        }
        assert!(wrongs.is_empty(), "{}\n{}", wrongs.join("\n"), self.story());
    }

    /// Checks that one machine was bought for each `Growing` pod, and one for each that a kill broke. No pod
    /// may be left on a Failed machine.
    pub(super) fn check_purchases(&self) {
        let mut wrongs: Vec<String> = self.ledger.wrongs().into_iter().collect();
        let (bought, broken) = (self.ledger.bought(), count_of(&self.ledger.failures(), Workload::Growing));
        let wanted = usize::try_from(self.demand.total(Workload::Growing)).unwrap();
        if bought.len() != wanted + broken {
            wrongs.push(format!(
                "{} machines were bought for {wanted} pods and {broken} machines that a kill broke: {bought:?}",
                bought.len()
            ));
        }
        assert!(wrongs.is_empty(), "{}\n{}", wrongs.join("\n"), self.story());
    }

    /// Nodes of a cluster that the shard ordered to be drained: by the operator's events, or by the shard's audit log.
    fn ordered_drains(&self, cluster: &Cluster) -> BTreeSet<String> {
        let events = cluster.memory.view().events.into_iter();
        let mut nodes: BTreeSet<String> =
            events.filter(|event| event.reason == "BigFleetReclaim").map(|event| event.about.1).collect();
        let audit = self.folder.read("shard.jsonl");
        for line in audit.lines() {
            // A kill may have truncated a line.
            let record: serde_json::Value = serde_json::from_str(line).unwrap_or_default();
            let drains = record["kind"] == "Reclaim" || record["kind"] == "Preempt";
            if drains && record["cluster"] == cluster.memory.id().as_str() {
                nodes.insert(format!("node-{}", record["machine"].as_str().unwrap_or_default()));
            }
        }
        nodes
    }

    /// Removes the nodes of Failed machines, with their pods.
    pub(super) async fn clear_failed_hosts(&self) {
        let machines = machines(self.provider_addr).await.expect("a provider at rest answers");
        let failed: BTreeSet<&str> =
            machines.iter().filter(|m| m.state() == MachineState::Failed).map(|m| m.id.as_str()).collect();
        for cluster in &self.world.clusters {
            for node in cluster.memory.view().nodes {
                if failed.contains(node.machine.as_str()) {
                    cluster.memory.remove_node(&node.machine);
                }
            }
        }
    }

    /// Captures the state that a kill must not change.
    pub(super) async fn standing(&self) -> Standing {
        let machines = machines(self.provider_addr).await.expect("a provider at rest answers");
        let bound = machines
            .into_iter()
            .filter(|m| !m.cluster.is_empty() || m.state() == MachineState::Failed)
            .map(|m| (m.id.clone(), m.state().as_str_name(), m.cluster))
            .collect();
        let ended = self
            .world
            .clusters
            .iter()
            .map(|cluster| (cluster.memory.id().to_string(), cluster.memory.evictions().len()))
            .collect();
        Standing { bound, bought: self.ledger.bought(), ended }
    }

    /// Waits until the shard has run five more cycles, with every operator connected.
    pub(super) async fn some_cycles(&self) {
        let deadline = Instant::now() + REST_WITHIN;
        let mut first = None;
        loop {
            let connected = self.world.clusters.iter().all(|c| c.operator.session_stats().connected);
            if let Some((cycle, _)) = needs(self.shard_addr).await
                && connected
                && cycle >= *first.get_or_insert(cycle) + 5
            {
                return;
            }
            assert!(Instant::now() < deadline, "the shard decides no more: {}", self.story());
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }

    /// Diagnostics for a failure: the seed, a summary and the ends of both logs.
    pub(super) fn story(&self) -> String {
        let tail = |name: &str, log: String| {
            let lines: Vec<&str> = log.lines().collect();
            format!(
                "--- the end of the {name}'s log\n{}\n",
                lines[lines.len().saturating_sub(60)..].join("\n")
            )
        };
        format!(
            "repeat with BIGFLEET_KILL9_SEED={}; {}\n{}{}",
            self.seed,
            self.summary(),
            tail("shard", self.shard.logged()),
            tail("provider", self.provider.logged())
        )
    }

    /// Stops everything gracefully, and checks the exit statuses.
    pub(super) async fn stop(self) {
        let Self { shard, provider, world, .. } = self;
        for cluster in world.clusters {
            cluster.operator.stop().await;
        }
        for program in [shard, provider] {
            let (status, _) = block_in_place(|| program.terminate());
            assert_eq!(status.code(), Some(0));
        }
    }
}

fn is_in_transition(machine: &Machine) -> bool {
    !matches!(
        machine.state(),
        MachineState::Speculative | MachineState::Idle | MachineState::Configured | MachineState::Failed
    )
}

/// Explains why a pod's termination was not allowed, or returns `None` if it was.
fn wrongful(end: &Disruption, ordered: &BTreeSet<String>) -> Option<&'static str> {
    if end.name.starts_with(&format!("default/{}-", Workload::Growing.name())) {
        return Some("was ended although its workload only ever grew");
    }
    match (end.reason, &end.order) {
        (DisruptionReason::ScaledDown, _) => None,
        // A node records the instruction behind its drain, and no Node object outlives its machine's binding.
        (DisruptionReason::Evicted, Order::Instruction(_)) if ordered.contains(&end.node) => None,
        (DisruptionReason::Evicted, Order::Instruction(_)) => {
            Some("was evicted although no instruction asked for it")
        }
        // A Preempt does not wait for a disconnected operator, which learns of the drain from the machine's
        // state.
        (DisruptionReason::Evicted, Order::Unasked)
            if end.name.starts_with(&format!("default/{}-", Workload::Yielding.name())) =>
        {
            None
        }
        (DisruptionReason::Evicted, Order::Unasked) => Some("was evicted in a drain without an instruction"),
        (DisruptionReason::Evicted, Order::None) => Some("was evicted although its node was not drained"),
        (DisruptionReason::Deleted, _) => Some("was deleted without grace"),
        (DisruptionReason::NodeLost, _) => Some("was lost with its node"),
    }
}
