//! Opens and ends reclaim proposals, which are used for clusters that report on their nodes.
//!
//! The machine stays Configured and no worker is held while the operator empties the node. The engine repeats
//! the Reclaim in every cycle. Once the node is reported DRAINED or FAILED, that Reclaim goes to a worker and
//! becomes the provider's Drain.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::placement::NodeUse;
use bigfleet_types::{ClusterId, MachineId, UnixNanos};

use crate::control::effects::messages::{OperatorSender, Terms};
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::state::effects::timers::Timer;
use crate::control::state::inventory::operation::Work;
use crate::control::state::placement::proposals::{Proposal, ProposalEnd};
use crate::control::state::{Context, Effects, Inventory, Placement, Sessions};
use crate::io::SessionId;

/// How long an operator may take to answer a proposal.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

handler! {
    /// Manages the life cycle of reclaim proposals.
    struct ProposalHandler {
        reads { ctx: Context, inventory: Inventory, sessions: Sessions }
        writes { effects: Effects, placement: Placement }
    }
}

impl ProposalHandler<'_> {
    /// Asks the operator to empty a node.
    pub(crate) fn propose(&mut self, now: UnixNanos, session: SessionId, cluster: ClusterId, work: Work) {
        let instruction = OperatorSender!(self).send_instruction(session, &work.action, Terms::Proposal);
        self.effects.timers.set(now.after(ANSWER_TIMEOUT), Timer::Wake);
        self.ctx.metrics.reclaim_proposals_open.inc();
        let id = work.action.machine.clone();
        let had_pods = self.placement.reports.node_use(&cluster, &id) == Some(NodeUse::Movable);
        let proposal = Proposal { work, instruction, sent: now, had_pods, accepted: None };
        self.placement.proposals.open.entry(cluster).or_default().insert(id, proposal);
    }

    /// Ends the proposals that were refused, got no answer, or are no longer among the engine's `actions`.
    pub(crate) fn review_proposals(&mut self, now: UnixNanos, actions: &[Action]) {
        if self.placement.proposals.open.is_empty() {
            return;
        }
        // The proposal of a preemption victim stays until the Preempt begins: the node is to stay cordoned.
        let leaving = actions.iter().filter(|action| {
            matches!(action.kind, ActionKind::Reclaim | ActionKind::Preempt)
                && action
                    .cluster
                    .as_ref()
                    .is_some_and(|cluster| self.placement.proposals.is_open(cluster, &action.machine))
        });
        let leaving: BTreeSet<&MachineId> = leaving.map(|action| &action.machine).collect();
        let ended = self.placement.proposals.iter().filter_map(|(cluster, id, proposal)| {
            let end = if self.placement.reports.node_use(cluster, id) == Some(NodeUse::Busy) {
                ProposalEnd::Refused
            } else if !leaving.contains(id) || self.placement.reports.get(cluster).is_none() {
                ProposalEnd::Cancelled
            } else if proposal.accepted.is_none() && now.since(proposal.sent) >= ANSWER_TIMEOUT {
                ProposalEnd::Unanswered
            } else {
                return None;
            };
            Some((cluster.clone(), id.clone(), end))
        });
        for (cluster, id, end) in ended.collect::<Vec<_>>() {
            match end {
                ProposalEnd::Refused => self.on_refused(now, &cluster, &id),
                ProposalEnd::Unanswered => {
                    self.pause_proposals(now, &cluster, &id);
                    self.cancel(&cluster, &id, end, "the operator did not answer within a minute");
                }
                _ if self.placement.reports.get(&cluster).is_none() => {
                    self.cancel(&cluster, &id, end, "the cluster stopped reporting on its nodes");
                }
                _ => self.cancel(&cluster, &id, end, "the machine is needed again"),
            }
        }
        debug_assert!(
            self.placement.proposals.iter().all(|(_, id, _)| leaving.contains(id)),
            "a proposal stays open only while the engine wants its machine to leave"
        );
    }

    /// Cancels the open proposals of some machines.
    pub(crate) fn cancel_where(&mut self, is_affected: impl Fn(&MachineId) -> bool, detail: &str) {
        let open: Vec<_> =
            self.placement.proposals.iter().map(|(cluster, id, _)| (cluster.clone(), id.clone())).collect();
        for (cluster, id) in open.into_iter().filter(|(_, id)| is_affected(id)) {
            self.cancel(&cluster, &id, ProposalEnd::Cancelled, detail);
        }
    }

    /// Ends the proposals of a closed session, without sending a message.
    pub(crate) fn end_proposals_of(&mut self, cluster: &ClusterId, detail: &str) {
        let open = self.placement.proposals.open.get(cluster).into_iter().flat_map(BTreeMap::keys);
        for id in open.cloned().collect::<Vec<_>>() {
            self.end_proposal(cluster, &id, ProposalEnd::Cancelled, detail);
        }
    }

    /// Ends the proposal of a machine that is no longer Configured for the cluster. Its state update informs
    /// the operator.
    pub(crate) fn machine_left(&mut self, cluster: &ClusterId, id: &MachineId) {
        self.placement.proposals.refused.remove(id);
        self.end_proposal(cluster, id, ProposalEnd::Cancelled, "the machine left the cluster");
    }

    pub(crate) fn on_refused(&mut self, now: UnixNanos, cluster: &ClusterId, id: &MachineId) {
        self.pause_proposals(now, cluster, id);
        let reason = match self.placement.reports.reason(cluster, id) {
            None => "the operator keeps the node".to_owned(),
            Some(reason) => reason.to_string(),
        };
        self.cancel(cluster, id, ProposalEnd::Refused, &reason);
    }

    fn pause_proposals(&mut self, now: UnixNanos, cluster: &ClusterId, id: &MachineId) {
        let was_empty = self.placement.is_reported_empty(cluster, id);
        self.placement.proposals.refused.insert(id.clone(), (now, was_empty));
        self.effects.timers.set(now.after(self.ctx.pause_after_refusal()), Timer::Wake);
    }

    fn cancel(&mut self, cluster: &ClusterId, id: &MachineId, end: ProposalEnd, detail: &str) {
        self.end_proposal(cluster, id, end, detail);
        OperatorSender!(self).send_drain_cancelled(id);
    }

    /// Ends the machine's proposal without sending a message. Returns whether there was one.
    pub(crate) fn end_proposal(
        &mut self,
        cluster: &ClusterId,
        id: &MachineId,
        end: ProposalEnd,
        detail: &str,
    ) -> bool {
        let Some(open) = self.placement.proposals.open.get_mut(cluster) else { return false };
        let Some(proposal) = open.remove(id) else { return false };
        if open.is_empty() {
            self.placement.proposals.open.remove(cluster);
        }
        self.ctx.metrics.reclaim_proposals_open.dec();
        self.ctx.metrics.reclaim_proposals.get_or_create(&[("result", end.label())]).inc();
        // A drained machine is audited with the provider's answer.
        if end != ProposalEnd::Drained {
            ActionRecorder!(self).record_outcome(&proposal.work, end.label(), detail, "");
        }
        // The cluster has room for another proposal.
        self.effects.needs_cycle = true;
        true
    }
}
