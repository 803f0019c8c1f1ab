//! The shard: it owns machines and serves clusters.
//!
//! [`control`] decides: a plain value that takes [`io::Input`] and time and gives [`io::Output`]. Everything else is
//! the thin shell around it.

pub mod audit;
mod cause;
pub mod control;
mod convert;
pub mod decision_audit;
mod durable_file;
pub mod epoch;
mod export;
pub mod inspect;
pub mod io;
pub mod metrics;
pub mod options;
pub mod outbox;
pub mod ownership;
pub mod provider_client;
mod published;
mod secret;
pub mod service;
mod session;
pub mod step;
