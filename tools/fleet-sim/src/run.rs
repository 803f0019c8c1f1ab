//! Plays a scenario, and then lets the fleet come to rest.

mod incidents;

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_cluster_sim::{Call, Event, MachineClass, Process, Rng, Settings, Timers, Workload, World};
use bigfleet_coordinator::leader::{Event as LeaderEvent, Tier};
use bigfleet_coordinator::state::State;
use bigfleet_types::{UnixNanos, keys};

use crate::admin::{Admin, RACK, rack_name, total_quota};
use crate::checks::{Checks, RUNAWAY_PRIORITY, Rule, Violation, priority};
use crate::coordinator::Coordinator;
use crate::drill::{Drill, Incident};
use crate::link::{Link, REPORT_INTERVAL, SECOND_PROVIDER};
use crate::policy::{CENTS_AN_HOUR, CPUS};
use crate::scenario::{Action, Scenario, cluster_id, index_of, seconds};

/// So long without a change counts as rest. It is longer than every hold and cooldown.
const QUIET: Duration = Duration::from_secs(100);
/// Longer than the hour for which a shard asks for no drain after one was in vain.
const PATIENCE: Duration = Duration::from_mins(90);

/// The shortest time between two comparisons of all inventories. Each provider call is checked in any case.
const AUDIT_GAP: Duration = Duration::from_millis(250);

/// The result of a run.
#[derive(Debug)]
pub struct Outcome {
    /// The first rule that was broken.
    pub violation: Option<Violation>,
    /// How often some things happened, by name.
    pub counts: BTreeMap<&'static str, u64>,
    /// Everything that happened, one event a line; empty unless it was asked for.
    pub timeline: String,
}

enum Task {
    Act(Action),
    Incident(Incident),
    /// The freeze of the process with this epoch ends, or its lease does.
    EndFreeze {
        shard: usize,
        epoch: i64,
        wakes_at: UnixNanos,
    },
    StopTwin,
    EndLie,
    StopDuplicate,
    LoseHost(String),
    StartShard(usize),
    StartOperator(usize),
}

struct Run<'a> {
    drill: &'a Drill,
    world: World,
    coordinator: Coordinator,
    /// One for each shard, and the last one for a twin.
    links: Vec<Link>,
    /// The shard of the twin was silent for so long that the twin may replace it.
    may_twin_win: bool,
    are_lists_wrong: bool,
    admin: Admin<'a>,
    checks: Checks,
    tasks: Timers<Task>,
    counts: BTreeMap<&'static str, u64>,
    /// The calls to the provider.
    calls: usize,
    next_audit: UnixNanos,
    rng: Rng,
}

/// Plays a scenario. With `trace`, the outcome has its timeline.
#[must_use]
pub fn run(scenario: &Scenario, trace: bool) -> Outcome {
    run_drill(&Drill::new(scenario.clone()), trace)
}

/// Plays a drill. With `trace`, the outcome has its timeline.
#[must_use]
pub fn run_drill(drill: &Drill, trace: bool) -> Outcome {
    match Run::new(drill, trace) {
        Err(error) => {
            Outcome { violation: Some(error.into()), counts: BTreeMap::new(), timeline: String::new() }
        }
        Ok(mut run) => {
            let violation = run.play().err();
            let evictions =
                run.world.history().iter().filter(|entry| matches!(entry.event, Event::Evicted { .. }));
            let sum = |count: fn(&Link) -> usize| run.links.iter().map(count).sum::<usize>() as u64;
            run.counts.extend([
                ("raised epochs", sum(|link| link.raised_epochs)),
                ("restored loans", sum(|link| link.restored_loans)),
                ("restores", u64::from(run.admin.has_restored)),
                ("evictions", evictions.count() as u64),
                ("seconds", run.world.elapsed().as_secs()),
            ]);
            Outcome {
                violation,
                counts: run.counts,
                timeline: if trace { run.world.timeline() } else { String::new() },
            }
        }
    }
}

impl<'a> Run<'a> {
    fn new(drill: &'a Drill, trace: bool) -> anyhow::Result<Self> {
        let scenario = &drill.scenario;
        let mut rng = Rng::new(!scenario.seed);
        let elastic = if drill.is_spot { "spot" } else { "on-demand" };
        let fleet = scenario.racks.iter().enumerate().map(|(rack, count)| {
            let provider = (drill.has_two_providers && rack % 2 == 1).then_some(SECOND_PROVIDER);
            let name = provider.map_or_else(|| rack_name(rack), |name| format!("{name}.{}", rack_name(rack)));
            let label = provider.map(|name| (keys::PROVIDER.to_owned(), name.to_owned()));
            MachineClass {
                capacity_type: if scenario.elastic { elastic } else { "reserved" }.to_owned(),
                labels: [(RACK.to_owned(), rack_name(rack))].into_iter().chain(label).collect(),
                ..MachineClass::new(
                    &name,
                    *count,
                    &CPUS.to_string(),
                    "32Gi",
                    f64::from(CENTS_AN_HOUR) / 100.0,
                )
            }
        });
        let settings = Settings {
            seed: rng.bits(),
            fleet: fleet.collect(),
            // The last one is for a duplicate.
            clusters: drill.clusters + 1,
            trace,
            ..Settings::default()
        };
        let mut world = World::new(settings)?;
        world.share_provider(scenario.shards + 1);
        if drill.incidents.iter().any(|(_, incident)| *incident == Incident::LoseStore) {
            world.label_hosts();
        }
        let mut links: Vec<_> =
            (0..=scenario.shards).map(|at| Link::new(at, drill, Rng::new(rng.bits()))).collect();
        if let Some(policy) = &drill.policy {
            let file = policy.file(scenario.shards)?;
            links.iter_mut().for_each(|link| link.set_policy(world.now(), file.clone()));
        }
        links[..scenario.shards].iter_mut().try_for_each(|link| link.start(&mut world))?;
        for at in 0..drill.clusters {
            world.point_operator(at, at % scenario.shards);
            world.start(Process::PodController(at));
            world.start(Process::Operator(at));
            // A victim must have both a lower priority and a lower penalty.
            let usual = ("app", priority(drill, at), 4 << (drill.clusters - at));
            for (name, priority, penalty) in [usual, ("runaway", RUNAWAY_PRIORITY, 1024)] {
                let workload = Workload::deployment(name, 0, "6").priority(priority);
                let workload =
                    workload.annotation("bigfleet.lucy.sh/interruption-penalty", &penalty.to_string());
                world.apply(at, &workload.manifests())?;
            }
        }
        Ok(Self {
            drill,
            may_twin_win: false,
            are_lists_wrong: false,
            coordinator: Coordinator::start(world.now(), State::default(), Rng::new(rng.bits()))?,
            world,
            links,
            admin: Admin::new(scenario),
            checks: Checks::new(drill),
            tasks: Timers::default(),
            counts: BTreeMap::new(),
            calls: 0,
            next_audit: UnixNanos(0),
            rng,
        })
    }

    fn play(&mut self) -> Result<(), Violation> {
        while !self.admin.is_set_up() {
            Rule::NoDefect.require("the shards register", self.world.elapsed() < PATIENCE, || {
                "the shards never register".to_owned()
            })?;
            self.run_until(self.world.now().after(seconds(1)))?;
        }
        for (at, action) in &self.drill.scenario.actions {
            self.tasks.set(self.world.now().after(seconds(*at)), Task::Act(*action));
        }
        for (at, incident) in &self.drill.incidents {
            self.tasks.set(self.world.now().after(seconds(*at)), Task::Incident(*incident));
        }
        while let Some(at) = self.tasks.next() {
            self.run_until(at)?;
            if let Some(task) = self.tasks.pop(at) {
                self.carry_out(task)?;
            }
        }
        self.links.iter_mut().for_each(|link| link.loss = 0);
        self.come_to_rest()
    }

    /// Changes when anything happens that steady demand does not need.
    fn activity(&self) -> [usize; 3] {
        [self.calls, self.coordinator.commits(), self.links.iter().map(|link| link.writes).sum()]
    }

    fn come_to_rest(&mut self) -> Result<(), Violation> {
        let deadline = self.world.now().after(PATIENCE);
        let reports = |run: &Self| run.links.iter().map(|link| link.reports).sum::<usize>();
        let mut mark = (self.activity(), self.world.now(), reports(self));
        loop {
            self.run_until(self.world.now().after(seconds(10)))?;
            let (now, (activity, since, reported)) = (self.world.now(), mark);
            let verdict = if self.activity() != activity {
                mark = (self.activity(), now, reports(self));
                Err(Rule::SteadyDemandIsQuiet.broken("the fleet never comes to rest".to_owned()))
            } else if now.since(since) < QUIET {
                continue;
            } else {
                let due = self.drill.scenario.shards as u64 * now.since(since).as_secs()
                    / REPORT_INTERVAL.as_secs();
                let sent = (reports(self) - reported) as u64;
                Rule::SteadyDemandIsQuiet.require("reports are not early", sent <= due * 3 / 2, || {
                    format!("{sent} reports, where {due} are due")
                })?;
                self.check_rest()
            };
            if verdict.is_ok() || now > deadline {
                return verdict;
            }
        }
    }

    fn check_rest(&mut self) -> Result<(), Violation> {
        let (leader, state) = self.coordinator.parts();
        let slices = leader.quotas(state);
        // Quota that only fills up an overdrawn slice buys nothing.
        let spare: i32 = slices.iter().map(|slice| slice.limit - slice.used.unwrap_or(0)).sum();
        let transfers = leader.transfers(state, self.world.now());
        let stuck = transfers.iter().find(|transfer| !["lent", "planned"].contains(&transfer.state.as_str()));
        let waiting = state.domains(None).find(|domain| !domain.reason.is_empty());
        let is_moving = state.is_held() || slices.iter().any(|slice| slice.incoming > 0);
        Rule::SteadyDemandIsQuiet.require(
            "hand-overs and transfers end",
            stuck.is_none() && waiting.is_none() && !is_moving,
            || format!("something never ends: {stuck:?} {waiting:?} {slices:?}"),
        )?;
        for Link { shard, status, .. } in &self.links {
            Rule::SteadyDemandIsQuiet.require("no shard stays recovering", !status.is_recovering, || {
                format!("s{shard} stays recovering")
            })?;
            Rule::SteadyDemandIsQuiet.require(
                "no shard stays superseded",
                status.refused_since.is_none(),
                || format!("s{shard} stays superseded"),
            )?;
        }
        self.repeat_forgotten_moves();
        let shards: Vec<_> =
            (0..self.drill.clusters).map(|at| self.settled_shard(at)).collect::<Result<_, _>>()?;
        self.checks.at_rest(
            &mut self.world,
            (&self.admin, self.coordinator.state()),
            &self.links,
            &shards,
            slices.is_empty() || spare > 0,
        )
    }

    /// If every record of a move was lost with a disk, only the administrator knows of it. The logs ask for the command.
    fn repeat_forgotten_moves(&mut self) {
        for (cluster, shard) in self.admin.destinations.clone() {
            let is_recorded = self.links.iter().any(|link| link.status.moved_clusters.contains(&cluster));
            if !is_recorded && self.counts.contains_key("lost disks") && self.settled_shard(cluster).is_err()
            {
                self.count("repeated moves");
                self.admin.move_cluster(self.world.now(), cluster, shard);
            }
        }
    }

    /// The shard of a cluster, on which the administrator, the coordinator and the operator must agree.
    fn settled_shard(&self, cluster: usize) -> Result<usize, Violation> {
        let wanted =
            self.admin.destinations.get(&cluster).copied().unwrap_or(cluster % self.drill.scenario.shards);
        let bound = self.coordinator.state().binding(&cluster_id(cluster)).map(|id| index_of(id.as_str()));
        let connected = self.world.connected_shard(cluster);
        Rule::SteadyDemandIsQuiet.require("a cluster is with its shard", [bound, connected] == [Some(wanted); 2], || {
            format!("c{cluster} should be with s{wanted}, but is bound to {bound:?} and connected to {connected:?}")
        })?;
        let step = self.coordinator.leader.move_step(self.coordinator.state(), &cluster_id(cluster));
        Rule::SteadyDemandIsQuiet.require("a move ends", matches!(step, Some(("done", _))), || {
            format!("the move of c{cluster} stays at {step:?}")
        })?;
        Ok(wanted)
    }

    fn carry_out(&mut self, task: Task) -> Result<(), Violation> {
        match task {
            Task::Act(action) => self.act(action)?,
            Task::Incident(incident) => self.begin(incident)?,
            Task::EndFreeze { shard, epoch, wakes_at } => self.end_freeze(shard, epoch, wakes_at)?,
            Task::StopTwin => self.stop_twin(),
            Task::EndLie => {
                self.are_lists_wrong = false;
                self.world.tell_lie(None);
            }
            Task::StopDuplicate => self.world.kill(Process::Operator(self.drill.clusters)),
            Task::LoseHost(node) => self.world.lose_host(&node),
            Task::StartShard(shard) => {
                self.count("shard restarts");
                if self.are_lists_wrong {
                    self.count("shard restarts under wrong lists");
                }
                self.links[shard].start(&mut self.world)?;
            }
            Task::StartOperator(cluster) => {
                self.count("operator restarts");
                self.world.start(Process::Operator(cluster));
            }
        }
        self.check_quota()
    }

    fn act(&mut self, action: Action) -> anyhow::Result<()> {
        let now = self.world.now();
        self.world.note(None, format!("{action:?}"));
        match action {
            Action::Scale { shard, pods } => {
                self.checks.scale(&self.world, shard, false, pods);
                self.world.kubectl(shard, &format!("scale deployment app --replicas={pods}"))?;
            }
            Action::CrashShard { shard, seconds: down } => {
                self.links[shard].crash(&mut self.world);
                self.tasks.set(now.after(seconds(down)), Task::StartShard(shard));
            }
            Action::CrashOperator { shard, seconds: down } => {
                self.world.kill(Process::Operator(shard));
                self.tasks.set(now.after(seconds(down)), Task::StartOperator(shard));
            }
            Action::Partition { shard, seconds: down } => {
                self.links[shard].partitioned_until = now.after(seconds(down))
            }
            Action::FillDisk { shard, seconds: down } => {
                self.links[shard].disk_full_until = now.after(seconds(down))
            }
            Action::ChangeLeader { deposed_seconds } => {
                self.count("leader changes");
                self.coordinator.change_leader(now, seconds(deposed_seconds))?
            }
            _ => self.admin.act(now, action, &mut self.coordinator, &mut self.rng)?,
        }
        Ok(())
    }

    fn run_until(&mut self, end: UnixNanos) -> Result<(), Violation> {
        while self.world.now() < end {
            let next =
                self.links.iter().map(Link::next_wake).fold(self.coordinator.next_wake().min(end), Ord::min);
            self.world.step(next)?;
            self.step()?;
        }
        Ok(())
    }

    /// Does what is due now, and checks what has changed.
    fn step(&mut self) -> Result<(), Violation> {
        let (now, commits) = (self.world.now(), self.coordinator.commits());
        self.world.unbind_emptied_hosts();
        self.checks.history(&self.world)?;
        for (attempt, epoch) in self.world.take_attempts() {
            self.calls += 1;
            if attempt.is_accepted && matches!(attempt.call, Call::Create | Call::Drain) {
                self.count(if attempt.call == Call::Create { "creates" } else { "drains" });
            }
            self.world.note(None, format!("{} calls {:?} {}", attempt.shard, attempt.call, attempt.machine));
            self.check_caller(&attempt, epoch)?;
            self.checks.call(&mut self.world, &self.admin, &self.links, &attempt)?;
        }
        for link in &mut self.links {
            link.step(&mut self.world, &mut self.coordinator)?;
            if link.trusts_empty_group() || link.is_twin_with_a_move() {
                self.checks.expect_lost_moves();
            }
            if link.trusts_empty_group() {
                // Its slice and its loans are lost, and accepting the shards' assignments makes that final.
                self.admin.has_moved_domains = true;
                if !self.admin.awaits_restore {
                    link.unpin_group();
                }
            }
        }
        self.check_twin()?;
        if self.next_audit <= now {
            self.next_audit = now.after(AUDIT_GAP);
            self.checks.inventories(&mut self.world, &self.links)?;
        }
        let (committed, events) = self.coordinator.step(now)?;
        for command in &committed {
            self.admin.tamper(now, command, &mut self.coordinator)?;
        }
        for event in events {
            if let LeaderEvent::Moved { tier, .. } = event {
                self.count(tier.name());
                if tier != Tier::Quota {
                    self.count("loans");
                }
            }
            self.world.note(None, format!("leader: {event}"));
        }
        self.admin.step(now, &mut self.coordinator)?;
        self.admin.poll_moves(now, &mut self.coordinator)?;
        if self.coordinator.commits() == commits { Ok(()) } else { self.check_quota() }
    }

    fn count(&mut self, name: &'static str) {
        *self.counts.entry(name).or_default() += 1;
    }

    fn check_quota(&self) -> Result<(), Violation> {
        let (total, given) = (total_quota(&self.coordinator), self.admin.quota);
        let excuses = [(self.admin.awaits_restore, "the coordinator awaits a restore")];
        Rule::QuotaIsConserved.require_unless("the slices add up", total == given, &excuses, || {
            format!("the slices add up to {total}, not {given}")
        })
    }
}
