//! Circuit breakers for operations that fail again and again.
//!
//! A failed Create or join costs a slot or a billed host, and the engine would replace it at once. So failures also count
//! against what they have in common. Three in a row open a breaker, which lets one probe through at a time with a growing
//! pause; one success closes it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::{ClusterId, Machine, MachineId, UnixNanos};

use super::cooldown::Backoff;
use super::record::{StockClass, stock_class};

/// Failures in a row that open a breaker.
pub(super) const THRESHOLD: u32 = 3;
/// Fewer failures than that are forgotten after this time.
const MEMORY: Duration = Duration::from_hours(1);

/// What failures have in common.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    /// Creates of an offering. Its slots are withheld from the engine, which falls back to others.
    Creates(StockClass),
    /// Joins of a cluster. Nothing is bought, bound or preempted for it.
    Joins(ClusterId),
    /// Joins of one offering in a cluster, so that a broken image does not take all of the cluster's probes.
    JoinsOf(ClusterId, StockClass),
}

impl Scope {
    pub(super) fn creates(machine: &Machine) -> Self {
        Self::Creates(stock_class(machine))
    }

    pub(super) fn joins(cluster: &ClusterId, machine: &Machine) -> [Self; 2] {
        [Self::Joins(cluster.clone()), Self::JoinsOf(cluster.clone(), stock_class(machine))]
    }

    /// Those that an action on `machine` has to pass.
    fn of(action: &Action, machine: &Machine) -> impl Iterator<Item = Self> + use<> {
        let joins = action.need_key.as_ref().map(|key| Self::joins(&key.cluster, machine));
        let creates = (action.kind == ActionKind::Provision).then(|| Self::creates(machine));
        joins.into_iter().flatten().chain(creates)
    }

    /// The first and the longest pause between probes. A cluster's is half that of its offerings, which gives the offerings
    /// that have not failed the first turn.
    fn pauses(&self) -> (Duration, Duration) {
        match self {
            Self::Creates(_) => (Duration::from_secs(30), Duration::from_mins(30)),
            Self::Joins(_) => (Duration::from_secs(15), Duration::from_mins(5)),
            Self::JoinsOf(..) => (Duration::from_secs(30), Duration::from_mins(10)),
        }
    }

    /// How many hosts may be lost before probing stops, given the setting.
    pub(super) fn host_limit(&self, setting: usize) -> usize {
        if matches!(self, Self::Joins(_)) { setting.saturating_mul(2) } else { setting }
    }
}

/// Failures in a row within one scope.
#[derive(Debug)]
pub(super) struct Streak {
    failures: u32,
    pub(super) since: UnixNanos,
    last: UnixNanos,
    /// The machine that failed last.
    pub(super) machine: Arc<Machine>,
    /// Why it failed.
    pub(super) cause: Arc<str>,
    /// Set while the breaker is open.
    pause: Option<Backoff>,
    pub(super) probe: Option<MachineId>,
    /// Of the failures that opened the breaker and of its probes, those that still hold a host. Machines that were already
    /// on their way when it opened are left out, or one large burst would end all probing.
    pub(super) hosts: BTreeSet<MachineId>,
    /// `hosts` has reached its limit.
    pub(super) is_capped: bool,
    /// Whether it admitted nothing at the last cycle.
    pub(super) was_blocking: bool,
}

impl Streak {
    pub(super) fn is_open(&self) -> bool {
        self.pause.is_some()
    }

    /// Whether no new probe may begin.
    pub(super) fn is_blocking(&self, now: UnixNanos) -> bool {
        self.pause.is_some_and(|pause| self.is_capped || self.probe.is_some() || pause.until > now)
    }
}

/// All streaks.
#[derive(Debug, Default)]
pub(super) struct Failures(BTreeMap<Scope, Streak>);

impl Failures {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Counts a failure. Returns when the next probe may begin, if this opened the breaker or was its probe.
    pub(super) fn failed(
        &mut self,
        now: UnixNanos,
        scope: &Scope,
        machine: &Arc<Machine>,
        cause: &Arc<str>,
    ) -> Option<UnixNanos> {
        let streak = self.0.entry(scope.clone()).or_insert_with(|| Streak {
            failures: 0,
            since: now,
            last: now,
            machine: machine.clone(),
            cause: cause.clone(),
            pause: None,
            probe: None,
            hosts: BTreeSet::new(),
            is_capped: false,
            was_blocking: false,
        });
        streak.failures = streak.failures.saturating_add(1);
        (streak.last, streak.machine, streak.cause) = (now, machine.clone(), cause.clone());
        if streak.is_open() && streak.probe.take_if(|probe| *probe == machine.id).is_none() {
            return None;
        }
        if machine.host.is_some() {
            streak.hosts.insert(machine.id.clone());
        }
        if streak.failures < THRESHOLD {
            return None;
        }
        let (first, longest) = scope.pauses();
        let pause = Backoff::next(streak.pause, now, first, longest);
        streak.pause = Some(pause);
        Some(pause.until)
    }

    /// Ends a streak. Returns whether its breaker was open.
    pub(super) fn succeeded(&mut self, scope: &Scope) -> bool {
        self.0.remove(scope).is_some_and(|streak| streak.is_open())
    }

    /// Whether every breaker lets the action begin.
    pub(super) fn admits(&self, now: UnixNanos, action: &Action, machine: &Machine) -> bool {
        let admits = |streak: &Streak| streak.probe.as_ref() == Some(&machine.id) || !streak.is_blocking(now);
        self.is_empty() || Scope::of(action, machine).filter_map(|scope| self.0.get(&scope)).all(admits)
    }

    /// An admitted action begins. Returns whether it is the probe of any breaker.
    pub(super) fn begins(&mut self, action: &Action, machine: &Machine) -> bool {
        let mut is_probe = false;
        if !self.is_empty() {
            for scope in Scope::of(action, machine) {
                if let Some(streak) = self.0.get_mut(&scope).filter(|streak| streak.is_open()) {
                    streak.probe = Some(machine.id.clone());
                    is_probe = true;
                }
            }
        }
        is_probe
    }

    /// Whether the slots of an offering are withheld from the engine.
    pub(super) fn withholds(&self, offering: &StockClass) -> bool {
        self.0.get(&Scope::Creates(offering.clone())).is_some_and(|streak| streak.was_blocking)
    }

    /// The streak of a scope, if its breaker is open.
    pub(super) fn get(&self, scope: &Scope) -> Option<&Streak> {
        self.0.get(scope).filter(|streak| streak.is_open())
    }

    /// The open breakers.
    pub(super) fn open(&self) -> impl Iterator<Item = (&Scope, &Streak)> {
        self.0.iter().filter(|(_, streak)| streak.is_open())
    }

    /// The open breakers, after old and short streaks have been dropped.
    pub(super) fn open_mut(&mut self, now: UnixNanos) -> impl Iterator<Item = (&Scope, &mut Streak)> {
        self.0.retain(|_, streak| streak.is_open() || now.since(streak.last) < MEMORY);
        self.0.iter_mut().filter(|(_, streak)| streak.is_open())
    }
}
