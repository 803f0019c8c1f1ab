//! The shard's price list. It guides which replacements are requested and which pool is tried; the shard chooses the machine.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::{PriceChange, PriceChanges, PriceList, PricedOffering};
use bigfleet_proto::validate::session::{MAX_CATALOGUE_OFFERINGS, MAX_OFFERINGS};
use bigfleet_types::{EffectiveCost, NanoDollars, PenaltyBucket, Probability, Resources, is_extended, keys};

use super::adjustments::Adjustments;
use super::cluster::INDEXED;
use super::matching::holds;
use super::pool::implied_value;
use super::quantities::parse;
use super::zones::{self, Zones};
use crate::objects::NodeCondition;

/// The hourly effective cost for pods with this interruption penalty, or `None` if it is infinite.
pub(crate) fn effective_cost(
    (price, probability): (NanoDollars, Probability),
    penalty: PenaltyBucket,
) -> Option<NanoDollars> {
    let cost = EffectiveCost::new(price, probability, penalty);
    i64::try_from(cost.half_nano / 2).ok().filter(|_| !cost.infinite).map(NanoDollars::from_nano)
}

#[derive(Debug, Clone)]
struct Offering {
    instance_type: String,
    capacity_type: String,
    zones: Vec<String>,
    /// One for each of the list's keys.
    label_values: Vec<String>,
    is_available: bool,
    /// Its amounts of [`INDEXED`], which are compared far more often than the others.
    size: [i64; 2],
    resources: Resources,
    list_price: NanoDollars,
    /// With the adjusted price.
    cost: (NanoDollars, Probability),
}

impl Offering {
    /// How many pods with these requests a machine holds.
    fn room(&self, requests: &[(&str, i64)]) -> u64 {
        let fits = requests.iter().map(|(name, amount)| self.resources.get(name) / (*amount).max(1));
        fits.min().map_or(u64::MAX, i64::unsigned_abs)
    }
}

/// The cheapest first. Empty if the shard has sent none.
#[derive(Debug, Clone, Default)]
pub(crate) struct Prices {
    offerings: Vec<Arc<Offering>>,
    /// The labels whose values are known, sorted.
    keys: Arc<[String]>,
    /// Whether the shard has sent all that it has.
    is_complete: bool,
    /// The shard's last whole list in its order, with `None` for a malformed entry.
    whole: Arc<[Option<Arc<Offering>>]>,
}

impl Prices {
    /// Malformed entries are skipped.
    pub(crate) fn new(list: PriceList) -> Self {
        let read = |offering: PricedOffering| {
            let resources = parse(&offering.resources)?;
            let price = NanoDollars::from_dollars(offering.price_per_hour)?;
            Some(Arc::new(Offering {
                instance_type: offering.instance_type,
                zones: offering.zones,
                label_values: offering.label_values,
                is_available: !offering.unavailable,
                capacity_type: offering.capacity_type,
                size: INDEXED.map(|name| resources.get(name)),
                resources,
                list_price: price,
                cost: (price, Probability::new(offering.interruption_probability)?),
            }))
        };
        let most = if list.label_keys.is_empty() { MAX_OFFERINGS } else { MAX_CATALOGUE_OFFERINGS };
        let is_complete = (1..most).contains(&list.offerings.len());
        let whole = list.offerings.into_iter().take(most).map(read).collect();
        Self { offerings: Vec::new(), keys: list.label_keys.into(), is_complete, whole }
            .changed(&PriceChanges::default())
    }

    /// The shard's last whole list with these changes, and without adjustments. Malformed changes are skipped.
    pub(crate) fn changed(&self, changes: &PriceChanges) -> Self {
        let mut all = self.whole.to_vec();
        let apply = |change: &PriceChange| {
            let price = NanoDollars::from_dollars(change.price_per_hour)?;
            let cost = (price, Probability::new(change.interruption_probability)?);
            let offering = Arc::make_mut(all.get_mut(usize::try_from(change.position).ok()?)?.as_mut()?);
            (offering.list_price, offering.cost, offering.is_available) = (price, cost, !change.unavailable);
            Some(())
        };
        let applied = changes.offerings.iter().filter_map(apply).count();
        if applied < changes.offerings.len() {
            tracing::warn!(
                skipped = changes.offerings.len() - applied,
                "the shard has sent malformed price changes"
            );
        }
        let mut offerings = Vec::from_iter(all.into_iter().flatten());
        offerings.sort_by_key(|offering| offering.cost.0);
        self.with(offerings)
    }

    fn with(&self, offerings: Vec<Arc<Offering>>) -> Self {
        Self { offerings, keys: self.keys.clone(), is_complete: self.is_complete, whole: self.whole.clone() }
    }

    /// Replaces the adjustments of all list prices.
    pub(crate) fn adjust(&mut self, adjustments: &Adjustments) {
        for one in &mut self.offerings {
            let price = adjustments.of_offering(&one.instance_type, &one.capacity_type).price(one.list_price);
            if price != one.cost.0 {
                Arc::make_mut(one).cost.0 = price;
            }
        }
        self.offerings.sort_by_key(|offering| (offering.cost.0, offering.list_price));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.available().next().is_none()
    }

    /// The number of offerings, available or not.
    pub(crate) fn listed(&self) -> usize {
        self.offerings.len()
    }

    fn available(&self) -> impl Iterator<Item = &Arc<Offering>> {
        self.offerings.iter().filter(|offering| offering.is_available)
    }

    pub(crate) fn has_keys(&self, keys: &BTreeSet<String>) -> bool {
        keys.iter().all(|key| self.keys.binary_search(key).is_ok())
    }

    /// The values of a label on an offering's machines, or `None` if the list does not have that label.
    fn label<'a>(
        &self,
        offering: &'a Offering,
        key: &str,
    ) -> Option<impl Iterator<Item = Option<&'a str>> + use<'a>> {
        let values = match key {
            _ if zones::is_zone_key(key) => &offering.zones[..],
            keys::INSTANCE_TYPE | keys::INSTANCE_TYPE_BETA => std::slice::from_ref(&offering.instance_type),
            keys::CAPACITY_TYPE | keys::CAPACITY_TYPE_KARPENTER => {
                std::slice::from_ref(&offering.capacity_type)
            }
            _ => {
                let at = self.keys.binary_search_by(|known| known.as_str().cmp(key)).ok()?;
                offering.label_values.get(at..=at)?
            }
        };
        let implied = implied_value(key);
        Some(
            values
                .iter()
                .map(move |value| Some(value.as_str()).filter(|value| !value.is_empty()).or(implied)),
        )
    }

    /// The values of a label, with `None` if some machine lacks it.
    pub(crate) fn values(&self, key: &str) -> BTreeSet<Option<&str>> {
        self.offerings.iter().filter_map(|offering| self.label(offering, key)).flatten().collect()
    }

    /// Whether some machine declares a resource.
    pub(crate) fn has_resource(&self, name: &str) -> bool {
        self.offerings.iter().any(|offering| offering.resources.get(name) > 0)
    }

    /// Whether every machine declares a resource.
    pub(crate) fn all_have_resource(&self, name: &str) -> bool {
        self.offerings.iter().all(|offering| offering.resources.get(name) > 0)
    }

    fn filtered(&self, keeps: impl Fn(&Offering) -> bool) -> Self {
        self.with(self.offerings.iter().filter(|offering| keeps(offering)).cloned().collect())
    }

    /// The offerings that may meet conditions. A label that the list does not have excludes none.
    pub(crate) fn meeting(&self, conditions: &[NodeCondition], zones: &Zones) -> Self {
        let meets = |offering: &Offering, one: &NodeCondition| {
            let accepts = |value: Option<&str>| {
                holds(one, value)
                    || (zones::is_zone_key(&one.key) && zones.may_meet(one, value.unwrap_or_default()))
            };
            self.label(offering, &one.key).is_none_or(|mut values| values.any(accepts))
        };
        self.filtered(|offering| conditions.iter().all(|one| meets(offering, one)))
    }

    /// The amounts that some offering declares. Any other may be a device that a driver publishes.
    fn declared<'s>(&self, size: &'s Resources) -> Vec<(&'s str, i64)> {
        size.iter()
            .map(|(name, amount)| (name.as_str(), amount))
            .filter(|(name, _)| self.has_resource(name))
            .collect()
    }

    /// The offerings that may hold a pod.
    pub(crate) fn holding(&self, size: &Resources) -> Self {
        let declared = self.declared(size);
        self.filtered(|offering| offering.room(&declared) > 0)
    }

    /// The lowest hourly effective cost of machines of one offering for some pods, in billionths of a dollar; `None` if
    /// none holds one. An offering that is unavailable or too risky counts as more expensive than all others, and one
    /// that does not declare the pods' devices as the next most expensive.
    pub(crate) fn total_cost(&self, size: &Resources, penalty: PenaltyBucket, pods: u64) -> Option<i128> {
        let (declared, mut lowest) = (self.declared(size), None);
        let [cpu, memory] =
            INDEXED.map(|name| declared.iter().find(|one| one.0 == name).map_or(0, |one| one.1));
        for offering in &self.offerings {
            if lowest.is_some_and(|lowest| lowest <= i128::from(offering.cost.0.nano())) {
                break;
            }
            if offering.size[0] >= cpu
                && offering.size[1] >= memory
                && let room @ 1.. = offering.room(&declared)
            {
                let cost = effective_cost(offering.cost, penalty).filter(|_| offering.is_available);
                let cost =
                    cost.map_or(i128::MAX, |cost| i128::from(cost.nano()) * i128::from(pods.div_ceil(room)));
                lowest = lowest.into_iter().chain([cost]).min();
            }
        }
        let is_missing = |name: &str| is_extended(name) && declared.iter().all(|one| one.0 != name);
        let lacks_device = size.iter().any(|(name, _)| is_missing(name.as_str()));
        lowest.map(|cost: i128| if lacks_device { cost.saturating_add(i128::MAX / 2) } else { cost })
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
        for offering in self.available() {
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
        let mut affordable = self.available().take_while(|offering| offering.cost.0 <= limit);
        // A full list may lack the machine.
        self.is_complete && !affordable.any(|offering| offering.size[0] >= cpu && offering.size[1] >= memory)
    }

    /// The resources and hourly effective cost of the available offerings that no other one beats in both, the cheapest
    /// first.
    pub(crate) fn unbeaten(
        &self,
        penalty: PenaltyBucket,
        capacity_type: Option<&str>,
    ) -> Vec<(&Resources, NanoDollars)> {
        let wanted = self.available().filter(|one| capacity_type.is_none_or(|own| own == one.capacity_type));
        let mut all =
            Vec::from_iter(wanted.filter_map(|one| Some((&**one, effective_cost(one.cost, penalty)?))));
        all.sort_by_key(|(_, cost)| *cost);
        let mut kept: Vec<(&Offering, NanoDollars)> = Vec::new();
        for (own, cost) in all {
            let beats = |(other, _): &(&Offering, _)| {
                other.size[0] >= own.size[0]
                    && other.size[1] >= own.size[1]
                    && other.resources.covers(&own.resources)
            };
            if !kept.iter().rev().any(beats) {
                kept.push((own, cost));
            }
        }
        kept.into_iter().map(|(one, cost)| (&one.resources, cost)).collect()
    }
}
