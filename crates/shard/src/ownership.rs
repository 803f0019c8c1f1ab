//! Which machines a shard may act on when it shares a provider with other shards.
//!
//! * A bound machine belongs to the shard whose id is in its metadata; without one, to the shard that serves its cluster.
//! * Once a cluster has been moved, all its machines belong to the shard that it was moved to.
//! * An unbound machine belongs to the shard that owns its domain, unless that shard has lent it to another.
//! * A shard that has never been given domains owns every unbound machine, unless it waits for its first assignment.
//!
//! This module holds the state that survives a restart. [`crate::control::Control`] enforces it.

mod assignment;
mod state;
mod transfers;

use std::time::Duration;

use bigfleet_types::ShardId;

pub(crate) use assignment::{Slice, quota_region};
pub use state::Error;
pub(crate) use state::{ClusterRecord, Owner, ProviderHosts, ProviderUsage, State};
pub(crate) use transfers::{Lending, LentMachine, Stage};

/// A shard's identity and its settings for sharing a provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// The shard's id. [`crate::service::Shard`] takes it from its options.
    pub id: ShardId,
    /// The provider's address; only shards with the same one exchange machines. [`crate::service::Shard`]
    /// takes it from its options.
    pub provider_addr: String,
    /// Where others reach this shard. If it is empty, [`crate::service::Shard`] uses its listen address.
    pub advertise_addr: String,
    /// Own no unbound machine until the coordinator has assigned domains.
    pub require_assignment: bool,
    /// Other shards whose bound machines this one takes over once their cluster reports to it.
    pub adopt_machines_of: Vec<ShardId>,
    /// How long a borrowed machine may be unused before it goes back. Default 60 s.
    pub return_borrowed_after: Duration,
    /// The time between reports; `None` without a coordinator. With one, a shard that has no stored state owns no
    /// unbound machine until the coordinator has answered.
    pub report_interval: Option<Duration>,
}

impl Settings {
    /// The defaults of the flags.
    #[must_use]
    pub fn new(id: ShardId, provider_addr: impl Into<String>) -> Self {
        Self {
            id,
            provider_addr: provider_addr.into(),
            advertise_addr: String::new(),
            require_assignment: false,
            adopt_machines_of: Vec::new(),
            return_borrowed_after: Duration::from_secs(60),
            report_interval: None,
        }
    }
}

impl Default for Settings {
    fn default() -> Self {
        Self::new(ShardId::trusted("shard-0"), "")
    }
}
