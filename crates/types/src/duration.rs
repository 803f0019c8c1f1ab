//! Durations in the syntax of Go's `time.ParseDuration`, which Kubernetes tools use.

use std::time::Duration;

const UNITS: [(&str, u64); 6] = [
    ("ns", 1),
    ("us", 1_000),
    ("ms", 1_000_000),
    ("s", 1_000_000_000),
    ("m", 60_000_000_000),
    ("h", 3_600_000_000_000),
];

/// Further digits of a fraction are far below one nanosecond, even for hours.
const FRACTION_DIGITS: usize = 18;

/// Why a text is not a duration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    /// It is not a sum of numbers with units.
    #[error("is not a duration such as 10s, 5m or 1h30m")]
    Malformed,
    /// It begins with a minus.
    #[error("must not be negative")]
    Negative,
    /// It does not fit 64 bits of nanoseconds.
    #[error("is longer than 584 years")]
    TooLong,
}

/// Parses a sum of numbers with units (`ns us ms s m h`), such as `10s`, `1.5m` or `1h30m`. `0` needs no unit. Parts
/// of a nanosecond are truncated.
///
/// # Errors
/// The text is malformed, negative or too long. The message is meant to follow the quoted text.
pub fn parse(text: &str) -> Result<Duration, DurationError> {
    let text = text.replace(['\u{b5}', '\u{3bc}'], "u");
    match text.strip_prefix('-') {
        Some(magnitude) if unsigned(magnitude) == Ok(Duration::ZERO) => Ok(Duration::ZERO),
        Some(_) => Err(DurationError::Negative),
        None => unsigned(text.trim_prefix('+')),
    }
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
        let (_, size) = UNITS.iter().find(|(name, _)| *name == unit).ok_or(DurationError::Malformed)?;
        nanos = nanos.saturating_add(scale(number, u128::from(*size))?);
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

/// Prints a duration in the form that [`parse`] reads.
#[must_use]
pub fn print(duration: Duration) -> String {
    let mut nanos = u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX);
    if nanos == 0 {
        return "0s".to_owned();
    }
    let mut text = String::new();
    for (unit, size) in UNITS.iter().rev() {
        if nanos >= *size {
            text.push_str(&format!("{}{unit}", nanos / size));
            nanos %= size;
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_parse_and_print() {
        for (text, nanos, printed) in [
            ("10s", 10_000_000_000, "10s"),
            ("1h30m", 5_400_000_000_000, "1h30m"),
            ("250ms", 250_000_000, "250ms"),
            ("90s", 90_000_000_000, "1m30s"),
            ("0", 0, "0s"),
            ("0s", 0, "0s"),
            ("5us", 5_000, "5us"),
        ] {
            let parsed = parse(text).unwrap();
            assert_eq!(parsed, Duration::from_nanos(nanos), "{text}");
            assert_eq!(print(parsed), printed, "{text}");
        }
    }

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
            assert_eq!(parse(text), Ok(Duration::from_nanos(nanos)), "{text}");
        }
    }

    #[test]
    fn an_invalid_duration_is_refused_with_the_reason() {
        for text in
            ["", "+", "10", "1.5", "s", ".s", "1.2.3s", "1.5d", "10 s", "1m 30s", "1m30", "++1s", "1m-3s"]
        {
            assert_eq!(parse(text), Err(DurationError::Malformed), "{text}");
        }
        assert_eq!(parse("-1.5s"), Err(DurationError::Negative));
        for text in ["99999999.5h", &format!("{}.5ns", "9".repeat(60))] {
            assert_eq!(parse(text), Err(DurationError::TooLong), "{text}");
        }
    }
}
