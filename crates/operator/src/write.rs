//! The writes to the cluster whose result the core waits for.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_types::MachineId;

use crate::objects::{AvailableCapacity, Uid, UpcomingNode};

/// The ID of a write, counted from 1.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

/// How a write failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WriteError {
    /// The object was deleted, or replaced by another with the same name.
    Gone,
    /// A disruption budget forbids it for now, or the server is throttling.
    TooMany {
        /// The retry delay, if the server specified one.
        retry_after: Option<Duration>,
        /// The server's error message.
        message: String,
    },
    /// The object was modified concurrently.
    Conflict,
    /// Any other error, with its message.
    Other(String),
}

/// A write to the cluster.
#[derive(Debug, Clone, PartialEq)]
pub enum Write {
    /// Mark a CapacityRequest as acknowledged.
    AcknowledgeRequest {
        /// The request's UID.
        uid: Uid,
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// Cordon a node and set the drain annotations and [`Write::cordon_label`], in one patch.
    Cordon {
        /// The node.
        node: String,
        /// Its UID, so that a recreated node with the same name is not modified.
        uid: Uid,
        /// Annotations to set.
        annotations: BTreeMap<String, String>,
    },
    /// Uncordon a node that we cordoned and remove our annotations and [`Write::cordon_label`].
    Uncordon {
        /// The node.
        node: String,
        /// Its UID, so that a recreated node with the same name is not modified.
        uid: Uid,
        /// Annotations to remove.
        annotations: Vec<String>,
    },
    /// Set labels on a node.
    LabelNode {
        /// The node.
        node: String,
        /// Its UID, so that a recreated node with the same name is not modified.
        uid: Uid,
        /// Labels to set.
        labels: BTreeMap<String, String>,
    },
    /// Ask for a pod's eviction, with its uid as precondition.
    Evict {
        /// The pod.
        pod: Uid,
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
        /// The grace period for the eviction.
        grace: Duration,
    },
    /// Delete a pod with a grace period of zero, with its UID as precondition.
    DeletePod {
        /// The pod.
        pod: Uid,
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
    },
    /// Delete a node whose machine has left, with its uid as precondition.
    DeleteNode {
        /// The node.
        node: String,
        /// Its uid.
        uid: Uid,
    },
    /// Create or update the UpcomingNode of a machine.
    PutUpcomingNode(Box<UpcomingNode>),
    /// Delete the UpcomingNode of a machine.
    DeleteUpcomingNode {
        /// The machine.
        machine: MachineId,
    },
    /// Create or update an AvailableCapacity.
    PutAvailableCapacity(Box<AvailableCapacity>),
    /// Delete an AvailableCapacity.
    DeleteAvailableCapacity {
        /// The hint's key, from which the object's name is derived.
        key: String,
    },
}
