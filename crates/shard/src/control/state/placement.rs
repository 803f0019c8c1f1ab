//! State for clusters that report on their nodes.

pub(crate) mod labels;
pub(crate) mod proposals;
pub(crate) mod reports;

use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use self::labels::LabelIndex;
use self::proposals::{Proposals, ReclaimStep};
use self::reports::Reports;
use crate::control::state::context::Context;
use crate::control::state::sessions::Sessions;
use crate::io::SessionId;

/// Node reports, reclaim proposals and the label values that operators ask for.
#[derive(Debug, Default)]
pub(crate) struct Placement {
    pub(crate) reports: Reports,
    pub(crate) proposals: Proposals,
    pub(crate) labels: LabelIndex,
    /// When a machine was last acquired for new demand of any cluster. Until then, when the first node was drained.
    pub(crate) last_growth: Option<UnixNanos>,
}

impl Placement {
    /// The next step in reclaiming a Configured machine of `cluster`.
    pub(crate) fn reclaim_step(
        &self,
        ctx: &Context,
        sessions: &Sessions,
        now: UnixNanos,
        cluster: &ClusterId,
        id: &MachineId,
    ) -> ReclaimStep {
        let Some(report) = self.reports.get(cluster) else { return ReclaimStep::Instruct };
        if sessions.of(cluster) != Some(report.position.session) {
            // Anything may have happened on the node since that session ended.
            return ReclaimStep::Wait;
        }
        let pauses = |(refused, _): &(UnixNanos, bool)| now.since(*refused) < ctx.pause_after_refusal();
        match (self.reports.node_use(cluster, id), self.proposals.get(cluster, id)) {
            (Some(NodeUse::Failed), _) => ReclaimStep::Drain,
            // A DRAINED from before the acceptance may belong to an earlier, cancelled proposal.
            (Some(NodeUse::Drained), Some(open)) if open.accepted.is_some_and(|at| at <= report.position) => {
                ReclaimStep::Drain
            }
            (Some(NodeUse::Busy), _) | (_, Some(_)) => ReclaimStep::Wait,
            _ if self.proposals.refused.get(id).is_some_and(pauses) => ReclaimStep::Wait,
            _ => ReclaimStep::Propose,
        }
    }

    pub(crate) fn is_reported_empty(&self, cluster: &ClusterId, id: &MachineId) -> bool {
        self.reports.node_use(cluster, id) == Some(NodeUse::Empty)
    }

    pub(crate) fn proposal_of(
        &self,
        sessions: &Sessions,
        session: SessionId,
        instruction: &str,
    ) -> Option<(ClusterId, MachineId)> {
        let cluster = sessions.cluster_of(session)?;
        let (id, _) =
            self.proposals.open.get(cluster)?.iter().find(|(_, open)| open.instruction == instruction)?;
        Some((cluster.clone(), id.clone()))
    }

    /// Records the operator's acceptance, if the instruction is an open proposal.
    pub(crate) fn accept_proposal(&mut self, sessions: &Sessions, session: SessionId, instruction: &str) {
        let Some((cluster, id)) = self.proposal_of(sessions, session, instruction) else { return };
        if let Some(proposal) = self.proposals.open.get_mut(&cluster).and_then(|open| open.get_mut(&id)) {
            proposal.accepted.get_or_insert(sessions.position_of(&cluster));
        }
    }
}
