//! Tests of the engine through its public interface.
#![allow(
    clippy::unwrap_used,
    clippy::cloned_ref_to_slice_refs,
    reason = "helpers of tests, too, may fail a test; a test reads better with values"
)]

mod against_oracle;
mod bad_input;
mod cost_and_order;
mod demand_table;
mod dsl;
mod explained;
mod incremental;
mod invariants;
mod packing;
mod phase1;
mod phase3;
mod policy;
mod properties;
mod random;
mod satisfied_gangs;
mod stats;
mod unmet_gangs;
mod verdicts;
mod victim_rank;
mod world;

// Examples shared with the oracle: `decide` runs both and requires equal results.
use against_oracle::decide;

#[path = "../../../../tools/oracle/tests/it/decide_files.rs"]
mod decide_files;
#[path = "../../../../tools/oracle/tests/it/fleet.rs"]
mod fleet;
#[path = "../../../../tools/oracle/tests/it/folding.rs"]
mod folding;
#[path = "../../../../tools/oracle/tests/it/gangs.rs"]
mod gangs;
#[path = "../../../../tools/oracle/tests/it/looped.rs"]
mod looped;
#[path = "../../../../tools/oracle/tests/it/matching.rs"]
mod matching;
#[path = "../../../../tools/oracle/tests/it/phase2.rs"]
mod phase2;
#[path = "../../../../tools/oracle/tests/it/phase1.rs"]
mod shared_phase1;
#[path = "../../../../tools/oracle/tests/it/phase3.rs"]
mod shared_phase3;
#[path = "../../../../tools/oracle/tests/it/verdicts.rs"]
mod shared_verdicts;
#[path = "../../../../tools/oracle/tests/it/single_rules.rs"]
mod single_rules;
#[path = "../../../../tools/oracle/tests/it/spread.rs"]
mod spread;
