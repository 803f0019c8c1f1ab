//! The provider kit over real gRPC on loopback, with real files.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking")]

mod baremetal;
mod boot;
mod crash;
mod delta;
mod dispatch;
mod durable;
mod exec;
mod fixture;
mod knobs;
mod list;
mod model;
mod release;
mod serving;
mod single_use;
mod tls;
