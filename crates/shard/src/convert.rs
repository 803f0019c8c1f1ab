//! Converts numbers for gauges and responses.

/// Saturates at `i64::MAX`.
pub(crate) fn count(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// Converts nanodollars to dollars.
#[allow(clippy::cast_precision_loss, reason = "for display; no decision uses it")]
pub(crate) fn dollars(nano: i128) -> f64 {
    nano as f64 / 1e9
}
