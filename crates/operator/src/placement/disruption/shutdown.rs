//! The last steps on a node whose workloads have left: it leaves its load balancers, and then its DaemonSet pods stop.
//!
//! The order matters. With `externalTrafficPolicy: Local`, pods on an excluded node get no traffic, so the exclusion comes
//! after the evictions. A node forwards traffic through its DaemonSet pods until it is deregistered, so those stop last.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::context::DisruptionContext;
use super::rounds::READY_TIMEOUTS;
use crate::node_annotations::{is_excluded, is_our_exclusion};
use crate::objects::{Node, Uid};
use crate::placement::model::cluster::{NodeState, PodState};
use crate::placement::model::io::{PodEviction, SHUTDOWN_TAINT};
use crate::placement::model::matching::{admits, tolerates_cordon};

/// The priority of `system-cluster-critical`.
const CRITICAL: i32 = 2_000_000_000;
/// An eviction is sent again if its pod is not terminating after this time.
const REPEAT_AFTER: Duration = Duration::from_secs(10);

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    Wait,
    Evict(Vec<PodEviction>),
    /// The node may go. The text names what did not happen in time.
    Done(Option<String>),
}

#[derive(Debug)]
pub(super) struct Shutdown {
    since: UnixNanos,
    /// When the watch first showed the exclusion label.
    excluded: Option<UnixNanos>,
    /// When the DaemonSet pods began to stop, and those pods, each with its last eviction. A successor that tolerates the
    /// taint is not among them, or the node would never be done.
    stopping: Option<(UnixNanos, BTreeMap<Uid, Option<UnixNanos>>)>,
}

fn is_critical(pod: &PodState) -> bool {
    pod.pod.spec.priority >= CRITICAL
}

/// Whether a pod is evicted at the shutdown. A critical one that tolerates the taint, such as a network agent, is meant to
/// run for as long as its node.
fn is_stopped(pod: &PodState) -> bool {
    let (spec, taint) = (&pod.pod.spec, (SHUTDOWN_TAINT.to_owned(), String::new(), "NoSchedule".to_owned()));
    pod.template.is_per_node()
        && !spec.mirror
        && spec.evicted_with_node.unwrap_or_else(|| !(is_critical(pod) && admits(&taint, &spec.tolerations)))
}

pub(super) fn is_tainted(node: &Node) -> bool {
    node.taints.iter().any(|taint| taint.0 == SHUTDOWN_TAINT)
}

impl Shutdown {
    pub(super) fn new(now: UnixNanos) -> Self {
        Self { since: now, excluded: None, stopping: None }
    }

    pub(super) fn step(&mut self, context: DisruptionContext<'_>, node: &NodeState, object: &Node) -> Step {
        let DisruptionContext { now, cluster, config, .. } = context;
        if !object.ready {
            return Step::Done(None);
        }
        let daemons = || cluster.pods_on(node).filter(|pod| is_stopped(pod));
        let lacks_label = cluster.load_balancers.may_exist() && !is_excluded(object);
        // Without the taint, DaemonSet pods would be recreated, and other pods could arrive after the last check.
        let may_get_pods = || {
            let mut templates = cluster.templates.all();
            daemons().next().is_some()
                || templates.any(|one| !one.is_per_node() && tolerates_cordon(&one.spec))
        };
        if lacks_label || (!is_tainted(object) && may_get_pods()) {
            let problem = "the node could not be tainted and taken out of its load balancers";
            let is_overdue = now.since(self.since) >= config.drain_stall_timeout;
            return if is_overdue { Step::Done(Some(problem.to_owned())) } else { Step::Wait };
        }
        // No API shows when a load balancer has deregistered a node.
        if cluster.load_balancers.may_exist()
            && is_our_exclusion(object)
            && now.since(*self.excluded.get_or_insert(now)) < context.policy(&node.name).deregistration_delay
        {
            return Step::Wait;
        }
        let (since, evicted) = self
            .stopping
            .get_or_insert_with(|| (now, daemons().map(|pod| (pod.pod.uid.clone(), None)).collect()));
        let pods = Vec::from_iter(evicted.keys().filter_map(|uid| cluster.pods.get(uid)));
        // A pod may take its grace period, within a limit. One whose eviction is refused gets less.
        let is_awaited = |pod: &&PodState| {
            let timeouts = if pod.pod.deletion.is_some() { READY_TIMEOUTS } else { 1 };
            let was_asked = evicted.get(&pod.pod.uid).is_some_and(Option::is_some);
            !pod.is_stuck
                && (!was_asked || now.since(*since) < config.drain_stall_timeout.saturating_mul(timeouts))
        };
        let awaited = Vec::from_iter(pods.iter().copied().filter(is_awaited));
        // Other DaemonSet pods may need the critical ones to stop cleanly.
        let Some(critical) = awaited.iter().map(|pod| is_critical(pod)).min() else {
            let names = Vec::from_iter(pods.iter().map(|pod| format!("pod {}", pod.display())));
            return Step::Done(
                (!names.is_empty()).then(|| format!("{} did not stop in time", names.join(", "))),
            );
        };
        let mut evictions = Vec::new();
        for pod in awaited.into_iter().filter(|pod| is_critical(pod) == critical).map(|pod| &pod.pod) {
            let last = evicted.entry(pod.uid.clone()).or_default();
            if last.is_none_or(|at| pod.deletion.is_none() && now.since(at) >= REPEAT_AFTER) {
                *last = Some(now);
                let (uid, namespace, name) =
                    (pod.uid.clone(), pod.spec.namespace.clone(), pod.name.to_string());
                evictions.push(PodEviction { uid, namespace, name });
            }
        }
        if evictions.is_empty() { Step::Wait } else { Step::Evict(evictions) }
    }
}
