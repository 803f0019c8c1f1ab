//! Measures incremental decisions on a realistic fleet in a steady state, over simulated seconds of churn.
//!
//! In each second a tenth of the clusters send a roll-up in which 7% of the rows changed, some clusters
//! deploy, machines fail and recover, and the previous second's actions have been executed.

mod transitions;
mod worst;

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use bigfleet_engine::{Action, ActionKind, DecisionStats, Decisions, Engine, Event, Facts};
use bigfleet_types::{Attribution, Machine, MachineId, MachineState, UnixNanos};
use serde::Serialize;

use crate::compare::Place;
use crate::measure::Effortful;
use crate::numbers::{millis, quantile, to_f64};
use crate::realistic::Realistic;
use crate::sizing::{PROFILES, Tally};
use crate::workload::{START, Workload};

pub use transitions::Edge;
pub use worst::Worst;

/// The interval between a cluster's roll-ups, in seconds.
const ROLLUP_SECONDS: u64 = 10;
/// One in this many machines fails each second.
const FAILING: u64 = 25_000;
/// The maximum number of decide-and-execute rounds for the fleet to reach a steady state.
const SETTLING: i64 = 8;

/// The results of the churn benchmark. Times are in milliseconds unless a field's name gives another unit.
#[derive(Debug, Clone, Serialize)]
pub struct Incremental {
    /// The name of the fleet's profile.
    pub workload: String,
    /// Machines of all tiers.
    pub records: u64,
    /// Rows of demand before folding.
    pub needs: u64,
    /// The fraction of rows that are gangs, from 0 to 1.
    pub gang_share: f64,
    /// The time of the first decision.
    pub cold_full_ms: f64,
    /// Seconds of churn.
    pub seconds: u64,
    /// The mean number of rows sent per second, of which 7% changed.
    pub rows_a_second: f64,
    /// The mean number of machine changes per second, including those caused by actions.
    pub machines_a_second: f64,
    /// The median time to apply one second of churn.
    pub apply_ms: f64,
    /// The median time of the decision after one second of churn.
    pub decide_p50_ms: f64,
    /// The 99th percentile of that time; the maximum if there are fewer than 100 seconds.
    pub decide_p99_ms: f64,
    /// The mean time per phase.
    pub phase_ms: BTreeMap<&'static str, f64>,
    /// The mean number of Needs evaluated per decision.
    pub needs_evaluated: u64,
    /// The mean number of times per decision that a phase examined a single machine.
    pub machines_touched: u64,
    /// The mean number of actions per decision.
    pub actions: u64,
    /// The median time of a decision when nothing changed, in microseconds.
    pub nothing_changed_us: f64,
    /// An upper bound on the cost of an unchanged Need, in nanoseconds: the median decision time divided by
    /// the number of Needs.
    pub unchanged_need_ns: f64,
    /// The cost of 10,000 transitions of each kind.
    pub transitions: Vec<Edge>,
    /// The cost of applying and deciding on each worst-case change.
    pub worst_ms: BTreeMap<&'static str, Worst>,
    /// The environment of the measurement.
    #[serde(flatten)]
    pub place: Place,
}

/// A second of churn.
#[derive(Debug, Clone, Serialize)]
pub struct Second {
    /// The second's index, starting at 0.
    pub second: u64,
    /// Rows sent.
    pub rows: u64,
    /// Machines that changed.
    pub machines: u64,
    /// The time to apply the changes, in milliseconds.
    pub apply_ms: f64,
    /// The time of the following decision, in milliseconds.
    pub decide_ms: f64,
    /// The number of Needs evaluated.
    pub needs_evaluated: u64,
    /// How often a phase examined a single machine.
    pub machines_touched: u64,
    /// Actions decided.
    pub actions: u64,
}

/// The engine and the simulated fleet that it decides on.
struct World {
    workload: Realistic,
    engine: Engine,
    /// The current state of all machines, in generation order.
    machines: Vec<Arc<Machine>>,
    places: HashMap<MachineId, usize>,
    now: UnixNanos,
}

/// Measures a profile, and calls `observe` for every second of churn.
///
/// # Errors
/// There is no such profile, its generator is wrong, or the fleet does not reach a steady state.
pub fn run(profile: &str, how: Effortful, observe: &mut impl FnMut(&Second)) -> Result<Incremental> {
    let known = PROFILES.iter().find(|known| known.name == profile);
    let workload = Realistic::new(*known.with_context(|| format!("there is no profile {profile:?}"))?);
    let (mut world, made) = World::new(workload)?;
    let at = Instant::now();
    let first = world.engine.decide(START);
    let cold = at.elapsed();
    let mut decisions = world.settle(first)?;

    let failing = world.failing();
    let (mut applies, mut decides) = (Vec::new(), Vec::new());
    let mut phases: BTreeMap<&'static str, Duration> = BTreeMap::new();
    let mut sum = Second::NONE;
    for second in 0..how.warm {
        let (events, rows) = world.second(second, &decisions.actions, &failing);
        // Hold the previous decision, as a shard does for its readers, so that a changed verdict has to be
        // copied.
        let _held = decisions;
        let machines = events.iter().filter(|event| matches!(event, Event::Machine { .. })).count() as u64;
        let at = Instant::now();
        events.into_iter().for_each(|event| world.engine.apply(event));
        let apply = at.elapsed();
        let decide;
        (decide, decisions) = world.decide(&mut phases);
        let DecisionStats { needs, machines: touched, .. } = world.engine.stats();
        let measured = Second {
            second,
            rows,
            machines,
            apply_ms: millis(apply),
            decide_ms: millis(decide),
            needs_evaluated: needs,
            machines_touched: touched,
            actions: decisions.actions.len() as u64,
        };
        observe(&measured);
        sum.add(&measured);
        applies.push(apply);
        decides.push(decide);
    }
    drop(decisions);
    let seconds = decides.len() as u64;
    decides.sort_unstable();
    applies.sort_unstable();
    let mean = |sum: u64| sum / seconds.max(1);
    world.engine.decide(world.now);
    let mut idle = [(); 5].map(|()| world.decide(&mut BTreeMap::new()).0);
    idle.sort_unstable();
    Ok(Incremental {
        workload: profile.to_owned(),
        records: made.records(),
        needs: made.needs,
        gang_share: to_f64(made.gangs.iter().sum()) / to_f64(made.needs.max(1)),
        cold_full_ms: millis(cold),
        seconds,
        rows_a_second: to_f64(sum.rows) / to_f64(seconds.max(1)),
        machines_a_second: to_f64(sum.machines) / to_f64(seconds.max(1)),
        apply_ms: millis(quantile(&applies, 50)),
        decide_p50_ms: millis(quantile(&decides, 50)),
        decide_p99_ms: millis(quantile(&decides, 99)),
        phase_ms: phases.iter().map(|(name, sum)| (*name, millis(*sum) / to_f64(seconds.max(1)))).collect(),
        needs_evaluated: mean(sum.needs_evaluated),
        machines_touched: mean(sum.machines_touched),
        actions: mean(sum.actions),
        nothing_changed_us: millis(quantile(&idle, 50)) * 1e3,
        unchanged_need_ns: millis(quantile(&decides, 50)) * 1e6 / to_f64(made.needs.max(1)),
        transitions: transitions::all(&mut world)?,
        worst_ms: worst::all(&mut world)?,
        place: Place::here(),
    })
}

impl Second {
    const NONE: Self = Self {
        second: 0,
        rows: 0,
        machines: 0,
        apply_ms: 0.0,
        decide_ms: 0.0,
        needs_evaluated: 0,
        machines_touched: 0,
        actions: 0,
    };

    /// Adds the counts of `other`, but not its times.
    fn add(&mut self, other: &Self) {
        self.rows += other.rows;
        self.machines += other.machines;
        self.needs_evaluated += other.needs_evaluated;
        self.machines_touched += other.machines_touched;
        self.actions += other.actions;
    }
}

impl World {
    /// Generates the fleet and applies it to a new engine.
    fn new(workload: Realistic) -> Result<(Self, Tally)> {
        let mut engine = Engine::new(workload.policy());
        let (mut machines, mut places) = (Vec::new(), HashMap::new());
        let made = workload.fill(&mut |event| {
            if let Event::Machine { machine, .. } = &event {
                places.insert(machine.id.clone(), machines.len());
                machines.push(machine.clone());
            }
            engine.apply(event);
        })?;
        Ok((Self { workload, engine, machines, places, now: START }, made))
    }

    /// Executes decisions until no or very few actions remain, and returns the last decision.
    fn settle(&mut self, mut decisions: Decisions) -> Result<Decisions> {
        for _ in 0..SETTLING {
            if decisions.actions.is_empty() {
                break;
            }
            let done = self.carry_out(&decisions.actions);
            done.into_iter().for_each(|event| self.engine.apply(event));
            self.now = self.now.after(Duration::from_secs(61));
            decisions = self.engine.decide(self.now);
        }
        let records = self.engine.machines() as u64;
        let left = decisions.actions.len() as u64;
        ensure!(left <= records / 500 + 10, "{left} actions of a fleet of {records} at rest");
        Ok(decisions)
    }

    /// Moves each action's machine to its final state and returns the resulting events.
    fn carry_out(&mut self, actions: &[Action]) -> Vec<Event> {
        let mut events = Vec::with_capacity(actions.len());
        for action in actions {
            let Some(place) = self.places.get(&action.machine) else { continue };
            let machine = Arc::make_mut(&mut self.machines[*place]);
            match (action.kind, &action.need) {
                (ActionKind::Bootstrap | ActionKind::Provision, Some(need)) => {
                    machine.state = MachineState::Configured;
                    machine.cluster.clone_from(&action.cluster);
                    machine.attribution = Attribution::of(need);
                }
                (ActionKind::Delete, _) => machine.state = MachineState::Speculative,
                _ => {
                    machine.state = MachineState::Idle;
                    machine.cluster = None;
                    machine.attribution = Attribution::default();
                }
            }
            events.push(event(&self.machines[*place], self.now));
        }
        events
    }

    /// Selects the bound machines that fail in rotation.
    fn failing(&self) -> Vec<usize> {
        let most = (self.machines.len() as u64 / FAILING).max(1) * 20;
        let places =
            (0..self.machines.len()).filter(|at| self.machines[*at].state == MachineState::Configured);
        let mut chosen: Vec<usize> =
            places.skip(96).step_by(97).take(usize::try_from(most).unwrap_or(0)).collect();
        chosen.sort_unstable_by_key(|at| &self.machines[*at].id);
        chosen
    }

    /// Returns one second's events, starting with the results of the `decided` actions, and the number of
    /// rows sent.
    fn second(&mut self, second: u64, decided: &[Action], failing: &[usize]) -> (Vec<Event>, u64) {
        self.now = self.now.after(Duration::from_secs(1));
        let (mut rows, mut events) = (0, self.carry_out(decided));
        let is_due = |number: &u64| number % ROLLUP_SECONDS == second % ROLLUP_SECONDS;
        for number in (0..self.workload.clusters()).filter(is_due) {
            let (cluster, sent) = self.workload.rollup(number, 1 + second / ROLLUP_SECONDS);
            rows += sent.len() as u64;
            events.push(Event::Demand { cluster, rows: sent, at: START });
        }
        if failing.is_empty() {
            return (events, rows);
        }
        let at_once = (failing.len() / 20).max(1);
        let turn = usize::try_from(second).unwrap_or(0) * at_once;
        for at in 0..at_once {
            let machine = |turn: usize| &self.machines[failing[turn % failing.len()]];
            let mut failed = Machine::clone(machine(turn + at));
            failed.state = MachineState::Failed;
            events.push(event(&Arc::new(failed), self.now));
            if let Some(turn) = turn.checked_sub(at_once) {
                events.push(event(machine(turn + at), self.now));
            }
        }
        (events, rows)
    }

    fn decide(&mut self, phases: &mut BTreeMap<&'static str, Duration>) -> (Duration, Decisions) {
        let start = Instant::now();
        let mut last = start;
        let decisions = self.engine.decide_observed(self.now, &mut |phase| {
            let at = Instant::now();
            *phases.entry(phase.name()).or_default() += at - last;
            last = at;
        });
        (last - start, decisions)
    }
}

fn event(machine: &Arc<Machine>, now: UnixNanos) -> Event {
    let idle = machine.state == MachineState::Idle;
    let facts = Facts { idle_since: idle.then_some(now), ..Facts::default() };
    Event::Machine { machine: machine.clone(), facts }
}
