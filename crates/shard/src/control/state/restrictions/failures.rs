//! Circuit breakers for operations that fail repeatedly.
//!
//! A failed Create, join or Drain costs a slot or a billed host, and the engine would go on at once. Failures
//! are therefore also counted by offering and by cluster. Three in a row open a breaker, which admits one
//! probe at a time with exponential back-off. One success closes it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::{ClusterId, Machine, MachineId, UnixNanos};

use crate::cause::Cause;
use crate::control::state::backoff::Backoff;
use crate::control::state::inventory::record::{Named, Offering, offering_of, provider_of};
use crate::control::state::obstacle::{Obstacle, at_provider, describe_offering};

/// Failures in a row that open a breaker.
pub(crate) const THRESHOLD: u32 = 3;

/// A streak below the threshold is forgotten after this time.
pub(super) const MEMORY: Duration = Duration::from_hours(1);

/// The set of operations whose failures are counted together. Each is within one provider.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FailureScope {
    /// Creates of an offering. Its slots are withheld from the engine, which falls back to others.
    Creates(Offering),
    /// Joins of a cluster. Nothing is bought, bound or preempted for it.
    Joins(ClusterId, Named),
    /// Joins of one offering in a cluster, so that a broken image does not take all of the cluster's probes.
    JoinsOf(ClusterId, Offering),
    /// Drains of a cluster's machines. Nothing is reclaimed or preempted from it.
    Drains(ClusterId, Named),
}

impl FailureScope {
    pub(crate) fn creates(machine: &Machine) -> Self {
        Self::Creates(offering_of(machine))
    }

    pub(crate) fn joins(cluster: &ClusterId, machine: &Machine) -> [Self; 2] {
        // The Configure of a single-use machine creates its host, so demand must move as after failed Creates.
        let own = if machine.launch.is_single_use {
            Self::creates(machine)
        } else {
            Self::JoinsOf(cluster.clone(), offering_of(machine))
        };
        [own, Self::Joins(cluster.clone(), provider_of(machine))]
    }

    /// The scopes whose breakers must admit an action on `machine`.
    pub(crate) fn of(action: &Action, machine: &Machine) -> impl Iterator<Item = Self> + use<> {
        let for_need = action.need_key.as_ref().filter(|_| action.kind != ActionKind::Delete);
        let joins = for_need.map(|key| Self::joins(&key.cluster, machine));
        let creates = (action.kind == ActionKind::Provision).then(|| Self::creates(machine));
        let drains = matches!(action.kind, ActionKind::Reclaim | ActionKind::Preempt);
        let drains = action
            .cluster
            .as_ref()
            .filter(|_| drains)
            .map(|cluster| Self::Drains(cluster.clone(), provider_of(machine)));
        joins.into_iter().flatten().chain(creates).chain(drains)
    }

    /// The first and the longest pause between probes. A cluster's pauses are half those of its offerings, so
    /// offerings that have not failed are probed first.
    fn pauses(&self) -> (Duration, Duration) {
        match self {
            Self::Creates(_) => (Duration::from_secs(30), Duration::from_mins(30)),
            Self::Joins(..) => (Duration::from_secs(15), Duration::from_mins(5)),
            Self::JoinsOf(..) => (Duration::from_secs(30), Duration::from_mins(10)),
            Self::Drains(..) => (Duration::from_mins(5), Duration::from_mins(60)),
        }
    }

    pub(crate) fn cause(&self) -> Cause {
        match self {
            Self::Creates(_) => Cause::CreatesFailing,
            Self::Joins(..) | Self::JoinsOf(..) => Cause::JoinsFailing,
            Self::Drains(..) => Cause::DrainsFailing,
        }
    }

    /// The number of failed hosts at which probing stops, given `--max-failed-hosts`.
    pub(crate) fn host_limit(&self, setting: usize) -> usize {
        if matches!(self, Self::Joins(..)) { setting.saturating_mul(2) } else { setting }
    }
}

/// Failures in a row within one scope.
#[derive(Debug)]
pub(crate) struct Streak {
    failures: u32,
    pub(crate) since: UnixNanos,
    last: UnixNanos,
    /// The machine that failed last.
    pub(crate) machine: Arc<Machine>,
    /// Why it failed.
    pub(crate) cause: Arc<str>,
    /// Set while the breaker is open.
    pause: Option<Backoff>,
    pub(crate) probe: Option<MachineId>,
    /// The machines that opened the breaker or probed it, and still hold a host. Machines that were already
    /// in flight when it opened are excluded, or one large burst would end all probing.
    pub(crate) hosts: BTreeSet<MachineId>,
    /// `hosts` has reached its limit.
    pub(crate) is_capped: bool,
    /// The value of `is_blocking` that the engine was last refreshed with. Updated before each decision.
    pub(crate) was_blocking: bool,
}

impl Streak {
    /// Describes the failures of `scope`.
    pub(crate) fn obstacle(&self, scope: &FailureScope) -> Obstacle {
        if !self.is_open() {
            let message =
                format!("{} failed, last on machine {}: {}", subject(scope), self.machine.id, self.cause);
            return Obstacle::new(scope.cause(), message, self.since);
        }
        let next = if self.is_capped {
            format!(
                "no more are tried while {} failed machines hold a host (--max-failed-hosts); fix the cause, then see \
                 \"Cleaning up Failed machines\" in the provider guide",
                self.hosts.len()
            )
        } else {
            "one machine at a time is tried, with a growing pause".to_owned()
        };
        let message = format!(
            "{} failed {THRESHOLD} or more times in a row, last on machine {}: {}; {next}",
            subject(scope),
            self.machine.id,
            self.cause
        );
        Obstacle::new(scope.cause(), message, self.since)
    }

    pub(crate) fn is_open(&self) -> bool {
        self.pause.is_some()
    }

    /// Whether no new probe may begin.
    pub(crate) fn is_blocking(&self, now: UnixNanos) -> bool {
        self.pause.is_some_and(|pause| self.is_capped || self.probe.is_some() || pause.until > now)
    }
}

/// All streaks.
#[derive(Debug, Default)]
pub(crate) struct Failures(BTreeMap<FailureScope, Streak>);

impl Failures {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Counts a failure. Returns when the next probe may begin, if this opened the breaker or was its probe.
    pub(crate) fn failed(
        &mut self,
        now: UnixNanos,
        scope: &FailureScope,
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
    pub(crate) fn succeeded(&mut self, scope: &FailureScope) -> bool {
        self.0.remove(scope).is_some_and(|streak| streak.is_open())
    }

    /// Whether every breaker lets the action begin.
    pub(crate) fn admits(&self, now: UnixNanos, action: &Action, machine: &Machine) -> bool {
        let admits = |streak: &Streak| streak.probe.as_ref() == Some(&machine.id) || !streak.is_blocking(now);
        self.is_empty()
            || FailureScope::of(action, machine).filter_map(|scope| self.0.get(&scope)).all(admits)
    }

    /// An admitted action begins. Returns whether it is the probe of any breaker.
    pub(crate) fn begins(&mut self, action: &Action, machine: &Machine) -> bool {
        let mut is_probe = false;
        if !self.is_empty() {
            for scope in FailureScope::of(action, machine) {
                if let Some(streak) = self.0.get_mut(&scope).filter(|streak| streak.is_open()) {
                    streak.probe = Some(machine.id.clone());
                    is_probe = true;
                }
            }
        }
        is_probe
    }

    /// Whether the slots of an offering are withheld from the engine.
    pub(crate) fn withholds(&self, offering: &Offering) -> bool {
        self.0.get(&FailureScope::Creates(offering.clone())).is_some_and(|streak| streak.was_blocking)
    }

    /// The streak of a scope, if its breaker is open.
    pub(crate) fn get(&self, scope: &FailureScope) -> Option<&Streak> {
        self.0.get(scope).filter(|streak| streak.is_open())
    }

    /// All streaks, including those too short to open a breaker.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&FailureScope, &Streak)> {
        self.0.iter()
    }

    /// The open breakers.
    pub(crate) fn open(&self) -> impl Iterator<Item = (&FailureScope, &Streak)> {
        self.0.iter().filter(|(_, streak)| streak.is_open())
    }

    /// The open breakers, after old and short streaks have been dropped.
    pub(crate) fn open_mut(&mut self, now: UnixNanos) -> impl Iterator<Item = (&FailureScope, &mut Streak)> {
        self.0.retain(|_, streak| streak.is_open() || now.since(streak.last) < MEMORY);
        self.0.iter_mut().filter(|(_, streak)| streak.is_open())
    }
}

/// Names the operations of a scope.
pub(crate) fn subject(scope: &FailureScope) -> String {
    match scope {
        FailureScope::Creates(class) => format!("creates of {}", describe_offering(class)),
        FailureScope::Joins(cluster, provider) => {
            format!("joins to cluster {cluster}{}", at_provider(provider))
        }
        FailureScope::Drains(cluster, provider) => {
            format!("drains in cluster {cluster}{}", at_provider(provider))
        }
        FailureScope::JoinsOf(cluster, class) => {
            format!("joins of {} to cluster {cluster}", describe_offering(class))
        }
    }
}
