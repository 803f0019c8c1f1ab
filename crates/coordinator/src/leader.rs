//! Leader-only state: the shards' latest reports, and the capacity moves planned from them.
//!
//! A [`Leader`] lives for one leader epoch; its successor rebuilds everything from reports. It reads the replicated
//! state and returns commands to commit. A command that was not committed is returned again.
//!
//! The states passed to one [`Leader`] must never go back in time.

mod answer;
mod claims;
mod config;
mod demand;
mod event;
mod identity;
mod instructions;
mod legacy;
mod memory;
mod moves;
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
