//! Measures a shard whose clusters have many sizes of pods, and whose provider has many instance types.

mod cluster;
pub mod real;
mod real_reports;

use std::fmt;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep, timeout};

use self::cluster::{MixedCluster, SHAPES, ZONES};
use crate::fleet::{Fleet, Setup, Size, cluster_id, thousands};
use crate::operator::{Operator, Options};

const INSTANCE_TYPES: u32 = 300;
/// About how often a real operator sends a roll-up while pods are pending.
const ROLLUP_INTERVAL: Duration = Duration::from_secs(1);

/// What the shard used while empty clusters deployed all their workloads, and afterwards.
#[derive(Debug, Clone)]
pub struct Deployment {
    clusters: u32,
    pods: u32,
    binds: u32,
    elapsed: Duration,
    cpu: Duration,
    steady_cpu_percent: f64,
    rss: f64,
}

/// 50 families of six sizes each. The cheapest sell out, so that later pods need other types.
fn catalogue(clusters: u32) -> Value {
    let class = |number: u32| {
        let (cores, family) = (2_u32 << (number % 6), number / 6);
        let (name, gib) = (format!("f{family}-{cores}"), cores * (2 << (family % 3)));
        let price = (0.034 * f64::from(cores) + 0.004 * f64::from(gib)) * (1.0 + 0.01 * f64::from(family));
        json!({
            "name": name, "instance_type": name, "count": 3 * clusters, "zones": ZONES,
            "resources": { "cpu": cores.to_string(), "memory": format!("{gib}Gi") },
            "price_per_hour": (price * 1e4).round() / 1e4,
        })
    };
    (0..INSTANCE_TYPES).map(class).collect()
}

/// Starts a shard without clusters, and a provider with these classes of machines. They use no TLS.
async fn start(setup: &Setup, clusters: u32, catalogue: &Value) -> Result<Fleet> {
    let file = tempfile::NamedTempFile::with_suffix(".json").context("cannot create a temporary file")?;
    std::fs::write(&file, catalogue.to_string()).context("cannot write the catalogue")?;
    let (setup, flags) =
        (Setup { tls: false, ..setup.clone() }, [format!("--archetypes={}", file.path().display())]);
    let processes = Fleet::start_processes(&setup, Size { machines: 0, sessions: clusters }, 0, &[], &flags);
    timeout(setup.limit, processes).await.context("the processes do not become ready")?
}

impl Deployment {
    /// Runs until every pod has a node, and then for `window` with unchanged demand. It uses node reports and no TLS.
    ///
    /// # Errors
    /// When the fleet fails, or pods are still pending at the time limit.
    pub async fn run(setup: &Setup, clusters: u32, window: Duration) -> Result<Self> {
        let mut fleet = start(setup, clusters, &catalogue(clusters)).await?;
        let rollup_interval = setup.operator.rollup_interval.min(ROLLUP_INTERVAL);
        let options = Options { reports: true, rollup_interval, ..setup.operator.clone() };
        let (start, before, mut pods) = (Instant::now(), fleet.shard.cpu()?, 0);
        for number in 0..clusters {
            let (model, phase) =
                (Box::new(MixedCluster::new(number)), f64::from(number) / f64::from(clusters));
            pods += model.pods();
            let (addr, id) = (&fleet.shard.addr, cluster_id(number));
            fleet.operators.push(Operator::start_with(
                addr,
                id,
                model,
                Vec::new(),
                &options,
                phase,
                (&[], None),
            ));
        }
        ensure!(fleet.settle().await?, "pods are still pending after {:?}", setup.limit);
        let (elapsed, after) = (start.elapsed(), fleet.shard.cpu()?);
        sleep(window).await;
        let steady_cpu_percent = 100.0 * (fleet.shard.cpu()? - after).div_duration_f64(window);
        let (binds, rss) = (fleet.status()?.binds, fleet.shard.rss()?);
        fleet.stop().await;
        Ok(Self { clusters, pods, binds, elapsed, cpu: after - before, steady_cpu_percent, rss })
    }
}

impl fmt::Display for Deployment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [clusters, pods, binds] = [self.clusters, self.pods, self.binds].map(thousands);
        let ms_per = |count: u32| 1e3 * self.cpu.as_secs_f64() / f64::from(count);
        writeln!(f, "{clusters} clusters of {SHAPES} workloads, on {INSTANCE_TYPES} instance types")?;
        writeln!(f, "  {pods} pods got {binds} machines in {:.0} s", self.elapsed.as_secs_f64())?;
        writeln!(f, "  CPU: {:.2} ms per pod, {:.1} ms per bind", ms_per(self.pods), ms_per(self.binds))?;
        writeln!(f, "  Afterwards: {:.1} % of a core, {:.0} MB", self.steady_cpu_percent, self.rss / 1e6)
    }
}
