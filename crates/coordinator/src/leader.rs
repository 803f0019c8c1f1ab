//! What only the leader keeps: the shards' latest reports, and the moves of capacity that follow from them.
//!
//! A [`Leader`] is made for one leader epoch and dropped with it; a successor rebuilds everything from reports. It
//! reads the replicated state and returns the commands to commit. A lost command is returned again.
//!
//! The states passed to one [`Leader`] must never go back in time.

mod answer;
mod config;
mod demand;
mod event;
mod instructions;
mod legacy;
mod memory;
mod outcome;
mod pass;
mod plan;
mod rebalance;
mod recovery;
mod report;
mod retry;
mod supply;
pub mod transfer;
mod views;

pub use answer::{Answer, Freshness};
pub use config::Config;
pub use event::{Event, Severity, Tier};
pub use memory::Leader;
pub use report::Report;
pub use views::Figures;
