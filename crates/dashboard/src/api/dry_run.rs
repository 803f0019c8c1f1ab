//! What shards in a dry run would have done.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_inspect::cost::exact;
use bigfleet_proto::v1alpha1::{ActionFilter, ListActionsRequest};
use schemars::JsonSchema;
use serde::Serialize;

use crate::ask::Ask;
use crate::merge;
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::values::{text, time};

/// The newest records that the report reads.
const RECORDS: i32 = 5000;

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct DryRun {
    /// The shards that are in a dry run.
    shards: Vec<String>,
    /// The time of the oldest record that is counted.
    since: Option<String>,
    /// Older records are left out.
    truncated: bool,
    /// Of all lines; null if no shard is in a dry run.
    dollars_per_hour_change: Option<f64>,
    lines: Vec<Intended>,
}

/// Machines by the last action that was intended for each.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Intended {
    cluster: Option<String>,
    kind: String,
    machines: usize,
    /// Positive for machines that would be created, negative for those that would be given back.
    dollars_per_hour_change: f64,
    /// The price of the machines, also where the action does not change what is paid.
    dollars_per_hour: f64,
}

pub(super) async fn report(ask: Ask, _: NoParameters) -> Result<DryRun, Problem> {
    let mut members = ask.shards("").await?;
    members.retain(|member| member.status.as_ref().is_some_and(|(status, _)| status.dry_run));
    let filter = Some(ActionFilter { outcomes: vec!["dryrun".to_owned()], ..ActionFilter::default() });
    let request = ListActionsRequest { page_size: RECORDS, filter, page_token: String::new() };
    let page = merge::page(&ask, &members, request, RECORDS, "").await?;
    // Nothing is executed, so a machine may be chosen many times; it would be paid for once.
    let (mut seen, mut sums) = (BTreeSet::new(), BTreeMap::<_, (usize, f64)>::new());
    for (_, record) in page.rows.iter().filter(|(shard, record)| seen.insert((shard, &record.machine_id))) {
        let (machines, dollars) = sums.entry((&record.cluster_id, &record.kind)).or_default();
        *machines += 1;
        *dollars += record.chosen.as_ref().map_or(0.0, |machine| machine.price_per_hour);
    }
    let line = |((cluster, kind), (machines, dollars)): ((&String, &String), (usize, f64))| {
        let change = match &**kind {
            "Provision" => dollars,
            "Delete" => -dollars,
            _ => 0.0,
        };
        Intended {
            cluster: text(cluster),
            kind: kind.clone(),
            machines,
            dollars_per_hour_change: exact(change),
            dollars_per_hour: exact(dollars),
        }
    };
    let lines = Vec::from_iter(sums.into_iter().map(line));
    Ok(DryRun {
        since: page.rows.last().and_then(|(_, record)| time(record.time_unix_nanos)),
        truncated: page.next.is_some(),
        dollars_per_hour_change: (!members.is_empty())
            .then(|| exact(lines.iter().map(|line| line.dollars_per_hour_change).sum())),
        shards: members.into_iter().map(|member| member.id).collect(),
        lines,
    })
}
