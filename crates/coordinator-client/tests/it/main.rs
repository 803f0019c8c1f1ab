//! The client and the report loop against scripted replicas, over gRPC on loopback.
#![allow(clippy::unwrap_used, reason = "test helpers may fail a test")]

mod client;
mod replica;
mod report;
