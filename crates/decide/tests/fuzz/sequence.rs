//! Fuzz target for event sequences: the incremental decision must equal the full decision.
//!
//! After every event, or every few, the incremental engine is compared with a full decision and with an
//! engine built from its snapshot: actions, claims, verdicts, shortfalls, packings and deadline must be
//! equal.

mod placement;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{
    Action, ActionKind, Eligibility, Engine, Event, Facts, Policy, PreemptedFor, Purpose, Transitions,
    fold_key,
};
use bigfleet_types::placement::{NodeReport, UnitDemand};
use bigfleet_types::{
    Attribution, ClusterId, Fingerprint, Group, Machine, MachineId, MachineState, Need, NeedKey, Operator,
    PenaltyBucket, Profile, Requirement, ResourceName, Resources, UnixNanos, keys,
};

use super::bytes::{Bytes, CLUSTERS, machine, need};

/// The maximum number of machines.
const MACHINES: u8 = 28;

/// Runs the target on an input: with plain rows only, then with units and node reports.
pub(crate) fn run(bytes: &[u8]) {
    play(bytes, false);
    play(bytes, true);
}

fn play(bytes: &[u8], with_placement: bool) {
    // The number of events between two decisions.
    let at_once = [1, 2, 3, 5, 1, 1, 2, 1][bytes.len() % 8];
    let mut bytes = Bytes(bytes);
    let policy =
        Policy { reclaim_after: Duration::from_secs(bytes.pick(&[0, 0, 60, 600])), ..Policy::default() };
    let mut pair = Pair {
        incremental: Engine::new(policy.clone()),
        full: Engine::new(policy),
        demand: CLUSTERS.iter().map(|name| (ClusterId::trusted(*name), Vec::new())).collect(),
        pool: (0..10).map(|_| wish(&mut bytes)).collect(),
        fleet: BTreeMap::new(),
        units: BTreeMap::new(),
        reports: BTreeMap::new(),
        actions: Vec::new(),
        now: UnixNanos(1),
        steps: 0,
    };
    // Sometimes a cluster submits a row that has the key of a fold.
    if bytes.0.len() % 4 == 3
        && let Some((gang, (profile, group))) =
            pair.pool.iter().find_map(|need| Some((need, fold_key(need)?)))
    {
        let min_unit = gang.aggregate.clone();
        let aggregate = min_unit.scale(2);
        pair.pool[9] = Need { profile: profile.into(), group, aggregate, min_unit, arrival: gang.arrival };
    }
    // Load demand and machines before the first decision, as a shard does at start-up.
    for at in 0..CLUSTERS.len() {
        pair.replace(&mut bytes, at);
    }
    for number in 0..bytes.byte() % MACHINES {
        pair.machine(&mut bytes, number);
    }
    if with_placement {
        (0..10).for_each(|_| pair.placement_step(&mut bytes));
    }
    pair.compare();
    while !bytes.0.is_empty() && pair.steps < 64 {
        for _ in 0..at_once {
            if with_placement && bytes.one_in(3) {
                pair.placement_step(&mut bytes)
            } else {
                pair.step(&mut bytes)
            }
        }
        pair.compare();
    }
}

/// The number of cores that most machines have.
const UNIT: i64 = 8;

fn cores(number: i64) -> Resources {
    Resources::from_amounts([(ResourceName::new("cpu"), number)])
}

/// Reads a row of demand. Most rows can be served by a few machines; half of those are gangs in one zone.
fn wish(bytes: &mut Bytes<'_>) -> Need {
    let wild = need(bytes);
    if bytes.one_in(4) {
        return wild;
    }
    let same = Requirement { key: keys::ZONE.into(), operator: Operator::Same, values: Vec::new() };
    let gang = bytes.one_in(2).then_some(same);
    let (priority, penalty) = (bytes.pick(&[0, 0, 100, 900_001]), PenaltyBucket::ZERO);
    let profile = Profile::new(gang.into_iter().collect(), Vec::new(), priority, penalty, penalty);
    let units = bytes.pick(&[1, 2, 2, 3, 4]);
    Need {
        profile: Arc::new(profile),
        aggregate: cores(units * UNIT),
        min_unit: cores(bytes.pick(&[0, 1, UNIT])),
        ..wild
    }
}

/// Merges rows with equal keys, as the engine does for a complete roll-up.
fn merged(rows: &[Need]) -> BTreeMap<(Fingerprint, Group), Need> {
    let mut merged: BTreeMap<(Fingerprint, Group), Need> = BTreeMap::new();
    for row in rows {
        let key = (row.profile.fingerprint(), row.group.clone());
        let sum = match merged.get(&key) {
            None => row.clone(),
            Some(first) => Need {
                aggregate: first.aggregate.add(&row.aggregate),
                min_unit: first.min_unit.max(&row.min_unit),
                arrival: match (first.arrival, row.arrival) {
                    (Some(UnixNanos(0)), other) | (other, Some(UnixNanos(0))) => other,
                    (a, b) => a.min(b),
                },
                ..first.clone()
            },
        };
        merged.insert(key, sum);
    }
    merged
}

/// Two engines that get the same input: `incremental` decides incrementally, `full` makes full decisions.
struct Pair {
    incremental: Engine,
    full: Engine,
    demand: Vec<(ClusterId, Vec<Need>)>,
    /// The rows from which clusters choose their demand.
    pool: Vec<Need>,
    fleet: BTreeMap<MachineId, (Machine, Facts)>,
    /// The last units of each row, including rows that are not currently in the demand.
    units: BTreeMap<NeedKey, Option<Arc<UnitDemand>>>,
    reports: BTreeMap<ClusterId, NodeReport>,
    actions: Vec<Action>,
    now: UnixNanos,
    steps: usize,
}

impl Pair {
    fn apply(&mut self, event: Event) {
        self.incremental.apply(event.clone());
        self.full.apply(event);
    }

    fn compare(&mut self) {
        self.steps += 1;
        let content = self.incremental.snapshot();
        let (ours, theirs) = (self.incremental.decide(self.now), self.full.decide_full(self.now));
        assert_eq!(ours, theirs, "step {}: incremental (left) and full", self.steps);
        assert!(self.incremental.claimed().eq(self.full.claimed()), "claims of step {}", self.steps);
        assert_eq!(self.incremental.next_deadline(self.now), self.full.next_deadline(self.now));
        let (copied, marks) = content.decide(self.now);
        assert_eq!(ours, copied, "step {}: remembering (left) and an engine made of its content", self.steps);
        assert_eq!(content.marked(&self.incremental.marks()), marks, "marks of step {}", self.steps);
        self.compare_snapshot();
        self.actions = ours.actions.to_vec();
    }

    /// A snapshot that is copied in small slices, between events and decisions, equals a copy made at once.
    fn compare_snapshot(&mut self) {
        let engine = &mut self.incremental;
        engine.advance_snapshot(1 + self.steps % 8);
        if !self.steps.is_multiple_of(7) {
            return;
        }
        let ((sliced, marks), whole) = (engine.take_snapshot(), engine.snapshot());
        assert!(sliced.machines().eq(whole.machines()), "machines of the snapshot of step {}", self.steps);
        assert_eq!((sliced.demand(), sliced.units()), (whole.demand(), whole.units()), "step {}", self.steps);
        assert_eq!(sliced.marked(&marks), whole.marked(&engine.marks()), "step {}", self.steps);
    }

    fn step(&mut self, bytes: &mut Bytes<'_>) {
        match bytes.byte() % 16 {
            0..4 => {
                let number = bytes.byte() % MACHINES;
                self.machine(bytes, number);
            }
            4 => {
                let id = MachineId::trusted(format!("m-{}", bytes.byte() % MACHINES));
                self.fleet.remove(&id);
                self.apply(Event::Removed(id));
            }
            5 | 6 => {
                let at = usize::from(bytes.byte()) % CLUSTERS.len();
                self.replace(bytes, at);
            }
            7 => self.reword(bytes),
            8 => {
                let name = bytes.pick(&CLUSTERS);
                self.apply(Event::Heard(ClusterId::trusted(name)));
            }
            9 => {
                let seconds = bytes.pick(&[0, 1, 59, 60, 61, 600, 3600]);
                self.now = self.now.after(Duration::from_secs(seconds));
            }
            10 => self.flip(bytes),
            11 => {
                let new = wish(bytes);
                let at = usize::from(bytes.byte()) % self.pool.len();
                self.pool[at] = new;
                self.replace(bytes, 0);
            }
            12 => {
                // Send an unchanged record again.
                let at = usize::from(bytes.byte()) % self.fleet.len().max(1);
                if let Some((machine, facts)) = self.fleet.values().nth(at).cloned() {
                    self.set(machine, facts);
                }
            }
            _ => {
                // Execute some or all of the decided actions.
                let most = bytes.pick(&[1, 3, 255]);
                for action in std::mem::take(&mut self.actions).into_iter().take(most) {
                    self.carry_out(bytes, &action);
                }
            }
        }
    }

    /// Replaces a cluster's demand with another selection of rows.
    fn replace(&mut self, bytes: &mut Bytes<'_>, at: usize) {
        let mut wanted = usize::from(bytes.byte()) | usize::from(bytes.byte()) << 8;
        let mut rows: Vec<Need> = Vec::new();
        for need in &self.pool {
            if wanted & 1 == 1 {
                rows.push(need.clone());
            }
            wanted >>= 1;
        }
        if bytes.one_in(2) {
            rows.reverse();
        }
        self.want(at, rows);
    }

    /// Changes an amount in a cluster's demand, or only the order of its rows.
    fn reword(&mut self, bytes: &mut Bytes<'_>) {
        let at = usize::from(bytes.byte()) % CLUSTERS.len();
        let mut rows = self.demand[at].1.clone();
        let turned = usize::from(bytes.byte()).checked_rem(rows.len()).unwrap_or(0);
        rows.rotate_left(turned);
        let other = need(bytes);
        if let Some(row) = rows.first_mut() {
            match bytes.byte() % 4 {
                0 => {}
                1 => row.aggregate = other.aggregate,
                2 => row.min_unit = other.min_unit,
                _ => row.arrival = other.arrival,
            }
        }
        self.want(at, rows);
    }

    fn want(&mut self, at: usize, rows: Vec<Need>) {
        let before = merged(&self.demand[at].1);
        self.demand[at].1.clone_from(&rows);
        let (cluster, at) = (self.demand[at].0.clone(), self.now);
        // The incremental engine gets only the changed rows.
        let after = merged(&rows);
        let changed: Vec<_> = after
            .iter()
            .filter(|(key, need)| before.get(*key) != Some(*need))
            .map(|(_, need)| Arc::new(need.clone()))
            .collect();
        let removed: Vec<_> = before.into_keys().filter(|key| !after.contains_key(key)).collect();
        if !self.units.is_empty() {
            let units = |need: &Need| self.units.get(&need.key(&cluster)).cloned().flatten();
            let changed = changed.iter().map(|need| (need.clone(), units(need))).collect();
            self.incremental.apply(Event::DemandChanged {
                cluster: cluster.clone(),
                changed,
                removed: removed.clone(),
                at,
            });
            let all = after.into_values().map(|need| (Arc::new(need.clone()), units(&need))).collect();
            return self.full.apply(Event::DemandChanged { cluster, changed: all, removed, at });
        }
        let changed = changed.into_iter().map(|need| (need, None)).collect();
        self.incremental.apply(Event::DemandChanged { cluster: cluster.clone(), changed, removed, at });
        self.full.apply(Event::Demand { cluster, rows, at });
    }

    fn machine(&mut self, bytes: &mut Bytes<'_>, number: u8) {
        let (mut machine, facts) = machine(bytes, number, &self.demand);
        if !bytes.one_in(4) {
            machine.resources = cores(UNIT);
            machine.zone = bytes.pick(&["z0", "z1", "z2"]).into();
        }
        self.set(machine, facts);
    }

    fn set(&mut self, machine: Machine, facts: Facts) {
        let before = self.fleet.insert(machine.id.clone(), (machine.clone(), facts.clone()));
        let is_same_kind = before.is_some_and(|(before, _)| before.is_same_kind(&machine));
        let machine = Arc::new(machine);
        // The incremental engine gets transitions, as in a shard.
        if let Some(handle) = self.incremental.handle(&machine.id).filter(|_| is_same_kind) {
            let mut one = Transitions::default();
            one.push(handle, &machine, &facts, None);
            self.incremental.apply_transitions(&one);
            self.full.apply(Event::Machine { machine, facts });
        } else {
            self.apply(Event::Machine { machine, facts });
        }
    }

    /// Changes a machine's eligibility.
    fn flip(&mut self, bytes: &mut Bytes<'_>) {
        let at = usize::from(bytes.byte()) % self.fleet.len().max(1);
        let Some((machine, mut facts)) = self.fleet.values().nth(at).cloned() else { return };
        let bits = bytes.byte();
        facts.eligibility = Eligibility {
            acquirable: bits & 1 == 0,
            creditable: bits & 2 == 0,
            preemptible: bits & 4 == 0,
            releasable: bits & 8 == 0,
        };
        self.set(machine, facts);
    }

    fn carry_out(&mut self, bytes: &mut Bytes<'_>, action: &Action) {
        let Some((mut machine, mut facts)) = self.fleet.get(&action.machine).cloned() else { return };
        facts = Facts { eligibility: facts.eligibility, ..Facts::default() };
        match (action.kind, &action.need, &action.need_key) {
            (ActionKind::Provision, _, Some(key)) if bytes.one_in(2) => {
                machine.state = MachineState::Creating;
                facts.created_for = Some(key.clone());
            }
            (ActionKind::Bootstrap | ActionKind::Provision, Some(need), _) => {
                let in_flight = bytes.one_in(3);
                machine.state = if in_flight { MachineState::Configuring } else { MachineState::Configured };
                machine.cluster = action.cluster.clone();
                machine.attribution = Attribution::of(need);
            }
            (ActionKind::Preempt, _, Some(key)) => {
                machine.state = MachineState::Draining;
                facts.preempted_for = Purpose::Preemption(PreemptedFor {
                    need: key.clone(),
                    priority: action.preemptor_priority,
                });
            }
            (ActionKind::Delete, ..) => machine.state = MachineState::Speculative,
            _ => {
                machine.state = MachineState::Idle;
                machine.cluster = None;
                machine.attribution = Attribution::default();
                facts.idle_since = Some(self.now);
            }
        }
        self.set(machine, facts);
    }
}
