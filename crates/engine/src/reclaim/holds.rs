//! Idle holds: when each Idle machine may be deleted.

use std::collections::BTreeSet;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::base::hash::Map;
use crate::base::index::{PlaceIx, Slot};
use crate::fleet::Fleet;
use crate::model::place::Place;
use crate::model::policy::Policy;

/// Indexes Idle machines by the end of their hold. An entry is recomputed when its machine changes.
#[derive(Debug, Default)]
pub(crate) struct Holds {
    ends: BTreeSet<(UnixNanos, Slot)>,
    of: Map<Slot, UnixNanos>,
}

/// Since when a machine has been Idle, and its hold. `None` if it is not a releasable Idle machine, or is
/// held for ever.
pub(super) fn hold(fleet: &Fleet, slot: Slot, policy: &Policy) -> Option<(UnixNanos, Duration)> {
    if !fleet.releasable(slot) || !matches!(fleet.place(slot)?, Place::Idle | Place::Held) {
        return None;
    }
    Some((fleet.idle_since(slot)?, fleet.classes.get(fleet.class(slot)).traits.idle_hold(policy)?))
}

impl Holds {
    /// Builds the index from all Idle machines.
    pub(crate) fn reset(&mut self, fleet: &Fleet, policy: &Policy) {
        let idle = fleet.pools.all().filter(|pool| matches!(pool.place, PlaceIx::IDLE | PlaceIx::HELD));
        let held = idle.filter(|pool| fleet.classes.get(pool.class).traits.idle_hold(policy).is_some());
        let slots = held.flat_map(|pool| pool.members().iter().copied());
        let end = |slot| hold(fleet, slot, policy).map(|(since, hold)| (since.after(hold), slot));
        let ends: Vec<(UnixNanos, Slot)> = slots.filter_map(end).collect();
        self.of = ends.iter().map(|(end, slot)| (*slot, *end)).collect();
        self.ends = ends.into_iter().collect();
    }

    /// Updates the entries of machines that became Idle or stopped being Idle.
    pub(crate) fn catch_up(&mut self, fleet: &Fleet, policy: &Policy, slots: &[Slot]) {
        for slot in slots {
            if let Some(end) = self.of.remove(slot) {
                self.ends.remove(&(end, *slot));
            }
            if let Some((since, hold)) = hold(fleet, *slot, policy) {
                let end = since.after(hold);
                self.of.insert(*slot, end);
                self.ends.insert((end, *slot));
            }
        }
    }

    /// The machines, the earliest end first.
    pub(super) fn in_order(&self) -> impl Iterator<Item = Slot> {
        self.ends.iter().map(|(_, slot)| *slot)
    }
}
