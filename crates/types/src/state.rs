//! Machine states and the legal transitions between them.

use std::fmt;

/// The lifecycle state of a machine. The discriminants are the wire numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum MachineState {
    /// A quota slot with no host yet.
    Speculative = 1,
    /// The provider is creating the host.
    Creating = 2,
    /// A host that belongs to no cluster.
    Idle = 3,
    /// Joining a cluster.
    Configuring = 4,
    /// Joined, and its node is Ready.
    Configured = 5,
    /// Leaving its cluster.
    Draining = 6,
    /// The provider is deleting the host.
    Deleting = 7,
    /// The machine has failed, and stays so until the provider reports another state.
    Failed = 8,
}

/// A commanded transition is not allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a machine cannot go from {from} to {to}")]
pub struct IllegalTransition {
    /// The machine's current state.
    pub from: MachineState,
    /// The requested state.
    pub to: MachineState,
}

/// The classification of a state change that the provider reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Observed {
    /// The state did not change.
    Unchanged,
    /// A transition in progress completed or failed.
    Expected,
    /// A transition in progress returned to its starting state.
    Regression,
    /// Any other change. It is accepted, logged and counted.
    Unexpected,
}

impl Observed {
    /// The name in metrics and logs.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Unchanged => "unchanged",
            Self::Expected => "expected",
            Self::Regression => "regression",
            Self::Unexpected => "unexpected",
        }
    }
}

/// A marker that the provider did not accept an operation, which makes a rollback legal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rollback;

impl MachineState {
    /// All eight states, in wire order.
    pub const ALL: [Self; 8] = [
        Self::Speculative,
        Self::Creating,
        Self::Idle,
        Self::Configuring,
        Self::Configured,
        Self::Draining,
        Self::Deleting,
        Self::Failed,
    ];

    /// Converts a wire number. Returns `None` for 0 (unspecified) and unknown numbers.
    #[must_use]
    pub fn from_number(number: i32) -> Option<Self> {
        Self::ALL.into_iter().find(|state| i32::from(state.number()) == number)
    }

    /// The number on the wire, 1..=8.
    #[must_use]
    pub fn number(self) -> u8 {
        self as u8
    }

    /// The name in metrics, logs and tables.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Speculative => "Speculative",
            Self::Creating => "Creating",
            Self::Idle => "Idle",
            Self::Configuring => "Configuring",
            Self::Configured => "Configured",
            Self::Draining => "Draining",
            Self::Deleting => "Deleting",
            Self::Failed => "Failed",
        }
    }

    /// Whether a provider operation is in progress on the machine.
    #[must_use]
    pub fn is_transitional(self) -> bool {
        matches!(self, Self::Creating | Self::Configuring | Self::Draining | Self::Deleting)
    }

    /// Whether the machine belongs to a cluster: Configuring, Configured or Draining. A Failed machine may
    /// still name a cluster, but no longer serves it.
    #[must_use]
    pub fn is_bound(self) -> bool {
        matches!(self, Self::Configuring | Self::Configured | Self::Draining)
    }

    /// The state from which a transitional state is entered; `None` for other states.
    #[must_use]
    pub fn origin(self) -> Option<Self> {
        match self {
            Self::Creating => Some(Self::Speculative),
            Self::Configuring | Self::Deleting => Some(Self::Idle),
            Self::Draining => Some(Self::Configured),
            _ => None,
        }
    }

    /// The state in which a transitional state ends on success; `None` for other states.
    #[must_use]
    pub fn target(self) -> Option<Self> {
        match self {
            Self::Creating | Self::Draining => Some(Self::Idle),
            Self::Configuring => Some(Self::Configured),
            Self::Deleting => Some(Self::Speculative),
            _ => None,
        }
    }

    /// Validates a commanded transition, which starts an operation from a stable state or ends one in
    /// progress. 13 transitions are legal, including Configuring back to Idle.
    ///
    /// # Errors
    /// The transition is not legal. The error names both states.
    pub fn command(self, to: Self) -> Result<Self, IllegalTransition> {
        let starts = to.origin() == Some(self);
        let ends = self.target() == Some(to) || (self.is_transitional() && to == Self::Failed);
        let unbinds = self == Self::Configuring && to == Self::Idle;
        if starts || ends || unbinds { Ok(to) } else { Err(IllegalTransition { from: self, to }) }
    }

    /// Rolls back a transition that the provider is known not to have accepted.
    ///
    /// # Errors
    /// The state is not transitional.
    pub fn roll_back(self, _proof: Rollback) -> Result<Self, IllegalTransition> {
        self.origin().ok_or(IllegalTransition { from: self, to: self })
    }

    /// Classifies the state that the provider reports. It never fails, because every report is accepted.
    #[must_use]
    pub fn observe(self, reported: Self) -> Observed {
        if self == reported {
            Observed::Unchanged
        } else if self.is_transitional() && (self.target() == Some(reported) || reported == Self::Failed) {
            Observed::Expected
        } else if self.origin() == Some(reported) {
            Observed::Regression
        } else {
            Observed::Unexpected
        }
    }
}

impl fmt::Display for MachineState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
