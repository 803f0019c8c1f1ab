//! Counts the operations that the fake cloud has started on a machine.

use crate::kind::Kind;

/// The number of operations started on one machine since start-up. Repeated calls and resumed operations do not
/// count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Actions {
    /// Creates.
    pub create: u64,
    /// Configures.
    pub configure: u64,
    /// Drains.
    pub drain: u64,
    /// Deletes.
    pub delete: u64,
}

impl Actions {
    /// The sum of all four counts.
    #[must_use]
    pub fn total(&self) -> u64 {
        self.create + self.configure + self.drain + self.delete
    }

    pub(super) fn add(&mut self, kind: Kind) {
        *match kind {
            Kind::Create => &mut self.create,
            Kind::Configure => &mut self.configure,
            Kind::Drain => &mut self.drain,
            Kind::Delete => &mut self.delete,
        } += 1;
    }
}
