//! Scale-down: which nodes may be removed, and how their pods are evicted.
//!
//! Each reason to remove a node is a file in `methods`. The `controller` applies the `protection` rules, runs the
//! methods in order, and gives every machine a disposition. When the shard proposes an offered node, the controller
//! checks it again and supervises its `evacuation`. All evacuations share the `rounds` that keep each workload available.

pub(super) mod context;
pub(super) mod controller;
pub(super) mod evacuation;
mod evacuations;
pub(super) mod method;
mod methods;
mod moves;
mod node_marks;
mod offers;
mod protection;
mod relocation;
mod replacement;
mod replacement_request;
mod rounds;
pub(super) mod setbacks;
