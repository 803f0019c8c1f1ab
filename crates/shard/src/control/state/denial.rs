//! Why an action may not start, in the words that users see.

use bigfleet_types::ClusterId;

/// The answer to a request for a permit. Every variant but the last says what is unknown or in conflict, and how that ends.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Denial {
    #[error("its host has a Ready node in cluster {0}; remove that node, or correct the provider's record")]
    Claimed(ClusterId),
    #[error(
        "its host may have a node in cluster {0}, although the provider denies that; this ends after two minutes, once \
         that cluster's operator is connected"
    )]
    MayHaveJoined(ClusterId),
    #[error(
        "Idle hosts are not used, because they may run the pods of a cluster whose machines the provider has lost; see \
         `bigfleet ctl doctor`"
    )]
    IdleHostsHeld,
    #[error(
        "Idle hosts are held for a cluster that has not reconnected since the shard started, and may meet this demand; \
         the wait ends a minute after the start"
    )]
    AwaitsHeldHosts,
    #[error(
        "a host that the provider no longer knows still runs under this machine's id; terminate it at the platform, see \
         `bigfleet ctl doctor`"
    )]
    Orphaned,
    #[error("its cluster has not reported what runs on it; connect that cluster's operator")]
    Unreported,
    #[error(
        "it may be another installation's, because its cluster has not connected to this shard; see `bigfleet ctl doctor`"
    )]
    UnverifiedHost,
    #[error(
        "the provider has machines under the cluster id {0} that may be another installation's; see `bigfleet ctl doctor`"
    )]
    UnverifiedCluster(ClusterId),
    #[error("the cluster has not reported its demand since the shard started; connect its operator")]
    Unheard,
    #[error("the cluster's operator has just reconnected; the wait for its demand ends after 10 s")]
    Reconnecting,
    #[error(
        "the cluster has nodes on {0} machines that the provider has not listed, and the shard is asking for them; if this \
         lasts, see the provider's log"
    )]
    Reconciling(usize),
    #[error("a host may have joined the cluster while it was silent; connect its operator")]
    MayHaveGrown,
    #[error(
        "the cluster's machines belong to another shard; point its operator's --shard-addr at that shard"
    )]
    Elsewhere,
    #[error("an administrator has released the cluster; connect its operator to stop that")]
    Released,
    #[error("the shard has just started, and waits for its clusters to reconnect; the wait lasts seconds")]
    Starting,
    /// A routine wait, or a restriction that has an obstacle of its own. It is only logged.
    #[error("{0}")]
    Restricted(&'static str),
}

impl Denial {
    /// Whether the shard lacks knowledge, or its sources disagree.
    pub(crate) fn is_doubt(&self) -> bool {
        !matches!(self, Self::Restricted(_))
    }
}
