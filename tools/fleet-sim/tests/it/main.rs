//! The whole-fleet simulation, and a model of the transfer protocol.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "helpers of tests, too, may fail a test")]

mod drills;
mod model;
mod simulation;
mod stored;
