//! Skips the search for gangs that cannot be completed by preemption.

use smallvec::SmallVec;

use crate::base::hash::KeyedMap;
use crate::base::index::{ClusterIx, ProfileIx, ValueIx};
use crate::demand::Row;
use crate::model::resource_vector::ResourceVector;

/// A cluster, a profile, a minimum unit and the domain that allocation chose.
type Kind = (ClusterIx, ProfileIx, ResourceVector, Option<ValueIx>);

/// Caches, within one pass, the sizes of gangs that found no domain to preempt in.
///
/// Victims and free machines only decrease, so a later gang of the same kind that is at least as large and
/// has no machines of its own fails too. A gang that moves releases machines, which clears the cache.
#[derive(Debug, Default)]
pub(super) struct InfeasibleGangs {
    sizes: KeyedMap<Kind, SmallVec<ResourceVector, 2>>,
}

/// The maximum number of sizes kept per kind.
const SIZES: usize = 16;

impl InfeasibleGangs {
    pub(super) fn is(&self, kind: &Kind, row: &Row) -> bool {
        self.sizes.get(kind).is_some_and(|sizes| sizes.iter().any(|size| row.aggregate.covers(size)))
    }

    pub(super) fn add(&mut self, kind: Kind, row: &Row) {
        let sizes = self.sizes.entry(kind).or_default();
        if sizes.len() < SIZES {
            sizes.push(row.aggregate.clone());
        }
    }
}
