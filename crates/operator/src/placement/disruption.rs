//! Scale-down: which nodes may be removed, and how their pods are evicted.
//!
//! Each reason to remove a node is a file in `methods`. The `controller` applies the `protection` rules, runs the
//! methods in order, and gives every machine a disposition. When the shard proposes an offered node, the controller
//! checks it again and supervises its `evacuation`. All evacuations share the `rounds` that keep each workload available.
//!
//! A node that is `due`, or cheaper to replace, first gets a new machine through a `replacement` request. `budgets` and
//! `pacing` limit how many nodes go at once. Only `interruptions` bypass all of this.

mod backlog;
mod budgets;
pub(super) mod context;
pub(super) mod controller;
mod deliveries;
pub(super) mod due;
pub(super) mod evacuation;
mod evacuations;
mod growth;
mod interruptions;
pub(super) mod method;
mod methods;
mod moves;
mod node_marks;
mod offers;
pub(super) mod pacing;
mod protection;
mod relocation;
mod replacement;
mod replacement_request;
mod rollouts;
mod rounds;
pub(super) mod setbacks;
