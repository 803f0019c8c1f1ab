//! What the details of audit records are made from.

use std::collections::HashMap;
use std::sync::Arc;

use bigfleet_types::{ClusterId, Fingerprint, MachineId, Resources};

use crate::audit::Offer;

/// The cluster if its node report matters, a profile, and the room that a machine must have.
type Question = (Option<ClusterId>, Fingerprint, Resources);

#[derive(Debug, Default)]
pub(crate) struct AuditTrail {
    pub(crate) actions: u64,
    /// This and `planned_pods` are caches, valid for `cached_cycle`.
    pub(crate) cheapest: HashMap<Question, Arc<[Offer]>>,
    pub(crate) planned_pods: HashMap<MachineId, PlannedPods>,
    pub(crate) cached_cycle: u64,
}

/// The pods that a decision has planned for one machine.
#[derive(Debug, Default)]
pub(crate) struct PlannedPods {
    pub(crate) count: u64,
    /// The largest request of each resource.
    pub(crate) largest: Resources,
    pub(crate) total: Resources,
}
