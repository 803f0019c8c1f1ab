//! Infeasible.

use smallvec::SmallVec;

use crate::base::hash::KeyedMap;
use crate::base::index::{ClusterIx, ProfileIx, ValueIx};
use crate::demand::Row;
use crate::model::resource_vector::ResourceVector;

/// A cluster, a profile, a floor and the domain that Phase 1 recorded.
type Kind = (ClusterIx, ProfileIx, ResourceVector, Option<ValueIx>);

/// Sizes of gangs that could not preempt. While nothing is given back there are ever fewer victims and ever less to
/// have, so a gang of the same kind that comes later, is as large and has nothing of its own cannot, either.
#[derive(Debug, Default)]
pub(super) struct InfeasibleGangs {
    sizes: KeyedMap<Kind, SmallVec<[ResourceVector; 2]>>,
}

/// How many sizes of a kind are remembered.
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
