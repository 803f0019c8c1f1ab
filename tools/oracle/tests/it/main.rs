//! Worked examples of the algorithm, run against the oracle. The engine's tests run the same files against
//! both implementations.
#![allow(clippy::unwrap_used, reason = "a test's helpers fail with the test")]

mod decide_files;
mod fleet;
mod folding;
mod gangs;
mod looped;
mod matching;
mod phase1;
mod phase2;
mod phase3;
mod properties;
mod single_rules;
mod spread;
mod verdicts;

use bigfleet_oracle::decide;
