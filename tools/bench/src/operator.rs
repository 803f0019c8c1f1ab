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
const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_secs(60);
/// How many virtual minutes are measured while idle, and again while pods arrive that fit on existing nodes.
const MINUTES: u32 = 5;
/// Pods that need a machine; one arrives every three seconds.
const LARGE_PODS: u32 = 20;

/// The operator's resource usage in one cluster. Times are milliseconds of CPU time.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Usage {
    /// By how much the process's peak resident memory grew during start-up.
    pub memory_mb: f64,
    /// From the first listed object to the first roll-up.
    pub start_ms: f64,
    /// For a minute in which nothing changes.
    pub idle_ms: f64,
    /// For a pod that is pending and then bound to a node with room, without periodic work.
    pub pod_ms: f64,
    /// For a pod that is listed as a unit and then bound to a new node, without periodic work.
    pub machine_ms: f64,
    /// For a minute in which 20 such nodes join, with all periodic work.
    pub growing_ms: f64,
    /// For a minute in which 60 pods arrive that have room, with all periodic work.
    pub changing_ms: f64,
    /// The longest poll after start-up, with its plan.
    pub longest_plan_ms: f64,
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
        let growth = large / small;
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
    row("CPU for a minute with new nodes", "ms", None, |usage| usage.growing_ms);
    row("CPU for a minute with new pods", "ms", None, |usage| usage.changing_ms);
    row("CPU for the longest plan", "ms", None, |usage| usage.longest_plan_ms);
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
    run.driver.longest_poll = Duration::ZERO;

    let (mut idle, mut small_pods) = (Duration::ZERO, Vec::new());
    for minute in 0..MINUTES {
        idle += timed(|| run.driver.pass(MINUTE))?;
        for number in minute * 60..(minute + 1) * 60 {
            small_pods.push(run.add_pod(number)?);
        }
        run.expect_rest()?;
    }
    let large_pods = (0..LARGE_PODS).map(|_| run.add_large_pod()).collect::<Result<Vec<_>>>()?;
    run.expect_rest()?;
    Ok(Usage {
        memory_mb: to_f64(memory) / 1e6,
        start_ms: millis(start),
        idle_ms: millis(idle) / f64::from(MINUTES),
        pod_ms: event_ms(&small_pods),
        machine_ms: event_ms(&large_pods),
        growing_ms: millis(large_pods.iter().flatten().sum()),
        changing_ms: millis(small_pods.iter().flatten().sum()) / f64::from(MINUTES),
        longest_plan_ms: millis(run.driver.longest_poll),
    })
}

/// The cost of one event: the sum of the medians of its steps.
///
/// A step lasts at most a second, so most contain no periodic work. Subtracting the idle time instead would not do,
/// because in a large cluster its noise exceeds the cost of an event.
fn event_ms<const STEPS: usize>(events: &[[Duration; STEPS]]) -> f64 {
    (0..STEPS).map(|step| median(events.iter().map(|event| millis(event[step])))).sum()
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
        cluster::pools().for_each(|pool| self.driver.observe(pool));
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

    /// A pod arrives and is bound half a second later. Returns the CPU time of both half seconds.
    fn add_pod(&mut self, number: u32) -> Result<[Duration; 2]> {
        let (block, slot) = (number * 7 % (self.nodes / BLOCK), 1 + number % (DEPLOYMENTS_PER_BLOCK - 1));
        // Choose a node outside the block, because all nodes in it already have a replica.
        let node = ((block + 1) * BLOCK + slot) % self.nodes;
        let [pending, bound] = self.cluster.new_pod(&cluster::deployment(block, slot)?, node)?;
        let arrival = self.step(&pending, SECOND / 2)?;
        ensure!(self.pending("assigned") == 1, "the operator found no room for pod {number}");
        let binding = self.step(&bound, SECOND / 2)?;
        ensure!(self.pending("assigned") == 0, "the operator still counts pod {number} as pending");
        Ok([arrival, binding])
    }

    /// A pod that fits on no node arrives, and gets a new one two seconds later. Returns the CPU time of three seconds.
    fn add_large_pod(&mut self) -> Result<[Duration; 3]> {
        let node = self.nodes;
        self.nodes += 1;
        let [pending, bound] = self.cluster.new_pod(&cluster::large_deployment(node)?, node)?;
        let (arrival, listing) = (self.step(&pending, SECOND)?, self.step(&[], SECOND)?);
        ensure!(self.driver.listed_pods == 1, "a pod without room is not in the roll-up");
        let (machine, mut joined) = (cluster::machine(node), self.cluster.node(node)?);
        joined.extend(bound);
        let ((), announcement) = cpu::timed(|| self.driver.frame(Payload::NodeStateUpdate(machine)))?;
        Ok([arrival, listing, announcement + self.step(&joined, SECOND)?])
    }

    /// Delivers the objects, lets virtual time pass, and returns the CPU time of both.
    fn step(&mut self, objects: &[Object], length: Duration) -> Result<Duration> {
        timed(|| {
            self.observe(objects);
            self.driver.pass(length)
        })
    }

    fn observe(&mut self, objects: &[Object]) {
        objects.iter().filter_map(Object::input).for_each(|input| self.driver.observe(input));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn periodic_work_in_any_step_does_not_count_as_the_cost_of_an_event() {
        let events = [[500, 2], [1, 700], [1, 2]].map(|event| event.map(Duration::from_millis));
        assert_eq!(event_ms(&events), 3.0);
    }
}
