//! Divides a saving by its causes.

use std::collections::BTreeSet;
use std::iter::Sum;

use bigfleet_operator::placement::cost_weight;
use schemars::JsonSchema;
use serde::Serialize;

use super::Entry;
use super::groups::Priced;

/// A twelfth of a year.
pub(super) const HOURS_PER_MONTH: u32 = 730;

/// Dollars a month, which add up to a saving. One of the last two may be negative.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Causes {
    /// Nodes without pods are removed.
    pub empty_nodes: f64,
    /// The pods get less capacity, counted at today's price for it.
    pub packing: f64,
    /// That capacity is of cheaper types.
    pub cheaper_types: f64,
}

/// The price in dollars a month, and the size.
fn totals<'e>(entries: impl Iterator<Item = &'e Entry>) -> (f64, f64) {
    entries.fold((0.0, 0.0), |sum, one| {
        (sum.0 + one.price.dollars() * f64::from(HOURS_PER_MONTH), sum.1 + cost_weight(&one.resources))
    })
}

impl Causes {
    /// `used` are the names of the nodes that have pods.
    pub(super) fn of(removed: &[&Priced<'_>], used: &BTreeSet<&str>, bought: &[&Entry]) -> Self {
        let of_nodes = |is_used| {
            totals(removed.iter().filter(|node| used.contains(node.name) == is_used).map(|node| node.entry))
        };
        let (before, after) = (of_nodes(true), totals(bought.iter().copied()));
        let packing = if before.1 > 0.0 { before.0 * (1.0 - after.1 / before.1) } else { 0.0 };
        // Adding zero turns a negative zero into zero.
        let cents = |dollars: f64| (dollars * 100.0).round() / 100.0 + 0.0;
        Self {
            empty_nodes: cents(of_nodes(false).0),
            packing: cents(packing),
            cheaper_types: cents(before.0 - after.0 - packing),
        }
    }
}

impl Sum for Causes {
    fn sum<I: Iterator<Item = Self>>(all: I) -> Self {
        all.fold(Self::default(), |sum, one| Self {
            empty_nodes: sum.empty_nodes + one.empty_nodes,
            packing: sum.packing + one.packing,
            cheaper_types: sum.cheaper_types + one.cheaper_types,
        })
    }
}
