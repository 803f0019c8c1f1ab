//! A testbed of clusters, their hosts and BigFleet's programs, with functions that wait for conditions.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::Write as _;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use bigfleet_case_file::{Class, Count, Figure};
use bigfleet_harness::{Invocation, Launcher, Program, Programs, free_ports};
use serde_json::Value;

use super::super::world::ensure;
use super::cluster::Cluster;
use super::hosts::{BOOT_SCRIPT, Hosts, TEMPLATE};
use super::setup::Setup;

const ZONE: &str = "topology.kubernetes.io/zone";
/// The polling interval.
const TICK: Duration = Duration::from_millis(500);
/// The timeout for one condition. Generous, so that a slow machine does not fail a case.
const TIMEOUT: Duration = Duration::from_secs(300);

/// The timers that are divided by the speed: program, flag, default and minimum in seconds. Timeouts on
/// Kubernetes have a high minimum, because Kubernetes itself is not sped up.
const TIMERS: [(&str, &str, u32, u32); 8] = [
    ("shard", "--cycle-interval", 10, 1),
    ("shard", "--reclaim-after", 60, 1),
    ("operator", "--rollup-interval", 10, 1),
    ("operator", "--replace-after", 60, 1),
    ("operator", "--scheduler-timeout", 30, 20),
    ("operator", "--startup-taint-timeout", 60, 30),
    ("operator", "--drain-stall-timeout", 120, 40),
    ("operator", "--node-failure-timeout", 600, 60),
];

/// The clusters and processes of one run. Dropping it kills the processes.
#[derive(Debug)]
pub(super) struct Testbed {
    /// Dropped first, so that their logs do not end in connection errors.
    programs: Programs,
    /// By name: each program without the case's flags and the shortened timers.
    plain: BTreeMap<String, Invocation>,
    pub(super) clusters: Vec<Cluster>,
    /// One for each cluster.
    hosts: Vec<Hosts>,
    pub(super) launcher: Launcher,
    /// The working directory of the programs.
    pub(super) folder: PathBuf,
    speed: u32,
    pod_demand: bool,
    /// More arguments of every operator, which a restart keeps.
    pub(super) operator_args: Vec<&'static str>,
    provider: String,
    pub(super) shard: String,
    transcript: File,
    began: Instant,
    /// The clock that waits use. A tick adds at most 1.5 times `TICK`, so slow API servers do not use up
    /// timeouts.
    clock: Duration,
    /// The clusters' summaries, and the clock when they last changed.
    summaries: Vec<String>,
    changed: Duration,
}

impl Testbed {
    /// Starts a control plane for each of `ids`, without BigFleet's programs.
    pub(super) fn new(setup: &Setup<'_>, ids: &[&'static str], classes: &[Class]) -> Result<Self> {
        let folder = setup.folder;
        let declared: Vec<&Value> = classes.iter().map(|class| &class.declared).collect();
        std::fs::write(folder.join("machines.json"), serde_json::to_string_pretty(&declared)?)?;
        std::fs::write(folder.join("boot.sh"), BOOT_SCRIPT)?;
        std::fs::write(folder.join("bootstrap.tmpl"), TEMPLATE)?;
        let launcher = Launcher::new(setup.executable, folder);
        let clusters = ids.iter().map(|id| Cluster::start(id, setup, &launcher)).collect::<Result<_>>()?;
        let [provider, shard] = free_ports()?.map(|port: u16| format!("127.0.0.1:{port}"));
        Ok(Self {
            programs: Programs::default(),
            plain: BTreeMap::new(),
            clusters,
            hosts: ids.iter().map(|_| Hosts::new(folder, classes, setup.speed)).collect(),
            launcher,
            folder: folder.to_owned(),
            speed: setup.speed,
            pod_demand: setup.pod_demand,
            operator_args: Vec::new(),
            provider,
            shard,
            transcript: File::create(folder.join("transcript.log"))?,
            began: Instant::now(),
            clock: Duration::ZERO,
            summaries: vec![String::new(); ids.len()],
            changed: Duration::ZERO,
        })
    }

    /// Keeps BigFleet's default timers, and takes waits as written. The hosts keep their speed. Call it before
    /// [`Self::start`].
    pub(super) fn use_real_time(&mut self) {
        self.speed = 1;
    }

    /// Starts the provider, the shard, and each cluster's operator and any pod controller. Each of `flags` is a
    /// program followed by more flags for it.
    pub(super) fn start(&mut self, flags: &[Vec<String>]) -> Result<()> {
        let provider = Invocation::fakecloud("provider", &self.provider)?;
        self.launch(provider.flag("boot-command", "sh boot.sh").flag("archetypes", "machines.json"), flags)?;
        self.start_on(&[format!("--provider-addr={}", self.provider)], flags)
    }

    /// [`Self::start`] without the provider. `providers` are the shard's flags for those that the caller has launched.
    pub(super) fn start_on(&mut self, providers: &[String], flags: &[Vec<String>]) -> Result<()> {
        self.launch(Invocation::shard("shard", &self.shard)?.with(providers), flags)?;
        for at in 0..self.clusters.len() {
            let Cluster { id, operator_config, controller_config, .. } = &self.clusters[at];
            let mut operator =
                Invocation::operator(&format!("operator-{id}"), id, &self.shard, operator_config)?
                    .without_leader_election()
                    .flag("bootstrap-template-file", "bootstrap.tmpl")
                    .with(&self.operator_args);
            if self.pod_demand {
                operator = operator.with(more_flags("pod-controller", flags, self.speed));
            } else {
                operator = operator.flag("pod-demand", false);
                let controller =
                    Invocation::pod_controller(&format!("pod-controller-{id}"), controller_config)?;
                self.launch(controller.without_leader_election(), flags)?;
            }
            self.launch(operator, flags)?;
        }
        Ok(())
    }

    /// Starts a program with those of `flags` that are meant for it, and waits until it is ready.
    pub(super) fn launch(&mut self, invocation: Invocation, flags: &[Vec<String>]) -> Result<()> {
        let more = more_flags(&invocation.args[0], flags, self.speed);
        self.plain.insert(invocation.name.clone(), invocation.clone());
        self.programs.0.push(self.launcher.run(invocation.with(more))?);
        Ok(())
    }

    /// Stops a program with SIGTERM and starts it with the same arguments.
    pub(super) fn restart(&mut self, name: &str) -> Result<()> {
        self.without(name, |_| Ok(()))
    }

    /// Like [`Self::restart`], and runs `steps` while the program is down.
    pub(super) fn without(&mut self, name: &str, steps: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        self.log(&format!("restart {name}"))?;
        let invocation = self.programs.take(name)?.stop()?;
        steps(self)?;
        self.programs.0.push(self.launcher.run(invocation)?);
        Ok(())
    }

    /// Like [`Self::restart`], for a program that will not become ready.
    pub(super) fn restart_unready(&mut self, name: &str) -> Result<()> {
        let invocation = self.programs.take(name)?.stop()?;
        self.programs.0.push(self.launcher.spawn(invocation)?);
        Ok(())
    }

    /// Kills the first program with this subcommand and starts it again. Any `flags` replace those that the case
    /// gave it.
    pub(super) fn kill_and_restart(&mut self, subcommand: &str, flags: &[String]) -> Result<()> {
        let Program { mut process, invocation } = self.programs.take(subcommand)?;
        process.kill()?;
        if flags.is_empty() {
            self.programs.0.push(self.launcher.run(invocation)?);
            return Ok(());
        }
        self.launch(self.plain[&invocation.name].clone(), &[[&invocation.args[..1], flags].concat()])
    }

    /// Kills the kubelets in a zone, and keeps its new hosts from booting.
    pub(super) fn fail_zone(&mut self, zone: &str) -> Result<()> {
        self.hosts
            .iter_mut()
            .zip(&self.clusters)
            .try_for_each(|(hosts, cluster)| hosts.fail_zone(cluster, zone))
    }

    /// The output of `bigfleet ctl`.
    pub(super) fn ctl(&self, args: &[&str]) -> Result<String> {
        self.launcher.ctl(&self.shard, &self.provider, args)
    }

    /// Appends to `transcript.log`.
    pub(super) fn log(&self, text: &str) -> Result<()> {
        Ok(writeln!(&self.transcript, "{:5.1}s {}", self.began.elapsed().as_secs_f64(), text.trim_end())?)
    }

    /// Sleeps for one tick, refreshes every cluster, and advances the hosts.
    pub(super) fn tick(&mut self) -> Result<()> {
        let start = Instant::now();
        std::thread::sleep(TICK);
        self.programs.check()?;
        for at in 0..self.clusters.len() {
            self.clusters[at].refresh()?;
            self.hosts[at].advance(&self.clusters[at])?;
            let summary = self.clusters[at].summary();
            if summary != self.summaries[at] {
                self.log(&summary)?;
                (self.summaries[at], self.changed) = (summary, self.clock);
            }
        }
        self.clock += start.elapsed().min(TICK * 3 / 2);
        Ok(())
    }

    /// Waits until `done` returns true. An error from it ends the wait.
    pub(super) fn until(&mut self, what: &str, done: impl FnMut(&Self) -> Result<bool>) -> Result<()> {
        self.until_within(TIMEOUT, what, done)
    }

    fn until_within(
        &mut self,
        limit: Duration,
        what: &str,
        done: impl FnMut(&Self) -> Result<bool>,
    ) -> Result<()> {
        if !self.poll(limit, done)? {
            bail!("waited {} s for {what}; last seen {}", limit.as_secs(), self.summaries.join("; "));
        }
        Ok(())
    }

    /// Waits at most `limit` for `done` to return true, and returns whether it did.
    pub(super) fn poll(
        &mut self,
        limit: Duration,
        mut done: impl FnMut(&Self) -> Result<bool>,
    ) -> Result<bool> {
        let end = self.clock + limit;
        while self.clock < end {
            self.tick()?;
            if done(self)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Waits for `time` divided by the speed.
    pub(super) fn wait(&mut self, time: Duration) -> Result<()> {
        self.poll(time / self.speed, |_| Ok(false)).map(drop)
    }

    /// Waits until nothing has changed for `time` divided by the speed.
    pub(super) fn settle(&mut self, time: Duration) -> Result<()> {
        let quiet = time / self.speed;
        self.changed = self.clock;
        self.until_within(TIMEOUT + quiet, "the clusters to settle", |bed| Ok(bed.is_quiet_for(time)))
    }

    /// Whether nothing has changed for `time` divided by the speed.
    pub(super) fn is_quiet_for(&self, time: Duration) -> bool {
        self.clock - self.changed >= time / self.speed
    }

    /// The figure of the cluster at this index.
    pub(super) fn figure(&self, at: usize) -> Result<Figure> {
        let (cluster, hosts) = (&self.clusters[at], &self.hosts[at]);
        let cordoned = |node: &&Value| node["spec"]["unschedulable"] == true && !hosts.is_left_behind(node);
        let tracked = cluster.tracked_nodes();
        let zones = BTreeSet::from_iter(tracked.iter().map(|node| node["metadata"]["labels"][ZONE].as_str()));
        let counts = [
            (Count::Running, cluster.running().count()),
            (Count::Pending, cluster.pending().count()),
            (Count::Untold, cluster.untold()?),
            (Count::Machines, hosts.count()),
            (Count::Cordoned, cluster.nodes.iter().filter(cordoned).count()),
            (Count::Old, cluster.marked_nodes()),
            (Count::Upcoming, cluster.upcoming.len()),
            (Count::Requests, cluster.capacity_requests()?),
            (Count::Cents, hosts.cents()?),
            (Count::Joins, hosts.joins),
            (Count::Creates, self.audited(|record| record["kind"] == "Provision")),
            (
                Count::Deletes,
                self.audited(|record| record["kind"] == "Delete" && record["outcome"] == "success"),
            ),
            (Count::Evictions, cluster.evictions()?),
            (Count::Killed, hosts.killed),
            (Count::GraceCut, hosts.terminating.grace_cut()),
            (Count::Daemons, cluster.daemons().count()),
            (Count::DaemonsKilled, hosts.daemons_killed),
            (Count::Provisioned, cluster.requests_with("Provisioned")?),
            (Count::Failed, cluster.requests_with("Failed")?),
        ];
        let of_app = cluster.fewest_ready().map(|fewest| {
            [(Count::FewestReady, fewest), (Count::Hosts, tracked.len()), (Count::Zones, zones.len())]
        });
        Ok(counts.into_iter().chain(of_app.into_iter().flatten()).collect())
    }

    /// How many records of the shard's audit log are `wanted`.
    fn audited(&self, wanted: impl Fn(&Value) -> bool) -> usize {
        let log = std::fs::read_to_string(self.folder.join("shard.jsonl")).unwrap_or_default();
        log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()).filter(wanted).count()
    }

    /// Fails if RBAC denied any of BigFleet's requests.
    pub(super) fn check_rights(&self) -> Result<()> {
        self.clusters.iter().try_for_each(|cluster| {
            let forbidden = cluster.forbidden()?;
            ensure(forbidden.is_empty(), || format!("deploy/rbac does not allow {forbidden:?}"))
        })
    }

    /// Runs `steps`, and then adds BigFleet's Events and the shard's Needs to the transcript, also after a failure.
    pub(super) fn run<T>(mut self, steps: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let result = steps(&mut self);
        let logged = self.log_state().context("cannot record the final state");
        result.and_then(|outcome| logged.map(|()| outcome))
    }

    fn log_state(&self) -> Result<()> {
        for cluster in &self.clusters {
            let mut events = cluster.events()?;
            events.sort_by_cached_key(|event| event["reason"].to_string());
            events.dedup_by_key(|event| event["reason"].clone());
            for event in events {
                let (kind, object) = (&event["type"], &event["involvedObject"]["name"]);
                self.log(&format!("{kind} {} on {object}: {}", event["reason"], event["message"]))?;
            }
        }
        self.log(&format!("bigfleet ctl needs\n{}", self.ctl(&["needs"])?))
    }
}

/// The flags that the case gives a program, and the shortened timers that it does not set itself.
fn more_flags(program: &str, flags: &[Vec<String>], speed: u32) -> Vec<String> {
    let given = flags.iter().filter_map(|line| line.split_first()).filter(|(name, _)| *name == program);
    let mut more: Vec<String> = given.flat_map(|(_, flags)| flags.iter().cloned()).collect();
    for (_, flag, default, minimum) in TIMERS.into_iter().filter(|timer| timer.0 == program && speed > 1) {
        if !more.iter().any(|given| given.split('=').next() == Some(flag)) {
            more.push(format!("{flag}={}s", (default / speed).max(minimum)));
        }
    }
    more
}

#[cfg(test)]
mod tests {
    use super::more_flags;

    #[test]
    fn timers_are_shortened_unless_the_case_sets_them() {
        let flags = [["shard", "--reclaim-after=5m"].map(str::to_owned).to_vec()];
        assert_eq!(more_flags("shard", &flags, 5), ["--reclaim-after=5m", "--cycle-interval=2s"]);
        assert!(more_flags("operator", &flags, 5).contains(&"--scheduler-timeout=20s".to_owned()));
        assert!(more_flags("operator", &flags, 1).is_empty());
    }
}
