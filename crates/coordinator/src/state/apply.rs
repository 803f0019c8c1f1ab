//! Applies log entries, and what a restore changes.

use bigfleet_proto::v1alpha1::ProviderEntry;
use bigfleet_types::{ClusterId, ShardId, UnixNanos};

use super::command::Command;
use super::limits;
use super::refusal::{Refusal, Unreadable, check_room};
use super::store::State;

/// The result of a command that was not refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Applied {
    /// How many shards, bindings, domains, slices or entries it changed; 0 when all was as asked already.
    Changed(usize),
    /// The new leader epoch.
    Epoch(i64),
    /// The clusters that stay bound to another shard, with that shard. The other clusters were bound.
    Conflicts(Vec<(ClusterId, ShardId)>),
}

impl State {
    /// Applies a committed entry, as made by [`Command::to_entry`]. The inner result is the proposer's.
    ///
    /// # Errors
    /// When the entry is corrupt or from a newer version. The replica must then stop.
    pub fn apply(&mut self, entry: &[u8]) -> Result<Result<Applied, Refusal>, Unreadable> {
        let (command, proposed_at) = Command::from_entry(entry)?;
        self.revision += 1;
        let result = command.validate().and_then(|()| self.execute(command, proposed_at));
        if result.is_err() {
            self.revision -= 1;
        }
        Ok(result)
    }

    fn execute(&mut self, command: Command, proposed_at: UnixNanos) -> Result<Applied, Refusal> {
        let changed = match command {
            Command::ObserveShard(seen) => self.observe_shard(&seen, proposed_at)?,
            Command::RemoveShard(remove) => self.remove_shard(&remove.shard)?,
            Command::BindClusters(bind) => {
                let (bound, conflicts) = self.bind_clusters(&bind)?;
                if !conflicts.is_empty() {
                    return Ok(Applied::Conflicts(conflicts));
                }
                bound
            }
            Command::UnbindCluster(unbind) => self.unbind_cluster(&unbind.cluster),
            Command::AssignDomains(assign) => self.assign_domains(&assign)?,
            Command::UnassignDomains(unassign) => self.unassign_domains(&unassign),
            Command::SetQuota(allocation) => self.set_quota(allocation)?,
            Command::MoveQuota(step) => self.move_quota(step)?,
            Command::UpsertProvider(entry) => self.upsert_provider(entry)?,
            Command::RemoveProvider(remove) => usize::from(self.providers.remove(&remove.name).is_some()),
            Command::BeginLeadership(_) => {
                self.epoch += 1;
                return Ok(Applied::Epoch(self.epoch));
            }
            Command::SetFeatureLevel(set) => {
                let raised = set.level > self.feature_level;
                self.feature_level = self.feature_level.max(set.level);
                usize::from(raised)
            }
            Command::ReconcileDomains(reconcile) => self.reconcile_domains(&reconcile)?,
            Command::AcceptAssignments(_) => {
                let held = self.held_since.take().is_some();
                if held {
                    self.require_verification(&self.shards.keys().cloned().collect());
                }
                usize::from(held)
            }
        };
        Ok(Applied::Changed(changed))
    }

    fn upsert_provider(&mut self, entry: ProviderEntry) -> Result<usize, Refusal> {
        let added = usize::from(!self.providers.contains_key(&entry.name));
        check_room("providers", self.providers.len() + added, limits::PROVIDERS)?;
        Ok(usize::from(self.providers.insert(entry.name.clone(), entry.clone()) != Some(entry)))
    }

    /// Prepares a state from a backup for use, at the wall-clock time `now`.
    ///
    /// The epoch and all revisions jump above whatever shards have seen since the backup. They are also raised to
    /// the time, so that a second restore of the same backup outranks the first. No shard gets a set or a transfer
    /// instruction until the assignments are accepted, because the shards' disks may be newer than the backup.
    pub fn restore(&mut self, now: UnixNanos) {
        // In microseconds the clock overtakes the fixed jump within about a second.
        let micros = now.0.max(0) / 1_000;
        self.epoch = (self.epoch + (1 << 20)).max(micros);
        let revision = (self.revision + (1 << 20)).max(micros.unsigned_abs());
        self.revision = revision;
        self.held_since = Some(revision);
        // A revision from after the backup says nothing about this state: only a new confirmation counts.
        self.require_verification(&self.shards.keys().cloned().collect());
        for shard in self.shards.values_mut() {
            shard.outgoing.values_mut().for_each(|outgoing| outgoing.revision = revision);
        }
        let tenures = self.domains.values_mut().flat_map(|values| values.values_mut());
        tenures.filter_map(|ownership| ownership.releasing.as_mut()).for_each(|(_, since)| *since = revision);
    }
}
