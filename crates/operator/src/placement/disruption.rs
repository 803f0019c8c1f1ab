//! Scale-down: which nodes may be removed, and how their pods are evicted.
//!
//! Each removal is one `record`, and `lifecycle` follows it from start to end: start reading there. Each reason to remove a
//! node is a file in `methods`. The `controller` runs them in order, and gives every machine a disposition.
//!
//! Each node has one role in a plan, from which destinations and `taints` follow. A `review` stops a removal that would not
//! be chosen again.
//!
//! A node that stays has an `obstacle`: a `protection`, a lack of room, too little `payback`, one of the `budgets`,
//! `successors` that are not Ready, or one of the `holds` that a failure leaves behind.
//! Only `interruptions` bypass all of this.

mod backlog;
mod budgets;
pub(super) mod command;
pub(super) mod context;
pub(super) mod controller;
mod crowded;
mod deliveries;
pub(super) mod due;
pub(super) mod evacuation;
mod evictions;
mod grace;
mod grace_periods;
mod growth;
pub(super) mod holds;
mod interruptions;
mod lifecycle;
pub(super) mod method;
mod methods;
mod node_marks;
mod obstacle;
mod offers;
mod packing;
pub(super) mod payback;
pub(super) mod preemption;
pub(crate) mod protection;
mod purchase;
mod record;
mod relocation;
mod replacement_request;
mod review;
mod revision_watch;
mod rollouts;
mod rounds;
mod short_lived;
mod shutdown;
mod split;
mod successors;
mod taints;
mod too_small;
