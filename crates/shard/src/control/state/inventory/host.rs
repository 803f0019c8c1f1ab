//! What the shard knows of a machine's host, and which calls that permits.
//!
//! The provider's record is one source, and the clusters are another. A lifecycle call needs a [`Permit`], which only
//! [`Host::permit`] gives.

use std::sync::Arc;

use bigfleet_types::{ClusterId, MachineState, UnixNanos};

use crate::control::state::denial::Denial;
use crate::control::state::inventory::operation::Operation;

/// Whose pods may run on a host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub(crate) enum Host {
    /// This process has neither emptied it nor seen it serve. A provider that has lost its store lists running hosts so.
    #[default]
    Unknown,
    /// This process saw it created, drained or deleted.
    Empty,
    /// The provider has it in a cluster.
    Serving,
    /// Idle after the provider undid a Configure. It may have joined this cluster all the same.
    MayHaveJoined(ClusterId),
    /// Bound to the Kubernetes cluster with this identity, which has not connected to this shard.
    Unverified(Arc<str>),
    /// Kept in its cluster, although the provider does not have it there.
    Disputed(Box<Dispute>),
    /// The provider has only a slot, but nothing has ended the host, which is still billed.
    Orphaned,
}

/// A provider's record that contradicts a binding which no Drain has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Dispute {
    pub(crate) since: UnixNanos,
    /// The provider has the machine in another cluster. Otherwise it has it in none, and cannot drain it.
    pub(crate) is_rebound: bool,
    pub(crate) concession: Concession,
    /// The machine was returned to its cluster without its attribution, and the cluster has not said what runs on it.
    pub(crate) is_unreported: bool,
}

/// Whether the cluster agrees with the provider's record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Concession {
    None,
    /// It has no Ready node, which counts from this time, when the host has had the time to join.
    At(UnixNanos),
    /// It agrees, so the provider's next record applies.
    Made,
}

/// What clusters have said about a host, and its record does not show.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Reports<'a> {
    /// A cluster other than the machine's that has a Ready node on it.
    pub(crate) claimant: Option<&'a ClusterId>,
    /// The machine's own cluster reports on its nodes, and has no working one on it.
    pub(crate) has_no_working_node: bool,
    /// It is Idle, while a cluster lacks machines that it had before the shard's start.
    pub(crate) may_be_forgotten: bool,
}

/// Proof that a lifecycle call ends no pod of a cluster that has not been asked.
#[derive(Debug)]
#[must_use]
pub(crate) struct Permit(());

impl Host {
    /// The host of a machine that the shard first sees in `state`.
    pub(crate) fn first_seen(state: MachineState) -> Self {
        if state == MachineState::Configured { Self::Serving } else { Self::Unknown }
    }

    /// The host of a machine that is returned to the cluster that has its node.
    pub(crate) fn restored(now: UnixNanos) -> Self {
        let concession = Concession::None;
        Self::Disputed(Box::new(Dispute { since: now, is_rebound: false, concession, is_unreported: true }))
    }

    /// The host after the provider has contradicted its binding.
    pub(crate) fn contradicted(&self, now: UnixNanos, is_rebound: bool) -> Self {
        let new = Dispute { since: now, is_rebound, concession: Concession::None, is_unreported: false };
        Self::Disputed(Box::new(Dispute { is_rebound, ..self.dispute().unwrap_or(new) }))
    }

    /// The host after its machine went from `before` to `state`.
    pub(crate) fn entered(self, before: MachineState, state: MachineState) -> Self {
        use MachineState::{Configured, Creating, Deleting, Draining, Failed, Idle, Speculative};
        let is_in_cluster = state.is_bound() || state == Failed;
        match (before, state, self) {
            (_, Configured | Draining, host @ Self::Disputed(_)) => host,
            (_, _, host @ Self::Unverified(_)) if is_in_cluster => host,
            (_, Configured, _) => Self::Serving,
            (Draining, Speculative, host) if host.is_forgotten() && host.is_disputed() => Self::Orphaned,
            (Draining | Creating, Idle, _) | (Draining | Deleting | Failed, Speculative, _) => Self::Empty,
            (_, _, Self::Empty) => Self::Empty,
            (_, Draining | Failed, Self::Serving | Self::Disputed(_)) => Self::Serving,
            _ => Self::Unknown,
        }
    }

    pub(crate) fn dispute(&self) -> Option<Dispute> {
        match self {
            Self::Disputed(dispute) => Some(**dispute),
            _ => None,
        }
    }

    /// Whether the provider's record is being overruled.
    pub(crate) fn is_disputed(&self) -> bool {
        self.dispute().is_some_and(|dispute| dispute.concession != Concession::Made)
    }

    /// Whether the provider has the machine of a dispute in no cluster, and so cannot drain it.
    pub(crate) fn is_forgotten(&self) -> bool {
        self.dispute().is_some_and(|dispute| !dispute.is_rebound)
    }

    pub(crate) fn may_have_joined(&self) -> Option<&ClusterId> {
        match self {
            Self::MayHaveJoined(cluster) => Some(cluster),
            _ => None,
        }
    }

    /// # Errors
    /// The operation could end the pods of a cluster that has not been asked, or hide a billed host.
    pub(crate) fn permit(&self, operation: Operation, reports: Reports<'_>) -> Result<Permit, Denial> {
        let unless_claimed = || match reports.claimant {
            Some(claimant) => Err(Denial::Claimed(claimant.clone())),
            None => Ok(Permit(())),
        };
        match (self, operation) {
            (Self::Empty, _) => Ok(Permit(())),
            // The new host's Node would replace that of the old one, which is the only trace of it.
            (Self::Orphaned, _) => Err(Denial::Orphaned),
            (_, Operation::Create) => Ok(Permit(())),
            (Self::Unverified(_), _) => Err(Denial::UnverifiedHost),
            (Self::MayHaveJoined(cluster), _) => Err(Denial::MayHaveJoined(cluster.clone())),
            (Self::Unknown, _) if reports.may_be_forgotten => Err(Denial::IdleHostsHeld),
            (Self::Disputed(dispute), _) if dispute.is_unreported => Err(Denial::Unreported),
            (Self::Disputed(dispute), _) if dispute.is_rebound => unless_claimed(),
            // A cluster must not be able to keep the working node of another.
            (Self::Unknown | Self::Serving | Self::Disputed(_), Operation::Drain)
                if !reports.has_no_working_node =>
            {
                Ok(Permit(()))
            }
            (Self::Unknown | Self::Serving | Self::Disputed(_), _) => unless_claimed(),
        }
    }
}
