//! Handles the coordinator's answers to reports. No decision waits for them.

use std::time::Duration;

use bigfleet_proto::v1alpha1::{ClusterOwner, ReportAck};
use bigfleet_types::{ClusterId, ShardId, UnixNanos};
use tracing::{error, info, warn};

use crate::control::handler::handler;
use crate::control::inputs::clusters::ClusterHandler;
use crate::control::inputs::instructions::InstructionHandler;
use crate::control::inputs::ownership::OwnershipHandler;
use crate::control::state::{
    BufferedEngine, Context, Demand, Dispatch, Effects, Inventory, Operators, Ownership, Placement,
    Providers, Reconcile, Restrictions, SentCaches, Sessions, Tombstones,
};
use crate::ownership::{Owner, State};

const MAX_ACKS: usize = 10_000;

const MINUTE: Duration = Duration::from_secs(60);

handler! {
    /// Applies the coordinator's answers.
    struct CoordinatorHandler {
        reads { ctx: Context }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            reconcile: Reconcile,
            restrictions: Restrictions,
            sessions: Sessions,
            dispatch: Dispatch,
            demand: Demand,
            sent: SentCaches,
        }
    }
}

impl CoordinatorHandler<'_> {
    /// Applies an answer, and returns the new value of `Context::superseded`.
    pub(crate) fn coordinator_answer(
        &mut self,
        now: UnixNanos,
        cycle: i64,
        answer: ReportAck,
    ) -> Option<i64> {
        let (term, reporting) = (self.ownership.state.coordinator_term, &mut self.ownership.reporting);
        let Some(sent) = reporting.unanswered.take_if(|_| reporting.cycle == cycle) else {
            return self.ctx.superseded;
        };
        if !answer.acknowledged {
            // The leader keeps nothing of a refused report.
            reporting.known_clusters.clear();
            self.ownership.recovery = None;
            if self.effects.log_limiter.allows("report refused", now, MINUTE) {
                error!(
                    "the coordinator refuses this shard's reports: another process runs with this --id, or did \
                     until a moment ago; if this lasts, stop one of the two"
                );
            }
            // The Go coordinator would never accept this process again, so stopping would be permanent.
            let is_binding = answer.want_full && answer.coordinator_term >= term;
            let state = &mut self.ownership.state;
            let is_first = !state.extension.was_refused && !state.extension.recovering;
            if is_binding && (is_first || answer.coordinator_term > term) {
                let before = state.clone();
                state.extension.was_refused |= is_first;
                // The leader that this one has deposed may still answer, and must not end the refusal.
                state.coordinator_term = answer.coordinator_term;
                OwnershipHandler!(self).on_state_edited(now, &before);
            }
            return is_binding.then_some(answer.raise_epoch_above).or(self.ctx.superseded);
        }
        if answer.coordinator_term < term.max(1) {
            self.ctx.metrics.stale_coordinator_answers.inc();
            if self.effects.log_limiter.allows("stale answer", now, MINUTE) {
                warn!(
                    leader_epoch = answer.coordinator_term,
                    highest_seen = term,
                    "ignoring an answer from an outdated coordinator leader. If this lasts, the coordinator \
                     was set up again without its data: restore it from a backup"
                );
            }
            return self.ctx.superseded;
        }
        sent.acks.iter().for_each(|id| drop(reporting.acks.remove(id)));
        // A new leader may have had an older list while a deposed one still acknowledged reports.
        let is_new_leader = term > 0 && answer.coordinator_term > term;
        reporting.known_clusters = if answer.want_full || is_new_leader { Vec::new() } else { sent.clusters };
        reporting.wants_assignment = answer.want_assignment;

        let mut acks = Vec::new();
        let before = self.ownership.state.clone();
        let state = &mut self.ownership.state;
        state.coordinator_term = answer.coordinator_term;
        let has_operator =
            self.sessions.clusters().any(|(cluster, _)| !self.ownership.evidence.doubts(cluster));
        state.extension.provisional_until.take_if(|until| has_operator || now.0 >= *until);
        // Only the answer to a report with this leader's epoch has instructions about loans.
        state.extension.was_refused &=
            sent.coordinator_term != answer.coordinator_term || answer.has_unconfirmed_loans;
        record_moves(state, &answer.cluster_owners);
        match &answer.assignment {
            Some(_) if state.extension.recovering => {
                self.ownership.recovery = Some(answer.clone());
                self.reconcile.list_now(now);
            }
            Some(set) => state.assign(state.assignment.replaced_by(set)),
            // The Go coordinator sets none of these, and never sends a set.
            None => {
                state.extension.recovering &=
                    answer.want_full || answer.want_assignment || !answer.coordinator_group.is_empty();
            }
        }
        for instruction in &answer.instructions {
            let id = &instruction.instruction_id;
            if !id.is_empty() && !self.ownership.reporting.acks.contains_key(id) {
                acks.push(InstructionHandler!(self).execute_instruction(now, instruction));
            }
        }
        // Their operators must not be told that the machines which now leave the inventory are gone.
        let given_up =
            self.ownership.state.moved_since(&before, false).map(|id| ClusterId::trusted(id.as_str()));
        for cluster in given_up.collect::<Vec<_>>() {
            ClusterHandler!(self).expel(now, &cluster);
        }
        OwnershipHandler!(self).on_state_edited(now, &before);
        let (version, reporting) = (self.ownership.version, &mut self.ownership.reporting);
        reporting.has_new_acks |= !acks.is_empty();
        // The coordinator repeats an instruction whose acknowledgement is dropped, and instructions are
        // idempotent.
        let acks = acks.into_iter().take(MAX_ACKS.saturating_sub(reporting.acks.len()));
        reporting.acks.extend(acks.map(|ack| (ack.instruction_id.clone(), (version, ack))));
        None
    }
}

/// Keeps the greater record of each cluster. The leader orders them the same way.
fn record_moves(state: &mut State, owners: &[ClusterOwner]) {
    for ClusterOwner { cluster_id: cluster, shard_id: shard, generation, shard_address } in owners {
        let known = state.extension.moves.get(cluster).map(|known| (known.generation, &known.shard));
        let is_valid = *generation > 0 && ClusterId::parse(cluster).is_ok() && ShardId::parse(shard).is_ok();
        if !is_valid || known > Some((*generation, shard)) {
            continue;
        }
        // An equal record may bring a new address.
        if known < Some((*generation, shard)) {
            info!(cluster, to = shard, generation, "a cluster is moving");
        }
        let owner = Owner { generation: *generation, shard: shard.clone(), address: shard_address.clone() };
        state.extension.moves.insert(cluster.clone(), owner);
        if state.was_moved_here(cluster) == Some(false) {
            state.clusters.remove(cluster);
        }
    }
}
