//! Plays the steps of a scenario, and applies the checks meanwhile.

mod waits;

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use self::waits::Stall;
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

/// From the announcement of an interruption until the host vanishes.
const NOTICE: Duration = seconds(120);

pub(super) struct Run {
    pub(super) world: World,
    pub(super) monitor: Monitor,
    costs: Costs,
    /// By cluster and pod: since when it has been Pending although a machine for it could be bought.
    waits: BTreeMap<(usize, String), UnixNanos>,
    next_wait_check: UnixNanos,
    /// An outage has its own deadline.
    outage_ends: UnixNanos,
    /// How often machines were made not to join.
    failed_joins: u32,
    /// The times for which machines have had no working node.
    stalls: Vec<Stall>,
    has_deleted_node: bool,
    /// How many bootstrap revisions there have been.
    drifts: u8,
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
            stalls: Vec::new(),
            has_deleted_node: false,
            drifts: 0,
        })
    }

    /// The cost of the settled nodes, the waste, and how often each kind of event has happened.
    pub(super) fn counts(&self) -> BTreeMap<&'static str, usize> {
        let mut counts = BTreeMap::from([
            ("settled_cents", self.costs.all),
            ("excused_cents", self.costs.excused),
            ("runs", 1),
        ]);
        counts.extend(self.monitor.waste.figures());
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
        // A node that only time keeps goes with or without a restart.
        while (0..self.world.sites.len()).any(|at| settled::may_be_waiting(&self.world, at)) {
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
        let has_aged = action.is_some_and(|entry| settled::may_pay_by_age(&self.world, entry));
        Rule::SteadyDemandIsQuiet.require(
            "restarts cause no action",
            action.is_none(),
            &[(is_merge, "a merge is found"), (has_aged, "a move begins to pay with its pods' age")],
            || format!("after restarts alone: {}", action.map(ToString::to_string).unwrap_or_default()),
        )
    }

    fn step(&mut self, step: &Step) -> Result<(), Violation> {
        if let Some(cluster) = pools::changed_by(step) {
            self.monitor.pools_change(self.world.now, cluster);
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
                self.monitor.process_is_down(self.world.now, self.world.now.after(seconds((*down).into())));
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
            Step::DisruptionFile(text) => self.world.set_disruption_file(text)?,
            Step::EnableRenewals => {
                self.monitor.renewals.is_enabled = true;
                self.world.set_disruption_file(&renewals::disruption_file())?;
            }
            Step::Policy(rules) => self.world.set_policy(rules)?,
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
                self.monitor.process_is_down(self.world.now, self.world.now);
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

    fn drift(&mut self) -> Result<(), Violation> {
        // If a revision that was rolled back came again, its nodes would not be due.
        self.world.flags.operator.bootstrap_revision.push(char::from(b'a' + self.drifts % 26));
        self.drifts += 1;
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
            self.monitor.renewals.interrupted.insert(node.clone());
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
        Ok(())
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
