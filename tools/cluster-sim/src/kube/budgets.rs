//! PodDisruptionBudgets and the eviction API.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::policy::v1::{PodDisruptionBudget, PodDisruptionBudgetStatus};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use super::matching::selects;
use super::objects::{self, Phase, Pod};
use super::{Cluster, Kind};
use crate::history::Event;

/// Why the eviction API refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum EvictionRefused {
    /// 429: the budget of this name allows no disruption now.
    Budget(String),
    /// 500: more than one budget covers the pod.
    SeveralBudgets,
}

/// A number, or a percentage of `total`.
pub(super) fn scaled(value: &IntOrString, total: i32, round_up: bool) -> i32 {
    match value {
        IntOrString::Int(number) => *number,
        IntOrString::String(text) => {
            let percent: i32 = text.trim_end_matches('%').parse().unwrap_or(0);
            (total * percent + if round_up { 99 } else { 0 }) / 100
        }
    }
}

fn covers(budget: &PodDisruptionBudget, pod: &Pod) -> bool {
    objects::namespace(&budget.metadata) == pod.namespace()
        && selects(budget.spec.as_ref().and_then(|spec| spec.selector.as_ref()), pod.labels())
}

fn allowed(budget: &PodDisruptionBudget) -> i32 {
    budget.status.as_ref().and_then(|status| status.disruptions_allowed).unwrap_or(0)
}

/// An unready pod uses no budget while the application as a whole is healthy, or under `AlwaysAllow`.
fn uses_budget(budget: &PodDisruptionBudget, pod: &Pod) -> bool {
    let policy = budget.spec.as_ref().and_then(|spec| spec.unhealthy_pod_eviction_policy.as_deref());
    let is_healthy = budget.status.as_ref().is_some_and(|status| {
        status.current_healthy >= status.desired_healthy && status.desired_healthy > Some(0)
    });
    pod.ready || !(is_healthy || policy == Some("AlwaysAllow"))
}

impl Cluster {
    /// The disruptions that the pod's strictest budget allows now; `None` if its eviction uses no budget.
    pub(crate) fn disruptions_allowed(&self, pod: &Pod) -> Option<i32> {
        self.budgets
            .values()
            .filter(|budget| covers(budget, pod) && uses_budget(budget, pod))
            .map(allowed)
            .min()
    }

    pub(crate) fn evict(&mut self, name: &str, grace: Duration) -> Result<(), EvictionRefused> {
        let Some(pod) = self.pods.get(name) else { return Ok(()) };
        let event = Event::Evicted { pod: name.to_owned(), node: pod.node().unwrap_or_default().to_owned() };
        let budgets: Vec<_> = self.budgets.iter_mut().filter(|(_, budget)| covers(budget, pod)).collect();
        if pod.phase == Phase::Running && pod.deletion.is_none() {
            if budgets.len() > 1 {
                return Err(EvictionRefused::SeveralBudgets);
            }
            if let Some((budget_name, budget)) = budgets.into_iter().next() {
                let (budget_name, left) = (budget_name.clone(), allowed(budget));
                if uses_budget(budget, pod) {
                    if left == 0 {
                        return Err(EvictionRefused::Budget(budget_name));
                    }
                    budget.status.get_or_insert_default().disruptions_allowed = Some(left - 1);
                    self.changed(Kind::Budget, &budget_name);
                }
            }
        }
        self.events.push(if self.pods[name].is_workload() { event } else { Event::Trace(event.to_string()) });
        self.delete_pod(name, Some(grace));
        Ok(())
    }

    /// The disruption controller.
    pub(super) fn control_budgets(&mut self) {
        let statuses = self.budgets.iter().map(|(name, budget)| (name.clone(), self.budget_status(budget)));
        for (name, status) in statuses.collect::<Vec<_>>() {
            if let Some(budget) =
                self.budgets.get_mut(&name).filter(|one| one.status.as_ref() != Some(&status))
            {
                budget.status = Some(status);
                self.changed(Kind::Budget, &name);
            }
        }
    }

    fn budget_status(&self, budget: &PodDisruptionBudget) -> PodDisruptionBudgetStatus {
        let (mut healthy, mut scales) = (0, BTreeMap::new());
        for pod in self.pods.values().filter(|pod| covers(budget, pod)) {
            healthy += i32::from(pod.ready && pod.deletion.is_none());
            scales.extend(self.scale_of(pod));
        }
        let expected = scales.values().sum();
        let spec = budget.spec.as_ref();
        let desired = match spec.map(|spec| (&spec.max_unavailable, &spec.min_available)) {
            Some((Some(unavailable), _)) => (expected - scaled(unavailable, expected, true)).max(0),
            Some((_, Some(available))) => scaled(available, expected, true),
            _ => 0,
        };
        PodDisruptionBudgetStatus {
            current_healthy: Some(healthy),
            desired_healthy: Some(desired),
            expected_pods: Some(expected),
            disruptions_allowed: Some((healthy - desired).max(0)),
            observed_generation: budget.metadata.generation,
            ..PodDisruptionBudgetStatus::default()
        }
    }

    /// The name and replica count of a pod's Deployment or StatefulSet.
    pub(crate) fn scale_of<'a>(&'a self, pod: &'a Pod) -> Option<(&'a str, i32)> {
        let owner = objects::owner(pod.meta())?;
        if let Some(set) = self.stateful_sets.get(&owner.name) {
            return Some((&owner.name, set.spec.replicas.unwrap_or(1)));
        }
        let deployment = &objects::owner(&self.replica_sets.get(&owner.name)?.metadata)?.name;
        Some((deployment, self.deployments.get(deployment)?.spec.replicas.unwrap_or(1)))
    }
}
