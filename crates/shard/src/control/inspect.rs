//! Answers to readers' questions, computed on request. Each call does a bounded amount of work and decides nothing.

mod cycle_times;
mod export;
mod machines;
mod sessions;
mod status;

pub(super) use cycle_times::CycleTimes;
pub(crate) use machines::{MachineStanding, Scope};
pub(crate) use sessions::SessionQuery;
pub(crate) use status::Sample;
