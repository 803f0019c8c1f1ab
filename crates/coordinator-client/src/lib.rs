//! The client side of the coordinator.
//!
//! * [`Client`] finds the leader among the replicas and gives every call a deadline.
//! * [`report_forever`] sends a shard's reports and hands it the answers.
//!
//! The shard crate does not depend on this one, so that no decision can wait for the coordinator.

mod client;
mod error;
mod report;

pub use client::{Client, LEADER_ADDR_TRAILER, LEADER_ID_TRAILER, coordinator};
pub use error::CallError;
pub use report::{ReportMetrics, ReportingShard, report_forever};
