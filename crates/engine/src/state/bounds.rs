//! What a row still lacks as it takes machine after machine, and how much else it might want and take the same ones.

use smallvec::SmallVec;

use crate::model::resource_vector::Lanes;

/// One resource of a row on its way.
#[derive(Debug, Clone, Copy, PartialEq)]
struct Lane {
    wanted: i64,
    /// What the machines so far offer, up to the one that covers the lane.
    taken: i64,
    /// The same without the last of them.
    before: i64,
}

impl Lane {
    fn room_for(&self, amount: i64) -> i64 {
        if self.taken < self.wanted && amount > 0 { (self.wanted - self.taken - 1) / amount + 1 } else { 0 }
    }
}

/// What a row lacks.
#[derive(Debug, Default)]
pub(crate) struct Gap {
    lanes: Vec<Lane>,
    /// How many are not covered.
    open: usize,
}

impl Gap {
    /// Begins anew, with nothing taken.
    pub(crate) fn reset(&mut self, wanted: &Lanes) {
        self.lanes.clear();
        self.lanes.extend(wanted.amounts().iter().map(|wanted| Lane {
            wanted: *wanted,
            taken: 0,
            before: -1,
        }));
        self.open = wanted.positive().count();
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.open == 0
    }

    /// Takes a machine of this worth, by lane, if it lessens what is missing. Says whether it does.
    pub(crate) fn take(&mut self, worth: &[i64]) -> bool {
        let mut helps = false;
        for (lane, amount) in self.lanes.iter_mut().zip(worth) {
            if lane.taken < lane.wanted && *amount > 0 {
                helps = true;
                (lane.before, lane.taken) = (lane.taken, lane.taken.saturating_add(*amount));
                self.open -= usize::from(lane.taken >= lane.wanted);
            }
        }
        helps
    }

    /// How many machines of this worth would each lessen what is missing.
    pub(crate) fn room_for(&self, worth: &[i64]) -> usize {
        let numbers = self.lanes.iter().zip(worth).map(|(lane, amount)| lane.room_for(*amount));
        usize::try_from(numbers.max().unwrap_or(0)).unwrap_or(usize::MAX)
    }

    /// [`Self::take`], so many times.
    pub(crate) fn take_many(&mut self, worth: &[i64], number: usize) {
        let Some(but_one) = number.checked_sub(1).and_then(|number| i64::try_from(number).ok()) else {
            return;
        };
        for (lane, amount) in self.lanes.iter_mut().zip(worth) {
            lane.taken += amount * (lane.room_for(*amount) - 1).clamp(0, but_one);
        }
        self.take(worth);
    }

    pub(crate) fn missing(&self) -> Lanes {
        self.lanes.iter().map(|lane| (lane.wanted - lane.taken).max(0)).collect()
    }

    /// `None`: the row is not covered.
    pub(crate) fn leeway(&self) -> Option<Leeway> {
        self.is_closed().then(|| Leeway(self.lanes.iter().map(|lane| (lane.before, lane.taken)).collect()))
    }
}

/// Bounds of what a row wants, by lane: more than the first amount, and at most the second. Along the machines that it takes,
/// each lane is covered by the same one for all amounts between them, so the walk passes and takes the same ones.
#[derive(Debug)]
pub(crate) struct Leeway(SmallVec<[(i64, i64); 4]>);

impl Leeway {
    /// Whether a row that wants so much takes the same machines.
    pub(crate) fn allows(&self, wanted: &Lanes) -> bool {
        let amounts = wanted.amounts();
        let lanes = 0..self.0.len().max(amounts.len());
        lanes.into_iter().all(|lane| {
            let (more_than, at_most) = self.0.get(lane).copied().unwrap_or((-1, 0));
            let amount = wanted.get(lane);
            more_than < amount && amount <= at_most
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lanes(amounts: &[i64]) -> Lanes {
        amounts.iter().copied().collect()
    }

    fn leeway(wanted: &[i64], machines: &[&[i64]]) -> Option<Leeway> {
        let mut gap = Gap::default();
        gap.reset(&lanes(wanted));
        assert!(machines.iter().all(|machine| gap.take(machine)));
        gap.leeway()
    }

    #[test]
    fn a_row_takes_the_same_machines_while_each_lane_ends_at_the_same_one() {
        let leeway = leeway(&[9, 17], &[&[4, 16], &[4, 16], &[8]]).expect("it is covered");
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
            assert_eq!(leeway.allows(&lanes(wanted)), allowed, "{wanted:?}");
        }
    }

    proptest::proptest! {
        #[test]
        fn machines_of_one_worth_count_as_if_each_came_alone(wanted: [u8; 3], runs: [([u8; 3], u8); 3]) {
            let (mut alone, mut together) = (Gap::default(), Gap::default());
            alone.reset(&lanes(&wanted.map(i64::from)));
            together.reset(&lanes(&wanted.map(i64::from)));
            for (worth, number) in runs {
                let (worth, number) = (worth.map(|amount| i64::from(amount % 12)), usize::from(number % 40));
                let taken = (0..number).filter(|_| alone.take(&worth)).count();
                assert_eq!(together.room_for(&worth).min(number), taken);
                together.take_many(&worth, taken);
                assert_eq!((&alone.lanes, alone.open), (&together.lanes, together.open));
            }
        }
    }

    #[test]
    fn what_is_not_covered_has_no_leeway() {
        assert!(leeway(&[9, 17], &[&[8, 32]]).is_none());
        assert!(leeway(&[1], &[]).is_none());
        let nothing = leeway(&[], &[]).expect("nothing is covered by nothing");
        assert!(nothing.allows(&lanes(&[0])) && !nothing.allows(&lanes(&[1])));
    }

    #[test]
    fn amounts_at_the_end_of_the_number_range_are_covered_in_sum() {
        let leeway = leeway(&[i64::MAX], &[&[i64::MAX - 1], &[i64::MAX]]).expect("it is covered");
        assert!(leeway.allows(&lanes(&[i64::MAX])) && !leeway.allows(&lanes(&[i64::MAX - 1])));
    }
}
