//! The clusters, programs and hosts of one scene, with functions that wait for conditions and report checks.

mod ending;
mod fleet;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use bigfleet_harness::{Launcher, Programs};
use serde_json::Value;

use super::super::fleet::NAMESPACE;
use super::super::install::pods::Pods;
use super::super::kubebox::Kubebox;
use super::super::world::ensure;
use super::backend;
use super::cluster::Cluster;
use super::host::Host;
use super::tokens::Tokens;

/// The polling interval.
const TICK: Duration = Duration::from_secs(1);
/// The limit of one wait, in ticks. Counting ticks gives a busy machine more time.
const PATIENCE: u32 = 300;
/// The same with BigFleet's default timers, of which the longest is ten minutes.
const PATIENCE_WITH_DEFAULT_TIMERS: u32 = 1200;

/// An error that waiting will not cure.
#[derive(Debug)]
pub(super) struct Final(pub(super) String);

impl std::fmt::Display for Final {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.0)
    }
}

pub(super) struct Lab {
    pub(super) folder: PathBuf,
    pub(super) kubebox: Kubebox,
    pub(super) default_timers: bool,
    /// The flags with which `bigfleet ctl` reaches the shard.
    pub(super) ctl_flags: &'static [&'static str],
    /// The processes of the charts' pods in the first cluster, if the scene installs the charts.
    pub(super) pods: Option<Pods>,
    /// The arguments of the program of `--script`.
    pub(super) script_args: Vec<String>,
    /// Dropped before the clusters, so that their logs do not end in connection errors.
    programs: Programs,
    clusters: Vec<Cluster>,
    launcher: Launcher,
    tokens: Tokens,
    began: Instant,
    failed_checks: usize,
}

impl Lab {
    /// An empty lab in a scene's folder.
    pub(super) fn new(folder: &Path, default_timers: bool) -> Result<Self> {
        Ok(Self {
            folder: folder.to_owned(),
            kubebox: Kubebox::find_or_build()?,
            launcher: Launcher::new(&folder.with_file_name("programs/bigfleet"), folder),
            default_timers,
            ctl_flags: &[],
            pods: None,
            script_args: Vec::new(),
            programs: Programs::default(),
            clusters: Vec::new(),
            tokens: Tokens::watch(),
            began: Instant::now(),
            failed_checks: 0,
        })
    }

    /// Plays a scene, and then makes the checks that hold for all scenes.
    pub(super) fn play(mut self, scene: fn(&mut Self) -> Result<()>) -> Result<()> {
        let played = scene(&mut self);
        let recorded = self.record_state().context("cannot record the final state");
        played.and(recorded)?;
        self.check_ending()?;
        ensure(self.failed_checks == 0, || format!("{} checks failed", self.failed_checks))
    }

    /// A path in the run's folder, which all scenes share.
    pub(super) fn shared(&self, path: &str) -> PathBuf {
        self.folder.with_file_name(path)
    }

    /// Starts a control plane without BigFleet.
    pub(super) fn add_cluster(&mut self, id: &'static str) -> Result<()> {
        self.clusters.push(Cluster::start(id, self.clusters.len(), &self.kubebox, &self.folder)?);
        Ok(())
    }

    /// The first cluster.
    pub(super) fn a(&self) -> &Cluster {
        &self.clusters[0]
    }

    /// The second cluster.
    pub(super) fn b(&self) -> &Cluster {
        &self.clusters[1]
    }

    /// Reports a check. The scene goes on if it has failed.
    pub(super) fn check(&mut self, what: &str, look: impl FnOnce(&Self) -> Result<()>) {
        let result = look(self);
        self.report(what, &result);
    }

    fn report<T>(&mut self, what: &str, result: &Result<T>) {
        let seconds = self.began.elapsed().as_secs();
        match result {
            Ok(_) => println!("{seconds:4} s  ok    {what}"),
            Err(error) => println!("{seconds:4} s  FAIL  {what}: {error:#}"),
        }
        self.failed_checks += usize::from(result.is_err());
    }

    /// Retries `look` until it succeeds, and reports that as a check. The scene ends if it never does.
    /// An error that is [`Final`] ends the wait at once.
    pub(super) fn until<T>(&mut self, what: &str, look: impl FnMut(&Self) -> Result<T>) -> Result<T> {
        let patience = if self.default_timers { PATIENCE_WITH_DEFAULT_TIMERS } else { PATIENCE };
        self.within(patience, what, look)?.context("the scene cannot go on")
    }

    /// Retries `look` for `seconds`, and reports that as a check. The scene goes on if it never succeeds.
    pub(super) fn within<T>(
        &mut self,
        seconds: u32,
        what: &str,
        mut look: impl FnMut(&Self) -> Result<T>,
    ) -> Result<Option<T>> {
        let mut result = look(self);
        for _ in 0..seconds {
            if result.as_ref().err().is_none_or(anyhow::Error::is::<Final>) {
                break;
            }
            self.tick()?;
            result = look(self);
        }
        self.report(what, &result);
        Ok(result.ok())
    }

    /// Checks that `look` succeeds throughout `seconds`.
    pub(super) fn during(
        &mut self,
        seconds: u32,
        what: &str,
        look: impl Fn(&Self) -> Result<()>,
    ) -> Result<()> {
        let (end, mut result) = (Instant::now() + TICK * seconds, look(self));
        while result.is_ok() && Instant::now() < end {
            self.tick()?;
            result = look(self);
        }
        self.report(what, &result);
        Ok(())
    }

    /// Sleeps for one tick. Fails if a program has exited.
    fn tick(&mut self) -> Result<()> {
        std::thread::sleep(TICK);
        self.programs.check()?;
        for cluster in &mut self.clusters {
            cluster.plane.check()?;
            cluster.api.check()?;
            self.tokens.record(cluster)?;
        }
        if let Some(pods) = &mut self.pods {
            pods.sync_with(self.clusters[0].api.list(&format!("/api/v1/namespaces/{NAMESPACE}/pods"))?)?;
        }
        Ok(())
    }

    /// The host on which the app's pod is ready.
    pub(super) fn host_of(&self, cluster: &Cluster, app: &str) -> Result<Host> {
        let node = cluster.ready_pod(app)?["spec"]["nodeName"].take();
        let host = Host::existing(&self.folder).find(|host| node == host.name());
        host.with_context(|| format!("the pod is on {node}, which does not exist"))
    }

    /// Fails unless the app's pod is ready on `host`.
    pub(super) fn runs_on(&self, cluster: &Cluster, app: &str, host: &Host) -> Result<()> {
        let found = self.host_of(cluster, app)?;
        ensure(found == *host, || format!("the pod is on {}", found.name()))
    }

    /// The output of `bigfleet ctl`.
    pub(super) fn ctl(&self, args: &[&str]) -> Result<String> {
        self.launcher.output(&[&["ctl"], self.ctl_flags, args].concat())
    }

    /// A machine in this state, as the shard sees it.
    pub(super) fn machine_in(&self, state: &str) -> Result<Value> {
        let machines: Vec<Value> = serde_json::from_str(&self.ctl(&["machines", "--output=json"])?)?;
        match machines.iter().find(|machine| machine["state"] == state) {
            Some(machine) => Ok(machine.clone()),
            None => {
                let describe = |it: &Value| format!("{} {} {}", it["id"], it["state"], it["last_error"]);
                let used = machines.iter().filter(|machine| machine["state"] != "Speculative");
                bail!("the machines with a host are [{}]", Vec::from_iter(used.map(describe)).join(", "))
            }
        }
    }

    /// Fails unless the provider has begun each operation exactly that often.
    pub(super) fn operations(&self, expected: &[(&str, usize)]) -> Result<()> {
        expected.iter().try_for_each(|(operation, times)| {
            let found = backend::count(&self.folder, operation);
            ensure(found == *times, || {
                format!("the provider has begun {operation} {found} times, not {times}")
            })
        })
    }

    /// Fails while a host exists.
    pub(super) fn no_host(&self) -> Result<()> {
        let hosts = Vec::from_iter(Host::existing(&self.folder).map(|host| host.name()));
        ensure(hosts.is_empty(), || format!("{} exist", hosts.join(", ")))
    }
}
