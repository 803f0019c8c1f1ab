//! The log from which the domain capacity indexes update themselves.

use crate::base::index::ClassIx;

/// The classes whose free machines changed, in order. Entries keep their positions when older ones are
/// dropped.
#[derive(Debug, Default)]
pub(super) struct ChangeLog {
    classes: Vec<ClassIx>,
    /// The number of entries dropped from the front.
    dropped: u64,
}

impl ChangeLog {
    /// When the log is longer than this, only the newest half of this number is kept.
    pub(super) const LIMIT: usize = 1 << 16;

    pub(super) fn push(&mut self, class: ClassIx) {
        self.classes.push(class);
    }

    /// The position of the next entry.
    pub(super) fn end(&self) -> u64 {
        self.dropped + self.classes.len() as u64
    }

    /// The entries from `position` on.
    pub(super) fn since(&self, position: u64) -> &[ClassIx] {
        let from = usize::try_from(position.saturating_sub(self.dropped)).unwrap_or(usize::MAX);
        self.classes.get(from..).unwrap_or_default()
    }

    /// Drops old entries if the log is too long, and then returns the position of the oldest one left.
    pub(super) fn trim(&mut self) -> Option<u64> {
        (self.classes.len() > Self::LIMIT).then(|| {
            self.dropped = self.end() - (Self::LIMIT / 2) as u64;
            self.classes.drain(..self.classes.len() - Self::LIMIT / 2);
            self.dropped
        })
    }
}
