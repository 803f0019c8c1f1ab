//! The spellings of null, booleans and numbers.

/// Whether an unquoted YAML scalar is null.
pub(crate) fn is_null(text: &str) -> bool {
    matches!(text, "" | "~" | "null" | "Null" | "NULL")
}

/// A YAML 1.1 boolean, in any case.
pub(crate) fn boolean(text: &str) -> Option<bool> {
    let is_one_of = |words: [&str; 4]| words.iter().any(|word| word.eq_ignore_ascii_case(text));
    if is_one_of(["true", "yes", "y", "on"]) {
        return Some(true);
    }
    is_one_of(["false", "no", "n", "off"]).then_some(false)
}

/// Whether the text is a number in JSON's grammar.
pub(crate) fn is_json_number(text: &str) -> bool {
    text.starts_with(|first: char| first == '-' || first.is_ascii_digit())
        && text.ends_with(|last: char| last.is_ascii_digit())
        && serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok()
}

/// How digits after a leading zero are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LeadingZero {
    /// YAML 1.2: `010` is 10.
    Decimal,
    /// YAML 1.1: `010` is 8.
    Octal,
}

/// A YAML number, such as `+1_000`, `0x1F` or `.5`, as a JSON number with all of its digits.
pub(crate) fn yaml_number(text: &str, leading_zero: LeadingZero) -> Option<String> {
    let unsigned = text.trim_prefix(['-', '+']);
    if !unsigned.starts_with(|first: char| first == '.' || first.is_ascii_digit()) {
        return None;
    }
    let unsigned = unsigned.replace('_', "").to_ascii_lowercase();
    let octal = (leading_zero == LeadingZero::Octal).then_some(("0", 8));
    let whole = [("0x", 16), ("0o", 8), ("0b", 2)].into_iter().chain(octal).find_map(|(prefix, radix)| {
        let digits = unsigned.strip_prefix(prefix).filter(|digits| !digits.starts_with('+'))?;
        u128::from_str_radix(digits, radix).ok()
    });
    let digits = whole.map(|whole| whole.to_string()).or_else(|| decimal(&unsigned))?;
    Some(if text.starts_with('-') { format!("-{digits}") } else { digits })
}

/// An unsigned decimal number in lower case, as JSON writes it.
fn decimal(text: &str) -> Option<String> {
    let (mantissa, exponent) = text.split_at(text.find('e').unwrap_or(text.len()));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    if (whole.is_empty() && fraction.is_empty()) || !whole.bytes().all(|b| b.is_ascii_digit()) {
        return None;
    }
    let whole = Some(whole.trim_start_matches('0')).filter(|digits| !digits.is_empty()).unwrap_or("0");
    let point = if fraction.is_empty() { "" } else { "." };
    Some(format!("{whole}{point}{fraction}{exponent}")).filter(|json| is_json_number(json))
}

/// The exact value of a JSON number, such as `17e2`; `None` when it is not whole or does not fit 64 bits.
pub(crate) fn integer(token: &str) -> Option<i64> {
    let (negative, unsigned) = token.strip_prefix('-').map_or((false, token), |rest| (true, rest));
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let digits = format!("{whole}{fraction}");
    let significant = digits.trim_end_matches('0');
    if significant.is_empty() {
        return Some(0);
    }
    // The value is `significant` times ten to the power of `shift`. No number of digits offsets an exponent beyond 32 bits.
    let zeros = i64::try_from(digits.len() - significant.len()).ok()?;
    let behind_point = i64::try_from(fraction.len()).ok()?;
    let shift = i64::from(exponent.parse::<i32>().ok()?) + zeros - behind_point;
    let factor = 10i128.checked_pow(u32::try_from(shift).ok()?)?;
    let magnitude = significant.parse::<i128>().ok()?.checked_mul(factor)?;
    i64::try_from(if negative { -magnitude } else { magnitude }).ok()
}

#[cfg(test)]
mod tests {
    use super::integer;

    #[test]
    fn whole_numbers_are_exact() {
        for (token, value) in [
            ("0", 0),
            ("-0", 0),
            ("0e999999999999", 0),
            ("0.000", 0),
            ("1700000000000000001", 1_700_000_000_000_000_001),
            ("1.700000000000000001e18", 1_700_000_000_000_000_001),
            ("17E+2", 1700),
            ("1500e-2", 15),
            ("5.0", 5),
            ("9223372036854775807", i64::MAX),
            ("-9223372036854775808", i64::MIN),
        ] {
            assert_eq!(integer(token), Some(value), "{token}");
        }
    }

    #[test]
    fn other_numbers_are_none() {
        for token in
            ["1.5", "1e-1", "9223372036854775808", "-9223372036854775809", "1e19", "1e99999999999", "1e400"]
        {
            assert_eq!(integer(token), None, "{token}");
        }
        assert_eq!(integer(&"9".repeat(100)), None);
    }
}
