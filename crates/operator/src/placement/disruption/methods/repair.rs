//! Releases machines whose node is dead, unless it may come back, the fault may be elsewhere, or its host may still run
//! a protected pod or holds data.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::node_usage::KeptFor;
use bigfleet_types::UnixNanos;

use crate::node_labels::machine_label;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::method::{Disposition, MachineCandidate, Method};
use crate::placement::disruption::protection;
use crate::placement::model::cluster::{NodeState, PodState};
use crate::placement::model::machines::{Health, Machine};
use crate::placement::model::matching::selects;
use crate::placement::model::objects::Budget;
use crate::placement::model::outages::MassFailure;
use crate::placement::model::workloads::serves;

/// How long after the loss of its host a Node may still be Ready.
const NODE_FAILS_WITHIN: Duration = Duration::from_secs(120);

pub(super) struct Repair;

impl Method for Repair {
    fn release(
        &self,
        context: DisruptionContext<'_>,
        candidate: MachineCandidate<'_>,
    ) -> Option<Disposition> {
        let MachineCandidate { machine, node, .. } = candidate;
        let (since, problem) = match machine.health {
            Health::Joining => return None,
            Health::Healthy => {
                // The machine failed in its Drain, or the session of its proposal has ended.
                let is_emptied = node.is_some_and(|node| {
                    node.schedulable_since.is_none() && !context.cluster.has_workload(node)
                });
                return (machine.failed_at.is_some() && is_emptied).then_some(Disposition::Drained);
            }
            Health::Unready(since) if node.is_some() => (since, "its node is not Ready"),
            Health::Unready(since) => (since, "its node was deleted"),
            Health::NeverJoined(since) => (since, "its node never became Ready"),
        };
        // A node that outlived the failure of its machine gets the usual time to recover.
        let is_confirmed = machine.failed_at.is_some_and(|at| since < at.after(NODE_FAILS_WITHIN));
        let kept = |why: String| format!("{problem}; kept because {why}");
        Some(if let Some(why) = reason_to_wait(context, candidate, since, is_confirmed) {
            Disposition::Keep(kept(why))
        } else if let Some((what, why)) =
            node.and_then(|node| protected(context, machine, node, is_confirmed))
        {
            Disposition::Kept(what, kept(why))
        } else {
            Disposition::Failed(problem.to_owned())
        })
    }
}

/// What keeps the host of an unready node. `is_confirmed` says that its provider has reported its failure too.
fn protected(
    context: DisruptionContext<'_>,
    machine: &Machine,
    node: &NodeState,
    is_confirmed: bool,
) -> Option<(KeptFor, String)> {
    let object = node.object.as_deref()?;
    // A failed host may only be stopped, and still have its disks. A spot host does not come back.
    let has_disks = !(is_confirmed && machine.is_spot());
    if let Some(why) = protection::of_volumes(context.cluster, node).filter(|_| has_disks) {
        Some((KeptFor::Volume, why))
    } else if let Some(why) = protection::of_node(object) {
        Some((KeptFor::Node, why))
    } else if is_confirmed || protection::is_requested(object) {
        None
    } else {
        let why = context.cluster.pods_on(node).find_map(|pod| protected_pod(context, machine, pod))?;
        let (name, replace) = (&node.name, protection::REPLACE);
        Some((
            KeptFor::Pod,
            format!("{why}, and may still run; to release it, annotate the node {name} with {replace}=true"),
        ))
    }
}

/// Why a pod must not be ended with its host. One that Kubernetes has deleted only gets its grace period.
fn protected_pod(context: DisruptionContext<'_>, machine: &Machine, pod: &PodState) -> Option<String> {
    let DisruptionContext { now, cluster, .. } = context;
    let is_live = pod.pod.deletion.is_none();
    match protection::of_running(now, cluster, pod) {
        Some(why) if is_live || pod.is_leaving(now) => Some(format!("pod {} {why}", pod.display())),
        _ if is_live && pod.must_leave() => {
            protection::of_budget(cluster, pod, |budget| serving_pods(context, machine, pod, budget).max(1))
        }
        _ => None,
    }
}

/// How many Ready pods of a budget end with this machine and those whose nodes became unready before it. A kubelet that
/// reports its node as not Ready still keeps its pods Ready, so the budget does not count them as lost yet.
fn serving_pods(context: DisruptionContext<'_>, machine: &Machine, pod: &PodState, budget: &Budget) -> usize {
    let DisruptionContext { cluster, machines, .. } = context;
    let turn = |one: &Machine| match one.health {
        Health::Unready(since) => Some((since, one.node.clone()?)),
        _ => None,
    };
    let unready = machines.unsettled.iter().filter_map(|id| turn(machines.all.get(id)?));
    let last = turn(machine);
    let nodes =
        unready.filter(|one| Some(one) <= last.as_ref()).filter_map(|(_, name)| cluster.nodes.get(&name));
    let is_covered = |other: &&PodState| {
        other.pod.spec.namespace == pod.pod.spec.namespace
            && selects(budget.selector.as_ref(), &other.pod.spec.labels)
    };
    nodes
        .flat_map(|node| cluster.workload_pods(node))
        .filter(is_covered)
        .filter(|one| serves(&one.pod))
        .count()
}

fn reason_to_wait(
    context: DisruptionContext<'_>,
    MachineCandidate { machine, node, .. }: MachineCandidate<'_>,
    since: UnixNanos,
    is_confirmed: bool,
) -> Option<String> {
    let object = node.and_then(|node| node.object.as_deref());
    let may_be_elsewhere = match context.mass_failure {
        MassFailure::None => false,
        MassFailure::Unexplained => true,
        // Other hosts may only be cut off, and hold data. Spot hosts are lost in groups, and do not come back.
        MassFailure::Contained => !machine.is_spot(),
    };
    if !is_confirmed && context.now.since(since) < context.config.node_failure_timeout {
        Some("it may recover".to_owned())
    } else if !is_confirmed && may_be_elsewhere {
        Some("over 20 % of the nodes are unready".to_owned())
    } else if let Some(object) = object {
        context.due.left_alone(&object.name).map(str::to_owned)
    } else {
        unmatched_node(context, machine)
            .map(|name| format!("the node {name} may be this machine; check its providerID"))
    }
}

/// A Ready node that belongs to no machine and appeared after this one was bound.
fn unmatched_node<'a>(context: DisruptionContext<'a>, machine: &Machine) -> Option<&'a Arc<str>> {
    // Creation times have whole seconds.
    let bound_at = machine.bound_at.0.saturating_sub(1_000_000_000);
    let found = context.cluster.all_nodes().find(|(node, object)| {
        // Its label would have linked it to this machine.
        machine_label(object).is_none()
            && object.ready
            && node.status.created.0 >= bound_at
            && context.machines.of_node(&node.name).is_none()
    });
    found.map(|(node, _)| &node.name)
}
