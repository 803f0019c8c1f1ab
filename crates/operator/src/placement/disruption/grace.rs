//! A pool's `terminationGracePeriod`: when it begins on a due node, and which pods have not had all of it.
//!
//! It begins no earlier than in Karpenter, which counts from the deletion of a node. That deletion comes at the node's
//! expiry, and for drift only when a budget has room. A platform's early notice of an expiry begins nothing.

use std::sync::Arc;

use super::context::DisruptionContext;
use super::obstacle::Obstacle;
use super::offers::Offers;
use super::protection;
use crate::placement::model::cluster::{NodeState, PodState};
use crate::placement::model::reason::Reason;

/// The protected, drifted nodes whose periods begin now, because the budgets have room for them.
pub(super) fn turns(context: DisruptionContext<'_>, offers: &Offers) -> Vec<Arc<str>> {
    let DisruptionContext { now, cluster, due, .. } = context;
    let drifted = due.nodes.iter().filter(|(name, (reason, _))| {
        *reason == Reason::Drifted
            && context.policy(name).termination_grace.is_some()
            && due.displacing(name).is_none()
    });
    let (begun, waiting): (Vec<_>, Vec<_>) =
        drifted.map(|(name, _)| name).partition(|name| due.grace.has_begun(name));
    // A node that something else keeps after its period must not keep all others too.
    let takes_room = |name: &&Arc<str>| {
        !due.is_overdue(name) || offers.disruptions.of(name).is_some() || offers.is_queued(name)
    };
    let mut pools = Vec::from_iter(begun.into_iter().filter(takes_room).map(|name| context.pool(name)));
    let mut turns = Vec::new();
    for (node, object) in waiting.into_iter().filter_map(|name| cluster.node(name)) {
        let taken = |pool: Option<&str>| {
            pools.iter().filter(|own| pool.is_none_or(|pool| own.unwrap_or_default() == pool)).count()
        };
        let is_protected = || {
            matches!(offers.obstacles.get(&node.name), Some(Obstacle::Protected(_)))
                || due.protection(now, cluster, node).is_some()
        };
        // Karpenter does not replace an annotated node for drift, with or without a period.
        if offers.budgets.has_room(context, &node.name, Reason::Drifted, taken)
            && protection::annotation(object).is_none()
            && !cluster.holds_volume(node)
            && is_protected()
        {
            pools.push(context.pool(&node.name));
            turns.push(node.name.clone());
        }
    }
    turns
}

/// A protected pod that started during the period of its node, and has not run for so long yet. The node is cordoned
/// meanwhile, or one such pod after another could keep it for ever.
pub(super) fn late_pod<'a>(context: DisruptionContext<'a>, node: &'a NodeState) -> Option<&'a PodState> {
    let DisruptionContext { now, cluster, due, .. } = context;
    let period = context.policy(&node.name).termination_grace.filter(|_| due.is_overdue(&node.name))?;
    let is_late = |pod: &&PodState| {
        pod.pod.deletion.is_none() && now.since(pod.pod.started.unwrap_or(pod.pod.created)) < period
    };
    cluster.pods_on(node).filter(is_late).find(|pod| {
        protection::of_pod(now, cluster, pod).is_some()
            || (context.deletes_pods(&node.name) && protection::of_budgets(now, cluster, &[pod]).is_some())
    })
}
