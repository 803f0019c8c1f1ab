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
    /// What a protection or an earlier method has found against its removal.
    pub(super) blocked: Option<Blocked>,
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
