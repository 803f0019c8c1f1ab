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
    /// Evictions that the API server accepted from BigFleet.
    pub(super) evictions: usize,
    /// Pods that still ran when their host was shut down.
    pub(super) killed: usize,
    /// Pods that were deleted with less than their termination grace period.
    pub(super) grace_cut: usize,
    /// Cordoned nodes, without those that drained machines left behind.
    pub(super) cordoned: usize,
}

/// The numbers that only grow.
const COUNTERS: [&str; 4] = ["joins", "evictions", "killed", "grace_cut"];

impl Figure {
    fn values(&self) -> [(&'static str, usize); 9] {
        [
            ("running", self.running),
            ("pending", self.pending),
            ("untold", self.untold),
            ("machines", self.machines),
            ("joins", self.joins),
            ("evictions", self.evictions),
            ("killed", self.killed),
            ("grace_cut", self.grace_cut),
            ("cordoned", self.cordoned),
        ]
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.values().map(|(name, value)| format!("{name}={value}")).join(" "))
    }
}

/// One test of an `# expect:` line, such as `machines<=3`.
#[derive(Debug, Clone)]
pub(super) struct Expectation {
    text: String,
    /// Index into [`Figure::values`].
    index: usize,
    min: usize,
    max: usize,
}

impl Expectation {
    pub(super) fn holds(&self, figure: &Figure) -> bool {
        (self.min..=self.max).contains(&figure.values()[self.index].1)
    }

    /// Whether a counter has passed its upper bound, so that the expectation can never hold.
    pub(super) fn is_exceeded(&self, figure: &Figure) -> bool {
        let (name, value) = figure.values()[self.index];
        COUNTERS.contains(&name) && value > self.max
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_counter_above_its_bound_is_final() {
        let figure = Figure { machines: 3, evictions: 3, ..Figure::default() };
        for (text, holds, exceeded) in [
            ("machines==3", true, false),
            ("machines<=2", false, false),
            ("evictions>=2", true, false),
            ("evictions==4", false, false),
            ("evictions<=2", false, true),
        ] {
            let test: Expectation = text.parse().unwrap();
            assert_eq!((test.holds(&figure), test.is_exceeded(&figure)), (holds, exceeded), "{text}");
        }
    }
}
