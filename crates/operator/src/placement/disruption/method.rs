//! The interface between the controller and the reasons to remove a node.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::UnixNanos;

use super::context::DisruptionContext;
use super::offers::Offers;
use super::relocation::Blocked;
use super::replacement::Replacement;
use crate::placement::model::cluster::NodeState;
use crate::placement::model::machines::Machine;
use crate::placement::model::reason::Reason;
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::simulation::Simulation;

/// What the shard may do with a machine that has joined.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Disposition {
    /// It stays, for this reason.
    Keep(String),
    /// Its node has no pod to evict.
    Empty,
    /// Its node's pods may be evicted, and fit on nodes that stay.
    Movable,
    /// Its node is cordoned and has been emptied.
    Drained,
    /// Its node is dead, for this reason.
    Failed(String),
}

/// A machine whose state or node has changed.
#[derive(Debug, Clone, Copy)]
pub(super) struct MachineCandidate<'a> {
    pub(super) machine: &'a Machine,
    pub(super) node: Option<&'a NodeState>,
    /// Whether a pending or moving pod is expected on the node.
    pub(super) expects_pods: bool,
}

/// A healthy node with pods, in a scan.
#[derive(Debug)]
pub(super) struct NodeCandidate<'a> {
    pub(super) node: &'a NodeState,
    /// Why it must be replaced, if it must.
    pub(super) due: Option<Reason>,
    /// What a protection or an earlier method has found against its removal.
    pub(super) blocked: Option<Blocked>,
}

impl NodeCandidate<'_> {
    /// Whether only the lack of room keeps it, and it is not replaced anyway.
    pub(super) fn may_be_cheaper(&self) -> bool {
        self.due.is_none() && matches!(self.blocked, Some(Blocked::NoRoom(_)))
    }
}

/// The state that methods share during a scan.
#[derive(Debug)]
pub(super) struct Planner<'a, 'p> {
    pub(super) context: DisruptionContext<'a>,
    pub(super) builder: RequirementBuilder<'a>,
    pub(super) simulation: &'p mut Simulation<'a>,
    pub(super) offers: &'p mut Offers,
    pub(super) replacement: &'p mut Replacement,
    /// The candidates that were in [`Offers::finishing`] before this scan.
    pub(super) were_finishing: BTreeSet<Arc<str>>,
    /// When all nodes are scanned again, unless the cluster changes first. A method may bring it forward.
    pub(super) next_pass: &'p mut UnixNanos,
}

impl<'a> Planner<'a, '_> {
    /// The candidates whose pods have not changed for a while. A machine that is bought for pods which still change may
    /// be the wrong one when it has joined.
    pub(super) fn stable(&mut self, candidates: &[&mut NodeCandidate<'a>]) -> Vec<&'a NodeState> {
        let context = self.context;
        let stable_at = |node: &NodeState| node.pods_changed.after(context.config.replace_after);
        let nodes = candidates.iter().map(|candidate| candidate.node);
        let (stable, changing): (Vec<_>, Vec<_>) = nodes
            .filter(|node| !self.offers.is_reserved(&node.name))
            .partition(|node| stable_at(node) <= context.now);
        *self.next_pass = changing.into_iter().map(stable_at).fold(*self.next_pass, Ord::min);
        stable
    }
}

/// One reason to remove a node. A method implements either `release`, or `selects` and `plan`.
pub(super) trait Method: Sync {
    /// Decides about a machine that needs no eviction, or returns `None` to leave it to the next method. It is
    /// called after every change, so it must not search other nodes in the usual case.
    fn release(&self, _: DisruptionContext<'_>, _: MachineCandidate<'_>) -> Option<Disposition> {
        None
    }

    /// Whether `plan` should get this node.
    fn selects(&self, _: &NodeCandidate<'_>) -> bool {
        false
    }

    /// Offers nodes, or prepares their removal. A node that is not offered goes on to the next method.
    fn plan<'a>(&self, _: &mut Planner<'a, '_>, _: Vec<&mut NodeCandidate<'a>>) {}
}
