//! Scenarios: the production engine run in virtual time against a simulated fleet.
//!
//! The crate uses no real clock, network or unseeded randomness, so a scenario gives the same output on every
//! machine.

pub mod scenario;
