//! Formatting and parsing of times and ages.

use std::time::Duration;

use bigfleet_types::{UnixNanos, duration};
use clap::ArgMatches;
use jiff::Timestamp;

use crate::outcome::Failure;

/// RFC 3339 in UTC, to the second; `None` for 0, which means unset.
pub(super) fn timestamp(unix_nanos: i64) -> Option<String> {
    let time = Timestamp::from_second(unix_nanos / 1_000_000_000).ok()?;
    (unix_nanos != 0).then(|| time.to_string())
}

/// Whole seconds from `since` to `now`; `None` if `since` is 0, which means unset.
pub(super) fn seconds_since(since: i64, now: i64) -> Option<u64> {
    (since != 0).then(|| UnixNanos(now).since(UnixNanos(since)).as_secs())
}

/// Formats a duration such as `2m10s`. From one hour up, the seconds are omitted.
pub(super) fn span(seconds: u64) -> String {
    duration::print(Duration::from_secs(if seconds < 3600 { seconds } else { seconds / 60 * 60 }))
}

/// Parses an RFC 3339 time to Unix nanoseconds, saturating.
pub(super) fn parse(text: &str) -> Option<i64> {
    text.parse().ok().map(nanos)
}

fn nanos(time: Timestamp) -> i64 {
    i64::try_from(time.as_nanosecond()).unwrap_or(if time.as_second() < 0 { i64::MIN } else { i64::MAX })
}

/// `--since` or `--until` in Unix nanoseconds; 0 only when it is not given.
pub(super) fn flag(matches: &ArgMatches, flag: &str) -> Result<i64, Failure> {
    let Some(text) = matches.get_one::<String>(flag) else { return Ok(0) };
    let ago =
        |age: Duration| nanos(Timestamp::now()).saturating_sub(age.as_nanos().try_into().unwrap_or(i64::MAX));
    let time = parse(text).or_else(|| duration::parse(text).ok().map(ago));
    time.map(|time| time.max(1)).ok_or_else(|| {
        Failure::Usage(format!(
            "--{flag}: {text:?} is neither a time such as 2026-01-31T14:02:00Z nor an age such as 15m"
        ))
    })
}
