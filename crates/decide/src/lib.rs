//! `bigfleet decide`: runs the engine on a saved fleet and its demand.
//!
//! [`read`] parses a `bigfleet.decide/v1` file in YAML or JSON, and reports an unknown or invalid field by
//! its path. [`decide`] runs the engine once, and [`Report::to_json`] prints the result as
//! `bigfleet.decision/v1`. The output does not depend on the order of the entries in the file. [`explain`]
//! gives the reasons as text. [`Input::write`] writes an input as a file, and returns the data that the
//! format cannot express. These functions handle plain rows; [`State`] has the same four for files that may
//! also have units, node reports and a fleet policy. [`policy`] reads the fleet policy's own file.
//!
//! Other file formats reuse the strict reader in [`json`] and the readers [`of_format`], [`record`],
//! [`Rollup`] and [`PolicyFile`].

mod cap;
mod explain;
mod input;
pub mod json;
mod model;
pub mod policy;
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
