//! Which providers each cluster may take machines from. Like the rest of a policy, it never releases a machine.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{ClusterId, Fingerprint};

/// The restrictions of one cluster. The default restricts nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterAccess {
    /// The providers whose machines it neither acquires nor preempts, for one profile or for all. An unmet Need is
    /// told of the first one that has a machine for it.
    pub excluded: Vec<(Arc<str>, Option<Fingerprint>)>,
    /// It may have machines that the engine does not know. It then has no floor, and acquires nothing for plain rows
    /// or under a limit.
    pub is_uncounted: bool,
}

/// The restrictions of a shard with several providers. The default restricts nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProviderAccess {
    /// A cluster without an entry may use every provider.
    pub clusters: BTreeMap<ClusterId, Arc<ClusterAccess>>,
    /// The shard may have hosts that the engine does not know, so it buys nothing under a fleet limit.
    pub is_uncounted: bool,
}
