//! Requests for shared machines by rows that their own cluster does not cover.

use crate::base::index::{RowIx, Slot};
use crate::model::resource_vector::ResourceVector;
use crate::model::step::RowHandle;

/// A row's request for shared machines.
#[derive(Debug)]
pub(crate) struct AcquisitionRequest {
    pub(crate) handle: RowHandle,
    pub(crate) ix: RowIx,
    /// The machines that it was credited with.
    pub(crate) credited: Vec<Slot>,
    pub(crate) shortage: Shortage,
}

/// What the machines of its own cluster leave uncovered of a row.
#[derive(Debug)]
pub(crate) struct Shortage {
    pub(crate) amounts: ResourceVector,
    /// No credited machine covers the minimum unit.
    pub(crate) min_unit: bool,
}

impl Shortage {
    pub(crate) fn is_any(&self) -> bool {
        self.min_unit || !self.amounts.is_zero()
    }
}
