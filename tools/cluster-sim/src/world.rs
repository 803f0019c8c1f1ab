//! Clusters, provider and processes on one virtual clock.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bigfleet_kubernetes::pods::core::Rules;
use bigfleet_kubernetes::pods::direct::PodDemand;
use bigfleet_operator::placement::Stats;
use bigfleet_types::UnixNanos;
use serde_json::Value;

use crate::history::{Entry, Event};
use crate::kube::Cluster;
use crate::kube::objects::ZONE;
use crate::process::{Operator, PodController, Shard, Stored};
use crate::provider::Provider;
use crate::provider::lies::Lie;
use crate::settings::{Flags, Settings};
use crate::time::{Rng, START, earliest};

/// Reaching this many steps without time advancing means that a core would busy-loop in production.
const STEPS_PER_INSTANT: u32 = 1000;

/// One of BigFleet's processes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Process {
    /// The shard; the first one, if there are several.
    Shard,
    /// The operator of the cluster with this index.
    Operator(usize),
    /// The pod controller of the cluster with this index.
    PodController(usize),
}

/// A cluster with the processes that run in it.
pub(crate) struct Site {
    pub(crate) cluster: Cluster,
    pub(crate) stored: Stored,
    /// The index of the cluster whose id its operator uses.
    pub(crate) id: usize,
    /// The index of the shard that its operator is configured with.
    pub(crate) shard: usize,
    pub(crate) operator: Option<Operator>,
    controller: Option<PodController>,
}

impl AsMut<Cluster> for Site {
    fn as_mut(&mut self) -> &mut Cluster {
        &mut self.cluster
    }
}

/// A closed loop of clusters, BigFleet and a provider.
pub struct World {
    pub(crate) settings: Settings,
    pub(crate) now: UnixNanos,
    pub(crate) sites: Vec<Site>,
    pub(crate) provider: Provider,
    pub(crate) shards: Vec<Option<Shard>>,
    /// What the lone shard had stored when it stopped.
    pub(crate) disk: Option<Vec<u8>>,
    pub(crate) epoch: u32,
    pub(crate) flags: Flags,
    /// The cluster and app of [`World::track`], and the fewest Ready pods that it has had.
    pub(crate) tracked: Option<(usize, String, usize)>,
    /// The uids of the Nodes at the last [`World::mark`].
    pub(crate) marked: BTreeSet<String>,
    history: Vec<Entry>,
    steps_this_instant: u32,
    pub(crate) rng: Rng,
}

impl World {
    /// Empty clusters in which BigFleet does not run yet.
    ///
    /// # Errors
    /// A machine class is invalid.
    pub fn new(settings: Settings) -> Result<Self> {
        let mut rng = Rng::new(settings.seed);
        let provider = Provider::new(&settings.fleet, settings.boot_time, rng.fork())?;
        let site = |id| Site {
            id,
            cluster: Cluster::new(rng.fork()),
            stored: Stored::default(),
            shard: 0,
            operator: None,
            controller: None,
        };
        let sites = (0..settings.clusters).map(site).collect();
        let history = Vec::new();
        Ok(Self {
            settings,
            now: START,
            sites,
            provider,
            shards: vec![None],
            disk: None,
            epoch: 0,
            flags: Flags::default(),
            tracked: None,
            marked: BTreeSet::new(),
            history,
            steps_this_instant: 0,
            rng,
        })
    }

    /// All processes, whether they run or not.
    #[must_use]
    pub fn processes(&self) -> Vec<Process> {
        let in_clusters =
            (0..self.sites.len()).flat_map(|at| [Process::PodController(at), Process::Operator(at)]);
        [Process::Shard].into_iter().chain(in_clusters).collect()
    }

    /// The first shard's state, as `bigfleet ctl export` saves it; `None` while it does not run.
    pub fn export(&mut self) -> Option<bigfleet_decide::State> {
        Some(self.shards[0].as_mut()?.control.export(self.now))
    }

    /// Starts every process that is needed.
    pub fn start_all(&mut self) {
        for process in self.processes() {
            if !(self.flags.pod_demand && matches!(process, Process::PodController(_))) {
                self.start(process);
            }
        }
    }

    /// Starts a process, unless it is already running.
    pub fn start(&mut self, process: Process) {
        self.note(None, format!("start {process:?}"));
        let rng = self.rng.fork();
        match process {
            Process::Shard => {
                self.epoch += 1;
                self.shards[0].get_or_insert_with(|| {
                    Shard::start(
                        self.now,
                        self.epoch,
                        &self.settings,
                        self.flags.shard.clone(),
                        self.disk.take(),
                        rng,
                    )
                });
                if self.flags.is_paused {
                    self.pause_shards(true);
                }
            }
            Process::Operator(at) => {
                let demand = self.pod_demand();
                let Site { cluster, stored, operator, id, .. } = &mut self.sites[at];
                let setup = (self.settings.mode, self.provider.real_hosts, &self.flags);
                operator
                    .get_or_insert_with(|| Operator::start((at, *id), setup, demand, cluster, stored, rng));
            }
            Process::PodController(at) => {
                let Site { cluster, controller, .. } = &mut self.sites[at];
                controller.get_or_insert_with(|| {
                    PodController::start(cluster, self.settings.unmanaged_nodes.clone(), rng)
                });
            }
        }
    }

    /// The settings of `--pod-demand`, if it is on.
    fn pod_demand(&self) -> Option<PodDemand> {
        let selector =
            self.settings.unmanaged_nodes.as_ref().map(|(label, value)| format!("{label}={value}"));
        let demand =
            || PodDemand::new(Rules::default(), &selector.unwrap_or_default(), None).unwrap_or_default();
        self.flags.pod_demand.then(demand)
    }

    /// Kills a process. Its memory and the writes that it has not completed are lost.
    pub fn kill(&mut self, process: Process) {
        self.note(None, format!("kill {process:?}"));
        match process {
            Process::Shard => self.kill_shard(0),
            Process::Operator(at) => {
                let shard = self.connected_shard(at).and_then(|index| self.shards[index].as_mut());
                let session = self.sites[at].operator.take().and_then(|operator| operator.session);
                if let Some((session, shard)) = session.zip(shard) {
                    shard.disconnect(self.now, session);
                }
            }
            Process::PodController(at) => self.sites[at].controller = None,
        }
    }

    /// Creates or replaces objects in a cluster.
    ///
    /// # Errors
    /// A manifest is malformed or of a kind that is not simulated.
    pub fn apply(&mut self, cluster: usize, manifests: &[Value]) -> Result<()> {
        for manifest in manifests {
            self.note(Some(cluster), format!("apply {} {}", manifest["kind"], manifest["metadata"]["name"]));
            self.sites[cluster].cluster.apply(manifest)?;
        }
        self.flush();
        Ok(())
    }

    /// Runs a `kubectl` command: `scale`, `delete`, `rollout restart`, `cordon`, `uncordon`, `drain`, `taint`, `annotate` or
    /// `patch`. Annotating a node with `bigfleet-e2e/kubelet-off` stops its kubelet.
    ///
    /// # Errors
    /// The command is not supported, or its object does not exist.
    pub fn kubectl(&mut self, cluster: usize, command: &str) -> Result<()> {
        self.note(Some(cluster), format!("kubectl {command}"));
        if command == "delete upcomingnodes --all" {
            self.sites[cluster].stored.upcoming.clear();
            return Ok(());
        }
        let words = shlex::split(command).with_context(|| format!("unbalanced quotes in {command}"))?;
        let result =
            self.sites[cluster].cluster.kubectl(&words.iter().map(String::as_str).collect::<Vec<_>>());
        self.flush();
        result.with_context(|| format!("kubectl {command}"))
    }

    /// The next `count` machines become Configured, but never start a kubelet.
    pub fn fail_joins(&mut self, count: u32) {
        self.note(None, format!("the next {count} machines never join"));
        self.provider.failing_joins = count;
    }

    /// From now on every Configure ends as Failed with this error; `None` ends the fault.
    pub fn fail_configures(&mut self, error: Option<&str>) {
        self.note(None, format!("the error of every Configure is {error:?}"));
        self.provider.configure_error = error.map(Into::into);
    }

    /// From now on every Drain ends as Failed with this error; `None` ends the fault.
    pub fn fail_drains(&mut self, error: Option<&str>) {
        self.note(None, format!("the error of every Drain is {error:?}"));
        self.provider.drain_error = error.map(Into::into);
    }

    /// Makes hosts behave as with the public providers and the kubeadm template: Configure fails before the host has
    /// booted, Drain leaves the kubelet running, and Nodes have no provider ID. Call it before starting an operator.
    pub fn use_real_hosts(&mut self) {
        self.provider.real_hosts = true;
    }

    /// The provider neither notices lost hosts nor releases Failed machines, like the public providers.
    pub fn disable_provider_extensions(&mut self) {
        self.provider.has_extensions = false;
    }

    /// The provider answers Delete with UNIMPLEMENTED.
    pub fn disable_delete(&mut self) {
        self.provider.can_delete = false;
    }

    /// Makes the provider leave a host's disk as it is when the host leaves its cluster.
    pub fn keep_disks(&mut self) {
        self.provider.wipes_disks = false;
    }

    /// Sets `--configure-delay` for the shard's next start.
    pub fn delay_configures(&mut self, delay: Duration) {
        self.flags.shard.configure_delay = delay;
    }

    /// The host of a Node vanishes, as in a spot interruption.
    pub fn lose_host(&mut self, node: &str) {
        self.note(None, format!("the host of {node} vanishes"));
        self.provider.lose_host(node, &mut self.sites);
    }

    /// The provider announces that it will take back the host of a Node, as the public providers do.
    pub fn announce_interruption(&mut self, node: &str) {
        self.note(None, format!("the interruption of {node} is announced"));
        self.provider.announce_interruption(node);
    }

    /// The kubelets of a zone die, and its new hosts never boot, although the provider accepts calls for them.
    pub fn fail_zone(&mut self, zone: &str) {
        self.note(None, format!("{zone} fails"));
        self.provider.dead_zones.insert(zone.to_owned());
        self.switch_kubelets(zone, false);
    }

    /// Ends [`World::fail_zone`]. Hosts that have failed to boot stay down.
    pub fn recover_zone(&mut self, zone: &str) {
        self.note(None, format!("{zone} recovers"));
        self.provider.dead_zones.remove(zone);
        self.switch_kubelets(zone, true);
    }

    fn switch_kubelets(&mut self, zone: &str, run: bool) {
        for Site { cluster, .. } in &mut self.sites {
            let is_in_zone =
                |name: &&String| cluster.nodes.get(*name).is_some_and(|node| node.label(ZONE) == Some(zone));
            for name in cluster.powered_on.iter().filter(is_in_zone).cloned().collect::<Vec<_>>() {
                cluster.set_kubelet(&name, run, Duration::from_secs(1));
            }
        }
    }

    /// The pods with the label `app` that are created from now on never become Ready. A rollout ends that.
    pub fn break_new_pods(&mut self, cluster: usize, app: &str) {
        self.note(Some(cluster), format!("new pods of {app} crash"));
        self.sites[cluster].cluster.break_new_pods(app);
    }

    /// The provider reports the machine of a Node as Failed, although its host keeps running.
    pub fn fail_machine(&mut self, node: &str, error: &str) {
        self.note(None, format!("the machine of {node} fails: {error}"));
        self.provider.fail_machine(node, error);
    }

    /// The provider's records of all machines, by id.
    pub fn provider_machines(&self) -> impl Iterator<Item = &bigfleet_types::Machine> {
        self.provider.slots.values().map(|slot| &*slot.machine)
    }

    /// The Node objects of a cluster, including those that machines have left behind.
    pub fn node_objects(&self, cluster: usize) -> impl Iterator<Item = &k8s_openapi::api::core::v1::Node> {
        self.sites[cluster].cluster.nodes.values().map(|node| &*node.object)
    }

    /// Begins a fault of the provider, or ends it.
    pub fn tell_lie(&mut self, lie: Option<Lie>) {
        self.note(None, format!("the provider's fault is {lie:?}"));
        self.provider.tell_lie(lie);
    }

    /// Changes the hourly price of an instance type.
    pub fn set_price(&mut self, instance_type: &str, price: bigfleet_types::NanoDollars) {
        self.note(None, format!("{instance_type} costs ${}", price.dollars()));
        self.provider.set_price(instance_type, price);
    }

    /// The provider restarts without its store, and lists its Configured hosts as Idle.
    pub fn lose_provider_store(&mut self) {
        self.note(None, "the provider loses its store".to_owned());
        self.provider.lose_store();
    }

    /// The provider forgets the metadata that the shard stored with its machines.
    pub fn lose_provider_metadata(&mut self) {
        self.note(None, "the provider loses its metadata".to_owned());
        self.provider.lose_metadata();
    }

    /// Advances virtual time by `time`.
    ///
    /// # Errors
    /// A core keeps asking to be polled without letting time advance.
    pub fn run_for(&mut self, time: Duration) -> Result<()> {
        let end = self.now.after(time);
        while self.step(end)? {}
        Ok(())
    }

    /// Advances virtual time until `condition` holds.
    ///
    /// # Errors
    /// The condition does not hold within `limit`.
    pub fn run_until(&mut self, limit: Duration, mut condition: impl FnMut(&Self) -> bool) -> Result<()> {
        let end = self.now.after(limit);
        while !condition(self) {
            ensure!(self.step(end)?, "the condition was not met within {} s", limit.as_secs());
        }
        Ok(())
    }

    /// Virtual time since the start.
    #[must_use]
    pub fn elapsed(&self) -> Duration {
        self.now.since(START)
    }

    /// The events so far.
    #[must_use]
    pub fn history(&self) -> &[Entry] {
        &self.history
    }

    /// The history as human-readable text, one event per line.
    #[must_use]
    pub fn timeline(&self) -> String {
        self.history.iter().map(|entry| format!("{entry}\n")).collect()
    }

    /// The placement gauges of a cluster's operator; `None` while it does not run.
    #[must_use]
    pub fn placement_stats(&self, cluster: usize) -> Option<Stats> {
        self.sites[cluster].operator.as_ref().map(|operator| operator.core.placement_stats())
    }

    /// Advances to the next scheduled event and runs it. Returns `false`, with the clock at `end`, if none is
    /// due by then.
    ///
    /// # Errors
    /// A core keeps asking to be polled without letting time advance.
    pub fn step(&mut self, end: UnixNanos) -> Result<bool> {
        let in_sites = self.sites.iter().flat_map(|site| {
            let operator = site.operator.as_ref().and_then(Operator::next_wake);
            [site.cluster.next_wake(), operator, site.controller.as_ref().and_then(PodController::next_wake)]
        });
        let shard = earliest(self.shards.iter().flatten().map(Shard::next_wake));
        let next = earliest(in_sites.chain([shard, self.provider.next_wake()])).filter(|at| *at <= end);
        let now = next.unwrap_or(end).max(self.now);
        self.steps_this_instant =
            if now == self.now && next.is_some() { self.steps_this_instant + 1 } else { 0 };
        ensure!(
            self.steps_this_instant < STEPS_PER_INSTANT,
            "the {} keeps asking to be polled at once",
            if shard.is_some_and(|at| at <= now) { "shard" } else { "operator" }
        );
        self.now = now;
        self.sites.iter_mut().for_each(|site| site.cluster.step(now));
        self.provider.step(now, &mut self.sites);
        for shard in self.shards.iter_mut().flatten() {
            shard.step(now, &mut self.provider);
            for (at, session, message) in shard.outbox.drain(..) {
                if let Some(operator) = &mut self.sites[at].operator {
                    operator.send(now, session, message);
                }
            }
        }
        for Site { cluster, stored, shard, operator, controller, .. } in &mut self.sites {
            if let Some(controller) = controller {
                controller.step(cluster);
            }
            if let Some(operator) = operator {
                let shard = self.shards.get_mut(operator.redirect.unwrap_or(*shard));
                operator.step(cluster, stored, shard.and_then(Option::as_mut));
            }
        }
        self.flush();
        Ok(next.is_some())
    }

    /// Sends watch events and moves events into the history.
    fn flush(&mut self) {
        let mut events: Vec<_> =
            self.shards.iter_mut().flatten().flat_map(|shard| shard.events.drain(..)).collect();
        events.append(&mut self.provider.events);
        for (at, Site { cluster, operator, controller, .. }) in self.sites.iter_mut().enumerate() {
            for change in std::mem::take(&mut cluster.changes) {
                operator.iter_mut().for_each(|operator| operator.watch(cluster, &change));
                controller.iter_mut().for_each(|controller| controller.watch(cluster, &change));
            }
            events.extend(cluster.events.drain(..).map(|event| (Some(at), event)));
        }
        self.update_tracked();
        let at = self.elapsed();
        events.retain(|(_, event)| self.settings.trace || !matches!(event, Event::Trace(_)));
        self.history.extend(events.into_iter().map(|(cluster, event)| Entry { at, cluster, event }));
    }

    /// Adds a line to the history.
    pub fn note(&mut self, cluster: Option<usize>, text: String) {
        self.history.push(Entry { at: self.elapsed(), cluster, event: Event::User(text) });
    }
}
