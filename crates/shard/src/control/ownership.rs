//! Keeps the inventory to the machines that this shard owns, and hands changes of ownership to the disk.
//!
//! A loss takes effect at once and a gain only when it is on disk. A change is written only after the calls on the machines that
//! it takes away have ended, so everything that the disk says may be reported to the coordinator.

mod lending;
mod quota;
mod report;
mod summary;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_proto::gate::machine::{OwnIds, other_owner};
use bigfleet_types::{ClusterId, Machine, MachineId, ShardId, UnixNanos};
use tracing::{info, warn};

use super::Control;
use super::flight::{Stage, Watch};
use super::obstacle::{Cause, Obstacle};
use super::record::Record;
use crate::metrics::OwnershipMetrics;
use crate::ownership::{Error, Settings, State};

/// The ownership state of one process.
#[derive(Debug)]
pub(super) struct Ownership {
    /// `None` until [`Control::start_ownership`]: the shard owns all machines and serves all clusters.
    own_ids: Option<OwnIds>,
    settings: Settings,
    state: State,
    /// Counts the changes of `state`.
    version: u64,
    /// The state on disk, and its version.
    durable: (u64, State),
    writing: Option<(u64, State)>,
    /// Machines that may have to leave the inventory. They stay while a call on them is open.
    departing: BTreeSet<MachineId>,
    /// Machines gained by a transfer. Only a Get that began afterwards is fresh enough to admit one.
    awaited: BTreeSet<MachineId>,
    /// Machines that came back from a loan and are not in the inventory yet, with the region whose quota they use.
    returning: BTreeMap<MachineId, String>,
    /// Domains were gained. Their machines are admitted from a whole List that has not been requested yet.
    needs_whole_list: bool,
    /// For clusters with machines that another shard bound: that shard.
    bound_elsewhere: BTreeMap<ClusterId, Arc<str>>,
    quotas: quota::Quotas,
    loans: lending::Timers,
    reporting: report::Reporting,
    metrics: OwnershipMetrics,
}

impl Default for Ownership {
    fn default() -> Self {
        let settings = Settings::default();
        let state = State::new(settings.id.as_str());
        Self {
            own_ids: None,
            settings,
            durable: (0, state.clone()),
            state,
            version: 0,
            writing: None,
            departing: BTreeSet::new(),
            awaited: BTreeSet::new(),
            returning: BTreeMap::new(),
            needs_whole_list: false,
            bound_elsewhere: BTreeMap::new(),
            quotas: quota::Quotas::default(),
            loans: lending::Timers::default(),
            reporting: report::Reporting::default(),
            metrics: OwnershipMetrics::register(&mut Default::default()),
        }
    }
}

impl Ownership {
    /// Whether the machine is ours when it is unbound, or would be after a drain.
    pub(super) fn owns_unbound(&self, machine: &Machine) -> bool {
        self.state.owns_unbound(machine) && self.durable.1.owns_unbound(machine)
    }

    /// Whether the machine belongs in the inventory. That includes bound machines without an owner, which
    /// [`Self::serves`] protects until their cluster reports here.
    pub(super) fn owns(&self, machine: &Machine) -> bool {
        if machine.cluster.is_some() { other_owner(machine).is_none() } else { self.owns_unbound(machine) }
    }

    /// Whether the cluster has reported to this shard, before a restart too.
    pub(super) fn serves(&self, cluster: &ClusterId) -> bool {
        self.own_ids.is_none() || self.state.clusters.contains(cluster.as_str())
    }

    pub(super) fn coordinator_term(&self) -> i64 {
        self.state.coordinator_term
    }

    pub(super) fn awaits(&self, id: &MachineId) -> bool {
        self.awaited.contains(id)
    }

    /// A Get of the machine was answered. Returns whether it was awaited.
    pub(super) fn stop_awaiting(&mut self, id: &MachineId) -> bool {
        self.awaited.remove(id)
    }

    /// Whether a List may be older than our ownership of the machine.
    pub(super) fn list_may_predate(&self, id: &MachineId) -> bool {
        self.needs_whole_list || self.awaits(id)
    }

    pub(super) fn needs_whole_list(&self) -> bool {
        self.needs_whole_list
    }

    /// A List is being requested. Returns whether it has to be read whole.
    pub(super) fn take_whole_list(&mut self) -> bool {
        std::mem::take(&mut self.needs_whole_list)
    }

    /// Notes a machine that is not admitted to the inventory.
    pub(super) fn skip(&mut self, machine: &Machine) {
        if let (Some(cluster), Some(owner)) = (&machine.cluster, other_owner(machine)) {
            self.bound_elsewhere.insert(cluster.clone(), owner.clone());
        }
    }

    /// Why the shard has no machines at all, if that is for lack of domains.
    pub(super) fn lack_of_domains(&self, now: UnixNanos) -> Option<Obstacle> {
        let message = "this shard has no domain, so it owns no free machine; assign one with `bigfleet ctl assign-domain`";
        let assignment = &self.state.assignment;
        (assignment.restricted && assignment.domain_count() == 0)
            .then(|| Obstacle::new(Cause::NoDomains, message, now))
    }
}

/// Whether a call on the machine is being prepared, or its outcome is unknown.
fn has_open_call(record: &Record) -> bool {
    record
        .flight
        .as_ref()
        .is_some_and(|flight| !matches!(flight.stage, Stage::Watch(Watch { doubt: None, .. })))
}

impl Control {
    /// Limits the shard to its own machines. Call it before the first input. `stored` is what
    /// [`Self::take_ownership_write`] gave last, if anything.
    ///
    /// # Errors
    /// `stored` is corrupt, of a newer format or of another shard.
    pub fn start_ownership(&mut self, settings: Settings, stored: Option<&[u8]>) -> Result<(), Error> {
        let id = settings.id.as_str();
        let mut state = stored.map_or_else(|| Ok(State::new(id)), |bytes| State::decode(bytes, id))?;
        state.assignment.restricted |= settings.require_assignment;
        let former: Vec<ShardId> = state.former_ids.iter().map(|id| ShardId::trusted(id.as_str())).collect();
        let own_ids = OwnIds::new(former.iter().chain(&settings.adopt_machines_of).chain([&settings.id]));
        let ownership = &mut self.ownership;
        // A new id has to be on disk even if nothing else changes, or the next rename would forget it.
        ownership.version = u64::from(stored.is_some_and(|bytes| bytes != state.encode()));
        (ownership.own_ids, ownership.settings) = (Some(own_ids), settings);
        (ownership.durable, ownership.state) = ((0, state.clone()), state);
        self.recount_quotas();
        self.publish_ownership();
        Ok(())
    }

    /// Feeds these metrics of domains, quotas and transfers. Call it before [`Self::start_ownership`].
    #[must_use]
    pub fn with_ownership_metrics(mut self, metrics: OwnershipMetrics) -> Self {
        self.ownership.metrics = metrics;
        self
    }

    /// The shard ids whose bound machines are this shard's. Provider records have to pass the gate with them.
    #[must_use]
    pub fn own_ids(&self) -> OwnIds {
        self.ownership.own_ids.clone().unwrap_or_default()
    }

    /// A version and its bytes, when the stored state has to be replaced. Call it after each poll, and answer with
    /// [`Self::ownership_written`] or [`Self::ownership_write_failed`].
    pub fn take_ownership_write(&mut self) -> Option<(u64, Vec<u8>)> {
        let ownership = &mut self.ownership;
        let is_due = ownership.version > ownership.durable.0 && ownership.departing.is_empty();
        if !is_due || ownership.writing.is_some() || self.stopping {
            return None;
        }
        ownership.writing = Some((ownership.version, ownership.state.clone()));
        Some((ownership.version, ownership.state.encode()))
    }

    /// That version is safely on disk.
    pub fn ownership_written(&mut self, now: UnixNanos, version: u64) {
        let Some(written) = self.ownership.writing.take_if(|(writing, _)| *writing == version) else {
            return;
        };
        let (_, before) = std::mem::replace(&mut self.ownership.durable, written);
        let change = Change::between(&before, &self.ownership.durable.1);
        self.apply_ownership(now, &change);
    }

    /// The write failed. [`Self::take_ownership_write`] offers the state again.
    pub fn ownership_write_failed(&mut self) {
        self.ownership.writing = None;
        self.ownership.metrics.assignment_write_errors.inc();
    }

    /// Changes the state, and brings inventory and engine in line with it.
    fn edit_ownership(&mut self, now: UnixNanos, edit: impl FnOnce(&mut Self)) {
        let before = self.ownership.state.clone();
        edit(self);
        let state = &self.ownership.state;
        if *state == before {
            return;
        }
        if state.assignment != before.assignment {
            let (revision, domains) = (state.assignment.revision, state.assignment.domain_count());
            info!(
                revision,
                domains,
                quotas = state.assignment.quotas.len(),
                "new assignment from the coordinator"
            );
        }
        let change = Change::between(&before, state);
        self.ownership.version += 1;
        let lent = before.transfers.lendings().values().flat_map(|lending| &lending.machines);
        let returned = lent.filter(|(id, _)| !state.transfers.lent().contains(*id));
        self.ownership
            .returning
            .extend(returned.filter_map(|(id, lent)| {
                Some((MachineId::trusted(id.as_str()), lent.quota_region.clone()?))
            }));
        if state.assignment.quotas != before.assignment.quotas {
            self.recount_quotas();
        }
        self.apply_ownership(now, &change);
    }

    fn apply_ownership(&mut self, now: UnixNanos, change: &Change) {
        let mut affected = change.machines.clone();
        if change.gains_domains || change.loses_domains {
            affected.extend(self.fleet.iter().map(|(id, _)| id.clone()));
        }
        if change.gains_domains {
            self.ownership.needs_whole_list = true;
            self.list_now(now);
        }
        let ownership = &mut self.ownership;
        for id in &change.machines {
            if self.fleet.get(id).is_none() && !ownership.state.transfers.lent().contains(id.as_str()) {
                ownership.awaited.insert(id.clone());
                self.gets.recheck(id.clone());
            }
        }
        for id in &affected {
            let Some(record) = self.fleet.get(id) else { continue };
            let machine = record.machine.clone();
            if !self.ownership.owns_unbound(&machine) && (machine.cluster.is_none() || has_open_call(record))
            {
                self.ownership.departing.insert(id.clone());
            }
            self.recharge_quota(id);
            // Only a machine that stays ours after its drain is worth preempting.
            self.tell_engine(now, id, Some(&machine));
        }
        self.dirty |= !affected.is_empty();
        self.count_lent_quota();
        self.remove_departed(now);
        self.publish_ownership();
    }

    /// A machine was added, changed or removed.
    pub(super) fn track_ownership(&mut self, id: &MachineId) {
        if self.fleet.get(id).is_some_and(|record| !self.ownership.owns(&record.machine)) {
            self.ownership.departing.insert(id.clone());
        }
        self.recharge_quota(id);
    }

    /// Takes the machines that are no longer ours out of the inventory, unless a call on them is open.
    pub(super) fn remove_departed(&mut self, now: UnixNanos) {
        let fleet = &self.fleet;
        let is_settled = |id: &MachineId| !fleet.get(id).is_some_and(has_open_call);
        for id in self.ownership.departing.extract_if(.., is_settled).collect::<Vec<_>>() {
            if self.fleet.get(&id).is_some_and(|record| !self.ownership.owns(&record.machine)) {
                self.disown(now, &id);
            }
        }
    }

    /// Drops a machine that another shard has or will have.
    pub(super) fn disown(&mut self, now: UnixNanos, id: &MachineId) {
        self.remove(now, id);
        self.fleet.settle(id);
    }

    /// A roll-up of the cluster was accepted.
    pub(super) fn serve(&mut self, cluster: &ClusterId) {
        if self.ownership.serves(cluster) {
            return;
        }
        self.ownership.state.clusters.insert(cluster.to_string());
        self.ownership.version += 1;
        for id in self.fleet.of(cluster).cloned().collect::<Vec<_>>() {
            self.recharge_quota(&id);
        }
        if let Some(owner) = self.ownership.bound_elsewhere.get(cluster) {
            warn!(
                %cluster, %owner,
                "another shard bound machines to this cluster; this shard neither counts nor reclaims them. If the \
                 cluster has moved here, restart with --adopt-machines-of={owner}"
            );
        }
    }

    /// The work on ownership that a cycle begins with.
    pub(super) fn review_ownership(&mut self, now: UnixNanos) {
        self.review_loans(now);
        self.review_quotas(now);
    }

    /// After a List: repeats the Gets that failed, and forgets clusters that have neither a session nor a machine.
    pub(super) fn review_ownership_after_list(&mut self) {
        let ownership = &mut self.ownership;
        ownership.awaited.iter().for_each(|id| self.gets.recheck(id.clone()));
        let clusters = ownership.state.clusters.len();
        // A provider that is briefly empty at the start must not make us forget whom we serve.
        if self.fleet.len() > 0 {
            ownership.state.clusters.retain(|cluster| {
                let cluster = ClusterId::trusted(cluster.as_str());
                self.sessions.of(&cluster).is_some() || self.fleet.of(&cluster).next().is_some()
            });
        }
        ownership.version += u64::from(ownership.state.clusters.len() < clusters);
    }

    fn publish_ownership(&self) {
        let Ownership { state, durable: (_, durable), metrics, .. } = &self.ownership;
        let count = |n: usize| i64::try_from(n).unwrap_or(i64::MAX);
        metrics.assignment_revision.set(i64::try_from(durable.assignment.revision).unwrap_or(i64::MAX));
        metrics.domains.set(count(state.assignment.domain_count()));
        metrics.lent_machines.set(count(state.transfers.lent().len()));
        metrics.borrowed_machines.set(count(state.transfers.borrowed().len()));
    }
}

/// Which machines a change of state may concern.
struct Change {
    gains_domains: bool,
    loses_domains: bool,
    /// Those whose loan began or ended.
    machines: Vec<MachineId>,
}

impl Change {
    fn between(before: &State, after: &State) -> Self {
        let machines = after.transfers.differences(&before.transfers);
        Self {
            gains_domains: after.assignment.may_exceed(&before.assignment),
            loses_domains: before.assignment.may_exceed(&after.assignment),
            machines: machines.map(|id| MachineId::trusted(id.as_str())).collect(),
        }
    }
}
