//! Tests of the shard in a closed loop.
#![allow(clippy::unwrap_used, reason = "helpers of tests, too, may fail a test")]

mod loop_base;
mod loop_gangs;
mod loop_generated;
mod loop_order;
mod loop_scale;
mod loop_soak;
mod loop_supply;

use std::path::Path;

use bigfleet_closed_loop::ClosedLoop;

/// Reads a size for the long runs from the environment, with `usual` as its default.
fn env_number(name: &str, usual: u64) -> u64 {
    std::env::var(name)
        .map_or(usual, |text| text.parse().unwrap_or_else(|_| panic!("{name}={text} is no number")))
}

/// Compares a world's history with the trace of this name.
fn golden(name: &str, world: &ClosedLoop) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/traces").join(format!("{name}.jsonl"));
    bigfleet_harness::golden::compare(&file, &world.history().trace(name));
}
