//! Measures the CPU cost of a dashboard page, and the load that viewers put on the shard.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;
use tokio::time::{Instant, sleep_until};

use crate::fleet::{Fleet, Setup, Size};
use crate::process::Server;

/// The lists whose pages are measured.
pub const LISTS: [&str; 3] = ["needs/query", "machines", "sessions"];
/// The API paths that a viewer requests with Home, Needs, Machines and Cost open at once.
const VIEW: [&str; 8] = [
    "shards",
    "overview",
    "history",
    "actions?limit=8",
    "needs/query",
    "machines",
    "machine-facets",
    "cost/summary",
];
/// How often a page refreshes.
const REFRESH: Duration = Duration::from_secs(2);
const BOUND_PERCENT: u32 = 80;

/// A fleet with a dashboard. Dropping it kills the processes.
#[derive(Debug)]
pub struct Watched {
    fleet: Fleet,
    dashboard: Server,
    _folder: TempDir,
}

impl Watched {
    /// Starts a fleet with 80% of its machines bound, and a dashboard for it.
    ///
    /// # Errors
    /// When a process or session does not start within the limit.
    pub async fn start(setup: &Setup, size: Size) -> Result<Self> {
        let (fleet, folder) = (Fleet::start(setup, size, BOUND_PERCENT).await?, tempfile::tempdir()?);
        let args = ["dashboard", "--listen=127.0.0.1:0", "--rate-limit=0", "--shard-addr", &fleet.shard.addr];
        let dashboard = Server::start(&setup.exe, &args, folder.path().join("dashboard.log")).await?;
        Ok(Self { fleet, dashboard, _folder: folder })
    }

    async fn read(&self, path: &str) -> Result<String> {
        let (status, body) =
            self.dashboard.get_from(&self.dashboard.addr, &format!("/api/v1/{path}")).await?;
        ensure!(status.is_success(), "{path}: {status} {body}");
        Ok(body)
    }

    /// Returns the mean CPU time of shard and dashboard for a page of one of [`LISTS`].
    ///
    /// Each of the `pages` has a different size, from 100 rows up, so none comes from the cache.
    ///
    /// # Errors
    /// When a page is refused or lacks rows.
    pub async fn page_cpu(&self, list: &str, pages: u32) -> Result<Duration> {
        let cpu = || anyhow::Ok(self.fleet.shard.cpu()? + self.dashboard.cpu()?);
        let before = cpu()?;
        for rows in 100..100 + pages {
            let page: serde_json::Value =
                serde_json::from_str(&self.read(&format!("{list}?limit={rows}")).await?)?;
            let found = page.as_object().and_then(|page| page.values().find_map(|member| member.as_array()));
            let found = found.with_context(|| format!("{list} has no rows"))?.len();
            ensure!(found == rows as usize, "{list} has {found} rows instead of {rows}");
        }
        Ok((cpu()? - before) / pages)
    }

    /// Returns the shard's CPU time while `viewers` viewers each refresh `refreshes` times, evenly spread in
    /// time.
    ///
    /// # Errors
    /// When a request is refused.
    pub async fn shard_cpu(&self, viewers: u32, refreshes: u32) -> Result<Duration> {
        let (start, before) = (Instant::now(), self.fleet.shard.cpu()?);
        let viewer = async |number: u32| {
            for refresh in 0..refreshes {
                sleep_until(start + REFRESH * refresh + REFRESH * number / viewers).await;
                futures::future::try_join_all(VIEW.map(|path| self.read(path))).await?;
            }
            anyhow::Ok(())
        };
        futures::future::try_join_all((0..viewers).map(viewer)).await?;
        sleep_until(start + REFRESH * refreshes).await;
        Ok(self.fleet.shard.cpu()? - before)
    }

    /// Returns the 99th percentile of the shard's cycle time during `window`, as the upper bound of a
    /// histogram bucket.
    ///
    /// Meanwhile each of the `clients` continuously requests pages of different sizes, which defeats the
    /// cache.
    ///
    /// # Errors
    /// When a request is refused, or no cycle ran.
    pub async fn cycle_p99(&self, clients: usize, window: Duration) -> Result<Duration> {
        let (end, before) = (Instant::now() + window, self.fleet.shard.metrics().await?);
        let client = async |number: usize| {
            let sizes = (1 + number..=500).step_by(clients);
            let paths = sizes.flat_map(|rows| LISTS.map(|list| format!("{list}?limit={rows}")));
            for path in paths.cycle().take_while(|_| Instant::now() < end) {
                self.read(&path).await?;
            }
            anyhow::Ok(())
        };
        futures::future::try_join_all((0..clients).map(client)).await?;
        sleep_until(end).await;
        let seconds =
            self.fleet.shard.metrics().await?.p99_since(&before, "bigfleet_shard_cycle_duration_seconds")?;
        Ok(Duration::try_from_secs_f64(seconds)?)
    }

    /// The dashboard's peak resident memory, in bytes.
    ///
    /// # Errors
    /// When the dashboard has exited.
    pub fn peak_rss(&self) -> Result<f64> {
        self.dashboard.peak_rss()
    }

    /// Kills the processes and waits for them to exit.
    pub async fn stop(self) {
        self.dashboard.stop().await;
        self.fleet.stop().await;
    }
}
