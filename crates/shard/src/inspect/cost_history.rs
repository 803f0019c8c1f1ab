//! `GetCostHistory`: filters and groups the ledger's days.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_proto::v1alpha1::{
    CostCategory, CostGrouping, CostSeries, GetCostHistoryRequest, GetCostHistoryResponse,
};
use bigfleet_types::{ClusterId, UnixNanos};
use itertools::Itertools as _;
use tonic::Status;

use super::page;
use crate::cost_history::{Category, DAYS, Key, Ledger, Level, day_of, start_of};

const DEFAULT_DAYS: usize = 30;
const DEFAULT_SERIES: usize = 100;
const MAX_SERIES: usize = 5000;
/// Series beyond this size are summed too, so that the response stays below gRPC's default limit of 4 MiB.
const MAX_BYTES: usize = 7 << 19;
/// More than the tags and lengths of one series take.
const FRAMING_BYTES: usize = 32;

/// A [`GetCostHistoryRequest`] that passed the checks.
#[derive(Debug)]
pub(super) struct CostQuery {
    level: Level,
    /// Empty for all.
    clusters: BTreeSet<ClusterId>,
    namespace: String,
    days: usize,
    limit: usize,
}

/// A series of the response: its category, cluster, namespace, kind and name.
type Group<'a> = (CostCategory, [&'a str; 4]);

/// 0 gives `default`.
fn bounded(field: &str, value: i32, default: usize, most: usize) -> Result<usize, Status> {
    match usize::try_from(value) {
        Ok(0) => Ok(default),
        Ok(value) if value <= most => Ok(value),
        _ => Err(page::invalid(field, format!("is {value}; give 1 to {most}, or 0 for {default}"))),
    }
}

impl TryFrom<GetCostHistoryRequest> for CostQuery {
    type Error = Status;

    fn try_from(request: GetCostHistoryRequest) -> Result<Self, Status> {
        Ok(Self {
            level: match CostGrouping::try_from(request.by).map_err(|error| page::invalid("by", error))? {
                CostGrouping::Unspecified => Level::Cluster,
                CostGrouping::Namespace => Level::Namespace,
                CostGrouping::Workload => Level::Workload,
            },
            clusters: page::clusters(&request.cluster_ids)?,
            namespace: request.namespace,
            days: bounded("days", request.days, DEFAULT_DAYS, DAYS)?,
            limit: bounded("limit", request.limit, DEFAULT_SERIES, MAX_SERIES)?,
        })
    }
}

impl CostQuery {
    pub(super) fn read(&self, ledger: &Ledger, now: UnixNanos) -> GetCostHistoryResponse {
        let today = day_of(now);
        let Some(first) = ledger.days.keys().next() else { return GetCostHistoryResponse::default() };
        let days = Vec::from_iter((today + 1 - page::count(self.days)).max(*first)..=today);
        let clusters: BTreeSet<&str> = self.clusters.iter().map(ClusterId::as_str).collect();
        let is_wanted = |key: &Key| {
            (clusters.is_empty() || clusters.contains(key.cluster.as_str()))
                && (self.namespace.is_empty() || self.namespace == key.namespace)
        };
        // One column for each day, and a last one for the current rate.
        let sheets = days.iter().map(|day| ledger.days.get(day).map(|day| &day.dollars));
        let mut groups: BTreeMap<Group<'_>, Vec<f64>> = BTreeMap::new();
        for (column, sheet) in sheets.chain([Some(&ledger.rates)]).enumerate() {
            for (key, amount) in sheet.into_iter().flatten().filter(|(key, _)| is_wanted(key)) {
                groups.entry(self.group(key)).or_insert_with(|| vec![0.0; days.len() + 1])[column] += amount;
            }
        }
        let seconds = |day| ledger.days.get(day).map_or(Duration::ZERO, |day| day.recorded).as_secs();
        GetCostHistoryResponse {
            freshness: None,
            days_unix_nanos: days.iter().map(|day| start_of(*day).0).collect(),
            recorded_seconds: days.iter().map(|day| page::count(seconds(day))).collect(),
            series: most_expensive_first(self.limited(groups)).map(series).collect(),
        }
    }

    fn group<'a>(&self, key: &'a Key) -> Group<'a> {
        match key.category {
            Category::Pods if key.level() >= self.level => (CostCategory::Unspecified, key.names(self.level)),
            Category::Pods | Category::Unknown => (CostCategory::Other, key.names(Level::Cluster)),
            Category::Unused => (CostCategory::Unused, key.names(Level::Cluster)),
            Category::Idle => (CostCategory::Idle, key.names(Level::Shard)),
        }
    }

    /// Keeps the most expensive series of each category, and sums the others in series without names.
    fn limited<'a>(&self, groups: BTreeMap<Group<'a>, Vec<f64>>) -> BTreeMap<Group<'a>, Vec<f64>> {
        let mut kept: BTreeMap<Group<'_>, Vec<f64>> = BTreeMap::new();
        let (mut counts, mut bytes) = (BTreeMap::new(), 0);
        for (mut group, amounts) in most_expensive_first(groups) {
            let (category, names) = group;
            let count = counts.entry(category).or_insert(0);
            *count += usize::from(!names[0].is_empty());
            if *count <= self.limit {
                bytes += FRAMING_BYTES + size_of_val(&*amounts) + names.map(str::len).iter().sum::<usize>();
            }
            if *count > self.limit || bytes > MAX_BYTES {
                let is_named = category == CostCategory::Unspecified;
                group = (if is_named { CostCategory::Other } else { category }, [""; 4]);
            }
            let sums = kept.entry(group).or_insert_with(|| vec![0.0; amounts.len()]);
            sums.iter_mut().zip(amounts).for_each(|(sum, amount)| *sum += amount);
        }
        kept
    }
}

/// By the sum of the days, and then by the current rate.
fn most_expensive_first(
    groups: BTreeMap<Group<'_>, Vec<f64>>,
) -> impl Iterator<Item = (Group<'_>, Vec<f64>)> {
    let cost =
        |amounts: &[f64]| amounts.split_last().map_or((0.0, 0.0), |(rate, days)| (days.iter().sum(), *rate));
    let ranked = groups.into_iter().map(|(group, amounts)| (cost(&amounts), group, amounts));
    ranked
        .sorted_by(|(a, ..), (b, ..)| f64::total_cmp(&b.0, &a.0).then(b.1.total_cmp(&a.1)))
        .map(|(_, group, amounts)| (group, amounts))
}

fn series(((category, names), mut dollars): (Group<'_>, Vec<f64>)) -> CostSeries {
    let [cluster_id, namespace, kind, name] = names.map(str::to_owned);
    let dollars_per_hour = dollars.pop().unwrap_or(0.0);
    CostSeries { category: category.into(), cluster_id, namespace, kind, name, dollars, dollars_per_hour }
}
