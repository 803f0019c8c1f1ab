//! The Go dashboard's FinOps snapshot: counts of machines by capacity type and interruption penalty.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::CapacityType;
use schemars::JsonSchema;
use serde::Serialize;

use super::{cost, history};
use crate::ask::Ask;
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::values;

type Counts = BTreeMap<String, i64>;

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct FinOps {
    totals: FinOpsTotals,
    capacity_types: Vec<&'static str>,
    /// Penalties in dollars, ascending, then `pinned` and `unset`.
    buckets: Vec<String>,
    configured_by_capacity_type: Counts,
    idle_by_capacity_type: Counts,
    /// By capacity type and bucket.
    configured: BTreeMap<String, Counts>,
    configured_by_bucket: Counts,
    /// Always null: demand is resources, not a number of machines.
    demand: Option<Counts>,
    action_rates_per_sec: BTreeMap<String, f64>,
    red_flags: Vec<RedFlag>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct FinOpsTotals {
    configured_machines: Option<i64>,
    idle_machines: Option<i64>,
    /// Always null, as `demand` is.
    demand_machines: Option<i64>,
    spot_configured_fraction: Option<f64>,
    pinned_configured_fraction: Option<f64>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct RedFlag {
    severity: &'static str,
    capacity_type: &'static str,
    bucket: &'static str,
    count: i64,
    message: &'static str,
}

pub(super) async fn snapshot(ask: Ask, _: NoParameters) -> Result<FinOps, Problem> {
    let answers = cost::read(&ask, String::new()).await?;
    let (mut configured, mut by_type, mut by_bucket, mut idle) =
        (BTreeMap::<_, Counts>::new(), Counts::new(), Counts::new(), Counts::new());
    let mut capacity_types = BTreeSet::new();
    for answer in cost::bodies(&answers) {
        for cell in answer.penalties.iter().flat_map(|facet| &facet.values) {
            let (capacity_type, bucket) = cell.value.split_once('/').unwrap_or_default();
            *configured.entry(capacity_type.to_owned()).or_default().entry(bucket.to_owned()).or_default() +=
                cell.count;
            *by_type.entry(capacity_type.to_owned()).or_default() += cell.count;
            *by_bucket.entry(bucket.to_owned()).or_default() += cell.count;
        }
    }
    let members = Vec::from_iter(answers.iter().map(|(member, _)| member.clone()));
    let totals = members.iter().filter_map(|member| member.status.as_ref()?.0.totals.as_ref());
    for cell in totals.flat_map(|totals| &totals.machines) {
        let capacity_type = values::capacity_type(cell.capacity_type);
        capacity_types.insert((capacity_type == CapacityType::Unspecified, capacity_type));
        if values::state_name(cell.state) == "Idle" {
            *idle.entry(capacity_type.name().to_owned()).or_default() += cell.count;
        }
    }
    let mut buckets = Vec::from_iter(by_bucket.keys().cloned());
    buckets.sort_by(|a, b| a.parse().unwrap_or(f64::INFINITY).total_cmp(&b.parse().unwrap_or(f64::INFINITY)));
    let total = |counts: &Counts| (!answers.is_empty()).then(|| counts.values().sum::<i64>());
    let share =
        |part: Option<&i64>| total(&by_type).map(|all| *part.unwrap_or(&0) as f64 / all.max(1) as f64);
    let pinned_on_spot =
        configured.get("Spot").and_then(|buckets| buckets.get("pinned")).map(|&count| RedFlag {
            severity: "danger",
            capacity_type: "Spot",
            bucket: "pinned",
            count,
            message: "pinned workloads run on spot machines",
        });
    Ok(FinOps {
        totals: FinOpsTotals {
            configured_machines: total(&by_type),
            idle_machines: total(&idle),
            demand_machines: None,
            spot_configured_fraction: share(by_type.get("Spot")),
            pinned_configured_fraction: share(by_bucket.get("pinned")),
        },
        capacity_types: capacity_types.into_iter().map(|(_, capacity_type)| capacity_type.name()).collect(),
        buckets,
        configured_by_capacity_type: by_type,
        idle_by_capacity_type: idle,
        configured,
        configured_by_bucket: by_bucket,
        demand: None,
        action_rates_per_sec: history::total_rates(history::recent(&ask, &members).await?.values()),
        red_flags: pinned_on_spot.into_iter().collect(),
    })
}
