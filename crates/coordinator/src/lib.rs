//! The coordinator: which shard owns what, and moves of capacity between shards.
//!
//! * [`state`] and [`leader`] decide, without I/O.
//! * [`Coordinator`] runs them as one replica of a Raft group, behind gRPC.
//! * [`backup`] saves the state and restores it offline.

pub mod backup;
mod changes;
pub mod leader;
mod leadership;
mod machine;
mod metrics;
mod node;
mod options;
mod probes;
mod rpc;
mod scrape;
mod server;
pub mod state;
mod status;

pub use options::Options;
pub use server::{Bound, Coordinator, Failure, Handle, StartError};
