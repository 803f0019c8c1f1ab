//! What would BigFleet do if something changed?
//!
//! [`predict`] runs the production engine and operator on a saved fleet twice, with and without the changes, until they
//! decide nothing more. It reports the difference. [`savings`] uses the same loop to price the pods of a cluster that does
//! not run BigFleet. Providers are assumed to do at once whatever they are asked. [`migration`] converts Karpenter's
//! NodePools. Nothing here talks to a fleet.

mod change;
mod cluster;
mod manifest;
pub mod migration;
mod objects;
mod operator;
mod report;
mod reservations;
mod saved;
pub mod savings;
mod workload;
mod world;

use std::time::Instant;

use bigfleet_decide::State;

pub use change::Change;
pub use report::{Demand, Machines, Prediction, Preemption, Totals};
use world::World;

/// The most changes in one question.
pub(crate) const MAX_CHANGES: usize = 20;

/// Why there is no prediction.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// A change cannot be applied.
    #[error("{problem}")]
    Change {
        /// Its position among the changes, from 0.
        index: usize,
        /// What is wrong, and what to do.
        problem: String,
    },
    /// There is no change, or there are too many.
    #[error("{0} changes were given; give 1 to {MAX_CHANGES}")]
    Count(usize),
    /// The deadline passed.
    #[error("the time limit passed before the fleet came to rest")]
    Timeout,
    /// The engine still acted after the most decisions that are simulated.
    #[error("the fleet did not come to rest in {0} decisions; please report this with the exported file")]
    Restless(usize),
    /// The demand is above a limit.
    #[error("{0}")]
    TooLarge(String),
}

/// Applies all `changes` at the moment of `state`. The `deadline` is checked between the steps of the engine and the operators.
///
/// # Errors
/// Every variant of [`Error`].
pub fn predict(state: &State, changes: &[Change], deadline: Option<Instant>) -> Result<Prediction, Error> {
    if !(1..=MAX_CHANGES).contains(&changes.len()) {
        return Err(Error::Count(changes.len()));
    }
    let (mut changed, mut notes) = (World::new(state), Vec::new());
    for (index, change) in changes.iter().enumerate() {
        change.apply(index, &mut changed, &mut notes).map_err(|problem| Error::Change { index, problem })?;
    }
    let with = changed.run_to_rest(deadline)?;
    let without = World::new(state).run_to_rest(deadline)?;
    Ok(Prediction::new(&without, &with, notes))
}
