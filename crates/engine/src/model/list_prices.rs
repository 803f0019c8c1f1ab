//! Compares a commitment's price with the list price of what it covers. Covered machines are free in decisions, so a
//! mistyped amount would move pods to machines that are billed at list prices.

use std::sync::Arc;

use bigfleet_types::{Machine, NanoDollars};

use super::commitments::{Commitment, Consumption, PriceCheck};
use super::measure::Measure;

/// The least plausible part of the list price. The clouds' deepest discounts are a little over 70 %.
const LEAST_PART: f64 = 0.2;
/// The greatest one. It allows for licences and regions that the list prices leave out.
const GREATEST_PART: f64 = 2.0;

impl Commitment {
    /// Checks its price against those of these machines to which it applies.
    #[must_use]
    pub fn check_price<'m>(&self, machines: impl IntoIterator<Item = &'m Machine>) -> PriceCheck {
        let covered = machines.into_iter().filter(|machine| self.applies_to(machine));
        self.check(covered.map(|machine| (machine.price, self.measure.of(machine))).collect())
    }

    /// `machines` has the list price of each kind of machine, and how much of the commitment it takes.
    fn check(&self, mut machines: Vec<(NanoDollars, i64)>) -> PriceCheck {
        let Some(price) = self.price else { return PriceCheck::Missing };
        if self.measure == Measure::Dollars {
            machines = vec![(NanoDollars::from_nano(self.amount), self.amount)];
        }
        // Each kind counts once, in however many zones it is sold.
        machines.retain(|(list, _)| list.nano() > 0);
        machines.sort_unstable();
        machines.dedup();
        let filled = |(list, amount): (NanoDollars, i64)| list.scaled(self.amount as f64 / amount as f64);
        let mut lists = Vec::from_iter(machines.into_iter().map(filled));
        lists.sort_unstable();
        let Some(&highest) = lists.last().filter(|_| self.amount > 0 && !self.is_price_confirmed) else {
            return PriceCheck::Accepted;
        };
        // A catalogue's cheapest type would make almost any price plausible, though the commitment is not limited to it.
        let median = lists[(lists.len() - 1) / 2];
        if price < median.scaled(LEAST_PART) {
            PriceCheck::Implausible { list: median }
        } else if price > highest.scaled(GREATEST_PART) {
            PriceCheck::Implausible { list: highest }
        } else {
            PriceCheck::Accepted
        }
    }
}

/// Checks each commitment, given the list price and the consumption of each kind of machine.
pub(crate) fn check_prices<'k>(
    commitments: &[Commitment],
    kinds: impl Iterator<Item = (NanoDollars, &'k Consumption)>,
) -> Arc<[PriceCheck]> {
    let mut machines = vec![Vec::new(); commitments.len()];
    for (list, kind) in kinds {
        kind.amounts.iter().for_each(|(at, amount)| machines[*at].push((list, *amount)));
    }
    commitments.iter().zip(machines).map(|(one, machines)| one.check(machines)).collect()
}

#[cfg(test)]
mod tests {
    use bigfleet_types::ResourceName;

    use super::*;

    fn dollars(amount: f64) -> NanoDollars {
        NanoDollars::from_dollars(amount).unwrap()
    }

    fn priced(measure: Measure, amount: i64, price: f64) -> Commitment {
        Commitment { price: Some(dollars(price)), ..Commitment::new("c", measure, amount) }
    }

    #[test]
    fn a_price_is_plausible_from_a_fifth_of_the_list_price_to_twice_as_much() {
        let cpu = || Measure::Resource(ResourceName::new("cpu"));
        let kinds = || vec![(dollars(0.01), 2), (dollars(1.0), 2), (dollars(3.0), 4), (dollars(0.0), 2)];
        for (commitment, list) in [
            (priced(cpu(), 2, 0.6), None),
            (priced(cpu(), 2, 0.2), None),
            (priced(cpu(), 20, 0.6), Some(10.0)),
            (priced(cpu(), 2, 0.0), Some(1.0)),
            (priced(cpu(), 2, 3.0), None),
            (priced(cpu(), 2, 438.0), Some(1.5)),
            (priced(cpu(), 0, 0.6), None),
            (priced(Measure::Dollars, dollars(100.0).nano(), 0.7), Some(100.0)),
            (Commitment { is_price_confirmed: true, ..priced(cpu(), 2, 0.0) }, None),
        ] {
            let expected =
                list.map_or(PriceCheck::Accepted, |list| PriceCheck::Implausible { list: dollars(list) });
            assert_eq!(commitment.check(kinds()), expected, "{commitment:?}");
        }
        assert_eq!(priced(cpu(), 200, 0.6).check(Vec::new()), PriceCheck::Accepted);
        assert_eq!(Commitment::new("c", cpu(), 2).check(kinds()), PriceCheck::Missing);
    }
}
