//! The scheduler's preemption: which pods of lower priority make room for a pod.

use std::cmp::Reverse;

use super::filter::View;
use super::objects::Pod;

impl<'a> View<'a> {
    /// Returns the node on which preemption is least disruptive, and its victims.
    pub(super) fn preempt(
        &mut self,
        pod: &'a Pod,
        nominated: &[(usize, &'a Pod)],
    ) -> Option<(usize, Vec<&'a Pod>)> {
        if pod.spec().preemption_policy.as_deref() == Some("Never") {
            return None;
        }
        let cluster = self.cluster;
        let candidates = (0..self.nodes.len()).filter_map(|at| Some((at, self.victims(pod, at, nominated)?)));
        candidates.min_by_key(|(_, victims)| {
            let over_budget = victims.iter().filter(|victim| cluster.disruptions_allowed(victim) == Some(0));
            let priorities = || victims.iter().map(|victim| i64::from(victim.priority()));
            (over_budget.count(), priorities().max(), victims.len(), priorities().sum::<i64>())
        })
    }

    /// Removes all lower-priority pods, then restores as many as possible, highest priority first.
    fn victims(&mut self, pod: &'a Pod, at: usize, nominated: &[(usize, &'a Pod)]) -> Option<Vec<&'a Pod>> {
        let mut lower: Vec<&Pod> =
            self.nodes[at].pods.iter().copied().filter(|other| other.priority() < pod.priority()).collect();
        if lower.is_empty() {
            return None;
        }
        let before = self.nodes[at].clone();
        lower.iter().for_each(|other| self.nodes[at].remove(other));
        let helps = self.fits_beside_nominated(pod, at, nominated);
        if helps {
            lower.sort_by_key(|other| (Reverse(other.priority()), other.serial));
            lower.retain(|other| {
                self.nodes[at].add(other);
                let is_victim = !self.fits_beside_nominated(pod, at, nominated);
                if is_victim {
                    self.nodes[at].remove(other);
                }
                is_victim
            });
        }
        self.nodes[at] = before;
        helps.then_some(lower)
    }

    /// A pod must fit both with and without the nominated pods of equal or higher priority.
    pub(super) fn fits_beside_nominated(
        &mut self,
        pod: &'a Pod,
        at: usize,
        nominated: &[(usize, &'a Pod)],
    ) -> bool {
        if !self.fits(pod, at) {
            return false;
        }
        let ahead = || {
            let here = nominated.iter().filter(|(node, _)| *node == at).map(|(_, other)| *other);
            here.filter(|other| other.priority() >= pod.priority() && other.serial != pod.serial)
        };
        ahead().for_each(|other| self.nodes[at].add(other));
        let fits = ahead().next().is_none() || self.fits(pod, at);
        ahead().for_each(|other| self.nodes[at].remove(other));
        fits
    }
}
