//! Tests of the coordinator through its public interface.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "helpers of tests, too, may fail a test")]

mod cores;
mod service;
