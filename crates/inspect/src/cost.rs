//! Combines the cost responses of one or more shards into the lines of a report.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{CommitmentStatus, Facet, FacetValue, GetCostResponse};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// What costs are grouped by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Dimension {
    /// The cluster that a machine is bound to.
    Cluster,
    /// The instance type.
    Type,
    /// The zone.
    Zone,
    /// The capacity type.
    Capacity,
    /// The machine's state.
    State,
    /// The name of the provider.
    Provider,
    /// The CapacityPool.
    Pool,
}

impl Dimension {
    /// Every dimension but [`Self::Provider`] and [`Self::Pool`].
    pub const ALL: [Self; 5] = [Self::Cluster, Self::Type, Self::Zone, Self::Capacity, Self::State];

    /// Every dimension.
    pub fn all() -> impl Iterator<Item = Self> + Clone {
        Self::ALL.into_iter().chain([Self::Provider, Self::Pool])
    }

    /// The dimension's name as users type it.
    #[must_use]
    pub fn name(self) -> &'static str {
        ["cluster", "type", "zone", "capacity", "state", "provider", "pool"][self as usize]
    }

    fn facet(self) -> &'static str {
        ["cluster", "instance_type", "zone", "capacity_type", "state", "provider", "pool"][self as usize]
    }
}

/// Billed machines that have one value of a dimension. Money is in dollars an hour, with the shares of commitments.
#[derive(Debug, Clone, Default, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "CostLine")]
pub struct Line {
    /// The value, or words in parentheses for machines that have none or are not listed singly.
    pub label: String,
    /// The value, if the line has one.
    pub value: Option<String>,
    /// All but Speculative slots.
    pub machines: i64,
    /// Their price.
    pub dollars_per_hour: f64,
    /// Idle on-demand and spot machines among them.
    pub idle_machines: i64,
    /// The price of those, and of unused commitments.
    pub idle_waste_per_hour: f64,
}

/// Drops the error that sums of binary fractions accumulate. Prices are exact to a billionth of a dollar.
#[must_use]
pub fn exact(dollars: f64) -> f64 {
    // Adding zero turns the negative zero of an empty sum into zero.
    (dollars * 1e9).round() / 1e9 + 0.0
}

impl Line {
    fn add_billed(&mut self, sum: &FacetValue) {
        self.machines += sum.count;
        self.dollars_per_hour = exact(self.dollars_per_hour + sum.dollars_per_hour);
    }

    fn add_waste(&mut self, sum: &FacetValue) {
        self.idle_machines += sum.count;
        self.idle_waste_per_hour = exact(self.idle_waste_per_hour + sum.dollars_per_hour);
    }
}

/// The cost responses of some shards.
#[derive(Debug)]
pub struct Bill<'a> {
    /// One for each shard.
    pub answers: Vec<&'a GetCostResponse>,
    /// Whether they cover all clusters. The unused part of a commitment belongs to none, so it counts only then.
    pub is_whole: bool,
}

impl Bill<'_> {
    /// What is paid for commitments that no machine uses.
    fn unused(&self) -> Line {
        let commitments =
            self.answers.iter().flat_map(|answer| &answer.commitments).filter(|_| self.is_whole);
        let dollars = exact(commitments.map(|one| one.waste_per_hour).sum());
        Line {
            label: "(unused commitments)".to_owned(),
            dollars_per_hour: dollars,
            idle_waste_per_hour: dollars,
            ..Line::default()
        }
    }

    /// All that is paid.
    #[must_use]
    pub fn total(&self) -> Line {
        let mut line = Line { label: "(total)".to_owned(), ..self.unused() };
        self.answers.iter().flat_map(|answer| &answer.total).for_each(|sum| line.add_billed(sum));
        self.answers.iter().flat_map(|answer| &answer.total_waste).for_each(|sum| line.add_waste(sum));
        line
    }

    /// One line for each value of the dimension, most expensive first. The lines add up to [`Self::total`].
    #[must_use]
    pub fn lines(&self, by: Dimension) -> Vec<Line> {
        let mut lines = of_machines(&self.answers, by);
        lines.extend(Some(self.unused()).filter(|line| line.dollars_per_hour > 0.0));
        lines.sort_by(|a, b| {
            b.dollars_per_hour.total_cmp(&a.dollars_per_hour).then(b.machines.cmp(&a.machines))
        });
        lines
    }
}

/// Iterates over a facet's sums by value. `None` is the sum of all values that the facet does not list.
fn sums(facets: &[Facet], by: Dimension) -> impl Iterator<Item = (Option<&str>, &FacetValue)> {
    facets.iter().filter(move |facet| facet.name == by.facet()).flat_map(|facet| {
        let listed = facet.values.iter().map(|sum| (Some(sum.value.as_str()), sum));
        listed.chain(facet.other.iter().map(|sum| (None, sum)))
    })
}

fn of_machines(answers: &[&GetCostResponse], by: Dimension) -> Vec<Line> {
    let mut lines: BTreeMap<Option<&str>, Line> = BTreeMap::new();
    for answer in answers {
        sums(&answer.billed, by).for_each(|(value, sum)| lines.entry(value).or_default().add_billed(sum));
        for (value, sum) in sums(&answer.waste, by) {
            // The waste facet may list a value that the billed facet omits. Count it under "(other)".
            let value = value.filter(|value| lines.contains_key(&Some(*value)));
            lines.entry(value).or_default().add_waste(sum);
        }
    }
    let named = |(value, line): (Option<&str>, Line)| {
        let label = match value {
            None => "(other)",
            Some("") if by == Dimension::Cluster => "(shared pool)",
            Some("") => "(none)",
            Some(value) => value,
        };
        Line {
            label: label.to_owned(),
            value: value.filter(|value| !value.is_empty()).map(str::to_owned),
            ..line
        }
    };
    lines.into_iter().map(named).collect()
}

/// What is known of a commitment's price, in dollars an hour.
#[derive(Debug, Clone, PartialEq)]
pub struct CommitmentPrice {
    /// `None` if the policy gives none.
    pub dollars_per_hour: Option<f64>,
    /// The part that no host uses. `None` if there is a `problem`.
    pub waste_per_hour: Option<f64>,
    /// Why the price is in no total.
    pub problem: Option<String>,
}

impl CommitmentPrice {
    /// Reads a shard's status of a commitment.
    #[must_use]
    pub fn of(status: &CommitmentStatus) -> Self {
        let problem = Some(status.price_problem.clone()).filter(|why| !why.is_empty());
        Self {
            dollars_per_hour: (!status.is_unpriced).then_some(status.dollars_per_hour),
            waste_per_hour: problem.is_none().then_some(status.waste_per_hour),
            problem,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn clusters(values: &[(&str, i64, f64)]) -> Vec<Facet> {
        let sum = |&(value, count, dollars_per_hour): &(&str, _, _)| FacetValue {
            value: value.into(),
            count,
            dollars_per_hour,
        };
        vec![Facet { name: "cluster".into(), values: values.iter().map(sum).collect(), other: None }]
    }

    #[test]
    fn shards_add_up_and_unbound_machines_are_the_shared_pool() {
        let billed = clusters(&[("a", 1, 0.1), ("", 2, 0.1)]);
        let one = GetCostResponse { billed, waste: clusters(&[("", 1, 0.05)]), ..Default::default() };
        let other = GetCostResponse { billed: clusters(&[("", 1, 0.2)]), ..Default::default() };
        let lines = Bill { answers: vec![&one, &other], is_whole: true }.lines(Dimension::Cluster);
        let seen = lines
            .iter()
            .map(|line| (&*line.label, line.machines, line.dollars_per_hour, line.idle_waste_per_hour));
        assert_eq!(Vec::from_iter(seen), [("(shared pool)", 3, 0.3, 0.05), ("a", 1, 0.1, 0.0)]);
    }
}
