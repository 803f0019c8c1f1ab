//! An in-memory cluster for the demo and for tests.
//!
//! * [`Store`]: the objects and their controllers, advanced by explicit time steps.
//! * [`MemoryCluster`]: runs the store on a clock, as a [`crate::service::ClusterShell`] and a.
//! * [`blob`]: the bootstrap blob that its nodes join with.
//!
//! It models deployments, disruption budgets, nodes, one CapacityRequest per pod, a bin-packing scheduler and
//! eviction. As in Kubernetes, watch events arrive late and out of order across objects, writes can conflict, and a
//! broken watch loses events until the next list. It runs no containers.

mod bind;
pub mod blob;
mod control;
mod object;
mod observe;
mod shell;
mod store;
mod view;
mod watch;
mod write;

pub use object::{Budget, Config, Deployment, Disruption, DisruptionReason, Disruptions, EventNote, PodSpec};
pub use shell::{JoinError, MemoryCluster};
pub use store::{ApplyError, Store};
pub use view::{NodeView, PodPhase, PodView, View};
