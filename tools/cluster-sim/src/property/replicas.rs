//! Checks that scale-down leaves every workload available, and does not evict it in a loop.

use std::collections::BTreeMap;

use bigfleet_types::UnixNanos;

use super::awkward::{NEVER, STOPS_IN};
use super::{Rule, Violation};
use crate::kube::matching::{affinity_terms, term_matches};
use crate::kube::objects::{self, Pod, annotation};
use crate::kube::{CRASHES, Cluster};
use crate::time::seconds;

/// How often each replica may be evicted without a change by the user. A pod may move to a node that is later
/// replaced by a cheaper one, and a cancelled scale-down is tried again.
const EVICTIONS_PER_REPLICA: i32 = 4;

/// The evictions of each workload since the user's last action or an hour's pause, and the time of the last.
#[derive(Debug, Default, Clone)]
pub(super) struct Evictions(BTreeMap<String, (i32, UnixNanos)>);

impl Evictions {
    /// Checks a pod that scale-down has just evicted. With `is_racing`, the workload has changed so recently that
    /// the operator may not have seen it. Returns whether the workload has now had more evictions than replicas.
    pub(super) fn check(&mut self, cluster: &Cluster, pod: &Pod, is_racing: bool) -> Result<bool, Violation> {
        let Some((workload, replicas)) = cluster.scale_of(pod) else { return Ok(false) };
        let (evictions, last) = self.0.entry(workload.to_owned()).or_default();
        // Cheaper machines may come into stock one after another. An hourly loop would keep the clusters from settling.
        *evictions = if cluster.now.since(*last) < seconds(3600) { *evictions + 1 } else { 1 };
        *last = cluster.now;
        let (rule, name) = (Rule::ScaleDownIsHarmless, pod.name());
        rule.require(
            "evictions are bounded",
            *evictions <= EVICTIONS_PER_REPLICA * replicas.max(1),
            &[],
            || format!("{name} is evicted although its workload of {replicas} has had {evictions} evictions"),
        )?;
        let race = [(is_racing, "the workload has just changed")];
        rule.require("a Ready replica remains", !is_last_ready(cluster, pod), &race, || {
            format!("{name} is evicted although it is the last Ready one of {replicas} replicas")
        })?;
        rule.require("an evicted pod can be recreated", !lacks_pods(cluster, pod), &race, || {
            format!("{name} is evicted although its controller cannot create pods")
        })?;
        Ok(*evictions > replicas)
    }
}

/// Whether scale-down may leave a pod alone because of the state of its workload.
pub(super) fn may_stay(cluster: &Cluster, pod: &Pod) -> bool {
    let has_failed_replacement = || {
        let fails = |other: &Pod| annotation(other.meta(), CRASHES).is_some() || other.fails_from.is_some();
        siblings(cluster, pod).any(|other| other.is_active() && fails(other))
    };
    let lacks_anchor = affinity_terms(pod).iter().any(|term| {
        let mut anchors = cluster.pods.values().filter(|other| term_matches(term, pod, other));
        anchors.all(|other| other.is_overdue(cluster.now))
    });
    // A StatefulSet recreates a pod only once it is gone.
    let has_stuck_pod = pod.is_owned_by("StatefulSet") && annotation(pod.meta(), STOPS_IN) == Some(NEVER);
    lacks_anchor
        || has_stuck_pod
        || is_last_ready(cluster, pod)
        || lacks_pods(cluster, pod)
        || (pod.ready && has_failed_replacement())
}

fn is_last_ready(cluster: &Cluster, pod: &Pod) -> bool {
    let has_several = cluster.scale_of(pod).is_some_and(|(_, replicas)| replicas > 1);
    has_several && pod.ready && !siblings(cluster, pod).any(Pod::serves)
}

/// Whether its ReplicaSet has fewer pods than it should, even with those that are terminating.
fn lacks_pods(cluster: &Cluster, pod: &Pod) -> bool {
    let set = objects::owner(pod.meta()).and_then(|owner| cluster.replica_sets.get(&owner.name));
    let pods = cluster.pods.values().filter(|other| other.owner_uid() == pod.owner_uid());
    set.and_then(|set| usize::try_from(set.spec.replicas?).ok()).is_some_and(|wanted| pods.count() < wanted)
}

/// The other pods of its Deployment or StatefulSet.
fn siblings<'a>(cluster: &'a Cluster, pod: &'a Pod) -> impl Iterator<Item = &'a Pod> {
    let app = pod.labels().get("app");
    cluster.pods.values().filter(move |other| other.labels().get("app") == app && other.name() != pod.name())
}
