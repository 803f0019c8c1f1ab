//! The inputs and outputs of the operator core. The I/O layer (Kubernetes, or the in-memory cluster) produces the
//! former and executes the latter.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::{BootstrapRequest, ClusterCapacityNeeds, OperatorMessage, ShardMessage};
use bigfleet_types::MachineId;
use bytes::Bytes;

use crate::objects::{
    AvailableCapacity, CapacityRequest, DaemonSet, Node, NodeStatus, Pod, Uid, UpcomingNode,
};
use crate::placement::{Effect, Observation};
pub use crate::write::{Write, WriteError, WriteId};

/// An event that the I/O layer passes to the core.
#[derive(Debug, Clone)]
pub enum Input {
    /// A CapacityRequest appeared or changed. The uid is that of the pod that owns it.
    Request(Arc<CapacityRequest>, Option<Uid>),
    /// A `CapacityRequest` exists but cannot be parsed. Its previous contribution, if any, is kept.
    RequestUnreadable(Uid),
    /// A CapacityRequest is gone.
    RequestGone(Uid),
    /// A list of the `CapacityRequest`s begins. Required only for a relist.
    ///
    /// The requests that follow replace all known ones at [`Input::Synced`]. Until then the old ones apply.
    Listing,
    /// Every object has been seen once: from now on the aggregate is the cluster's whole demand.
    Synced,
    /// The `CapacityRequest`s can no longer be read (forbidden, or the CRD is missing). No roll-up is sent
    /// until the next [`Input::Synced`]. Do not send this for a merely interrupted watch.
    Unsynced,
    /// One of the operator's `UpcomingNode`s, sent at start-up and when it changes.
    UpcomingNode(Box<UpcomingNode>),
    /// An UpcomingNode is gone.
    UpcomingNodeGone(MachineId),
    /// One of the operator's `AvailableCapacity` objects, sent at start-up.
    AvailableCapacity(Box<AvailableCapacity>),
    /// The AvailableCapacity of this key is gone.
    AvailableCapacityGone(String),
    /// All `DaemonSet`s of the cluster, sent periodically. Used only with `Config::daemonset_overhead`.
    DaemonSets(Vec<DaemonSet>),
    /// The version of the API server, such as `v1.33.1`.
    ServerVersion(String),
    /// A node appeared or changed.
    Node(Arc<Node>, NodeStatus),
    /// A node is gone.
    NodeGone(String),
    /// A pod that is bound to a node appeared or changed. Kept only for nodes under [`Output::WatchPods`]; others may
    /// be sent and are ignored.
    Pod(Arc<Pod>),
    /// All pods of the node have been sent since [`Output::WatchPods`]. A drain cannot complete before this.
    PodsListed(String),
    /// A pod is gone.
    PodGone(Uid),
    /// A change of something that only placement reads. It is ignored in aggregate mode.
    Observed(Observation),
    /// The session is up, and the I/O layer has sent Hello.
    Connected,
    /// The session ended.
    Disconnected,
    /// A message from the shard.
    Frame(Box<ShardMessage>),
    /// A roll-up was written to the stream.
    RollupWritten {
        /// The roll-up's timestamp.
        timestamp_unix_nanos: i64,
    },
    /// A write that the core requested has completed.
    Done {
        /// The write's ID.
        write: WriteId,
        /// The write's result.
        result: Result<(), WriteError>,
    },
}

impl From<Observation> for Input {
    fn from(observation: Observation) -> Self {
        Self::Observed(observation)
    }
}

/// An action for the I/O layer to execute.
#[derive(Debug, Clone)]
pub enum Output {
    /// Queue a roll-up for the shard, replacing any unsent one.
    Rollup(Box<ClusterCapacityNeeds>),
    /// Queue a frame for the shard.
    Send(Box<OperatorMessage>),
    /// Write to the cluster; answered by [`Input::Done`].
    Write {
        /// The ID to return with the result.
        id: WriteId,
        /// The write to perform.
        write: Write,
    },
    /// Write to the cluster for placement, without an answer.
    Effect(Effect),
    /// Send the pods of a node as [`Input::Pod`] (also those sent before), then [`Input::PodsListed`], then their
    /// changes.
    WatchPods {
        /// The node.
        node: String,
    },
    /// Stop sending the node's pods.
    UnwatchPods {
        /// The node.
        node: String,
    },
    /// Emit a Kubernetes Event.
    Event {
        /// The kind and name of the involved object.
        about: (String, String),
        /// `true` for Warning.
        warning: bool,
        /// CamelCase reason.
        reason: &'static str,
        /// One sentence.
        message: String,
    },
    /// Close the session: the shard has stopped answering although the stream is open.
    DropSession {
        /// The reason, for the log.
        reason: String,
    },
}

/// Renders the bootstrap data with which a machine joins the cluster. It must do no I/O, because the shard is
/// waiting.
pub trait Render: Send + Sync {
    /// Renders the data for one machine.
    ///
    /// # Errors
    /// Returns a one-line message, which must not contain secrets.
    fn render(&self, request: &BootstrapRequest) -> Result<Rendered, String>;

    /// The providers whose machines can join with this data. Empty for only the shard's unnamed provider.
    fn providers(&self) -> Vec<String> {
        Vec::new()
    }
}

/// Bootstrap data. It is a secret and must not be logged or stored.
pub struct Rendered {
    /// The data.
    pub user_data: Bytes,
    /// How long the data remains valid.
    pub ttl: Duration,
}
