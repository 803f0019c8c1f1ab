//! The scheduler's default scoring: which of the feasible nodes a pod goes to.

use std::collections::BTreeMap;

use super::filter::{NodeView, View};
use super::matching::{preferred_anti_affinity, selects, soft_spread, term_matches, toleration_for};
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
        let topology = self.spread_scores(pod, feasible).into_iter().zip(self.affinity_scores(pod, feasible));
        let scores = feasible.iter().zip(topology).map(|(at, (spread, affinity))| {
            let taints = 100.0 * (1.0 - untolerated(at) / most_taints);
            (
                3.0 * taints + 2.0 * (spread + affinity) + resource_score(pod, &self.nodes[*at]),
                rng.bits(),
                *at,
            )
        });
        scores.max_by(|a, b| a.0.total_cmp(&b.0).then(a.1.cmp(&b.1))).map(|(_, _, at)| at)
    }

    /// From 0 to 100 for each feasible node: higher where less preferred anti-affinity is broken, in either direction.
    /// Terminating pods count.
    fn affinity_scores(&self, pod: &Pod, feasible: &[usize]) -> Vec<f64> {
        let mut weights = vec![0.0; feasible.len()];
        for (view, other) in
            self.nodes.iter().flat_map(|view| view.pods.iter().map(move |other| (view, *other)))
        {
            let own = preferred_anti_affinity(pod).filter(|(_, term)| term_matches(term, pod, other));
            let theirs = preferred_anti_affinity(other).filter(|(_, term)| term_matches(term, other, pod));
            for (weight, term) in own.chain(theirs) {
                let domain = view.node.label(&term.topology_key);
                for (sum, at) in weights.iter_mut().zip(feasible) {
                    let is_near =
                        domain.is_some() && self.nodes[*at].node.label(&term.topology_key) == domain;
                    *sum += if is_near { f64::from(weight) } else { 0.0 };
                }
            }
        }
        let most = weights.iter().copied().fold(0.0, f64::max);
        let least = weights.iter().copied().fold(most, f64::min);
        weights.into_iter().map(|own| (100.0 * (most - own) / (most - least).max(1.0)).floor()).collect()
    }

    /// From 0 to 100 for each feasible node: higher where fewer replicas are near.
    fn spread_scores(&self, pod: &Pod, feasible: &[usize]) -> Vec<f64> {
        let mut crowding = vec![0.0; feasible.len()];
        let is_replica = pod.is_owned_by("ReplicaSet") || pod.is_owned_by("StatefulSet");
        let uses_default = is_replica && pod.spec().topology_spread_constraints.is_none();
        let default =
            DEFAULT_SPREAD.into_iter().filter(|_| uses_default).map(|(key, skew)| (key, skew, None));
        let declared = soft_spread(pod).map(|one| (&*one.topology_key, f64::from(one.max_skew), Some(one)));
        let constraints = Vec::from_iter(default.chain(declared));
        if constraints.is_empty() {
            return crowding;
        }
        for (key, max_skew, declared) in constraints {
            let is_sibling = |other: &&&Pod| {
                let selected = declared.map(|one| selects(one.label_selector.as_ref(), other.labels()));
                other.deletion.is_none() && selected.unwrap_or(other.summary.owner == pod.summary.owner)
            };
            let siblings: Vec<usize> =
                self.nodes.iter().map(|one| one.pods.iter().filter(is_sibling).count()).collect();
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
