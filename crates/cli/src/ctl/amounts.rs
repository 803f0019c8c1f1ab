//! Formats money, requests and counts for people.

/// Rounds to a millionth of a dollar. Operators send the cost of workloads with about seven digits.
pub(super) fn rounded(dollars: f64) -> f64 {
    // Adding zero turns the negative zero of an empty sum into zero.
    (dollars * 1e6).round() / 1e6 + 0.0
}

/// Two decimals, and up to four below one dollar: `12.50`, `0.40`, `0.0125`.
pub(super) fn money(dollars: f64) -> String {
    if dollars.abs() >= 1.0 {
        return format!("{dollars:.2}");
    }
    let text = format!("{:.4}", dollars + 0.0);
    let text = text.strip_suffix("00").or(text.strip_suffix('0')).unwrap_or(&text);
    text.to_owned()
}

/// A number of CPUs, such as `0.25` or `12`.
pub(super) fn cpus(millis: u64) -> String {
    (millis as f64 / 1000.0).to_string()
}

/// An amount of memory, such as `512Mi` or `22.5Gi`.
pub(super) fn memory(mib: u64) -> String {
    match mib {
        0..1024 => format!("{mib}Mi"),
        _ => format!("{}Gi", (mib as f64 / 102.4).round() / 10.0),
    }
}

/// `None` if the whole is unknown.
pub(super) fn percent(part: u64, whole: u64) -> Option<String> {
    (whole > 0).then(|| format!("{:.0}%", part as f64 * 100.0 / whole as f64))
}

/// `1 pod`, `2 pods`.
pub(super) fn count(number: i64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_prices_keep_their_digits() {
        assert_eq!(
            [0.0, 0.4, 0.096, 0.0125, 12.499].map(money),
            ["0.00", "0.40", "0.096", "0.0125", "12.50"]
        );
        assert_eq!([512, 1024, 23_040].map(memory), ["512Mi", "1Gi", "22.5Gi"]);
    }
}
