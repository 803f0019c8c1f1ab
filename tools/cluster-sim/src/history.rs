//! The ordered event log of a simulation. Figures and checks are computed from it.

use std::fmt;
use std::time::Duration;

use bigfleet_types::MachineId;

/// A lifecycle call to the provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Call {
    /// Creates a host.
    Create,
    /// Joins the host to a cluster.
    Configure,
    /// Removes the host from its cluster.
    Drain,
    /// Releases the host.
    Delete,
}

/// A lifecycle call of a shard that shares its provider with others.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    /// The caller's id.
    pub shard: String,
    /// The kind of call.
    pub call: Call,
    /// The target machine.
    pub machine: MachineId,
    /// The shard that had bound the machine before the call.
    pub owner: Option<String>,
    /// Whether the call began a transition.
    pub is_accepted: bool,
}

/// An event in the history. Pods, nodes and machines are identified by name.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Event {
    /// The test changed a workload, stopped a process or injected a fault.
    User(String),
    /// The provider accepted a call.
    Called { call: Call, machine: String },
    /// A kubelet registered, with a new Node or with the one that it had left behind.
    Joined { node: String },
    /// A Node became Ready.
    Ready { node: String },
    /// The scheduler found no node for a pod, for the first time.
    Unschedulable { pod: String },
    /// The scheduler bound a pod that no DaemonSet owns.
    Bound { pod: String, node: String },
    /// The shard instructed the operator to drain a machine. The operator may refuse only a `proposal`.
    Instructed { machine: String, proposal: bool },
    /// The operator cordoned a node.
    Cordoned { node: String },
    /// The operator uncordoned a node.
    Uncordoned { node: String },
    /// The operator removed the taint for short-lived pods from a node, if it had one.
    Untainted { node: String },
    /// The operator recorded something in a node's annotations.
    Annotated { node: String, annotations: String },
    /// The eviction API accepted an eviction.
    Evicted { pod: String, node: String },
    /// A pod got less than its termination grace period.
    GraceCut { pod: String, node: String },
    /// A pod was still running when its host was stopped.
    Killed { pod: String, node: String },
    /// BigFleet recorded a Kubernetes Event on an object.
    Told { object: String, warning: bool, reason: &'static str, message: String },
    /// BigFleet did something that is wrong in any scenario, such as sending a roll-up that the shard refuses.
    Defect(String),
    /// Detail for the timeline, recorded only with [`crate::Settings::trace`].
    Trace(String),
}

impl Event {
    /// Whether BigFleet changed a machine's cluster or disturbed a node. Releasing an idle host does neither.
    #[must_use]
    pub fn is_action(&self) -> bool {
        match self {
            Self::Called { call, .. } => *call != Call::Delete,
            Self::Cordoned { .. } | Self::Evicted { .. } => true,
            _ => false,
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::User(text) => write!(f, ">>> {text}"),
            Self::Called { call, machine } => write!(f, "provider: {call:?} {machine}"),
            Self::Joined { node } => write!(f, "{node} registers"),
            Self::Ready { node } => write!(f, "{node} is Ready"),
            Self::Unschedulable { pod } => write!(f, "{pod} is Unschedulable"),
            Self::Bound { pod, node } => write!(f, "{pod} is bound to {node}"),
            Self::Instructed { machine, proposal: true } => write!(f, "shard: proposes to reclaim {machine}"),
            Self::Instructed { machine, proposal: false } => write!(f, "shard: orders a drain of {machine}"),
            Self::Cordoned { node } => write!(f, "operator: cordons {node}"),
            Self::Uncordoned { node } => write!(f, "operator: uncordons {node}"),
            Self::Untainted { node } => write!(f, "operator: {node} short-lived=false"),
            Self::Annotated { node, annotations } => write!(f, "operator: annotates {node} {annotations}"),
            Self::Evicted { pod, node } => write!(f, "operator: evicts {pod} from {node}"),
            Self::GraceCut { pod, node } => write!(f, "the grace period of {pod} on {node} is cut short"),
            Self::Killed { pod, node } => write!(f, "{pod} is killed with {node}"),
            Self::Told { object, warning, reason, message } => {
                write!(f, "{} {reason} on {object}: {message}", if *warning { "Warning" } else { "Normal" })
            }
            Self::Defect(text) => write!(f, "DEFECT: {text}"),
            Self::Trace(text) => f.write_str(text),
        }
    }
}

/// An event with its time and cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Virtual time since the start.
    pub at: Duration,
    /// The cluster's index; `None` for the fleet.
    pub cluster: Option<usize>,
    /// What happened.
    pub event: Event,
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let place = self.cluster.map_or_else(|| "  ".to_owned(), |index| format!("c{index}"));
        write!(f, "{:8.2}s {place} {}", self.at.as_secs_f64(), self.event)
    }
}
