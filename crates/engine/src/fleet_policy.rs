//! The fleet policy: limits, floors, priority ceilings and preemption rates, and the usage that they bound.
//!
//! A policy restricts what a decision may acquire and preempt. It never releases a machine.

mod access;
mod restraint;
mod rules;
mod usage;

pub use self::access::{ClusterAccess, ProviderAccess};
pub use self::restraint::Restraint;
pub use self::rules::{Bounds, ClusterRules, FleetPolicy, Measure, PreemptionRate};
pub use self::usage::{ClusterUsage, Tally, Usage, is_elastic};
