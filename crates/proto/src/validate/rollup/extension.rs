//! The extension fields of a row: units, and the pod counts for display.

use std::sync::Arc;

use bigfleet_types::placement::{
    ConditionalOverhead, MAX_OVERHEAD_TERMS, MAX_REPLACED, MAX_UNITS, Unit, UnitDemand,
};
use bigfleet_types::{MachineId, NanoDollars, Need, Operator};

use super::{Error, MAX_REQUIREMENTS, Problem, Texts, accept_requirement, amounts, length, limit};
use crate::v1alpha1 as wire;

/// The maximum value of a pod count.
pub const MAX_PODS: i64 = 1_000_000_000;
/// The maximum length of a human-readable reason, in bytes.
pub const MAX_REASON_BYTES: usize = 4 << 10;

/// One row of a roll-up, with its extension.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    /// The fields of the public protocol.
    pub need: Arc<Need>,
    /// `None` when no extension field is set.
    pub extension: Option<Arc<Extension>>,
}

/// The fields of a row that extend the public protocol.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Extension {
    /// Set when machines are acquired for units only.
    pub demand: Option<Arc<UnitDemand>>,
    /// Pods of the row that are not bound to a node.
    pub pending_pods: u64,
    /// Of those, the pods that no machine can help.
    pub blocked_pods: u64,
    /// The reason that one of those pods is blocked.
    pub blocked_reason: String,
    /// For display: what machines for the units are for.
    pub purpose: String,
}

impl From<Arc<Need>> for Row {
    fn from(need: Arc<Need>) -> Self {
        Self { need, extension: None }
    }
}

impl Extension {
    /// Whether the row asks for a cheaper machine for pods that already run.
    #[must_use]
    pub fn is_replacement(&self) -> bool {
        self.demand.as_ref().is_some_and(|demand| demand.max_effective_cost.is_some())
    }
}

impl Row {
    /// The row's units; `None` for a plain row.
    #[must_use]
    pub fn demand(&self) -> Option<&Arc<UnitDemand>> {
        self.extension.as_ref()?.demand.as_ref()
    }

    /// See [`Extension::is_replacement`].
    #[must_use]
    pub fn is_replacement(&self) -> bool {
        self.extension.as_ref().is_some_and(|extension| extension.is_replacement())
    }

    /// The sum of two rows of one key. Rows with units cannot be added: verdicts refer to units by position.
    pub(super) fn add(&self, other: &Self) -> Result<Self, Error> {
        if self.demand().or(other.demand()).is_some() {
            let found = "the profile and group of an earlier row".to_owned();
            let expected = "allowed when either row is by_units; give the rows different groups";
            return Err(Error::at("group", Problem::OutOfRange { found, expected }));
        }
        let need = Need {
            aggregate: self.need.aggregate.add(&other.need.aggregate),
            min_unit: self.need.min_unit.max(&other.need.min_unit),
            ..Need::clone(&self.need)
        };
        let extension = match (&self.extension, &other.extension) {
            (Some(first), Some(second)) => Some(Arc::new(Extension {
                demand: None,
                pending_pods: first.pending_pods + second.pending_pods,
                blocked_pods: first.blocked_pods + second.blocked_pods,
                blocked_reason: first.blocked_reason.as_str().max(&second.blocked_reason).to_owned(),
                purpose: String::new(),
            })),
            (first, second) => first.as_ref().or(second.as_ref()).cloned(),
        };
        Ok(Self { need: Arc::new(need), extension })
    }
}

/// Checks the extension fields of a row; `None` when none is set.
pub(super) fn accept(row: &wire::CapacityNeed, texts: &mut Texts) -> Result<Option<Arc<Extension>>, Error> {
    let extension = Extension {
        demand: accept_demand(row, texts)?,
        pending_pods: pods("pending_pods", row.pending_pods, 0)?,
        blocked_pods: pods("blocked_pods", row.blocked_pods, 0)?,
        blocked_reason: length("blocked_reason", &row.blocked_reason, MAX_REASON_BYTES)
            .map(|()| row.blocked_reason.clone())?,
        purpose: length("purpose", &row.purpose, MAX_REASON_BYTES).map(|()| row.purpose.clone())?,
    };
    Ok((extension != Extension::default()).then(|| Arc::new(extension)))
}

fn accept_demand(row: &wire::CapacityNeed, texts: &mut Texts) -> Result<Option<Arc<UnitDemand>>, Error> {
    // A cost limit on a plain row would be ignored and buy machines at any price, so it implies `by_units` too.
    let by_units = row.by_units || !row.units.is_empty() || row.max_effective_cost.is_some();
    if !by_units && row.overhead.is_empty() {
        return Ok(None);
    }
    let mut demand = UnitDemand::default();
    (demand.never_preempts, demand.steered) = (row.never_preempts, row.steered);
    (demand.atomic, demand.headroom) = (row.atomic, row.headroom && row.max_effective_cost.is_some());
    demand.grows_pool = row.grows_pool && row.max_effective_cost.is_some();
    demand.overhead = amounts::demand(&row.overhead, texts).map_err(|error| error.within("overhead"))?;
    let terms = row.conditional_overhead.iter().map(|one| one.terms.len().max(1));
    limit("conditional_overhead", terms.sum(), MAX_OVERHEAD_TERMS)?;
    for (i, one) in row.conditional_overhead.iter().enumerate() {
        let at = |error: Error| error.within(format_args!("conditional_overhead[{i}]"));
        demand.conditional_overhead.push(accept_overhead(one, texts).map_err(at)?);
    }
    limit("units", row.units.len(), MAX_UNITS)?;
    for (i, unit) in row.units.iter().enumerate() {
        demand
            .units
            .push(accept_unit(unit, texts).map_err(|error| error.within(format_args!("units[{i}]")))?);
    }
    if let Some(dollars) = row.max_effective_cost {
        demand.max_effective_cost = Some(cost("max_effective_cost", dollars)?);
        limit("replaces", row.replaces.len(), MAX_REPLACED)?;
        for (id, dollars) in &row.replaces {
            let id = MachineId::parse(id).map_err(|error| Error::at("replaces", Problem::Id(error)))?;
            demand.replaces.push((id, cost("replaces", *dollars)?));
        }
        demand.replaces.sort_unstable();
    }
    Ok(by_units.then(|| Arc::new(demand)))
}

fn cost(field: &'static str, dollars: f64) -> Result<NanoDollars, Error> {
    NanoDollars::from_dollars(dollars).ok_or_else(|| {
        let expected = "a cost: it must be finite and not negative";
        Error::at(field, Problem::OutOfRange { found: dollars.to_string(), expected })
    })
}

fn accept_overhead(
    wire: &wire::ConditionalOverhead,
    texts: &mut Texts,
) -> Result<ConditionalOverhead, Error> {
    let mut overhead = ConditionalOverhead {
        resources: amounts::demand(&wire.resources, texts).map_err(|error| error.within("resources"))?,
        ..ConditionalOverhead::default()
    };
    for (i, term) in wire.terms.iter().enumerate() {
        let at = |error: Error| error.within(format_args!("terms[{i}]"));
        limit("requirements", term.requirements.len(), MAX_REQUIREMENTS).map_err(at)?;
        let requirements = term.requirements.iter().map(|one| accept_requirement(one, texts));
        let requirements: Vec<_> = requirements.collect::<Result<_, _>>().map_err(at)?;
        if requirements.iter().any(|one| one.operator == Operator::Same) {
            let (found, expected) = ("Same".to_owned(), "allowed for a DaemonSet");
            return Err(at(Error::at("operator", Problem::OutOfRange { found, expected })));
        }
        overhead.terms.push(requirements);
    }
    Ok(overhead)
}

fn accept_unit(unit: &wire::Unit, texts: &mut Texts) -> Result<Unit, Error> {
    let resources = amounts::demand(&unit.resources, texts).map_err(|error| error.within("resources"))?;
    let count = pods("count", unit.count, 1)?;
    let max_per_machine = u32::try_from(unit.max_per_machine).map_err(|_| {
        Error::at("max_per_machine", Problem::TooSmall { found: unit.max_per_machine.into(), least: 0 })
    })?;
    Ok(Unit::new(resources, count, max_per_machine))
}

fn pods(field: &str, found: i64, least: i64) -> Result<u64, Error> {
    if found < least {
        return Err(Error::at(field, Problem::TooSmall { found, least }));
    }
    if found > MAX_PODS {
        let expected = "a pod count of at most 1,000,000,000";
        return Err(Error::at(field, Problem::OutOfRange { found: found.to_string(), expected }));
    }
    Ok(found.unsigned_abs())
}
