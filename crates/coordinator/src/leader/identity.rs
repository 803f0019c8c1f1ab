//! Which process may act for a shard id, and what a process that has lost its disk gets back.
//!
//! A higher epoch normally wins at once, so that a restart or a takeover costs no time. A process with an empty disk
//! may instead be a second one that was given the same id by mistake, so it waits until the first is silent.
//! Silence is no proof, so it then stays provisional until an operator connects to it.

use std::cmp::Ordering;
use std::time::Duration;

use bigfleet_proto::v1alpha1::open_transfer::{Role, State as TransferState};
use bigfleet_proto::v1alpha1::{OpenTransfer, ReportAck, ShardReport};
use bigfleet_types::{ShardId, UnixNanos};

use super::answer::Freshness;
use super::event::Event;
use super::memory::{Leader, Peer};
use crate::state::State;

/// A process counts as stopped after this many of its report intervals without a report.
const MISSED_REPORTS: u32 = 3;

impl Peer {
    /// Whether nothing shows that this process is the real one, while the reporting one has operators or stored state.
    fn yields_to(&self, report: &ShardReport) -> bool {
        self.provisional
            && self.clusters.has_no_session()
            && (!report.cluster_ids.is_empty() || !(report.recovering || report.provisional))
    }
}

impl Leader {
    /// The silence after which a process with this report interval counts as stopped.
    fn patience(&self, interval: Duration) -> Duration {
        if interval.is_zero() { self.config.suspect_after } else { interval.saturating_mul(MISSED_REPORTS) }
    }

    pub(super) fn freshness(
        &mut self,
        state: &State,
        now: UnixNanos,
        id: &ShardId,
        report: &ShardReport,
    ) -> Freshness {
        let (shard_epoch, peer) = (report.shard_epoch, self.peer(state, id.as_str()));
        let (latest, last_cycle) = peer.map_or((i64::MIN, 0), |peer| peer.position);
        let must_wait =
            report.recovering || (report.provisional && peer.is_some_and(|peer| !peer.provisional));
        match (shard_epoch.cmp(&latest), report.cycle.cmp(&last_cycle)) {
            (Ordering::Less, _) => {
                self.events.push(Event::Superseded { shard: id.clone(), shard_epoch, latest });
                Freshness::Superseded
            }
            (Ordering::Greater, _) if must_wait && self.may_have_incumbent(state, now, report) => {
                self.events.push(Event::Contested { shard: id.clone(), shard_epoch });
                Freshness::Superseded
            }
            (Ordering::Greater, _) => {
                // What the earlier process was sent or had listed says nothing about this one.
                self.forget(id);
                Freshness::Fresh
            }
            (Ordering::Equal, Ordering::Greater) => Freshness::Fresh,
            (Ordering::Equal, Ordering::Equal) => Freshness::Duplicate,
            (Ordering::Equal, Ordering::Less) => Freshness::OutOfOrder,
        }
    }

    /// Whether another process with the shard's assignments may be running.
    fn may_have_incumbent(&self, state: &State, now: UnixNanos, report: &ShardReport) -> bool {
        let peer = self.peer(state, &report.shard_id);
        // A new leader may not have heard from it yet.
        let interval = peer
            .map_or(Duration::from_millis(report.report_interval_millis.unsigned_abs()), |peer| {
                peer.interval
            });
        let has_assignments = match peer {
            Some(peer) if peer.yields_to(report) => false,
            Some(peer) => !peer.recovering || peer.was_restored,
            // An earlier leader may have sent a set whose confirmation was not committed, or is not in the backup.
            None => state.shard(&report.shard_id).is_some_and(|shard| {
                shard.confirmed > 0 || shard.registered_at < self.started.0 || state.is_held()
            }),
        };
        has_assignments && self.silence(peer, now) < self.patience(interval)
    }

    /// The epoch above which a refused process should start again, or 0. It needs a higher one, because the provider
    /// fences it off the machines that the other process has touched.
    pub(super) fn epoch_to_pass(&self, state: &State, now: UnixNanos, report: &ShardReport) -> i64 {
        let newer = self.peer(state, &report.shard_id).filter(|peer| peer.position.0 > report.shard_epoch);
        let Some(peer) = newer else { return 0 };
        let patience = self.patience(peer.interval);
        // Operators decide which of two live processes is the real one.
        let is_unused = peer.clusters.has_no_session()
            && !report.cluster_ids.is_empty()
            && !report.recovering
            && now.since(peer.first_seen) >= patience;
        if is_unused || peer.yields_to(report) || self.silence(Some(peer), now) >= patience {
            peer.position.0
        } else {
            0
        }
    }

    /// Completes the answer to a recovering shard. Its set comes only together with its transfers, because it would
    /// otherwise use machines that it has lent.
    pub(super) fn assist_recovery(
        &mut self,
        ack: &mut ReportAck,
        state: &State,
        now: UnixNanos,
        id: &ShardId,
    ) {
        let Some(peer) = self.peers.get(id).filter(|peer| peer.recovering) else { return };
        // It tells the shard that a set will come, which one from the Go coordinator never does.
        ack.want_full = true;
        if ack.assignment.is_none() {
            return;
        }
        // Only the other shards' reports show which clusters it has given up. One that is down must not delay it for long.
        let is_unheard = |other: &ShardId| other != id && self.peer(state, other.as_str()).is_none();
        let had_state = state.shard(id.as_str()).is_some_and(|shard| shard.confirmed > 0);
        if had_state
            && now.since(peer.first_seen) < self.config.suspect_after
            && state.shards().any(|(other, _)| is_unheard(other))
        {
            ack.assignment = None;
            return;
        }
        // If one of its clusters is bound to a shard that has not reported, both might buy for that cluster.
        let served = peer.clusters.connected.iter().chain(&peer.clusters.silent);
        let rival = served.filter_map(|cluster| state.binding(cluster)).find(|owner| is_unheard(owner));
        match rival.cloned().map_or_else(|| self.restored_transfers(state, id, peer.first_seen), Err) {
            Ok(transfers) => {
                ack.restored_transfers = transfers;
                ack.cluster_owners.extend(self.clusters_to_restore(state, id));
                ack.replaces_process = had_state
                    || state.shard(id.as_str()).is_some_and(|shard| shard.registered_at < self.started.0);
                self.peers.entry(id.clone()).and_modify(|peer| peer.was_restored = true);
            }
            Err(partner) => {
                ack.assignment = None;
                if now.since(peer.first_seen) >= self.config.suspect_after {
                    self.events.push(Event::RecoveryWaits { shard: id.clone(), partner });
                }
            }
        }
    }

    /// The shard's side of the transfers that other shards list. No transfer of the shard has advanced since `since`.
    ///
    /// # Errors
    /// A shard that has ever lent to it or borrowed from it, and whose present transfers are not known.
    fn restored_transfers(
        &self,
        state: &State,
        id: &ShardId,
        since: UnixNanos,
    ) -> Result<Vec<OpenTransfer>, ShardId> {
        let has_lent_to =
            |other: &ShardId| state.shard(id.as_str()).is_some_and(|own| own.borrowers.contains(other));
        // A restored backup may be older than the first loan.
        let lists_loan = |other: &ShardId| {
            let mut transfers =
                self.peer(state, other.as_str()).into_iter().flat_map(|peer| peer.transfers.values());
            transfers.any(|(transfer, _)| transfer.peer_shard_id == id.as_str())
        };
        let mut restored = Vec::new();
        for (partner, _) in state
            .shards()
            .filter(|(other, shard)| shard.borrowers.contains(id) || has_lent_to(other) || lists_loan(other))
        {
            let peer = self
                .peer(state, partner.as_str())
                .filter(|peer| peer.current && peer.received_at > since && !peer.has_unwritten_changes)
                .ok_or_else(|| partner.clone())?;
            let transfers = peer.transfers.values().map(|(transfer, _)| transfer).filter(|transfer| {
                transfer.peer_shard_id == id.as_str()
                    && transfer.state() != TransferState::Draining
                    && !transfer.machine_ids.is_empty()
            });
            restored.extend(transfers.map(|transfer| {
                let (role, stage) = match transfer.role() {
                    Role::Donor => (Role::Recipient, TransferState::Adopted),
                    _ => (Role::Donor, TransferState::Lent),
                };
                let (role, state, peer_shard_id) = (role.into(), stage.into(), partner.to_string());
                OpenTransfer { role, state, peer_shard_id, ..transfer.clone() }
            }));
        }
        Ok(restored)
    }
}
