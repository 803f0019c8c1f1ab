//! `bigfleet decide`: a saved fleet and its demand in, what the engine decides out.
//!
//! [`read`] takes a `bigfleet.decide/v1` file in YAML or JSON, and refuses an unknown or wrong field by its path.
//! [`decide`] runs the engine on the content once, and [`Report::to_json`] prints the answer as `bigfleet.decision/v1`.
//! The same content gives the same bytes, in whatever order it is written. [`explain`] says why, for people.
//! [`Input::write`] writes an input as a file, and returns what the format cannot express.
//! These functions handle plain rows; [`State`] has the same four for files that may also have units and node reports.
//!
//! Other formats share its rules: [`json`] is the strict reader, [`of_format`], [`record`], [`Rollup`] and [`PolicyFile`]
//! are the parts that they have in common.

mod cap;
mod explain;
mod input;
pub mod json;
mod model;
mod print;
mod report;
mod run;
mod state;
mod write;

pub use cap::{Allowance, ReclaimCap};
pub use explain::{NotThere, explain};
pub use input::{PolicyFile, Rollup, cluster_id, of_format, read, record, rollup};
pub use json::Refused;
pub use model::{Input, Placement};
pub use report::{Action, Report};
pub use run::decide;
pub use state::State;
pub use write::{Beside, EligibilityBeside, MachineBeside};
