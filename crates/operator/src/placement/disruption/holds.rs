//! The table of everything that is not tried again for now, and until when.

pub(crate) mod saved;

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_net::backoff::exponential;
use bigfleet_types::{Fingerprint, NanoDollars, Resources, UnixNanos};
use serde::{Deserialize, Serialize};

use super::context::DisruptionContext;
use super::obstacle::Obstacle;
use super::protection;
use crate::objects::Uid;
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::reason::Rollout;
use crate::placement::model::workloads::serves;

/// How long a node is kept after its first failure and a much-moved workload is left alone, and the longest back-off.
const LONG_HOLD: Duration = Duration::from_secs(3600);
const LONGEST_KEEP: Duration = Duration::from_secs(24 * 3600);
const FIRST_BACKOFF: Duration = Duration::from_secs(300);
/// How long a harmed workload is left alone if its recovery cannot be observed.
const UNOBSERVED_HARM: Duration = Duration::from_secs(24 * 3600);
/// How long a refusal lasts if the shard does not report new stock.
const LONGEST_REFUSAL: Duration = Duration::from_secs(600);
/// Moves are counted in millionths of the workload, because its size may change between them.
const WHOLE: u32 = 1_000_000;
const MAX_MOVES: u32 = 3 * WHOLE;

/// What became of the replacement of an evicted pod.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Harm {
    /// The workload has fewer pods than this, which it had before.
    NotCreated(u32),
    /// The workload has fewer Ready pods than this, which it had before.
    NotReady(u32),
    /// It was bound to the cordoned node.
    Returned,
    /// It could not be created, because the evicted pod did not terminate. The next one may hang too.
    Hung,
}

impl Harm {
    pub(super) fn describe(self) -> &'static str {
        match self {
            Self::NotCreated(_) => "was not created",
            Self::NotReady(_) => "did not become Ready",
            Self::Returned => "came back to the cordoned node",
            Self::Hung => "was not created, because the evicted pod did not terminate",
        }
    }

    /// Whether the workload still has it. `most` is the number of pods that it should have now.
    pub(super) fn persists(self, cluster: &Cluster, workload: &str, most: u32) -> bool {
        let replicas = cluster.workloads.replicas(workload);
        match self {
            Self::NotCreated(before) => replicas.live < before.min(most),
            Self::NotReady(before) => replicas.ready < before.min(most).min(replicas.live),
            Self::Returned | Self::Hung => most > 0,
        }
    }

    /// Whether the recovery can be seen. Without its scale, a workload that was scaled down looks like one that has not
    /// recovered.
    fn is_observable(self, cluster: &Cluster, workload: &str) -> bool {
        cluster.workloads.scale(workload).is_some() && matches!(self, Self::NotCreated(_) | Self::NotReady(_))
    }
}

/// What a request asks of the fleet, apart from labels.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Demand {
    /// Of all machines together.
    pub(super) size: Resources,
    pub(super) machines: usize,
    /// The hourly effective cost of all machines together.
    pub(super) limit: NanoDollars,
}

impl Demand {
    /// Whether its refusal implies that of `other`, given equal requirements.
    fn implies(&self, other: &Self) -> bool {
        other.machines == self.machines && other.size.covers(&self.size) && other.limit <= self.limit
    }
}

/// What a hold applies to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Scope {
    Node(Arc<str>),
    Workload(Uid),
    /// The requests for a node in a pool, or without pools.
    Request(Arc<str>, Option<Arc<str>>),
    Rollout(Rollout),
    /// All requests with these requirements in a pool, or without pools.
    Profile(Fingerprint, Option<Arc<str>>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Why {
    /// The node's removal has failed. Its annotation takes over from this entry, and survives a restart.
    Failed,
    /// The node has been kept this many times. It is only a count, and ends with the node's machine.
    Kept(u32),
    /// This many machines were bought for the node in vain. It is only a count, and ends with the node's machine.
    Unused(u32),
    /// An eviction has harmed the workload. It ends when the workload recovers, and is saved.
    Harmed(Harm),
    /// How much of the workload has been moved without a pause. The scheduler may put a pod elsewhere than planned,
    /// and each such move can make another node look removable.
    Moved(u32),
    /// This many replacements in a row have failed. The count ends with a success, and is saved.
    Backoff(u32),
    /// The shard had no machines for this.
    Refused(Demand),
    /// The node was part of a merge that got no machines. Prices do not show the stock, so fewer machines and then fewer
    /// nodes are tried meanwhile.
    Unmerged { nodes: usize, machines: usize },
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Hold {
    why: Why,
    until: UnixNanos,
}

#[derive(Debug, Default)]
pub(crate) struct Holds(BTreeMap<Scope, Vec<Hold>>);

impl Holds {
    /// Adds a hold. It replaces the scope's hold of the same kind, except that refusals add up.
    fn put(&mut self, scope: Scope, why: Why, until: UnixNanos) {
        let holds = self.0.entry(scope).or_default();
        holds.retain(|old| match (&old.why, &why) {
            (Why::Refused(old), Why::Refused(new)) => !new.implies(old),
            (old, new) => discriminant(old) != discriminant(new),
        });
        holds.push(Hold { why, until });
    }

    /// The first hold of a scope that `read` accepts, and its end.
    fn find<T>(&self, scope: &Scope, read: impl Fn(&Why) -> Option<T>) -> Option<(T, UnixNanos)> {
        self.0.get(scope)?.iter().find_map(|hold| Some((read(&hold.why)?, hold.until)))
    }

    fn all(&self) -> impl Iterator<Item = (&Scope, &Hold)> {
        self.0.iter().flat_map(|(scope, holds)| holds.iter().map(move |hold| (scope, hold)))
    }

    fn retain(&mut self, stays: impl Fn(&Scope, &Hold) -> bool) {
        self.0.retain(|scope, holds| {
            holds.retain(|hold| stays(scope, hold));
            !holds.is_empty()
        });
    }

    /// Drops the holds whose time or cause has ended.
    pub(super) fn expire(&mut self, context: DisruptionContext<'_>) {
        let DisruptionContext { now, cluster, .. } = context;
        // All at once: nodes that were refused at different times would otherwise never be tried together.
        let retries_merges =
            self.all().any(|(_, hold)| matches!(hold.why, Why::Unmerged { .. }) && now >= hold.until);
        self.retain(|scope, Hold { why, until }| match (scope, why) {
            (Scope::Node(node), Why::Failed) => now < *until && lacks_annotation(cluster, node, *until),
            (Scope::Node(node), Why::Kept(_) | Why::Unused(_)) => context.machines.of_node(node).is_some(),
            (Scope::Workload(workload), Why::Harmed(harm)) => {
                let most = cluster.workloads.scale(workload).map_or(u32::MAX, |scale| scale.replicas);
                harm.persists(cluster, workload, most)
                    && (now < *until || harm.is_observable(cluster, workload))
            }
            (_, Why::Backoff(_)) => true,
            (_, Why::Unmerged { .. }) => !retries_merges,
            _ => now < *until,
        });
    }

    /// Keeps a node after a failure, and returns the end. The time doubles with each failure, so that a wrong prediction
    /// does not evict the same pods every hour. A node that `is_due` has to go, and is kept for an hour only.
    pub(super) fn keep(&mut self, now: UnixNanos, node: &Arc<str>, is_due: bool) -> UnixNanos {
        let scope = Scope::Node(node.clone());
        let before = self.find(&scope, |why| if let Why::Kept(count) = why { Some(*count) } else { None });
        let before = before.filter(|_| !is_due).map_or(0, |(count, _)| count);
        let until = now.after(exponential(LONG_HOLD, LONGEST_KEEP, before));
        self.put(scope.clone(), Why::Kept(before.saturating_add(1)), UnixNanos(i64::MAX));
        self.put(scope, Why::Failed, until);
        until
    }

    /// Until when a node is, or was last, kept after a failure.
    pub(super) fn kept_until(&self, node: &NodeState) -> Option<UnixNanos> {
        let held = self.find(&Scope::Node(node.name.clone()), |why| (*why == Why::Failed).then_some(()));
        node.object.as_deref().and_then(protection::kept_until).max(held.map(|((), until)| until))
    }

    /// The kept nodes whose annotation does not say so yet.
    pub(super) fn unannotated(&self, now: UnixNanos, cluster: &Cluster) -> BTreeMap<&Arc<str>, UnixNanos> {
        let kept = self.all().filter_map(|(scope, hold)| match (scope, &hold.why) {
            (Scope::Node(node), Why::Failed) => Some((node, hold.until)),
            _ => None,
        });
        kept.filter(|(node, until)| now < *until && lacks_annotation(cluster, node, *until)).collect()
    }

    /// Counts a machine that was bought for a node in vain, and returns how many were.
    pub(super) fn count_unused(&mut self, node: &Arc<str>) -> u32 {
        let scope = Scope::Node(node.clone());
        let before = self.find(&scope, |why| if let Why::Unused(count) = why { Some(*count) } else { None });
        let count = before.map_or(1, |(count, _)| count.saturating_add(1));
        self.put(scope, Why::Unused(count), UnixNanos(i64::MAX));
        count
    }

    pub(super) fn harm(&mut self, now: UnixNanos, workload: &Uid, harm: Harm) {
        self.put(Scope::Workload(workload.clone()), Why::Harmed(harm), now.after(UNOBSERVED_HARM));
    }

    /// Why a pod must not be evicted, because an eviction has harmed its workload.
    pub(super) fn harm_obstacle(&self, cluster: &Cluster, pod: &PodState) -> Option<Obstacle> {
        let scope = Scope::Workload(pod.workload().clone());
        let (harm, until) =
            self.find(&scope, |why| if let Why::Harmed(harm) = why { Some(*harm) } else { None })?;
        // An unready pod has no readiness to lose.
        (serves(&pod.pod) || !matches!(harm, Harm::NotReady(_))).then(|| {
            let why =
                format!("the replacement of an evicted replica of pod {} {}", pod.display(), harm.describe());
            Obstacle::Held(why, (!harm.is_observable(cluster, pod.workload())).then_some(until))
        })
    }

    fn moved(&self, pod: &PodState) -> Option<(u32, UnixNanos)> {
        let scope = Scope::Workload(pod.workload().clone());
        self.find(&scope, |why| if let Why::Moved(moved) = why { Some(*moved) } else { None })
    }

    pub(super) fn count_move(&mut self, now: UnixNanos, cluster: &Cluster, pod: &PodState) {
        let share = WHOLE.div_ceil(cluster.workloads.size(pod.workload()).max(1));
        let moved = self.moved(pod).map_or(share, |(moved, _)| moved.saturating_add(share));
        self.put(Scope::Workload(pod.workload().clone()), Why::Moved(moved), now.after(LONG_HOLD));
    }

    /// Why no further node with this pod may be offered, because its workload has moved too often.
    pub(super) fn move_obstacle(&self, pod: &PodState) -> Option<Obstacle> {
        let (_, until) = self.moved(pod).filter(|(moved, _)| *moved >= MAX_MOVES)?;
        let why = format!(
            "the workload of pod {} has been moved three times, so it is left alone for an hour",
            pod.display()
        );
        Some(Obstacle::Held(why, Some(until)))
    }

    /// How many replacements of a rollout have failed in a row, and until when the next one waits.
    pub(super) fn backoff(&self, rollout: &Rollout) -> Option<(u32, UnixNanos)> {
        let read = |why: &Why| if let Why::Backoff(count) = why { Some(*count) } else { None };
        let of_all_pools =
            || self.find(&Scope::Rollout(Rollout { reason: rollout.reason, pool: None }), read);
        self.find(&Scope::Rollout(rollout.clone()), read).or_else(of_all_pools)
    }

    /// Counts a failed replacement, and returns the wait. One machine may fail by chance and costs only money, so the
    /// first failure causes no wait unless it `has_harmed` pods.
    pub(super) fn back_off(&mut self, now: UnixNanos, rollout: &Rollout, has_harmed: bool) -> Duration {
        let before = self.backoff(rollout).map_or(0, |(failures, _)| failures);
        let failures = before.saturating_add(1).max(1 + u32::from(has_harmed));
        let wait = failures.checked_sub(2).map(|attempt| exponential(FIRST_BACKOFF, LONG_HOLD, attempt));
        self.put(
            Scope::Rollout(rollout.clone()),
            Why::Backoff(failures),
            now.after(wait.unwrap_or_default()),
        );
        wait.unwrap_or_default()
    }

    pub(super) fn end_backoffs(&mut self, ends: impl Fn(&Rollout) -> bool) {
        self.0.retain(|scope, _| !matches!(scope, Scope::Rollout(rollout) if ends(rollout)));
    }

    /// Ends the holds that a rollout may have caused: of harmed workloads only those that `ends` selects.
    pub(super) fn end_for_revision(&mut self, ends: impl Fn(&str) -> bool) {
        self.end_refusals();
        self.retain(|scope, hold| match (scope, &hold.why) {
            (Scope::Workload(workload), Why::Harmed(Harm::NotReady(_))) => !ends(workload),
            (_, why) => !matches!(why, Why::Moved(_) | Why::Unused(_)),
        });
    }

    /// Undoes [`Self::keep`].
    pub(super) fn end_keep(&mut self, node: &Arc<str>) {
        if let Some(holds) = self.0.get_mut(&Scope::Node(node.clone())) {
            holds.retain(|hold| !matches!(hold.why, Why::Failed | Why::Kept(_)));
        }
    }

    pub(super) fn refuse(&mut self, now: UnixNanos, scope: Scope, demand: &Demand) {
        self.put(scope, Why::Refused(demand.clone()), now.after(LONGEST_REFUSAL));
    }

    /// Whether a refusal within `scope` implies that of `demand`.
    pub(super) fn is_refused(&self, scope: &Scope, demand: &Demand) -> bool {
        self.find(scope, |why| matches!(why, Why::Refused(refused) if refused.implies(demand)).then_some(()))
            .is_some()
    }

    /// Makes a refusal of a profile apply to a request that has the same requirements, with the same end.
    pub(super) fn share_refusal(&mut self, profile: Scope, request: Scope, demand: &Demand) {
        let implying =
            |why: &Why| matches!(why, Why::Refused(one) if one.implies(demand)).then(|| why.clone());
        if let Some((why, until)) = self.find(&profile, implying) {
            self.put(request, why, until);
        }
    }

    pub(super) fn refuse_merge(&mut self, now: UnixNanos, nodes: &[Arc<str>], machines: usize) {
        for node in nodes {
            let why = Why::Unmerged { nodes: nodes.len(), machines };
            self.put(Scope::Node(node.clone()), why, now.after(LONGEST_REFUSAL));
        }
    }

    /// The most machines onto which a node may be merged, as one of `members` nodes.
    pub(super) fn most_machines(&self, node: &Arc<str>, members: usize) -> usize {
        let limit = |why: &Why| match why {
            Why::Unmerged { nodes, machines } if members == *nodes => Some(machines.saturating_sub(1)),
            Why::Unmerged { nodes, .. } if members > *nodes => Some(0),
            _ => None,
        };
        self.find(&Scope::Node(node.clone()), limit).map_or(usize::MAX, |(most, _)| most)
    }

    /// Ends all refusals, because the shard's stock or prices have changed.
    pub(crate) fn end_refusals(&mut self) {
        self.retain(|_, hold| !matches!(hold.why, Why::Refused(_) | Why::Unmerged { .. }));
    }
}

fn lacks_annotation(cluster: &Cluster, node: &str, until: UnixNanos) -> bool {
    cluster.node(node).is_some_and(|(_, node)| protection::kept_until(node) < Some(until))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::placement::model::reason::Reason;

    #[test]
    fn a_node_is_kept_twice_as_long_after_each_failure_unless_it_is_due() {
        let (mut holds, node) = (Holds::default(), Arc::from("a"));
        let mut hours = |is_due| holds.keep(UnixNanos(0), &node, is_due).since(UnixNanos(0)).as_secs() / 3600;
        assert_eq!([false; 7].map(&mut hours), [1, 2, 4, 8, 16, 24, 24]);
        assert_eq!([true; 2].map(hours), [1, 1]);
    }

    #[test]
    fn the_wait_starts_at_the_second_failure_and_doubles_up_to_an_hour() {
        let mut holds = Holds::default();
        let rollout = Rollout { reason: Reason::Expired, pool: None };
        let minutes = [(); 7].map(|()| holds.back_off(UnixNanos(0), &rollout, false).as_secs() / 60);
        assert_eq!(minutes, [0, 5, 10, 20, 40, 60, 60]);
    }
}
