//! The fleet policy: limits, floors, priority ceilings and preemption rates, the usage that they bound, and
//! what the fleet has prepaid.
//!
//! A policy restricts what a decision may acquire and preempt. It never releases a machine.

mod access;
mod incidents;
mod pricing;
mod rules;
mod usage;

pub use self::access::{ClusterAccess, ProviderAccess};
pub use self::incidents::{Exclusion, Incident};
pub use self::pricing::{HostPrice, Pricing};
pub use self::rules::{Bounds, ClusterRules, FleetPolicy, PreemptionRate};
pub use self::usage::{ClusterUsage, Tally, Usage, is_elastic, is_launched_on_request};
pub use crate::model::commitments::PriceCheck;
pub use crate::model::commitments::{Commitment, CommitmentUse, Coverage};
pub use crate::model::measure::Measure;
pub use crate::model::restraint::Restraint;
