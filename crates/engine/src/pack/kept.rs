//! The packings of an earlier decision, which a pass continues.
//!
//! A tight packing is hard to find again. Planning from scratch whenever one of its machines has joined would buy more
//! each time, and move pods between the machines that are coming.

use bigfleet_types::MachineState;
use bigfleet_types::placement::Unit;

use crate::base::hash::{Map, Set};
use crate::base::index::{RowIx, Slot};
use crate::demand::{Mode, Row};
use crate::model::decision::Packing;
use crate::pass::Pass;

/// The pods of one row that were planned for machines which are joining or Idle now.
#[derive(Debug, Default, Clone)]
pub(super) struct KeptLoads {
    /// A machine, the index of a present unit, and a number of pods. No unit has more than its count.
    pub(super) loads: Vec<(Slot, usize, u64)>,
    /// Whether some of the planned pods no longer wait.
    pub(super) has_shrunk: bool,
}

impl KeptLoads {
    /// `packings` are sorted by key.
    pub(super) fn of(pass: &Pass<'_>, packings: &[Packing], row: &Row) -> Self {
        let (fleet, mut kept) = (pass.fleet, Self::default());
        let key = (pass.symbols.name(row.cluster), row.need.profile.fingerprint(), &row.need.group);
        let found = packings.binary_search_by(|Packing { key: other, .. }| {
            (&other.cluster, other.fingerprint, &other.group).cmp(&key)
        });
        let Some((at, demand)) = found.ok().zip(row.units.as_ref()) else { return kept };
        let is_coming = |slot: &Slot| match fleet.state(*slot) {
            MachineState::Idle => fleet.eligibility(*slot).acquirable,
            MachineState::Creating | MachineState::Configuring | MachineState::Configured => {
                fleet.owner(*slot).cluster == row.cluster && fleet.node_use(*slot).is_none()
            }
            _ => false,
        };
        // Two units may be alike, so each is matched once.
        let mut unmatched: Vec<Option<&Unit>> = demand.units.iter().map(Some).collect();
        for planned in &packings[at].units {
            let is_same = |unit: &Unit| {
                unit.max_per_machine == planned.unit.max_per_machine
                    && unit.resources == planned.unit.resources
            };
            let unit = unmatched.iter().position(|unit| unit.is_some_and(is_same));
            let mut left = unit.and_then(|unit| unmatched[unit].take()).map_or(0, |unit| unit.count);
            for placed in &planned.machines {
                let Some(slot) = fleet.ids.find(placed.machine.as_str()).filter(is_coming) else { continue };
                let pods = placed.pods.min(left);
                left -= pods;
                kept.has_shrunk |= pods < placed.pods;
                kept.loads.extend(unit.filter(|_| pods > 0).map(|unit| (slot, unit, pods)));
            }
        }
        kept
    }

    /// Subtracts its pods from numbers by unit.
    pub(super) fn subtract_from(&self, pods: &mut [u64]) {
        self.loads.iter().for_each(|(_, unit, kept)| pods[*unit] = pods[*unit].saturating_sub(*kept));
    }
}

/// The Idle machines that rows count on. A machine is Idle between its Create and its Configure. Only a higher priority
/// may take it then: any other row would get a machine of the wrong size, and make its row buy and wait again.
#[derive(Debug, Default)]
pub(super) struct IdleHolds {
    /// Those that are not hidden yet, the highest priority last.
    waiting: Vec<(i32, RowIx, Slot)>,
    hidden: Set<Slot>,
    /// By row. Rows may share a machine, and the first of them to be packed frees it.
    held: Map<RowIx, Vec<Slot>>,
    packed: Set<RowIx>,
}

impl IdleHolds {
    pub(super) fn of(pass: &Pass<'_>, packings: &[Packing]) -> Self {
        let (fleet, mut waiting) = (pass.fleet, Vec::new());
        let is_idle = |slot: Slot| fleet.state(slot) == MachineState::Idle;
        for Packing { key, units } in packings {
            let mut placed = units.iter().flat_map(|unit| &unit.machines);
            if !placed.any(|placed| fleet.ids.find(placed.machine.as_str()).is_some_and(is_idle)) {
                continue;
            }
            let rows = pass.demand.of_cluster(&key.cluster).into_iter().flat_map(|cluster| &cluster.plain);
            let found = rows.filter_map(|ix| Some((*ix, pass.demand.row(*ix)?))).find(|(_, row)| {
                row.mode() == Mode::Packed
                    && row.need.profile.fingerprint() == key.fingerprint
                    && row.need.group == key.group
            });
            let Some((ix, row)) = found else { continue };
            let slots = KeptLoads::of(pass, packings, row).loads.into_iter().map(|(slot, ..)| slot);
            waiting.extend(slots.filter(|slot| is_idle(*slot)).map(|slot| (pass.priority(row), ix, slot)));
        }
        waiting.sort_unstable();
        Self { waiting, ..Self::default() }
    }

    /// Hides the machines that a row must not take, and frees those of `packed`: the row, or all of its gang. Returns
    /// whether any was freed.
    pub(super) fn before_packing(
        &mut self,
        pass: &mut Pass<'_>,
        row: &Row,
        packed: impl Iterator<Item = RowIx>,
    ) -> bool {
        if self.waiting.is_empty() && self.hidden.is_empty() {
            return false;
        }
        // A floor goes before every priority.
        if !pass.budgets.floors_only && !pass.budgets.is_below_floor(row.cluster) {
            let priority = pass.priority(row);
            pass.serve_nobody();
            while let Some((_, holder, slot)) = self.waiting.pop_if(|(held_at, ..)| *held_at >= priority) {
                if !self.packed.contains(&holder) && !pass.is_claimed(slot) {
                    pass.claim(slot);
                    self.hidden.insert(slot);
                }
                self.held.entry(holder).or_default().push(slot);
            }
        }
        let hidden = self.hidden.len();
        for holder in packed {
            self.packed.insert(holder);
            let slots = self.held.remove(&holder).into_iter().flatten();
            slots.filter(|slot| self.hidden.remove(slot)).for_each(|slot| pass.unclaim(slot));
        }
        self.hidden.len() < hidden
    }

    /// Frees the machines of the rows that were not packed.
    pub(super) fn release(self, pass: &mut Pass<'_>) {
        self.hidden.into_iter().for_each(|slot| pass.unclaim(slot));
    }
}
