//! After a restore: how the shards' sets differ from the state, and the commands that end the hold.
//!
//! A domain stays granted only to a shard that holds it already. All others are withheld until every shard has
//! confirmed a set from after the restore, so accepting never widens a set before the other sets have narrowed.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::accept_assignments_request::Source;
use bigfleet_proto::v1alpha1::{AssignDomain, AssignmentDriftEntry, AssignmentSet, QuotaAllocation};
use bigfleet_types::ShardId;

use super::memory::{Leader, Peer};
use super::report::TAKES_SETS;
use crate::state::command::{AcceptAssignments, ReconcileDomains, UnassignDomains};
use crate::state::{Command, Domain, QuotaKey, Refusal, RefusalKind, State, limits, specificity};

fn domains(list: &[AssignDomain]) -> impl Iterator<Item = Domain> {
    list.iter().map(|domain| Domain::new(&domain.topology_key, &domain.topology_value))
}

pub(super) fn drift_of(state: &State, id: &ShardId, held: Option<&AssignmentSet>) -> AssignmentDriftEntry {
    let mut entry = AssignmentDriftEntry { shard_id: id.to_string(), ..AssignmentDriftEntry::default() };
    let (Some(held), Some(shard)) = (held, state.shard(id.as_str())) else { return entry };
    let on_shard: BTreeSet<_> = domains(&held.domains).collect();
    let assigned = &shard.granted | &shard.withheld;
    entry.reported = true;
    entry.only_on_shard = on_shard.difference(&assigned).map(Into::into).collect();
    entry.only_in_coordinator = assigned.difference(&on_shard).map(Into::into).collect();
    let (mut theirs, ours) = (held.quotas.clone(), state.slices_of(id.as_str()));
    theirs.sort_by(|a, b| (&a.provider, &a.region).cmp(&(&b.provider, &b.region)));
    if theirs != ours {
        (entry.shard_quotas, entry.coordinator_quotas) = (theirs, ours);
    }
    entry
}

/// The number of domains that differ, plus one if the slices do.
pub(super) fn differences(entry: &AssignmentDriftEntry) -> usize {
    let quotas = usize::from(entry.shard_quotas != entry.coordinator_quotas);
    entry.only_on_shard.len() + entry.only_in_coordinator.len() + quotas
}

/// By domain, the shards that hold it, and whether each may go on acting on it.
type Holders<'a> = BTreeMap<Domain, Vec<(&'a ShardId, bool)>>;

impl Leader {
    /// For each shard, by id, how its set differs from the restored state. Empty unless the state is held.
    #[must_use]
    pub fn drift(&self, state: &State) -> Vec<AssignmentDriftEntry> {
        let shards = state.shards().filter(|_| state.is_held());
        shards.map(|(id, _)| drift_of(state, id, self.held(state, id))).collect()
    }

    fn held(&self, state: &State, id: &ShardId) -> Option<&AssignmentSet> {
        self.peer(state, id.as_str())?.held.as_ref()
    }

    /// The set on a shard's disk, unless that disk was lost or is older than the backup.
    fn trusted(&self, state: &State, id: &ShardId) -> Option<&AssignmentSet> {
        let confirmed = state.shard(id.as_str())?.confirmed;
        let is_blank = |set: &AssignmentSet| set.revision == 0 && set.domains.is_empty();
        self.held(state, id).filter(|set| set.revision >= confirmed && !is_blank(set))
    }

    /// The commands that end the hold after a restore; none if there is no hold. Commit them in order, and stop at
    /// the first failure. `source` says whose domains and slices win where they differ. A shard's disk that is
    /// blank or older than the backup never wins.
    ///
    /// # Errors
    /// `Aborted`, unless `force` is set, while a shard has not sent its set or there are signs of an unknown shard.
    pub fn accept_assignments(
        &self,
        state: &State,
        source: Source,
        force: bool,
    ) -> Result<Vec<Command>, Refusal> {
        if !state.is_held() {
            return Ok(Vec::new());
        }
        let holders = self.holders(state);
        if let Some(problem) = self.why_holders_unknown(state, source, &holders).filter(|_| !force) {
            let message = format!(
                "{problem}; wait until every shard has reported, or use --force if all others are stopped"
            );
            return Err(RefusalKind::Aborted.because(message));
        }
        let mut commands = self.domain_corrections(state, source, &holders);
        if source == Source::Shards {
            commands.extend(self.held_quotas(state).map(Command::SetQuota));
        }
        commands.extend(self.bindings_of_moved_clusters(state));
        commands.push(Command::AcceptAssignments(AcceptAssignments {}));
        Ok(commands)
    }

    fn holders<'a>(&self, state: &'a State) -> Holders<'a> {
        let mut holders = Holders::new();
        for (id, shard) in state.shards() {
            if self.peer(state, id.as_str()).is_some_and(|peer| !peer.can(TAKES_SETS)) {
                // It cannot say what it holds, and is sent its domains again anyway.
                for domain in shard.granted.union(&shard.withheld) {
                    holders.entry(domain.clone()).or_default().push((id, shard.granted.contains(domain)));
                }
            }
            let Some(held) = self.held(state, id) else { continue };
            // The new set may lack one of its exclusions, so a domain that could contain one is withheld at first.
            let finest_excluded = held.excluded_domains.iter().map(|d| specificity(&d.topology_key)).min();
            for domain in domains(&held.domains).collect::<BTreeSet<_>>() {
                let safe = finest_excluded.is_none_or(|excluded| specificity(&domain.key) <= excluded);
                holders.entry(domain).or_default().push((id, safe));
            }
        }
        holders
    }

    /// A reason to think that some shard holds machines which this leader does not know about.
    fn why_holders_unknown(&self, state: &State, source: Source, holders: &Holders<'_>) -> Option<String> {
        let is_known = |peer: &Peer| peer.held.is_some() || !peer.can(TAKES_SETS);
        if let Some((id, _)) =
            state.shards().find(|(id, _)| !self.peer(state, id.as_str()).is_some_and(is_known))
        {
            return Some(format!("shard {id} has not sent its assignments to this leader"));
        }
        let peers = || self.registered_peers(state).map(|(_, peer)| peer);
        let mut transfers = peers().flat_map(|peer| peer.transfers.values());
        if let Some((transfer, _)) = transfers.find(|(transfer, _)| !state.has_shard(&transfer.peer_shard_id))
        {
            return Some(format!(
                "shard {} takes part in a transfer but is not registered",
                transfer.peer_shard_id
            ));
        }
        let assigned = state.shards().flat_map(|(_, shard)| shard.granted.union(&shard.withheld)).cloned();
        let follows_backup = |id| source != Source::Shards || self.trusted(state, id).is_none();
        let regranted =
            assigned.filter(|d| state.owner(d).is_some_and(|(id, new)| !new && follows_backup(id)));
        let excluded = peers().flat_map(|peer| &peer.held).flat_map(|held| domains(&held.excluded_domains));
        let orphan = regranted.chain(excluded).find(|domain| !holders.contains_key(domain))?;
        Some(format!("no known shard holds domain {orphan}, so one that the backup lacks may have it"))
    }

    fn domain_corrections(&self, state: &State, source: Source, holders: &Holders<'_>) -> Vec<Command> {
        let assigned = state.shards().flat_map(|(_, shard)| shard.granted.union(&shard.withheld));
        // By new owner and whether it is granted.
        let mut changes: BTreeMap<Option<(&ShardId, bool)>, Vec<_>> = BTreeMap::new();
        for domain in assigned.chain(holders.keys()).collect::<BTreeSet<_>>() {
            let holders = holders.get(domain).map_or(&[][..], Vec::as_slice);
            let recorded = state.owner(domain);
            let owner = match recorded {
                _ if source != Source::Shards => recorded.map(|(id, _)| id),
                // An assignment made since the restore is newer than any disk. A shard without a trusted
                // set keeps its domains.
                Some((id, new)) if new || holders.iter().any(|(holder, _)| *holder == id) => Some(id),
                Some((id, _)) if holders.is_empty() && self.trusted(state, id).is_none() => Some(id),
                _ => holders.first().map(|(id, _)| *id),
            };
            let wanted = owner.map(|id| (id, holders == [(id, true)]));
            let is_granted =
                |id: &ShardId| state.shard(id.as_str()).is_some_and(|s| s.granted.contains(domain));
            if wanted != recorded.map(|(id, _)| (id, is_granted(id))) {
                changes.entry(wanted).or_default().push(domain.into());
            }
        }
        let batches = changes
            .iter()
            .flat_map(|(wanted, all)| all.chunks(limits::BATCH).map(move |b| (wanted, b.to_vec())));
        let command = |(wanted, domains): (&Option<(&ShardId, bool)>, _)| match *wanted {
            Some((id, granted)) => {
                Command::ReconcileDomains(ReconcileDomains { shard: id.to_string(), domains, granted })
            }
            None => Command::UnassignDomains(UnassignDomains { domains, force: false }),
        };
        batches.map(command).collect()
    }

    /// Every allocation, with the slices that the shards hold. A shard without a trusted set keeps the state's.
    fn held_quotas(&self, state: &State) -> impl Iterator<Item = QuotaAllocation> {
        let mut all: BTreeMap<QuotaKey, BTreeMap<String, i32>> =
            state.quotas().map(|old| ((old.provider, old.region), BTreeMap::new())).collect();
        for (id, _) in state.shards() {
            let slices = self
                .trusted(state, id)
                .map_or_else(|| state.slices_of(id.as_str()), |held| held.quotas.clone());
            for slice in slices {
                all.entry((slice.provider, slice.region)).or_default().insert(id.to_string(), slice.limit);
            }
        }
        // A shard without a slice has no limit. If others have theirs, it has only missed the set with its own.
        for old in state.quotas() {
            let held = all.get_mut(&(old.provider, old.region)).filter(|held| !held.is_empty());
            let Some(held) = held else { continue };
            for (id, limit) in old.per_shard {
                held.entry(id).or_insert(limit);
            }
        }
        all.into_iter().map(|((provider, region), per_shard)| QuotaAllocation { provider, region, per_shard })
    }
}
