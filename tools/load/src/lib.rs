//! Loads a real `bigfleet shard` and `bigfleet provider fakecloud` over loopback gRPC, and measures the processes.
//!
//! The crate knows the product only by its command line and wire schema, so it can measure an older executable too, and it
//! builds without the engine or Kubernetes. It reads `/proc`, so it needs Linux.
//!
//! * [`cluster`]: one cluster's demand and nodes, and the roll-ups that describe them.
//! * [`operator`]: a session that speaks for such a cluster.
//! * [`process`]: a server process, its CPU time, memory and metrics.
//! * [`fleet`]: a provider, a shard and their operators, and the check of the result.
//! * [`stages`]: the workloads.
//! * [`mixed`]: clusters with many sizes of pods, on many instance types.
//! * [`policy`]: what a fleet policy adds to the CPU time of a ramp.
//! * [`providers`]: the same for several providers, and what a frozen one does to the others.
//! * [`results`] and [`table`]: measurements, and their comparison with the targets.
//! * [`coordinator`]: the same for three replicas of `bigfleet coordinator`.
//! * [`dashboard`]: what viewers of `bigfleet dashboard` cost.

pub mod cluster;
pub mod coordinator;
pub mod dashboard;
pub mod fleet;
pub mod mixed;
pub mod operator;
pub mod policy;
pub mod process;
pub mod providers;
pub mod results;
pub mod stages;
pub mod table;
