//! The file of the cost history. `docs/cost.md` describes its format.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use bigfleet_types::UnixNanos;
use serde::{Deserialize, Serialize};

use super::comparison::Comparison;
use super::ledger::{DAY, Day, Ledger, day_of, start_of};
use super::sheet::{self, Category, Key, LIMIT, Level, Sheet};

const VERSION: u64 = 1;
/// More than the ledger's limits can produce.
const MAX_BYTES: u64 = 256 << 20;
/// Keeps every sum finite.
const MAX_DOLLARS: f64 = 1e30;

/// Why a file cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum Problem {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("it is not a regular file of at most 256 MiB")]
    Size,
    #[error("it is damaged: {0}")]
    Syntax(#[from] serde_json::Error),
    #[error("it has version {0}, and this shard reads version {VERSION}")]
    Version(u64),
    #[error("it is damaged: recorded_seconds has a day that is not a date, or not 0 to 86400 seconds")]
    Day,
    #[error("it is damaged: series[{0}] has {1}")]
    Series(usize, &'static str),
}

/// What every version has.
#[derive(Deserialize)]
struct Header {
    version: u64,
}

#[derive(Serialize, Deserialize)]
struct File<'a> {
    version: u64,
    #[serde(borrow)]
    recorded_seconds: BTreeMap<&'a str, f64>,
    #[serde(borrow)]
    series: Vec<Series<'a>>,
    #[serde(default, skip_serializing_if = "Comparison::is_empty")]
    node_pools: Cow<'a, Comparison>,
}

#[derive(Serialize, Deserialize)]
struct Series<'a> {
    #[serde(flatten)]
    key: Cow<'a, Key>,
    #[serde(borrow)]
    dollars: BTreeMap<&'a str, f64>,
}

fn date(day: i64) -> String {
    let start = jiff::Timestamp::from_nanosecond(start_of(day).0.into()).unwrap_or_default();
    start.strftime("%F").to_string()
}

fn parse_date(date: &str) -> Option<i64> {
    let start: jiff::Timestamp = format!("{date}T00:00:00Z").parse().ok()?;
    Some(day_of(UnixNanos(start.as_nanosecond().try_into().ok()?)))
}

pub(super) fn encode(ledger: &Ledger) -> serde_json::Result<Vec<u8>> {
    let days: Vec<(String, &Day)> = ledger.days.iter().map(|(number, day)| (date(*number), day)).collect();
    let mut series: BTreeMap<&Key, BTreeMap<&str, f64>> = BTreeMap::new();
    for (date, day) in &days {
        for (key, dollars) in &day.dollars {
            series.entry(key).or_default().insert(date, *dollars);
        }
    }
    serde_json::to_vec(&File {
        version: VERSION,
        node_pools: Cow::Borrowed(&ledger.comparison),
        recorded_seconds: days
            .iter()
            .map(|(date, day)| (date.as_str(), day.recorded.as_secs_f64()))
            .collect(),
        series: series
            .into_iter()
            .map(|(key, dollars)| Series { key: Cow::Borrowed(key), dollars })
            .collect(),
    })
}

/// An empty ledger if there is no file.
pub(super) fn read(path: &Path) -> Result<Ledger, Problem> {
    match fs::metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Ledger::default()),
        Ok(found) if !found.is_file() || found.len() > MAX_BYTES => Err(Problem::Size),
        _ => decode(&fs::read(path)?),
    }
}

fn decode(bytes: &[u8]) -> Result<Ledger, Problem> {
    let Header { version } = serde_json::from_slice(bytes)?;
    if version != VERSION {
        return Err(Problem::Version(version));
    }
    let file: File<'_> = serde_json::from_slice(bytes)?;
    let mut days: BTreeMap<&str, Day> = BTreeMap::new();
    for (date, seconds) in file.recorded_seconds {
        let recorded = Duration::try_from_secs_f64(seconds).ok().filter(|time| *time <= DAY);
        days.insert(date, Day { recorded: recorded.ok_or(Problem::Day)?, dollars: Sheet::new() });
    }
    for (i, Series { key, dollars }) in file.series.into_iter().enumerate() {
        let key = Arc::new(key.into_owned());
        let deepest = match key.category {
            Category::Pods => Level::Workload,
            Category::Unused | Category::Unknown => Level::Cluster,
            Category::Idle => Level::Shard,
        };
        if key.names(key.level().min(deepest)) != key.names(Level::Workload) {
            return Err(Problem::Series(i, "names that do not fit each other or its category"));
        }
        for (date, dollars) in dollars {
            if !(0.0..=MAX_DOLLARS).contains(&dollars) {
                return Err(Problem::Series(i, "an amount that is negative or too large"));
            }
            let day =
                days.get_mut(date).ok_or(Problem::Series(i, "a day that is not in recorded_seconds"))?;
            *day.dollars.entry(key.clone()).or_default() += dollars;
        }
    }
    let mut ledger = Ledger::default();
    ledger.comparison = file.node_pools.into_owned();
    for (date, mut day) in days {
        sheet::fold(&mut day.dollars, &Sheet::new(), LIMIT);
        ledger.days.insert(parse_date(date).ok_or(Problem::Day)?, day);
    }
    Ok(ledger)
}

/// Renames the file to a name that is not taken, and returns that.
pub(super) fn set_aside(path: &Path) -> io::Result<PathBuf> {
    let mut names = (1..=u32::MAX).map(|n| path.with_added_extension(format!("unreadable-{n}")));
    let free = names.find(|name| fs::symlink_metadata(name).is_err()).ok_or(io::ErrorKind::AlreadyExists)?;
    fs::rename(path, &free)?;
    Ok(free)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn documented() -> &'static str {
        let (_, example) = include_str!("../../../../docs/cost.md").split_once("```json").unwrap();
        example.split_once("```").unwrap().0
    }

    #[test]
    fn the_documented_example_is_read_and_written_without_loss() {
        let ledger = decode(documented().as_bytes()).unwrap();
        let sizes = ledger.days.iter().map(|(number, day)| (date(*number), day.dollars.len()));
        assert_eq!(Vec::from_iter(sizes), [("2026-03-01".to_owned(), 3), ("2026-03-02".to_owned(), 4)]);
        assert_eq!(decode(&encode(&ledger).unwrap()).unwrap().days, ledger.days);
    }

    #[test]
    fn damage_is_named() {
        for (good, bad, problem) in [
            ("\"version\": 1", "\"version\": 2", "it has version 2"),
            ("12.5", "-12.5", "series[0] has an amount"),
            ("12.5", "1e300", "series[0] has an amount"),
            ("86400", "86401", "recorded_seconds"),
            ("2026-03-01", "2026-02-30", "recorded_seconds"),
            ("\"2026-03-01\": 0.4", "\"2025-01-01\": 0.4", "series[1] has a day"),
            ("\"unused\"", "\"idle\"", "series[2] has names"),
            ("]", "", "line"),
        ] {
            let error = decode(documented().replace(good, bad).as_bytes()).unwrap_err().to_string();
            assert!(error.contains(problem), "{bad}: {error}");
        }
    }
}
