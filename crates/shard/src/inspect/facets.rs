//! Counts rows by one attribute, in bounded memory.

use std::cmp::Reverse;
use std::collections::HashMap;

use bigfleet_proto::v1alpha1::{Facet, FacetValue};

use super::page::dollars;

/// Distinct values that are counted. Later ones go to `other`: an error text may differ for every machine.
const COUNTED: usize = 10_000;
/// Values that an answer lists.
const LISTED: usize = 1000;
/// Longer values are cut, and counted together if they begin alike.
const VALUE_BYTES: usize = 256;

/// Rows and their price in nano-dollars an hour.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Sum {
    rows: i64,
    price: i128,
}

impl Sum {
    pub(super) fn one(price: i64) -> Self {
        Self { rows: 1, price: price.into() }
    }

    pub(super) fn add(&mut self, other: Self) {
        self.rows += other.rows;
        self.price += other.price;
    }

    pub(super) fn to_wire(self, value: String) -> FacetValue {
        FacetValue { value, count: self.rows, dollars_per_hour: dollars(self.price) }
    }
}

#[derive(Debug)]
pub(super) struct Counter {
    name: &'static str,
    values: HashMap<String, Sum>,
    other: Sum,
    /// The latest value and its rows, not yet in `values`. Consecutive rows usually have the same value, so
    /// this saves hashing.
    run: (String, Sum),
}

impl Counter {
    pub(super) fn new(name: &'static str) -> Self {
        Self { name, values: HashMap::new(), other: Sum::default(), run: Default::default() }
    }

    pub(super) fn add(&mut self, value: &str, sum: Sum) {
        let value = &value[..value.floor_char_boundary(VALUE_BYTES)];
        if self.run.0 != value {
            self.end_run();
            value.clone_into(&mut self.run.0);
        }
        self.run.1.add(sum);
    }

    fn end_run(&mut self) {
        let (value, sum) = (&self.run.0, std::mem::take(&mut self.run.1));
        if sum.rows == 0 {
            return;
        }
        if let Some(known) = self.values.get_mut(value) {
            known.add(sum);
        } else if self.values.len() < COUNTED {
            self.values.insert(value.clone(), sum);
        } else {
            self.other.add(sum);
        }
    }

    pub(super) fn finish(self) -> Facet {
        self.finish_listing(LISTED)
    }

    /// Lists every value that was counted.
    pub(super) fn finish_whole(self) -> Facet {
        self.finish_listing(COUNTED)
    }

    fn finish_listing(mut self, listed: usize) -> Facet {
        self.end_run();
        let mut values: Vec<(String, Sum)> = self.values.into_iter().collect();
        values.sort_unstable_by(|(a, one), (b, other)| (Reverse(one.rows), a).cmp(&(Reverse(other.rows), b)));
        for (_, sum) in values.split_off(values.len().min(listed)) {
            self.other.add(sum);
        }
        Facet {
            name: self.name.to_owned(),
            values: values.into_iter().map(|(value, sum)| sum.to_wire(value)).collect(),
            other: (self.other.rows > 0).then(|| self.other.to_wire(String::new())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_distinct_values_stay_bounded_and_still_add_up() {
        let mut counter = Counter::new("last_error");
        for n in 0..12_000 {
            counter.add("common", Sum::one(1_000_000_000));
            counter.add(&format!("error {n}"), Sum::one(0));
        }
        assert_eq!(counter.values.len(), COUNTED);
        let facet = counter.finish();
        assert_eq!(
            facet.values[0],
            FacetValue { value: "common".into(), count: 12_000, dollars_per_hour: 12_000.0 }
        );
        assert_eq!(facet.values.len(), LISTED);
        assert_eq!(facet.values.iter().chain(&facet.other).map(|value| value.count).sum::<i64>(), 24_000);
    }
}
