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
    pub(crate) planned_pods: HashMap<MachineId, Resources>,
    pub(crate) cached_cycle: u64,
}
