//! The node report that a roll-up may carry.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_types::MachineId;
use bigfleet_types::placement::{NodeReport, NodeUsage, NodeUse, TypeAllocatable};

use super::{Error, MAX_REASON_BYTES, Problem, Texts, amounts, bucket, length, limit, shown, text};
use crate::v1alpha1::{self as wire, node_usage::Use};

/// The maximum number of nodes in one report.
pub const MAX_NODES: usize = 250_000;
/// The maximum number of instance types in one report.
pub const MAX_TYPES: usize = 10_000;
/// The maximum number of label keys that one report may ask about.
pub const MAX_LABEL_KEYS: usize = 64;

/// A validated node report.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct Report {
    /// The part that decisions depend on.
    pub usage: Arc<NodeReport>,
    /// The operator's reasons that nodes are kept or have failed, where it gives one.
    pub reasons: BTreeMap<MachineId, Arc<str>>,
    /// The label keys whose values the operator asks for, sorted and without duplicates.
    pub label_keys: Vec<Arc<str>>,
    /// The machines whose hosts should be deleted as soon as they are drained.
    pub retiring: BTreeSet<MachineId>,
    /// Whether the operator asks for a price list.
    pub wants_prices: bool,
}

/// Checks a report. Field paths begin with `node_report`.
pub(super) fn accept(report: &wire::NodeReport, texts: &mut Texts) -> Result<Report, Error> {
    accept_fields(report, texts).map_err(|error| error.within("node_report"))
}

fn accept_fields(report: &wire::NodeReport, texts: &mut Texts) -> Result<Report, Error> {
    limit("nodes", report.nodes.len(), MAX_NODES)?;
    limit("types", report.types.len(), MAX_TYPES)?;
    limit("label_keys", report.label_keys.len(), MAX_LABEL_KEYS)?;
    let (mut usage, mut reasons, mut retiring) = (NodeReport::default(), BTreeMap::new(), BTreeSet::new());
    for (i, node) in report.nodes.iter().enumerate() {
        let at = |error: Error| error.within(format_args!("nodes[{i}]"));
        let (id, accepted) = accept_node(node).map_err(at)?;
        if !node.reason.is_empty() {
            reasons.insert(id.clone(), texts.text(&node.reason));
        }
        retiring.extend(node.retire.then(|| id.clone()));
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
    let mut label_keys = Vec::with_capacity(report.label_keys.len());
    for (i, key) in report.label_keys.iter().enumerate() {
        text(&format!("label_keys[{i}]"), key)?;
        label_keys.push(texts.text(key));
    }
    label_keys.sort_unstable();
    label_keys.dedup();
    Ok(Report { usage: Arc::new(usage), reasons, label_keys, retiring, wants_prices: report.want_prices })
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
    usage.priority = node.priority;
    usage.interruption = bucket("interruption_penalty_bucket", node.interruption_penalty_bucket)?;
    usage.reclamation = bucket("reclamation_penalty_bucket", node.reclamation_penalty_bucket)?;
    Ok((id, usage))
}

fn accept_type(offer: &wire::TypeAllocatable, texts: &mut Texts) -> Result<TypeAllocatable, Error> {
    text("instance_type", &offer.instance_type)?;
    let mut accepted = TypeAllocatable::default();
    accepted.allocatable =
        amounts::node(&offer.allocatable, texts).map_err(|error| error.within("allocatable"))?;
    accepted.overhead = amounts::demand(&offer.overhead, texts).map_err(|error| error.within("overhead"))?;
    accepted.reserved = amounts::demand(&offer.reserved, texts).map_err(|error| error.within("reserved"))?;
    Ok(accepted)
}

fn repeated(field: &str, value: &str) -> Error {
    Error::at(field, Problem::OutOfRange { found: shown(value), expected: "unique within the report" })
}
