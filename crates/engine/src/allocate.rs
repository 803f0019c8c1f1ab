//! The allocate layer.

mod acquire;
mod credit;
mod gang;
mod min_unit;
mod outcome;
mod priority_queue;
mod run;
mod satisfied_gangs;
mod serve;
mod spread;
pub(crate) mod trim;
mod units;
mod unowned;
mod walk;

pub(crate) use self::gang::Choice;
pub(crate) use self::outcome::{Allocation, Outcome};
pub(crate) use self::run::{Carried, keep_open, run};
pub(crate) use self::satisfied_gangs::SatisfiedGangs;
pub(crate) use self::serve::acquire_instead;
pub(crate) use self::spread::Spread;
