//! Validation rules for one provider record.

use std::fmt;
use std::sync::Arc;

use bigfleet_types::{
    Attribution, CapacityType, ClusterId, Host, HostNotice, Labels, Launch, Machine, MachineId, MachineState,
    NanoDollars, Probability, Resources, is_extended, provider,
};

use super::owner::{IDENTITY_KEY, OWNER_KEY, OwnIds, PROVIDER_KEY};
use super::view::View;
use super::{MAX_LABELS, MAX_LAST_ERROR_BYTES, MAX_METADATA_BYTES, Reason, Record, Refused, Violation};
use crate::v1alpha1::MachineTaint;
use crate::validate::amounts::Supply;
use crate::validate::{Error, MAX_TEXT_BYTES, Problem, Texts, metadata, shown};

const CUT_MARK: &str = " [cut]";
const NO_ERROR_GIVEN: &str = "the provider reports FAILED without an error";

/// Checks one record; `path` is the field that holds it.
pub(super) fn check(wire: &View<'_>, path: impl fmt::Display, own: &OwnIds, texts: &mut Texts) -> Record {
    let mut violations = Vec::new();
    let id = MachineId::parse(&provider::qualified_id(own.provider(), wire.id));
    let mut machine = match &id {
        Ok(id) => build(wire, id.clone(), texts, &mut violations),
        Err(error) => Err(structural("id", Problem::Id(error.clone()))),
    };
    if let Ok(machine) = &mut machine {
        own.label(machine, texts);
        let stored =
            |wanted| wire.shard_metadata.iter().find(|(key, _)| *key == wanted).map(|(_, value)| *value);
        if machine.state.is_bound() || machine.cluster.is_some() {
            if let Some(owner) = stored(OWNER_KEY) {
                own.mark(machine, owner);
                own.mark_name(machine, stored(PROVIDER_KEY));
            }
            own.mark_identity(machine, stored(IDENTITY_KEY).unwrap_or_default());
        }
    }
    let machine = machine.map(Arc::new).map_err(|mut refused| {
        // Repairs are not reported for a rejected record.
        violations.clear();
        let path = path.to_string();
        if !path.is_empty() {
            refused.error = refused.error.within(path);
        }
        Box::new(refused)
    });
    Record { id: id.ok(), machine, violations }
}

fn build(
    wire: &View<'_>,
    id: MachineId,
    texts: &mut Texts,
    violations: &mut Vec<Violation>,
) -> Result<Machine, Refused> {
    let state = MachineState::from_number(wire.state).ok_or_else(|| {
        let unknown = Problem::UnknownNumber(wire.state);
        structural("state", if wire.state == 0 { Problem::Unspecified } else { unknown })
    })?;
    let capacity_type = CapacityType::from_number(wire.capacity_type)
        .ok_or_else(|| structural("capacity_type", Problem::UnknownNumber(wire.capacity_type)))?;
    let price = NanoDollars::from_dollars(wire.price_per_hour).ok_or_else(|| {
        let expected = "a price: it must be finite and not negative";
        out_of_range(Reason::Price, "price_per_hour", wire.price_per_hour, expected)
    })?;
    let interruption_probability = Probability::new(wire.interruption_probability).ok_or_else(|| {
        let field = "interruption_probability";
        let expected = "a probability between 0 and 1";
        out_of_range(Reason::InterruptionProbability, field, wire.interruption_probability, expected)
    })?;
    let resources = vector("resources", wire.resources.as_ref())?;
    let resources = resources.map_or(Resources::EMPTY, |resources| resources.amounts.clone());
    let allocatable = vector("allocatable", wire.allocatable.as_ref())?;
    let allocatable = allocatable.map_or(Resources::EMPTY, |declared| complete(declared, &resources));
    if wire.labels.len() > MAX_LABELS {
        let problem = Problem::TooMany { found: wire.labels.len(), limit: MAX_LABELS };
        return Err(structural("labels", problem));
    }
    let is_failed_launch = state == MachineState::Failed && (wire.single_use || wire.refused);
    let is_placeholder = |host: &Host| host.reference.starts_with(provider::PLACEHOLDER_PREFIX);
    let host = host(wire.host, texts).filter(|host| !(is_failed_launch && is_placeholder(host)));
    let (cluster, attribution) = binding(wire, state, texts, violations)?;
    if cluster.is_some() && host.is_none() && !is_failed_launch {
        return Err(structural("host", Problem::Missing("although the machine has a cluster")));
    }
    let last_cluster = (!wire.last_cluster.is_empty() && cluster.is_none())
        .then(|| ClusterId::parse(wire.last_cluster))
        .transpose()
        .map_err(|error| structural("last_cluster", Problem::Id(error)))?;

    let machine = Machine {
        id,
        state,
        host,
        cluster,
        last_cluster,
        instance_type: texts.text(wire.instance_type),
        zone: texts.text(wire.zone),
        capacity_type,
        price,
        interruption_probability,
        resources,
        allocatable,
        labels: Labels::default(),
        launch: Launch::default(),
        last_error: last_error(wire.last_error, state, texts, violations),
        attribution,
        foreign: None,
    };
    let mut machine = machine.with_labels(wire.labels.clone());
    read_launch(wire, &mut machine.launch, texts)?;
    Ok(machine)
}

/// A field that is set takes precedence over the label by which a provider may say the same.
fn read_launch(wire: &View<'_>, launch: &mut Launch, texts: &mut Texts) -> Result<(), Refused> {
    let taints = wire.taints.iter().enumerate().map(taint).collect::<Result<Vec<_>, _>>()?.join(",");
    // Operators put these two into requirements.
    for (field, found) in [("taints", taints.len()), ("node_class", wire.node_class.len())] {
        if found > MAX_TEXT_BYTES {
            return Err(structural(field, Problem::TooLong { found, limit: MAX_TEXT_BYTES }));
        }
    }
    if !wire.only_cluster.is_empty() {
        ClusterId::parse(wire.only_cluster)
            .map_err(|error| structural("only_cluster", Problem::Id(error)))?;
    }
    let mut text = |text: &str| (!text.is_empty()).then(|| texts.text(text));
    launch.is_single_use |= wire.single_use;
    launch.was_refused |= wire.refused;
    launch.is_outdated |= wire.outdated;
    launch.host_notice = HostNotice::from_number(wire.host_notice).or(launch.host_notice);
    launch.node_class = text(wire.node_class).or(launch.node_class.take());
    launch.taints = text(&taints).or(launch.taints.take());
    launch.only_cluster = text(wire.only_cluster).map(ClusterId::trusted).or(launch.only_cluster.take());
    Ok(())
}

/// Prints the taint at an index as `KEY[=VALUE]:EFFECT`.
fn taint((at, MachineTaint { key, value, effect }): (usize, &MachineTaint)) -> Result<String, Refused> {
    let is_plain =
        key.bytes().chain(value.bytes()).all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte));
    let text = format!("{key}{}{value}:{effect}", if value.is_empty() { "" } else { "=" });
    if is_plain
        && !key.is_empty()
        && ["NoSchedule", "PreferNoSchedule", "NoExecute"].contains(&effect.as_str())
    {
        return Ok(text);
    }
    let expected = "a taint: use a label's key and value, and NoSchedule, PreferNoSchedule or NoExecute";
    Err(structural(&format!("taints[{at}]"), Problem::OutOfRange { found: shown(&text), expected }))
}

/// Returns the machine's cluster and Need attribution.
fn binding(
    wire: &View<'_>,
    state: MachineState,
    texts: &mut Texts,
    violations: &mut Vec<Violation>,
) -> Result<(Option<ClusterId>, Attribution), Refused> {
    let bytes = wire.shard_metadata.iter().map(|(key, value)| key.len() + value.len()).sum();
    if bytes > MAX_METADATA_BYTES {
        let problem = Problem::TooLong { found: bytes, limit: MAX_METADATA_BYTES };
        return Err(structural("shard_metadata", problem));
    }
    let failed = state == MachineState::Failed;
    if !state.is_bound() && !failed {
        if !wire.cluster.is_empty() {
            violations.push(Violation::UnboundCluster);
        }
        if !wire.shard_metadata.is_empty() {
            violations.push(Violation::UnboundMetadata);
        }
        return Ok((None, Attribution::default()));
    }
    let cluster = match wire.cluster {
        "" => None,
        text => {
            ClusterId::parse(text).map_err(|error| structural("cluster", Problem::Id(error)))?;
            // Interned, so that all machines of a cluster share one string.
            Some(ClusterId::trusted(texts.text(text)))
        }
    };
    if cluster.is_none() {
        match state {
            MachineState::Configuring => violations.push(Violation::ConfiguringWithoutCluster),
            MachineState::Failed => return Ok((None, Attribution::default())),
            _ => {
                return Err(structural(
                    "cluster",
                    Problem::Missing("although the machine's state requires one"),
                ));
            }
        }
    }
    let (attribution, malformed) = metadata::decode_into(wire.shard_metadata.iter().copied(), texts);
    violations.extend(malformed.iter().map(|_| Violation::MalformedMetadata));
    Ok((cluster, attribution))
}

/// A host whose provider and reference are both empty counts as absent.
fn host(wire: Option<(&str, &str)>, texts: &mut Texts) -> Option<Host> {
    let (provider, reference) = wire.filter(|host| *host != ("", ""))?;
    // References are nearly always unique, so they are not interned.
    Some(Host { provider: texts.text(provider), reference: reference.into() })
}

/// Adds to `allocatable` the extended resources that only `resources` names: providers often list GPUs there alone. An
/// explicit zero stays zero.
fn complete(allocatable: &Supply, resources: &Resources) -> Resources {
    let Supply { amounts, zeros } = allocatable;
    if amounts.is_empty() && zeros.is_empty() {
        return Resources::EMPTY;
    }
    // An empty vector would mean all of `resources`, so a map with only zeros inherits every other name.
    let omitted = resources.iter().filter(|(name, _)| {
        (amounts.is_empty() || is_extended(name.as_str()))
            && amounts.get(name.as_str()) == 0
            && !zeros.contains(name)
    });
    let omitted = Resources::from_amounts(omitted.map(|(name, amount)| (name.clone(), amount)));
    if omitted.is_empty() { amounts.clone() } else { amounts.add(&omitted) }
}

fn vector<'a>(field: &str, read: Option<&'a Result<Supply, Error>>) -> Result<Option<&'a Supply>, Refused> {
    match read {
        None => Ok(None),
        Some(Ok(supply)) => Ok(Some(supply)),
        Some(Err(error)) => Err(Refused {
            reason: Reason::Structural,
            error: error.clone().within("resources").within(field),
        }),
    }
}

fn last_error(
    text: &str,
    state: MachineState,
    texts: &mut Texts,
    violations: &mut Vec<Violation>,
) -> Arc<str> {
    if text.is_empty() && state == MachineState::Failed {
        violations.push(Violation::FailedWithoutError);
        return texts.text(NO_ERROR_GIVEN);
    }
    if text.len() <= MAX_LAST_ERROR_BYTES {
        return texts.text(text);
    }
    violations.push(Violation::LongError);
    let end = text.floor_char_boundary(MAX_LAST_ERROR_BYTES - CUT_MARK.len());
    format!("{}{CUT_MARK}", &text[..end]).into()
}

fn structural(field: &str, problem: Problem) -> Refused {
    Refused { reason: Reason::Structural, error: Error::at(field, problem) }
}

fn out_of_range(reason: Reason, field: &str, found: f64, expected: &'static str) -> Refused {
    Refused { reason, error: Error::at(field, Problem::OutOfRange { found: found.to_string(), expected }) }
}
