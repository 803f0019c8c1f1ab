//! Invalidation of steps within a cluster.
//!
//! The result of a step depends only on the cluster's machines that no earlier step claims. It stays valid
//! unless a machine that the step could use was added to or removed from that set.

use smallvec::SmallVec;

use crate::base::bits::ClassBits;
use crate::base::index::{AttributionIx, ClassIx};

/// The changes that invalidate a step's cached result. Each variant includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trigger {
    /// No change: the second step of a row that its first step covers.
    Never,
    /// A machine with the row's attribution became available.
    OwnAdded,
    /// A matching machine became available. Losing one that the step skipped does not matter.
    MatchAdded,
    /// A matching machine became available or unavailable. A gang compares all of them.
    MatchChanged,
    /// The step runs in the next walk regardless of changes.
    Always,
}

/// The machines that became available or unavailable in one cluster since its last walk, by class and
/// attribution.
#[derive(Debug, Default)]
pub(crate) struct ChangeSet {
    /// Every step runs anyway, so nothing is recorded.
    pub(crate) all_invalid: bool,
    /// The attributions of added machines and of changed drains, in ascending order.
    attributions: SmallVec<AttributionIx, 4>,
    added: ClassBits,
    removed: ClassBits,
}

impl ChangeSet {
    /// Records that a machine became available to later steps, or moved to another part of their credit.
    pub(crate) fn added(&mut self, class: ClassIx, attribution: AttributionIx) {
        if !self.all_invalid {
            self.added.insert(class);
            self.attribution_changed(attribution);
        }
    }

    /// Records that a machine became unavailable to later steps.
    pub(crate) fn removed(&mut self, class: ClassIx) {
        if !self.all_invalid {
            self.removed.insert(class);
        }
    }

    /// Records a change that affects only the rows with this attribution.
    pub(crate) fn attribution_changed(&mut self, attribution: AttributionIx) {
        if let Err(at) = self.attributions.binary_search(&attribution) {
            self.attributions.insert(at, attribution);
        }
    }

    /// Whether a step has to run. `matches` returns the dense bit set of the classes that match its row.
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
