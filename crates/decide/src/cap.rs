//! The reclaim cap: how many machines a cluster may lose at once because no Need claims them.

use std::collections::BTreeMap;

use bigfleet_engine::ActionKind;
use bigfleet_types::ClusterId;

const MILLION: u64 = 1_000_000;

/// A share of a cluster's Configured machines, in parts per million.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReclaimCap(u32);

impl ReclaimCap {
    /// Converts a fraction of at most 1, rounded half up to a millionth. Returns `None` (no cap) unless it is
    /// positive.
    #[must_use]
    #[allow(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the product is between 0 and a million"
    )]
    pub fn of_fraction(fraction: f64) -> Option<Self> {
        (fraction > 0.0).then(|| Self((fraction.min(1.0) * 1e6).round() as u32))
    }

    /// Returns the cap as a fraction that [`Self::of_fraction`] converts back.
    #[must_use]
    pub fn fraction(self) -> f64 {
        // A cap that was rounded to 0 still allows one Reclaim per cluster, so it must not be written as 0
        // (no cap).
        if self.0 == 0 { 1e-7 } else { f64::from(self.0) / 1e6 }
    }

    /// Returns the number of Reclaims allowed in a cluster with `configured` Configured machines, at least
    /// one.
    #[must_use]
    pub fn allows(self, configured: u64) -> u64 {
        (u64::from(self.0).saturating_mul(configured) / MILLION).max(1)
    }
}

/// The number of Reclaims that each cluster may still have in one cycle.
#[derive(Debug)]
pub struct Allowance(Option<BTreeMap<ClusterId, u64>>);

impl Allowance {
    /// Applies `cap` to each cluster's number of Configured machines. Without a cap, every action is allowed.
    pub fn new(cap: Option<ReclaimCap>, configured: impl FnOnce() -> BTreeMap<ClusterId, u64>) -> Self {
        let allowed = |cap: ReclaimCap| {
            let clusters = configured().into_iter();
            clusters.map(|(cluster, machines)| (cluster, cap.allows(machines))).collect()
        };
        Self(cap.map(allowed))
    }

    /// Returns whether an action is within the cap, and counts it. Call it in emission order: only Reclaims
    /// are deferred, and each cluster's first ones are allowed.
    pub fn lets(&mut self, kind: ActionKind, cluster: Option<&ClusterId>) -> bool {
        let Some(left) = self.0.as_mut().filter(|_| kind == ActionKind::Reclaim) else { return true };
        match cluster.and_then(|cluster| left.get_mut(cluster)) {
            Some(left) if *left > 0 => {
                *left -= 1;
                true
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cap_is_a_floor_in_parts_per_million_and_at_least_one() {
        let allowed =
            |fraction, configured| ReclaimCap::of_fraction(fraction).map(|cap| cap.allows(configured));
        assert_eq!(allowed(0.05, 100), Some(5));
        assert_eq!(allowed(0.05, 95), Some(4));
        assert_eq!(allowed(0.05, 5), Some(1));
        assert_eq!(allowed(1.0, 7), Some(7));
        assert_eq!(allowed(0.000_000_4, 1_000_000), Some(1));
        assert_eq!(allowed(0.000_002_5, 1_000_000), Some(3));
        assert_eq!(allowed(0.0, 100), None);
    }
}
