//! The closed loop: the production engine run in virtual time against a simulated fleet.
//!
//! The crate uses no real clock, network or unseeded randomness, so a scenario gives the same output on every
//! machine.

#[cfg(feature = "closed-loop")]
pub mod closed_loop;
pub mod scenario;
