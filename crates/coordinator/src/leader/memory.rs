//! The leader's in-memory state: the latest report of each shard, and the planned moves.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_proto::v1alpha1::open_transfer::{Role, State as TransferState};
use bigfleet_proto::v1alpha1::{
    AssignmentSet, MachineSelector, OpenTransfer, QuotaSlice, QuotaUsage, ShardLiveness,
};
use bigfleet_types::{ShardId, UnixNanos};

use super::claims::{Clusters, Moves};
use super::config::Config;
use super::demand::{Demand, Pool};
use super::event::{Event, Tier};
use super::legacy::DomainSync;
use super::outcome::Outcome;
use super::retry::Attempts;
use super::transfer::{Abort, Side};
use crate::state::{QuotaKey, State};

/// The state of one leadership.
#[derive(Debug)]
pub struct Leader {
    pub(super) config: Config,
    pub(super) epoch: i64,
    pub(super) started: UnixNanos,
    /// The last sequence number of an instruction.
    pub(super) sequence: i64,
    /// How many transfers this leader has planned.
    pub(super) planned: u64,
    pub(super) peers: BTreeMap<ShardId, Peer>,
    /// Index of the donors' reports: by recipient, the donor and id of each transfer.
    pub(super) incoming: BTreeMap<String, BTreeSet<(ShardId, String)>>,
    /// By transfer id: what an operator asked for, and when.
    pub(super) aborts: BTreeMap<String, (Abort, UnixNanos)>,
    /// The moves whose cooldown has not ended.
    pub(super) recent: Vec<RecentMove>,
    pub(super) moves: Moves,
    pub(super) events: Vec<Event>,
}

/// One process of a shard, as of its latest report.
#[derive(Debug, Default)]
pub(super) struct Peer {
    /// Tells a shard from one that was removed and has registered again.
    pub(super) registered_at: i64,
    /// Shard epoch and cycle.
    pub(super) position: (i64, i64),
    pub(super) received_at: UnixNanos,
    /// When the first report of this process arrived.
    pub(super) first_seen: UnixNanos,
    /// The longest time between its reports; zero if it does not say.
    pub(super) interval: Duration,
    /// It started without stored assignments, and has not stored a set since.
    pub(super) recovering: bool,
    /// It was sent a set while recovering, and may be using it.
    pub(super) was_restored: bool,
    /// It is recovering, or has recovered and had no operator yet. The shard's real process may be only cut off, so
    /// nothing is taken from the shard on this one's word.
    pub(super) provisional: bool,
    /// It had changes that the report does not show.
    pub(super) has_unwritten_changes: bool,
    pub(super) clusters: Clusters,
    pub(super) capabilities: u32,
    pub(super) restricted: bool,
    pub(super) revision: u64,
    /// The report carries this leader's epoch: the shard no longer obeys an earlier leader.
    pub(super) current: bool,
    pub(super) total_machines: i32,
    pub(super) free_machines: i32,
    /// An encoded `ShardReportSnapshot`, which takes a fraction of the memory of the decoded one.
    pub(super) snapshot: Vec<u8>,
    pub(super) pools: Vec<Pool>,
    pub(super) shortfalls: BTreeMap<u64, Shortfall>,
    pub(super) usage: Vec<QuotaUsage>,
    /// By id, with the time at which the transfer last began to need attention.
    pub(super) transfers: BTreeMap<String, (OpenTransfer, UnixNanos)>,
    /// By transfer id: offers that it should make.
    pub(super) offers: BTreeMap<String, Offer>,
    pub(super) attempts: Attempts,
    pub(super) domain_sync: DomainSync,
    /// Answers in a row that asked for another report at once.
    pub(super) urged: u8,
    /// The number of its bindings when it last listed only clusters that are bound to it.
    pub(super) settled_clusters: Option<usize>,
    /// The clusters that it reports and that are bound to another shard.
    pub(super) conflicts: BTreeSet<String>,
    /// After a restore: the set on its disk.
    pub(super) held: Option<AssignmentSet>,
}

/// A shortfall over time.
#[derive(Debug)]
pub(super) struct Shortfall {
    pub(super) demand: Demand,
    pub(super) first_seen: UnixNanos,
    /// Reports in a row that had it, since the last move for it ended.
    pub(super) reports: u32,
    pub(super) outcome: Outcome,
    /// The transfers under way for it: donor and id.
    pub(super) awaited: Vec<(ShardId, String)>,
    /// The donors that found nothing for it: how often, and when they may be asked again. A request covers one of the
    /// donor's providers, so its refusal says nothing about the others.
    pub(super) refusals: BTreeMap<(Tier, ShardId, String), (u32, UnixNanos)>,
}

/// A transfer that its donor has not recorded yet.
#[derive(Debug)]
pub(super) struct Offer {
    pub(super) tier: Tier,
    pub(super) recipient: ShardId,
    /// The id of the shortfall that it serves.
    pub(super) shortfall: u64,
    pub(super) priority: i32,
    pub(super) selector: MachineSelector,
    pub(super) provider: String,
    pub(super) planned_at: UnixNanos,
}

#[derive(Debug)]
pub(super) struct RecentMove {
    pub(super) from: ShardId,
    pub(super) to: ShardId,
    /// The ids of the pools that it may have drawn from, or of the quota allocation.
    pub(super) pools: Vec<u64>,
    /// For a drain: the third shards that have lent to the donor, and to which its victims may return.
    pub(super) lenders: BTreeSet<ShardId>,
    /// Empty for quota.
    pub(super) transfer: String,
    /// The machines that were asked for.
    pub(super) count: usize,
    pub(super) until: UnixNanos,
}

impl RecentMove {
    /// Whether the donor has some of this loan's machines back.
    pub(super) fn has_returned_to(&self, donor: &Peer) -> bool {
        let still_lent = donor.transfers.get(&self.transfer).map_or(0, |(lent, _)| lent.machine_ids.len());
        !self.transfer.is_empty() && !donor.is_delivering(&self.transfer) && still_lent < self.count
    }
}

impl Peer {
    pub(super) fn can(&self, capability: u32) -> bool {
        self.capabilities & capability != 0
    }

    pub(super) fn listed(&self, role: Role) -> impl Iterator<Item = &OpenTransfer> {
        self.transfers.values().map(|(transfer, _)| transfer).filter(move |transfer| transfer.role() == role)
    }

    /// How much of a slice it uses, if it has reported that.
    pub(super) fn used(&self, (provider, region): &QuotaKey) -> Option<i32> {
        let is_it = |slice: &QuotaSlice| slice.provider == *provider && slice.region == *region;
        self.usage.iter().find(|usage| usage.slice.as_ref().is_some_and(is_it)).map(|usage| usage.used)
    }

    /// Whether it is a donor whose machines are on their way to the recipient.
    pub(super) fn is_delivering(&self, id: &str) -> bool {
        let state = self.transfers.get(id).map(|(transfer, _)| transfer.state());
        self.offers.contains_key(id)
            || matches!(state, Some(TransferState::Draining | TransferState::Released))
    }
}

impl Leader {
    /// A leader that knows nothing yet. `epoch` is the result of its `BeginLeadership`.
    ///
    /// Every `now` must come from one clock that never goes back.
    #[must_use]
    pub fn new(config: Config, epoch: i64, now: UnixNanos) -> Self {
        Self {
            config,
            epoch,
            started: now,
            sequence: 0,
            planned: 0,
            peers: BTreeMap::new(),
            incoming: BTreeMap::new(),
            aborts: BTreeMap::new(),
            recent: Vec::new(),
            moves: Moves::default(),
            events: Vec::new(),
        }
    }

    /// Its leader epoch.
    #[must_use]
    pub fn epoch(&self) -> i64 {
        self.epoch
    }

    /// What happened since the last call. Call it after each report and each pass.
    pub fn take_events(&mut self) -> Vec<Event> {
        std::mem::take(&mut self.events)
    }

    /// The latest report of a shard, unless the shard has been removed since.
    pub(super) fn peer(&self, state: &State, id: &str) -> Option<&Peer> {
        self.peers
            .get(id)
            .filter(|peer| state.shard(id).is_some_and(|s| s.registered_at == peer.registered_at))
    }

    pub(super) fn registered_peers<'a>(
        &'a self,
        state: &'a State,
    ) -> impl Iterator<Item = (&'a ShardId, &'a Peer)> {
        self.peers.iter().filter(|(id, _)| self.peer(state, id.as_str()).is_some())
    }

    pub(super) fn forget_removed(&mut self, state: &State) {
        let removed: Vec<_> =
            self.peers.keys().filter(|id| self.peer(state, id.as_str()).is_none()).cloned().collect();
        removed.iter().for_each(|id| self.forget(id));
    }

    pub(super) fn forget(&mut self, id: &ShardId) {
        self.replace_transfers(id, Vec::new(), self.started);
        self.peers.remove(id);
    }

    /// Replaces the transfers that a shard lists.
    pub(super) fn replace_transfers(&mut self, id: &ShardId, transfers: Vec<OpenTransfer>, now: UnixNanos) {
        let Some(peer) = self.peers.get_mut(id) else { return };
        for lent in peer.listed(Role::Donor) {
            if let Some(index) = self.incoming.get_mut(&lent.peer_shard_id) {
                index.remove(&(id.clone(), lent.transfer_id.clone()));
                if index.is_empty() {
                    self.incoming.remove(&lent.peer_shard_id);
                }
            }
        }
        let old = std::mem::take(&mut peer.transfers);
        for transfer in transfers {
            let key = transfer.transfer_id.clone();
            if transfer.role() == Role::Donor {
                self.incoming
                    .entry(transfer.peer_shard_id.clone())
                    .or_default()
                    .insert((id.clone(), key.clone()));
            }
            let rests = |transfer: &OpenTransfer| transfer.state() == TransferState::Lent;
            let since =
                old.get(&key).filter(|(was, _)| rests(&transfer) || !rests(was)).map(|(_, since)| *since);
            let planned_at = peer.offers.remove(&key).map(|offer| offer.planned_at);
            peer.transfers.insert(key, (transfer, since.or(planned_at).unwrap_or(now)));
        }
    }

    /// What `shard` says about its part, as `role`, in a transfer with `other`.
    pub(super) fn side<'a>(
        &'a self,
        state: &State,
        shard: &str,
        role: Role,
        other: &str,
        id: &str,
    ) -> Side<'a> {
        if !state.has_shard(shard) {
            return Side::Removed;
        }
        // A shard that lost its disk lists no transfer until its side has been restored.
        let Some(peer) = self.peer(state, shard).filter(|peer| peer.current && !peer.provisional) else {
            return Side::Unknown;
        };
        match peer.transfers.get(id) {
            None => Side::Absent,
            Some((transfer, _)) if transfer.role() == role && transfer.peer_shard_id == other => {
                Side::Lists(transfer)
            }
            // The id stands for another transfer there, which an instruction would damage.
            Some(_) => Side::Unknown,
        }
    }

    /// The time since a shard's latest report, or since this leader started.
    pub(super) fn silence(&self, peer: Option<&Peer>, now: UnixNanos) -> Duration {
        now.since(peer.map_or(self.started, |peer| peer.received_at))
    }

    pub(super) fn liveness(&self, peer: Option<&Peer>, now: UnixNanos) -> ShardLiveness {
        match self.silence(peer, now) {
            silence if silence > self.config.dead_after => ShardLiveness::Dead,
            silence if silence >= self.config.suspect_after => ShardLiveness::Suspect,
            _ if peer.is_none() => ShardLiveness::Unknown,
            _ => ShardLiveness::Live,
        }
    }

    pub(super) fn live_peer(&self, id: &str, now: UnixNanos) -> Option<&Peer> {
        self.peers.get(id).filter(|peer| self.liveness(Some(peer), now) == ShardLiveness::Live)
    }
}
