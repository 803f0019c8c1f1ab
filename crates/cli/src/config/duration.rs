//! Durations in the syntax of Go's `time.ParseDuration`, which Kubernetes tools use.

use std::time::Duration;

use bigfleet_types::duration::{self, DurationError};

/// Further digits of a fraction are far below one nanosecond, even for hours.
const FRACTION_DIGITS: usize = 18;

/// Parses a duration such as `10s`, `1.5m` or `1h30m`. Parts of a nanosecond are truncated.
///
/// # Errors
/// The text is malformed, negative or too long. The message follows the quoted text.
pub(crate) fn parse_duration(text: &str) -> Result<Duration, String> {
    let text = text.replace(['\u{b5}', '\u{3bc}'], "u");
    let parsed = match text.strip_prefix('-') {
        Some(magnitude) if unsigned(magnitude) == Ok(Duration::ZERO) => Ok(Duration::ZERO),
        Some(_) => Err(DurationError::Negative),
        None => unsigned(text.strip_prefix('+').unwrap_or(&text)),
    };
    parsed.map_err(|error| error.to_string())
}

fn unsigned(text: &str) -> Result<Duration, DurationError> {
    if text == "0" {
        return Ok(Duration::ZERO);
    }
    let is_numeric = |c: char| c.is_ascii_digit() || c == '.';
    let (mut nanos, mut rest) = (0_u128, text);
    loop {
        let (number, after) = rest.split_at(rest.find(|c| !is_numeric(c)).ok_or(DurationError::Malformed)?);
        let (unit, after) = after.split_at(after.find(is_numeric).unwrap_or(after.len()));
        nanos = nanos.saturating_add(scale(number, duration::parse(&format!("1{unit}"))?.as_nanos())?);
        rest = after;
        if rest.is_empty() {
            return u64::try_from(nanos).map(Duration::from_nanos).map_err(|_| DurationError::TooLong);
        }
    }
}

/// Multiplies a decimal number by `unit` nanoseconds, in integers so that the result is exact.
fn scale(number: &str, unit: u128) -> Result<u128, DurationError> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    if fraction.contains('.') || (whole.is_empty() && fraction.is_empty()) {
        return Err(DurationError::Malformed);
    }
    let (mut digits, mut divisor) = (0_u128, 1_u128);
    for (index, digit) in whole.bytes().chain(fraction.bytes().take(FRACTION_DIGITS)).enumerate() {
        digits = digits.saturating_mul(10).saturating_add(u128::from(digit - b'0'));
        if index >= whole.len() {
            divisor *= 10;
        }
    }
    digits.checked_mul(unit).map(|nanos| nanos / divisor).ok_or(DurationError::TooLong)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn go_syntax_is_parsed_exactly() {
        for (text, nanos) in [
            ("0", 0),
            ("+0", 0),
            ("-0s", 0),
            ("1.5m", 90_000_000_000),
            ("+1.5m", 90_000_000_000),
            ("1.s", 1_000_000_000),
            ("1h.5m0.1s", 3_630_100_000_000),
            ("1.5h30m", 7_200_000_000_000),
            ("5\u{b5}s", 5_000),
            ("5\u{3bc}s", 5_000),
            ("1.9ns", 1),
            ("100000.1h", 360_000_360_000_000_000),
            ("0.33333333333333333333333333333333333333333h", 1_199_999_999_999),
        ] {
            assert_eq!(parse_duration(text), Ok(Duration::from_nanos(nanos)), "{text}");
        }
    }

    #[test]
    fn an_invalid_duration_is_refused_with_the_reason() {
        for text in ["", "+", "10", "1.5", "s", ".s", "1.2.3s", "1.5d", "1m 30s", "1m30", "++1s", "1m-3s"] {
            assert_eq!(parse_duration(text), Err(DurationError::Malformed.to_string()), "{text}");
        }
        assert_eq!(parse_duration("-1.5s"), Err(DurationError::Negative.to_string()));
        for text in ["99999999.5h", &format!("{}.5ns", "9".repeat(60))] {
            assert_eq!(parse_duration(text), Err(DurationError::TooLong.to_string()), "{text}");
        }
    }
}
