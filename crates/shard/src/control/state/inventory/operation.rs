//! In-flight operations. A machine has at most one, and each is a small state machine.

use std::hash::Hash;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_types::{ClusterId, Machine, MachineState, Need, NeedKey, UnixNanos};

use crate::io::CallId;

/// The four lifecycle operations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Operation {
    Create,
    Configure,
    Drain,
    Delete,
}

impl Operation {
    /// The name of the provider call.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Create => "Create",
            Self::Configure => "Configure",
            Self::Drain => "Drain",
            Self::Delete => "Delete",
        }
    }

    /// The state that a machine has during the operation.
    pub(crate) fn state(self) -> MachineState {
        match self {
            Self::Create => MachineState::Creating,
            Self::Configure => MachineState::Configuring,
            Self::Drain => MachineState::Draining,
            Self::Delete => MachineState::Deleting,
        }
    }

    /// The operation that gets a machine its host, and so shows whether its offering is in stock.
    pub(crate) fn launching(machine: &Machine) -> Self {
        if machine.launch.is_single_use { Self::Configure } else { Self::Create }
    }

    /// The outcome label for an error of this operation.
    pub(crate) fn error_outcome(self) -> &'static str {
        if self == Self::Configure { "configure_error" } else { "transition_error" }
    }

    /// The operation that a machine in this state is in.
    pub(crate) fn of(state: MachineState) -> Option<Self> {
        match state {
            MachineState::Creating => Some(Self::Create),
            MachineState::Configuring => Some(Self::Configure),
            MachineState::Draining => Some(Self::Drain),
            MachineState::Deleting => Some(Self::Delete),
            _ => None,
        }
    }
}

/// An action of the engine, from the queue to its outcome.
#[derive(Debug, Clone)]
pub(crate) struct Work {
    pub(crate) action: Action,
    pub(crate) decided_cycle: u64,
    /// For its audit records; set when it starts.
    pub(crate) started: Option<Arc<crate::audit::Started>>,
}

impl Work {
    /// An action that has not started.
    pub(crate) fn new(action: Action, decided_cycle: u64) -> Self {
        Self { action, decided_cycle, started: None }
    }

    pub(crate) fn kind(&self) -> ActionKind {
        self.action.kind
    }

    /// Cluster, Need and key of an acquisition.
    pub(crate) fn target(&self) -> Option<(&ClusterId, &Arc<Need>, &NeedKey)> {
        Some((self.action.cluster.as_ref()?, self.action.need.as_ref()?, self.action.need_key.as_ref()?))
    }
}

/// An in-flight operation.
#[derive(Debug, Clone)]
pub(crate) struct InFlight {
    pub(crate) operation: Operation,
    /// `None`: the provider reports a transition that this process did not start.
    pub(crate) work: Option<Box<Work>>,
    pub(crate) stage: Stage,
    /// When this operation began.
    pub(crate) began: UnixNanos,
    /// The timeout of the stages that wait for an operator.
    pub(crate) deadline: UnixNanos,
    pub(crate) operation_id: String,
    /// The watchdog has sent the call once more.
    pub(crate) reissued: bool,
}

/// The stage of an operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Waiting for the operator's blob.
    Blob { request: String, asked: UnixNanos, again: bool },
    /// Waiting for the operator to begin the drain.
    Instructed { instruction: String },
    /// Waiting for the operator to empty the node. The machine is Draining here, so that the engine chooses no
    /// other, and still Configured at the provider.
    Evicting { instruction: String },
    /// Waiting for a free worker, or for the provider's acknowledgement.
    Call { call: CallId },
    /// Polling the machine with Get.
    Poll(Poll),
}

/// The state of polling one machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Poll {
    /// The outstanding Get.
    pub(crate) get: Option<CallId>,
    /// The next pause between Gets.
    pub(crate) pause: Duration,
    /// When the next Get is due. Queue entries with another time are stale.
    pub(crate) due: UnixNanos,
    /// Set if the call failed or was not answered. If a poll then shows the original state, the operation
    /// never started.
    pub(crate) unconfirmed: Option<Unconfirmed>,
    /// The last poll returned NOT_FOUND. A single one may come from a read that lags behind a write.
    pub(crate) unknown: bool,
}

/// Why it is unknown whether the provider accepted a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Unconfirmed {
    /// The provider returned an error.
    Refused,
    /// The provider did not know the machine.
    NotFound,
    /// The provider did not answer.
    NoAnswer,
}
