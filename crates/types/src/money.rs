//! Prices, probabilities and the fixed cost formula, in integers: nano-dollars and parts per billion.

use std::fmt;

use crate::penalty::PenaltyBucket;

const NANO: f64 = 1e9;

/// Rounds half up to an integer number of billionths, saturating.
#[allow(
    clippy::cast_possible_truncation,
    reason = "float to integer `as` saturates, which is the documented rule"
)]
fn billionths(value: f64) -> i64 {
    // Adding 0.5 before `floor` would introduce a second rounding error.
    let product = value * NANO;
    let whole = product.floor();
    (if product - whole >= 0.5 { whole + 1.0 } else { whole }) as i64
}

/// A non-negative amount in nano-dollars. Machine prices are per hour.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct NanoDollars(i64);

impl NanoDollars {
    /// Zero dollars.
    pub const ZERO: Self = Self(0);

    /// Converts dollars, rounding half up to one nano-dollar and saturating. Returns `None` for a negative,
    /// infinite or NaN value.
    #[must_use]
    pub fn from_dollars(dollars: f64) -> Option<Self> {
        (dollars.is_finite() && dollars >= 0.0).then(|| Self(billionths(dollars)))
    }

    /// Wraps an amount in nano-dollars. Negative amounts become zero.
    #[must_use]
    pub const fn from_nano(nano: i64) -> Self {
        Self(if nano > 0 { nano } else { 0 })
    }

    /// The amount in nano-dollars.
    #[must_use]
    pub fn nano(self) -> i64 {
        self.0
    }

    /// The amount times a factor, rounded to one nano-dollar and saturating. A negative factor gives zero.
    #[must_use]
    #[allow(clippy::cast_possible_truncation, clippy::cast_precision_loss, reason = "the cast saturates")]
    pub fn scaled(self, factor: f64) -> Self {
        if factor == 1.0 { self } else { Self::from_nano((self.0 as f64 * factor).round() as i64) }
    }

    /// The amount in dollars, for display and the wire.
    #[must_use]
    #[allow(clippy::cast_precision_loss, reason = "display and wire only; decisions use the integer")]
    pub fn dollars(self) -> f64 {
        self.0 as f64 / NANO
    }
}

impl fmt::Display for NanoDollars {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "${}", self.dollars())
    }
}

impl fmt::Debug for NanoDollars {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A probability in parts per billion, 0..=10^9.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Probability(u32);

impl Probability {
    /// A probability of zero.
    pub const ZERO: Self = Self(0);

    /// Whether it is 0.9 or more. A provider announces an interruption by raising a machine's probability that far.
    #[must_use]
    pub fn is_notice(self) -> bool {
        self.nano() >= 900_000_000
    }

    /// Converts a number in [0, 1], rounding half up to one billionth. Returns `None` for any other value.
    #[must_use]
    pub fn new(value: f64) -> Option<Self> {
        (0.0..=1.0).contains(&value).then(|| Self(u32::try_from(billionths(value)).unwrap_or(1_000_000_000)))
    }

    /// Parts per billion.
    #[must_use]
    pub fn nano(self) -> u32 {
        self.0
    }

    /// The probability as a number in [0, 1], for display and the wire.
    #[must_use]
    pub fn value(self) -> f64 {
        f64::from(self.0) / NANO
    }
}

/// The hourly cost of a machine for one workload: its price plus the expected cost of an interruption.
///
/// Orders finite costs before infinite ones; infinite ones order by price.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EffectiveCost {
    /// Whether the cost is infinite: the workload is pinned and the machine may be interrupted.
    pub infinite: bool,
    /// The cost in half nano-dollars. Every bucket bound is a multiple of half a dollar, so this is exact.
    pub half_nano: u128,
}

impl EffectiveCost {
    /// Computes `price + probability x penalty`, using the bucket's upper bound. For a pinned workload, the
    /// cost is the price if the probability is zero, and infinite otherwise.
    #[must_use]
    pub fn new(price: NanoDollars, probability: Probability, penalty: PenaltyBucket) -> Self {
        let twice_price = u128::from(price.nano().unsigned_abs()) * 2;
        let chance = u128::from(probability.nano());
        match penalty.half_dollars() {
            Some(halves) => {
                Self { infinite: false, half_nano: twice_price + chance * u128::from(halves.unsigned_abs()) }
            }
            None => Self { infinite: chance > 0, half_nano: twice_price },
        }
    }
}

/// A penalty as stored in a machine's attribution: nano-dollars, or infinite for a pinned workload.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum StampedPenalty {
    /// A finite amount.
    Finite(NanoDollars),
    /// The workload is pinned.
    Infinite,
}

impl From<PenaltyBucket> for StampedPenalty {
    fn from(bucket: PenaltyBucket) -> Self {
        match bucket.half_dollars() {
            None => Self::Infinite,
            Some(halves) => Self::Finite(NanoDollars(halves * 500_000_000)),
        }
    }
}
