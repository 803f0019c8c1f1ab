//! Handles the coordinator's answers to reports. No decision waits for them.

use std::time::Duration;

use bigfleet_proto::v1alpha1::ReportAck;
use bigfleet_types::UnixNanos;
use tracing::{error, warn};

use crate::control::handler::handler;
use crate::control::inputs::instructions::InstructionHandler;
use crate::control::inputs::ownership::OwnershipHandler;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Provider, Reconcile,
    Restrictions, Sessions, Tombstones,
};

const MAX_ACKS: usize = 10_000;

const MINUTE: Duration = Duration::from_secs(60);

handler! {
    /// Applies the coordinator's answers.
    struct CoordinatorHandler {
        reads { ctx: Context, restrictions: Restrictions, sessions: Sessions }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            provider: Provider,
            reconcile: Reconcile,
        }
    }
}

impl CoordinatorHandler<'_> {
    /// Implements `Control::coordinator_answer`.
    pub(crate) fn coordinator_answer(&mut self, now: UnixNanos, cycle: i64, answer: ReportAck) {
        let (term, reporting) = (self.ownership.state.coordinator_term, &mut self.ownership.reporting);
        let Some(sent) = reporting.unanswered.take_if(|_| reporting.cycle == cycle) else { return };
        if !answer.acknowledged {
            if self.effects.log_limiter.allows("report refused", now, MINUTE) {
                error!(
                    "the coordinator refuses this shard's reports: a newer process runs with this --id; \
                     stop one of the two"
                );
            }
            return;
        }
        if answer.coordinator_term < term.max(1) {
            self.ownership.metrics.stale_coordinator_answers.inc();
            if self.effects.log_limiter.allows("stale answer", now, MINUTE) {
                warn!(
                    leader_epoch = answer.coordinator_term,
                    highest_seen = term,
                    "ignoring an answer from an outdated coordinator leader. If this lasts, the coordinator \
                     was set up again without its data: restore it from a backup"
                );
            }
            return;
        }
        sent.acks.iter().for_each(|id| drop(reporting.acks.remove(id)));
        reporting.known_clusters = if answer.want_full { Vec::new() } else { sent.clusters };
        reporting.wants_assignment = answer.want_assignment;

        let mut acks = Vec::new();
        let before = self.ownership.state.clone();
        let state = &mut self.ownership.state;
        state.coordinator_term = answer.coordinator_term;
        if let Some(set) = &answer.assignment {
            state.assign(state.assignment.replaced_by(set));
        }
        for instruction in &answer.instructions {
            let id = &instruction.instruction_id;
            if !id.is_empty() && !self.ownership.reporting.acks.contains_key(id) {
                acks.push(InstructionHandler!(self).execute_instruction(instruction));
            }
        }
        OwnershipHandler!(self).on_state_edited(now, &before);
        let (version, reporting) = (self.ownership.version, &mut self.ownership.reporting);
        reporting.has_new_acks |= !acks.is_empty();
        // The coordinator repeats an instruction whose acknowledgement is dropped, and instructions are
        // idempotent.
        let acks = acks.into_iter().take(MAX_ACKS.saturating_sub(reporting.acks.len()));
        reporting.acks.extend(acks.map(|ack| (ack.instruction_id.clone(), (version, ack))));
    }
}
