//! Reads the units and the node report of a roll-up.

use std::collections::BTreeMap;

use bigfleet_input::{Ids, Node, Object, Refused};
use bigfleet_proto::v1alpha1 as wire;
use bigfleet_proto::validate::rollup::{MAX_NODES, MAX_PODS, MAX_TYPES};
use bigfleet_types::placement::{
    ConditionalOverhead, MAX_REPLACED, MAX_UNITS, NodeReport, NodeUsage, NodeUse, TypeAllocatable, Unit,
    UnitDemand,
};
use bigfleet_types::{MachineId, NanoDollars, PenaltyBucket, Rounding, pool};

use super::values::{amounts, bucket, enum_number, price, requirement, unknown};

/// Reads the members of a Need that describe its units. Returns `None` for a plain Need.
pub(super) fn unit_demand(need: &mut Object<'_>) -> Result<Option<UnitDemand>, Refused> {
    let mut demand = UnitDemand {
        units: need
            .take("units", |node| limited(node.each(|_, node| unit(node)), MAX_UNITS, "units"))
            .unwrap_or_default(),
        ..UnitDemand::default()
    };
    let by_units = need.take("byUnits", Node::boolean).unwrap_or_default() || !demand.units.is_empty();
    demand.overhead = need.take("overhead", |node| amounts(node, Rounding::Up)).unwrap_or_default();
    demand.max_effective_cost = need.take("maxEffectiveCost", price);
    demand.never_preempts = need.take("neverPreempts", Node::boolean).unwrap_or_default();
    demand.atomic = need.take("atomic", Node::boolean).unwrap_or_default();
    demand.headroom = need.take("headroom", Node::boolean).unwrap_or_default();
    demand.grows_pool = need.take("growsPool", Node::boolean).unwrap_or_default();
    let replaces = need.take("replaces", |node| limited(replaced(node), MAX_REPLACED, "machines"));
    demand.replaces = replaces.unwrap_or_default();
    demand.steered = need.take("steered", Node::boolean).unwrap_or_default();
    demand.conditional_overhead =
        need.take("conditionalOverhead", |node| node.each(|_, node| overhead(node))).unwrap_or_default();
    // For display only, and accepted so that a roll-up can be copied from the wire.
    need.take("pendingPods", |node| node.integer(0, i64::MAX));
    need.take("blockedPods", |node| node.integer(0, i64::MAX));
    need.take("blockedReason", Node::text);
    let needs_units =
        |member| Err(Refused::at(member, "has no effect on a plain need; add units or byUnits"));
    match by_units {
        _ if demand.grows_pool && demand.max_effective_cost.is_none() => {
            Err(Refused::at("growsPool", "has no effect without maxEffectiveCost; add that"))
        }
        _ if !demand.replaces.is_empty() && demand.max_effective_cost.is_none() => {
            Err(Refused::at("replaces", "has no effect without maxEffectiveCost; add that"))
        }
        _ if demand.headroom && demand.max_effective_cost.is_none() => {
            Err(Refused::at("headroom", "has no effect without maxEffectiveCost; add that"))
        }
        true => Ok(Some(demand)),
        false if demand.atomic => needs_units("atomic"),
        false if !demand.overhead.is_empty() => needs_units("overhead"),
        false if demand.max_effective_cost.is_some() => needs_units("maxEffectiveCost"),
        false if demand.never_preempts => needs_units("neverPreempts"),
        false if !demand.conditional_overhead.is_empty() => needs_units("conditionalOverhead"),
        false if demand.steered => needs_units("steered"),
        false => Ok(None),
    }
}

/// Rejects a list with more than `most` elements. `things` names them in the error.
fn limited<T>(list: Result<Vec<T>, Refused>, most: usize, things: &str) -> Result<Vec<T>, Refused> {
    match list {
        Ok(list) if list.len() > most => {
            Err(Refused::here(format_args!("has {} {things}; at most {most} are allowed", list.len())))
        }
        list => list,
    }
}

fn replaced(node: Node<'_>) -> Result<Vec<(MachineId, NanoDollars)>, Refused> {
    let read = |(id, node): (String, Node<'_>)| {
        let machine = MachineId::parse(&id).map_err(|error| Refused::here(format_args!("the id {error}")));
        machine.and_then(|machine| Ok((machine, price(node)?))).map_err(|refused| refused.within(&id))
    };
    let machines: BTreeMap<_, _> = node.entries()?.into_iter().map(read).collect::<Result<_, _>>()?;
    Ok(machines.into_iter().collect())
}

fn overhead(node: Node<'_>) -> Result<ConditionalOverhead, Refused> {
    let (mut object, mut overhead) = (node.object()?, ConditionalOverhead::default());
    let term = |_, node: Node<'_>| {
        let mut term = node.object()?;
        let requirements =
            term.take("requirements", |node| node.each(|_, node| requirement(node, &mut false)));
        term.finish().map(|()| requirements.unwrap_or_default())
    };
    overhead.terms = object.take("terms", |node| node.each(term)).unwrap_or_default();
    overhead.resources = object.take("resources", |node| amounts(node, Rounding::Up)).unwrap_or_default();
    object.finish().map(|()| overhead)
}

fn unit(node: Node<'_>) -> Result<Unit, Refused> {
    let mut object = node.object()?;
    let resources = object.take("resources", |node| amounts(node, Rounding::Up)).unwrap_or_default();
    let count = object.take("count", |node| node.integer(1, MAX_PODS));
    let most = object.take("maxPerMachine", |node| node.integer(0, i32::MAX.into())).unwrap_or_default();
    object.finish()?;
    let count =
        count.ok_or_else(|| Refused::at("count", "is missing; write the number of pods, 1 or more"))?;
    Ok(Unit::new(resources, count.unsigned_abs(), u32::try_from(most).unwrap_or(u32::MAX)))
}

/// Adds the units of a need to those of an earlier one with the same key. They are sorted, so the order of needs does not matter.
pub(super) fn merge(first: Option<&mut UnitDemand>, other: Option<UnitDemand>) -> Result<(), Refused> {
    let refuse = |reason: &str| {
        Err(Refused::here(format_args!("has the profile and group of an earlier need, {reason}")))
    };
    let (first, other) = match (first, other) {
        (None, None) => return Ok(()),
        (Some(first), Some(other)) => (first, other),
        _ => return refuse("but only one of them is by units; give it another group"),
    };
    if first.max_effective_cost != other.max_effective_cost {
        return refuse("but another maxEffectiveCost; give it another group");
    }
    if first.replaces != other.replaces {
        return refuse("but replaces other machines; give it another group");
    }
    if first.never_preempts != other.never_preempts {
        return refuse("but another neverPreempts; give it another group");
    }
    if (first.atomic, first.headroom) != (other.atomic, other.headroom) {
        return refuse("but another atomic or headroom; give it another group");
    }
    if first.conditional_overhead != other.conditional_overhead {
        return refuse("but another conditionalOverhead; give it another group");
    }
    if first.units.len() + other.units.len() > MAX_UNITS {
        return refuse(&format!("and together they have more than {MAX_UNITS} units"));
    }
    first.grows_pool |= other.grows_pool;
    first.steered &= other.steered;
    first.overhead = first.overhead.max(&other.overhead);
    first.units.extend(other.units);
    first.units.sort_by_cached_key(|unit| (unit.resources.to_strings(), unit.count, unit.max_per_machine));
    Ok(())
}

/// Reads a `NodeReport`.
pub(super) fn node_report(node: Node<'_>) -> Result<NodeReport, Refused> {
    let (mut object, mut report) = (node.object()?, NodeReport::default());
    let (mut machines, mut types) = (Ids::default(), Ids::default());
    let nodes = object
        .take("nodes", |node| limited(node.each(|_, node| usage(node, &mut machines)), MAX_NODES, "nodes"));
    let known = object.take("types", |node| {
        limited(node.each(|_, node| allocatable(node, &mut types)), MAX_TYPES, "types")
    });
    let mut names = Ids::default();
    object.take("pools", |node| node.each(|_, node| add_pool(node, &mut names, &mut report)));
    for keys in ["labelKeys", "catalogueKeys"] {
        object.take(keys, |node| node.each(|_, node| node.text()));
    }
    object.finish()?;
    report.nodes = BTreeMap::from_iter(nodes.unwrap_or_default());
    report.types = known.into_iter().flatten().map(|(name, known)| (name.into(), known)).collect();
    Ok(report)
}

fn name(node: Node<'_>, names: &mut Ids) -> Result<String, Refused> {
    let text = node.text()?;
    names.take(&text)?;
    Ok(text)
}

fn add_pool(node: Node<'_>, names: &mut Ids, report: &mut NodeReport) -> Result<(), Refused> {
    let limit = |_, node: Node<'_>| {
        let mut object = node.object()?;
        let name = object.take("name", Node::text);
        let [limit, used] = ["limit", "used"]
            .map(|key| object.take(key, |node| node.integer(0, i64::MAX)).unwrap_or_default());
        object.finish()?;
        Ok(pool::Limit::new(&name.ok_or_else(|| Refused::at("name", "must not be empty"))?, limit, used))
    };
    let mut object = node.object()?;
    let (name, limits) =
        (object.take("name", |node| name(node, names)), object.take("limits", |node| node.each(limit)));
    let spec = object.take("spec", Node::text).filter(|spec| !spec.is_empty());
    object.take("problem", Node::text);
    object.finish()?;
    let name = name.ok_or_else(|| Refused::at("name", "must not be empty"))?;
    report.pool_specs.extend(spec.map(|spec| (name.as_str().into(), spec.into())));
    report.pools.insert(name.into(), limits.unwrap_or_default());
    Ok(())
}

fn usage(node: Node<'_>, machines: &mut Ids) -> Result<(MachineId, NodeUsage), Refused> {
    let mut object = node.object()?;
    let id = object.take("machineId", |node| name(node, machines));
    let node_use = object.take("use", node_use);
    object.take("reason", Node::text);
    object.take("pool", Node::text);
    let has_waited = object.take("hasWaited", Node::boolean).unwrap_or_default();
    let priority = object.take("priority", Node::int32).unwrap_or_default();
    let interruption = object.take("interruptionPenaltyBucket", bucket).unwrap_or(PenaltyBucket::ZERO);
    let reclamation = object.take("reclamationPenaltyBucket", bucket).unwrap_or(PenaltyBucket::ZERO);
    let protection =
        |_, node: Node<'_>| enum_number(node, wire::Protection::from_str_name, wire::Protection::as_str_name);
    let protections = object.take("protections", |node| node.each(protection)).unwrap_or_default();
    object.finish()?;
    let id = id.ok_or_else(|| Refused::at("machineId", "must not be empty"))?;
    let mut usage = NodeUsage::new(node_use.ok_or_else(|| Refused::at("use", "must be specified"))?);
    (usage.priority, usage.interruption, usage.reclamation) = (priority, interruption, reclamation);
    usage.has_waited = has_waited;
    usage.protections = bigfleet_proto::protection::of_node(&protections);
    Ok((MachineId::trusted(id), usage))
}

fn node_use(node: Node<'_>) -> Result<NodeUse, Refused> {
    use wire::node_usage::Use;
    let number = enum_number(node, Use::from_str_name, Use::as_str_name)?;
    match Use::try_from(number).map_err(|_| unknown(number))? {
        Use::Unspecified => Err(Refused::here("must be specified")),
        Use::Empty => Ok(NodeUse::Empty),
        Use::Movable => Ok(NodeUse::Movable),
        Use::Drained => Ok(NodeUse::Drained),
        Use::Failed => Ok(NodeUse::Failed),
        Use::Busy => Ok(NodeUse::Busy),
    }
}

fn allocatable(node: Node<'_>, types: &mut Ids) -> Result<(String, TypeAllocatable), Refused> {
    let (mut object, mut known) = (node.object()?, TypeAllocatable::default());
    let name = object.take("instanceType", |node| name(node, types));
    known.allocatable = object.take("allocatable", |node| amounts(node, Rounding::Down)).unwrap_or_default();
    known.overhead = object.take("overhead", |node| amounts(node, Rounding::Up)).unwrap_or_default();
    known.reserved = object.take("reserved", |node| amounts(node, Rounding::Up)).unwrap_or_default();
    object.finish()?;
    Ok((name.ok_or_else(|| Refused::at("instanceType", "must not be empty"))?, known))
}
