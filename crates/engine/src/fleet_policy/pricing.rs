//! What commitments make of list prices, for operators and reports.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::{ClusterId, MachineId, NanoDollars};

use crate::model::commitments::Coverage;

/// The prices of a host to which a commitment applies. Its node cost is not included.
#[derive(Debug, Clone, PartialEq)]
pub struct HostPrice {
    /// The machine.
    pub machine: MachineId,
    /// Its declared hourly price.
    pub list: NanoDollars,
    /// The part of that which its removal saves, once the hosts that are leaving before it have gone.
    pub marginal: f64,
    /// See [`Coverage::billed`].
    pub billed: NanoDollars,
}

/// The result of [`crate::Engine::pricing`].
#[derive(Debug, Clone, PartialEq)]
pub struct Pricing {
    /// Of all hosts, including those that are being created, Idle or draining.
    pub coverage: Coverage,
    /// The bound hosts of each cluster, by id.
    pub hosts: BTreeMap<ClusterId, Vec<HostPrice>>,
    /// By how much the billed prices of all other hosts exceed their list prices, in nano-dollars an hour. It is usually
    /// negative.
    pub unbound_change: i128,
    /// By instance type: the least part of its list price that a further on-demand machine costs, if that is below 1.
    pub instance_types: BTreeMap<Arc<str>, f64>,
    /// By commitment: whether it applies to any host or slot.
    pub is_matched: Vec<bool>,
}
