//! Instance types with their sizes, labels and prices.
//!
//! A [`Catalogue`] is read from a user's price list, or is one of the built-in lists of EC2. [`karpenter`] tells which of
//! its entries a NodePool allows, and whether BigFleet manages that NodePool.

mod ec2;
pub mod karpenter;
mod list;

use std::collections::BTreeMap;

use bigfleet_types::CapacityType;

pub use list::{Catalogue, Entry};

/// Label values by key.
pub type Labels = BTreeMap<String, String>;

/// Reads the clouds' words, such as `ON_DEMAND`, `regular` and `preemptible`.
#[must_use]
pub fn parse_capacity_type(text: &str) -> Option<CapacityType> {
    match &*text.to_ascii_lowercase().replace(['-', '_', ' '], "") {
        "ondemand" | "regular" | "standard" | "normal" => Some(CapacityType::OnDemand),
        "spot" | "preemptible" | "ec2spot" => Some(CapacityType::Spot),
        "reserved" => Some(CapacityType::Reserved),
        "baremetal" => Some(CapacityType::BareMetal),
        _ => None,
    }
}
