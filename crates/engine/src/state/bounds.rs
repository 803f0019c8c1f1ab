//! Tracks a row's deficit while it takes machines, and derives the range of demand that would take the same
//! machines.

use smallvec::SmallVec;

use crate::model::resource_vector::ResourceVector;

/// The progress in one dimension.
#[derive(Debug, Clone, Copy)]
struct Progress {
    wanted: i64,
    /// The sum of the machines taken, up to the one that covers this dimension.
    taken: i64,
    /// The same sum without the last of these machines.
    before: i64,
}

/// The uncovered part of a row's aggregate.
#[derive(Debug, Default)]
pub(crate) struct Deficit {
    dimensions: Vec<Progress>,
    /// The number of dimensions that are not covered.
    open: usize,
}

impl Deficit {
    /// Starts over with no machine taken.
    pub(crate) fn reset(&mut self, wanted: &ResourceVector) {
        self.dimensions.clear();
        self.dimensions.extend(wanted.amounts().iter().map(|wanted| Progress {
            wanted: *wanted,
            taken: 0,
            before: -1,
        }));
        self.open = wanted.positive().count();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.open == 0
    }

    /// Takes a machine with this usable capacity if it reduces the deficit, and returns whether it did.
    pub(crate) fn take(&mut self, usable: &[i64]) -> bool {
        let mut helps = false;
        for (progress, amount) in self.dimensions.iter_mut().zip(usable) {
            if progress.taken < progress.wanted && *amount > 0 {
                helps = true;
                (progress.before, progress.taken) = (progress.taken, progress.taken.saturating_add(*amount));
                self.open -= usize::from(progress.taken >= progress.wanted);
            }
        }
        helps
    }

    pub(crate) fn missing(&self) -> ResourceVector {
        self.dimensions.iter().map(|progress| (progress.wanted - progress.taken).max(0)).collect()
    }

    /// The bounds of the machines taken; `None` if the row is not covered.
    pub(crate) fn bounds(&self) -> Option<DemandBounds> {
        self.is_closed().then(|| {
            DemandBounds(self.dimensions.iter().map(|progress| (progress.before, progress.taken)).collect())
        })
    }
}

/// The range of aggregates for which a row takes the same machines: in each dimension, above the first amount
/// and at most the second.
///
/// Within it, each dimension is completed by the same machine, so the cached result of the row's steps stays
/// valid.
#[derive(Debug)]
pub(crate) struct DemandBounds(SmallVec<(i64, i64), 4>);

impl DemandBounds {
    /// Whether an aggregate is within the bounds.
    pub(crate) fn allows(&self, wanted: &ResourceVector) -> bool {
        let amounts = wanted.amounts();
        let dimensions = 0..self.0.len().max(amounts.len());
        dimensions.into_iter().all(|progress| {
            let (more_than, at_most) = self.0.get(progress).copied().unwrap_or((-1, 0));
            let amount = wanted.get(progress);
            more_than < amount && amount <= at_most
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn vector(amounts: &[i64]) -> ResourceVector {
        amounts.iter().copied().collect()
    }

    fn bounds(wanted: &[i64], machines: &[&[i64]]) -> Option<DemandBounds> {
        let mut deficit = Deficit::default();
        deficit.reset(&vector(wanted));
        assert!(machines.iter().all(|machine| deficit.take(machine)));
        deficit.bounds()
    }

    #[test]
    fn a_row_takes_the_same_machines_within_its_bounds() {
        let bounds = bounds(&[9, 17], &[&[4, 16], &[4, 16], &[8]]).expect("it is covered");
        for (wanted, allowed) in [
            (&[9, 17][..], true),
            (&[16, 32], true),
            (&[17, 32], false),
            (&[8, 32], false),
            (&[16, 33], false),
            (&[16, 16], false),
            (&[16], false),
            (&[16, 32, 1], false),
            (&[16, 32, 0], true),
        ] {
            assert_eq!(bounds.allows(&vector(wanted)), allowed, "{wanted:?}");
        }
    }

    #[test]
    fn an_uncovered_row_has_no_bounds() {
        assert!(bounds(&[9, 17], &[&[8, 32]]).is_none());
        assert!(bounds(&[1], &[]).is_none());
        let nothing = bounds(&[], &[]).expect("nothing is covered by nothing");
        assert!(nothing.allows(&vector(&[0])) && !nothing.allows(&vector(&[1])));
    }

    #[test]
    fn amounts_at_the_end_of_the_number_range_are_covered_in_sum() {
        let bounds = bounds(&[i64::MAX], &[&[i64::MAX - 1], &[i64::MAX]]).expect("it is covered");
        assert!(bounds.allows(&vector(&[i64::MAX])) && !bounds.allows(&vector(&[i64::MAX - 1])));
    }
}
