//! What became of the machines of a cluster since its last walk, and who minds.
//!
//! What credit gives a row in a turn follows from which machines of its cluster no earlier turn claims. So a turn has the same
//! result again, and is not taken, unless a machine that it could use is in other hands than before.

use smallvec::SmallVec;

use crate::base::bits::ClassBits;
use crate::base::index::{ClassIx, StampIx};

/// For what a turn is taken again. Each includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Minds {
    /// Nothing: the second turn of a row that the first one settles.
    Nothing,
    /// One more machine with the row's stamp.
    Own,
    /// One more that matches. Those that it passed were of no use to it.
    More,
    /// One less that matches, too: a gang compares all that there is.
    Any,
    /// It is taken in the next walk, whatever happens.
    Due,
}

/// The news of one cluster.
#[derive(Debug, Default)]
pub(crate) struct News {
    /// All turns are due, so nothing is noted.
    pub(crate) is_all: bool,
    /// Those of `more`, in ascending order.
    stamps: SmallVec<[StampIx; 4]>,
    more: ClassBits,
    less: ClassBits,
}

impl News {
    /// Later turns may find a machine that they did not find, or find it in another part of the walk.
    pub(crate) fn more(&mut self, class: ClassIx, stamp: StampIx) {
        if !self.is_all {
            self.more.insert(class);
            self.own(stamp);
        }
    }

    /// Later turns may miss a machine that they found.
    pub(crate) fn less(&mut self, class: ClassIx) {
        if !self.is_all {
            self.less.insert(class);
        }
    }

    /// Something happened that concerns only the rows of a stamp.
    pub(crate) fn own(&mut self, stamp: StampIx) {
        if let Err(at) = self.stamps.binary_search(&stamp) {
            self.stamps.insert(at, stamp);
        }
    }

    /// Whether a turn of a row with this stamp is taken. `matches`: the classes that match the row, 64 in a word.
    pub(crate) fn concern<'m>(
        &self,
        minds: Minds,
        stamp: StampIx,
        matches: impl FnOnce() -> &'m [u64],
    ) -> bool {
        match minds {
            Minds::Nothing => false,
            Minds::Due => true,
            _ if self.stamps.binary_search(&stamp).is_ok() => true,
            Minds::Own => false,
            Minds::More => self.more.meets(matches()),
            Minds::Any => {
                let matches = matches();
                self.more.meets(matches) || self.less.meets(matches)
            }
        }
    }
}
