//! The coordinator as a running component, over real gRPC and files.

#[macro_use]
mod group;

mod admin;
mod backups;
mod bad_backups;
mod bad_requests;
mod probes;
mod replicas;
mod reports;
