//! Allocation (phase 1): in precedence order, each Need is credited with machines that its cluster has, and
//! acquires free machines for the rest.
//!
//! Needs of equal precedence are served in two rounds, so that none takes a machine that serves an equal.
//! Credit depends on one cluster only, so clusters are walked independently (`walk.rs`). Work that touches
//! shared machines is deferred to a priority queue and runs in fleet-wide order.

mod acquire;
mod checks;
mod credit;
mod floors;
mod gang;
mod limited_gang;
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
