//! Actions.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{ClusterId, MachineId, Need, NeedKey};

use crate::model::attribution::Owner;
use crate::model::symbols::Symbols;

/// What is to be done with a machine.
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
    /// Give an Idle machine back.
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

/// One thing to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Action {
    /// What.
    pub kind: ActionKind,
    /// With which machine.
    pub machine: MachineId,
    /// The destination; for Preempt and Reclaim the source; `None` for Delete.
    pub cluster: Option<ClusterId>,
    /// The Need served; for Preempt the preemptor; `None` for Reclaim and Delete.
    pub need: Option<Arc<Need>>,
    /// Whose Need that is; `None` with it.
    pub need_key: Option<NeedKey>,
    /// The same for the engine, when it hears what became of the machine.
    pub hint: Hint,
    /// How long the drain may take; zero unless Preempt or Reclaim.
    pub grace: Duration,
    /// The priority of the preemptor; 0 unless Preempt.
    pub preemptor_priority: i32,
}

/// The engine's own numbers for the [`Action::need_key`] beside it, which spare [`Transitions`] the look-up of its texts.
/// They mean nothing to another engine and are no part of a decision: all hints are equal and print alike. The default is none.
#[derive(Clone, Copy, Default)]
pub struct Hint(Option<(u32, Owner)>);

impl Hint {
    pub(crate) fn new(owner: Owner, symbols: &Symbols) -> Self {
        Self(Some((symbols.epoch, owner)))
    }

    /// Whom it names, unless all was numbered anew since.
    pub(crate) fn owner(self, symbols: &Symbols) -> Option<Owner> {
        self.0.filter(|(epoch, _)| *epoch == symbols.epoch).map(|(_, owner)| owner)
    }
}

impl PartialEq for Hint {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Hint {}

impl fmt::Debug for Hint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Hint").finish_non_exhaustive()
    }
}
