//! Layer 5: handlers for sessions, roll-ups, Lists and the coordinator's answers.

pub(super) mod arrival;
pub(super) mod clusters;
pub(super) mod coordinator;
pub(super) mod evidence;
pub(super) mod host_queries;
pub(super) mod identity;
pub(super) mod instructions;
pub(super) mod lending;
pub(super) mod ownership;
pub(super) mod provider_identity;
pub(super) mod reconcile;
pub(super) mod recovery;
pub(super) mod removals;
pub(super) mod rollups;
pub(super) mod sessions;
