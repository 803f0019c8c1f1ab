//! The cluster side of BigFleet: reports the cluster's demand to its shard and carries out the shard's
//! instructions.
//!
//! | Module | What belongs there |
//! |---|---|
//! | [`service`], [`session`] | The event loop around the core, and the stream to the shard. Only these do I/O |
//! | [`io`], `write`, [`objects`] | The core's input and output, and the Kubernetes objects that they carry |
//! | [`core`] | The protocol: it answers the shard's messages, and keeps UpcomingNodes and Nodes in line with them |
//! | [`placement`] | Every decision about pods: which need a machine, and which nodes may go. It sends nothing itself |
//! | [`aggregate`] | The sums of demand in a roll-up |
//! | `drain` | How one node is cordoned and its pods are evicted, whoever has asked for it |
//! | `node_labels`, `node_annotations`, `node_taints`, [`clean_up`] | What BigFleet writes on a Node, and its removal after an uninstallation |
//! | [`template`] | Bootstrap templates |
//! | [`memory`] | An in-process cluster for tests and the demo |

pub mod aggregate;
pub mod clean_up;
pub mod core;
mod drain;
pub mod io;
pub mod memory;
mod node_annotations;
mod node_labels;
mod node_taints;
pub mod objects;
pub mod placement;
mod retry;
pub mod service;
pub mod session;
pub mod template;
mod write;
