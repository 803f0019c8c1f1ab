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
    pub(crate) kind: Kind,
    /// Each zone with a capacity type and the price in dollars an hour.
    pub(crate) offers: Vec<(&'a str, CapacityType, f64)>,
}

/// What makes one type unable to stand in for another of its size. Ordinary types sort first.
pub(crate) type Kind = ([bool; 4], String, [String; 3]);

pub(crate) fn kind(entry: &Entry) -> Kind {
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
fn shape(Type { entry, kind, .. }: &Type<'_>) -> impl Ord + use<> {
    let (specialities, architecture, devices) = kind.clone();
    (specialities, (entry.resources.get("cpu"), entry.resources.get("memory")), architecture, devices)
}

/// The types of a node class, with the most useful first.
pub(crate) struct Ranking<'a> {
    pub(crate) types: Vec<Type<'a>>,
    pub(crate) demand: Demand,
}

/// The slots that the types of a ranking could use.
pub(crate) struct Demand {
    /// The number of offerings of each type.
    offerings: Vec<usize>,
    /// How many types are in use, reserved or the cheapest of their shape.
    preferred: usize,
}

impl<'a> Ranking<'a> {
    /// The order follows the listed prices, so it does not change with the market.
    pub(crate) fn new(mut types: Vec<Type<'a>>, is_in_use: impl Fn(&str) -> bool) -> Self {
        types.sort_by_key(|one| one.entry.price);
        let (mut seen, mut ranked) = (BTreeMap::new(), Vec::new());
        for one in types {
            let cheaper: &mut usize = seen.entry(shape(&one)).or_default();
            *cheaper += 1;
            let is_reserved = one.offers.iter().any(|offer| offer.1 == CapacityType::Reserved);
            let rank = if is_reserved || is_in_use(&one.entry.instance_type) { 0 } else { *cheaper };
            ranked.push(((rank, shape(&one)), one));
        }
        ranked.sort_by(|a, b| a.0.cmp(&b.0));
        let preferred = ranked.iter().filter(|((rank, _), _)| *rank <= 1).count();
        let types = Vec::from_iter(ranked.into_iter().map(|(_, one)| one));
        let offerings = types.iter().map(|one| one.offers.len()).collect();
        Self { types, demand: Demand { offerings, preferred } }
    }
}

impl Demand {
    pub(crate) fn types(&self) -> usize {
        self.offerings.len()
    }

    pub(crate) fn slots(&self) -> usize {
        let slots =
            |(at, count): (usize, &usize)| count * if at < self.preferred { PREFERRED_SLOTS } else { 1 };
        self.offerings.iter().enumerate().map(slots).sum()
    }

    /// The free slots for each offering of the first types: of at least one type, and at most `most_types`.
    pub(crate) fn within(&self, mut slots: usize, most_types: usize) -> Vec<usize> {
        let mut windows = Vec::new();
        for &count in &self.offerings {
            if !windows.is_empty() && (count > slots || windows.len() >= most_types) {
                break;
            }
            slots = slots.saturating_sub(count);
            windows.push(1);
        }
        for (count, window) in self.offerings.iter().zip(&mut windows).take(self.preferred) {
            let Some(left) = slots.checked_sub(count * (PREFERRED_SLOTS - 1)) else { break };
            (slots, *window) = (left, PREFERRED_SLOTS);
        }
        windows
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
