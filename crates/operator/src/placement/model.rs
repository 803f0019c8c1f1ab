//! What placement knows: the cluster's objects, its machines, and the shard's answers. It decides nothing.

pub(super) mod cluster;
mod confirmed;
pub(super) mod daemon_sets;
pub(super) mod instance_types;
pub(super) mod io;
pub(super) mod listing;
pub(super) mod machines;
pub(crate) mod matching;
pub(super) mod objects;
pub(super) mod outages;
pub(super) mod pod_demand;
pub(super) mod policy;
pub(super) mod prices;
mod quantities;
pub(super) mod reason;
pub(super) mod requests;
pub(super) mod revisions;
pub(super) mod supply;
pub(super) mod templates;
pub(super) mod volumes;
mod window;
pub(super) mod workloads;
pub(super) mod zones;
