//! Requests.

use crate::base::index::{RowIx, Slot};
use crate::model::resource_vector::Lanes;
use crate::model::step::Seat;

/// What a row asks of the free machines.
#[derive(Debug)]
pub(crate) struct Bid {
    pub(crate) seat: Seat,
    pub(crate) ix: RowIx,
    /// What it has already.
    pub(crate) credited: Vec<Slot>,
    pub(crate) lack: Lack,
}

/// What the credit of its own cluster leaves of a row.
#[derive(Debug)]
pub(crate) struct Lack {
    pub(crate) amounts: Lanes,
    /// No machine of it is as large as the largest pod.
    pub(crate) floor: bool,
}

impl Lack {
    pub(crate) fn is_any(&self) -> bool {
        self.floor || !self.amounts.is_zero()
    }
}
