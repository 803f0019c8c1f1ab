//! The shard's ownership state: in memory, being written, and on disk.

pub(crate) mod cluster_view;
pub(crate) mod clusters;
pub(crate) mod evidence;
pub(crate) mod identities;
pub(crate) mod loans;
pub(crate) mod quotas;
pub(crate) mod reporting;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_engine::Action;
use bigfleet_proto::v1alpha1::ReportAck;
use bigfleet_proto::validate::machine::OwnIds;
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, NeedKey, UnixNanos, provider};

use self::evidence::Evidence;
use self::loans::LoanTimers;
use self::quotas::{Quotas, Usage};
use self::reporting::Reporting;
use crate::cause::Cause;
use crate::control::state::inventory::operation::{Poll, Stage};
use crate::control::state::inventory::record::Record;
use crate::control::state::obstacle::Obstacle;
use crate::ownership::{Settings, State, quota_region};
use crate::providers::Routes;

/// The ownership state of one process.
#[derive(Debug)]
pub(crate) struct Ownership {
    /// `None` until `Control::start_ownership`, which means that the shard owns all machines and serves all
    /// clusters.
    pub(crate) own_ids: Option<OwnIds>,
    pub(crate) settings: Settings,
    pub(crate) state: State,
    /// Counts the changes of `state`.
    pub(crate) version: u64,
    /// The state on disk, and its version.
    pub(crate) durable: (u64, State),
    pub(crate) writing: Option<(u64, State)>,
    /// Machines that may have to leave the inventory. They stay while a call on them is open.
    pub(crate) departing: BTreeSet<MachineId>,
    /// Machines gained by a transfer. Only a Get that began afterwards is fresh enough to admit one.
    pub(crate) awaited: BTreeSet<MachineId>,
    /// Machines that came back from a loan and are not in the inventory yet, with the region whose quota they
    /// use.
    pub(crate) returning: BTreeMap<MachineId, String>,
    /// A copy of the routes of `Providers`.
    pub(crate) routes: Routes,
    /// For clusters with machines that another shard bound: that shard.
    pub(crate) bound_elsewhere: BTreeMap<ClusterId, Arc<str>>,
    /// Clusters that were moved here and whose machines the next whole List brings.
    pub(crate) arriving: BTreeSet<ClusterId>,
    /// The clusters of the stored state that have not reported to this process.
    pub(crate) absent: BTreeSet<String>,
    /// When the session of each cluster was last refused.
    pub(crate) refused: BTreeMap<ClusterId, UnixNanos>,
    /// The answer that ends a recovery. It is applied after a List, which describes the machines that it names.
    pub(crate) recovery: Option<ReportAck>,
    /// The providers whose machines have not been searched for presumed loans since the recovery.
    pub(crate) unchecked_for_loans: BTreeSet<usize>,
    pub(crate) evidence: Evidence,
    /// Whether the last write of the state failed.
    pub(crate) is_write_failing: bool,
    pub(crate) quotas: Quotas,
    pub(crate) loans: LoanTimers,
    pub(crate) reporting: Reporting,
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
            routes: Routes::default(),
            bound_elsewhere: BTreeMap::new(),
            arriving: BTreeSet::new(),
            absent: BTreeSet::new(),
            refused: BTreeMap::new(),
            recovery: None,
            unchecked_for_loans: BTreeSet::new(),
            evidence: Evidence::default(),
            is_write_failing: false,
            quotas: Quotas::default(),
            loans: LoanTimers::default(),
            reporting: Reporting::default(),
        }
    }
}

impl Ownership {
    /// Whether this shard owns the machine when it is unbound, or would after a drain.
    pub(crate) fn owns_unbound(&self, machine: &Machine) -> bool {
        self.state.owns_unbound(machine) && self.durable.1.owns_unbound(machine)
    }

    /// Whether the machine belongs in the inventory. That includes bound machines without an owner, which
    /// [`Self::serves`] protects until their cluster reports here.
    pub(crate) fn owns(&self, machine: &Machine) -> bool {
        match &machine.cluster {
            Some(cluster) => machine.other_owner().is_none() && !self.has_given_up(cluster),
            None => self.owns_unbound(machine),
        }
    }

    /// Whether the cluster has reported to this shard, before a restart too, or was moved here.
    pub(crate) fn serves(&self, cluster: &ClusterId) -> bool {
        self.own_ids.is_none() || self.state.clusters.contains(cluster.as_str()) || self.has_adopted(cluster)
    }

    /// The providers that may have bound machines, according to the stored state.
    pub(crate) fn providers_in_use(&self) -> BTreeSet<String> {
        let unnamed =
            || BTreeSet::from_iter((!self.state.clusters.is_empty()).then(|| provider::DEFAULT.to_owned()));
        self.state.extension.providers_in_use.clone().unwrap_or_else(unnamed)
    }

    pub(crate) fn coordinator_term(&self) -> i64 {
        self.state.coordinator_term
    }

    pub(crate) fn awaits(&self, id: &MachineId) -> bool {
        self.awaited.contains(id)
    }

    /// A Get of the machine was answered. Returns whether it was awaited.
    pub(crate) fn stop_awaiting(&mut self, id: &MachineId) -> bool {
        self.awaited.remove(id)
    }

    /// Notes a machine that is not admitted to the inventory.
    pub(crate) fn skip(&mut self, machine: &Machine) {
        if let (Some(cluster), Some(owner)) = (&machine.cluster, machine.other_owner()) {
            self.bound_elsewhere.insert(cluster.clone(), owner.clone());
        }
    }

    /// Why the shard has no machines at all, if that is for lack of domains.
    pub(crate) fn lack_of_domains(&self, now: UnixNanos) -> Option<Obstacle> {
        if self.state.extension.recovering {
            let message = "this shard started with an empty data directory, and uses no free machine until the \
                           coordinator has sent its assignments; check that it reaches the coordinator";
            return Some(Obstacle::new(Cause::NoDomains, message, now));
        }
        let message = "this shard has no domain, so it owns no free machine; assign one with `bigfleet ctl assign-domain`";
        let assignment = &self.state.assignment;
        (assignment.restricted && assignment.domain_count() == 0)
            .then(|| Obstacle::new(Cause::NoDomains, message, now))
    }
}

/// Whether a call on the machine is being prepared, or its outcome is unknown.
pub(crate) fn has_open_call(record: &Record) -> bool {
    record
        .in_flight
        .as_ref()
        .is_some_and(|in_flight| !matches!(in_flight.stage, Stage::Poll(Poll { unconfirmed: None, .. })))
}

impl Ownership {
    /// The slices that buying this machine would count against, with their positions.
    fn slices_of<'a>(&'a self, machine: &'a Machine) -> impl Iterator<Item = (usize, &'a Usage)> + Clone {
        let is_borrowed = || self.state.transfers.borrowed().contains_key(machine.id.as_str());
        let covers = move |usage: &Usage| {
            quota_region(machine)
                .is_some_and(|region| usage.covers(self.routes.of_machine(machine.id.as_str()), region))
                && !is_borrowed()
        };
        self.quotas.slices.iter().enumerate().filter(move |(_, usage)| covers(usage))
    }

    /// Takes one machine out of `room`.
    ///
    /// # Errors
    /// The position of a slice that has no room for it.
    pub(crate) fn reserve_quota(&self, room: &mut [usize], machine: &Machine) -> Result<(), usize> {
        let slices = self.slices_of(machine).map(|(at, _)| at);
        if let Some(full) = slices.clone().find(|at| room[*at] == 0) {
            return Err(full);
        }
        slices.for_each(|at| room[at] -= 1);
        Ok(())
    }

    /// Whether the quota allows this Provision to start.
    pub(crate) fn may_buy(&self, action: &Action, machine: &Machine) -> bool {
        self.slices_of(machine).all(|(_, usage)| usage.room() > 0)
            && action.need_key.as_ref().is_none_or(|key| self.oversized_gang(key).is_none())
    }

    /// Why nothing is bought for a gang.
    pub(crate) fn oversized_gang(&self, key: &NeedKey) -> Option<&Obstacle> {
        self.quotas.oversized_gangs.get(key)
    }

    /// Why a slot is withheld from the engine.
    pub(crate) fn withholds<'a>(&'a self, slot: &'a Machine) -> Option<&'a Obstacle> {
        self.slices_of(slot).find_map(|(_, usage)| usage.withheld.as_ref())
    }

    pub(crate) fn withheld_offerings(&self) -> impl Iterator<Item = (&Arc<Machine>, Obstacle)> {
        self.quotas.withheld_offerings.iter().map(|(slot, obstacle)| (slot, obstacle.clone()))
    }

    /// The region whose slices count a machine of the inventory.
    pub(crate) fn charge_of<'a>(&self, machine: &'a Machine) -> Option<&'a str> {
        let (id, transfers) = (machine.id.as_str(), &self.state.transfers);
        // A machine of a cluster that has left counts until its operation ends, because it stays here if that fails.
        let is_own = |cluster| self.serves(cluster) || self.departing.contains(&machine.id);
        // A machine that was returned to its cluster has a host, although the provider may name none.
        let counts = (machine.host.is_some()
            || matches!(machine.state, MachineState::Creating | MachineState::Configured))
            && machine.cluster.as_ref().is_none_or(is_own)
            && !transfers.lent().contains(id)
            && !transfers.borrowed().contains_key(id);
        quota_region(machine).filter(|_| counts)
    }
}
