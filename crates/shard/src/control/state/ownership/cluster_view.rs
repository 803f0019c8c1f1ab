//! What the shard knows of a cluster's machines and demand, and which actions that permits.

use bigfleet_types::ClusterId;

use crate::control::state::denial::Denial;

/// Derived by `Admission`. If several apply, the first counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum ClusterView {
    /// An administrator has given its machines up.
    Released,
    /// Its operator has not shown that the machines under its id are its own.
    Unverified,
    /// A Get has found its machines at another shard, and the next List ends its session.
    Elsewhere,
    /// It is silent, and a host may have joined it.
    MayHaveGrown,
    /// It has nodes on machines that no List had, and this many Gets are outstanding.
    Reconciling { gets: usize },
    /// It has not reported to this process.
    Unheard,
    /// Its operator has just reconnected, so its demand is about to be replaced.
    Reconnecting,
    /// Its last demand is in force, and the inventory has its machines.
    Known,
}

impl ClusterView {
    /// Whether a machine may be bought, bound or preempted for the cluster.
    ///
    /// # Errors
    /// Its demand may be met already, or not be this shard's to meet.
    pub(crate) fn may_gain(self, cluster: &ClusterId) -> Result<(), Denial> {
        match self {
            Self::Known => Ok(()),
            Self::Released => Err(Denial::Released),
            // A machine of its own would pass for proof of the others.
            Self::Unverified => Err(Denial::UnverifiedCluster(cluster.clone())),
            Self::Elsewhere => Err(Denial::Elsewhere),
            Self::MayHaveGrown => Err(Denial::MayHaveGrown),
            Self::Reconciling { gets } => Err(Denial::Reconciling(gets)),
            Self::Unheard => Err(Denial::Unheard),
            Self::Reconnecting => Err(Denial::Reconnecting),
        }
    }
}
