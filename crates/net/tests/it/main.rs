//! Tests over real sockets on loopback.

#![allow(clippy::unwrap_used, clippy::expect_used, reason = "a test fails by panicking")]

mod admin;
mod channel;
mod fake;
mod grpc;
mod limits;
mod listen;

use std::time::Duration;

/// A timeout that only a hung test reaches.
const LONG: Duration = Duration::from_secs(30);
/// How long to wait when asserting that something does not happen.
const SHORT: Duration = Duration::from_millis(300);
