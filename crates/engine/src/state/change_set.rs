//! What became of the machines of a cluster since its last walk, and who minds.
//!
//! What credit gives a row in a turn follows from which machines of its cluster no earlier turn claims. So a turn has the same
//! result again, and is not taken, unless a machine that it could use is in other hands than before.

use smallvec::SmallVec;

use crate::base::bits::ClassBits;
use crate::base::index::{AttributionIx, ClassIx};

/// For what a turn is taken again. Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trigger {
    /// Nothing: the second turn of a row that the first one settles.
    Never,
    /// One more machine with the row's stamp.
    OwnAdded,
    /// One more that matches. Those that it passed were of no use to it.
    MatchAdded,
    /// One less that matches, too: a gang compares all that there is.
    MatchChanged,
    /// It is taken in the next walk, whatever happens.
    Always,
}

/// The news of one cluster.
#[derive(Debug, Default)]
pub(crate) struct ChangeSet {
    /// All turns are due, so nothing is noted.
    pub(crate) all_invalid: bool,
    /// Those of `added`, in ascending order.
    attributions: SmallVec<[AttributionIx; 4]>,
    added: ClassBits,
    removed: ClassBits,
}

impl ChangeSet {
    /// Later turns may find a machine that they did not find, or find it in another part of the walk.
    pub(crate) fn added(&mut self, class: ClassIx, attribution: AttributionIx) {
        if !self.all_invalid {
            self.added.insert(class);
            self.attribution_changed(attribution);
        }
    }

    /// Later turns may miss a machine that they found.
    pub(crate) fn removed(&mut self, class: ClassIx) {
        if !self.all_invalid {
            self.removed.insert(class);
        }
    }

    /// Something happened that concerns only the rows of a stamp.
    pub(crate) fn attribution_changed(&mut self, attribution: AttributionIx) {
        if let Err(at) = self.attributions.binary_search(&attribution) {
            self.attributions.insert(at, attribution);
        }
    }

    /// Whether a turn of a row with this stamp is taken. `matches`: the classes that match the row, 64 in a word.
    pub(crate) fn invalidates<'m>(
        &self,
        trigger: Trigger,
        attribution: AttributionIx,
        matches: impl FnOnce() -> &'m [u64],
    ) -> bool {
        match trigger {
            Trigger::Never => false,
            Trigger::Always => true,
            _ if self.attributions.binary_search(&attribution).is_ok() => true,
            Trigger::OwnAdded => false,
            Trigger::MatchAdded => self.added.meets(matches()),
            Trigger::MatchChanged => {
                let matches = matches();
                self.added.meets(matches) || self.removed.meets(matches)
            }
        }
    }
}
