//! The shard: it owns machines and assigns them to clusters.
//!
//! [`control`] makes all decisions. It takes [`io::Input`] and the time, returns [`io::Output`] and does no
//! I/O. The other modules are the shell that connects it to operators, the provider and the disk.

pub mod audit;
mod cause;
mod cluster_keys;
pub mod control;
mod convert;
mod cost_history;
pub mod decision_audit;
mod durable_file;
pub mod election;
pub mod epoch;
mod export;
pub mod frames;
pub mod inspect;
pub mod io;
pub mod metrics;
pub mod options;
pub mod outbox;
pub mod ownership;
mod problem;
pub mod provider_client;
pub mod providers;
mod published;
mod secret;
pub mod service;
mod session;
mod shared_frame;
pub mod step;
mod workload_reports;
