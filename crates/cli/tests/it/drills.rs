//! Failures and mistakes that must not harm the fleet, played on real processes. Machines are counted at the provider.
//!
//! `standby` has the loss of a shard's host, and `ctl_coordinator` the backup from a lone survivor.

mod fleet;
mod identity;
mod lost_state;
mod moves;
mod operations;
mod policy;
