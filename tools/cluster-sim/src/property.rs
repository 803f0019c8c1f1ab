//! The placement guarantees, checked on random scenarios in several clusters that grow, shrink, lose nodes and zones,
//! restart processes and run workloads that misbehave. Every check uses the simulator's own fit logic.

mod awkward;
mod excuses;
mod monitor;
mod offer;
mod pools;
mod preferences;
mod real;
mod renewals;
mod replicas;
mod reservations;
mod scenario;
mod settled;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use bigfleet_types::UnixNanos;

pub use self::excuses::check_excused_cost;
use self::monitor::Monitor;
use self::scenario::{Fault, Scenario, Step};
use self::settled::Costs;
use crate::Call;
use crate::coverage::{self, Excuse};
use crate::history::Event;
use crate::provider::Slot;
use crate::settings::{Mode, Settings};
use crate::time::seconds;
use crate::world::{Process, World};

/// How long the clusters must be quiet before their state is checked. It exceeds the failure timeout.
const QUIET: Duration = seconds(690);
/// How long to observe after the final restarts: longer than a replacement or a reclaim takes to begin.
const AFTER_RESTARTS: Duration = seconds(200);
/// How long settling may take, including the hour for which a cancelled scale-down is not repeated. Replacing every
/// node moves a StatefulSet pod by pod, each with a grace period of up to 15 minutes.
const SETTLE_LIMIT: Duration = seconds(12 * 3600);

/// How long a pod may wait although a machine for it can be bought: two rounds of the slowest machines, and a margin.
const WAIT_LIMIT: Duration = seconds(270);
/// The default `--node-failure-timeout`.
const FAILURE_TIMEOUT: Duration = seconds(600);
const CHECK_WAITS_EVERY: Duration = seconds(45);

/// A guarantee.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rule {
    /// A pod runs if the fleet has an available machine on which it can run.
    PodsRun,
    /// A pod that cannot run gets a Warning.
    UserIsTold,
    /// Scale-down takes empty nodes first, evicts no protected pod, cuts no grace period and leaves no pod Pending.
    /// It takes no workload's last Ready replica, and its evictions are bounded.
    ScaleDownIsHarmless,
    /// Machines are bought only for pods that they can help, and not repeatedly.
    PurchasesAreBounded,
    /// Steady demand causes no action, also across restarts.
    SteadyDemandIsQuiet,
    /// A node is released when it is empty or dead, or when its pods fit on other nodes or on a machine at
    /// half its price. A due node is replaced if any available machine holds its pods.
    WasteIsReleased,
    /// No core busy-loops, sends a message that its peer rejects, or fails a decision audit.
    NoDefect,
}

/// A guarantee that did not hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// The violated guarantee.
    pub rule: Rule,
    /// A description of the violation.
    pub message: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.rule, self.message)
    }
}

impl From<anyhow::Error> for Violation {
    fn from(error: anyhow::Error) -> Self {
        Self { rule: Rule::NoDefect, message: format!("{error:#}") }
    }
}

fn violated(rule: Rule, message: String) -> Result<(), Violation> {
    Err(Violation { rule, message })
}

impl Rule {
    /// Fails unless the check `holds`, or an excuse applies. Counts the outcome for [`coverage`].
    fn require(
        self,
        check: &'static str,
        holds: bool,
        excuses: &[Excuse],
        message: impl FnOnce() -> String,
    ) -> Result<(), Violation> {
        if coverage::passes(self, check, holds, excuses) { Ok(()) } else { violated(self, message()) }
    }
}

/// Runs the scenario of a seed, and returns how often each kind of event happened in it. The guarantees are promised
/// only in [`Mode::Placement`].
///
/// # Errors
/// The first violation.
pub fn check(seed: u64, mode: Mode) -> Result<BTreeMap<&'static str, usize>, Violation> {
    let scenario = Scenario::generate(seed).use_real_data().make_awkward();
    check_scenario(
        if mode == Mode::Placement { scenario.add_reservations().add_renewals() } else { scenario },
        mode,
    )
}

/// Like [`check`], but every workload behaves well and no zone fails.
///
/// # Errors
/// The first violation.
pub fn check_well_behaved(seed: u64) -> Result<BTreeMap<&'static str, usize>, Violation> {
    check_scenario(Scenario::generate(seed), Mode::Placement)
}

/// Like [`check_well_behaved`], with pools that are created, changed and deleted.
///
/// # Errors
/// The first violation.
pub fn check_with_pools(seed: u64) -> Result<BTreeMap<&'static str, usize>, Violation> {
    check_scenario(Scenario::generate(seed).add_pools(), Mode::Placement)
}

fn check_scenario(scenario: Scenario, mode: Mode) -> Result<BTreeMap<&'static str, usize>, Violation> {
    let mut run = Run::new(&Settings { mode, ..scenario.settings })?;
    run.play(&scenario.steps)?;
    let mut counts = BTreeMap::from([("settled_cents", run.costs.all), ("excused_cents", run.costs.excused)]);
    for entry in run.world.history() {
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
    Ok(counts)
}

/// Returns a human-readable report of a seed's scenario, timeline and result. With `shrink`, steps that the
/// violation does not need are removed first.
///
/// # Errors
/// The same report, if the run ends with a violation.
pub fn explain(seed: u64, shrink: bool) -> Result<String, String> {
    report(Scenario::generate(seed).use_real_data().make_awkward().add_reservations().add_renewals(), shrink)
}

/// Like [`explain`], for [`check_with_pools`].
///
/// # Errors
/// The same report, if the run ends with a violation.
pub fn explain_with_pools(seed: u64, shrink: bool) -> Result<String, String> {
    report(Scenario::generate(seed).add_pools(), shrink)
}

fn report(mut scenario: Scenario, shrink: bool) -> Result<String, String> {
    let seed = scenario.settings.seed;
    let broken_rule =
        |settings: &Settings, steps: &[Step]| Some(Run::new(settings).ok()?.play(steps).err()?.rule);
    if let Some(rule) = broken_rule(&scenario.settings, &scenario.steps).filter(|_| shrink) {
        for at in (0..scenario.steps.len()).rev() {
            let step = scenario.steps.remove(at);
            if broken_rule(&scenario.settings, &scenario.steps) != Some(rule) {
                scenario.steps.insert(at, step);
            }
        }
    }
    let settings = Settings { trace: true, ..scenario.settings.clone() };
    let mut run = Run::new(&settings).map_err(|violation| format!("{scenario}seed {seed}: {violation}"))?;
    let result = run.play(&scenario.steps);
    let text = format!("{scenario}\n{}\n{}\nseed {seed}", run.world.timeline(), run.world.summary());
    result.map(|()| format!("{text}: passed")).map_err(|violation| format!("{text}: {violation}"))
}

struct Run {
    world: World,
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
    fn new(settings: &Settings) -> Result<Self, Violation> {
        let (mut world, monitor) = (World::new(settings.clone())?, Monitor::new(settings.clusters));
        // A step that restarts the pod controller starts it in either case, as during a switch.
        world.set_pod_demand(settings.mode == Mode::Placement && settings.seed.is_multiple_of(2));
        world.flags.operator.steering = real::has_steering(settings.seed);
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

    fn play(&mut self, steps: &[Step]) -> Result<(), Violation> {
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
            Step::Outage(zone, time) => {
                self.monitor.disturb_all(self.world.now);
                // To a cluster without a node there, or whose machine never joins, a failed zone looks like a slow boot.
                // Buying again before the failure timeout would double every purchase of slow machines.
                let provider = &self.world.provider;
                let limit = |at: usize| {
                    let has_node = provider.bound_to(at).any(|slot| &*slot.machine.zone == *zone);
                    let excuses = [
                        (!has_node, "no node in the failed zone"),
                        (provider.failing_joins > 0, "a machine never joins"),
                    ];
                    let can_tell =
                        coverage::judges(Rule::PodsRun, "pods leave a failed zone at once", &excuses);
                    if can_tell { WAIT_LIMIT } else { WAIT_LIMIT + FAILURE_TIMEOUT }
                };
                let limits: Vec<_> = (0..self.world.sites.len()).map(limit).collect();
                self.world.fail_zone(zone);
                self.failed_joins += 1;
                self.outage_ends = self.world.now.after(seconds((*time).into()));
                self.wait(seconds((*time).into()))?;
                for (at, limit) in limits.into_iter().enumerate() {
                    let mut waits = settled::needless_waits(&self.world, at, Some(zone), limit);
                    // A machine may have become available a moment ago.
                    waits.retain(|(pod, _)| self.waits.contains_key(&(at, pod.clone())));
                    // The first machine of each GPU type may be bought in that zone, one after the other.
                    let workload = |pod: &str| {
                        self.world.sites[at].cluster.pods.get(pod).and_then(|pod| pod.owner_uid())
                    };
                    let tried = waits.iter().filter(|(pod, _)| self.monitor.has_awaited_trial(at, pod));
                    let tried = Vec::from_iter(tried.map(|(pod, _)| workload(pod)));
                    let is_trial = |(pod, _): &(String, _)| tried.contains(&workload(pod));
                    waits.sort_by_key(|wait| !is_trial(wait));
                    let excuses = [(waits.last().is_some_and(is_trial), "two GPU types were tried there")];
                    Rule::PodsRun.require(
                        "no pod waits for a failed zone",
                        waits.is_empty(),
                        &excuses,
                        || waits.pop().map(|(_, wait)| wait.message).unwrap_or_default(),
                    )?;
                }
                self.world.recover_zone(zone);
                self.monitor.disturb_all(self.world.now);
            }
            Step::EnableRenewals => {
                self.monitor.renewals.is_enabled = true;
                self.world.set_disruption_file(&renewals::disruption_file())?;
            }
            Step::Drift => self.drift()?,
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
                    for nodes in [&mut renewals.due, &mut renewals.maybe_due, &mut renewals.requested] {
                        nodes.insert(node.clone());
                    }
                }
            }
            Step::Settle => self.settle()?,
        }
        Ok(())
    }

    fn drift(&mut self) -> Result<(), Violation> {
        self.world.flags.operator.bootstrap_revision.push('+');
        self.monitor.renewals.drifted = Some(self.world.now);
        for cluster in 0..self.world.sites.len() {
            // An operator that has not yet saved the old revision finds nothing outdated.
            let has_history = self.world.sites[cluster].stored.state.is_some();
            let settled = |slot: &&Slot| {
                let since = slot.node().and_then(|node| self.monitor.joined_at(cluster, &node));
                has_history && since.is_some_and(|at| self.world.now.since(at) > seconds(10))
            };
            let bound = || self.world.provider.bound_to(cluster);
            let due: Vec<String> = bound().filter(settled).filter_map(Slot::node).collect();
            self.monitor.renewals.maybe_due.extend(bound().filter_map(Slot::node));
            self.monitor.renewals.due.extend(due.into_iter().filter(|_| self.monitor.renewals.is_enabled));
            self.monitor.reset_evictions(self.world.now, cluster);
            self.step(&Step::Restart(Process::Operator(cluster), 1))?;
        }
        Ok(())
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
        if now < self.next_wait_check {
            return Ok(());
        }
        self.next_wait_check = now.after(CHECK_WAITS_EVERY);
        let mut before = std::mem::take(&mut self.waits);
        for at in 0..world.sites.len() {
            for (pod, wait) in settled::needless_waits(world, at, None, Duration::ZERO) {
                let since = before
                    .remove(&(at, pod.clone()))
                    .unwrap_or(now)
                    .max(self.monitor.down_until)
                    .max(self.outage_ends);
                let has_awaited_trial = self.monitor.has_awaited_trial(at, &pod);
                self.waits.insert((at, pod), since);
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
