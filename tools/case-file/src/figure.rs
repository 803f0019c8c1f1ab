//! The numbers by which a case is judged.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::{Index, RangeInclusive};
use std::str::FromStr;

use anyhow::{Context, Error, Result};

/// One number about a cluster. `docs/reference/case-file.md` defines each.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "each is defined in one place")]
pub enum Count {
    Running,
    Pending,
    Untold,
    Machines,
    Cordoned,
    Old,
    Upcoming,
    Requests,
    Cents,
    Joins,
    Creates,
    Deletes,
    Evictions,
    Killed,
    GraceCut,
    Daemons,
    DaemonsKilled,
    Provisioned,
    Failed,
    FewestReady,
    Hosts,
    Zones,
}

const NAMES: [(Count, &str); 22] = [
    (Count::Running, "running"),
    (Count::Pending, "pending"),
    (Count::Untold, "untold"),
    (Count::Machines, "machines"),
    (Count::Cordoned, "cordoned"),
    (Count::Old, "old"),
    (Count::Upcoming, "upcoming"),
    (Count::Requests, "requests"),
    (Count::Cents, "cents"),
    (Count::Joins, "joins"),
    (Count::Creates, "creates"),
    (Count::Deletes, "deletes"),
    (Count::Evictions, "evictions"),
    (Count::Killed, "killed"),
    (Count::GraceCut, "grace_cut"),
    (Count::Daemons, "daemons"),
    (Count::DaemonsKilled, "daemons_killed"),
    (Count::Provisioned, "provisioned"),
    (Count::Failed, "failed"),
    (Count::FewestReady, "fewest_ready"),
    (Count::Hosts, "hosts"),
    (Count::Zones, "zones"),
];

impl Count {
    fn only_grows(self) -> bool {
        use Count::{Creates, DaemonsKilled, Deletes, Evictions, GraceCut, Joins, Killed};
        matches!(self, Creates | Deletes | Joins | Evictions | Killed | GraceCut | DaemonsKilled)
    }
}

/// The current state and cumulative counters of one cluster. Indexing panics for a count that is missing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Figure(BTreeMap<Count, usize>);

impl FromIterator<(Count, usize)> for Figure {
    fn from_iter<I: IntoIterator<Item = (Count, usize)>>(counts: I) -> Self {
        Self(counts.into_iter().collect())
    }
}

impl Index<Count> for Figure {
    type Output = usize;

    fn index(&self, count: Count) -> &usize {
        &self.0[&count]
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let known = NAMES.iter().filter_map(|(count, name)| Some(format!("{name}={}", self.0.get(count)?)));
        f.write_str(&known.collect::<Vec<_>>().join(" "))
    }
}

/// One test of the figure, such as `machines<=3`.
#[derive(Clone, PartialEq, Eq)]
pub struct Expectation {
    text: String,
    count: Count,
    allowed: RangeInclusive<usize>,
}

impl Expectation {
    /// Parses tests that are separated by spaces.
    pub fn parse_all(text: &str) -> Result<Vec<Self>> {
        text.split_whitespace().map(str::parse).collect()
    }

    /// False if the figure lacks the count.
    #[must_use]
    pub fn holds(&self, figure: &Figure) -> bool {
        figure.0.get(&self.count).is_some_and(|value| self.allowed.contains(value))
    }

    /// Whether a number that changes in one direction has passed its bound, so that the test can never hold.
    #[must_use]
    pub fn is_exceeded(&self, figure: &Figure) -> bool {
        figure.0.get(&self.count).is_some_and(|value| {
            (self.count.only_grows() && value > self.allowed.end())
                || (self.count == Count::FewestReady && value < self.allowed.start())
        })
    }

    /// Whether the test is about the pods of a `track` step.
    pub(crate) fn needs_tracking(&self) -> bool {
        matches!(self.count, Count::FewestReady | Count::Hosts | Count::Zones)
    }

    /// Whether the test is about the Nodes of a `mark` step.
    pub(crate) fn needs_mark(&self) -> bool {
        self.count == Count::Old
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
        let known = NAMES.into_iter().find(|(_, known)| *known == name);
        let (count, _) = known
            .with_context(|| format!("{name:?} is none of {}", NAMES.map(|(_, name)| name).join(", ")))?;
        let bound = bound.parse().with_context(|| format!("{text:?} does not end in a number"))?;
        let min = if operator == "<=" { 0 } else { bound };
        let max = if operator == ">=" { usize::MAX } else { bound };
        Ok(Self { text: text.to_owned(), count, allowed: min..=max })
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
        let figure =
            Figure::from_iter([(Count::Machines, 3), (Count::Evictions, 3), (Count::FewestReady, 1)]);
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
