//! One row of the demand table: a Need translated to indices and resource vectors.

use std::borrow::Cow;
use std::cmp::{Ordering, Reverse};
use std::sync::Arc;

use bigfleet_types::placement::UnitDemand;
use bigfleet_types::{
    ClusterId, MachineId, NanoDollars, Need, NeedKey, PenaltyBucket, Profile, UnixNanos, is_extended,
};

use crate::base::index::{AttributionIx, ClusterIx, ProfileIx};
use crate::model::attribution::{NeedAttribution, Owner, OwnerName};
use crate::model::matching::Matching;
use crate::model::resource_vector::{DimensionSet, Dimensions, ResourceVector};
use crate::model::symbols::Symbols;

/// The order in which rows are served: replacement rows last, otherwise as [`Need::precedence`].
pub(crate) type Precedence = (bool, Reverse<i32>, Reverse<PenaltyBucket>, Reverse<PenaltyBucket>);

/// The precedence of a row.
pub(crate) fn precedence(need: &Need, units: Option<&UnitDemand>) -> Precedence {
    let (priority, interruption, reclamation) = need.precedence();
    (units.is_some_and(|units| units.max_effective_cost.is_some()), priority, interruption, reclamation)
}

/// How a row is served.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mode {
    /// By its aggregate resources.
    Plain,
    /// By units, but it currently has none.
    NoUnits,
    /// By packing its units.
    Packed,
    /// By packing its units within a cost limit.
    Replacement,
}

impl Mode {
    /// Whether the row has units to pack.
    pub(crate) fn is_packed(self) -> bool {
        matches!(self, Self::Packed | Self::Replacement)
    }
}

/// A Need in the form that the phases use.
#[derive(Debug)]
pub(crate) struct Row {
    /// Its `arrival` is always set.
    pub(crate) need: Arc<Need>,
    pub(crate) precedence: Precedence,
    /// A copy of `need.arrival`, which saves following the pointer.
    pub(crate) arrival: UnixNanos,
    pub(crate) cluster: ClusterIx,
    pub(crate) profile: ProfileIx,
    /// The attribution of machines that are bound for this Need.
    pub(crate) attribution: AttributionIx,
    /// Zero for a row that is served by units, as is `min_unit`.
    pub(crate) aggregate: ResourceVector,
    pub(crate) min_unit: ResourceVector,
    /// For a fold: its gangs, by arrival, fingerprint and group. `None` for a submitted row.
    pub(crate) gangs: Option<Arc<[Arc<Need>]>>,
    /// `None` for a row that is served by its aggregate.
    pub(crate) units: Option<Arc<UnitDemand>>,
    /// For each term of its conditional overhead: the row's machines that meet it, and the index of the overhead.
    pub(crate) overhead_terms: Box<[(ProfileIx, usize)]>,
}

/// Whether a row with these units can be updated to the others without being compiled again.
pub(super) fn is_compatible(one: Option<&UnitDemand>, other: Option<&UnitDemand>) -> bool {
    one.map(|one| &one.conditional_overhead) == other.map(|other| &other.conditional_overhead)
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

    /// Its profile, and the narrower ones that tell machines with different overhead apart.
    pub(crate) fn profiles(&self) -> impl Iterator<Item = ProfileIx> {
        std::iter::once(self.profile).chain(self.overhead_terms.iter().map(|(profile, _)| *profile))
    }

    pub(crate) fn is_headroom(&self) -> bool {
        self.units.as_ref().is_some_and(|demand| demand.headroom)
    }

    /// See [`UnitDemand::replaces`].
    pub(crate) fn replaces(&self) -> &[(MachineId, NanoDollars)] {
        self.units.as_ref().map_or(&[], |demand| &demand.replaces)
    }

    pub(crate) fn grows_pool(&self) -> bool {
        self.units.as_ref().is_some_and(|demand| demand.grows_pool)
    }

    /// The dimensions of the extended resources that the row requests.
    pub(crate) fn requested(&self, dimensions: &Dimensions) -> DimensionSet {
        let Some(demand) = &self.units else {
            return dimensions.extended_in(&self.aggregate, &self.min_unit);
        };
        let names = demand.units.iter().flat_map(|unit| unit.resources.iter());
        let devices = names.filter(|(name, _)| is_extended(name.as_str()));
        let mut found: DimensionSet = devices.filter_map(|(name, _)| dimensions.find(name)).collect();
        found.sort_unstable();
        found.dedup();
        found
    }

    /// Updates the amounts and units. The key, and therefore the profile, stays the same.
    pub(super) fn set(&mut self, need: Arc<Need>, units: Option<Arc<UnitDemand>>, symbols: &mut Symbols) {
        if units.is_none() {
            self.aggregate = symbols.dimensions.vector(&need.aggregate);
            self.min_unit = symbols.dimensions.vector(&need.min_unit);
        }
        self.precedence = precedence(&need, units.as_deref());
        self.arrival = need.arrival.unwrap_or_default();
        (self.need, self.units) = (need, units);
    }

    /// The owner of machines that are bound, created or drained for this row.
    pub(crate) fn owner(&self) -> Owner {
        Owner { cluster: self.cluster, attribution: self.attribution }
    }

    pub(crate) fn key(&self, symbols: &Symbols) -> NeedKey {
        self.need.key(symbols.name(self.cluster))
    }

    /// The part of a machine's capacity that the row can use: all of it, or only whole gangs for a fold.
    pub(crate) fn usable_capacity<'c>(&self, capacity: &'c ResourceVector) -> Cow<'c, ResourceVector> {
        if self.gangs.is_none() {
            Cow::Borrowed(capacity)
        } else {
            Cow::Owned(self.min_unit.times(capacity.whole_units(&self.min_unit)))
        }
    }
}

/// Translates a Need into a row.
pub(super) fn compile(
    need: Arc<Need>,
    units: Option<Arc<UnitDemand>>,
    cluster: &ClusterId,
    symbols: &mut Symbols,
    matching: &mut Matching,
) -> Row {
    let name =
        OwnerName { cluster, attribution: NeedAttribution::of(need.profile.fingerprint(), &need.group) };
    let scope = symbols.scope(cluster);
    let Owner { cluster, attribution } = symbols.owner(&name);
    if need.profile.same().is_some() && units.is_none() {
        symbols.mention_gang(attribution);
    }
    let profile = matching.retain(&need.profile, scope, symbols);
    let [aggregate, min_unit] = match units {
        None => [&need.aggregate, &need.min_unit].map(|amounts| symbols.dimensions.vector(amounts)),
        Some(_) => Default::default(),
    };
    let mut overhead_terms = Vec::new();
    for (at, overhead) in units.iter().flat_map(|units| &units.conditional_overhead).enumerate() {
        for term in &overhead.terms {
            let (both, zero) = ([need.profile.requirements(), term].concat(), PenaltyBucket::ZERO);
            let narrower = Arc::new(Profile::new(both, Vec::new(), 0, zero, zero));
            overhead_terms.push((matching.retain(&narrower, scope, symbols), at));
        }
    }
    Row {
        overhead_terms: overhead_terms.into(),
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

/// The order of the rows within one cluster. A fold sorts after a row with the same key.
pub(crate) fn compare_neighbours(a: &Row, b: &Row) -> Ordering {
    let first = |row: &Row| (row.precedence, row.arrival);
    let key = |row: &Row| row.need.profile.fingerprint();
    first(a)
        .cmp(&first(b))
        .then_with(|| key(a).cmp(&key(b)))
        .then_with(|| a.need.group.cmp(&b.need.group))
        .then_with(|| a.gangs.is_some().cmp(&b.gangs.is_some()))
}
