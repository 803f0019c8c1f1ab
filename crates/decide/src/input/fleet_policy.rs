//! Reads a policy file, and the members `fleetPolicy` and `excludedProviders` of a saved fleet.

mod commitments;
mod incidents;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::fleet_policy::{
    Bounds, ClusterAccess, ClusterRules, FleetPolicy, Measure, PreemptionRate, ProviderAccess,
};
use bigfleet_input::{Node, Object, Refused, shown};
use bigfleet_types::{
    CapacityType, ClusterId, NanoDollars, Protection, Protections, ResourceName, Rounding, duration, provider,
};

use super::of_format;
use super::values::{amount, price};

const FORMAT: &str = "bigfleet.policy/v1";
const CAPACITY_TYPES: [CapacityType; 4] =
    [CapacityType::BareMetal, CapacityType::Reserved, CapacityType::OnDemand, CapacityType::Spot];
/// The keys that hold other keys, and so are empty when those are commented out.
const SECTIONS: [&str; 12] = [
    "commitments",
    "reservations",
    "exclusions",
    "freezes",
    "fleet",
    "shares",
    "defaults",
    "clusters",
    "limits",
    "floor",
    "resources",
    "preemption",
];

/// The policy with the limits of the whole fleet, and the positive weights by shard id, in billionths.
type Content = (Arc<FleetPolicy>, BTreeMap<String, i64>);

pub(crate) fn file(root: Node<'_>) -> Result<Content, Refused> {
    if root.is_null() {
        return Err(Refused::here(format_args!("is empty; a policy begins with \"format: {FORMAT}\"")));
    }
    of_format(root, FORMAT)?;
    let mut object = members(root)?;
    object.take("format", Node::text);
    sections(object)
}

/// A policy file without `format`, for one shard.
pub(crate) fn member(node: Node<'_>) -> Result<Arc<FleetPolicy>, Refused> {
    let (whole, shares) = sections(members(node)?)?;
    if !shares.is_empty() {
        let reason = "does not apply to one shard; write the shard's part as fleet.limits";
        return Err(Refused::at("shares", reason).within("fleet"));
    }
    Ok(whole)
}

fn provider_name(node: Node<'_>) -> Result<Arc<str>, Refused> {
    let name = node.text()?;
    provider::check_name(&name).map_err(|error| Refused::here(format_args!("{} {error}", shown(&name))))?;
    Ok(name.into())
}

/// Lists of provider names by cluster.
pub(crate) fn excluded_providers(node: Node<'_>) -> Result<Arc<ProviderAccess>, Refused> {
    let mut all = ProviderAccess::default();
    each_entry(node, |id, names| {
        let id = ClusterId::parse(id).map_err(|error| Refused::here(format_args!("the id {error}")))?;
        let access = ClusterAccess {
            excluded: names.each(|_, name| Ok((provider_name(name)?, None)))?,
            ..ClusterAccess::default()
        };
        all.clusters.insert(id, Arc::new(access));
        Ok(())
    })?;
    Ok(Arc::new(all))
}

/// Refuses a key without a value, which would otherwise remove its rule without notice.
fn members(node: Node<'_>) -> Result<Object<'_>, Refused> {
    let entries = node.entries()?;
    match entries.iter().find(|(key, value)| value.is_null() && !SECTIONS.contains(&key.as_str())) {
        Some((key, _)) => Err(Refused::at(key, "has no value; give it one, or remove it")),
        None => node.object(),
    }
}

/// Calls `read` with each key and value of a mapping.
fn each_entry<'a>(
    node: Node<'a>,
    mut read: impl FnMut(&str, Node<'a>) -> Result<(), Refused>,
) -> Result<(), Refused> {
    let entries = node.entries()?;
    entries.iter().try_for_each(|(key, value)| read(key, *value).map_err(|refused| refused.within(key)))
}

fn sections(mut object: Object<'_>) -> Result<Content, Refused> {
    let (mut policy, mut shares) = (FleetPolicy::default(), BTreeMap::new());
    object.take("fleet", |node| {
        let mut fleet = members(node)?;
        fleet.take("limits", |node| bounds(node, &mut policy.fleet_limits, true));
        shares = fleet.take("shares", weights).unwrap_or_default();
        fleet.finish()
    });
    let mut names = BTreeSet::new();
    let prepaid = [
        object.take("commitments", |node| commitments::list(node, commitments::commitment, &mut names)),
        object.take("reservations", |node| commitments::list(node, commitments::reservation, &mut names)),
    ];
    policy.commitments = prepaid.into_iter().flatten().flatten().collect();
    policy.exclusions =
        object.take("exclusions", |node| node.each(|_, node| incidents::exclusion(node))).unwrap_or_default();
    policy.freezes =
        object.take("freezes", |node| node.each(|_, node| incidents::freeze(node))).unwrap_or_default();
    let defaults = object.take("defaults", |node| rules(node, ClusterRules::default()));
    policy.defaults = Arc::new(defaults.unwrap_or_default());
    let clusters = object.take("clusters", Ok);
    // Errors in the defaults come first, because they would cause others in the entries.
    object.finish()?;
    if let Some(clusters) = clusters {
        let add = |id: &str, node: Node<'_>| {
            let id = ClusterId::parse(id).map_err(|error| Refused::here(format_args!("the id {error}")))?;
            let inherited = ClusterRules::clone(&policy.defaults);
            let rules = if node.is_null() { inherited } else { rules(node, inherited)? };
            policy.clusters.insert(id, Arc::new(rules));
            Ok(())
        };
        each_entry(clusters, add).map_err(|refused| refused.within("clusters"))?;
    }
    Ok((Arc::new(policy), shares))
}

fn weights(node: Node<'_>) -> Result<BTreeMap<String, i64>, Refused> {
    let mut weights = BTreeMap::new();
    each_entry(node, |id, node| {
        let weight = node.double()?;
        let wrong = || Refused::here(format_args!("{weight} is not a weight from 0 to 1000000000"));
        let billionths = NanoDollars::from_dollars(weight).filter(|_| weight <= 1e9).ok_or_else(wrong)?;
        weights.insert(id.to_owned(), billionths.nano());
        Ok(())
    })?;
    if !weights.is_empty() && weights.values().all(|weight| *weight == 0) {
        return Err(Refused::here("are all 0; give at least one shard a positive weight"));
    }
    weights.retain(|_, weight| *weight > 0);
    Ok(weights)
}

/// Overrides `rules` with the keys that are given.
fn rules(node: Node<'_>, mut rules: ClusterRules) -> Result<ClusterRules, Refused> {
    let mut object = members(node)?;
    object.take("limits", |node| bounds(node, &mut rules.limits, true));
    object.take("floor", |node| bounds(node, &mut rules.floor, false));
    rules.max_priority = object.take("maxPriority", Node::int32).or(rules.max_priority);
    object.take("preemption", |node| preemption(node, &mut rules));
    rules.capacity_types = object.take("capacityTypes", capacity_types).or(rules.capacity_types);
    rules.node_cost = object.take("nodeCost", price).unwrap_or(rules.node_cost);
    rules.surge = object.take("surge", Node::boolean).unwrap_or(rules.surge);
    rules.trust_group = object.take("trustGroup", trust_group).or(rules.trust_group);
    object.finish()?;
    for (measure, floor) in &rules.floor {
        if let Some(limit) = rules.limits.get(measure).filter(|limit| *limit < floor) {
            let (floor, limit) = (measure.describe(*floor), measure.describe(*limit));
            let reason = format!("{floor} is above the limit of {limit}; lower the floor or raise the limit");
            return Err(match measure {
                Measure::Resource(name) => Refused::at(name.as_str(), reason).within("resources"),
                _ => Refused::at("machines", reason),
            }
            .within("floor"));
        }
    }
    Ok(rules)
}

/// Adds to `bounds`, replacing the entries of the same measure.
fn bounds(node: Node<'_>, bounds: &mut Bounds, with_dollars: bool) -> Result<(), Refused> {
    let mut object = members(node)?;
    let machines = object.take("machines", |node| node.integer(0, i32::MAX.into()));
    bounds.extend(machines.map(|machines| (Measure::Machines, machines)));
    if with_dollars {
        bounds.extend(object.take("dollarsPerHour", price).map(|price| (Measure::Dollars, price.nano())));
    }
    let add = |name: &str, node: Node<'_>| {
        // A limit on a resource that no machine has would never apply.
        if matches!(name, "" | "machines" | "dollarsPerHour") || name.contains(char::is_whitespace) {
            return Err(Refused::here(
                "is not a resource such as cpu or nvidia.com/gpu; check the indentation",
            ));
        }
        let amount = amount(name, &node.lenient().text()?, Rounding::Down)?;
        bounds.insert(Measure::Resource(ResourceName::new(name)), amount);
        Ok(())
    };
    object.take("resources", |node| each_entry(node, add));
    object.finish()
}

fn preemption(node: Node<'_>, rules: &mut ClusterRules) -> Result<(), Refused> {
    let (mut object, inherited) = (members(node)?, rules.preemption_rate);
    let count = |node: Node<'_>| u32::try_from(node.integer(0, i32::MAX.into())?).map_err(Refused::here);
    let machines = object.take("machines", count).or(inherited.map(|rate| rate.machines));
    let per = object.take("per", period).or(inherited.map(|rate| rate.per).filter(|per| !per.is_zero()));
    rules.spare_pinned = object.take("sparePinned", Node::boolean).unwrap_or(rules.spare_pinned);
    rules.ignored_protections = object.take("ignore", protections).unwrap_or(rules.ignored_protections);
    object.finish()?;
    rules.preemption_rate = match (machines, per) {
        (None, None) => None,
        (Some(machines), Some(per)) => Some(PreemptionRate::new(machines, per)),
        (Some(0), None) => Some(PreemptionRate::new(0, Duration::ZERO)),
        (Some(_), None) => return Err(Refused::at("per", "is missing; write a duration such as 10m")),
        (None, Some(_)) => {
            return Err(Refused::at("machines", "is missing; write how many may be preempted in this time"));
        }
    };
    Ok(())
}

fn protections(node: Node<'_>) -> Result<Protections, Refused> {
    let kinds = node.each(|_, node| {
        let (text, known) = (node.text()?, Protection::ALL.map(Protection::name).join(", "));
        let unknown = || Refused::here(format_args!("{} is unknown; use one of: {known}", shown(&text)));
        Protection::ALL.into_iter().find(|kind| kind.name() == text).ok_or_else(unknown)
    })?;
    Ok(kinds.into_iter().collect())
}

fn trust_group(node: Node<'_>) -> Result<Arc<str>, Refused> {
    let name = node.text()?;
    // `trustGroup: none` for two clusters would make them trust each other.
    if ["", "none", "false", "no", "off"].contains(&name.trim().to_ascii_lowercase().as_str()) {
        let reason =
            "is not the name of a group; to keep a cluster apart, give it a group of its own, such as its id";
        return Err(Refused::here(format_args!("{} {reason}", shown(&name))));
    }
    Ok(name.into())
}

fn period(node: Node<'_>) -> Result<Duration, Refused> {
    let text = node.text()?;
    match duration::parse(&text) {
        Ok(Duration::ZERO) => Err(Refused::here("must be longer than 0, such as 10m")),
        parsed => parsed.map_err(|error| Refused::here(format_args!("{} {error}", shown(&text)))),
    }
}

fn capacity_types(node: Node<'_>) -> Result<Vec<CapacityType>, Refused> {
    let known = || Vec::from_iter(CAPACITY_TYPES.iter().filter_map(|known| known.label())).join(", ");
    let types = node.each(|_, node| {
        let text = node.text()?;
        let unknown = || Refused::here(format_args!("{} is unknown; use one of: {}", shown(&text), known()));
        CAPACITY_TYPES.into_iter().find(|known| known.label() == Some(&text)).ok_or_else(unknown)
    })?;
    if types.is_empty() {
        return Err(Refused::here(format_args!("is empty; list some of: {}", known())));
    }
    Ok(types)
}
