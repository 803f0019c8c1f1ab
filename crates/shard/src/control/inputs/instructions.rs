//! Executes the coordinator's instructions on the ownership state.

use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::instruct_ack::Outcome;
use bigfleet_proto::v1alpha1::{
    self as wire, CoordinatorInstruction, InstructAck, MachineSelector, TransferOwnership, TransferPhase,
};
use bigfleet_proto::validate::selector::Selector;
use bigfleet_types::{MachineId, ShardId, UnixNanos};
use tracing::info;

use crate::control::handler::handler;
use crate::control::inputs::lending::{Lender, Source};
use crate::control::state::{
    BufferedEngine, Context, Inventory, Operators, Ownership, Placement, Providers, Restrictions,
};

const MAX_REASON_BYTES: usize = 256;

/// Why an instruction was not carried out.
type Rejection = (Outcome, String);

handler! {
    /// Validates and executes coordinator instructions.
    struct InstructionHandler {
        reads { ctx: Context, inventory: Inventory, engine: BufferedEngine, placement: Placement, operators: Operators, providers: Providers, restrictions: Restrictions }
        writes { ownership: Ownership }
    }
}

impl InstructionHandler<'_> {
    pub(crate) fn execute_instruction(
        &mut self,
        now: UnixNanos,
        instruction: &CoordinatorInstruction,
    ) -> InstructAck {
        let term = self.ownership.state.coordinator_term;
        let result = match &instruction.payload {
            _ if instruction.coordinator_term < term => {
                Err((Outcome::RejectedStale, format!("leader epoch {term} has been seen")))
            }
            Some(payload) => self.execute_payload(now, payload),
            None => Err(invalid("this shard does not know the kind of instruction")),
        };
        let transfer = match &instruction.payload {
            Some(Payload::ReassignSpeculative(order)) => order.transfer_id.as_str(),
            Some(Payload::CrossShardDrain(order)) => &order.transfer_id,
            Some(Payload::TransferOwnership(order)) => &order.transfer_id,
            _ => "",
        };
        let transfers = &self.ownership.state.transfers;
        let lent = transfers.lendings().get(transfer).into_iter().flat_map(|lending| lending.machines.keys());
        let (outcome, mut reason) = result.err().unwrap_or((Outcome::Accepted, String::new()));
        reason.truncate(reason.floor_char_boundary(MAX_REASON_BYTES));
        InstructAck {
            instruction_id: instruction.instruction_id.clone(),
            outcome: outcome.into(),
            reason,
            machine_ids: lent.chain(transfers.held(transfer).into_iter().flatten()).cloned().collect(),
            transfer_id: transfer.to_owned(),
        }
    }

    fn execute_payload(&mut self, now: UnixNanos, payload: &Payload) -> Result<(), Rejection> {
        match payload {
            Payload::AssignDomain(wire::AssignDomain { topology_key: key, topology_value: value })
            | Payload::UnassignDomain(wire::UnassignDomain { topology_key: key, topology_value: value }) => {
                if key.is_empty() || value.is_empty() {
                    return Err(invalid("topology_key and topology_value must not be empty"));
                }
                let mut next = self.ownership.state.assignment.clone();
                if matches!(payload, Payload::AssignDomain(_)) {
                    next.assign(key, value);
                } else {
                    next.unassign(key, value);
                }
                self.ownership.state.assign(next);
                Ok(())
            }
            Payload::ReassignSpeculative(order) => self.offer(
                now,
                &order.transfer_id,
                &order.to_shard_id,
                Source::Slots,
                order.selector.as_ref(),
            ),
            Payload::CrossShardDrain(order) => {
                let source = Source::Victims(order.preemptor_priority);
                self.offer(now, &order.transfer_id, &order.to_shard_id, source, order.selector.as_ref())
            }
            Payload::TransferOwnership(order) => self.advance_transfer(now, order),
        }
    }

    fn advance_transfer(&mut self, now: UnixNanos, order: &TransferOwnership) -> Result<(), Rejection> {
        let TransferOwnership {
            transfer_id: transfer,
            from_shard_id: from,
            to_shard_id: to,
            machine_ids,
            ..
        } = order;
        let id = self.ownership.settings.id.as_str();
        let is_donor = from == id;
        if is_donor == (to == id) {
            return Err(invalid(format!("exactly one of from_shard_id and to_shard_id must be {id}")));
        }
        check_transfer(transfer, if is_donor { to } else { from })?;
        let transfers = &mut self.ownership.state.transfers;
        match (order.phase(), is_donor) {
            (TransferPhase::Offer, true) => {
                return self.offer(now, transfer, to, Source::Idle, order.selector.as_ref());
            }
            (TransferPhase::Close, true) => transfers.take_back_all_but(transfer, machine_ids),
            (TransferPhase::Abort, true) => transfers.take_back_all_but(transfer, &[]),
            (TransferPhase::Adopt, false) => {
                if let Some(error) = machine_ids.iter().find_map(|id| MachineId::parse(id).err()) {
                    return Err(invalid(format!("machine_ids: {error}")));
                }
                info!(transfer, from, machines = machine_ids.len(), "borrowing machines from another shard");
                transfers.borrow(transfer, from, machine_ids);
            }
            (TransferPhase::Close, false) => transfers.forget_borrowing(transfer),
            (TransferPhase::Abort, false) => transfers.give_back_all(transfer, from),
            _ => return Err(invalid("phase: is missing, or is not one for this side of the transfer")),
        }
        Ok(())
    }

    fn offer(
        &mut self,
        now: UnixNanos,
        transfer: &str,
        to: &str,
        source: Source,
        selector: Option<&MachineSelector>,
    ) -> Result<(), Rejection> {
        check_transfer(transfer, to)?;
        if self.ownership.state.transfers.lendings().contains_key(transfer) {
            return Ok(());
        }
        let selector = selector.ok_or_else(|| invalid("selector: is missing"))?;
        let selector = Selector::try_from(selector).map_err(|error| invalid(format!("selector: {error}")))?;
        if self.providers.is_halted(self.ctx) {
            return Err((Outcome::Failed, "actuation paused".to_owned()));
        }
        if self.ctx.cycle == 0 {
            return Err((Outcome::Failed, "the shard has not listed its machines yet".to_owned()));
        }
        if Lender!(self).lend(now, transfer, to, source, &selector) {
            return Ok(());
        }
        Err(invalid(match source {
            Source::Idle => "no matching Idle machine is free",
            Source::Slots => "no matching slot is free within the quota",
            Source::Victims(_) => {
                "no matching machine has both a lower priority and a lower interruption penalty, or the fleet policy \
                 protects it"
            }
        }))
    }
}

fn invalid(reason: impl Into<String>) -> Rejection {
    (Outcome::RejectedInvalid, reason.into())
}

fn check_transfer(transfer: &str, peer: &str) -> Result<(), Rejection> {
    if transfer.is_empty() {
        return Err(invalid("transfer_id: must not be empty"));
    }
    ShardId::parse(peer).map(drop).map_err(|error| invalid(format!("the other shard's id: {error}")))
}
