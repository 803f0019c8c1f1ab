//! Reclaim (phase 3): releases the machines that no Need claims.

mod excess;
mod holds;
mod run;

pub(crate) use self::excess::Excess;
pub(crate) use self::holds::Holds;
pub(crate) use self::run::{Candidates, run};
