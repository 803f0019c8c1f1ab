//! The removal guard.
//!
//! A provider that is briefly empty omits machines from its List, names them in `removed_ids` and answers
//! NOT_FOUND for them. None of these removes a machine directly. Removals are decided after a List. That of a
//! host must be confirmed by a Get, and many at once by three full Lists.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::{MachineId, UnixNanos};
use tracing::{error, warn};

use crate::control::state::config::{GUARD_LISTS, GUARD_REMOVALS, SETTLED_FOR};

/// Machines that may be gone.
#[derive(Debug, Default)]
pub(crate) struct Removals {
    /// Machines that are in the inventory but not in the provider's Lists.
    pub(crate) absent: BTreeSet<MachineId>,
    /// Absent machines and machines in transition for which Gets answer NOT_FOUND.
    pub(crate) unknown: BTreeMap<MachineId, Unknown>,
    /// The last full List had a record without an id, which may be that of an absent machine.
    pub(crate) has_record_without_id: bool,
    pub(crate) held: Option<Held>,
    /// When each machine was removed although Lists still contained it. Such Lists are lagging and are
    /// ignored for it.
    pub(crate) denied: BTreeMap<MachineId, UnixNanos>,
}

#[derive(Debug, Default)]
pub(crate) struct Unknown {
    /// A List has had the machine since the first NOT_FOUND.
    pub(crate) listed: bool,
    /// A Get answered NOT_FOUND after that List, so the provider was not merely empty for a moment.
    pub(crate) confirmed: bool,
}

/// Removals that wait for more Lists to agree.
#[derive(Debug)]
pub(crate) struct Held {
    pub(crate) missing: BTreeSet<MachineId>,
    lists: u32,
}

impl Removals {
    /// A Get found the machine.
    pub(crate) fn found(&mut self, id: &MachineId) {
        self.unknown.remove(id);
    }

    pub(crate) fn is_unknown(&self, id: &MachineId) -> bool {
        self.unknown.contains_key(id)
    }

    pub(crate) fn is_denied(&self, now: UnixNanos, id: &MachineId) -> bool {
        self.denied.get(id).is_some_and(|since| now.since(*since) < SETTLED_FOR)
    }

    pub(crate) fn is_holding(&self) -> bool {
        self.held.is_some()
    }

    /// Whether only a full List can resolve the pending removals.
    pub(crate) fn needs_full_list(&self) -> bool {
        self.is_holding() || self.unknown.keys().any(|id| !self.absent.contains(id))
    }

    /// Returns the machines of `missing` that may be removed now, given the size of the `inventory`.
    pub(crate) fn guard(
        &mut self,
        missing: BTreeSet<MachineId>,
        inventory: usize,
        is_delta: bool,
    ) -> BTreeSet<MachineId> {
        let held = self.held.take();
        if missing.len() < GUARD_REMOVALS || missing.len() * 10 <= inventory {
            return missing;
        }
        let agreed = held.map(|held| Held { missing: &held.missing & &missing, ..held });
        let mut held = agreed.filter(|held| !held.missing.is_empty()).unwrap_or(Held { missing, lists: 0 });
        held.lists += u32::from(!is_delta);
        let (missing, lists) = (held.missing.len(), held.lists);
        if lists >= GUARD_LISTS {
            warn!(
                missing,
                "machines are missing from {GUARD_LISTS} full Lists in a row; removing them from the \
                 inventory"
            );
            return held.missing;
        }
        error!(
            missing,
            inventory,
            lists,
            "many machines are missing from the provider's List; keeping them until {GUARD_LISTS} full \
             Lists in a row agree. Check the provider, unless you have just removed machines or pools from it"
        );
        self.held = Some(held);
        BTreeSet::new()
    }
}
