//! Open reclaim proposals and past refusals.

use std::collections::BTreeMap;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use crate::control::state::inventory::operation::Work;
use crate::io::Position;

#[derive(Debug)]
pub(crate) struct Proposal {
    pub(crate) work: Work,
    pub(crate) instruction: String,
    pub(crate) sent: UnixNanos,
    /// Whether the node had pods to evict.
    pub(crate) had_pods: bool,
    /// The position of the operator's acceptance in its stream.
    pub(crate) accepted: Option<Position>,
}

/// Open proposals and past refusals.
#[derive(Debug, Default)]
pub(crate) struct Proposals {
    pub(crate) open: BTreeMap<ClusterId, BTreeMap<MachineId, Proposal>>,
    /// When the proposal for a machine was last refused or left unanswered, and whether its node was reported
    /// empty then. Kept while the machine stays Configured.
    pub(crate) refused: BTreeMap<MachineId, (UnixNanos, bool)>,
}

/// How a proposal ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProposalEnd {
    Drained,
    Refused,
    Unanswered,
    Cancelled,
    Preempted,
}

impl ProposalEnd {
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Drained => "drained",
            Self::Refused => "refused",
            Self::Unanswered => "unanswered",
            Self::Cancelled => "called_off",
            Self::Preempted => "preempted",
        }
    }
}

/// What to do with a Reclaim of the engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReclaimStep {
    /// The cluster does not report on its nodes: order a drain with a deadline.
    Instruct,
    Propose,
    /// Call the provider's Drain.
    Drain,
    Wait,
}

impl Proposals {
    pub(crate) fn get(&self, cluster: &ClusterId, id: &MachineId) -> Option<&Proposal> {
        self.open.get(cluster)?.get(id)
    }

    pub(crate) fn is_open(&self, cluster: &ClusterId, id: &MachineId) -> bool {
        self.get(cluster, id).is_some()
    }

    pub(crate) fn any_open(&self, cluster: &ClusterId) -> bool {
        self.open.contains_key(cluster)
    }

    /// Whether the action is the Reclaim of an open proposal.
    pub(crate) fn continues(&self, action: &Action) -> bool {
        action.kind == ActionKind::Reclaim
            && action.cluster.as_ref().is_some_and(|cluster| self.is_open(cluster, &action.machine))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&ClusterId, &MachineId, &Proposal)> {
        self.open
            .iter()
            .flat_map(|(cluster, open)| open.iter().map(move |(id, proposal)| (cluster, id, proposal)))
    }
}
