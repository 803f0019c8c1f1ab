//! The empty roll-up guard: a sharp drop in demand is accepted only after several roll-ups confirm it.

use bigfleet_proto::validate::rollup::Row;

use crate::control::state::config::{GUARD_ROLLUPS, GUARD_ROWS};

/// The total demand of a roll-up. Sums are exact, so rows can be added and subtracted one at a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct RollupSize {
    rows: usize,
    cpu: i128,
    memory: i128,
    /// Of `rows`, those that only list units: replacement rows, and rows whose pods are counted in another
    /// row.
    auxiliary: usize,
    /// Pods move between the rows of a placement roll-up as they are bound, so the number of rows says
    /// little.
    pub(crate) placement: bool,
}

impl RollupSize {
    /// How many rows there are.
    pub(crate) fn rows(self) -> usize {
        self.rows
    }

    /// Adds (`sign` 1) or subtracts (`sign` -1) a row.
    pub(crate) fn add(&mut self, row: &Row, sign: i8) {
        let need = &row.need;
        self.rows = self.rows.saturating_add_signed(sign.into());
        if row.is_replacement() || (row.demand().is_some() && need.aggregate.is_empty()) {
            self.auxiliary = self.auxiliary.saturating_add_signed(sign.into());
            return;
        }
        self.cpu += i128::from(sign) * i128::from(need.aggregate.get("cpu"));
        self.memory += i128::from(sign) * i128::from(need.aggregate.get("memory"));
    }
}

/// The guard's state for one cluster.
#[derive(Debug, Default)]
pub(crate) struct RollupGuard {
    accepted: Option<RollupSize>,
    held: u32,
}

/// What to do with a roll-up.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum GuardResult {
    /// Apply the roll-up.
    Accept,
    /// Apply the roll-up: its drop in demand is confirmed.
    Confirmed,
    /// Keep the previous demand.
    Hold {
        /// Whether the cluster counts as having reported. False if none of its roll-ups was ever accepted.
        has_reported: bool,
    },
}

impl RollupGuard {
    /// Checks the next roll-up of a cluster that has `configured` Configured machines.
    pub(crate) fn check(&mut self, new: RollupSize, configured: usize) -> GuardResult {
        let suspicious = match self.accepted {
            None => new.rows == 0 && configured >= GUARD_ROWS,
            Some(old) if old.rows - old.auxiliary < GUARD_ROWS => false,
            Some(old) => {
                let amount = |sum: i128| sum.min(i64::MAX.into());
                let dropped = |new: i128, old: i128| amount(new) * 10 < amount(old);
                let collapsed = dropped(new.cpu, old.cpu) && dropped(new.memory, old.memory);
                let vanished = if new.placement { new.rows == 0 } else { new.rows * 10 < old.rows };
                vanished || collapsed
            }
        };
        let confirmed = suspicious && self.held + 1 >= GUARD_ROLLUPS;
        if suspicious && !confirmed {
            self.held += 1;
            return GuardResult::Hold { has_reported: self.accepted.is_some() };
        }
        self.held = 0;
        self.accepted = Some(new);
        if confirmed { GuardResult::Confirmed } else { GuardResult::Accept }
    }

    /// Roll-ups held in a row.
    pub(crate) fn held(&self) -> u32 {
        self.held
    }

    /// Whether any roll-up was ever accepted.
    pub(crate) fn has_baseline(&self) -> bool {
        self.accepted.is_some()
    }
}

#[cfg(test)]
mod tests {
    use GuardResult::{Accept, Confirmed, Hold};

    use super::*;

    fn rows(rows: usize) -> RollupSize {
        RollupSize { rows, ..RollupSize::default() }
    }

    fn run(configured: usize, steps: &[(RollupSize, GuardResult)]) {
        let mut guard = RollupGuard::default();
        for (i, (size, result)) in steps.iter().enumerate() {
            assert_eq!(guard.check(*size, configured), *result, "step {i}");
        }
    }

    const HELD: GuardResult = Hold { has_reported: true };

    #[test]
    fn a_large_drop_is_held_until_it_is_confirmed() {
        run(0, &[(rows(10), Accept), (rows(0), HELD), (rows(0), HELD), (rows(0), Confirmed)]);
        run(0, &[(rows(10), Accept), (rows(1), Accept)]);
        run(0, &[(rows(9), Accept), (rows(0), Accept)]);
        run(0, &[(rows(100), Accept), (rows(5), HELD), (rows(90), Accept), (rows(5), HELD)]);
        run(0, &[(rows(0), Accept)]);
    }

    #[test]
    fn an_empty_first_word_of_a_cluster_with_machines_is_held_and_opens_nothing() {
        let silent = || Hold { has_reported: false };
        run(10, &[(rows(0), silent()), (rows(0), silent()), (rows(0), Confirmed)]);
        run(9, &[(rows(0), Accept)]);
        run(10, &[(rows(1), Accept), (rows(0), Accept)]);
    }

    #[test]
    fn rows_that_survive_without_their_amounts_are_suspicious() {
        let size = |cpu, memory| RollupSize { rows: 10, cpu, memory, ..RollupSize::default() };
        run(0, &[(size(1000, 1000), Accept), (size(99, 99), HELD), (size(99, 100), Accept)]);
        // Rows with devices only have no CPU or memory to compare.
        run(0, &[(size(0, 0), Accept), (size(0, 0), Accept)]);
    }
}
