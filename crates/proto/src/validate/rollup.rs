//! Validates a roll-up, a cluster's demand. It is accepted or rejected as a whole.
//!
//! The limits are:
//!
//! - 250,000 rows, each with at most 64 requirements and 64 units.
//! - 256 values per requirement, and amounts of 2^62 units.
//! - 32 names per resource map, or 256 in a Node's allocatable resources.
//! - 253 bytes for a group, 4 KiB for a reason, and 317 bytes for any other string.
//! - 250,000 nodes, 10,000 instance types and 64 label keys in a node report.

use std::hash::RandomState;
use std::sync::Arc;

use bigfleet_types::{
    ClusterId, Fingerprint, Group, Need, Operator, PenaltyBucket, Profile, Requirement, Resources,
    SpreadTerm, WhenUnsatisfiable,
};
use hashbrown::HashMap;
use hashbrown::hash_map::Entry;

mod extension;
mod ingest;
mod report;
mod update;

pub use extension::{Extension, MAX_PODS, MAX_REASON_BYTES, Row};
pub use ingest::{Heading, Ingest, Refused, carries_report};
pub use report::{
    MAX_CATALOGUE_KEYS, MAX_LABEL_KEYS, MAX_NODES, MAX_POOL_LIMITS, MAX_POOL_SPEC_BYTES, MAX_POOLS,
    MAX_TYPES, Report,
};
pub use update::{RowKey, Update, row_key};

use super::{Error, MAX_TEXT_BYTES, Problem, Texts, amounts, shown};
use crate::v1alpha1::{CapacityNeed, ClusterCapacityNeeds, NodeSelectorRequirement, TopologySpread};

/// The maximum number of rows in one roll-up.
pub const MAX_NEEDS: usize = 250_000;
/// The maximum number of requirements in one row.
pub const MAX_REQUIREMENTS: usize = 64;
/// The maximum number of values in one requirement.
pub const MAX_VALUES: usize = 256;
/// The maximum length of a group, in bytes.
pub(crate) const MAX_GROUP_BYTES: usize = 253;

/// A validated roll-up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rollup {
    /// The operator's timestamp, in Unix nanoseconds. It is only echoed, never used for ordering.
    pub timestamp_unix_nanos: i64,
    /// One Need per (profile, group), in order of first appearance. Arrival times are unset: the owner of the
    /// demand table tracks when it first saw a key.
    pub needs: Vec<Need>,
}

/// Validates a roll-up received on the stream of `session`, and merges rows with equal profile and group.
///
/// Merging sums the aggregates (saturating) and keeps the larger `min_unit`. Extensions are validated but
/// dropped; [`Ingest::accept`] keeps them.
///
/// # Errors
/// The first invalid field. No part of the message may then be used.
pub fn accept(session: &ClusterId, message: &ClusterCapacityNeeds) -> Result<Rollup, Error> {
    of_session(session, &message.cluster_id)?;
    limit("needs", message.needs.len(), MAX_NEEDS)?;

    let mut texts = Texts::default();
    let mut profiles = ingest::Profiles::default();
    let mut index: HashMap<(Fingerprint, Group), usize, _> =
        HashMap::with_capacity_and_hasher(message.needs.len(), RandomState::new());
    let mut rows: Vec<Row> = Vec::with_capacity(message.needs.len());
    for (i, row) in message.needs.iter().enumerate() {
        let at = |error: Error| error.within(format_args!("needs[{i}]"));
        let profile = profiles.of(row, &mut texts).map_err(at)?;
        let row = accept_row(row, profile, &mut texts).map_err(at)?;
        match index.entry(row_key(&row.need)) {
            Entry::Occupied(known) => {
                if let Some(known) = rows.get_mut(*known.get()) {
                    *known = known.add(&row).map_err(at)?;
                }
            }
            Entry::Vacant(new) => {
                new.insert(rows.len());
                rows.push(row);
            }
        }
    }
    if let Some(report) = &message.node_report {
        report::accept(report, &mut texts)?;
    }
    let needs = rows.into_iter().map(|row| Arc::unwrap_or_clone(row.need)).collect();
    Ok(Rollup { timestamp_unix_nanos: message.timestamp_unix_nanos, needs })
}

impl TryFrom<&CapacityNeed> for Need {
    type Error = Error;

    /// Checks one row by itself.
    fn try_from(row: &CapacityNeed) -> Result<Self, Error> {
        let texts = &mut Texts::default();
        Ok(Arc::unwrap_or_clone(accept_row(row, Arc::new(accept_profile(row, texts)?), texts)?.need))
    }
}

impl TryFrom<&NodeSelectorRequirement> for Requirement {
    type Error = Error;

    /// Checks one requirement by itself.
    fn try_from(requirement: &NodeSelectorRequirement) -> Result<Self, Error> {
        accept_requirement(requirement, &mut Texts::default())
    }
}

/// Checks that the message names the session's own cluster.
fn of_session(session: &ClusterId, named: &str) -> Result<(), Error> {
    if named == session.as_str() {
        return Ok(());
    }
    let problem = if named.is_empty() {
        Problem::Empty
    } else {
        Problem::ForeignCluster { session: session.to_string(), found: shown(named) }
    };
    Err(Error::at("cluster_id", problem))
}

/// Validates a row's profile: its requirements, spread, priority and penalties.
fn accept_profile(row: &CapacityNeed, texts: &mut Texts) -> Result<Profile, Error> {
    limit("requirements", row.requirements.len(), MAX_REQUIREMENTS)?;
    let mut requirements = Vec::with_capacity(row.requirements.len());
    let mut has_same = false;
    for (i, wire) in row.requirements.iter().enumerate() {
        let at = |error: Error| error.within(format_args!("requirements[{i}]"));
        let requirement = accept_requirement(wire, texts).map_err(at)?;
        if requirement.operator == Operator::Same && std::mem::replace(&mut has_same, true) {
            return Err(at(Error::at("operator", Problem::SecondSame)));
        }
        requirements.push(requirement);
    }
    let mut spread = Vec::with_capacity(row.spread.len());
    for (i, wire) in row.spread.iter().enumerate() {
        spread.push(accept_spread(wire, texts).map_err(|error| error.within(format_args!("spread[{i}]")))?);
    }
    Ok(Profile::new(
        requirements,
        spread,
        row.priority,
        bucket("interruption_penalty_bucket", row.interruption_penalty_bucket)?,
        bucket("reclamation_penalty_bucket", row.reclamation_penalty_bucket)?,
    ))
}

/// Validates the remaining fields of a row whose profile is already validated.
fn accept_row(row: &CapacityNeed, profile: Arc<Profile>, texts: &mut Texts) -> Result<Row, Error> {
    let aggregate = amounts::demand(&row.aggregate_resources, texts)
        .map_err(|error| error.within("aggregate_resources"))?;
    let min_unit = amounts::demand(&row.min_unit, texts).map_err(|error| error.within("min_unit"))?;
    let extension = extension::accept(row, texts)?;
    // The pods of a row with units may be counted in the aggregate of another row.
    if !(aggregate.is_empty() && extension.as_ref().is_some_and(|extension| extension.demand.is_some())) {
        within_aggregate(&min_unit, &aggregate)?;
    }
    length("group", &row.group, MAX_GROUP_BYTES)?;
    let need = Need { profile, aggregate, min_unit, group: Group::new(&row.group), arrival: None };
    Ok(Row { need: Arc::new(need), extension })
}

fn accept_requirement(wire: &NodeSelectorRequirement, texts: &mut Texts) -> Result<Requirement, Error> {
    text("key", &wire.key)?;
    let operator = Operator::from_number(wire.operator).ok_or_else(|| {
        let problem =
            if wire.operator == 0 { Problem::Unspecified } else { Problem::UnknownNumber(wire.operator) };
        Error::at("operator", problem)
    })?;
    let compares = matches!(operator, Operator::In | Operator::NotIn);
    match (compares, wire.values.is_empty()) {
        (true, true) => return Err(Error::at("values", Problem::MissingValues)),
        (false, false) => return Err(Error::at("values", Problem::UnexpectedValues)),
        _ => {}
    }
    limit("values", wire.values.len(), MAX_VALUES)?;
    let mut values = Vec::with_capacity(wire.values.len());
    for (i, value) in wire.values.iter().enumerate() {
        // An empty value is a legal label value.
        length(format_args!("values[{i}]"), value, MAX_TEXT_BYTES)?;
        values.push(texts.text(value));
    }
    Ok(Requirement { key: texts.text(&wire.key), operator, values })
}

fn accept_spread(wire: &TopologySpread, texts: &mut Texts) -> Result<SpreadTerm, Error> {
    text("topology_key", &wire.topology_key)?;
    if wire.max_skew < 1 {
        return Err(Error::at("max_skew", Problem::TooSmall { found: i64::from(wire.max_skew), least: 1 }));
    }
    let when_unsatisfiable = WhenUnsatisfiable::from_number(wire.when_unsatisfiable)
        .ok_or_else(|| Error::at("when_unsatisfiable", Problem::UnknownNumber(wire.when_unsatisfiable)))?;
    Ok(SpreadTerm {
        topology_key: texts.text(&wire.topology_key),
        max_skew: wire.max_skew,
        when_unsatisfiable,
    })
}

/// Number 0 means that the sender omitted the field, and counts as no penalty.
fn bucket(field: &str, number: i32) -> Result<PenaltyBucket, Error> {
    PenaltyBucket::from_wire(number).map_err(|unknown| Error::at(field, Problem::UnknownNumber(unknown.0)))
}

fn within_aggregate(min_unit: &Resources, aggregate: &Resources) -> Result<(), Error> {
    for (name, amount) in min_unit.iter() {
        let total = aggregate.get(name.as_str());
        if amount > total {
            let print = |amount| Resources::quantity(name.as_str(), amount).to_string();
            let problem = Problem::AboveAggregate { min_unit: print(amount), aggregate: print(total) };
            return Err(Error::at(format_args!("min_unit[{}]", shown(name.as_str())), problem));
        }
    }
    Ok(())
}

/// Checks a required string.
pub(super) fn text(field: &str, text: &str) -> Result<(), Error> {
    if text.is_empty() {
        return Err(Error::at(field, Problem::Empty));
    }
    length(field, text, MAX_TEXT_BYTES)
}

pub(super) fn length(field: impl std::fmt::Display, text: &str, limit: usize) -> Result<(), Error> {
    let found = text.len();
    if found > limit { Err(Error::at(field, Problem::TooLong { found, limit })) } else { Ok(()) }
}

pub(super) fn limit(field: &str, found: usize, limit: usize) -> Result<(), Error> {
    if found > limit { Err(Error::at(field, Problem::TooMany { found, limit })) } else { Ok(()) }
}
