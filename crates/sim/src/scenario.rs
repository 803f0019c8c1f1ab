//! `bigfleet simulate`: runs a scenario and writes a trace of the engine's actions.
//!
//! [`read`] parses a `bigfleet.scenario/v1` file in YAML or JSON, as strictly as `bigfleet decide` parses its
//! input. [`Scenario::run`] runs it: roll-ups arrive, transitions complete after their dwell (duration),
//! faults occur, and the production engine decides in every cycle. The trace has one JSON object per line.

mod expect;
mod limits;
mod read;
mod run;
mod steps;
mod template;
mod trace;
mod transition;
mod world;

use std::sync::Arc;

use bigfleet_decide::PolicyFile;
use bigfleet_types::Machine;

use expect::Expectation;
use steps::Step;
use transition::Dwell;

pub use bigfleet_input::Refused;
pub use read::read;

/// A validated scenario. All of its references resolve, and its length is bounded.
#[derive(Debug, Clone)]
pub struct Scenario {
    name: String,
    seed: i64,
    cycle_seconds: i64,
    policy: PolicyFile,
    dwell: Dwell,
    fleet: Vec<Arc<Machine>>,
    steps: Vec<Step>,
    expect: Vec<Expectation>,
}
