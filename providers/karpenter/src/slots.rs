//! Divides a budget of free slots among node classes and their instance types.
//!
//! Every slot takes memory in the provider and in the shard, and a NodePool can allow thousands of offerings. So most
//! offerings get one slot, which the kit multiplies when it is used. If that is still too many, the cheapest types of
//! each shape are kept.

use std::collections::BTreeMap;

use bigfleet_catalogue::Entry;
use bigfleet_catalogue::karpenter::AWS_PREFIX;
use bigfleet_types::{CapacityType, attributes};

/// The free slots of each offering of a type that is likely to be bought.
const PREFERRED_SLOTS: usize = 5;

/// An instance type of a NodePool.
pub(crate) struct Type<'a> {
    pub(crate) entry: &'a Entry,
    /// Each zone with a capacity type and the price in dollars an hour.
    pub(crate) offers: Vec<(&'a str, CapacityType, f64)>,
}

/// What makes one type unable to stand in for another of its size. Ordinary types sort first.
pub(crate) fn kind(entry: &Entry) -> ([bool; 4], String, [String; 3]) {
    let label = |key: &str| entry.label(key).unwrap_or_default().into_owned();
    let of_aws = |name: &str| label(&[AWS_PREFIX, name].concat());
    let specialities = [
        of_aws("size").contains("metal"),
        !of_aws("local-nvme").is_empty(),
        label(attributes::BURSTABLE) == "true",
        label(attributes::ACCELERATOR) == "true",
    ];
    (specialities, label(attributes::ARCH), ["gpu-name", "gpu-count", "accelerator-name"].map(of_aws))
}

/// A kind and a size. Ordinary and small types sort first.
fn shape(entry: &Entry) -> impl Ord + use<> {
    let (specialities, architecture, devices) = kind(entry);
    (specialities, (entry.resources.get("cpu"), entry.resources.get("memory")), architecture, devices)
}

/// The types of a node class, with the most useful first.
pub(crate) struct Ranking<'a> {
    types: Vec<Type<'a>>,
    /// How many of them are in use, reserved or the cheapest of their shape.
    preferred: usize,
}

impl<'a> Ranking<'a> {
    /// The order follows the listed prices, so it does not change with the market.
    pub(crate) fn new(mut types: Vec<Type<'a>>, is_in_use: impl Fn(&str) -> bool) -> Self {
        types.sort_by_key(|one| one.entry.price);
        let (mut seen, mut ranked) = (BTreeMap::new(), Vec::new());
        for one in types {
            let cheaper: &mut usize = seen.entry(shape(one.entry)).or_default();
            *cheaper += 1;
            let is_reserved = one.offers.iter().any(|offer| offer.1 == CapacityType::Reserved);
            let rank = if is_reserved || is_in_use(&one.entry.instance_type) { 0 } else { *cheaper };
            ranked.push(((rank, shape(one.entry)), one));
        }
        ranked.sort_by(|a, b| a.0.cmp(&b.0));
        let preferred = ranked.iter().filter(|((rank, _), _)| *rank <= 1).count();
        Self { types: ranked.into_iter().map(|(_, one)| one).collect(), preferred }
    }

    pub(crate) fn len(&self) -> usize {
        self.types.len()
    }

    /// The slots that it could use.
    pub(crate) fn demand(&self) -> usize {
        let slots = |(at, one): (usize, &Type<'_>)| {
            one.offers.len() * if at < self.preferred { PREFERRED_SLOTS } else { 1 }
        };
        self.types.iter().enumerate().map(slots).sum()
    }

    /// At least one type and at most `most_types`, each with the free slots of each of its offerings.
    pub(crate) fn within(&self, mut slots: usize, most_types: usize) -> Vec<(&Type<'a>, usize)> {
        let mut chosen = Vec::new();
        for one in &self.types {
            if !chosen.is_empty() && (one.offers.len() > slots || chosen.len() >= most_types) {
                break;
            }
            slots = slots.saturating_sub(one.offers.len());
            chosen.push((one, 1));
        }
        for (one, window) in chosen.iter_mut().take(self.preferred) {
            let Some(left) = slots.checked_sub(one.offers.len() * (PREFERRED_SLOTS - 1)) else { break };
            (slots, *window) = (left, PREFERRED_SLOTS);
        }
        chosen
    }
}

/// The most that each may have, so that those who want less get all they want and the sum stays within `total`.
pub(crate) fn fair_share(demands: impl Iterator<Item = usize>, mut total: usize) -> usize {
    let mut demands = Vec::from_iter(demands);
    demands.sort_unstable();
    for (at, demand) in demands.iter().enumerate() {
        let share = total / (demands.len() - at);
        if *demand > share {
            return share;
        }
        total -= demand;
    }
    usize::MAX
}
