//! One row of demand.

use std::borrow::Cow;
use std::cmp::{Ordering, Reverse};
use std::sync::Arc;

use bigfleet_types::placement::UnitDemand;
use bigfleet_types::{ClusterId, Need, NeedKey, PenaltyBucket, UnixNanos};

use crate::base::index::{AttributionIx, ClusterIx, ProfileIx};
use crate::model::attribution::{NeedAttribution, Owner, OwnerName};
use crate::model::matching::Matching;
use crate::model::resource_vector::{DimensionSet, Dimensions, ResourceVector};
use crate::model::symbols::Symbols;

/// The order in which rows are served: replacement rows last, otherwise as [`Need::precedence`].
pub(crate) type Precedence = (bool, Reverse<i32>, Reverse<PenaltyBucket>, Reverse<PenaltyBucket>);

/// That of a row.
pub(crate) fn precedence(need: &Need, units: Option<&UnitDemand>) -> Precedence {
    let (priority, interruption, reclamation) = need.precedence();
    (units.is_some_and(|units| units.max_effective_cost.is_some()), priority, interruption, reclamation)
}

/// How a row is served.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// By its aggregate.
    Plain,
    /// By units, of which it has none.
    NoUnits,
    /// By packing its units.
    Packed,
    /// The same within a cost limit.
    Replacement,
}

impl Mode {
    /// Whether the row has units to pack.
    pub(crate) fn is_packed(self) -> bool {
        matches!(self, Self::Packed | Self::Replacement)
    }
}

/// One Need with everything that the phases ask of it, in numbers.
#[derive(Debug)]
pub(crate) struct Row {
    /// With its arrival.
    pub(crate) need: Arc<Need>,
    pub(crate) precedence: Precedence,
    /// That of the Need, which is seldom at hand.
    pub(crate) arrival: UnixNanos,
    pub(crate) cluster: ClusterIx,
    pub(crate) profile: ProfileIx,
    /// What machines bound for this Need are stamped with.
    pub(crate) attribution: AttributionIx,
    /// Zero for a row that is served by units, as is `min_unit`.
    pub(crate) aggregate: ResourceVector,
    pub(crate) min_unit: ResourceVector,
    /// The gangs that were folded into this row, by arrival, fingerprint and group; none for a row that is as it came.
    pub(crate) gangs: Option<Arc<[Arc<Need>]>>,
    /// `None` for a plain row.
    pub(crate) units: Option<Arc<UnitDemand>>,
}

impl Row {
    pub(crate) fn mode(&self) -> Mode {
        match &self.units {
            None => Mode::Plain,
            Some(demand) if demand.units.is_empty() => Mode::NoUnits,
            Some(demand) if demand.max_effective_cost.is_some() => Mode::Replacement,
            Some(_) => Mode::Packed,
        }
    }

    /// The lanes of the extended resources that it requests, and perhaps of others.
    pub(crate) fn requested(&self, dimensions: &Dimensions) -> DimensionSet {
        let Some(demand) = &self.units else {
            return dimensions.extended_in(&self.aggregate, &self.min_unit);
        };
        let names = demand.units.iter().flat_map(|unit| unit.resources.iter());
        names.filter_map(|(name, _)| dimensions.find(name)).collect()
    }

    /// Takes in what the row wants now. Its key stays, and with it the profile.
    pub(super) fn set(&mut self, need: Arc<Need>, units: Option<Arc<UnitDemand>>, symbols: &mut Symbols) {
        if units.is_none() {
            self.aggregate = symbols.dimensions.vector(&need.aggregate);
            self.min_unit = symbols.dimensions.vector(&need.min_unit);
        }
        self.precedence = precedence(&need, units.as_deref());
        self.arrival = need.arrival.unwrap_or_default();
        (self.need, self.units) = (need, units);
    }

    /// That of the machines that are there for it.
    pub(crate) fn owner(&self) -> Owner {
        Owner { cluster: self.cluster, attribution: self.attribution }
    }

    pub(crate) fn key(&self, symbols: &Symbols) -> NeedKey {
        self.need.key(symbols.name(self.cluster))
    }

    /// What a machine of this capacity is worth to the Need: all that it has, or whole gangs if it serves a fold.
    pub(crate) fn usable_capacity<'c>(&self, capacity: &'c ResourceVector) -> Cow<'c, ResourceVector> {
        if self.gangs.is_none() {
            Cow::Borrowed(capacity)
        } else {
            Cow::Owned(self.min_unit.times(capacity.whole_units(&self.min_unit)))
        }
    }
}

/// Translates a row into the engine's numbers.
pub(super) fn compile(
    need: Arc<Need>,
    units: Option<Arc<UnitDemand>>,
    cluster: &ClusterId,
    symbols: &mut Symbols,
    matching: &mut Matching,
) -> Row {
    let name =
        OwnerName { cluster, attribution: NeedAttribution::of(need.profile.fingerprint(), &need.group) };
    let Owner { cluster, attribution } = symbols.owner(&name);
    if need.profile.same().is_some() && units.is_none() {
        symbols.mention_gang(attribution);
    }
    let profile = matching.retain(&need.profile, symbols);
    let [aggregate, min_unit] = match units {
        None => [&need.aggregate, &need.min_unit].map(|amounts| symbols.dimensions.vector(amounts)),
        Some(_) => Default::default(),
    };
    Row {
        precedence: precedence(&need, units.as_deref()),
        arrival: need.arrival.unwrap_or_default(),
        cluster,
        profile,
        attribution,
        aggregate,
        min_unit,
        gangs: None,
        units,
        need,
    }
}

/// The order in which the rows of one cluster have their turns. A fold comes after a row that has its key.
pub(crate) fn compare_neighbours(a: &Row, b: &Row) -> Ordering {
    let first = |row: &Row| (row.precedence, row.arrival);
    let key = |row: &Row| row.need.profile.fingerprint();
    first(a)
        .cmp(&first(b))
        .then_with(|| key(a).cmp(&key(b)))
        .then_with(|| a.need.group.cmp(&b.need.group))
        .then_with(|| a.gangs.is_some().cmp(&b.gangs.is_some()))
}
