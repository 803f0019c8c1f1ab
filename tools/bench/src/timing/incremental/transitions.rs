//! Measures each kind of machine transition in batches of 10,000.
//!
//! Bound machines across the fleet are drained, and their replacements are taken through each state with a
//! decision after every step. The fleet is restored at the end.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use bigfleet_engine::{
    Action, ActionKind, Decisions, Facts, Handle, Phase, PreemptedFor, Purpose, Transitions,
};
use bigfleet_types::{Attribution, Machine, MachineState, UnixNanos};
use serde::Serialize;

use super::{World, event};
use crate::numbers::{millis, quantile, to_f64};

/// How many machines drain at once, if the fleet has as many.
const AT_ONCE: usize = 10_000;
/// The number of runs, each with different machines if there are enough.
const RUNS: usize = 11;

/// The median cost of 10,000 transitions of one kind, in milliseconds.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Edge {
    /// The kind of transition.
    pub name: &'static str,
    /// The size of the smallest measured batch. Times are scaled to 10,000.
    pub number: usize,
    /// The time to build the transitions from machine records, which the caller does.
    pub make_ms: f64,
    /// The time to apply them to the engine.
    pub apply_ms: f64,
    /// The time to update the per-cluster machine lists and pools, which is part of the next decision.
    pub settle_ms: f64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Create,
    Configure,
    Ready,
    Preempt,
    Reclaim,
    Drained,
    Unasked,
    /// One of the other steps, chosen by a hash of the machine's id.
    Random,
}

impl Step {
    const NAMED: [(Self, &str); 8] = [
        (Self::Random, "any of the following, at random"),
        (Self::Create, "Creating"),
        (Self::Configure, "Configuring"),
        (Self::Ready, "Configured"),
        (Self::Preempt, "Draining for a Need"),
        (Self::Reclaim, "Draining"),
        (Self::Drained, "Idle"),
        (Self::Unasked, "Configured, by no action"),
    ];

    /// Returns the machine's record and facts after this step.
    fn of(self, mover @ Mover { machine, cause, .. }: &Mover<'_>, now: UnixNanos) -> (Machine, Facts) {
        let (mut machine, mut facts) = (Machine::clone(machine), Facts::default());
        let key = cause.and_then(|action| action.need_key.clone());
        if let Some(Action { cluster, need: Some(need), .. }) = cause.filter(|_| self != Self::Create) {
            (machine.cluster, machine.attribution) = (cluster.clone(), Attribution::of(need));
        }
        machine.state = match self {
            Self::Random => {
                let steps = match cause {
                    Some(_) => &[Self::Create, Self::Configure, Self::Ready, Self::Preempt][..],
                    None => &[Self::Reclaim, Self::Drained, Self::Unasked],
                };
                return steps[usize::from(mover.lot().to_le_bytes()[0]) % steps.len()].of(mover, now);
            }
            Self::Create => {
                facts.created_for = key;
                MachineState::Creating
            }
            Self::Configure => MachineState::Configuring,
            Self::Ready | Self::Unasked => MachineState::Configured,
            Self::Preempt | Self::Reclaim => {
                let by = key
                    .zip(machine.attribution.priority)
                    .map(|(need, priority)| PreemptedFor { need, priority });
                facts.preempted_for = by.map_or(Purpose::None, Purpose::Preemption);
                MachineState::Draining
            }
            Self::Drained => {
                (machine.cluster, machine.attribution, facts.idle_since) =
                    (None, Attribution::default(), Some(now));
                MachineState::Idle
            }
        };
        (machine, facts)
    }
}

/// A machine's original record, with the engine handle and causing action that a shard would have for it.
#[derive(Clone)]
struct Mover<'a> {
    machine: Arc<Machine>,
    handle: Handle,
    cause: Option<&'a Action>,
}

impl Mover<'_> {
    /// A pseudo-random number that is the same in every run.
    fn lot(&self) -> u64 {
        BuildHasherDefault::<DefaultHasher>::default().hash_one(&self.machine.id)
    }
}

/// The times of one step for a batch of machines, scaled to [`AT_ONCE`] machines.
struct Sample {
    step: Step,
    number: usize,
    make: Duration,
    apply: Duration,
    settle: Duration,
}

/// Measures all kinds.
///
/// # Errors
/// The fleet has no bound machines, or the engine acquires no replacements.
pub(super) fn all(world: &mut World) -> Result<Vec<Edge>> {
    let bound: Vec<_> =
        world.machines.iter().filter(|machine| machine.state == MachineState::Configured).collect();
    // Look up all handles first, so that in a large fleet the records are no longer in the CPU cache when
    // timed.
    let bound = scattered(&bound)
        .take(RUNS * AT_ONCE)
        .map(|machine| world.mover(machine, None))
        .collect::<Result<Vec<_>>>()?;
    ensure!(!bound.is_empty(), "the fleet has no bound machines");
    let mut samples = Vec::new();
    for old in bound.chunks_exact(AT_ONCE.min(bound.len())).cycle().take(RUNS) {
        let actions = world.step(Step::Reclaim, old, &mut samples).actions;
        let new = scattered(&actions)
            .filter(|action| matches!(action.kind, ActionKind::Bootstrap | ActionKind::Provision))
            .map(|action| world.mover(&world.machines[world.places[&action.machine]], Some(action)))
            .collect::<Result<Vec<_>>>()?;
        ensure!(!new.is_empty(), "nothing is acquired for {} machines that drain", old.len());
        world.step(Step::Drained, old, &mut samples);
        for step in [Step::Create, Step::Configure, Step::Ready, Step::Preempt] {
            world.step(step, &new, &mut samples);
        }
        world.restore(&new);
        world.step(Step::Unasked, old, &mut samples);

        let mut both = [old, &new].concat();
        both.sort_by_cached_key(Mover::lot);
        // Start from Failed, which no step leads to, so that every step is a real change.
        for mover in old {
            let failed = Machine { state: MachineState::Failed, ..Machine::clone(&mover.machine) };
            world.engine.apply(event(&Arc::new(failed), world.now));
        }
        world.engine.decide(world.now);
        world.step(Step::Random, &both, &mut samples);
        world.restore(&both);
    }
    Ok(Step::NAMED
        .map(|(step, name)| {
            edge(name, &samples.iter().filter(|sample| sample.step == step).collect::<Vec<_>>())
        })
        .into())
}

fn edge(name: &'static str, samples: &[&Sample]) -> Edge {
    let median = |of: fn(&&Sample) -> Duration| {
        let mut took: Vec<_> = samples.iter().map(of).collect();
        took.sort_unstable();
        millis(quantile(&took, 50))
    };
    let number = samples.iter().map(|sample| sample.number).min().unwrap_or(0);
    Edge {
        name,
        number,
        make_ms: median(|sample| sample.make),
        apply_ms: median(|sample| sample.apply),
        settle_ms: median(|sample| sample.settle),
    }
}

/// Visits every element once with a large prime stride, so that consecutive elements are far apart.
fn scattered<T>(list: &[T]) -> impl Iterator<Item = &T> {
    (0..list.len()).map(|at| &list[at * 2_654_435_761 % list.len()])
}

impl World {
    fn mover<'a>(&self, machine: &Arc<Machine>, cause: Option<&'a Action>) -> Result<Mover<'a>> {
        let handle =
            self.engine.handle(&machine.id).with_context(|| format!("the engine lost {}", machine.id))?;
        Ok(Mover { machine: machine.clone(), handle, cause })
    }

    /// Restores the machines' original records.
    fn restore(&mut self, movers: &[Mover<'_>]) {
        movers.iter().for_each(|mover| self.engine.apply(event(&mover.machine, self.now)));
        self.engine.decide(self.now);
    }

    /// Applies one step to the machines, records a sample, and returns the following decision.
    fn step(&mut self, step: Step, movers: &[Mover<'_>], samples: &mut Vec<Sample>) -> Decisions {
        let (mut transitions, mut make) = (Transitions::default(), Duration::ZERO);
        // Use small chunks, because a shard builds each transition from a record that it has just written.
        for movers in movers.chunks(32) {
            let records: Vec<_> = movers.iter().map(|mover| (mover, step.of(mover, self.now))).collect();
            let start = Instant::now();
            for (mover, (machine, facts)) in &records {
                transitions.push(mover.handle, machine, facts, None);
            }
            make += start.elapsed();
        }
        let start = Instant::now();
        self.engine.apply_transitions(&transitions);
        let apply = start.elapsed();

        let mut phases = BTreeMap::new();
        let (_, decisions) = self.decide(&mut phases);
        let settle = phases.remove(Phase::Settle.name()).unwrap_or_default();
        let scale = to_f64(AT_ONCE as u64) / to_f64(movers.len() as u64);
        let [make, apply, settle] = [make, apply, settle].map(|took| took.mul_f64(scale));
        samples.push(Sample { step, number: movers.len(), make, apply, settle });
        decisions
    }
}
