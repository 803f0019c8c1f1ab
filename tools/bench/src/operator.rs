//! Measures how the operator's memory and CPU time grow with the size of its cluster.
//!
//! This covers the core with placement and the conversion of Kubernetes objects. The HTTP client, JSON
//! decoding and the pod controller are not measured.

mod cluster;
pub(crate) mod driver;
pub(crate) mod objects;

use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use bigfleet_proto::v1alpha1::shard_message::Payload;
use serde::{Deserialize, Serialize};

use self::cluster::{BLOCK, Cluster, DEPLOYMENTS_PER_BLOCK, Object, PODS_PER_NODE};
use self::driver::Driver;
use crate::compare::digits;
use crate::cpu;
use crate::figures::{Figures, json_of, median};
use crate::measure::{peak_rss, rss};
use crate::numbers::{millis, to_f64};

/// The ratio of pods between the larger and the smaller cluster.
const FACTOR: u32 = 10;
const MINUTE: Duration = Duration::from_secs(60);
/// How many virtual minutes are measured while idle, and again while pods arrive that fit on existing nodes.
const MINUTES: u32 = 5;
/// Pods that need a machine; one arrives every three seconds.
const LARGE_PODS: u32 = 20;

/// The operator's resource usage in one cluster. Times are milliseconds of CPU time.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Usage {
    /// By how much the process's peak resident memory grew during start-up.
    pub memory_mb: f64,
    /// From the first listed object to the first roll-up.
    pub start_ms: f64,
    /// For a minute in which nothing changes.
    pub idle_ms: f64,
    /// For a pod that is pending and then bound to a node with room, beyond idling.
    pub pod_ms: f64,
    /// For a pod that is listed as a unit and then bound to a new node, beyond idling.
    pub machine_ms: f64,
}

/// Measures clusters of `pods` and ten times as many pods in turn, `runs` times, each in a process of `program`.
///
/// # Errors
/// A measurement fails.
pub fn compare(program: &Path, pods: u32, runs: u32) -> Result<Figures> {
    let sizes = [pods, pods.saturating_mul(FACTOR)];
    let mut usages: [Vec<Usage>; 2] = Default::default();
    for _ in 0..runs {
        for (size, usages) in sizes.iter().zip(&mut usages) {
            usages.push(json_of(program, &["operator-of", &size.to_string()])?);
        }
    }
    let mut figures = Figures::default();
    figures.heading(format!("The operator's growth from {} to {} pods", sizes[0], sizes[1]));
    let mut row = |name: &str, unit: &str, limit: Option<f64>, of: fn(&Usage) -> f64| {
        let [small, large] = usages.each_ref().map(|usages| median(usages.iter().map(of)));
        // The figures are differences, which noise can make negative. That must not count as no growth.
        let growth = if small > 0.0 && large > 0.0 { large / small } else { f64::NAN };
        let detail = format!("{} to {} {unit}", digits(small), digits(large));
        match limit {
            Some(limit) => figures.at_most(name, growth, limit, &detail),
            None => figures.show(name, format!("{growth:.3} {detail}")),
        }
    };
    row("memory", "MB", Some(12.0), |usage| usage.memory_mb);
    row("CPU for start-up", "ms", Some(12.0), |usage| usage.start_ms);
    row("CPU for one more pod", "ms", Some(2.0), |usage| usage.pod_ms);
    row("CPU for one more pod and its new node", "ms", Some(2.0), |usage| usage.machine_ms);
    row("CPU for an idle minute", "ms", None, |usage| usage.idle_ms);
    Ok(figures)
}

/// Compares the CPU time of an idle minute at ten times `pods` with that of another build, alternately, `runs` times.
///
/// # Errors
/// A measurement fails.
pub fn compare_idle(program: &Path, baseline: &Path, pods: u32, runs: u32) -> Result<Figures> {
    let pods = pods.saturating_mul(FACTOR).to_string();
    let idle = |program| json_of(program, &["operator-of", &pods]).map(|usage: Usage| usage.idle_ms);
    let pairs = (0..runs).map(|_| Ok([idle(program)?, idle(baseline)?])).collect::<Result<Vec<_>>>()?;
    let [own, other] = [0, 1].map(|at| median(pairs.iter().map(|pair| pair[at])));
    let mut figures = Figures::default();
    figures.heading(format!("The operator at {pods} pods, against the baseline"));
    figures.at_most(
        "CPU for an idle minute",
        own / other,
        2.0,
        &format!("{} against {} ms", digits(own), digits(other)),
    );
    Ok(figures)
}

/// Measures one cluster in this process.
///
/// # Errors
/// The cluster is too small, or the operator does not behave as the benchmark expects.
pub fn measure(pods: u32) -> Result<Usage> {
    let least = 2 * BLOCK * PODS_PER_NODE;
    ensure!(pods >= least, "a cluster of {pods} pods is too small; give at least {least}");
    let (rss_before, nodes) = (rss()?, pods / PODS_PER_NODE);
    let mut run = Run { driver: Driver::new(), cluster: Cluster::new()?, nodes };
    let start = run.start()?;
    let memory = peak_rss()?.saturating_sub(rss_before);
    // Let the timers that begin at start-up expire.
    run.driver.pass(2 * MINUTE)?;
    run.expect_rest()?;

    // Alternate idle and busy minutes, so that both see the same background load.
    let (mut idle, mut busy) = (Duration::ZERO, Duration::ZERO);
    for minute in 0..MINUTES {
        idle += timed(|| run.driver.pass(MINUTE))?;
        busy += run.add_pods(minute * 60)?;
    }
    let with_machines = run.add_large_pods()?;
    let idle_ms = millis(idle) / f64::from(MINUTES);
    Ok(Usage {
        memory_mb: to_f64(memory) / 1e6,
        start_ms: millis(start),
        idle_ms,
        pod_ms: (millis(busy) - millis(idle)) / f64::from(MINUTES * 60),
        machine_ms: (millis(with_machines) - idle_ms) / f64::from(LARGE_PODS),
    })
}

fn timed(work: impl FnOnce() -> Result<()>) -> Result<Duration> {
    let (result, took) = cpu::timed(work)?;
    result.map(|()| took)
}

struct Run {
    driver: Driver,
    cluster: Cluster,
    nodes: u32,
}

impl Run {
    /// Returns the CPU time of start-up. Objects are built untimed in batches, and freed after each like list
    /// pages.
    fn start(&mut self) -> Result<Duration> {
        let (mut objects, mut took) = (self.cluster.daemon_sets()?, Duration::ZERO);
        for first in (0..self.nodes).step_by(BLOCK as usize) {
            objects.extend(self.cluster.block(first, self.nodes)?);
            took += cpu::timed(|| self.observe(&objects))?.1;
            objects.clear();
        }
        took += timed(|| self.driver.connect((0..self.nodes).map(cluster::machine)))?;
        self.driver.frame(Payload::PriceList(cluster::prices()));
        ensure!(self.driver.core.counters().rollups > 0, "the operator sends no roll-up after its start");
        Ok(took)
    }

    /// For a minute, a pod arrives every second and is bound half a second later. `first` numbers the first one.
    fn add_pods(&mut self, first: u32) -> Result<Duration> {
        let mut pods = Vec::new();
        for number in first..first + 60 {
            let (block, slot) = (number * 7 % (self.nodes / BLOCK), 1 + number % (DEPLOYMENTS_PER_BLOCK - 1));
            // Choose a node outside the block, because all nodes in it already have a replica.
            let node = ((block + 1) * BLOCK + slot) % self.nodes;
            pods.push(self.cluster.new_pod(&cluster::deployment(block, slot)?, node)?);
        }
        let mut assigned = 0;
        let took = timed(|| {
            for state in pods.iter().flatten() {
                self.observe(state);
                self.driver.pass(Duration::from_millis(500))?;
                assigned += self.pending("assigned");
            }
            Ok(())
        })?;
        ensure!(assigned == 60, "the operator found room for {assigned} of 60 pods");
        self.expect_rest()?;
        Ok(took)
    }

    /// For a minute, pods arrive that fit on no node. Each gets a new one two seconds later.
    fn add_large_pods(&mut self) -> Result<Duration> {
        let mut pods = Vec::new();
        for node in self.nodes..self.nodes + LARGE_PODS {
            let [pending, bound] = self.cluster.new_pod(&cluster::large_deployment(node)?, node)?;
            pods.push((pending, cluster::machine(node), self.cluster.node(node)?, bound));
        }
        self.nodes += LARGE_PODS;
        let took = timed(|| {
            for (pending, machine, node, bound) in &pods {
                self.observe(pending);
                self.driver.pass(Duration::from_secs(2))?;
                ensure!(self.driver.listed_pods == 1, "a pod without room is not in the roll-up");
                self.driver.frame(Payload::NodeStateUpdate(machine.clone()));
                self.observe(node);
                self.observe(bound);
                self.driver.pass(Duration::from_secs(1))?;
            }
            Ok(())
        })?;
        self.expect_rest()?;
        Ok(took)
    }

    fn observe(&mut self, objects: &[Object]) {
        objects
            .iter()
            .filter_map(Object::observation)
            .for_each(|observation| self.driver.observe(observation));
    }

    fn pending(&self, state: &str) -> u64 {
        self.driver.core.placement_stats().pending_pods.get(state).copied().unwrap_or(0)
    }

    /// Fails unless placement is active, every node is busy and no pod is pending.
    fn expect_rest(&self) -> Result<()> {
        let (stats, patches) = (self.driver.core.placement_stats(), self.driver.node_patches);
        let is_at_rest = stats.active
            && stats.nodes.get("busy") == Some(&self.nodes.into())
            && stats.pending_pods.values().all(|pods| *pods == 0)
            && patches == 0;
        ensure!(
            is_at_rest,
            "the cluster of {} nodes is not at rest: {stats:?}, {patches} node patches",
            self.nodes
        );
        Ok(())
    }
}
