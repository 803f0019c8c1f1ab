//! What the disruption controller asks of the operator's core.

use std::sync::Arc;

use bigfleet_types::{MachineId, UnixNanos};

use crate::objects::Uid;

/// An action for the operator's core to execute.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Command {
    /// Cordon these nodes, then acknowledge the proposal. Each comes with the cause of its removal. An empty list refuses
    /// the proposal.
    Answer { instruction: String, accepted: Vec<(Arc<str>, MachineId, String)> },
    /// Cordon a node and evict all its pods by the deadline.
    Interrupt { node: Arc<str>, machine: MachineId, deadline: UnixNanos },
    /// Delete a pod of a node, whose eviction is refused.
    Delete { node: Arc<str>, pod: Uid },
    /// Stop evicting and uncordon. With `is_kept`, the node is not offered again for an hour or more.
    Cancel { node: Arc<str>, machine: MachineId, reason: String, is_kept: bool },
    /// Record a Warning on a node.
    Warn { node: Arc<str>, reason: &'static str, message: String },
}
