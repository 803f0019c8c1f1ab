//! Rotates the start of a List that has `max_results` but no cursor: it begins after the last machine of the previous
//! such List for the same states.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use bigfleet_types::MachineState;

use crate::table::Page;

/// The revision of the last machine returned, for each set of states.
#[derive(Debug, Default)]
pub(super) struct ListRotation(Mutex<BTreeMap<u16, u64>>);

impl ListRotation {
    /// Calls `list` with the revision to start after, and saves where its page ended. Callers are serialised.
    pub(super) fn take(&self, states: &BTreeSet<MachineState>, list: impl FnOnce(u64) -> Page) -> Page {
        let mut starts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let start = starts.entry(key(states)).or_default();
        let page = list(*start);
        *start = page.last;
        page
    }
}

/// Encodes `states` as a bit mask, so there are at most 512 keys.
fn key(states: &BTreeSet<MachineState>) -> u16 {
    states.iter().fold(0, |bits, state| bits | 1_u16.checked_shl(u32::from(state.number())).unwrap_or(0))
}
