//! Resource vectors: one `i64` per resource name that the engine has seen.

use bigfleet_types::{ResourceName, Resources, is_extended};
use smallvec::SmallVec;

use crate::base::hash::KeyedMap;

/// Maps the resource names seen so far to dimensions, and records which are extended resources.
#[derive(Debug, Default)]
pub(crate) struct Dimensions {
    numbers: KeyedMap<ResourceName, usize>,
    names: Vec<(ResourceName, bool)>,
}

impl Dimensions {
    /// Converts resources to a vector. New names get new dimensions.
    pub(crate) fn vector(&mut self, resources: &Resources) -> ResourceVector {
        let mut vector = SmallVec::new();
        for (name, amount) in resources.iter() {
            let dimension = self.dimension(name);
            if dimension >= vector.len() {
                vector.resize(dimension + 1, 0);
            }
            vector[dimension] = amount;
        }
        ResourceVector(vector)
    }

    fn dimension(&mut self, name: &ResourceName) -> usize {
        if let Some(dimension) = self.numbers.get(name) {
            return *dimension;
        }
        let dimension = self.names.len();
        self.numbers.insert(name.clone(), dimension);
        self.names.push((name.clone(), is_extended(name.as_str())));
        dimension
    }

    /// The dimension of a known name.
    pub(crate) fn find(&self, name: &ResourceName) -> Option<usize> {
        self.numbers.get(name).copied()
    }

    pub(crate) fn name(&self, dimension: usize) -> &ResourceName {
        &self.names[dimension].0
    }

    /// Converts a vector back to named resources.
    pub(crate) fn resources(&self, vector: &ResourceVector) -> Resources {
        Resources::from_amounts(
            vector.positive().map(|dimension| (self.names[dimension].0.clone(), vector.get(dimension))),
        )
    }

    /// The dimensions of extended resources that are positive in either vector, in ascending order.
    pub(crate) fn extended_in(&self, a: &ResourceVector, b: &ResourceVector) -> DimensionSet {
        let width = a.0.len().max(b.0.len());
        (0..width)
            .filter(|dimension| self.names[*dimension].1 && (a.get(*dimension) > 0 || b.get(*dimension) > 0))
            .collect()
    }

    /// The number of extended resources that a capacity has and that are not `requested`.
    pub(crate) fn unrequested(&self, capacity: &ResourceVector, requested: &[usize]) -> usize {
        capacity
            .positive()
            .filter(|dimension| self.names[*dimension].1 && !requested.contains(dimension))
            .count()
    }

    pub(crate) fn len(&self) -> usize {
        self.names.len()
    }
}

/// The fixed-point value of 1 in [`ResourceVector::coverage`].
const WHOLE: i64 = 1_000_000_000;

/// A small set of dimensions, in ascending order.
pub(crate) type DimensionSet = SmallVec<usize, 2>;

/// Amounts in internal units; dimensions beyond the end are zero. A vector from [`Dimensions::vector`] has no
/// trailing zero, so equal resources give equal values.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub(crate) struct ResourceVector(SmallVec<i64, 4>);

impl Clone for ResourceVector {
    /// One `memcpy`; the derived implementation would copy element by element.
    fn clone(&self) -> Self {
        Self(SmallVec::from(self.0.as_slice()))
    }
}

impl FromIterator<i64> for ResourceVector {
    fn from_iter<I: IntoIterator<Item = i64>>(amounts: I) -> Self {
        Self(amounts.into_iter().collect())
    }
}

impl ResourceVector {
    /// All amounts, by dimension.
    pub(crate) fn amounts(&self) -> &[i64] {
        &self.0
    }

    pub(crate) fn get(&self, dimension: usize) -> i64 {
        self.0.get(dimension).copied().unwrap_or(0)
    }

    /// The dimensions with a positive amount.
    pub(crate) fn positive(&self) -> impl Iterator<Item = usize> {
        self.0.iter().enumerate().filter(|(_, amount)| **amount > 0).map(|(dimension, _)| dimension)
    }

    /// Whether no amount is positive.
    pub(crate) fn is_zero(&self) -> bool {
        self.0.iter().all(|amount| *amount <= 0)
    }

    /// Whether every positive amount of `want` is met.
    pub(crate) fn covers(&self, want: &Self) -> bool {
        want.0.iter().enumerate().all(|(dimension, amount)| *amount <= 0 || self.get(dimension) >= *amount)
    }

    /// Whether this capacity would reduce `missing` in at least one dimension.
    pub(crate) fn reduces(&self, missing: &Self) -> bool {
        self.0.iter().zip(&missing.0).any(|(offer, want)| *offer > 0 && *want > 0)
    }

    /// Subtracts a capacity, saturating at zero.
    pub(crate) fn subtract(&mut self, capacity: &Self) {
        for (missing, offer) in self.0.iter_mut().zip(&capacity.0) {
            *missing = missing.saturating_sub(*offer).max(0);
        }
    }

    /// Saturating addition.
    pub(crate) fn add(&mut self, other: &Self) {
        if self.0.len() < other.0.len() {
            self.0.resize(other.0.len(), 0);
        }
        for (sum, amount) in self.0.iter_mut().zip(&other.0) {
            *sum = sum.saturating_add(*amount);
        }
    }

    /// Saturating multiplication.
    pub(crate) fn times(&self, number: i64) -> Self {
        Self(self.0.iter().map(|amount| amount.saturating_mul(number.max(0))).collect())
    }

    /// The number of whole units that fit; `i64::MAX` for an empty unit.
    pub(crate) fn whole_units(&self, unit: &Self) -> i64 {
        unit.positive().map(|dimension| self.get(dimension) / unit.get(dimension)).min().unwrap_or(i64::MAX)
    }

    /// The covered share of each dimension of `deficit`, summed, in units of 10^-9. With `capped`, no share
    /// exceeds 1.
    pub(crate) fn coverage(&self, deficit: &Self, capped: bool) -> i128 {
        let shares = deficit.positive().map(|dimension| {
            let (have, want) = (self.get(dimension), deficit.get(dimension));
            match have.checked_mul(WHOLE) {
                _ if capped && have >= want => i128::from(WHOLE),
                Some(have) => i128::from(have / want),
                None => i128::from(have) * i128::from(WHOLE) / i128::from(want),
            }
        });
        shares.sum()
    }

    /// The smallest covered share of any dimension of `deficit`, in thousandths, at most 1000.
    pub(crate) fn per_mille(&self, deficit: &Self) -> u16 {
        let share = |dimension| {
            let (have, want) = (self.get(dimension), deficit.get(dimension));
            match have.checked_mul(1000) {
                _ if have >= want => 1000,
                Some(have) => have / want,
                None => i64::try_from(i128::from(have) * 1000 / i128::from(want)).unwrap_or(1000),
            }
        };
        deficit.positive().map(share).min().and_then(|worst| u16::try_from(worst).ok()).unwrap_or(1000)
    }

    /// Raises each amount to at least that of `floor`.
    pub(crate) fn raise(&mut self, floor: &Self) {
        if self.0.len() < floor.0.len() {
            self.0.resize(floor.0.len(), 0);
        }
        for (amount, least) in self.0.iter_mut().zip(&floor.0) {
            *amount = (*amount).max(*least);
        }
    }
}

/// A sum of capacities that cannot overflow.
#[derive(Debug, Default)]
pub(crate) struct Sum(SmallVec<i128, 4>);

impl Sum {
    pub(crate) fn add(&mut self, capacity: &ResourceVector) {
        if self.0.len() < capacity.0.len() {
            self.0.resize(capacity.0.len(), 0);
        }
        for (sum, amount) in self.0.iter_mut().zip(&capacity.0) {
            *sum += i128::from(*amount);
        }
    }

    /// Subtracts `part` if the rest still covers `want`, and returns whether it did.
    pub(crate) fn spare(&mut self, part: &ResourceVector, want: &ResourceVector) -> bool {
        let rest =
            |dimension: usize| self.0.get(dimension).copied().unwrap_or(0) - i128::from(part.get(dimension));
        if !want.positive().all(|dimension| rest(dimension) >= i128::from(want.get(dimension))) {
            return false;
        }
        for (sum, amount) in self.0.iter_mut().zip(&part.0) {
            *sum -= i128::from(*amount);
        }
        true
    }
}
