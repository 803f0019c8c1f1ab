//! The shard's price list. It only guides which replacements are requested; the shard chooses the machine.

use bigfleet_proto::v1alpha1::{PriceList, PricedOffering};
use bigfleet_types::{EffectiveCost, NanoDollars, PenaltyBucket, Probability, Resources, is_extended};

use super::cluster::INDEXED;
use super::quantities::parse;

const MAX_OFFERINGS: usize = 1024;

/// The hourly effective cost for pods with this interruption penalty, or `None` if it is infinite.
pub(crate) fn effective_cost(
    (price, probability): (NanoDollars, Probability),
    penalty: PenaltyBucket,
) -> Option<NanoDollars> {
    let cost = EffectiveCost::new(price, probability, penalty);
    i64::try_from(cost.half_nano / 2).ok().filter(|_| !cost.infinite).map(NanoDollars::from_nano)
}

#[derive(Debug)]
struct Offering {
    capacity_type: String,
    /// Its amounts of [`INDEXED`], which are compared far more often than the others.
    size: [i64; 2],
    resources: Resources,
    cost: (NanoDollars, Probability),
}

/// The cheapest first. Empty if the shard has sent none.
#[derive(Debug, Default)]
pub(crate) struct Prices(Vec<Offering>);

impl Prices {
    /// Malformed entries are skipped.
    pub(crate) fn new(list: PriceList) -> Self {
        let read = |offering: PricedOffering| {
            let resources = parse(&offering.resources)?;
            let price = NanoDollars::from_dollars(offering.price_per_hour)?;
            Some(Offering {
                capacity_type: offering.capacity_type,
                size: INDEXED.map(|name| resources.get(name)),
                resources,
                cost: (price, Probability::new(offering.interruption_probability)?),
            })
        };
        let mut offerings: Vec<_> = list.offerings.into_iter().take(MAX_OFFERINGS).filter_map(read).collect();
        offerings.sort_by_key(|offering| offering.cost.0);
        Self(offerings)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The lowest hourly effective cost of a machine with the CPU, memory and devices of `needed`.
    pub(crate) fn cheapest(
        &self,
        needed: &Resources,
        penalty: PenaltyBucket,
        capacity_type: Option<&str>,
    ) -> Option<NanoDollars> {
        let [cpu, memory] = INDEXED.map(|name| needed.get(name));
        let devices = || needed.iter().filter(|(name, _)| is_extended(name.as_str()));
        let mut lowest = None;
        for offering in &self.0 {
            if lowest.is_some_and(|lowest| lowest <= offering.cost.0) {
                break;
            }
            if offering.size[0] >= cpu
                && offering.size[1] >= memory
                && capacity_type.is_none_or(|wanted| wanted == offering.capacity_type)
                && devices().all(|(name, amount)| offering.resources.get(name.as_str()) >= amount)
            {
                lowest = lowest.into_iter().chain(effective_cost(offering.cost, penalty)).min();
            }
        }
        lowest
    }

    /// Whether the list shows that no machine within this hourly price has the CPU and memory of `needed`.
    pub(crate) fn rules_out(&self, needed: &Resources, limit: NanoDollars) -> bool {
        let [cpu, memory] = INDEXED.map(|name| needed.get(name));
        let mut affordable = self.0.iter().take_while(|offering| offering.cost.0 <= limit);
        // A full list may lack the machine.
        (1..MAX_OFFERINGS).contains(&self.0.len())
            && !affordable.any(|offering| offering.size[0] >= cpu && offering.size[1] >= memory)
    }

    /// What a load would cost in an hour, in billionths of a dollar, if any fraction of a machine could be bought.
    pub(crate) fn fractional_cost(&self, load: &Resources) -> i128 {
        let amounts = INDEXED.map(|name| i128::from(load.get(name)));
        let cost = |offering: &Offering| {
            let share = |at: usize| {
                i128::from(offering.cost.0.nano()) * amounts[at] / i128::from(offering.size[at].max(1))
            };
            share(0).max(share(1))
        };
        self.0.iter().map(cost).min().unwrap_or(0)
    }
}
