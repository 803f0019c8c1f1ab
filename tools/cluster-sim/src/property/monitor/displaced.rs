//! Checks that no eviction leaves a pod Pending. Only what has happened to that pod, or to the room for it, is an excuse.

use bigfleet_types::UnixNanos;

use super::{Memory, Monitor, RACE, STALENESS, successor_key};
use crate::coverage::{self, Excuse};
use crate::kube::Cluster;
use crate::kube::filter::{View, enforced_spread};
use crate::kube::matching::affinity_terms;
use crate::kube::objects::Pod;
use crate::property::{Rule, Violation, violated};
use crate::world::World;

const DISPLACED: &str = "an Unschedulable successor of an evicted pod needs no new node";

impl Memory {
    /// Counts a new pod as the successor of an evicted one. Returns `false` if all of those have theirs.
    pub(super) fn count_successor(&mut self, cluster: &Cluster, pod: &str) -> bool {
        let count =
            cluster.pods.get(pod).and_then(successor_key).and_then(|key| self.unreplaced.get_mut(key));
        count.filter(|count| **count > 0).map(|count| *count -= 1).is_some()
    }

    /// The cluster without the pods that the operator cannot have known at an eviction.
    fn view_at<'a>(&self, cluster: &'a Cluster, evicted: UnixNanos) -> View<'a> {
        let is_new = |pod: &&Pod| {
            pod.created.after(RACE) >= evicted && (self.newcomers.contains(pod.name()) || !pod.is_workload())
        };
        let mut view = View::of(cluster);
        for node in &mut view.nodes {
            node.pods.clone().into_iter().filter(is_new).for_each(|other| node.remove(other));
        }
        view
    }

    /// Notes the nodes that have room for the pods of cordoned nodes.
    fn find_destinations(&mut self, cluster: &Cluster) {
        let before = std::mem::take(&mut self.last_destinations);
        let cordoned = cluster.nodes.values().filter(|node| node.is_cordoned());
        let pods = cordoned.flat_map(|node| cluster.pods_on(node.name())).filter(|pod| pod.is_workload());
        let mut view = None;
        for (key, pod) in pods.filter_map(|pod| Some((successor_key(pod)?, pod))) {
            let view = view.get_or_insert_with(|| View::of(cluster));
            let nodes = (0..view.nodes.len()).filter(|at| view.has_room(pod, *at));
            self.last_destinations
                .extend(nodes.map(|at| (key.to_owned(), view.nodes[at].node.name().to_owned())));
        }
        for (key, node) in before.into_iter().chain(self.last_destinations.iter().cloned()) {
            self.destinations.entry(key).or_default().insert(node, cluster.now);
        }
    }
}

/// The cluster with the pods that were created since an eviction, and for which the scheduler keeps room from `pod`.
fn with_nominated<'a>(cluster: &'a Cluster, pod: &Pod, evicted: UnixNanos) -> View<'a> {
    let is_ahead = |other: &&Pod| {
        other.node().is_none() && other.priority() > pod.priority() && other.created.after(RACE) >= evicted
    };
    let mut view = View::of(cluster);
    for other in cluster.pods.values().filter(is_ahead) {
        if let Some(at) = other.nominated().and_then(|node| view.position(node)) {
            view.nodes[at].add(other);
        }
    }
    view
}

/// Whether the scheduler is preempting another replica of a pod with a required spread, which changes where that may run.
fn has_preempted_replica(cluster: &Cluster, pod: &Pod) -> bool {
    let is_victim = |other: &Pod| {
        other.deletion.is_some() && cluster.pods.values().any(|new| new.nominated() == other.node())
    };
    let replicas = cluster.pods.values().filter(|other| other.owner_uid() == pod.owner_uid());
    enforced_spread(pod).next().is_some() && replicas.filter(|other| other.node().is_some()).any(is_victim)
}

impl Monitor {
    /// What the user or a fault has done since an eviction to its successor `pod`.
    fn changes_since(&self, cluster: &Cluster, at: usize, pod: &Pod, evicted: UnixNanos) -> [Excuse; 3] {
        let (memory, is_news) = (&self.clusters[at], |at: &UnixNanos| at.after(RACE) >= evicted);
        let is_lost = |(name, until): (&String, &UnixNanos)| {
            let was_removed = memory.cordoned.get(name).is_some_and(is_news);
            let has_failed = cluster.nodes.get(name).is_none_or(|node| !node.is_ready()) && !was_removed;
            is_news(until) && (has_failed || self.is_forced(name) || self.cordoned_by_user.contains(name))
        };
        let destinations = successor_key(pod).and_then(|key| memory.destinations.get(key));
        let selectors = affinity_terms(pod).iter().filter_map(|term| term.label_selector.as_ref());
        let mut targets = selectors.filter_map(|selector| selector.match_labels.as_ref()?.get("app"));
        [
            (is_news(&memory.change_of(pod)), "the user changed its workload"),
            (
                targets.any(|name| memory.changed.get(name).is_some_and(is_news)),
                "the user changed its affinity target",
            ),
            (destinations.into_iter().flatten().any(is_lost), "a node that had room for it was lost"),
        ]
    }

    /// Checks the Unschedulable successors of evicted pods.
    pub(super) fn check_displaced(&mut self, world: &World, at: usize) -> Result<(), Violation> {
        let cluster = &world.sites[at].cluster;
        self.clusters[at].find_destinations(cluster);
        for (name, evicted) in std::mem::take(&mut self.clusters[at].displaced) {
            let Some(pod) = cluster.pods.get(&name) else {
                coverage::judges(Rule::ScaleDownIsHarmless, DISPLACED, &[(true, "the pod was deleted")]);
                continue;
            };
            let has_lost_room = with_nominated(cluster, pod, evicted).feasible(pod).is_empty()
                && !self.clusters[at].view_at(cluster, evicted).feasible(pod).is_empty();
            let mut excuses = self.changes_since(cluster, at, pod, evicted).to_vec();
            excuses.push((has_lost_room, "a pod that was created since took its room"));
            excuses.push((has_preempted_replica(cluster, pod), "another pod has preempted its replicas"));
            if excuses.iter().any(|(applies, _)| *applies) {
                coverage::judges(Rule::ScaleDownIsHarmless, DISPLACED, &excuses);
            // A replacement may have to wait until its predecessor has terminated.
            } else if pod.unschedulable_since.is_some_and(|at| world.now.since(at) > pod.grace() + STALENESS)
            {
                return violated(Rule::ScaleDownIsHarmless, format!("an eviction left {name} Pending"));
            } else {
                self.clusters[at].displaced.insert(name, evicted);
            }
        }
        Ok(())
    }

    /// Checks a pod that has just been bound, if it is such a successor.
    pub(super) fn judge_late_binding(&mut self, at: usize, pod: &str, node: &str) -> Result<(), Violation> {
        let memory = &mut self.clusters[at];
        let Some(evicted) = memory.displaced.remove(pod) else { return Ok(()) };
        let was_there = memory.joined.get(node).is_none_or(|(joined, _)| *joined <= evicted);
        Rule::ScaleDownIsHarmless.require(DISPLACED, was_there, &[], || {
            format!("after an eviction, {pod} was Pending until the new node {node} came")
        })
    }
}
