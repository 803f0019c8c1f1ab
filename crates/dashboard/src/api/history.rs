//! The shards' own history of the last hour or day, added up.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_proto::v1alpha1::{GetHistoryRequest, GetHistoryResponse, HistoryRange};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::ask::{Ask, Member};
use crate::problem::Problem;
use crate::values::percentile;

const HOUR: Duration = Duration::from_secs(3600);
const SECOND: i64 = 1_000_000_000;

/// Null where a shard has no point.
type Values = Vec<Option<f64>>;

#[derive(Debug, Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Range {
    #[default]
    Hour,
    Day,
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct HistoryQuery {
    shard: String,
    range: Range,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct History {
    step_seconds: Option<i32>,
    /// Unix seconds, oldest first.
    pub(super) timestamps: Vec<i64>,
    /// By name, such as `dollars_per_hour` or `machines/Idle`. Cycle times are those of the slowest shard; all others are sums.
    pub(super) series: BTreeMap<String, Values>,
}

/// The position of the point that is nearest to `time`, if it is within a step.
fn point_at(history: &GetHistoryResponse, time: i64) -> Option<usize> {
    let times = &history.times_unix_nanos;
    let next = times.partition_point(|known| *known < time);
    let near =
        (next.saturating_sub(1)..times.len().min(next + 1)).min_by_key(|at| times[*at].abs_diff(time))?;
    ((times[near] - time).abs() < i64::from(history.step_seconds) * SECOND).then_some(near)
}

impl History {
    /// A sum is known only for times at which all `expected` shards have a point.
    fn merge(histories: &[&GetHistoryResponse], expected: usize) -> Self {
        let longest = histories.iter().max_by_key(|history| history.times_unix_nanos.len());
        let step = longest.map_or(0, |history| i64::from(history.step_seconds) * SECOND);
        let mut times: Vec<i64> = Vec::new();
        for &time in longest.iter().flat_map(|history| &history.times_unix_nanos) {
            // A time without a point, so that a gap is drawn as one.
            times
                .extend(times.last().filter(|last| time - **last > 3 * step).map(|last| last.midpoint(time)));
            times.push(time);
        }
        let points = Vec::from_iter(
            histories.iter().map(|history| Vec::from_iter(times.iter().map(|time| point_at(history, *time)))),
        );
        let is_known = Vec::from_iter(
            (0..times.len())
                .map(|at| histories.len() == expected && points.iter().all(|points| points[at].is_some())),
        );
        let mut merged: BTreeMap<String, Values> = BTreeMap::new();
        for (history, points) in histories.iter().zip(&points) {
            for series in &history.series {
                // `machines/STATE/CAPACITY_TYPE` is summed by state.
                let name = series
                    .name
                    .rsplit_once('/')
                    .filter(|_| series.name.starts_with("machines/"))
                    .map_or(&*series.name, |(state, _)| state);
                let combine = if name.starts_with("cycle_seconds/") { f64::max } else { std::ops::Add::add };
                let sums = merged.entry(name.to_owned()).or_insert_with(|| vec![None; times.len()]);
                for (at, sum) in sums.iter_mut().enumerate().filter(|(at, _)| is_known[*at]) {
                    let value = points[at]
                        .and_then(|point| series.values.get(point).copied())
                        .filter(|value| value.is_finite());
                    *sum = sum.iter().copied().chain(value).reduce(combine);
                }
            }
        }
        Self {
            step_seconds: longest.map(|history| history.step_seconds),
            timestamps: times.into_iter().map(|time| time / SECOND).collect(),
            series: merged,
        }
    }

    /// Actions a second by kind, as means over `points` points.
    fn action_rates(&self, from: usize, points: usize) -> BTreeMap<String, Values> {
        let step = f64::from(self.step_seconds.unwrap_or(1));
        let mean = |chunk: &[Option<f64>]| {
            Some(chunk.iter().copied().sum::<Option<f64>>()? / step / chunk.len() as f64)
        };
        let rates = |(name, values): (&String, &Values)| {
            Some((
                name.strip_prefix("actions/")?.to_owned(),
                values[from..].chunks(points).map(mean).collect(),
            ))
        };
        self.series.iter().filter_map(rates).collect()
    }
}

async fn read(ask: &Ask, members: &[Member], range: Range) -> Result<History, Problem> {
    let range = match range {
        Range::Hour => HistoryRange::Unspecified,
        Range::Day => HistoryRange::Day,
    };
    let answers =
        ask.each(members, GetHistoryRequest { range: range.into(), ..GetHistoryRequest::default() }).await?;
    Ok(History::merge(&Vec::from_iter(answers.iter().map(|(_, answer)| &**answer)), members.len()))
}

pub(super) async fn history(ask: Ask, query: HistoryQuery) -> Result<History, Problem> {
    read(&ask, &ask.shards(&query.shard).await?, query.range).await
}

/// What the last five minutes of one shard were like.
#[derive(Debug, Default)]
pub(super) struct Recent {
    /// The highest of the intervals' 99th percentiles.
    pub(super) cycle_p99_seconds: Option<f64>,
    pub(super) actions_per_second: BTreeMap<String, f64>,
}

pub(super) async fn recent(ask: &Ask, members: &[Member]) -> Result<BTreeMap<String, Recent>, Problem> {
    // Whole minutes, so that the request stays the same for the cache.
    let since_unix_nanos = (jiff::Timestamp::now().as_second() / 60 - 5) * 60 * SECOND;
    let name_prefixes = ["cycle_seconds/p99", "actions/"].map(str::to_owned).into();
    let answers = ask
        .each(members, GetHistoryRequest { name_prefixes, since_unix_nanos, ..Default::default() })
        .await?;
    let of_shard = |answer: &GetHistoryResponse| {
        let history = History::merge(&[answer], 1);
        let rates = history.action_rates(0, history.timestamps.len().max(1)).into_iter();
        Recent {
            cycle_p99_seconds: history
                .series
                .get("cycle_seconds/p99")
                .into_iter()
                .flatten()
                .flatten()
                .copied()
                .reduce(f64::max),
            actions_per_second: rates.filter_map(|(kind, rates)| Some((kind, (*rates.first()?)?))).collect(),
        }
    };
    Ok(answers.iter().map(|(member, answer)| (member.id.clone(), of_shard(answer))).collect())
}

/// Actions a second by kind, summed over shards.
pub(super) fn total_rates<'a>(shards: impl IntoIterator<Item = &'a Recent>) -> BTreeMap<String, f64> {
    let mut sums = BTreeMap::new();
    for (kind, rate) in shards.into_iter().flat_map(|shard| &shard.actions_per_second) {
        *sums.entry(kind.clone()).or_default() += rate;
    }
    sums
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct RatesQuery {
    /// At most `24h`; `1h` by default.
    duration: String,
    /// At most `1h`; `30s` by default. It is rounded to the step of the history.
    step: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct ActionRates {
    timestamps: Vec<i64>,
    kinds: Vec<String>,
    /// For each kind, one value for each time.
    values: Vec<Values>,
}

fn duration(parameter: &str, text: &str, default: Duration, most: Duration) -> Result<Duration, Problem> {
    let parsed = if text.is_empty() { Some(default) } else { bigfleet_types::duration::parse(text).ok() };
    parsed.filter(|time| !time.is_zero() && *time <= most).ok_or_else(|| {
        Problem::bad_request(format!(
            "{parameter}: {text:?} is not a duration of at most {}",
            bigfleet_types::duration::print(most)
        ))
    })
}

pub(super) async fn action_rates(ask: Ask, query: RatesQuery) -> Result<ActionRates, Problem> {
    let (span, step) = (
        duration("duration", &query.duration, HOUR, HOUR * 24)?,
        duration("step", &query.step, HOUR / 120, HOUR)?,
    );
    let history =
        read(&ask, &ask.shards("").await?, if span > HOUR { Range::Day } else { Range::Hour }).await?;
    let start = jiff::Timestamp::now().as_second().saturating_sub_unsigned(span.as_secs());
    let from = history.timestamps.partition_point(|time| *time < start);
    let points = step.as_secs() / u64::from(history.step_seconds.unwrap_or(1).unsigned_abs().max(1));
    let points = usize::try_from(points).unwrap_or(1).max(1);
    let (kinds, values) = history.action_rates(from, points).into_iter().unzip();
    let timestamps =
        history.timestamps[from..].chunks(points).filter_map(|chunk| chunk.last().copied()).collect();
    Ok(ActionRates { timestamps, kinds, values })
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Trends {
    pod: String,
    timestamps: Vec<i64>,
    cycle_p99_seconds: Values,
    action_rates: BTreeMap<String, Values>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct ByShard {
    /// The shard's id.
    pub(super) pod: String,
}

pub(super) async fn trends(ask: Ask, ByShard { pod }: ByShard) -> Result<Trends, Problem> {
    let mut history = read(&ask, &ask.shards(&pod).await?, Range::Hour).await?;
    let (action_rates, cycles) = (history.action_rates(0, 1), history.series.remove("cycle_seconds/p99"));
    Ok(Trends {
        pod,
        timestamps: history.timestamps,
        cycle_p99_seconds: cycles.unwrap_or_default(),
        action_rates,
    })
}

/// A summary of the past, to size for. Nothing is extrapolated.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Forecast {
    /// The points that it rests on.
    points: usize,
    /// For `machines/Configured`, `dollars_per_hour` and each `deficit/RESOURCE`.
    series: BTreeMap<String, Percentiles>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Percentiles {
    p50: Option<f64>,
    p95: Option<f64>,
    p99: Option<f64>,
}

pub(super) async fn forecast(ask: Ask, query: HistoryQuery) -> Result<Forecast, Problem> {
    let History { timestamps, mut series, .. } = history(ask, query).await?;
    series.retain(|name, _| {
        matches!(&**name, "machines/Configured" | "dollars_per_hour") || name.starts_with("deficit/")
    });
    let summary = |(name, values): (String, Values)| {
        let mut values = Vec::from_iter(values.into_iter().flatten());
        let [p50, p95, p99] = [50, 95, 99].map(|percent| percentile(&mut values, percent));
        (name, Percentiles { p50, p95, p99 })
    };
    Ok(Forecast { points: timestamps.len(), series: series.into_iter().map(summary).collect() })
}

#[cfg(test)]
mod tests {
    use bigfleet_proto::v1alpha1::HistorySeries;

    use super::*;

    fn shard(seconds: &[i64], value: f64) -> GetHistoryResponse {
        let series = ["machines/Idle/Spot", "machines/Idle/OnDemand", "cycle_seconds/p99"];
        GetHistoryResponse {
            step_seconds: 10,
            times_unix_nanos: seconds.iter().map(|second| second * SECOND).collect(),
            series: series
                .map(|name| HistorySeries { name: name.into(), values: vec![value; seconds.len()] })
                .into(),
            freshness: None,
        }
    }

    #[test]
    fn a_time_that_one_shard_lacks_is_unknown_and_not_a_smaller_sum() {
        let (old, restarted) = (shard(&[10, 20, 30, 90], 1.0), shard(&[33, 93], 2.0));
        let merged = History::merge(&[&old, &restarted], 2);
        assert_eq!(merged.timestamps, [10, 20, 30, 60, 90]);
        assert_eq!(merged.series["machines/Idle"], [None, None, Some(6.0), None, Some(6.0)]);
        assert_eq!(merged.series["cycle_seconds/p99"], [None, None, Some(2.0), None, Some(2.0)]);
        assert!(History::merge(&[&old], 2).series["machines/Idle"].iter().all(Option::is_none));
    }
}
