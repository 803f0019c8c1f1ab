//! Rows with units, and node reports.

mod catalogue;
mod cost;
mod gangs;
mod kept;
mod preemption;
mod real;
mod reports;
mod reservations;
mod rows;
pub(crate) mod scene;
mod spot_spread;
mod stability;
mod standing;
