//! The node report that a roll-up may carry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_types::placement::{NodeReport, NodeUsage, NodeUse, TypeAllocatable};
use bigfleet_types::{MachineId, pool};

use super::{Error, MAX_REASON_BYTES, Problem, Texts, amounts, bucket, length, limit, shown, text};
use crate::v1alpha1 as wire;
use crate::v1alpha1::node_usage::{KeptFor, Use};

/// The maximum number of nodes in one report.
pub const MAX_NODES: usize = 250_000;
/// The maximum number of instance types in one report.
pub const MAX_TYPES: usize = 10_000;
/// The maximum number of label keys that one report may ask about.
pub const MAX_LABEL_KEYS: usize = 64;
/// The maximum number of label keys in a catalogue.
pub const MAX_CATALOGUE_KEYS: usize = 256;
const MAX_KNOWN_TAINTS: usize = 4096;
/// The maximum number of pools in one report.
pub const MAX_POOLS: usize = 1024;
/// The maximum number of limits of one pool.
pub const MAX_POOL_LIMITS: usize = 32;
/// The maximum size of a pool's spec, in bytes.
pub const MAX_POOL_SPEC_BYTES: usize = 65_536;

/// A validated node report.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Report {
    /// The part that decisions depend on.
    pub usage: Arc<NodeReport>,
    /// The operator's reasons that nodes are kept or have failed, where it gives one.
    pub reasons: BTreeMap<MachineId, Arc<str>>,
    /// The machines that stay until someone acts.
    pub kept_for: BTreeMap<MachineId, KeptFor>,
    /// The label keys whose values the operator asks for, sorted and without duplicates.
    pub label_keys: Vec<Arc<str>>,
    /// The machines whose hosts should be deleted as soon as they are drained.
    pub retiring: BTreeSet<MachineId>,
    /// Whether the operator asks for a price list.
    pub wants_prices: bool,
    /// Whether it understands changes to such a list.
    pub accepts_price_changes: bool,
    /// The labels of the catalogue that it asks for instead, sorted and without duplicates.
    pub catalogue_keys: Vec<Arc<str>>,
    /// The pool of each machine that has one.
    pub pool_of: BTreeMap<MachineId, Arc<str>>,
    /// Whether BigFleet's own pods have no node to run on once Karpenter's are gone.
    pub needs_system_node: bool,
    /// The hash of each value of the machines' taints label that the rows take into account.
    pub known_taints: BTreeSet<u32>,
    /// Why pools are not Ready, by name.
    pub pool_problems: BTreeMap<Arc<str>, Arc<str>>,
    /// The nodes that no longer match their pool's template, for each pool that has some.
    pub drifted_nodes: BTreeMap<Arc<str>, u32>,
    /// Whether the operator runs without its stored state, which it cannot read.
    pub state_unread: bool,
    /// Whether pools limit all that the cluster's pods can get.
    pub pools_are_limited: bool,
}

/// Checks a report. Field paths begin with `node_report`.
pub(super) fn accept(report: &wire::NodeReport, texts: &mut Texts) -> Result<Report, Error> {
    accept_fields(report, texts).map_err(|error| error.within("node_report"))
}

fn accept_fields(report: &wire::NodeReport, texts: &mut Texts) -> Result<Report, Error> {
    limit("nodes", report.nodes.len(), MAX_NODES)?;
    limit("types", report.types.len(), MAX_TYPES)?;
    limit("label_keys", report.label_keys.len(), MAX_LABEL_KEYS)?;
    limit("catalogue_keys", report.catalogue_keys.len(), MAX_CATALOGUE_KEYS)?;
    limit("pools", report.pools.len(), MAX_POOLS)?;
    limit("known_taints", report.known_taints.len(), MAX_KNOWN_TAINTS)?;
    let (mut usage, mut checked) = (NodeReport::default(), Report::default());
    for (i, node) in report.nodes.iter().enumerate() {
        let at = |error: Error| error.within(format_args!("nodes[{i}]"));
        let (id, accepted) = accept_node(node).map_err(at)?;
        if !node.reason.is_empty() {
            checked.reasons.insert(id.clone(), texts.text(&node.reason));
        }
        if !node.pool.is_empty() {
            text("pool", &node.pool).map_err(at)?;
            checked.pool_of.insert(id.clone(), texts.text(&node.pool));
        }
        if node.kept_for() != KeptFor::Unspecified {
            checked.kept_for.insert(id.clone(), node.kept_for());
        }
        checked.retiring.extend(node.retire.then(|| id.clone()));
        if usage.nodes.insert(id, accepted).is_some() {
            return Err(at(repeated("machine_id", &node.machine_id)));
        }
    }
    for (i, offer) in report.types.iter().enumerate() {
        let at = |error: Error| error.within(format_args!("types[{i}]"));
        let accepted = accept_type(offer, texts).map_err(at)?;
        if usage.types.insert(texts.text(&offer.instance_type), accepted).is_some() {
            return Err(at(repeated("instance_type", &offer.instance_type)));
        }
    }
    for (i, pool) in report.pools.iter().enumerate() {
        let at = |error: Error| error.within(format_args!("pools[{i}]"));
        if usage.pools.insert(texts.text(&pool.name), accept_pool(pool).map_err(at)?).is_some() {
            return Err(at(repeated("name", &pool.name)));
        }
        if !pool.spec.is_empty() {
            usage.pool_specs.insert(texts.text(&pool.name), pool.spec.as_str().into());
        }
        if pool.drifted_nodes > 0 {
            checked.drifted_nodes.insert(texts.text(&pool.name), pool.drifted_nodes);
        }
        if !pool.problem.is_empty() {
            checked.pool_problems.insert(texts.text(&pool.name), texts.text(&pool.problem));
        }
    }
    let has_limits = || !report.pools.is_empty() && report.pools.iter().all(|pool| !pool.limits.is_empty());
    Ok(Report {
        state_unread: report.state_unread,
        pools_are_limited: report.pools_are_limited.unwrap_or_else(has_limits),
        usage: Arc::new(usage),
        label_keys: accept_keys("label_keys", &report.label_keys, texts)?,
        catalogue_keys: accept_keys("catalogue_keys", &report.catalogue_keys, texts)?,
        wants_prices: report.want_prices,
        accepts_price_changes: report.accepts_price_changes,
        needs_system_node: report.needs_system_node,
        known_taints: report.known_taints.iter().copied().collect(),
        ..checked
    })
}

fn accept_keys(field: &str, keys: &[String], texts: &mut Texts) -> Result<Vec<Arc<str>>, Error> {
    let mut accepted = BTreeSet::new();
    for (i, key) in keys.iter().enumerate() {
        text(&format!("{field}[{i}]"), key)?;
        accepted.insert(texts.text(key));
    }
    Ok(Vec::from_iter(accepted))
}

fn accept_pool(pool: &wire::PoolUsage) -> Result<Vec<pool::Limit>, Error> {
    text("name", &pool.name)?;
    length("problem", &pool.problem, MAX_REASON_BYTES)?;
    length("spec", &pool.spec, MAX_POOL_SPEC_BYTES)?;
    limit("limits", pool.limits.len(), MAX_POOL_LIMITS)?;
    let accept = |(i, one): (usize, &wire::pool_usage::Limit)| {
        text(&format!("limits[{i}].name"), &one.name)?;
        match one.limit.min(one.used) {
            found @ ..0 => Err(Error::at(format!("limits[{i}]"), Problem::TooSmall { found, least: 0 })),
            _ => Ok(pool::Limit::new(&one.name, one.limit, one.used)),
        }
    };
    pool.limits.iter().enumerate().map(accept).collect()
}

fn accept_node(node: &wire::NodeUsage) -> Result<(MachineId, NodeUsage), Error> {
    let id =
        MachineId::parse(&node.machine_id).map_err(|error| Error::at("machine_id", Problem::Id(error)))?;
    let mut usage = NodeUsage::new(match Use::try_from(node.r#use) {
        Ok(Use::Empty) => NodeUse::Empty,
        Ok(Use::Movable) => NodeUse::Movable,
        Ok(Use::Drained) => NodeUse::Drained,
        Ok(Use::Failed) => NodeUse::Failed,
        Ok(Use::Busy) => NodeUse::Busy,
        Ok(Use::Unspecified) => return Err(Error::at("use", Problem::Unspecified)),
        Err(_) => return Err(Error::at("use", Problem::UnknownNumber(node.r#use))),
    });
    length("reason", &node.reason, MAX_REASON_BYTES)?;
    (usage.priority, usage.has_waited) = (node.priority, node.has_waited);
    usage.protections = crate::protection::of_node(&node.protections);
    usage.interruption = bucket("interruption_penalty_bucket", node.interruption_penalty_bucket)?;
    usage.reclamation = bucket("reclamation_penalty_bucket", node.reclamation_penalty_bucket)?;
    Ok((id, usage))
}

fn accept_type(offer: &wire::TypeAllocatable, texts: &mut Texts) -> Result<TypeAllocatable, Error> {
    text("instance_type", &offer.instance_type)?;
    let accepted = TypeAllocatable {
        allocatable: amounts::node(&offer.allocatable, texts).map_err(|error| error.within("allocatable"))?,
        overhead: amounts::demand(&offer.overhead, texts).map_err(|error| error.within("overhead"))?,
        reserved: amounts::demand(&offer.reserved, texts).map_err(|error| error.within("reserved"))?,
    };
    Ok(accepted)
}

fn repeated(field: &str, value: &str) -> Error {
    Error::at(field, Problem::OutOfRange { found: shown(value), expected: "unique within the report" })
}
