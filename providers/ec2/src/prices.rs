//! On-demand prices and interruption rates. `data/README.md` has their source and date.

use std::collections::BTreeMap;

/// The region of the built-in prices.
pub(crate) const REGION: &str = "us-east-1";
/// The share of spot instances that are interrupted in a month, for each of the Spot Advisor's bands.
const MONTHLY: [f64; 5] = [0.025, 0.075, 0.125, 0.175, 0.25];
const HOURS_IN_A_MONTH: f64 = 730.0;

pub(crate) struct Prices {
    on_demand: BTreeMap<String, f64>,
    monthly: BTreeMap<&'static str, f64>,
}

impl Prices {
    pub(crate) fn new(overrides: &BTreeMap<String, f64>) -> Self {
        let mut prices = Self { on_demand: BTreeMap::new(), monthly: BTreeMap::new() };
        for line in include_str!("../data/prices.csv").lines().skip(1) {
            if let [name, price, band] = Vec::from_iter(line.split(','))[..] {
                prices.on_demand.extend(price.parse().ok().map(|price| (name.to_owned(), price)));
                let share = band.parse().ok().and_then(|band: usize| MONTHLY.get(band));
                prices.monthly.extend(share.map(|share| (name, *share)));
            }
        }
        prices.on_demand.extend(overrides.clone());
        prices
    }

    /// In dollars an hour.
    pub(crate) fn on_demand(&self, instance_type: &str) -> Option<f64> {
        self.on_demand.get(instance_type).copied()
    }

    /// The probability that a spot instance is interrupted within an hour. An unknown type is in the worst band.
    pub(crate) fn interruption(&self, instance_type: &str) -> f64 {
        self.monthly.get(instance_type).unwrap_or(&MONTHLY[4]) / HOURS_IN_A_MONTH
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_row_is_read_and_can_be_overridden() {
        let prices = Prices::new(&BTreeMap::from([("m5.xlarge".to_owned(), 1.0)]));
        assert_eq!(prices.on_demand.len(), include_str!("../data/prices.csv").lines().count() - 1);
        assert!(prices.on_demand.values().all(|price| *price > 0.0));
        let found = ["m5.large", "m5.xlarge", "m99.large"].map(|name| prices.on_demand(name));
        assert_eq!(found, [Some(0.096), Some(1.0), None]);
        assert!(
            prices.monthly.keys().any(|name| prices.interruption(name) < prices.interruption("m99.large"))
        );
    }
}
