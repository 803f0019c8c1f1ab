//! Layer 3: handlers that change machines and keep the engine, operators and quotas consistent with them.

pub(super) mod accounting;
pub(super) mod disputes;
pub(super) mod engine_sync;
pub(super) mod facts;
pub(super) mod failures;
pub(super) mod observe;
pub(super) mod orphans;
pub(super) mod proposals;
pub(super) mod protection;
pub(super) mod rollback;
pub(super) mod unusable;
pub(super) mod update;
