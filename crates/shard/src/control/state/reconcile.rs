//! The progress of reconciliation with the provider's Lists.

pub(crate) mod host_queries;
pub(crate) mod lists;
pub(crate) mod removals;

use bigfleet_types::{MachineId, UnixNanos};

use self::host_queries::HostQueries;
use self::lists::Lists;
use self::removals::Removals;
use crate::control::state::context::Context;

/// The List schedule and the machines that may be gone.
#[derive(Debug, Default)]
pub(crate) struct Reconcile {
    pub(crate) lists: Lists,
    pub(crate) removals: Removals,
    pub(crate) host_queries: HostQueries,
}

impl Reconcile {
    /// Whether the first List has been applied. Once true, it stays true.
    pub(crate) fn is_ready(&self) -> bool {
        self.lists.last.is_some()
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
