//! What a move must save to pay for its evictions. Removals, cheaper replacements and merges all use this rule.

use std::time::Duration;

use bigfleet_types::{NanoDollars, PenaltyBucket, UnixNanos};

use super::context::DisruptionContext;
use super::obstacle::Unprofitable;
use super::successors::Successors;
use crate::placement::model::cluster::{NodeState, PodState};
use crate::placement::model::policy::DisruptionPolicy;
use crate::placement::model::pool::{CapacityPool, Pool};

/// A saving counts for at least this long,
const SHORTEST: Duration = Duration::from_hours(2);
/// and at most for a month.
const LONGEST: Duration = Duration::from_hours(730);
/// The shortest time for a pod that ran before its node was taken over. The node was not chosen for it, so the waste is not
/// that of a passing change.
const AFTER_TAKEOVER: Duration = Duration::from_hours(6);
/// How long the room on a node of short-lived pods is expected to last.
const PASSING_ROOM: Duration = Duration::from_mins(30);
/// An old node counts as paid for this long beside its replacement.
const OVERLAP: Duration = Duration::from_mins(5);
/// From this many replicas, an eviction takes at most 2 % of a workload and counts as half the `evictionCost`.
const MANY_REPLICAS: u32 = 50;

/// What it takes to empty one node.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Payback {
    evictions: usize,
    /// What they count as, in dollars.
    cost: f64,
    /// The dollars an hour that pay for them.
    hourly: f64,
    /// The sum of the pods' penalties, in dollars.
    penalties: f64,
    /// For how many hours a saving counts, as the harmonic mean of its pods.
    hours: f64,
    /// Whether a pod is there because of a recent eviction.
    has_moved_pod: bool,
}

fn hours(time: Duration) -> f64 {
    time.as_secs_f64() / 3600.0
}

/// A node's pods are expected to stay unchanged for as long again as they have, so they are evicted once waiting has cost
/// as much.
pub(super) fn horizon(context: DisruptionContext<'_>, node: &NodeState) -> Duration {
    context.now.since(node.pods_changed).clamp(SHORTEST, LONGEST)
}

/// The dollars an hour that a move must save after a takeover, for pods of these `ages` on a node whose pods have been
/// `unchanged` for so long. A young pod counts as one that started after the takeover: it will soon have been replaced by
/// such a pod. A missing or invalid pool has the default `evictionCost`.
#[must_use]
pub fn saving_for_evictions(
    pool: Option<&CapacityPool>,
    unchanged: Duration,
    ages: impl Iterator<Item = Duration>,
) -> f64 {
    let default = DisruptionPolicy::default();
    let own = pool.and_then(|pool| Pool::parse(pool, &default).ok());
    let cost = own.map_or(default.eviction_cost, |pool| pool.policy.eviction_cost).dollars();
    let least = |age| if age < AFTER_TAKEOVER { SHORTEST } else { AFTER_TAKEOVER };
    ages.map(|age| cost / hours(unchanged.clamp(least(age), LONGEST))).sum()
}

/// When a node was taken over, if it was.
fn takeover(context: DisruptionContext<'_>, node: &NodeState) -> Option<UnixNanos> {
    let (_, machine) = context.machines.of_node(&node.name)?;
    (!machine.has_own_node(node)).then_some(machine.bound_at)
}

/// In dollars.
fn eviction_cost(context: DisruptionContext<'_>, node: &NodeState, pod: &PodState) -> f64 {
    let is_one_of_many = context.cluster.workloads.replicas(pod.workload()).live >= MANY_REPLICAS;
    context.policy(&node.name).eviction_cost.dollars() / if is_one_of_many { 2.0 } else { 1.0 }
}

/// In dollars. Those of a pinned pod are infinite.
fn penalties(context: DisruptionContext<'_>, pod: &PodState) -> f64 {
    let penalties = context.cluster.requests.penalties(&pod.pod);
    let dollars =
        |penalty: PenaltyBucket| penalty.half_dollars().map_or(f64::INFINITY, |halves| halves as f64 / 2.0);
    dollars(penalties.interruption) + dollars(penalties.reclamation)
}

impl Payback {
    pub(super) fn of(context: DisruptionContext<'_>, successors: &Successors, node: &NodeState) -> Self {
        Self::within(context, node, horizon(context, node), |pod| successors.is_recent(context.now, pod))
    }

    /// For the pods that remain on a node whose removal was `decided` with this horizon. Its own evictions change its pods, and
    /// must not make it look less stable.
    pub(super) fn remaining(context: DisruptionContext<'_>, node: &NodeState, decided: Duration) -> Self {
        Self::within(context, node, horizon(context, node).max(decided), |_| false)
    }

    fn within(
        context: DisruptionContext<'_>,
        node: &NodeState,
        horizon: Duration,
        was_moved: impl Fn(&PodState) -> bool,
    ) -> Self {
        let mut sum = Self {
            evictions: 0,
            cost: 0.0,
            hourly: 0.0,
            penalties: 0.0,
            hours: hours(horizon),
            has_moved_pod: false,
        };
        let (takeover, mut rates) = (takeover(context, node), 0.0);
        let counts = |pod: &&PodState| pod.pod.deletion.is_none() && !pod.pod.spec.fills_gaps();
        for pod in context.cluster.workload_pods(node).filter(counts) {
            let was_taken_over = pod.pod.started.zip(takeover).is_some_and(|(started, at)| started < at);
            let horizon = if was_taken_over { horizon.max(AFTER_TAKEOVER) } else { horizon };
            rates += 1.0 / hours(horizon);
            // The reason for the pod's last move has lasted only this long, and that for the next may be no better.
            let age = Some(context.now.since(pod.pod.created).max(Duration::from_secs(1)));
            let age = age.filter(|age| *age < horizon && was_moved(pod));
            let cost = eviction_cost(context, node, pod);
            sum.evictions += 1;
            sum.cost += cost;
            sum.penalties += penalties(context, pod);
            sum.hourly += cost / hours(age.unwrap_or(horizon));
            sum.has_moved_pod |= age.is_some();
        }
        if sum.evictions > 0 {
            sum.hours = sum.evictions as f64 / rates;
        }
        sum
    }

    /// The same together with another node.
    pub(super) fn and(self, other: Self) -> Self {
        Self {
            evictions: self.evictions + other.evictions,
            cost: self.cost + other.cost,
            hourly: self.hourly + other.hourly,
            ..self
        }
    }

    /// The same for a move into room that goes away when short-lived pods end. The saving ends then, and the pods move again.
    pub(super) fn in_passing_room(self) -> Self {
        let hourly = self.hourly.max(self.cost / hours(PASSING_ROOM));
        Self { evictions: 2 * self.evictions, cost: 2.0 * self.cost, hourly: 2.0 * hourly, ..self }
    }

    /// The most that new machines may cost in an hour, for a node that costs this much. Both are in billionths of a dollar.
    pub(super) fn limit(self, cost: i64) -> i64 {
        let overlap = NanoDollars::from_nano(cost).scaled(hours(OVERLAP) / self.hours);
        // A limit that is far below zero must not overflow the sum of a set.
        let needed = NanoDollars::from_dollars(self.hourly).map_or(i64::MAX, NanoDollars::nano);
        cost - overlap.nano() - needed.min(i64::MAX / 64)
    }

    /// The same for a merge, which must also pay for the pods' penalties. Other moves need not: an interruption penalty that
    /// is meant to avoid spot machines would keep a nearly empty node for weeks.
    pub(super) fn merge_limit(self, cost: i64) -> i64 {
        Self { hourly: self.hourly + self.penalties / self.hours, ..self }.limit(cost)
    }

    /// The same for one machine that replaces the node alone. It must also halve the cost.
    pub(super) fn half_cost_limit(self, cost: i64) -> i64 {
        self.limit(cost).min(cost / 2)
    }

    /// # Errors
    /// This hourly saving does not pay for the evictions.
    pub(super) fn check(self, saving: NanoDollars) -> Result<(), Unprofitable> {
        if saving.dollars() >= self.hourly { Ok(()) } else { Err(self.unprofitable(saving)) }
    }

    pub(super) fn unprofitable(self, saving: NanoDollars) -> Unprofitable {
        let cost = NanoDollars::from_dollars(self.cost).unwrap_or(NanoDollars::from_nano(i64::MAX));
        Unprofitable { saving, evictions: self.evictions, cost, has_moved_pod: self.has_moved_pod }
    }
}
