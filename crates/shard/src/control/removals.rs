//! The one way by which machines leave the inventory, and its guard.
//!
//! A provider that is briefly empty lacks machines in its List, names them in `removed_ids` and answers NOT_FOUND for them.
//! None of these removes a machine by itself: all meet here after a List, where many at once need three full Lists that agree.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::{MachineId, UnixNanos};
use tracing::{error, warn};

use super::Control;
use super::config::{GUARD_LISTS, GUARD_REMOVALS, SETTLED_FOR};
use crate::io::Known;

/// Machines that may be gone.
#[derive(Debug, Default)]
pub(super) struct Removals {
    /// Machines that we hold and the provider's Lists lack.
    pub(super) absent: BTreeSet<MachineId>,
    /// Absent machines and machines in transition for which Gets answer NOT_FOUND.
    unknown: BTreeMap<MachineId, Unknown>,
    /// The last full List had a record without an id, which may be that of an absent machine.
    pub(super) has_nameless: bool,
    held: Option<Held>,
    /// Machines that were removed although Lists still had them, and when. Those Lists are behind.
    denied: BTreeMap<MachineId, UnixNanos>,
}

#[derive(Debug, Default)]
struct Unknown {
    /// A List has had the machine since the first NOT_FOUND.
    listed: bool,
    /// A Get answered NOT_FOUND after that List, so the provider was not merely empty for a moment.
    confirmed: bool,
}

/// Removals that wait for more Lists to agree.
#[derive(Debug)]
struct Held {
    missing: BTreeSet<MachineId>,
    lists: u32,
}

impl Removals {
    /// A Get found the machine.
    pub(super) fn found(&mut self, id: &MachineId) {
        self.unknown.remove(id);
    }

    pub(super) fn is_unknown(&self, id: &MachineId) -> bool {
        self.unknown.contains_key(id)
    }

    pub(super) fn is_denied(&self, now: UnixNanos, id: &MachineId) -> bool {
        self.denied.get(id).is_some_and(|since| now.since(*since) < SETTLED_FOR)
    }

    pub(super) fn is_holding(&self) -> bool {
        self.held.is_some()
    }

    /// Whether only a full List can settle what is pending.
    pub(super) fn needs_full_list(&self) -> bool {
        self.is_holding() || !self.unknown.is_empty()
    }

    /// Of `missing`, those that may be removed from a fleet of this size now.
    fn guard(&mut self, missing: BTreeSet<MachineId>, fleet: usize, is_delta: bool) -> BTreeSet<MachineId> {
        let held = self.held.take();
        if missing.len() < GUARD_REMOVALS || missing.len() * 10 <= fleet {
            return missing;
        }
        let agreed = held.map(|held| Held { missing: &held.missing & &missing, ..held });
        let mut held = agreed.filter(|held| !held.missing.is_empty()).unwrap_or(Held { missing, lists: 0 });
        held.lists += u32::from(!is_delta);
        let (missing, lists) = (held.missing.len(), held.lists);
        if lists >= GUARD_LISTS {
            warn!(missing, "{GUARD_LISTS} full Lists in a row lack these machines; they are removed");
            return held.missing;
        }
        error!(
            missing,
            inventory = fleet,
            lists,
            "the provider lacks many machines; they stay until {GUARD_LISTS} full Lists in a row agree"
        );
        self.held = Some(held);
        BTreeSet::new()
    }
}

impl Control {
    /// Two calls in a row answered NOT_FOUND for a machine in transition, or one for a machine that the List lacks.
    pub(super) fn not_found(&mut self, now: UnixNanos, id: &MachineId) {
        let unknown = self.removals.unknown.entry(id.clone()).or_default();
        unknown.confirmed = unknown.listed;
        self.list_early(now);
    }

    /// Removes what is gone according to the List that was asked for at `generation`. Returns whether anything was.
    pub(super) fn remove_missing(
        &mut self,
        now: UnixNanos,
        generation: u64,
        known: &Known,
        is_delta: bool,
    ) -> bool {
        let (removals, fleet) = (&mut self.removals, &self.fleet);
        removals.denied.retain(|_, since| now.since(*since) < SETTLED_FOR);
        removals.absent.retain(|id| fleet.get(id).is_some() && !known.contains(id));
        removals.unknown.retain(|id, _| {
            removals.absent.contains(id) || fleet.get(id).is_some_and(|record| record.flight.is_some())
        });
        let is_older = |id: &&MachineId| fleet.get(id).is_some_and(|record| record.inserted <= generation);
        let mut missing: BTreeSet<MachineId> = removals.absent.iter().filter(is_older).cloned().collect();
        for (id, unknown) in removals.unknown.iter_mut().filter(|_| !is_delta) {
            unknown.listed = known.contains(id);
            if unknown.confirmed {
                missing.insert(id.clone());
            }
        }
        let mut gone = removals.guard(missing, fleet.len(), is_delta);
        // The Gets on a machine in transition see more than a List does.
        gone.retain(|id| {
            removals.is_unknown(id) || fleet.get(id).is_some_and(|record| record.flight.is_none())
        });
        if removals.has_nameless {
            gone.extract_if(.., |id| !removals.is_unknown(id)).for_each(|id| self.gets.recheck(id));
        }
        let held = removals.held.as_ref().map_or(0, |held| held.missing.len());
        self.metrics.removals_quarantined.set(i64::try_from(held).unwrap_or(i64::MAX));
        for id in &gone {
            warn!(machine = %id, "the provider no longer has this machine; removed");
            if self.removals.unknown.remove(id).is_some() && known.contains(id) {
                self.removals.denied.insert(id.clone(), now);
            }
            self.remove(now, id);
        }
        !gone.is_empty()
    }
}
