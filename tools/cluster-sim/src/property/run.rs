//! Plays the steps of a scenario, and applies the checks meanwhile.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::monitor::Monitor;
use super::scenario::{Fault, Scenario, Step};
use super::settled::{self, Costs};
use super::{QUIET, Rule, Violation, pools, renewals, violated};
use crate::coverage;
use crate::history::{Call, Event};
use crate::kube::{CLOCK_BEHIND, REPORTS_NOT_READY};
use crate::provider::Slot;
use crate::provider::image::Image;
use crate::time::seconds;
use crate::world::{Process, World};

/// How long to observe after the final restarts: longer than a replacement or a reclaim takes to begin.
const AFTER_RESTARTS: Duration = seconds(200);
/// How long settling may take, including the hour for which a cancelled scale-down is not repeated. Replacing every
/// node moves a StatefulSet pod by pod, each with a grace period of up to 15 minutes.
const SETTLE_LIMIT: Duration = seconds(12 * 3600);

/// How long a pod may wait although a machine for it can be bought: two rounds of the slowest machines, and a margin.
const WAIT_LIMIT: Duration = seconds(270);
/// The default `--node-failure-timeout`.
const FAILURE_TIMEOUT: Duration = seconds(600);
/// The longest drain of a preempted machine.
const PREEMPTION_GRACE: Duration = seconds(600);
const CHECK_WAITS_EVERY: Duration = seconds(45);
/// From the announcement of an interruption until the host vanishes.
const NOTICE: Duration = seconds(120);

pub(super) struct Run {
    pub(super) world: World,
    monitor: Monitor,
    costs: Costs,
    /// By cluster and pod: since when it has been Pending although a machine for it could be bought.
    waits: BTreeMap<(usize, String), UnixNanos>,
    next_wait_check: UnixNanos,
    /// An outage has its own deadline.
    outage_ends: UnixNanos,
    /// How often machines were made not to join.
    failed_joins: u32,
    has_deleted_node: bool,
}

impl Run {
    pub(super) fn new(scenario: &Scenario) -> Result<Self, Violation> {
        let mut world = World::new(scenario.settings.clone())?;
        let monitor = Monitor::new(scenario.settings.clusters);
        // A step that restarts the pod controller starts it in either case, as during a switch.
        world.set_pod_demand(scenario.pod_demand);
        world.flags.operator.steering = scenario.steering;
        world.flags.plan_time = Duration::from_millis(scenario.plan_millis.into());
        let (costs, waits, next_wait_check, outage_ends, failed_joins) = Default::default();
        Ok(Self {
            world,
            monitor,
            costs,
            waits,
            next_wait_check,
            outage_ends,
            failed_joins,
            has_deleted_node: false,
        })
    }

    /// The cost of the settled nodes, and how often each kind of event has happened.
    pub(super) fn counts(&self) -> BTreeMap<&'static str, usize> {
        let mut counts =
            BTreeMap::from([("settled_cents", self.costs.all), ("excused_cents", self.costs.excused)]);
        for entry in self.world.history() {
            let kind = match entry.event {
                Event::Joined { .. } => "joins",
                Event::Instructed { proposal: true, .. } => "reclaims",
                Event::Instructed { proposal: false, .. } => "preemptions",
                Event::Evicted { .. } => "evictions",
                Event::Uncordoned { .. } => "uncordons",
                Event::Told { warning: true, .. } => "warnings",
                Event::Told { ref object, reason: "CapacityIsProvisioned", .. }
                    if object.starts_with("CapacityBuffer") =>
                {
                    "buffers_filled"
                }
                Event::Told { reason: "CapacityIsProvisioned", .. } => "requests_provisioned",
                Event::Bound { ref pod, .. } if pod.starts_with("train") => "claims_served",
                _ => continue,
            };
            *counts.entry(kind).or_default() += 1;
        }
        counts
    }

    pub(super) fn play(&mut self, steps: &[Step]) -> Result<(), Violation> {
        self.world.start_all();
        steps.iter().try_for_each(|step| self.step(step))?;
        self.settle()?;
        // A node that is kept for growth goes when the trend ends, with or without a restart.
        while (0..self.world.sites.len()).any(|at| settled::may_be_growing(&self.world, at)) {
            self.settle()?;
        }
        let (settled, restarted) = (self.world.history().len(), self.world.now);
        for process in self.world.processes() {
            self.step(&Step::Restart(process, 5))?;
            self.wait(seconds(20))?;
        }
        self.wait(AFTER_RESTARTS)?;
        let action = self.world.history()[settled..].iter().find(|entry| entry.event.is_action());
        // A restart ends the refusals, and a refused merge may have hidden another. Its purchase is judged like any.
        let is_merge = action
            .is_some_and(|entry| matches!(entry.event, Event::Called { call: Call::Create, .. }))
            && self.monitor.last_replacement >= restarted;
        Rule::SteadyDemandIsQuiet.require(
            "restarts cause no action",
            action.is_none(),
            &[(is_merge, "a merge is found")],
            || format!("after restarts alone: {}", action.map(ToString::to_string).unwrap_or_default()),
        )
    }

    fn step(&mut self, step: &Step) -> Result<(), Violation> {
        if let Some(cluster) = pools::changed_by(step) {
            self.monitor.pools_change(&self.world, cluster);
        }
        match step {
            Step::Apply(cluster, workload) => self.world.apply(*cluster, &workload.manifests())?,
            Step::Kubectl(cluster, command) => {
                // In a shrunk scenario the command's object may be missing; the step then does nothing.
                self.world.kubectl(*cluster, command).ok();
            }
            Step::Wait(time) => self.wait(seconds((*time).into()))?,
            Step::Restart(process, down) => {
                // A new operator cannot tell a young machine whose Node was deleted from one that is still booting.
                let has_lost_node = settled::broken_machine(&self.world, &self.monitor).is_some();
                self.failed_joins += u32::from(
                    self.has_deleted_node && has_lost_node && matches!(process, Process::Operator(_)),
                );
                self.world.kill(*process);
                self.monitor.process_is_down(self.world.now.after(seconds((*down).into())));
                self.wait(seconds((*down).into()))?;
                self.world.start(*process);
            }
            Step::Fault(cluster, fault, choice) => self.inject(*cluster, *fault, *choice)?,
            Step::LoseMetadata => self.world.lose_provider_metadata(),
            Step::Manifest(cluster, manifest) => {
                self.world.apply(*cluster, std::slice::from_ref(manifest))?
            }
            Step::BreakNewPods(cluster, app) => self.world.break_new_pods(*cluster, app),
            Step::Outage(zone, time) => self.fail_zone(zone, seconds((*time).into()))?,
            Step::EnableRenewals => {
                self.monitor.renewals.is_enabled = true;
                self.world.set_disruption_file(&renewals::disruption_file())?;
            }
            Step::Drift => self.drift()?,
            Step::RollBack => self.roll_back()?,
            Step::Image(name) => {
                self.world.note(None, format!("the image is {name}"));
                self.world.provider.image = name.parse()?;
                self.failed_joins += 2 * u32::from(self.world.provider.image == Image::NeverJoins);
            }
            Step::Pause(is_paused) => {
                self.world.pause_shards(*is_paused);
                self.monitor.paused_since = is_paused.then_some(self.world.now);
                self.monitor.process_is_down(self.world.now);
            }
            Step::Interrupt(cluster) => self.interrupt(*cluster)?,
            Step::Consume(cluster, job) if self.world.figure(*cluster).expect("provisioned==1").is_ok() => {
                self.world.apply(*cluster, &job.manifests())?
            }
            Step::Consume(..) => {}
            Step::Request(cluster, choice) => {
                let mut nodes = self.world.nodes(*cluster);
                nodes.retain(|node| {
                    self.world.provider.bound_to(*cluster).any(|slot| slot.is_in_use_as(node))
                });
                if let Some(node) = nodes.get(choice % nodes.len().max(1)) {
                    self.world
                        .kubectl(*cluster, &format!("annotate node {node} bigfleet.lucy.sh/replace=true"))?;
                    let renewals = &mut self.monitor.renewals;
                    renewals.mark(node, self.world.now);
                    for nodes in [&mut renewals.due, &mut renewals.requested] {
                        nodes.insert(node.clone());
                    }
                }
            }
            Step::Settle => self.settle()?,
        }
        Ok(())
    }

    fn fail_zone(&mut self, zone: &str, time: Duration) -> Result<(), Violation> {
        self.monitor.disturb_all(self.world.now);
        // To a cluster without a node there, or whose machine never joins, a failed zone looks like a slow boot.
        // Buying again before the failure timeout would double every purchase of slow machines.
        let provider = &self.world.provider;
        let limit = |at: usize| {
            let has_node = provider.bound_to(at).any(|slot| &*slot.machine.zone == zone);
            let is_joining_in_vain =
                self.failed_joins > 0 && provider.bound_to(at).any(|slot| slot.joined_node().is_none());
            let excuses = [
                (!has_node, "no node in the failed zone"),
                (provider.failing_joins > 0 || is_joining_in_vain, "a machine never joins"),
            ];
            let can_tell = coverage::judges(Rule::PodsRun, "pods leave a failed zone at once", &excuses);
            if can_tell { WAIT_LIMIT } else { WAIT_LIMIT + FAILURE_TIMEOUT }
        };
        let limits: Vec<_> = (0..self.world.sites.len()).map(limit).collect();
        self.world.fail_zone(zone);
        self.failed_joins += 1;
        self.outage_ends = self.world.now.after(time);
        self.wait(time)?;
        for (at, limit) in limits.into_iter().enumerate() {
            let mut waits = settled::needless_waits(&self.world, at, Some(zone), limit);
            // A machine may have become available a moment ago.
            waits.retain(|(pod, _)| self.waits.contains_key(&(at, pod.clone())));
            // The first machine of each GPU type may be bought in that zone, one after the other.
            let workload =
                |pod: &str| self.world.sites[at].cluster.pods.get(pod).and_then(|pod| pod.owner_uid());
            let tried = waits.iter().filter(|(pod, _)| self.monitor.has_awaited_trial(at, pod));
            let tried = Vec::from_iter(tried.map(|(pod, _)| workload(pod)));
            let is_trial = |(pod, _): &(String, _)| tried.contains(&workload(pod));
            // Until then its pools were full, for example with the machines that never joined.
            let is_recent =
                |(pod, _): &(String, _)| self.world.now.since(self.waits[&(at, pod.clone())]) <= WAIT_LIMIT;
            waits.sort_by_key(|wait| !is_trial(wait) && !is_recent(wait));
            let excuses = [
                (waits.last().is_some_and(is_trial), "two GPU types were tried there"),
                (waits.last().is_some_and(is_recent), "no machine was available until late in the outage"),
            ];
            Rule::PodsRun.require("no pod waits for a failed zone", waits.is_empty(), &excuses, || {
                waits.pop().map(|(_, wait)| wait.message).unwrap_or_default()
            })?;
        }
        self.world.recover_zone(zone);
        self.monitor.disturb_all(self.world.now);
        Ok(())
    }

    fn drift(&mut self) -> Result<(), Violation> {
        self.world.flags.operator.bootstrap_revision.push('+');
        for cluster in 0..self.world.sites.len() {
            // An operator that has not yet saved the old revision finds nothing outdated.
            let has_history = self.world.sites[cluster].stored.state.is_some();
            let settled = |slot: &&Slot| {
                let since = slot.node().and_then(|node| self.monitor.joined_at(cluster, &node));
                has_history && since.is_some_and(|at| self.world.now.since(at) > seconds(10))
            };
            let due =
                Vec::from_iter(self.world.provider.bound_to(cluster).filter(settled).filter_map(Slot::node));
            if self.monitor.renewals.is_enabled {
                self.monitor.renewals.due.extend(due);
            }
            self.restart_with_revision(cluster)?;
        }
        Ok(())
    }

    /// The nodes of the bad image must go, and those of the restored revision need not any more.
    fn roll_back(&mut self) -> Result<(), Violation> {
        self.world.flags.operator.bootstrap_revision.pop();
        let revised = self.monitor.renewals.drifted.unwrap_or(self.world.now);
        self.monitor.renewals.due.clone_from(&self.monitor.renewals.requested);
        for cluster in 0..self.world.sites.len() {
            let nodes = self.world.provider.bound_to(cluster).filter_map(Slot::joined_node);
            let is_bad = |node: &&str| {
                // A machine that joins soon after a change may have either revision.
                let joined = self.monitor.joined_at(cluster, node).unwrap_or_default();
                self.world.sites[cluster]
                    .cluster
                    .nodes
                    .get(*node)
                    .is_some_and(|node| node.pod_lifetime.is_some())
                    && joined.since(revised) > seconds(10)
                    && self.world.now.since(joined) > seconds(10)
            };
            let due = Vec::from_iter(nodes.filter(is_bad).map(str::to_owned));
            self.monitor.renewals.due.extend(due);
            self.restart_with_revision(cluster)?;
        }
        Ok(())
    }

    fn restart_with_revision(&mut self, cluster: usize) -> Result<(), Violation> {
        self.monitor.renewals.outdate(&self.world, cluster);
        self.monitor.reset_evictions(self.world.now, cluster);
        self.step(&Step::Restart(Process::Operator(cluster), 1))
    }

    fn interrupt(&mut self, cluster: usize) -> Result<(), Violation> {
        let spot = self.world.provider.bound_to(cluster).filter(|slot| slot.class.capacity_type == "spot");
        let nodes = Vec::from_iter(spot.filter_map(Slot::joined_node).map(str::to_owned));
        self.monitor.disturb_all(self.world.now);
        for node in &nodes {
            self.world.announce_interruption(node);
            self.monitor.interrupt(&self.world, cluster, node);
        }
        self.wait(NOTICE)?;
        nodes.iter().try_for_each(|node| self.monitor.judge_loss(&self.world, cluster, node))?;
        self.monitor.disturb_all(self.world.now);
        nodes.iter().for_each(|node| self.world.lose_host(node));
        self.wait(seconds(1))
    }

    fn inject(&mut self, cluster: usize, fault: Fault, choice: usize) -> Result<(), Violation> {
        let nodes = self.world.nodes(cluster);
        match (fault, nodes.get(choice % nodes.len().max(1))) {
            (Fault::NeverJoins, _) => {
                self.failed_joins += 1;
                self.world.fail_joins(1);
            }
            (_, None) => {}
            (Fault::KubeletDies, Some(node)) => {
                let object = self.world.sites[cluster].cluster.nodes.get(node);
                // A node may reboot while it starts, so only the timeout tells that it has died.
                let is_starting = self.monitor.is_starting(self.world.now, cluster, node);
                self.failed_joins +=
                    u32::from(is_starting || object.is_some_and(|object| !object.is_ready()));
                self.world.kubectl(cluster, &format!("annotate node {node} bigfleet-e2e/kubelet-off=yes"))?;
            }
            (Fault::NodeDeleted, Some(node)) => {
                self.has_deleted_node = true;
                self.world.kubectl(cluster, &format!("delete node {node}"))?
            }
            (Fault::UnreadyWithWrongClock, Some(node)) => {
                let annotate = format!("annotate node {node}");
                self.world
                    .kubectl(cluster, &format!("{annotate} {CLOCK_BEHIND}=1h {REPORTS_NOT_READY}=yes"))?;
                self.wait(seconds(30))?;
                // The node may have been removed meanwhile.
                self.world.kubectl(cluster, &format!("{annotate} {REPORTS_NOT_READY}-")).ok();
            }
            (Fault::NodeCordoned, Some(node)) => {
                self.monitor.cordoned_by_user.insert(node.clone());
                self.world.kubectl(cluster, &format!("cordon {node}"))?;
            }
        }
        Ok(())
    }

    fn wait(&mut self, time: Duration) -> Result<(), Violation> {
        let end = self.world.now.after(time);
        loop {
            let goes_on = self.world.step(end)?;
            self.monitor.observe(&self.world)?;
            self.check_waits()?;
            if !goes_on {
                return Ok(());
            }
        }
    }

    /// Gives every Pending pod a deadline.
    fn check_waits(&mut self) -> Result<(), Violation> {
        let (world, now) = (&self.world, self.world.now);
        // The deadlines begin again when a pause ends.
        if now < self.next_wait_check || self.monitor.paused_since.is_some() {
            return Ok(());
        }
        self.next_wait_check = now.after(CHECK_WAITS_EVERY);
        let mut before = std::mem::take(&mut self.waits);
        for at in 0..world.sites.len() {
            for (pod, wait) in settled::needless_waits(world, at, None, Duration::ZERO) {
                let first = before.remove(&(at, pod.clone())).unwrap_or(now);
                let since = first.max(self.monitor.down_until).max(self.outage_ends);
                let has_awaited_trial = self.monitor.has_awaited_trial(at, &pod);
                self.waits.insert((at, pod), first);
                let waited = now.since(since);
                // Only its timeout tells a machine that never joins from a slow one, and a back-off follows the second.
                let excuses = [
                    (
                        waited <= WAIT_LIMIT + (FAILURE_TIMEOUT + WAIT_LIMIT) * self.failed_joins,
                        "a machine never joins",
                    ),
                    // The bootstrap data may differ by pool, so each pool learns a type's taints from its own node.
                    (
                        waited <= WAIT_LIMIT + WAIT_LIMIT / 2 * self.monitor.taints_learned(at, since),
                        "a round showed a taint",
                    ),
                    // Each of the fleet's two GPU types may be tried before the other machines are bought.
                    (waited <= WAIT_LIMIT * 3 / 2 && has_awaited_trial, "a round showed the devices"),
                    (
                        waited <= WAIT_LIMIT + PREEMPTION_GRACE
                            && pools::may_await_preemption(world, at, WAIT_LIMIT + PREEMPTION_GRACE),
                        "a pool's last room is for a machine that is leaving another cluster",
                    ),
                ];
                Rule::PodsRun.require(
                    "a Pending pod gets its machine in time",
                    waited <= WAIT_LIMIT,
                    &excuses,
                    || format!("after {} s, {}", waited.as_secs(), wait.message),
                )?;
            }
        }
        Ok(())
    }

    /// Waits until nothing has happened for [`QUIET`], then checks the state.
    fn settle(&mut self) -> Result<(), Violation> {
        let start = self.world.now;
        let mut is_final = false;
        while !is_final {
            self.wait_for_quiet(start)?;
            is_final = true;
            for cluster in 0..self.world.sites.len() {
                is_final &= settled::check(&self.world, cluster, &self.monitor, &mut self.costs)?;
            }
        }
        coverage::judges(Rule::SteadyDemandIsQuiet, "the clusters settle", &[]);
        self.monitor.end_phase(&self.world)
    }

    /// `start` is when settling began.
    fn wait_for_quiet(&mut self, start: UnixNanos) -> Result<(), Violation> {
        let mut busy = self.world.now;
        let mut broken_since = None;
        while self.world.now.since(busy.max(self.monitor.busy_until)) < QUIET {
            if self.world.now.since(start) > SETTLE_LIMIT {
                return violated(Rule::SteadyDemandIsQuiet, "the clusters never settle".to_owned());
            }
            self.wait(seconds(30))?;
            let now = self.world.now;
            // A broken machine counts as failed ten minutes after its node was last seen, and so may its replacement.
            let broken = settled::broken_machine(&self.world, &self.monitor);
            broken_since = broken.map(|_| broken_since.unwrap_or(now));
            if settled::work_is_under_way(&self.world) || broken_since.is_some_and(|at| now.since(at) < QUIET)
            {
                busy = now;
            }
        }
        Ok(())
    }
}
