//! Runs the suite against BigFleet's own providers, both correct and with one defect at a time.
#![allow(clippy::unwrap_used, clippy::expect_used, reason = "helpers of tests, too, may fail a test")]

mod certify;
mod defects;
mod double;
mod proxy;
