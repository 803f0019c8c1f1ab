//! Conversions and statistics for reports.

use std::time::Duration;

/// The `percent`th percentile of `sorted`, by nearest rank.
pub(crate) fn quantile(sorted: &[Duration], percent: usize) -> Duration {
    let rank = (sorted.len() * percent).div_ceil(100).max(1);
    sorted.get(rank - 1).copied().unwrap_or_default()
}

pub(crate) fn millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}

#[allow(clippy::cast_precision_loss, reason = "counts for display")]
pub(crate) fn to_f64(count: u64) -> f64 {
    count as f64
}
