//! Layer 6: the steps before and after the engine's decision. `Control::run_cycle` calls them in order.

pub(super) mod audits;
pub(super) mod dispatch;
pub(super) mod fleet_limit;
pub(super) mod fleet_policy;
pub(super) mod gauges;
pub(super) mod hints;
pub(super) mod loans;
pub(super) mod node_reports;
pub(super) mod obstacles;
pub(super) mod pricing;
pub(super) mod provider_access;
pub(super) mod provider_faults;
pub(super) mod provider_hosts;
pub(super) mod quotas;
pub(super) mod records;
pub(super) mod used_hosts;
pub(super) mod verdicts;
