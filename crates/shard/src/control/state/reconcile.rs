//! The progress of reconciliation with the provider's Lists.

pub(crate) mod host_queries;
pub(crate) mod lists;
pub(crate) mod removals;

use std::sync::Arc;

use bigfleet_types::{Machine, MachineId, UnixNanos};

use self::host_queries::HostQueries;
use self::lists::Lists;
use self::removals::Removals;
use crate::control::state::context::Context;
use crate::providers::Routes;

/// The Lists of all providers.
#[derive(Debug)]
pub(crate) struct Reconcile {
    /// By provider.
    pub(crate) sources: Vec<Source>,
    pub(crate) host_queries: HostQueries,
    /// When the start stops waiting for the first List of every provider.
    pub(crate) start_deadline: Option<UnixNanos>,
    pub(crate) has_started: bool,
}

/// One provider's List schedule and the machines that may be gone.
#[derive(Debug, Default)]
pub(crate) struct Source {
    pub(crate) lists: Lists,
    pub(crate) removals: Removals,
}

impl Reconcile {
    pub(crate) fn new(providers: usize) -> Self {
        let sources = (0..providers).map(|_| Source::default()).collect();
        Self { sources, host_queries: HostQueries::default(), start_deadline: None, has_started: false }
    }

    /// Whether enough Lists have been applied to decide. Once true, it stays true.
    pub(crate) fn is_ready(&self) -> bool {
        self.has_started
    }

    /// Whether the inventory has the machines of every provider. Once true, it stays true.
    pub(crate) fn is_complete(&self) -> bool {
        self.sources.iter().all(Source::is_counted)
    }

    /// When the shard becomes ready without another List.
    pub(crate) fn starts_at(&self) -> Option<UnixNanos> {
        if self.has_started || self.sources.iter().all(|source| source.lists.last.is_none()) {
            return None;
        }
        if self.is_complete() { Some(UnixNanos(i64::MIN)) } else { self.start_deadline }
    }

    /// The oldest of the providers' last Lists.
    pub(crate) fn last_list(&self) -> Option<UnixNanos> {
        self.sources.iter().filter_map(|source| source.lists.last).min()
    }

    /// A machine as last listed. A provider's records are not available while its next List is outstanding.
    pub(crate) fn listed(&self, routes: &Routes, id: &str) -> Option<&Arc<Machine>> {
        self.sources[routes.of_machine(id)?].lists.known.get(&MachineId::trusted(id))
    }

    pub(crate) fn list_now(&mut self, now: UnixNanos) {
        self.sources.iter_mut().for_each(|source| source.list_now(now));
    }
}

impl Source {
    pub(crate) fn is_counted(&self) -> bool {
        self.lists.last.is_some() || self.lists.is_disabled
    }

    /// Whether the inventory also has its machines in the domains and clusters that the shard has just gained.
    pub(crate) fn is_current(&self) -> bool {
        self.lists.is_disabled || (self.is_counted() && !self.lists.needs_whole && !self.lists.awaits_whole)
    }

    /// [`Self::list_now`], at most once per cycle interval.
    pub(crate) fn list_early(&mut self, ctx: &Context, now: UnixNanos) {
        if self.lists.at.is_some()
            && !self.removals.is_holding()
            && now.since(self.lists.early) >= ctx.config.cycle_interval
        {
            (self.lists.at, self.lists.early) = (Some(now), now);
        }
    }

    /// Makes the next List due now, unless the removal guard is holding, whose Lists must be spread over
    /// time.
    pub(crate) fn list_now(&mut self, now: UnixNanos) {
        if self.lists.at.is_some() && !self.removals.is_holding() {
            self.lists.at = Some(now);
        }
    }

    /// Records a NOT_FOUND: the second in a row for a machine in transition, or the first for a machine that
    /// the List lacks.
    pub(crate) fn on_not_found(&mut self, ctx: &Context, now: UnixNanos, id: &MachineId) {
        let unknown = self.removals.unknown.entry(id.clone()).or_default();
        unknown.confirmed = unknown.listed;
        self.list_early(ctx, now);
    }
}
