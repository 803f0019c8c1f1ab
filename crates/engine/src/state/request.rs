//! Requests.

use crate::base::index::{RowIx, Slot};
use crate::model::resource_vector::ResourceVector;
use crate::model::step::RowHandle;

/// What a row asks of the free machines.
#[derive(Debug)]
pub(crate) struct AcquisitionRequest {
    pub(crate) handle: RowHandle,
    pub(crate) ix: RowIx,
    /// What it has already.
    pub(crate) credited: Vec<Slot>,
    pub(crate) shortage: Shortage,
}

/// What the credit of its own cluster leaves of a row.
#[derive(Debug)]
pub(crate) struct Shortage {
    pub(crate) amounts: ResourceVector,
    /// No machine of it is as large as the largest pod.
    pub(crate) min_unit: bool,
}

impl Shortage {
    pub(crate) fn is_any(&self) -> bool {
        self.min_unit || !self.amounts.is_zero()
    }
}
