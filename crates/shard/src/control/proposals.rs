//! Reclaims as proposals, for clusters that report on their nodes.
//!
//! The machine stays Configured and no worker is held while the operator empties the node. The engine repeats the
//! Reclaim in every cycle; once the node is reported DRAINED or FAILED that Reclaim goes to a worker and becomes the
//! provider's Drain.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_proto::v1alpha1::ReclaimAck;
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use super::Control;
use super::flight::Work;
use super::schedule::Timer;
use super::sessions::Position;
use crate::io::{Input, SessionId};

/// How long an operator may take to answer a proposal.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);
/// The shortest pause after a refusal, so that a `reclaim_after` of zero does not repeat a proposal in every cycle.
const LEAST_PAUSE: Duration = Duration::from_secs(1);
/// Open proposals of one cluster. Making or calling off all of them at once must fit in the session's outbox.
const MAX_OPEN: usize = 256;

#[derive(Debug)]
struct Proposal {
    work: Work,
    instruction: String,
    sent: UnixNanos,
    /// Where the operator's acceptance was in its stream.
    accepted: Option<Position>,
}

/// Open proposals and past refusals.
#[derive(Debug, Default)]
pub(super) struct Proposals {
    open: BTreeMap<ClusterId, BTreeMap<MachineId, Proposal>>,
    /// When the proposal for a machine was last refused or left unanswered, and whether its node was reported empty then.
    /// Kept while the machine stays Configured.
    refused: BTreeMap<MachineId, (UnixNanos, bool)>,
}

/// How a proposal ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum End {
    Drained,
    Refused,
    Unanswered,
    CalledOff,
    Preempted,
}

impl End {
    fn label(self) -> &'static str {
        match self {
            Self::Drained => "drained",
            Self::Refused => "refused",
            Self::Unanswered => "unanswered",
            Self::CalledOff => "called_off",
            Self::Preempted => "preempted",
        }
    }
}

/// What to do with a Reclaim of the engine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReclaimStep {
    /// The cluster does not report on its nodes: order a drain with a deadline.
    Instruct,
    Propose,
    /// Call the provider's Drain.
    Drain,
    Wait,
}

impl Proposals {
    fn get(&self, cluster: &ClusterId, id: &MachineId) -> Option<&Proposal> {
        self.open.get(cluster)?.get(id)
    }

    pub(super) fn is_open(&self, cluster: &ClusterId, id: &MachineId) -> bool {
        self.get(cluster, id).is_some()
    }

    pub(super) fn any_open(&self, cluster: &ClusterId) -> bool {
        self.open.contains_key(cluster)
    }

    /// Whether the action is the Reclaim of an open proposal.
    pub(super) fn continues(&self, action: &Action) -> bool {
        action.kind == ActionKind::Reclaim
            && action.cluster.as_ref().is_some_and(|cluster| self.is_open(cluster, &action.machine))
    }

    fn iter(&self) -> impl Iterator<Item = (&ClusterId, &MachineId, &Proposal)> {
        self.open
            .iter()
            .flat_map(|(cluster, open)| open.iter().map(move |(id, proposal)| (cluster, id, proposal)))
    }
}

impl Control {
    /// Takes in an operator's answer to a reclaim instruction. Unlike [`Input::ReclaimAcked`] it can refuse a proposal, by
    /// starting no node.
    pub fn handle_reclaim_ack(&mut self, now: UnixNanos, session: SessionId, ack: &ReclaimAck) {
        let instruction_id = ack.instruction_id.clone();
        let refused = self.proposal_of(session, &instruction_id).filter(|_| ack.nodes_started <= 0);
        let Some((cluster, id)) = refused else {
            return self.handle(now, Input::ReclaimAcked { session, instruction_id });
        };
        self.sessions.count_answer(session);
        if let Some(proposal) =
            self.proposals.get(&cluster, &id).filter(|proposal| proposal.accepted.is_none())
        {
            // No pod was disturbed, so another machine may take its place under the cap.
            self.rails.refund(&cluster, proposal.sent);
        }
        self.refused(now, &cluster, &id);
    }

    /// The operator began to empty the node of a proposal, if the instruction is one.
    pub(super) fn proposal_accepted(&mut self, session: SessionId, instruction: &str) {
        let Some((cluster, id)) = self.proposal_of(session, instruction) else { return };
        if let Some(proposal) = self.proposals.open.get_mut(&cluster).and_then(|open| open.get_mut(&id)) {
            proposal.accepted.get_or_insert(self.sessions.position_of(&cluster));
        }
    }

    fn proposal_of(&self, session: SessionId, instruction: &str) -> Option<(ClusterId, MachineId)> {
        let cluster = self.sessions.cluster_of(session)?;
        let (id, _) =
            self.proposals.open.get(cluster)?.iter().find(|(_, open)| open.instruction == instruction)?;
        Some((cluster.clone(), id.clone()))
    }

    /// The next step in reclaiming a Configured machine of `cluster`.
    pub(super) fn reclaim_step(&self, now: UnixNanos, cluster: &ClusterId, id: &MachineId) -> ReclaimStep {
        let Some(report) = self.reports.get(cluster) else { return ReclaimStep::Instruct };
        if self.sessions.of(cluster) != Some(report.position.session) {
            // Anything may have happened on the node since that session ended.
            return ReclaimStep::Wait;
        }
        let pauses = |(refused, _): &(UnixNanos, bool)| now.since(*refused) < self.pause_after_refusal();
        match (self.reports.node_use(cluster, id), self.proposals.get(cluster, id)) {
            (Some(NodeUse::Failed), _) => ReclaimStep::Drain,
            // A DRAINED from before the acceptance may belong to an earlier proposal that was called off.
            (Some(NodeUse::Drained), Some(open)) if open.accepted.is_some_and(|at| at <= report.position) => {
                ReclaimStep::Drain
            }
            (Some(NodeUse::Busy), _) | (_, Some(_)) => ReclaimStep::Wait,
            _ if self.proposals.refused.get(id).is_some_and(pauses) => ReclaimStep::Wait,
            _ => ReclaimStep::Propose,
        }
    }

    fn is_reported_empty(&self, cluster: &ClusterId, id: &MachineId) -> bool {
        self.reports.node_use(cluster, id) == Some(NodeUse::Empty)
    }

    fn pause_after_refusal(&self) -> Duration {
        self.config.policy.reclaim_after.max(LEAST_PAUSE)
    }

    /// Moves the Reclaims of machines that refused before to the end, so that they cannot use up the reclaim cap, and
    /// drops the proposals for which a cluster has no room.
    pub(super) fn order_proposals(&self, now: UnixNanos, actions: &mut Vec<&Action>) {
        if self.reports.iter().next().is_none() {
            return;
        }
        if !self.proposals.refused.is_empty() {
            actions.sort_by_cached_key(|action| {
                let cluster = action.cluster.as_ref().filter(|_| action.kind == ActionKind::Reclaim)?;
                let (at, was_empty) = self.proposals.refused.get(&action.machine)?;
                // A node that has become empty since goes before those with pods.
                (*was_empty || !self.is_reported_empty(cluster, &action.machine)).then_some(at)
            });
        }
        let mut open: BTreeMap<&ClusterId, usize> = BTreeMap::new();
        actions.retain(|action| {
            let Some(cluster) = action.cluster.as_ref().filter(|_| action.kind == ActionKind::Reclaim) else {
                return true;
            };
            if self.reclaim_step(now, cluster, &action.machine) != ReclaimStep::Propose {
                return true;
            }
            let open = open
                .entry(cluster)
                .or_insert_with(|| self.proposals.open.get(cluster).map_or(0, BTreeMap::len));
            *open += 1;
            *open <= MAX_OPEN
        });
    }

    /// Asks the operator to empty a node.
    pub(super) fn propose(&mut self, now: UnixNanos, session: SessionId, cluster: ClusterId, work: Work) {
        let instruction = self.send_instruction(session, &work.action, true);
        self.timers.set(now.after(ANSWER_WITHIN), Timer::Wake);
        self.placement_metrics.reclaim_proposals_open.inc();
        let id = work.action.machine.clone();
        let proposal = Proposal { work, instruction, sent: now, accepted: None };
        self.proposals.open.entry(cluster).or_default().insert(id, proposal);
    }

    /// Ends the proposals that were refused, got no answer, or are no longer among the engine's `actions`.
    pub(super) fn review_proposals(&mut self, now: UnixNanos, actions: &[Action]) {
        if self.proposals.open.is_empty() {
            return;
        }
        // The proposal of a preemption victim stays until the Preempt begins: the node is to stay cordoned.
        let leaving = actions.iter().filter(|action| {
            matches!(action.kind, ActionKind::Reclaim | ActionKind::Preempt)
                && action
                    .cluster
                    .as_ref()
                    .is_some_and(|cluster| self.proposals.is_open(cluster, &action.machine))
        });
        let leaving: BTreeSet<&MachineId> = leaving.map(|action| &action.machine).collect();
        let ended = self.proposals.iter().filter_map(|(cluster, id, proposal)| {
            let end = if self.reports.node_use(cluster, id) == Some(NodeUse::Busy) {
                End::Refused
            } else if !leaving.contains(id) || self.reports.get(cluster).is_none() {
                End::CalledOff
            } else if proposal.accepted.is_none() && now.since(proposal.sent) >= ANSWER_WITHIN {
                End::Unanswered
            } else {
                return None;
            };
            Some((cluster.clone(), id.clone(), end))
        });
        for (cluster, id, end) in ended.collect::<Vec<_>>() {
            match end {
                End::Refused => self.refused(now, &cluster, &id),
                End::Unanswered => {
                    self.pause_proposals(now, &cluster, &id);
                    self.call_off(&cluster, &id, end, "the operator did not answer within a minute");
                }
                _ if self.reports.get(&cluster).is_none() => {
                    self.call_off(&cluster, &id, end, "the cluster stopped reporting on its nodes");
                }
                _ => self.call_off(&cluster, &id, end, "the machine is needed again"),
            }
        }
    }

    /// Calls off every proposal.
    pub(super) fn call_off_proposals(&mut self, detail: &str) {
        let open: Vec<_> =
            self.proposals.iter().map(|(cluster, id, _)| (cluster.clone(), id.clone())).collect();
        for (cluster, id) in open {
            self.call_off(&cluster, &id, End::CalledOff, detail);
        }
    }

    /// Ends the proposals of a session that ended. Nobody is left to tell.
    pub(super) fn end_proposals_of(&mut self, cluster: &ClusterId, detail: &str) {
        let open = self.proposals.open.get(cluster).into_iter().flat_map(BTreeMap::keys);
        for id in open.cloned().collect::<Vec<_>>() {
            self.end_proposal(cluster, &id, End::CalledOff, detail);
        }
    }

    /// A machine is not Configured for the cluster any more; its state update tells the operator.
    pub(super) fn machine_left(&mut self, cluster: &ClusterId, id: &MachineId) {
        self.proposals.refused.remove(id);
        self.end_proposal(cluster, id, End::CalledOff, "the machine left the cluster");
    }

    fn refused(&mut self, now: UnixNanos, cluster: &ClusterId, id: &MachineId) {
        self.pause_proposals(now, cluster, id);
        let reason = match self.reports.reason(cluster, id) {
            "" => "the operator keeps the node".to_owned(),
            reason => reason.to_owned(),
        };
        self.call_off(cluster, id, End::Refused, &reason);
    }

    fn pause_proposals(&mut self, now: UnixNanos, cluster: &ClusterId, id: &MachineId) {
        let was_empty = self.is_reported_empty(cluster, id);
        self.proposals.refused.insert(id.clone(), (now, was_empty));
        self.timers.set(now.after(self.pause_after_refusal()), Timer::Wake);
    }

    fn call_off(&mut self, cluster: &ClusterId, id: &MachineId, end: End, detail: &str) {
        self.end_proposal(cluster, id, end, detail);
        self.send_drain_is_off(id);
    }

    /// Ends the machine's proposal without a frame. Returns whether there was one.
    pub(super) fn end_proposal(
        &mut self,
        cluster: &ClusterId,
        id: &MachineId,
        end: End,
        detail: &str,
    ) -> bool {
        let Some(open) = self.proposals.open.get_mut(cluster) else { return false };
        let Some(proposal) = open.remove(id) else { return false };
        if open.is_empty() {
            self.proposals.open.remove(cluster);
        }
        self.placement_metrics.reclaim_proposals_open.dec();
        self.placement_metrics.reclaim_proposals.get_or_create(&[("result", end.label())]).inc();
        // A drained machine is audited with the provider's answer.
        if end != End::Drained {
            self.conclude(&proposal.work, end.label(), detail, "");
        }
        // There is room for another one.
        self.dirty = true;
        true
    }
}
