//! The cost of a set of machines to a row.

use std::iter::Sum;
use std::ops::{Add, Mul};

use crate::model::cost::AcquireKey;

/// Ordered like acquisition keys; fewer machines break ties. Sums saturate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub(super) struct Cost {
    /// The cost of the machines to avoid, multiplied by 256 for each level of avoidance.
    avoided: u128,
    /// The cost of interruptible machines to a pinned row, in half nano-dollars per hour, plus one per
    /// machine.
    infinite: u128,
    /// The cost of all other machines, in half nano-dollars per hour.
    finite: u128,
    /// Kinds of extended resources that the row does not request.
    unrequested: u64,
    machines: u64,
}

impl Cost {
    /// The cost of one machine.
    pub(super) fn of((level, cost, unrequested): AcquireKey) -> Self {
        let avoided = (cost.half_nano + 1).saturating_mul(256_u128.saturating_pow(level.into()));
        let avoided = if level == 0 { 0 } else { avoided };
        let (infinite, finite) = if cost.infinite { (cost.half_nano + 1, 0) } else { (0, cost.half_nano) };
        Self { avoided, infinite, finite, unrequested: unrequested as u64, machines: 1 }
    }

    /// Adds half nano-dollars per hour to the cost of one machine, unless it is free.
    pub(super) fn with_surcharge(self, surcharge: u128) -> Self {
        if self.finite == 0 { self } else { Self { finite: self.finite.saturating_add(surcharge), ..self } }
    }

    /// The cost of one machine whose hourly price is higher or lower by some nano-dollars.
    pub(super) fn repriced(self, change: i64) -> Self {
        let changed = |cost: u128| cost.saturating_add_signed(2 * i128::from(change));
        match self.infinite {
            0 => Self { finite: changed(self.finite), ..self },
            infinite => Self { infinite: changed(infinite).max(1), ..self },
        }
    }

    /// Raises the ordinary part of the cost by some thousandths.
    pub(super) fn plus_per_mille(self, per_mille: u128) -> Self {
        Self { finite: self.finite.saturating_add(self.finite.saturating_mul(per_mille) / 1000), ..self }
    }

    /// Machines of a lower grade are taken first, whatever they cost.
    pub(super) fn grade(self) -> (bool, bool) {
        (self.avoided > 0, self.infinite > 0)
    }

    pub(super) fn unrequested(self) -> u64 {
        self.unrequested
    }

    /// Whether the cost is at most `nano` nano-dollars per hour, for a machine that is not to be avoided.
    pub(super) fn is_within(self, nano: i64) -> bool {
        self.grade() == (false, false) && self.finite <= 2 * u128::from(nano.unsigned_abs())
    }

    /// The cost of one machine as a positive number. Among machines without a price, the fewest and those
    /// without unrequested devices weigh least.
    pub(super) fn weight(self) -> f64 {
        match self.avoided.max(self.infinite).max(self.finite) {
            0 => (1 + 1024 * self.unrequested) as f64,
            cost => cost as f64,
        }
    }
}

impl Add for Cost {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            avoided: self.avoided.saturating_add(other.avoided),
            infinite: self.infinite.saturating_add(other.infinite),
            finite: self.finite.saturating_add(other.finite),
            unrequested: self.unrequested.saturating_add(other.unrequested),
            machines: self.machines.saturating_add(other.machines),
        }
    }
}

impl Mul<u64> for Cost {
    type Output = Self;

    fn mul(self, times: u64) -> Self {
        Self {
            avoided: self.avoided.saturating_mul(times.into()),
            infinite: self.infinite.saturating_mul(times.into()),
            finite: self.finite.saturating_mul(times.into()),
            unrequested: self.unrequested.saturating_mul(times),
            machines: self.machines.saturating_mul(times),
        }
    }
}

impl Sum for Cost {
    fn sum<I: Iterator<Item = Self>>(costs: I) -> Self {
        costs.fold(Self::default(), Self::add)
    }
}

/// A sort key for a positive number, to about nine digits: ratios that are equal but for rounding errors tie.
pub(super) fn rounded(number: f64) -> u64 {
    (number.to_bits() + (1 << 21)) >> 22
}
