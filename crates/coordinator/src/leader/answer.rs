//! Processes a report and answers it. The work depends on the reporting shard alone, not on the size of the fleet.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_proto::v1alpha1::open_transfer::{Role, State as TransferState};
use bigfleet_proto::v1alpha1::{QuotaSlice, QuotaUsage, ReportAck, ShardReportSnapshot};
use bigfleet_types::{ShardId, UnixNanos};
use prost::Message as _;

use super::demand::Demand;
use super::event::Event;
use super::memory::{Leader, Peer, Shortfall};
use super::outcome::Outcome;
use super::recovery;
use super::report::{KEEPS_QUOTAS, Report, TAKES_SETS};
use crate::state::command::{BindClusters, ObserveShard};
use crate::state::{Command, QuotaKey, Refusal, RefusalKind, Shard, State, limits};

/// A shortfall of more cycles than this is more than the shard can meet by itself.
pub(super) const LASTING_CYCLES: i32 = 5;
/// Answers in a row that may ask for another report at once without any progress.
const MAX_IMMEDIATE_REPORTS: u8 = 2;

/// How a report relates to the latest one of its shard.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Freshness {
    /// It is newer, and replaces it.
    Fresh,
    /// It is the same.
    Duplicate,
    /// It is older. Only its acknowledgements count.
    OutOfOrder,
    /// It is from a process other than the one that may act for the shard. Nothing of it counts.
    Superseded,
}

/// The result of a report.
#[derive(Debug, Clone)]
pub struct Answer {
    /// For the shard.
    pub ack: ReportAck,
    /// To commit without delaying `ack`, in any order.
    pub commands: Vec<Command>,
    /// For metrics.
    pub freshness: Freshness,
}

impl Leader {
    /// Processes a report. [`Report::registration`] must have been committed first.
    ///
    /// # Errors
    /// `Aborted` when the shard is not registered, because it was removed just now.
    pub fn report(&mut self, state: &State, now: UnixNanos, mut report: Report) -> Result<Answer, Refusal> {
        let id = ShardId::trusted(report.shard_id());
        let removed = || {
            RefusalKind::Aborted.because(format!("shard {id} was removed during its report; report again"))
        };
        let shard = state.shard(id.as_str()).ok_or_else(removed)?;
        if self.peers.len() > state.shard_count() {
            self.forget_removed(state);
        }
        let freshness = self.freshness(state, now, &id, &report.wire);
        let acknowledged = freshness != Freshness::Superseded;
        let mut ack = ReportAck { coordinator_term: self.epoch, acknowledged, ..ReportAck::default() };
        let mut commands = Vec::new();
        if acknowledged {
            for instruction in &std::mem::take(&mut report.wire.instruction_acks) {
                self.acknowledge(&id, instruction, now);
            }
        } else {
            // It tells the process that this refusal ends once the other is silent.
            ack.want_full = true;
            ack.raise_epoch_above = self.epoch_to_pass(state, now, &report.wire);
        }
        if matches!(freshness, Freshness::Fresh | Freshness::Duplicate) {
            let seen = report.observation(state);
            let is_behind = report.wire.coordinator_term < self.epoch;
            let clusters = report.wire.cluster_ids.clone();
            if freshness == Freshness::Fresh {
                self.record(state, &id, shard, report, now);
            }
            commands = self.bind_clusters(state, &id, &clusters);
            commands.extend(self.observe(state, &id, shard, seen));
            if !state.is_held() {
                self.drop_needless_offers(&id, now);
                (ack.instructions, ack.more) = self.instructions(state, &id);
                ack.cluster_owners = self.cluster_owners(state, &id);
            }
            if let Some(peer) = self.peers.get_mut(&id) {
                complete(&mut ack, state, &id, peer, is_behind);
            }
            self.assist_recovery(&mut ack, state, now, &id);
        }
        ack.has_unconfirmed_loans = acknowledged && self.has_unconfirmed_loans(state, &id);
        Ok(Answer { ack, commands, freshness })
    }

    fn record(&mut self, state: &State, id: &ShardId, shard: &Shard, report: Report, now: UnixNanos) {
        let Report { mut wire, demands, pools, truncated } = report;
        if truncated > 0 {
            self.events.push(Event::Truncated { shard: id.clone(), count: truncated });
        }
        if wire.coordinator_term > self.epoch {
            self.events.push(Event::HigherEpoch { shard: id.clone(), seen: wire.coordinator_term });
        }
        self.moves.learn(&wire.moved_clusters);
        // An earlier leader's answer may have followed a report that lacks this leader's epoch.
        if wire.coordinator_term == self.epoch && !wire.has_unwritten_changes {
            self.moves.unconfirmed.retain(|_, target| target != id);
        }
        let peer =
            self.peers.entry(id.clone()).or_insert_with(|| Peer { first_seen: now, ..Peer::default() });
        peer.clusters.update(&mut wire);
        peer.interval = Duration::from_millis(wire.report_interval_millis.unsigned_abs());
        (peer.recovering, peer.has_unwritten_changes) = (wire.recovering, wire.has_unwritten_changes);
        peer.provisional = wire.recovering || wire.provisional;
        peer.registered_at = shard.registered_at;
        peer.position = (wire.shard_epoch, wire.cycle);
        peer.received_at = now;
        peer.capabilities = wire.capabilities;
        peer.restricted = wire.restricted;
        peer.revision = wire.assignment_revision;
        peer.current = wire.coordinator_term == self.epoch;
        (peer.total_machines, peer.free_machines) =
            wire.summary.as_ref().map_or((0, 0), |summary| (summary.total_machines, summary.free_machines));
        peer.pools = pools;
        peer.usage = wire.quota_usage;
        let (shard_id, cycle, summary, shortfalls) =
            (wire.shard_id, wire.cycle, wire.summary, wire.shortfalls);
        peer.snapshot =
            ShardReportSnapshot { shard_id, cycle, received_at_unix_ns: now.0, summary, shortfalls }
                .encode_to_vec();
        // Until the shard has this leader's epoch, an earlier leader can still change its set.
        if !state.is_held() || !peer.current {
            peer.held = None;
        } else if let Some(held) = wire.held_assignment {
            let differences = recovery::differences(&recovery::drift_of(state, id, Some(&held)));
            if peer.held.replace(held).is_none() && differences > 0 {
                self.events.push(Event::Drift { shard: id.clone(), differences });
            }
        }
        self.replace_transfers(id, wire.open_transfers, now);
        self.replace_shortfalls(id, demands, now);
    }

    fn replace_shortfalls(&mut self, id: &ShardId, demands: Vec<Demand>, now: UnixNanos) {
        let mut old =
            self.peers.get_mut(id).map(|peer| std::mem::take(&mut peer.shortfalls)).unwrap_or_default();
        let mut new: BTreeMap<u64, Shortfall> = BTreeMap::new();
        for demand in demands {
            let key = demand.id();
            if let Some(twin) = new.get_mut(&key) {
                twin.demand.deficit = twin.demand.deficit.add(&demand.deficit);
                twin.demand.max_machines = twin.demand.max_machines.saturating_add(demand.max_machines);
                continue;
            }
            let previous = old.remove(&key);
            let was_lasting = previous.as_ref().is_some_and(|was| was.demand.age_cycles > LASTING_CYCLES);
            if demand.age_cycles > LASTING_CYCLES && !was_lasting {
                let (priority, constrained) = (demand.priority, demand.is_constrained());
                self.events.push(Event::Escalated { shard: id.clone(), priority, constrained });
            }
            let mut shortfall = match previous {
                Some(previous) => Shortfall { demand, ..previous },
                None => Shortfall {
                    demand,
                    first_seen: now,
                    reports: 0,
                    outcome: Outcome::Pending,
                    awaited: Vec::new(),
                    refusals: BTreeMap::new(),
                },
            };
            // The deficit counts only once the shard has had time to use the machines that arrived.
            shortfall.reports =
                if shortfall.awaited.is_empty() { shortfall.reports.saturating_add(1) } else { 0 };
            shortfall.awaited.retain(|(donor, transfer)| {
                self.live_peer(donor.as_str(), now).is_some_and(|donor| donor.is_delivering(transfer))
            });
            new.insert(key, shortfall);
        }
        if let Some(peer) = self.peers.get_mut(id) {
            peer.shortfalls = new;
        }
    }

    /// An empty list means that the shard did not send it.
    fn bind_clusters(&mut self, state: &State, id: &ShardId, clusters: &[String]) -> Vec<Command> {
        let Some(peer) = self.peers.get_mut(id) else { return Vec::new() };
        let known = std::mem::take(&mut peer.conflicts);
        let mut unbound = Vec::new();
        for cluster in clusters {
            match state.binding(cluster) {
                None => unbound.push(cluster.clone()),
                Some(owner) if owner == id => {}
                Some(owner) => {
                    if peer.conflicts.insert(cluster.clone()) && !known.contains(cluster) {
                        let (shard, cluster, owner) = (id.clone(), cluster.clone(), owner.clone());
                        self.events.push(Event::BindingConflict { shard, cluster, owner });
                    }
                }
            }
        }
        if !clusters.is_empty() {
            let settled = unbound.is_empty() && peer.conflicts.is_empty();
            peer.settled_clusters =
                state.shard(id.as_str()).filter(|_| settled).map(|shard| shard.clusters.len());
        }
        let bind = |batch: &[String]| BindClusters { shard: id.to_string(), clusters: batch.to_vec() };
        unbound.chunks(limits::BATCH).map(bind).map(Command::BindClusters).collect()
    }

    /// The command that records what is new in the report, if anything is.
    fn observe(
        &mut self,
        state: &State,
        id: &ShardId,
        shard: &Shard,
        mut seen: ObserveShard,
    ) -> Option<Command> {
        let peer = self.peers.get_mut(id)?;
        if !peer.can(TAKES_SETS) && !state.is_held() {
            peer.domain_sync.update(state, id, shard);
            peer.revision = peer.domain_sync.confirmed();
            peer.restricted = shard.restricted_at.is_some();
            (seen.revision, seen.restricted) = (peer.revision, peer.restricted);
        }
        let has_lost_domains =
            |donor: &str| state.shard(donor).is_none_or(|donor| donor.confirmed < donor.forced_at);
        // This flag withholds the confirmation of the revision, which would release domains and quota.
        seen.recalling = (peer.provisional && !peer.recovering)
            || peer.listed(Role::Donor).any(|lent| lent.state() == TransferState::Recalled)
            || peer
                .listed(Role::Recipient)
                .any(|t| !t.machine_ids.is_empty() && has_lost_domains(&t.peer_shard_id));
        let borrowers: BTreeSet<_> = peer.listed(Role::Donor).map(|lent| &lent.peer_shard_id).collect();
        let unrecorded = |id: &&String| !shard.borrowers.contains(id.as_str()) && state.has_shard(id);
        seen.borrowers = borrowers.into_iter().filter(unrecorded).cloned().collect();
        let used = |key: &_| if peer.can(KEEPS_QUOTAS) { peer.used(key) } else { Some(0) };
        seen.usage = shard.outgoing.keys().filter_map(|key| Some(usage(key, used(key)?))).collect();
        shard.learns_from(&seen).then_some(Command::ObserveShard(seen))
    }
}

fn usage((provider, region): &QuotaKey, used: i32) -> QuotaUsage {
    QuotaUsage {
        slice: Some(QuotaSlice { provider: provider.clone(), region: region.clone(), limit: 0 }),
        used,
    }
}

/// Adds the set and the requests to an answer.
fn complete(ack: &mut ReportAck, state: &State, id: &ShardId, peer: &mut Peer, is_behind: bool) {
    let Some(shard) = state.shard(id.as_str()) else { return };
    ack.want_full = peer.settled_clusters != Some(shard.clusters.len());
    if peer.can(TAKES_SETS) {
        ack.want_assignment = state.is_held() && peer.held.is_none();
        if !state.is_held() && peer.revision != shard.revision {
            ack.assignment = state.assignment_set(id.as_str());
        }
        ack.more |= is_behind || ack.want_assignment;
    }
    peer.urged = if ack.more { peer.urged.saturating_add(1) } else { 0 };
    ack.more &= peer.urged <= MAX_IMMEDIATE_REPORTS;
}
