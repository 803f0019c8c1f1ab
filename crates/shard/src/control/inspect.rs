//! Layer 7: answers for inspection services and the coordinator, computed on request. They decide nothing.

pub(super) mod commitments;
pub(super) mod doubts;
pub(super) mod engine_state;
pub(super) mod export;
pub(super) mod fleet_policy;
pub(super) mod health;
mod incidents;
pub(super) mod kept_hosts;
pub(super) mod machines;
pub(super) mod pools;
pub(super) mod report;
pub(super) mod sessions;
pub(super) mod status;
pub(super) mod summary;
pub(super) mod withheld;
