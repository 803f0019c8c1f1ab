//! Tells a scheduler that refuses the room of some pods from one that has not got to them yet. Only in the first case may
//! another machine help.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;
use hashbrown::{HashMap, HashSet};

use super::assign::{Outcome, UNATTENDED_AFTER};
use super::attempts::Attempts;
use crate::objects::Uid;
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::io::Config;
use crate::placement::scheduling::topology::repel_across_nodes;

/// A busy scheduler, terminating pods or a new volume can extend the scheduler timeout by at most this factor.
const MAX_EXTENSION: u32 = 10;
/// The longest wait for a scheduler that is behind, even if it keeps binding other pods.
const LONGEST_LAG: Duration = Duration::from_mins(30);

/// Why the Unschedulable pods of a workload are not bound, although they have room.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Delay {
    Unexplained,
    /// The scheduler waits for a terminating pod or a volume.
    Explained,
    /// The scheduler has not tried a pod since its node has opened.
    Untried,
}

/// When the scheduler last tried each Unschedulable pod, as far as its message shows that.
#[derive(Debug, Default)]
pub(crate) struct Retries(HashMap<Uid, (u64, UnixNanos)>);

impl Retries {
    pub(crate) fn observe(&mut self, now: UnixNanos, pod: Uid, message: u64) {
        let last = self.0.entry(pod).or_insert((message, now));
        if last.0 != message {
            *last = (message, now);
        }
    }

    /// Makes the pods of the first listing count as tried, because it does not show what came first.
    pub(crate) fn assume_tried(&mut self, now: UnixNanos) {
        self.0.values_mut().for_each(|(_, at)| *at = now);
    }

    /// Whether the scheduler has not tried a pod since a node has opened.
    pub(super) fn is_untried(&self, pod: &PodState, node: &NodeState) -> bool {
        self.0.get(&pod.pod.uid).is_some_and(|(_, tried)| *tried < node.access_changed)
    }

    /// The workloads whose Unschedulable pods have room and need no further machine.
    pub(super) fn delays<'a: 'o, 'o>(
        &mut self,
        now: UnixNanos,
        cluster: &Cluster,
        outcomes: impl Iterator<Item = &'o (&'a PodState, Outcome)>,
    ) -> BTreeMap<&'a Uid, Delay> {
        self.0.retain(|pod, _| cluster.pending.contains(pod));
        let mut leaving: BTreeMap<&str, bool> = BTreeMap::new();
        // By template: whether a terminating pod, on whichever node, may still hold the domain that it needs.
        let (mut repelled, leaving_specs) = (BTreeMap::new(), LazyCell::new(|| cluster.leaving_specs(now)));
        let (mut delays, mut expecting) = (BTreeMap::new(), HashSet::new());
        for (pod, outcome) in outcomes {
            // Its assigned pods may depend on the machines that are coming, as under a spread.
            if matches!(outcome, Outcome::Listed { short: false, .. }) {
                expecting.insert(pod.workload());
            }
            let Some(node) =
                outcome.node().filter(|_| pod.pod.unschedulable).and_then(|name| cluster.nodes.get(name))
            else {
                continue;
            };
            let leaves = leaving
                .entry(&node.name)
                .or_insert_with(|| cluster.pods_on(node).any(|one| one.is_leaving(now)));
            let is_repelled = repelled.entry(pod.template.id).or_insert_with(|| {
                leaving_specs.values().any(|other| repel_across_nodes(cluster, &pod.pod.spec, other))
            });
            let delay = if self.is_untried(pod, node) {
                Delay::Untried
            } else if *leaves || *is_repelled || cluster.storage.has_unbound_claim(&pod.pod.spec) {
                // The condition stays Unschedulable while the scheduler waits for a volume on the node it chose.
                Delay::Explained
            } else {
                Delay::Unexplained
            };
            let longest = delays.entry(pod.workload()).or_insert(delay);
            *longest = delay.max(*longest);
        }
        delays.retain(|workload, _| !expecting.contains(workload));
        delays
    }
}

/// Marks the workloads that have waited too long as rejected. Returns whether there are any.
pub(super) fn detect(
    now: UnixNanos,
    config: &Config,
    cluster: &Cluster,
    delays: &BTreeMap<&Uid, Delay>,
    attempts: &mut Attempts,
) -> bool {
    let mut any = false;
    for (workload, attempt) in attempts.iter_mut() {
        let Some(delay) = delays.get(workload) else {
            attempt.waiting = None;
            continue;
        };
        let (since, excused) = attempt.waiting.get_or_insert((now, now));
        let last_binding = cluster.last_retry_bound.map_or(*since, |at| at.max(*since));
        let is_behind = *delay == Delay::Untried
            && now.since(last_binding) < UNATTENDED_AFTER
            && now.since(*since) < LONGEST_LAG;
        *excused = if is_behind || *delay == Delay::Explained { now } else { last_binding.max(*excused) };
        let timeout = config.scheduler_timeout;
        if !is_behind
            && (now.since(*excused) >= timeout || now.since(*since) >= timeout.saturating_mul(MAX_EXTENSION))
        {
            tracing::info!(%workload, "pods stay Pending although nodes appear to have room; see their FailedScheduling events");
            attempt.reject(now);
            any = true;
        }
    }
    any
}
