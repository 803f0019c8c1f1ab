//! Serves clusters below their floor first.
//!
//! A row has one place in the order, but its demand up to the floor goes before all other demand. So when such a row is
//! left unmet, a trial allocation serves only the floors. The machines that it takes are then reserved for their rows,
//! and allocation runs again in the usual order.

use super::outcome::Outcome;
use crate::base::hash::Map;
use crate::base::index::Slot;
use crate::model::step::RowHandle;
use crate::pack::Packer;
use crate::pass::Pass;

/// Whether serving the floors first could change an allocation.
pub(super) fn are_short(pass: &Pass<'_>, packer: &Packer<'_>, outcomes: &[Outcome]) -> bool {
    let is_short = |outcome: &Outcome| {
        outcome.is_unmet(packer) && pass.budgets.is_below_floor(outcome.request.handle.cluster)
    };
    pass.budgets.has_policy()
        && outcomes.iter().any(|outcome| outcome.shared().next().is_some())
        && outcomes.iter().any(is_short)
}

/// Free and unowned machines that only one row may take, by the row that acquires for it.
#[derive(Default)]
pub(super) struct Reservations(Map<RowHandle, Vec<Slot>>);

impl Reservations {
    /// The shared machines of a trial allocation.
    pub(super) fn of(packer: &Packer<'_>, outcomes: &[Outcome]) -> Self {
        let mut all = Self::default();
        for outcome in outcomes {
            let handle = outcome.request.handle;
            let leader = if outcome.is_packed { packer.leader(handle) } else { handle };
            for slot in outcome.shared() {
                all.0.entry(leader).or_default().push(*slot);
            }
        }
        all
    }

    /// Hides the machines from all rows.
    pub(super) fn claim(&self, pass: &mut Pass<'_>) {
        pass.serve_nobody();
        for slot in self.0.values().flatten() {
            pass.claim(*slot);
            pass.charge_fleet(*slot, 1);
        }
    }

    /// Frees the machines of a row whose turn it is.
    pub(super) fn release(&mut self, pass: &mut Pass<'_>, packer: &mut Packer<'_>, row: RowHandle) {
        let Some(slots) = self.0.remove(&row) else { return };
        for slot in slots {
            pass.unclaim(slot);
            pass.charge_fleet(slot, -1);
        }
        packer.rewind();
    }

    /// Frees the machines of the rows that did not ask for them.
    pub(super) fn release_all(mut self, pass: &mut Pass<'_>, packer: &mut Packer<'_>) {
        for row in Vec::from_iter(self.0.keys().copied()) {
            self.release(pass, packer, row);
        }
    }
}
