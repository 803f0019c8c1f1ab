//! Shards, operators, a provider and the coordinator in one seeded simulation.
//!
//! [`bigfleet_cluster_sim`] supplies the clusters, the provider, and the shells of the operators and shards. This crate
//! adds the coordinator's replicas, the shards' disks and report loops, an administrator, faults, and the checks.
//! All decisions are made by the production cores. The same [`Scenario`] or [`Drill`] gives the same history.

mod admin;
mod checks;
mod coordinator;
mod drill;
mod link;
mod policy;
mod run;
mod scenario;
mod stored;

pub use checks::{Rule, Violation};
pub use drill::{Defect, Drill, Incident};
pub use policy::Policy;
pub use run::{Outcome, run, run_drill};
pub use scenario::{Action, Bug, Scenario};
