//! Reads a machine entry: the provider's record and the facts that only the shard knows.

use std::sync::Arc;

use bigfleet_engine::{Eligibility, Facts, PreemptedFor, Purpose};
use bigfleet_input::{Ids, Node, Object, Refused};
use bigfleet_proto::v1alpha1 as wire;
use bigfleet_proto::validate::metadata;
use bigfleet_types::{
    CapacityType, ClusterId, Fingerprint, Group, Machine, MachineId, MachineState, NeedKey, Probability,
    Resources, Rounding, UnixNanos,
};

use super::values::{amounts, cluster_id, enum_number, price, unknown};

/// Reads `{"machine": ..., facts}`.
pub(super) fn read(node: Node<'_>, ids: &mut Ids) -> Result<(Machine, Facts), Refused> {
    let mut entry = node.object()?;
    let machine = entry.take("machine", |node| record(node, ids));
    let idle_since = entry.take("idleSinceUnixNanos", Node::int64);
    let created_for = entry.take("createdFor", |node| need_key(node, |_| Ok(())).map(|(key, ())| key));
    let excess_since = entry.take("excessSinceUnixNanos", Node::int64);
    let preempted_for = entry.take("preemptedFor", |node| {
        need_key(node, |object| Ok(object.take("priority", Node::int32).unwrap_or_default()))
            .map(|(need, priority)| PreemptedFor { need, priority })
    });
    let unknown = entry.take("preemptedForUnknown", Node::boolean).unwrap_or_default();
    let withheld = entry.take("withheld", Node::boolean).unwrap_or_default();
    let eligibility = entry.take("eligibility", eligibility);
    entry.finish()?;
    if withheld && eligibility.is_some() {
        return Err(Refused::at("eligibility", "contradicts withheld; give one of them"));
    }
    let Some(machine) = machine else {
        return Err(Refused::at("machine", "is missing"));
    };

    let state = machine.state;
    let only_on = |fact: &str, given: bool, allowed: MachineState| {
        let wrong = given && state != allowed;
        if wrong { Err(cannot_have(fact, state)) } else { Ok(()) }
    };
    only_on("idleSinceUnixNanos", idle_since.is_some(), MachineState::Idle)?;
    only_on("createdFor", created_for.is_some(), MachineState::Creating)?;
    only_on("excessSinceUnixNanos", excess_since.is_some(), MachineState::Configured)?;
    only_on("preemptedFor", preempted_for.is_some(), MachineState::Draining)?;
    only_on("preemptedForUnknown", unknown, MachineState::Draining)?;
    if withheld && state == MachineState::Configured {
        return Err(cannot_have("withheld", state));
    }
    let preempted_for = match (preempted_for, unknown) {
        (Some(_), true) => {
            return Err(Refused::at(
                "preemptedForUnknown",
                "is true although preemptedFor is given; remove one",
            ));
        }
        (Some(known), false) => Purpose::Preemption(known),
        (None, true) => Purpose::Unknown,
        (None, false) => Purpose::None,
    };
    let facts = Facts {
        eligibility: if withheld { Eligibility::WITHHELD } else { eligibility.unwrap_or_default() },
        idle_since: idle_since.map(UnixNanos),
        created_for,
        preempted_for,
        excess_since: excess_since.map(UnixNanos),
    };
    Ok((machine, facts))
}

/// Reads an eligibility object. Omitted members default to true.
fn eligibility(node: Node<'_>) -> Result<Eligibility, Refused> {
    let mut object = node.object()?;
    let [acquirable, creditable, preemptible, releasable] =
        ["acquirable", "creditable", "preemptible", "releasable"]
            .map(|name| object.take(name, Node::boolean).unwrap_or(true));
    object.finish()?;
    Ok(Eligibility { acquirable, creditable, preemptible, releasable })
}

fn cannot_have(fact: &str, state: MachineState) -> Refused {
    Refused::at(fact, format_args!("is not allowed on a machine in state {state}; remove it"))
}

/// Reads `{cluster, fingerprint, group}`, and further members through `more`.
fn need_key<T>(
    node: Node<'_>,
    more: impl FnOnce(&mut Object<'_>) -> Result<T, Refused>,
) -> Result<(NeedKey, T), Refused> {
    let mut object = node.object()?;
    let cluster = object.take("cluster", cluster_id).unwrap_or_default();
    let fingerprint = object.take("fingerprint", Node::text).unwrap_or_default();
    let group = object.take("group", Node::text).unwrap_or_default();
    let more = more(&mut object)?;
    object.finish()?;
    if cluster.is_empty() {
        return Err(Refused::at("cluster", "must not be empty"));
    }
    // Another implementation's fingerprint matches none of our profiles.
    let fingerprint = Fingerprint::parse(&fingerprint).unwrap_or(Fingerprint([0; 16]));
    Ok((NeedKey { cluster: ClusterId::trusted(cluster), fingerprint, group: Group::new(&group) }, more))
}

/// Reads a `Machine`. `ids` collects the machine ids, to reject duplicates.
///
/// # Errors
/// The first field that is unknown or breaks a rule.
pub fn record(node: Node<'_>, ids: &mut Ids) -> Result<Machine, Refused> {
    let mut object = node.object()?;
    let id = object.take("id", |node| {
        let text = node.text()?;
        ids.take(&text)?;
        Ok(text)
    });
    let state = object.take("state", state);
    object.take("host", host);
    let instance_type = object.take("instanceType", Node::text).unwrap_or_default();
    let zone = object.take("zone", Node::text).unwrap_or_default();
    let capacity_type = object.take("capacityType", capacity_type).unwrap_or_default();
    let price = object.take("pricePerHour", price).unwrap_or_default();
    let interruption_probability = object.take("interruptionProbability", probability).unwrap_or_default();
    let resources = object.take("resources", vector).unwrap_or_default();
    let labels = object.take("labels", Node::text_map).unwrap_or_default();
    object.take("lastError", Node::text);
    let allocatable = object.take("allocatable", vector).unwrap_or_default();
    let cluster = object.take("cluster", cluster_id).unwrap_or_default();
    let stamps = object.take("shardMetadata", Node::text_map).unwrap_or_default();
    object.finish()?;

    let Some(id) = id else {
        return Err(Refused::at("id", "must not be empty"));
    };
    let Some(state) = state else {
        return Err(Refused::at("state", "must be specified"));
    };
    let must_have = state.is_bound();
    let must_not = !must_have && state != MachineState::Failed;
    if must_have && cluster.is_empty() {
        return Err(Refused::at("cluster", format_args!("must not be empty in state {state}")));
    }
    if must_not && !cluster.is_empty() {
        return Err(Refused::at("cluster", format_args!("must be empty in state {state}")));
    }
    let text = |text: String| -> Arc<str> { text.into() };
    let machine = Machine {
        cluster: (!cluster.is_empty()).then(|| ClusterId::trusted(cluster)),
        instance_type: text(instance_type),
        zone: text(zone),
        capacity_type,
        price,
        interruption_probability,
        resources,
        allocatable,
        // An unbound machine's attribution is left from an earlier binding. Malformed keys are ignored.
        attribution: if must_have { metadata::decode(&stamps).0 } else { Default::default() },
        ..Machine::new(MachineId::trusted(id), state)
    };
    Ok(machine.with_labels(labels.into_iter().map(|(key, value)| (text(key), text(value))).collect()))
}

fn state(node: Node<'_>) -> Result<MachineState, Refused> {
    match enum_number(node, wire::MachineState::from_str_name, wire::MachineState::as_str_name)? {
        0 => Err(Refused::here("must be specified")),
        number => MachineState::from_number(number).ok_or_else(|| unknown(number)),
    }
}

fn capacity_type(node: Node<'_>) -> Result<CapacityType, Refused> {
    let number = enum_number(node, wire::CapacityType::from_str_name, wire::CapacityType::as_str_name)?;
    CapacityType::from_number(number).ok_or_else(|| unknown(number))
}

/// Validates `host`, which the engine does not use.
fn host(node: Node<'_>) -> Result<(), Refused> {
    let mut object = node.object()?;
    object.take("provider", Node::text);
    object.take("ref", Node::text);
    object.finish()
}

fn probability(node: Node<'_>) -> Result<Probability, Refused> {
    let value = node.double()?;
    Probability::new(value)
        .ok_or_else(|| Refused::here(format_args!("{value} is not a probability from 0 to 1")))
}

fn vector(node: Node<'_>) -> Result<Resources, Refused> {
    let mut object = node.object()?;
    let resources = object.take("resources", |node| amounts(node, Rounding::Down));
    object.finish()?;
    Ok(resources.unwrap_or_default())
}
