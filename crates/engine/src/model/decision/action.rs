//! Actions: the operations that a decision orders.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, MachineId, Need, NeedKey};

/// The kind of an action.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ActionKind {
    /// Join an Idle machine to a cluster.
    Bootstrap,
    /// Create a Speculative machine and join it to a cluster.
    Provision,
    /// Drain a machine for a Need of higher priority.
    Preempt,
    /// Drain a machine that no Need claims.
    Reclaim,
    /// Return an Idle machine to its provider.
    Delete,
}

impl ActionKind {
    /// The five kinds.
    pub const ALL: [Self; 5] = [Self::Bootstrap, Self::Provision, Self::Preempt, Self::Reclaim, Self::Delete];

    /// The name in metrics, logs and traces.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Bootstrap => "Bootstrap",
            Self::Provision => "Provision",
            Self::Preempt => "Preempt",
            Self::Reclaim => "Reclaim",
            Self::Delete => "Delete",
        }
    }

    /// The reason tag in the audit log.
    #[must_use]
    pub fn reason(self) -> &'static str {
        match self {
            Self::Bootstrap => "phase1.idle",
            Self::Provision => "phase1.speculative",
            Self::Preempt => "phase2.inversion",
            Self::Reclaim => "phase3.excess",
            Self::Delete => "phase3.release",
        }
    }
}

impl fmt::Display for ActionKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// One operation on one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Action {
    /// The operation.
    pub kind: ActionKind,
    /// The machine.
    pub machine: MachineId,
    /// The destination cluster; the source cluster for Preempt and Reclaim; `None` for Delete.
    pub cluster: Option<ClusterId>,
    /// The Need that is served; the preemptor for Preempt; `None` for Reclaim and Delete.
    pub need: Option<Arc<Need>>,
    /// The key of `need`.
    pub need_key: Option<NeedKey>,
    /// How long the drain may take; zero unless Preempt or Reclaim.
    pub grace: Duration,
    /// The priority of the preemptor; 0 unless Preempt.
    pub preemptor_priority: i32,
}
