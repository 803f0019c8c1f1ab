//! Represents a List as the difference from the previous one.

use bigfleet_proto::validate::Unreadable;
pub use bigfleet_proto::validate::machine::Known;
use bigfleet_proto::validate::machine::{Difference, OwnIds, Said, Violation};
use bigfleet_types::MachineId;

use super::{CallError, CallId, Input, Reported};

/// The difference between a List and the previous one. Machines that it does not mention are unchanged.
#[derive(Debug)]
pub struct Listing {
    /// There was no previous List, so [`Self::changed`] has every machine.
    pub whole: bool,
    /// The new and changed records, and always the refused or repaired ones, in response order and each id
    /// once.
    pub changed: Vec<Reported>,
    /// The ids that only the previous List had.
    pub gone: Vec<MachineId>,
    /// Contract violations of the List itself, as labels of the violations counter.
    pub violations: Vec<&'static str>,
}

impl Listing {
    /// Parses a provider's response.
    ///
    /// # Errors
    /// The bytes are not a valid List response.
    pub fn read(known: &mut Known, bytes: &[u8], own: &OwnIds) -> Result<Self, Unreadable> {
        let Difference { whole, changed, gone, violations } = known.read(bytes, own)?.records;
        let changed = changed.into_iter().map(Reported::from).collect();
        Ok(Self::of(Difference { whole, changed, gone, violations }))
    }

    fn of(difference: Difference<Reported>) -> Self {
        let Difference { whole, changed, gone, violations } = difference;
        let violations = violations.into_iter().map(Violation::label).collect();
        Self { whole, changed, gone, violations }
    }
}

impl Reported {
    fn said(&self) -> Option<(&MachineId, Said<'_>)> {
        let always = self.record.is_err() || !self.violations.is_empty();
        Some((self.id.as_ref()?, Said { machine: self.record.as_ref().ok(), always }))
    }
}

impl Input {
    /// The answer of a provider in the same process: all records.
    #[must_use]
    pub fn listed(call: CallId, mut known: Box<Known>, records: Result<Vec<Reported>, CallError>) -> Self {
        let result = records.map(|records| Listing::of(known.next(records, Reported::said)));
        Self::Listed { call, known, result }
    }
}
