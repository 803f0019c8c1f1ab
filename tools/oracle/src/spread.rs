//! Topology spread.

use std::collections::BTreeSet;

use bigfleet_types::{MachineState, SpreadTerm, WhenUnsatisfiable::DoNotSchedule, keys};

use crate::pass::{Part, Pass};

pub(crate) fn is_enforced(term: &SpreadTerm) -> bool {
    term.when_unsatisfiable == DoNotSchedule && &*term.topology_key != keys::HOSTNAME
}

impl Pass<'_> {
    /// Returns the enforced spread terms. Terms of a gang and terms over the hostname are never enforced.
    pub(crate) fn spread_terms(&self, row: usize) -> Vec<&SpreadTerm> {
        let row = &self.rows[row];
        row.profile.spread().iter().filter(|term| row.same_key().is_none() && is_enforced(term)).collect()
    }

    /// Returns whether adding the machine keeps every term within its skew. The machines in `coming` (pending
    /// drains and earlier victims) count as the Need's, and so do their domains.
    pub(crate) fn keeps_spread(&self, row: usize, unit: usize, coming: &[usize]) -> bool {
        let progress = &self.progress[row];
        self.spread_terms(row).into_iter().all(|term| {
            let domain = |unit: usize| self.units[unit].domain(&term.topology_key);
            let Some(own) = domain(unit) else { return false };
            let mut universe = self.universe(row, &term.topology_key);
            universe.extend(coming.iter().filter_map(|unit| domain(*unit)).chain([own]));
            let machines = || progress.credited.iter().chain(&progress.acquired).chain(coming);
            let count = |value: &str| machines().filter(|m| domain(**m) == Some(value)).count();
            let fewest = universe.iter().map(|value| count(value)).min().unwrap_or(0);
            let skew = usize::try_from(term.max_skew.max(1)).unwrap_or(1);
            count(own) < fewest + skew
        })
    }

    /// Returns the domains of all suitable machines, claimed or not, that are Idle, Speculative, bound to the
    /// cluster or being created for the Need.
    fn universe(&self, row: usize, key: &str) -> BTreeSet<&str> {
        let counts = |unit: usize| match self.units[unit].state() {
            MachineState::Idle | MachineState::Speculative => true,
            _ => self.part(row, unit).is_some_and(|part| part != Part::CreatingForUnknown),
        };
        self.all_units()
            .filter(|unit| counts(*unit) && self.is_suitable(row, *unit))
            .filter_map(|unit| self.units[unit].domain(key))
            .collect()
    }
}
