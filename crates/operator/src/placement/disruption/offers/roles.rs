//! The role of each node in a plan. Both the destinations of moved pods and the candidate taint follow from it, so the
//! scheduler is kept off the nodes that the plan avoids.

use std::sync::Arc;

use super::Offers;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::model::cluster::NodeState;
use crate::placement::model::reason::Reason;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::placement::disruption) enum Role {
    /// It is being removed or replaced, waits only for its Jobs to end, or is unfit.
    Leaving,
    /// It has no pods, and would be released otherwise.
    KeptFor(Keeper),
    /// It must be replaced, and its turn has not come.
    Due,
    /// It has no pods, or only terminating ones. Any further pod would keep it.
    Empty,
    Open,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::placement::disruption) enum Keeper {
    /// It was bought for the pods of certain nodes.
    Replacement,
    /// The pods of another node are planned onto it.
    Move,
    Headroom,
}

/// Whether a node is due because something is wrong with it, or the user says so.
pub(super) fn is_unfit(context: DisruptionContext<'_>, node: &str) -> bool {
    matches!(context.due.reason(node), Some(Reason::Unhealthy | Reason::Requested))
}

/// A node whose pods look for destinations.
#[derive(Debug, Clone, Copy)]
pub(in crate::placement::disruption) struct Mover<'m> {
    node: &'m str,
    /// Whether it goes because it is due, and not for its cost.
    as_due: bool,
    /// Whether it is due, and has to wait. It must then not get a new machine under another reason.
    pub(super) is_waiting: bool,
    is_cordoned: bool,
    /// The nodes that were bought for it.
    pub(super) targets: &'m [Arc<str>],
}

impl Offers {
    pub(in crate::placement::disruption) fn role(
        &self,
        context: DisruptionContext<'_>,
        node: &NodeState,
    ) -> Role {
        let (name, is_due) = (&*node.name, context.due.reason(&node.name).is_some());
        if self.disruptions.of(name).is_some() || self.finishing.contains(name) || is_unfit(context, name) {
            Role::Leaving
        } else if self.disruptions.is_target(name) && context.is_unused(node) {
            Role::KeptFor(Keeper::Replacement)
        } else if self.is_unused(context, node) {
            match () {
                () if is_due => Role::Empty,
                () if context.table().is_destination(name) => Role::KeptFor(Keeper::Move),
                () if context.is_spare(node) => Role::KeptFor(Keeper::Headroom),
                () => Role::Empty,
            }
        } else if is_due {
            Role::Due
        } else if context.is_emptying(node) {
            Role::Empty
        } else {
            Role::Open
        }
    }

    pub(in crate::placement::disruption) fn mover<'m>(
        &'m self,
        context: DisruptionContext<'_>,
        node: &'m str,
        as_due: bool,
    ) -> Mover<'m> {
        Mover {
            node,
            as_due,
            is_waiting: !as_due && context.due.reason(node).is_some(),
            is_cordoned: self.disruptions.evacuation(node).is_some(),
            targets: self.disruptions.targets_of(node),
        }
    }

    /// Whether a node stays without the mover's pods, so that they are planned there first.
    pub(in crate::placement::disruption) fn is_open_to(
        &self,
        context: DisruptionContext<'_>,
        mover: Mover<'_>,
        node: &NodeState,
    ) -> bool {
        let is_open = match self.role(context, node) {
            Role::Leaving => false,
            // Taking the machine of another node would leave the mover's own unused, and make the other ask again.
            Role::KeptFor(Keeper::Replacement) => {
                context.table().is_destination(&node.name)
                    && (mover.targets.contains(&node.name) || (mover.as_due && mover.targets.is_empty()))
            }
            // If the rest of a drain left it out, the scheduler would gather the pods on another, and take its headroom.
            Role::KeptFor(Keeper::Headroom) => {
                mover.is_cordoned && context.table().was_destination(&node.name)
            }
            Role::Due => !mover.as_due,
            // A due node would otherwise get a new machine moments before this one is free.
            Role::Empty => mover.as_due && context.cluster.has_workload(node),
            Role::KeptFor(Keeper::Move) | Role::Open => true,
        };
        is_open && mover.keeps_weight(context, node) && !(mover.is_waiting && context.is_unused(node))
    }
}

impl Mover<'_> {
    /// Pods go to a pool of lower weight only if their node is due.
    pub(in crate::placement::disruption) fn keeps_weight(
        self,
        context: DisruptionContext<'_>,
        destination: &NodeState,
    ) -> bool {
        self.as_due || !context.is_preferred(self.node, &destination.name)
    }
}
