//! The numbers by which a case is judged. DaemonSet pods are not counted.

use std::fmt;
use std::str::FromStr;

use anyhow::{Context, Error, Result};

/// The current state and cumulative counters of one cluster.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Figure {
    /// Pods that run on a Ready node and are not terminating.
    pub(super) running: usize,
    pub(super) pending: usize,
    /// Pending pods without a Warning from BigFleet.
    pub(super) untold: usize,
    /// Machines that are bound to the cluster.
    pub(super) machines: usize,
    /// How often a machine was configured for the cluster.
    pub(super) joins: usize,
    /// Hosts that were deleted, in the whole fleet.
    pub(super) deletes: usize,
    /// Evictions that the API server accepted from BigFleet.
    pub(super) evictions: usize,
    /// Pods that still ran when their host was shut down.
    pub(super) killed: usize,
    /// Pods that were deleted with less than their termination grace period.
    pub(super) grace_cut: usize,
    /// Cordoned nodes, without those that drained machines left behind.
    pub(super) cordoned: usize,
    /// The hourly price of the machines.
    pub(super) cents: usize,
    /// How often the shard has had a host created, in the whole fleet.
    pub(super) creates: usize,
    /// ProvisioningRequests with these conditions.
    pub(super) provisioned: usize,
    pub(super) failed: usize,
    /// The lowest number of Ready pods of the tracked app, if there is one.
    pub(super) fewest_ready: Option<usize>,
}

/// The numbers that only grow.
const COUNTERS: [&str; 6] = ["creates", "deletes", "joins", "evictions", "killed", "grace_cut"];
/// The number that only falls.
const FEWEST_READY: &str = "fewest_ready";

impl Figure {
    fn values(&self) -> [(&'static str, Option<usize>); 15] {
        [
            ("running", Some(self.running)),
            ("pending", Some(self.pending)),
            ("untold", Some(self.untold)),
            ("machines", Some(self.machines)),
            ("joins", Some(self.joins)),
            ("deletes", Some(self.deletes)),
            ("evictions", Some(self.evictions)),
            ("killed", Some(self.killed)),
            ("grace_cut", Some(self.grace_cut)),
            ("cordoned", Some(self.cordoned)),
            ("cents", Some(self.cents)),
            ("creates", Some(self.creates)),
            ("provisioned", Some(self.provisioned)),
            ("failed", Some(self.failed)),
            (FEWEST_READY, self.fewest_ready),
        ]
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let known = self.values().into_iter().filter_map(|(name, value)| Some(format!("{name}={}", value?)));
        f.write_str(&known.collect::<Vec<_>>().join(" "))
    }
}

/// One test of the figure, such as `machines<=3`.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Expectation {
    text: String,
    /// Index into [`Figure::values`].
    index: usize,
    min: usize,
    max: usize,
}

impl Expectation {
    pub(super) fn holds(&self, figure: &Figure) -> bool {
        figure.values()[self.index].1.is_some_and(|value| (self.min..=self.max).contains(&value))
    }

    /// Whether a number that changes in one direction has passed its bound, so that the test can never hold.
    pub(super) fn is_exceeded(&self, figure: &Figure) -> bool {
        let (name, Some(value)) = figure.values()[self.index] else { return false };
        (COUNTERS.contains(&name) && value > self.max) || (name == FEWEST_READY && value < self.min)
    }

    /// Whether the test is about the pods of a `track` step.
    pub(super) fn needs_tracking(&self) -> bool {
        Figure::default().values()[self.index].0 == FEWEST_READY
    }
}

impl FromStr for Expectation {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self> {
        let split = |operator| text.split_once(operator).map(|(name, bound)| (name, operator, bound));
        let (name, operator, bound) = ["==", "<=", ">="]
            .into_iter()
            .find_map(split)
            .with_context(|| format!("{text:?} has none of ==, <= and >="))?;
        let names = Figure::default().values().map(|(name, _)| name);
        let index = names.iter().position(|known| *known == name);
        let index = index.with_context(|| format!("{name:?} is none of {}", names.join(", ")))?;
        let bound = bound.parse().with_context(|| format!("{text:?} does not end in a number"))?;
        let min = if operator == "<=" { 0 } else { bound };
        let max = if operator == ">=" { usize::MAX } else { bound };
        Ok(Self { text: text.to_owned(), index, min, max })
    }
}

impl fmt::Display for Expectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

// Steps are logged with `Debug`, where the test should read as it does in the file.
impl fmt::Debug for Expectation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_one_way_number_past_its_bound_is_final() {
        let figure = Figure { machines: 3, evictions: 3, fewest_ready: Some(1), ..Figure::default() };
        for (text, holds, exceeded) in [
            ("machines==3", true, false),
            ("machines<=2", false, false),
            ("evictions>=2", true, false),
            ("evictions==4", false, false),
            ("evictions<=2", false, true),
            ("fewest_ready>=1", true, false),
            ("fewest_ready==0", false, false),
            ("fewest_ready>=2", false, true),
        ] {
            let test: Expectation = text.parse().unwrap();
            assert_eq!((test.holds(&figure), test.is_exceeded(&figure)), (holds, exceeded), "{text}");
        }
    }
}
