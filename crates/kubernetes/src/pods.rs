//! The pod controller: keeps one CapacityRequest for each pod that needs capacity from the fleet.
//!
//! Running pods count as well as pending ones; otherwise a shard would reclaim their machines.
//!
//! * [`facts`] holds the relevant fields of a pod; [`requirements`], [`request`], [`co_location`] and [`penalties`]
//!   derive the request's fields from them.
//! * [`core`] computes a pod's desired CapacityRequest, and [`table`] schedules reconciliations. Neither does I/O.
//! * [`service`] runs the watches, writes and Events.
//! * [`direct`] gives the same demand to an operator with `--pod-demand`, which needs no pod controller.

pub mod co_location;
pub mod core;
mod defaults_file;
pub mod direct;
pub mod facts;
mod feed;
mod metrics;
mod notices;
pub mod penalties;
mod queue;
pub mod request;
pub mod requirements;
mod selector;
pub mod service;
mod store;
pub mod table;
mod writes;
