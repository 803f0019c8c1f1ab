//! Table-driven and property tests of the domain types.
#![allow(clippy::unwrap_used, reason = "helpers of tests, too, may fail a test")]

mod cost;
mod machine;
mod profile;
mod quantity;
mod resources;
mod state;
