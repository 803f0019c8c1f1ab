//! What `bigfleet ctl` and the dashboard share, so that both say the same: a shard's answers in words, the cost report,
//! and CSV that is safe to open in a spreadsheet.

mod amounts;
pub mod cost;
pub mod describe;
pub mod failure;
pub mod names;
pub mod remedy;
pub mod spreadsheet;
pub mod units;
