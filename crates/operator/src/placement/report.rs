//! Encodes the results of a plan for the shard and for the next process.

pub(super) mod node_report;
mod rollup;
pub(super) mod saved;
