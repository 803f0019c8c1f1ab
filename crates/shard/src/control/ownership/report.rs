//! Reports to the coordinator, and its answers. No decision waits for either.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::gate::saturating_count;
use bigfleet_proto::gate::selector::Selector;
use bigfleet_proto::v1alpha1::coordinator_instruction::Payload;
use bigfleet_proto::v1alpha1::instruct_ack::Outcome;
use bigfleet_proto::v1alpha1::{
    self as wire, CoordinatorInstruction, InstructAck, MachineSelector, ReportAck, ShardReport,
    TransferOwnership, TransferPhase,
};
use bigfleet_types::{Fingerprint, Machine, MachineId, Profile, Resources, ShardId, UnixNanos};
use tracing::{error, info, warn};

use super::lending::Source;
use crate::control::Control;
use crate::control::ledger::ProfileDeficit;

/// Assignment sets, transfers and quotas.
const CAPABILITIES: u32 = 0b111;
const MAX_CLUSTER_IDS: usize = 5_000;
const MAX_ACKS: usize = 10_000;
const MAX_REASON_BYTES: usize = 256;
/// For how long a shortfall evicts nobody after a machine that it asked for went back unused.
const DRAIN_BAN: Duration = Duration::from_hours(1);
const MINUTE: Duration = Duration::from_secs(60);

/// What has been reported, and what is still to be.
#[derive(Debug, Default)]
pub(super) struct Reporting {
    cycle: i64,
    /// The last report, until it is answered.
    unanswered: Option<Sent>,
    /// The durable version in the last report, and whether that had shortfalls.
    reported: (u64, bool),
    /// By instruction id, with the version that has to be on disk before each is sent.
    acks: BTreeMap<String, (u64, InstructAck)>,
    /// An acknowledgement was added since the last report.
    has_new_acks: bool,
    /// The cluster ids that the leader has.
    known_clusters: Vec<String>,
    wants_assignment: bool,
    /// The profiles of the last report's shortfalls, with what one machine must offer.
    requested: Vec<(Arc<Profile>, Resources)>,
    /// When a machine that was requested for the profile last went back unused.
    unhelped: BTreeMap<Fingerprint, UnixNanos>,
}

#[derive(Debug)]
struct Sent {
    acks: Vec<String>,
    clusters: Vec<String>,
}

impl Reporting {
    /// A borrowed machine goes back unused. If a shortfall asked for just such a machine, its description is incomplete, and
    /// another drain would evict in vain.
    pub(super) fn did_not_help(&mut self, now: UnixNanos, machine: &Machine) {
        for (profile, unit) in &self.requested {
            if machine.capacity().covers(unit) && bigfleet_engine::matches(profile, machine) {
                self.unhelped.insert(profile.fingerprint(), now);
            }
        }
    }

    fn shortfall(&self, entry: &ProfileDeficit, unit: &Resources) -> wire::Shortfall {
        let profile = &entry.need.profile;
        // Without a unit the coordinator orders no drain. A selector cannot express a spread.
        let may_drain = profile.spread().is_empty() && !self.unhelped.contains_key(&profile.fingerprint());
        wire::Shortfall {
            requirements: profile.requirements().iter().map(Into::into).collect(),
            deficit: Some((&entry.deficit).into()),
            priority: profile.priority(),
            age_cycles: saturating_count(entry.age),
            interruption_penalty_bucket: wire::PenaltyBucket::from(profile.interruption()).into(),
            min_unit: may_drain.then(|| unit.into()),
        }
    }
}

/// Why an instruction was not carried out.
type Refusal = (Outcome, String);

fn invalid(reason: impl Into<String>) -> Refusal {
    (Outcome::RejectedInvalid, reason.into())
}

fn check_transfer(transfer: &str, peer: &str) -> Result<(), Refusal> {
    if transfer.is_empty() {
        return Err(invalid("transfer_id: must not be empty"));
    }
    ShardId::parse(peer).map(drop).map_err(|error| invalid(format!("the other shard's id: {error}")))
}

impl Control {
    /// The next report. All that it says about domains and transfers is on disk. An answer to an earlier report is ignored
    /// from now on.
    pub fn coordinator_report(&mut self, now: UnixNanos) -> ShardReport {
        let (summary, shortfalls, ready) = (self.summary(), self.shortfalls_to_escalate(), self.ready());
        let connected = self.sessions.clusters().map(|(cluster, _)| cluster);
        let served = connected.filter(|cluster| self.ownership.serves(cluster));
        let clusters: Vec<String> = served.take(MAX_CLUSTER_IDS).map(ToString::to_string).collect();

        let ownership = &mut self.ownership;
        let ((version, durable), reporting) = (&ownership.durable, &mut ownership.reporting);
        let acks = reporting.acks.values().filter(|(needed, _)| needed <= version);
        let acks: Vec<InstructAck> = acks.map(|(_, ack)| ack.clone()).collect();
        reporting.cycle += 1;
        reporting.reported = (*version, !shortfalls.is_empty());
        reporting.has_new_acks = false;
        reporting.unhelped.retain(|_, at| now.since(*at) < DRAIN_BAN);
        let report = ShardReport {
            shard_id: ownership.settings.id.to_string(),
            cycle: reporting.cycle,
            timestamp_unix_nanos: now.0,
            shard_epoch: self.config.epoch,
            summary: Some(summary),
            shortfalls: shortfalls.iter().map(|(entry, unit)| reporting.shortfall(entry, unit)).collect(),
            instruction_acks: acks,
            shard_address: ownership.settings.advertise_addr.clone(),
            capabilities: CAPABILITIES,
            // A revision also vouches for the use of the quotas, which is unknown before the first List.
            assignment_revision: if ready { durable.assignment.revision } else { 0 },
            cluster_ids: if clusters == reporting.known_clusters { Vec::new() } else { clusters.clone() },
            open_transfers: durable.transfers.to_wire(),
            coordinator_term: durable.coordinator_term,
            restricted: durable.assignment.restricted,
            quota_usage: if ready { ownership.quotas.to_wire() } else { Vec::new() },
            held_assignment: reporting.wants_assignment.then(|| durable.assignment.to_wire()),
        };
        reporting.requested =
            shortfalls.into_iter().map(|(entry, unit)| (entry.need.profile.clone(), unit)).collect();
        let acks = report.instruction_acks.iter().map(|ack| ack.instruction_id.clone()).collect();
        reporting.unanswered = Some(Sent { acks, clusters });
        report
    }

    /// Whether the coordinator should hear from the shard before the next interval.
    #[must_use]
    pub fn has_news_for_coordinator(&self) -> bool {
        let (ownership, reporting) = (&self.ownership, &self.ownership.reporting);
        let has_shortfalls = self.ledger.shortfalls().any(|(key, _)| self.lacks_only_machines(key));
        reporting.reported != (ownership.durable.0, has_shortfalls)
            || (reporting.has_new_acks && ownership.version == ownership.durable.0)
    }

    /// Takes the answer to the report with this `cycle`. It is ignored unless it is the first answer to the latest report,
    /// and from a leader that is not older than one seen before.
    pub fn coordinator_answer(&mut self, now: UnixNanos, cycle: i64, answer: ReportAck) {
        let (term, reporting) = (self.ownership.state.coordinator_term, &mut self.ownership.reporting);
        let Some(sent) = reporting.unanswered.take_if(|_| reporting.cycle == cycle) else { return };
        if !answer.acknowledged {
            if self.log_limiter.allows("report refused", now, MINUTE) {
                error!(
                    "the coordinator refuses our reports: a newer process runs with this --id; stop one of the two"
                );
            }
            return;
        }
        if answer.coordinator_term < term.max(1) {
            self.ownership.metrics.stale_coordinator_answers.inc();
            if self.log_limiter.allows("stale answer", now, MINUTE) {
                warn!(
                    leader_epoch = answer.coordinator_term,
                    highest_seen = term,
                    "ignoring an answer from an outdated coordinator leader. If this lasts, the coordinator was set up \
                     again without its data: restore it from a backup"
                );
            }
            return;
        }
        sent.acks.iter().for_each(|id| drop(reporting.acks.remove(id)));
        reporting.known_clusters = if answer.want_full { Vec::new() } else { sent.clusters };
        reporting.wants_assignment = answer.want_assignment;

        let mut acks = Vec::new();
        self.edit_ownership(now, |core| {
            let state = &mut core.ownership.state;
            state.coordinator_term = answer.coordinator_term;
            if let Some(set) = &answer.assignment {
                state.assign(state.assignment.replaced_by(set));
            }
            for instruction in &answer.instructions {
                let id = &instruction.instruction_id;
                if !id.is_empty() && !core.ownership.reporting.acks.contains_key(id) {
                    acks.push(core.execute_instruction(instruction));
                }
            }
        });
        let (version, reporting) = (self.ownership.version, &mut self.ownership.reporting);
        reporting.has_new_acks |= !acks.is_empty();
        // An instruction whose acknowledgement is dropped comes again, and does no harm then.
        let acks = acks.into_iter().take(MAX_ACKS.saturating_sub(reporting.acks.len()));
        reporting.acks.extend(acks.map(|ack| (ack.instruction_id.clone(), (version, ack))));
    }

    fn execute_instruction(&mut self, instruction: &CoordinatorInstruction) -> InstructAck {
        let term = self.ownership.state.coordinator_term;
        let result = match &instruction.payload {
            _ if instruction.coordinator_term < term => {
                Err((Outcome::RejectedStale, format!("leader epoch {term} has been seen")))
            }
            Some(payload) => self.execute_payload(payload),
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

    fn execute_payload(&mut self, payload: &Payload) -> Result<(), Refusal> {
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
            Payload::ReassignSpeculative(order) => {
                self.offer(&order.transfer_id, &order.to_shard_id, Source::Slots, order.selector.as_ref())
            }
            Payload::CrossShardDrain(order) => {
                let source = Source::Victims(order.preemptor_priority);
                self.offer(&order.transfer_id, &order.to_shard_id, source, order.selector.as_ref())
            }
            Payload::TransferOwnership(order) => self.advance_transfer(order),
        }
    }

    fn advance_transfer(&mut self, order: &TransferOwnership) -> Result<(), Refusal> {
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
                return self.offer(transfer, to, Source::Idle, order.selector.as_ref());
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
        transfer: &str,
        to: &str,
        source: Source,
        selector: Option<&MachineSelector>,
    ) -> Result<(), Refusal> {
        check_transfer(transfer, to)?;
        if self.ownership.state.transfers.lendings().contains_key(transfer) {
            return Ok(());
        }
        let selector = selector.ok_or_else(|| invalid("selector: is missing"))?;
        let selector = Selector::try_from(selector).map_err(|error| invalid(format!("selector: {error}")))?;
        if self.is_halted() {
            return Err((Outcome::Failed, "actuation paused".to_owned()));
        }
        if self.cycle == 0 {
            return Err((Outcome::Failed, "the shard has not listed its machines yet".to_owned()));
        }
        if self.lend(transfer, to, source, &selector) {
            return Ok(());
        }
        Err(invalid(match source {
            Source::Idle => "no matching Idle machine is free",
            Source::Slots => "no matching slot is free within the quota",
            Source::Victims(_) => {
                "no matching machine has both a lower priority and a lower interruption penalty"
            }
        }))
    }
}
