//! Formatting shared by `bigfleet ctl` and the dashboard, so that both show the same text: descriptions of
//! shard responses, the cost report, and CSV that is safe to open in a spreadsheet.

mod amounts;
pub mod comparison;
pub mod cost;
pub mod describe;
pub mod failure;
pub mod names;
pub mod pending;
pub mod policy;
pub mod providers;
pub mod remedy;
pub mod spreadsheet;
pub mod units;
