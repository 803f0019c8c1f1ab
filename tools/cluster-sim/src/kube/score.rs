//! The scheduler's default scoring: which of the feasible nodes a pod goes to.

use std::collections::BTreeMap;

use super::filter::{NodeView, View};
use super::matching::toleration_for;
use super::objects::{HOSTNAME, Pod, ZONE};
use crate::time::Rng;

/// The scheduler's built-in soft spread of replicas: topology key and maximum skew.
const DEFAULT_SPREAD: [(&str, f64); 2] = [(HOSTNAME, 3.0), (ZONE, 5.0)];

impl View<'_> {
    /// The feasible node with the highest score; ties are broken at random.
    pub(super) fn best(&self, pod: &Pod, feasible: &[usize], rng: &mut Rng) -> Option<usize> {
        if feasible.len() < 2 {
            return feasible.first().copied();
        }
        let untolerated = |at: &usize| {
            let taints = self.nodes[*at].node.taints().iter();
            taints.filter(|taint| toleration_for(pod.spec(), taint).is_none()).count() as f64
        };
        let most_taints = feasible.iter().map(untolerated).fold(1.0, f64::max);
        let scores = feasible.iter().zip(self.spread_scores(pod, feasible)).map(|(at, spread)| {
            let taints = 100.0 * (1.0 - untolerated(at) / most_taints);
            (3.0 * taints + 2.0 * spread + resource_score(pod, &self.nodes[*at]), rng.bits(), *at)
        });
        scores.max_by(|a, b| a.0.total_cmp(&b.0).then(a.1.cmp(&b.1))).map(|(_, _, at)| at)
    }

    /// From 0 to 100 for each feasible node: higher where fewer replicas are near.
    fn spread_scores(&self, pod: &Pod, feasible: &[usize]) -> Vec<f64> {
        let mut crowding = vec![0.0; feasible.len()];
        let is_replica = pod.is_owned_by("ReplicaSet") || pod.is_owned_by("StatefulSet");
        if !is_replica || pod.spec().topology_spread_constraints.is_some() {
            return crowding;
        }
        let is_sibling = |other: &&&Pod| other.deletion.is_none() && other.summary.owner == pod.summary.owner;
        let siblings: Vec<usize> =
            self.nodes.iter().map(|one| one.pods.iter().filter(is_sibling).count()).collect();
        for (key, max_skew) in DEFAULT_SPREAD {
            let domain = |at: usize| self.nodes[at].node.label(key);
            let mut counts: BTreeMap<_, usize> = feasible.iter().map(|at| (domain(*at), 0)).collect();
            for (at, count) in siblings.iter().enumerate() {
                counts.entry(domain(at)).and_modify(|sum| *sum += count);
            }
            let weight = (counts.len() as f64 + 2.0).ln();
            for (sum, at) in crowding.iter_mut().zip(feasible) {
                *sum += counts[&domain(*at)] as f64 * weight + max_skew - 1.0;
            }
        }
        let most = crowding.iter().copied().fold(1.0, f64::max);
        let least = crowding.iter().copied().fold(most, f64::min);
        crowding.into_iter().map(|own| (100.0 * (most + least - own) / most).floor()).collect()
    }
}

/// Least allocation plus balance between CPU and memory, from 0 to 100 each.
fn resource_score(pod: &Pod, view: &NodeView<'_>) -> f64 {
    let left = |free: i64, wanted: i64, all: i64| ((free - wanted) as f64 / all.max(1) as f64).max(0.0);
    let cpu = left(view.free.cpu, pod.requests.cpu, view.node.allocatable.cpu);
    let memory = left(view.free.memory, pod.requests.memory, view.node.allocatable.memory);
    (50.0 * (cpu + memory)).floor() + (100.0 - 50.0 * (cpu - memory).abs()).floor()
}
