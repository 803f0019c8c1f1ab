//! Keeps a pool's spot hosts from being interrupted more often than before its takeover.
//!
//! The cheapest spot types are often the ones that EC2 takes back most. Risks are shares of the hosts that are interrupted in a month.

use std::collections::BTreeMap;

use bigfleet_catalogue::Entry;
use bigfleet_catalogue::karpenter::NodePool;
use bigfleet_types::CapacityType;

use crate::claim::{Claim, RISK, parse_risk};
use crate::lists::Lists;
use crate::slots::Type;

pub(crate) const HOURS_PER_MONTH: f64 = 730.0;
/// For a type that the catalogue says nothing about: the worst of the Spot Advisor's bands.
const WORST: f64 = 0.25;
/// The limit of a pool that had no spot host: all but the worst band.
const USUAL_LIMIT: f64 = 0.2;

pub(crate) fn of_type(lists: &Lists, name: &str, zone: &str) -> f64 {
    let rows =
        [lists.own.find(name, Some(CapacityType::Spot), zone), lists.built_in(name, CapacityType::Spot)];
    let mut listed =
        rows.into_iter().flatten().map(|row| row.interruption_probability.value() * HOURS_PER_MONTH);
    listed.find(|it| *it > 0.0).unwrap_or(WORST)
}

/// What a pool's claims remember, or else the risk of their spot CPUs.
pub(crate) fn baseline(lists: &Lists, claims: &[&Claim]) -> f64 {
    let remembered = claims.iter().filter_map(|claim| claim.risk_baseline).reduce(f64::max);
    remembered.unwrap_or_else(|| {
        let (mut cpus, mut lost) = (0.0, 0.0);
        for claim in claims.iter().filter(|claim| claim.offering[2] == "spot") {
            let own = claim.capacity.get("cpu") as f64;
            cpus += own;
            lost += own * of_type(lists, &claim.offering[0], &claim.offering[1]);
        }
        if cpus > 0.0 { lost / cpus } else { USUAL_LIMIT }
    })
}

/// What is wrong with the user's limit.
pub(crate) fn problem(pool: NodePool<'_>) -> Option<String> {
    let text = pool.annotation(RISK).filter(|text| parse_risk(text).is_none())?;
    Some(format!(
        "{RISK} of NodePool {} is ignored, because it is {text:?}; give a share from 0 to 1, such as \"0.1\"",
        pool.name()
    ))
}

/// Whether the pods of `risky` have room on `safe`, which is not much larger.
fn stands_in(safe: &Entry, risky: &Entry) -> bool {
    let covers = |name: &str| safe.resources.get(name) >= risky.resources.get(name);
    covers("cpu") && covers("memory") && safe.resources.get("cpu") <= 2 * risky.resources.get("cpu")
}

/// Removes the spot offers above the limit. One stays if no safer type in its zone could take its pods.
pub(crate) fn restrict(types: &mut [Type<'_>], lists: &Lists, limit: f64) {
    let is_safe = |entry: &Entry, zone: &str| of_type(lists, &entry.instance_type, zone) <= limit + 1e-6;
    let mut safe = BTreeMap::<_, Vec<(&str, &Entry)>>::new();
    for Type { entry, kind, offers } in &*types {
        let zones = offers.iter().filter(|offer| offer.1 == CapacityType::Spot && is_safe(entry, offer.0));
        safe.entry(kind.clone()).or_default().extend(zones.map(|offer| (offer.0, *entry)));
    }
    for Type { entry, kind, offers } in types {
        let others = &safe[kind];
        offers.retain(|(zone, capacity_type, _)| {
            *capacity_type != CapacityType::Spot
                || is_safe(entry, zone)
                || !others.iter().any(|(own, other)| own == zone && stands_in(other, entry))
        });
    }
}
