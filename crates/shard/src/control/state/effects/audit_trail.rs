//! Audit records with details, until the shell takes them.

use std::collections::HashMap;
use std::sync::Arc;

use bigfleet_types::{Fingerprint, Resources};

use crate::audit::{Offer, Started};
use crate::io::AuditRecord;

#[derive(Debug, Default)]
pub(crate) struct AuditTrail {
    pub(crate) enabled: bool,
    pub(crate) actions: u64,
    pub(crate) records: Vec<(AuditRecord, Arc<Started>)>,
    /// Caches the cheapest offers by profile and largest pod. Invalidated when the cycle differs from
    /// `cached_cycle`.
    pub(crate) cheapest: HashMap<(Fingerprint, Resources), Arc<[Offer]>>,
    pub(crate) cached_cycle: u64,
}
