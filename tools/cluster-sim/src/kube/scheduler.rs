//! The scheduler's queue: priority order, binding, nomination and back-off.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use bigfleet_operator::placement::STEERING_TAINT;

use super::filter::View;
use super::objects::{Node, Pod};
use super::{Cluster, Kind, Timer};
use crate::history::Event;
use crate::time::{Rng, earliest, seconds};

const MAX_BACKOFF_SECONDS: u64 = 10;

enum Outcome {
    Bind(String),
    Fail { nominated: Option<String>, victims: Vec<String> },
}

impl Cluster {
    pub(super) fn run_scheduler(&mut self) {
        let mut rng = self.rng.fork();
        let message = self.failure_message();
        for (name, outcome) in self.schedule_batch(&mut rng) {
            match outcome {
                Outcome::Bind(node) => self.bind(&name, node),
                Outcome::Fail { nominated, victims } => {
                    victims.iter().for_each(|victim| self.delete_pod(victim, None));
                    self.mark_unschedulable(&name, nominated, &message);
                }
            }
        }
        let next = self.queue().map(|pod| pod.backoff_until.max(self.now.after(self.scheduler_lag))).min();
        self.scheduler_at = earliest([self.scheduler_at, next]);
    }

    /// As in the real message, the counts change when a node joins or opens, and not when pods come and go.
    fn failure_message(&self) -> String {
        let is_closed = |node: &&Node| {
            node.is_cordoned() || node.taints().iter().any(|one| one.effect != "PreferNoSchedule")
        };
        let closed = self.nodes.values().filter(is_closed).count();
        format!("0/{} nodes are available: {closed} node(s) had taints.", self.nodes.len())
    }

    /// The unbound pods that have not been tried since the last relevant change.
    fn queue(&self) -> impl Iterator<Item = &Pod> {
        self.pods.values().filter(|pod| {
            pod.summary.node.is_none()
                && pod.tried_generation != self.generation
                && pod.spec().scheduling_gates.as_ref().is_none_or(Vec::is_empty)
        })
    }

    fn schedule_batch(&self, rng: &mut Rng) -> Vec<(String, Outcome)> {
        let mut due: Vec<&Pod> = self.queue().filter(|pod| pod.backoff_until <= self.now).collect();
        if due.is_empty() {
            return Vec::new();
        }
        due.sort_by_key(|pod| (Reverse(pod.priority()), pod.backoff_until, pod.serial));
        let mut view = View::of(self);
        let unbound = self.pods.values().filter(|pod| pod.summary.node.is_none());
        let mut nominated: Vec<(usize, &Pod)> =
            unbound.filter_map(|pod| Some((view.position(pod.nominated()?)?, pod))).collect();
        // ReplicaSets of which a pod has just failed: until something changes, its replicas would fail too.
        let mut failed = BTreeSet::new();
        let mut outcomes = Vec::new();
        for pod in due {
            let is_steered =
                pod.spec().tolerations.iter().flatten().any(|one| one.key.as_deref() == Some(STEERING_TAINT));
            let replica_set = pod
                .owner_uid()
                .filter(|_| pod.is_owned_by("ReplicaSet") && pod.nominated().is_none() && !is_steered);
            let outcome = if replica_set.is_some_and(|uid| failed.contains(uid)) {
                Outcome::Fail { nominated: None, victims: Vec::new() }
            } else {
                schedule(&mut view, pod, &mut nominated, rng)
            };
            // A preemption or a new volume changes objects that the snapshot borrows.
            let ends_batch = match &outcome {
                Outcome::Bind(_) => {
                    failed.clear();
                    self.has_unbound_claim(pod)
                }
                Outcome::Fail { nominated, victims } => {
                    failed.extend(replica_set.filter(|_| nominated.is_none()));
                    !victims.is_empty()
                }
            };
            outcomes.push((pod.name().to_owned(), outcome));
            if ends_batch {
                break;
            }
        }
        outcomes
    }

    fn bind(&mut self, name: &str, node: String) {
        let Some(pod) = self.pods.get_mut(name) else { return };
        pod.object.spec.get_or_insert_default().node_name = Some(node.clone());
        pod.summarize();
        pod.status_mut().nominated_node_name = None;
        pod.set_condition("PodScheduled", true, None, self.now);
        pod.unschedulable_since = None;
        if pod.is_workload() {
            self.events.push(Event::Bound { pod: name.to_owned(), node: node.clone() });
        }
        self.provision_volumes(name, &node);
        self.timers.set(self.now.after(seconds(1)), Timer::SyncPod(name.to_owned()));
        self.changed(Kind::Pod, name);
        self.retry_unschedulable();
    }

    fn mark_unschedulable(&mut self, name: &str, nominated: Option<String>, message: &str) {
        let Some(pod) = self.pods.get_mut(name) else { return };
        pod.backoff_until = self.now.after(seconds((1 << pod.attempts.min(4)).min(MAX_BACKOFF_SECONDS)));
        pod.attempts += 1;
        pod.tried_generation = self.generation;
        let is_first = pod.unschedulable_since.is_none();
        if is_first {
            pod.unschedulable_since = Some(self.now);
            pod.set_condition("PodScheduled", false, Some("Unschedulable"), self.now);
            self.events.push(Event::Unschedulable { pod: name.to_owned() });
        }
        let condition =
            pod.status_mut().conditions.iter_mut().flatten().find(|one| one.type_ == "PodScheduled");
        let is_news =
            condition.is_some_and(|one| one.message.replace(message.to_owned()).as_deref() != Some(message));
        let before = std::mem::replace(&mut pod.status_mut().nominated_node_name, nominated);
        let moved = before.as_deref() != pod.nominated();
        if is_news || moved {
            self.changed(Kind::Pod, name);
        }
        if moved && before.is_some() {
            self.retry_unschedulable();
        }
    }
}

fn schedule<'a>(
    view: &mut View<'a>,
    pod: &'a Pod,
    nominated: &mut Vec<(usize, &'a Pod)>,
    rng: &mut Rng,
) -> Outcome {
    let own = pod.nominated().and_then(|node| view.position(node));
    nominated.retain(|(_, other)| other.serial != pod.serial);
    let mut feasible = view.feasible(pod);
    feasible.retain(|at| {
        nominated.iter().all(|(node, _)| node != at) || view.fits_beside_nominated(pod, *at, nominated)
    });
    if let Some(at) = own.filter(|at| feasible.contains(at)).or_else(|| view.best(pod, &feasible, rng)) {
        view.nodes[at].add(pod);
        return Outcome::Bind(view.nodes[at].node.name().to_owned());
    }
    let waits_for_victims = |at: &usize| {
        view.nodes[*at].pods.iter().any(|other| other.deletion.is_some() && other.priority() < pod.priority())
    };
    let waiting = own.filter(waits_for_victims).map(|at| (at, Vec::new()));
    let Some((at, victims)) = waiting.or_else(|| view.preempt(pod, nominated)) else {
        return Outcome::Fail { nominated: None, victims: Vec::new() };
    };
    nominated.push((at, pod));
    Outcome::Fail {
        nominated: Some(view.nodes[at].node.name().to_owned()),
        victims: victims.iter().map(|victim| victim.name().to_owned()).collect(),
    }
}
