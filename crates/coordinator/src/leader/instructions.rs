//! The instructions in an answer, and their acknowledgements. Instructions are computed when answering, not queued.

use std::collections::BTreeMap;

use bigfleet_net::backoff::exponential;
use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::instruct_ack::Outcome as AckOutcome;
use bigfleet_proto::v1alpha1::open_transfer::Role;
use bigfleet_proto::v1alpha1::{
    CoordinatorInstruction, CrossShardDrain, InstructAck, ReassignSpeculative, TransferOwnership,
    TransferPhase,
};
use bigfleet_types::{ShardId, UnixNanos};

use super::demand::digest;
use super::event::{Event, Tier};
use super::memory::{Leader, Offer};
use super::retry::MAX_FAILURES;
use super::transfer::{Abort, Side, Step, next_step};
use crate::state::{State, shown};

const MAX_INSTRUCTIONS: usize = 256;
const MAX_BYTES: usize = 1 << 20;

impl Leader {
    pub(super) fn acknowledge(&mut self, shard: &ShardId, ack: &InstructAck, now: UnixNanos) {
        let Some(peer) = self.peers.get_mut(shard) else { return };
        let id = &ack.instruction_id;
        let invalid = ack.outcome() == AckOutcome::RejectedInvalid;
        let Some((kind, acks)) = peer.attempts.acknowledge(id, invalid) else { return };
        let accepted = ack.outcome() == AckOutcome::Accepted;
        if accepted {
            peer.domain_sync.accept(id);
            peer.urged = 0;
        }
        let outcome = match ack.outcome() {
            AckOutcome::Accepted => "accepted",
            AckOutcome::RejectedStale => "rejected_stale",
            AckOutcome::RejectedInvalid => "rejected_invalid",
            AckOutcome::Failed | AckOutcome::Unspecified => "failed",
        };
        let reason = shown(&ack.reason);
        self.events.push(Event::Acknowledged { shard: shard.clone(), id: id.clone(), kind, outcome, reason });
        // Only an offer is ever given up. Giving up anything else would leave machines or a domain without an owner.
        let ended = id.strip_suffix(".offer").filter(|_| accepted || acks == MAX_FAILURES);
        if let Some((transfer, offer)) = ended.and_then(|transfer| peer.offers.remove_entry(transfer))
            && !accepted
        {
            self.record_refusal(shard, &transfer, &offer, now);
        }
    }

    fn record_refusal(&mut self, donor: &ShardId, transfer: &str, offer: &Offer, now: UnixNanos) {
        self.recent.retain(|recent| recent.transfer != transfer);
        let recipient = self.peers.get_mut(&offer.recipient);
        if let Some(shortfall) = recipient.and_then(|peer| peer.shortfalls.get_mut(&offer.shortfall)) {
            let (times, until) =
                shortfall.refusals.entry((offer.tier, donor.clone(), offer.provider.clone())).or_default();
            // The pause doubles, so that a pass reaches the other donors and tiers before this one is asked again.
            let pause = self.config.cooldown.max(self.config.rebalance_interval.saturating_mul(4));
            *until = now.after(exponential(pause, pause.saturating_mul(16), *times));
            *times += 1;
        }
    }

    /// Drops the offers of a donor whose shortfall is gone, whose recipient is silent, or whose pool has got machines
    /// back since the offer was planned: those may not move again yet.
    pub(super) fn drop_needless_offers(&mut self, donor: &ShardId, now: UnixNanos) {
        let Some(peer) = self.peers.get(donor) else { return };
        let is_needed = |offer: &Offer| {
            let recipient = self.live_peer(offer.recipient.as_str(), now);
            self.live_peer(donor.as_str(), now).is_some()
                && recipient.is_some_and(|recipient| recipient.shortfalls.contains_key(&offer.shortfall))
        };
        let recent = || self.recent.iter().filter(|recent| recent.from == *donor);
        let is_resting = |id: &str| {
            let mut pools =
                recent().filter(|planned| planned.transfer == id).flat_map(|planned| &planned.pools);
            pools.any(|pool| {
                recent().any(|earlier| earlier.pools.contains(pool) && earlier.has_returned_to(peer))
            })
        };
        let needless = peer.offers.iter().filter(|(id, offer)| !is_needed(offer) || is_resting(id));
        let needless: Vec<_> = needless.map(|(id, _)| id.clone()).collect();
        if let Some(peer) = self.peers.get_mut(donor) {
            peer.offers.retain(|id, _| !needless.contains(id));
        }
    }

    /// The instructions that are due, by sequence number, and whether more are.
    pub(super) fn instructions(
        &mut self,
        state: &State,
        shard: &ShardId,
    ) -> (Vec<CoordinatorInstruction>, bool) {
        let wanted = self.transfer_instructions(state, shard);
        let Some(peer) = self.peers.get_mut(shard) else { return (Vec::new(), false) };
        peer.attempts.retain(|id| wanted.contains_key(id) || peer.domain_sync.is_pending(id));
        let (mut due, mut bytes, mut more) = (Vec::new(), 0, false);
        for (id, payload) in peer.domain_sync.instructions().chain(wanted) {
            if !peer.attempts.is_due(&id) {
                continue;
            }
            bytes += id.len() + payload.encoded_len() + 32;
            if due.len() == MAX_INSTRUCTIONS || (bytes > MAX_BYTES && !due.is_empty()) {
                more = true;
                break;
            }
            due.push(CoordinatorInstruction {
                coordinator_term: self.epoch,
                sequence_number: peer.attempts.send(&id, kind(&payload), &mut self.sequence),
                instruction_id: id,
                payload: Some(payload),
            });
        }
        due.sort_by_key(|instruction| instruction.sequence_number);
        (due, more)
    }

    fn transfer_instructions(&self, state: &State, shard: &ShardId) -> BTreeMap<String, Payload> {
        let Some(peer) = self.peers.get(shard).filter(|peer| peer.current) else { return BTreeMap::new() };
        let own = shard.as_str();
        let lent = peer.listed(Role::Donor).map(|t| (own, t.peer_shard_id.as_str(), t.transfer_id.as_str()));
        let borrowed =
            peer.listed(Role::Recipient).map(|t| (t.peer_shard_id.as_str(), own, t.transfer_id.as_str()));
        let offered =
            self.incoming.get(own).into_iter().flatten().map(|(from, id)| (from.as_str(), own, id.as_str()));
        let steps = lent.chain(borrowed).chain(offered).filter_map(|(from, to, id)| {
            let step = self.step(state, from, to, id).filter(|step| step.is_for_donor() == (from == own))?;
            Some(step_instruction(step, from, to, id))
        });
        let offers =
            peer.offers.iter().map(|(id, offer)| (format!("{id}.offer"), offer_payload(own, id, offer)));
        steps.chain(offers).collect()
    }

    /// Whether `shard` lists borrowed machines that their lender does not list as lent, as far as this leader knows.
    pub(super) fn has_unconfirmed_loans(&self, state: &State, shard: &ShardId) -> bool {
        let borrowed = self.peers.get(shard).into_iter().flat_map(|peer| peer.listed(Role::Recipient));
        borrowed.filter(|loan| !loan.machine_ids.is_empty()).any(|loan| {
            let lender =
                self.side(state, &loan.peer_shard_id, Role::Donor, shard.as_str(), &loan.transfer_id);
            !matches!(lender, Side::Lists(_))
        })
    }

    fn step(&self, state: &State, from: &str, to: &str, id: &str) -> Option<Step> {
        let donor = state.shard(from);
        let forced = donor.is_some_and(|donor| donor.confirmed < donor.forced_at);
        let asked = self.aborts.get(id).map_or(Abort::No, |(abort, _)| *abort);
        let abort = asked.max(if forced { Abort::Recall } else { Abort::No });
        let step = next_step(
            self.side(state, from, Role::Donor, to, id),
            self.side(state, to, Role::Recipient, from, id),
            abort,
        )?;
        // The state must know the borrower first, or the donor's removal would not wait for it.
        let unrecorded =
            matches!(step, Step::Adopt(_)) && donor.is_none_or(|donor| !donor.borrowers.contains(to));
        (!unrecorded).then_some(step)
    }
}

fn step_instruction(step: Step, from: &str, to: &str, id: &str) -> (String, Payload) {
    let (phase, name, machine_ids) = match step {
        Step::Adopt(machines) => (TransferPhase::Adopt, "adopt".to_owned(), machines),
        Step::GiveUp | Step::TakeBack => (TransferPhase::Abort, "abort".to_owned(), Vec::new()),
        Step::Forget => (TransferPhase::Close, "close".to_owned(), Vec::new()),
        Step::Settle(machines) => {
            (TransferPhase::Close, format!("close-{:016x}", digest(&machines)), machines)
        }
    };
    let payload = TransferOwnership { machine_ids, ..transfer(phase, from, to, id) };
    (format!("{id}.{name}"), Payload::TransferOwnership(payload))
}

fn transfer(phase: TransferPhase, from: &str, to: &str, id: &str) -> TransferOwnership {
    TransferOwnership {
        from_shard_id: from.to_owned(),
        to_shard_id: to.to_owned(),
        transfer_id: id.to_owned(),
        phase: phase.into(),
        ..TransferOwnership::default()
    }
}

fn offer_payload(donor: &str, id: &str, offer: &Offer) -> Payload {
    let selector = Some(offer.selector.clone());
    let (transfer_id, to_shard_id, machine_ids) = (id.to_owned(), offer.recipient.to_string(), Vec::new());
    match offer.tier {
        Tier::Idle => Payload::TransferOwnership(TransferOwnership {
            selector,
            ..transfer(TransferPhase::Offer, donor, &to_shard_id, id)
        }),
        Tier::Slots | Tier::Quota => Payload::ReassignSpeculative(ReassignSpeculative {
            machine_ids,
            selector,
            transfer_id,
            to_shard_id,
        }),
        Tier::Drain => Payload::CrossShardDrain(CrossShardDrain {
            machine_ids,
            preemptor_priority: offer.priority,
            selector,
            transfer_id,
            to_shard_id,
        }),
    }
}

fn kind(payload: &Payload) -> &'static str {
    match payload {
        Payload::AssignDomain(_) => "assign_domain",
        Payload::UnassignDomain(_) => "unassign_domain",
        Payload::ReassignSpeculative(_) => "reassign_speculative",
        Payload::CrossShardDrain(_) => "cross_shard_drain",
        Payload::TransferOwnership(_) => "transfer_ownership",
    }
}
