//! The cluster side of BigFleet: reports the cluster's demand to its shard and carries out the shard's
//! instructions.
//!
//! * [`core`] is the state machine, without I/O; [`io`] defines its inputs and outputs, [`objects`] what they carry, and
//!   [`aggregate`] sums the demand.
//! * [`placement`] models pods and nodes: which pods need another machine, and which nodes may be removed.
//! * [`session`] maintains the stream to the shard, and [`template`] renders bootstrap blobs.
//! * [`service`] runs the core against a cluster; [`memory`] is an in-process cluster for tests and the demo.
//! * [`clean_up`] finds what to remove from Nodes once the operator is uninstalled.

pub mod aggregate;
pub mod clean_up;
pub mod core;
pub mod io;
pub mod memory;
mod node_annotations;
mod node_labels;
mod node_taints;
pub mod objects;
pub mod placement;
pub mod service;
pub mod session;
pub mod template;
