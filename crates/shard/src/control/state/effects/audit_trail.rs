//! Audit records with details, until the shell takes them.

use std::collections::HashMap;
use std::sync::Arc;

use bigfleet_types::{ClusterId, Fingerprint, MachineId, Resources};

use crate::audit::{Offer, Started};
use crate::io::AuditRecord;

/// The cluster if its node report matters, a profile, and the room that a machine must have.
type Question = (Option<ClusterId>, Fingerprint, Resources);

#[derive(Debug, Default)]
pub(crate) struct AuditTrail {
    pub(crate) enabled: bool,
    pub(crate) actions: u64,
    pub(crate) records: Vec<(AuditRecord, Arc<Started>)>,
    /// This and `planned_pods` are caches, valid for `cached_cycle`.
    pub(crate) cheapest: HashMap<Question, Arc<[Offer]>>,
    pub(crate) planned_pods: HashMap<MachineId, Resources>,
    pub(crate) cached_cycle: u64,
}
