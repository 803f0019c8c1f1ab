//! Measures a shard on EC2's catalogue with production pods: in a burst, on a normal day, and after a restart.

use std::fmt;
use std::time::Duration;

use anyhow::{Result, ensure};
use bigfleet_real_data::{Offering, Pod, Source, offerings, shapes};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::cluster::ZONES;
use super::real_reports::RealCluster;
use crate::cluster::Model as _;
use crate::fleet::{Fleet, Setup, cluster_id, thousands};
use crate::operator::{Operator, Options};

/// The pods that each cluster deploys in the burst.
const PODS: usize = 100;
/// On a normal day, each cluster changes this often.
const CHANGE_INTERVAL: Duration = Duration::from_secs(300);
const TICK: Duration = Duration::from_millis(100);
/// What the small cluster asks for, again and again.
const PROBE: Pod = Pod { millicores: 1_500, mib: 3_000, gpus: 0 };

/// What the shard used in the three phases.
#[derive(Debug, Clone, Default)]
pub struct RealFleet {
    clusters: u32,
    boot: Duration,
    binds: u32,
    burst: Phase,
    changes: u32,
    day: Phase,
    reconnection: Phase,
}

#[derive(Debug, Clone, Default)]
struct Phase {
    elapsed: Duration,
    cpu: Duration,
    /// In bytes, since the shard started.
    peak_rss: f64,
    /// Of the small cluster, for a node.
    longest_wait: Duration,
}

/// EC2's offerings, each with 20 slots in each zone.
fn catalogue() -> Value {
    let class = |one: &Offering| {
        json!({
            "name": one.name(), "instance_type": one.of.instance_type, "count": 20 * ZONES.len(), "zones": ZONES,
            "capacity_type": one.capacity_type, "resources": one.allocatable(), "price_per_hour": one.price,
            "labels": { "kubernetes.io/arch": one.of.arch },
            "interruption_probability": if one.capacity_type == "spot" { 0.05 } else { 0.0 },
        })
    };
    offerings().iter().map(class).collect()
}

struct Run<'a> {
    setup: &'a Setup,
    fleet: Fleet,
    /// The first is the small one.
    clusters: Vec<RealCluster>,
}

impl Run<'_> {
    fn connect_all(&mut self) {
        let options = Options { reports: true, ..self.setup.operator.clone() };
        for (number, cluster) in (0..).zip(&self.clusters) {
            cluster.lock().forget_session();
            let (id, phase) = (cluster_id(number), f64::from(number % 100) / 100.0);
            let (addr, model) = (&self.fleet.shard.addr, Box::new(cluster.clone()));
            self.fleet.operators.push(Operator::start_with(
                addr,
                id,
                model,
                Vec::new(),
                &options,
                phase,
                (&[], None),
            ));
        }
    }

    fn send_rollup(&self, cluster: usize) {
        self.fleet.operators[cluster].set_needs(Vec::new());
    }

    /// Deploys web services and as many pods from the trace. Three workloads in ten are spread over the zones.
    fn deploy(&self, cluster: usize, pods: usize, seed: u64) {
        let all = [Source::Web, Source::Cpu].map(|source| shapes(source, pods / 2, seed));
        for (at, (pod, replicas)) in (seed..).zip(all.into_iter().flatten()) {
            self.clusters[cluster].lock().deploy(pod, replicas, at % 10 < 3);
        }
        self.send_rollup(cluster);
    }

    /// Spreads `changes` over `length`, and then waits until every pod has a node.
    async fn phase(&self, length: Duration, changes: u32, change: impl Fn(u32)) -> Result<Phase> {
        let (start, before) = (Instant::now(), self.fleet.shard.cpu()?);
        let (mut done, mut asked, mut longest_wait) = (0, None, Duration::ZERO);
        for tick in 0.. {
            let (now, is_settled) = (Instant::now(), self.fleet.status()?.settled);
            if self.clusters[0].is_satisfied() {
                longest_wait = longest_wait.max(asked.take().map_or(Duration::ZERO, |at| now - at));
                if done == changes && is_settled && now - start >= length {
                    break;
                }
                if done < changes {
                    self.clusters[0].lock().fill();
                    self.clusters[0].lock().deploy(PROBE, 1, false);
                    self.send_rollup(0);
                    asked = Some(now);
                }
            }
            ensure!(
                now - start < length + self.setup.limit,
                "pods are still pending after {:?}",
                now - start
            );
            while done < changes && length * done / changes <= now - start {
                change(done);
                done += 1;
            }
            let due = (tick % 10..self.clusters.len()).step_by(10);
            due.filter(|at| self.clusters[*at].lock().has_booted_node(now))
                .for_each(|at| self.send_rollup(at));
            sleep(TICK).await;
        }
        let (cpu, peak_rss) = (self.fleet.shard.cpu()? - before, self.fleet.shard.peak_rss()?);
        Ok(Phase { elapsed: start.elapsed(), cpu, peak_rss, longest_wait })
    }
}

impl RealFleet {
    /// The burst and the day each last for `window`, and until every pod has a node. Nodes join `boot` after their
    /// machine's configuration.
    ///
    /// # Errors
    /// When a session is lost, a machine with pods is taken, or pods are still pending at the time limit.
    pub async fn run(setup: &Setup, clusters: u32, window: Duration, boot: Duration) -> Result<Self> {
        let fleet = super::start(setup, clusters, &catalogue()).await?;
        let mut run =
            Run { setup, fleet, clusters: (0..=clusters).map(|n| RealCluster::new(n, boot)).collect() };
        run.connect_all();
        ensure!(run.fleet.settle().await?, "the sessions are not up after {:?}", setup.limit);

        let burst = run.phase(window, clusters, |n| run.deploy(n as usize + 1, PODS, n.into())).await?;
        let binds = run.fleet.status()?.binds;
        let changes = u32::try_from((window * clusters).as_millis().div_ceil(CHANGE_INTERVAL.as_millis()))?;
        let change = |n: u32| match (n % clusters) as usize + 1 {
            cluster if n.is_multiple_of(2) => run.deploy(cluster, 6, n.into()),
            cluster => {
                run.clusters[cluster].lock().empty_a_node();
                run.send_rollup(cluster);
            }
        };
        let day = run.phase(window, changes, change).await?;

        run.fleet.operators.clear();
        run.fleet.shard.restart().await?;
        run.connect_all();
        let reconnection = run.phase(setup.warm_up, 0, |_| ()).await?;
        run.fleet.stop().await;
        Ok(Self { clusters, boot, binds, burst, changes, day, reconnection })
    }
}

impl Phase {
    fn summary(&self, count: u32, unit: &str) -> String {
        let (cpu, elapsed, mib) =
            (self.cpu.as_secs_f64(), self.elapsed.as_secs_f64(), self.peak_rss / 1_048_576.0);
        let (each, cores) = (1e3 * cpu / f64::from(count), cpu / elapsed);
        let count = thousands(count);
        format!(
            "{count} {unit} in {elapsed:.0} s, {each:.1} ms of CPU each, {cores:.2} cores, at most {mib:.0} MiB"
        )
    }
}

impl fmt::Display for RealFleet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (clusters, boot) = (thousands(self.clusters), self.boot.as_secs());
        writeln!(
            f,
            "{clusters} clusters of {PODS} production pods, on EC2's instance types, with a boot of {boot} s"
        )?;
        writeln!(f, "  Burst: {}", self.burst.summary(self.binds, "binds"))?;
        writeln!(f, "  Normal day: {}", self.day.summary(self.changes, "changes"))?;
        writeln!(f, "  Reconnection: {}", self.reconnection.summary(self.clusters + 1, "sessions"))?;
        let [burst, day] = [&self.burst, &self.day].map(|phase| phase.longest_wait.as_secs_f64());
        writeln!(f, "  Longest wait of a small cluster: {burst:.1} s in the burst, {day:.1} s on the day")
    }
}
