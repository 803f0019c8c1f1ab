//! The cached results that several phases share: claims, steps and what invalidates them. `incremental.rs`
//! owns the instances.

mod bounds;
mod change_set;
mod claims;
mod cluster;
mod preemption_set;
mod request;
mod standing;

pub(crate) use self::bounds::Deficit;
pub(crate) use self::change_set::{ChangeSet, Trigger};
pub(crate) use self::claims::{Claim, Claims, Unclaimed};
pub(crate) use self::cluster::{ClusterState, PlannedRow};
pub(crate) use self::preemption_set::{PreemptionSet, Protected};
pub(crate) use self::request::{AcquisitionRequest, Shortage};
pub(crate) use standing::StandingPlans;
