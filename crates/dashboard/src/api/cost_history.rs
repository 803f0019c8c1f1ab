//! Dollars a day by cluster, namespace or workload, merged over the shards.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_inspect::cost::exact;
use bigfleet_proto::v1alpha1::{CostCategory, CostGrouping, GetCostHistoryRequest, GetCostHistoryResponse};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::ask::Ask;
use crate::problem::Problem;
use crate::values::text;

pub(super) const MAX_SERIES: u32 = 5000;
const MAX_DAYS: u32 = 35;
/// A day counts as complete although a restart took a few minutes of it.
const COMPLETE_SECONDS: i64 = 24 * 3600 - 300;

#[derive(Debug, Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Grouping {
    #[default]
    Cluster,
    Namespace,
    Workload,
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct CostHistoryQuery {
    by: Grouping,
    /// Leaves out idle machines, which belong to no cluster.
    cluster: String,
    /// Leaves out unused capacity and idle machines.
    namespace: String,
    /// Counting today: 1 to 35; 30 by default.
    days: Option<u32>,
    /// The most series of the category `requested`: 1 to 5000; 100 by default, and 5000 for CSV.
    pub(super) limit: Option<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum Category {
    /// The share of machines that pods request.
    Requested,
    /// The same for what is beyond the limit, or not known by name.
    Other,
    /// The share of a cluster's machines that no pod requests.
    Unused,
    /// Billed machines that belong to no cluster.
    Idle,
}

#[derive(Debug, PartialEq, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct CostDay {
    /// In UTC, such as `2026-01-31`.
    pub(super) date: String,
    /// By the shard that recorded the least. Nothing is recorded while a shard is down.
    pub(super) recorded_seconds: i64,
    /// More than five minutes of the day are missing, or still to come.
    partial: bool,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct CostSeries {
    pub(super) category: Category,
    pub(super) cluster: Option<String>,
    pub(super) namespace: Option<String>,
    pub(super) kind: Option<String>,
    pub(super) name: Option<String>,
    /// For each of `days`.
    pub(super) dollars: Vec<f64>,
    total_dollars: f64,
    /// The current rate.
    pub(super) dollars_per_hour: f64,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct CostHistory {
    /// Oldest first, from the first day with a record.
    pub(super) days: Vec<CostDay>,
    /// By category, then the most expensive first. They add up to the cost of everything that matches.
    pub(super) series: Vec<CostSeries>,
    /// Why a shard is left out.
    notes: Vec<String>,
}

/// Category, and cluster, namespace, kind and name.
type Key<'a> = (Category, [&'a str; 4]);

/// Dollars for each day, then the current rate.
type Sums = Vec<f64>;

fn add(sums: &mut Sums, more: &[f64]) {
    sums.resize(more.len(), 0.0);
    sums.iter_mut().zip(more).for_each(|(sum, dollars)| *sum += dollars);
}

fn series((category, names): Key<'_>, mut dollars: Sums) -> CostSeries {
    let [cluster, namespace, kind, name] = names.map(text);
    let dollars_per_hour = exact(dollars.pop().unwrap_or_default());
    let total_dollars = exact(dollars.iter().sum());
    let dollars = dollars.into_iter().map(exact).collect();
    CostSeries { category, cluster, namespace, kind, name, dollars, total_dollars, dollars_per_hour }
}

fn merge(answers: &[&GetCostHistoryResponse], limit: usize) -> (Vec<CostDay>, Vec<CostSeries>) {
    let starts = BTreeSet::from_iter(answers.iter().flat_map(|answer| &answer.days_unix_nanos).copied());
    let starts = Vec::from_iter(starts);
    let mut recorded = vec![i64::MAX; starts.len()];
    let mut all: BTreeMap<Key<'_>, Sums> = BTreeMap::new();
    for answer in answers {
        let places = Vec::from_iter(
            answer.days_unix_nanos.iter().map(|day| starts.partition_point(|start| start < day)),
        );
        for (at, seconds) in places.iter().zip(&answer.recorded_seconds) {
            recorded[*at] = recorded[*at].min(*seconds);
        }
        for one in &answer.series {
            let names = [&*one.cluster_id, &*one.namespace, &*one.kind, &*one.name];
            let key = match one.category() {
                CostCategory::Unspecified => (Category::Requested, names),
                CostCategory::Unused => (Category::Unused, names),
                CostCategory::Idle => (Category::Idle, [""; 4]),
                CostCategory::Other => (Category::Other, [""; 4]),
            };
            let sums = all.entry(key).or_insert_with(|| vec![0.0; starts.len() + 1]);
            places.iter().zip(&one.dollars).for_each(|(at, dollars)| sums[*at] += dollars);
            sums[starts.len()] += one.dollars_per_hour;
        }
    }
    let total = |sums: &Sums| sums[..starts.len()].iter().sum::<f64>();
    let mut ranked = Vec::from_iter(all);
    ranked.sort_by(|(_, a), (_, b)| total(b).total_cmp(&total(a)));
    // Each shard kept to the limit, but together they may exceed it.
    let (mut listed, mut kept) = (BTreeMap::<Category, usize>::new(), BTreeMap::<Key<'_>, Sums>::new());
    for ((category, names), sums) in ranked {
        let count = listed.entry(category).or_default();
        *count += 1;
        let key = match category {
            _ if *count <= limit => (category, names),
            Category::Requested => (Category::Other, [""; 4]),
            _ => (category, [""; 4]),
        };
        add(kept.entry(key).or_default(), &sums);
    }
    let mut lines = Vec::from_iter(kept.into_iter().map(|(key, sums)| series(key, sums)));
    lines.sort_by(|a, b| a.category.cmp(&b.category).then(b.total_dollars.total_cmp(&a.total_dollars)));
    let day = |(start, recorded_seconds): (&i64, i64)| CostDay {
        date: Timestamp::from_nanosecond((*start).into()).unwrap_or_default().strftime("%F").to_string(),
        recorded_seconds,
        partial: recorded_seconds < COMPLETE_SECONDS,
    };
    (starts.iter().zip(recorded).map(day).collect(), lines)
}

fn within(parameter: &str, value: u32, most: u32) -> Result<u32, Problem> {
    if (1..=most).contains(&value) {
        return Ok(value);
    }
    Err(Problem::bad_request(format!("{parameter}: {value} is not between 1 and {most}")))
}

pub(super) async fn history(ask: Ask, query: CostHistoryQuery) -> Result<CostHistory, Problem> {
    let limit = within("limit", query.limit.unwrap_or(100), MAX_SERIES)?;
    let by = match query.by {
        Grouping::Cluster => CostGrouping::Unspecified,
        Grouping::Namespace => CostGrouping::Namespace,
        Grouping::Workload => CostGrouping::Workload,
    };
    let request = GetCostHistoryRequest {
        by: by.into(),
        cluster_ids: Vec::from_iter(text(&query.cluster)),
        namespace: query.namespace,
        days: within("days", query.days.unwrap_or(30), MAX_DAYS)?.cast_signed(),
        limit: limit.cast_signed(),
    };
    let answers = ask.each(&ask.shards("").await?, request).await?;
    let (days, series) = merge(&Vec::from_iter(answers.iter().map(|(_, answer)| &**answer)), limit as usize);
    Ok(CostHistory { days, series, notes: ask.outdated() })
}

#[cfg(test)]
mod tests {
    use bigfleet_proto::v1alpha1 as wire;

    use super::*;

    fn answer(
        first_day: i64,
        seconds: &[i64],
        series: &[(CostCategory, &str, &[f64])],
    ) -> GetCostHistoryResponse {
        let one = |(category, cluster, dollars): &(CostCategory, &str, &[f64])| wire::CostSeries {
            category: (*category).into(),
            cluster_id: (*cluster).to_owned(),
            dollars: dollars.to_vec(),
            dollars_per_hour: 1.0,
            ..Default::default()
        };
        GetCostHistoryResponse {
            freshness: None,
            days_unix_nanos: (first_day..).take(seconds.len()).map(|day| day * 86_400_000_000_000).collect(),
            recorded_seconds: seconds.to_vec(),
            series: series.iter().map(one).collect(),
        }
    }

    #[test]
    fn shards_that_began_on_different_days_add_up_and_keep_to_the_limit() {
        use CostCategory::{Idle, Unspecified as Named};
        let old = answer(0, &[86_400, 86_400], &[(Named, "a", &[1.0, 2.0]), (Idle, "", &[0.1, 0.1])]);
        let new = answer(1, &[3600], &[(Named, "b", &[5.0]), (Idle, "", &[0.2])]);
        let (days, series) = merge(&[&old, &new], 1);
        let days = Vec::from_iter(days.iter().map(|day| (&*day.date, day.partial)));
        assert_eq!(days, [("1970-01-01", false), ("1970-01-02", true)]);
        let lines = series.iter().map(|one| (one.category, one.dollars.clone(), one.dollars_per_hour));
        let expected = [
            (Category::Requested, vec![0.0, 5.0], 1.0),
            (Category::Other, vec![1.0, 2.0], 1.0),
            (Category::Idle, vec![0.1, 0.3], 2.0),
        ];
        assert_eq!(Vec::from_iter(lines), expected);
    }
}
