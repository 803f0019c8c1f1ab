//! Read-only views of the leader for the admin API and metrics, and the abort of a transfer.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_proto::v1alpha1::open_transfer::{Role, State as TransferState};
use bigfleet_proto::v1alpha1::provider_status_entry::Health;
use bigfleet_proto::v1alpha1::{
    FleetShortfallEntry, ProviderEntry, ProviderStatusEntry, QuotaStatusEntry, ShardLiveness,
    ShardReportSnapshot, ShardStatusEntry, TransferStatusEntry,
};
use bigfleet_types::{ShardId, UnixNanos};
use prost::Message as _;

use super::answer::LASTING_CYCLES;
use super::demand::Demand;
use super::memory::{Leader, Peer};
use super::recovery::differences;
use super::transfer::{Abort, Side};
use crate::state::{Refusal, RefusalKind, State, check_id, provider_list};

/// The gauges that only the leader knows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Figures {
    /// Registered shards by liveness: `live`, `suspect`, `dead` and `unknown`.
    pub shards: BTreeMap<&'static str, usize>,
    /// By registered shard: the time since its latest report, or since this leader started.
    pub report_ages: BTreeMap<ShardId, Duration>,
    /// Instructions that have not had their effect yet, for each shard that has reported.
    pub pending_instructions: BTreeMap<ShardId, usize>,
    /// Shortfalls older than five cycles, by age band and by whether they need co-location. The bands are `fresh`
    /// (below 10 cycles), `sustained` (below 60), `long_lived` (below 300) and `page`.
    pub shortfalls: BTreeMap<(&'static str, bool), usize>,
    /// Clusters that a shard reports while they are bound to another.
    pub binding_conflicts: usize,
    /// Transfers that are under way. A loan at rest does not count.
    pub open_transfers: usize,
    /// The age of the oldest of them.
    pub oldest_open_transfer: Duration,
    /// After a restore, the differences between the shards' sets and the state.
    pub assignment_drift: usize,
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

fn count(n: usize) -> u32 {
    u32::try_from(n).unwrap_or(u32::MAX)
}

fn snapshot(peer: &Peer) -> Option<ShardReportSnapshot> {
    ShardReportSnapshot::decode(peer.snapshot.as_slice()).ok()
}

impl Leader {
    /// The registered shards, by id.
    #[must_use]
    pub fn shards(&self, state: &State, now: UnixNanos) -> Vec<ShardStatusEntry> {
        let unreported = Peer::default();
        let entries = state.shards().map(|(id, shard)| {
            let known = self.peer(state, id.as_str());
            let peer = known.unwrap_or(&unreported);
            ShardStatusEntry {
                shard_id: id.to_string(),
                address: shard.address.clone(),
                registered_at_unix_ns: shard.registered_at,
                last_heartbeat_unix_ns: peer.received_at.0,
                liveness: self.liveness(known, now).into(),
                silent_ms: millis(self.silence(known, now)),
                domains: count(shard.granted.len() + shard.withheld.len()),
                clusters: count(shard.clusters.len()),
                assignment_revision: shard.revision,
                reported_revision: peer.revision,
                restricted: peer.restricted,
                capabilities: peer.capabilities,
                provider_address: known.map(|_| shard.provider_address.clone()).unwrap_or_default(),
                shard_epoch: peer.position.0,
                total_machines: peer.total_machines,
                free_machines: peer.free_machines,
                shortfalls: count(peer.shortfalls.len()),
            }
        });
        entries.collect()
    }

    fn selected<'a>(
        &'a self,
        state: &'a State,
        shard: &'a str,
    ) -> impl Iterator<Item = (&'a ShardId, &'a Peer)> {
        self.registered_peers(state).filter(move |(id, _)| shard.is_empty() || id.as_str() == shard)
    }

    /// The latest reports by shard id: of one shard, or of all if `shard` is empty.
    #[must_use]
    pub fn reports(&self, state: &State, shard: &str) -> Vec<ShardReportSnapshot> {
        self.selected(state, shard).filter_map(|(_, peer)| snapshot(peer)).collect()
    }

    /// The shortfalls of one shard, or of all if `shard` is empty, with what the last pass did about each.
    #[must_use]
    pub fn shortfalls(&self, state: &State, now: UnixNanos, shard: &str) -> Vec<FleetShortfallEntry> {
        let entries = self.selected(state, shard).flat_map(|(id, peer)| {
            snapshot(peer).into_iter().flat_map(|report| report.shortfalls).filter_map(move |shortfall| {
                let tracked = peer.shortfalls.get(&Demand::parse(&shortfall).ok()?.id())?;
                let (outcome, explanation) = tracked.outcome.describe();
                Some(FleetShortfallEntry {
                    shard_id: id.to_string(),
                    shortfall: Some(shortfall),
                    age_ms: millis(now.since(tracked.first_seen)),
                    outcome: outcome.to_owned(),
                    explanation: explanation.to_owned(),
                })
            })
        });
        entries.collect()
    }

    /// The slices by provider, region and shard.
    #[must_use]
    pub fn quotas(&self, state: &State) -> Vec<QuotaStatusEntry> {
        let mut incoming: BTreeMap<_, i32> = BTreeMap::new();
        for (key, _, to, count) in state.quota_moves() {
            let sum = incoming.entry((key, to.as_str())).or_default();
            *sum = sum.saturating_add(count);
        }
        let mut entries = Vec::new();
        for allocation in state.quotas() {
            let key = (allocation.provider, allocation.region);
            entries.extend(allocation.per_shard.into_iter().map(|(shard_id, limit)| QuotaStatusEntry {
                provider: key.0.clone(),
                region: key.1.clone(),
                limit,
                used: self.peer(state, &shard_id).and_then(|peer| peer.used(&key)),
                incoming: incoming.get(&(&key, shard_id.as_str())).copied().unwrap_or(0),
                shard_id,
            }));
        }
        entries
    }

    /// The providers that only shards report, by address, and then the registry, by name.
    #[must_use]
    pub fn providers(&self, state: &State, now: UnixNanos) -> Vec<ProviderStatusEntry> {
        let mut names = BTreeMap::new();
        let mut users: BTreeMap<&str, Vec<(&ShardId, &Peer)>> = BTreeMap::new();
        for (id, shard) in state.shards().filter(|(_, shard)| !shard.provider_address.is_empty()) {
            if let Some(peer) = self.peer(state, id.as_str()) {
                for entry in provider_list::entries(&shard.provider_address) {
                    users.entry(entry.address).or_default().push((id, peer));
                    names.extend(
                        (entry.name != bigfleet_types::provider::DEFAULT)
                            .then_some((entry.address, entry.name)),
                    );
                }
            }
        }
        let registered: BTreeSet<_> = state.providers().map(|entry| entry.address.as_str()).collect();
        let unnamed = users.keys().filter(|address| !registered.contains(*address));
        let unnamed = unnamed.map(|address| ProviderEntry {
            name: names.get(address).copied().unwrap_or_default().to_owned(),
            address: (*address).to_owned(),
            ..ProviderEntry::default()
        });
        let entries = unnamed.chain(state.providers().cloned()).map(|provider| {
            let users = users.get(provider.address.as_str()).map_or(&[][..], Vec::as_slice);
            let newest = users.iter().map(|(_, peer)| *peer).min_by_key(|peer| Reverse(peer.received_at));
            let health = match self.liveness(newest, now) {
                _ if newest.is_none() => Health::Unused,
                ShardLiveness::Live => Health::InUse,
                _ => Health::Stale,
            };
            ProviderStatusEntry {
                provider: Some(provider),
                health: health.into(),
                shard_ids: users.iter().map(|(id, _)| id.to_string()).collect(),
                report_age_ms: newest.map(|peer| millis(now.since(peer.received_at))),
            }
        });
        entries.collect()
    }

    /// By cluster, the shards that report it although it is bound to another.
    #[must_use]
    pub fn conflicts(&self, state: &State) -> BTreeMap<String, Vec<String>> {
        let mut conflicts: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (id, peer) in self.registered_peers(state) {
            for cluster in peer.conflicts.iter().filter(|c| state.binding(c).is_some_and(|owner| owner != id))
            {
                conflicts.entry(cluster.clone()).or_default().push(id.to_string());
            }
        }
        conflicts
    }

    /// The planned and reported transfers, by id.
    #[must_use]
    pub fn transfers(&self, state: &State, now: UnixNanos) -> Vec<TransferStatusEntry> {
        let entry = |id: &str, from: &str, to: &str, name: &str, machines, since| TransferStatusEntry {
            transfer_id: id.to_owned(),
            from_shard_id: from.to_owned(),
            to_shard_id: to.to_owned(),
            state: name.to_owned(),
            machines,
            age_ms: millis(now.since(since)),
            abort_requested: self.aborts.contains_key(id),
        };
        let mut entries = BTreeMap::new();
        for (shard, peer) in self.registered_peers(state) {
            let own = shard.as_str();
            for (id, offer) in &peer.offers {
                let machines = offer.selector.count.unsigned_abs();
                entries.insert(
                    id,
                    entry(id, own, offer.recipient.as_str(), "planned", machines, offer.planned_at),
                );
            }
            for (id, (transfer, since)) in &peer.transfers {
                let (other, machines) = (transfer.peer_shard_id.as_str(), count(transfer.machine_ids.len()));
                if transfer.role() == Role::Recipient {
                    let is_silent = self.side(state, other, Role::Donor, own, id) == Side::Unknown;
                    let name = if is_silent && machines > 0 { "lent" } else { "closing" };
                    entries.entry(id).or_insert_with(|| entry(id, other, own, name, machines, *since));
                    continue;
                }
                let is_adopted = matches!(self.side(state, other, Role::Recipient, own, id), Side::Lists(_));
                let name = match transfer.state() {
                    TransferState::Draining => "draining",
                    TransferState::Lent => "lent",
                    TransferState::Recalled => "recalled",
                    _ if is_adopted => "adopted",
                    _ => "released",
                };
                entries.insert(id, entry(id, own, other, name, machines, *since));
            }
        }
        entries.into_values().collect()
    }

    /// Ends a loan: the recipient gives up the unbound machines, then the donor takes them back. With `force` the
    /// donor does not wait. The request is lost if the leader changes.
    ///
    /// # Errors
    /// `NotFound` for an unknown transfer. `Aborted` while the state is held, or if it needs `force`.
    pub fn abort_transfer(
        &mut self,
        state: &State,
        now: UnixNanos,
        id: &str,
        force: bool,
    ) -> Result<(), Refusal> {
        check_id("transfer id", id)?;
        let unknown = || RefusalKind::NotFound.because(format!("no shard reports transfer {id}"));
        let transfer =
            self.transfers(state, now).into_iter().find(|t| t.transfer_id == id).ok_or_else(unknown)?;
        let to = &transfer.to_shard_id;
        if state.is_held() {
            return Err(RefusalKind::Aborted
                .because("transfers are held after a restore; run accept-assignments first"));
        }
        if !force && state.has_shard(to) && self.live_peer(to, now).is_none() {
            let message =
                format!("the recipient {to} is not reporting; use --force if it is stopped for good");
            return Err(RefusalKind::Aborted.because(message));
        }
        if let Some(donor) = self.peers.get_mut(transfer.from_shard_id.as_str()) {
            donor.offers.remove(id);
        }
        self.aborts.insert(id.to_owned(), (if force { Abort::Force } else { Abort::Recall }, now));
        Ok(())
    }

    /// The gauges.
    #[must_use]
    pub fn figures(&self, state: &State, now: UnixNanos) -> Figures {
        let mut figures = Figures::default();
        figures.shards.extend(["live", "suspect", "dead", "unknown"].map(|name| (name, 0)));
        for (id, _) in state.shards() {
            let name = match self.liveness(self.peer(state, id.as_str()), now) {
                ShardLiveness::Live => "live",
                ShardLiveness::Suspect => "suspect",
                ShardLiveness::Dead => "dead",
                ShardLiveness::Unknown | ShardLiveness::Unspecified => "unknown",
            };
            *figures.shards.entry(name).or_default() += 1;
            figures.report_ages.insert(id.clone(), self.silence(self.peer(state, id.as_str()), now));
        }
        for (id, peer) in self.registered_peers(state) {
            let pending = peer.attempts.len().max(peer.domain_sync.len()).max(peer.offers.len());
            figures.pending_instructions.insert(id.clone(), pending);
            let demands = peer.shortfalls.values().map(|shortfall| &shortfall.demand);
            for demand in demands.filter(|demand| demand.age_cycles > LASTING_CYCLES) {
                let band = match demand.age_cycles {
                    ..10 => "fresh",
                    10..60 => "sustained",
                    60..300 => "long_lived",
                    300.. => "page",
                };
                *figures.shortfalls.entry((band, demand.is_constrained())).or_default() += 1;
            }
        }
        for transfer in self.transfers(state, now).iter().filter(|transfer| transfer.state != "lent") {
            figures.open_transfers += 1;
            let age = Duration::from_millis(transfer.age_ms.unsigned_abs());
            figures.oldest_open_transfer = figures.oldest_open_transfer.max(age);
        }
        figures.binding_conflicts = self.conflicts(state).len();
        figures.assignment_drift = self.drift(state).iter().map(differences).sum();
        figures
    }
}
