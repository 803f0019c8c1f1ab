//! Encodes the results of a plan for the shard and for the next process.

mod budget;
mod names;
mod node_pools;
pub(super) mod node_report;
mod rollup;
pub(super) mod saved;
pub(super) mod workloads;
