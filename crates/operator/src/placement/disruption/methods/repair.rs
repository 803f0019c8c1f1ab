//! Releases machines whose node is dead, unless it may come back or the fault may be elsewhere.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::node_labels::machine_label;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::method::{Disposition, MachineCandidate, Method};
use crate::placement::disruption::protection;
use crate::placement::model::machines::{Health, Machine};
use crate::placement::model::outages::MassFailure;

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
        Some(match reason_to_keep(context, candidate, since) {
            Some(why) => Disposition::Keep(format!("{problem}; kept because {why}")),
            None => Disposition::Failed(problem.to_owned()),
        })
    }
}

fn reason_to_keep(
    context: DisruptionContext<'_>,
    MachineCandidate { machine, node, .. }: MachineCandidate<'_>,
    since: UnixNanos,
) -> Option<String> {
    let object = node.and_then(|node| node.object.as_deref());
    // A node that outlived the failure of its machine gets the usual time to recover.
    let is_confirmed = machine.failed_at.is_some_and(|at| since < at.after(NODE_FAILS_WITHIN));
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
        context.due.left_alone(&object.name).map(str::to_owned).or_else(|| protection::of_node(object))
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
