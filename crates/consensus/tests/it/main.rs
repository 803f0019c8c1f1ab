//! Replicas on real files and loopback sockets, in this process and as child processes.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking")]

mod crashes;
mod damaged_files;
mod elections;
mod forming;
mod group;
mod journal;
mod members;
mod proxy;
mod restoring;
mod single;
