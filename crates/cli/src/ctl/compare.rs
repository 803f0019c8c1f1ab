//! `bigfleet ctl compare`.

use anyhow::anyhow;
use bigfleet_inspect::comparison::{ComparedPool, Period};
use bigfleet_proto::v1alpha1::GetComparisonRequest;
use clap::ArgMatches;
use serde::Serialize;
use tonic::Code;

use super::amounts::money;
use super::client::Shard;
use super::output::{self, Format, List, optional};
use super::{Context, text};
use crate::outcome::Outcome;

const HEADERS: [&str; 12] = [
    "CLUSTER",
    "POOL",
    "MANAGER",
    "HOURS",
    "GAP",
    "CORES",
    "$/H",
    "$/CORE",
    "EVICTIONS",
    "WAIT",
    "SLOW",
    "RESULT",
];

/// One line of the table.
#[derive(Serialize)]
struct Row<'a> {
    pool: &'a ComparedPool,
    manager: &'static str,
    period: &'a Period,
    is_last: bool,
}

fn cells(Row { pool, manager, period, is_last }: &Row<'_>) -> [String; HEADERS.len()] {
    let tenths = |value: f64| format!("{value:.1}");
    [
        pool.cluster.clone(),
        pool.pool.clone(),
        (*manager).to_owned(),
        tenths(period.hours),
        tenths(period.gap_hours),
        optional(period.requested_cores.map(tenths)),
        optional(period.dollars_per_hour.map(money)),
        optional(period.dollars_per_core_hour.map(money)),
        optional(period.eviction_rate.map(tenths)),
        optional(period.mean_wait_seconds.map(|seconds| format!("{seconds:.1}s"))),
        optional(period.long_waits.map(|share| format!("{:.1}%", 100.0 * share))),
        if *is_last { pool.verdict.clone() } else { String::new() },
    ]
}

fn rows(pool: &ComparedPool) -> impl Iterator<Item = Row<'_>> {
    let periods =
        [("Karpenter", &pool.karpenter, pool.bigfleet.is_none()), ("BigFleet", &pool.bigfleet, true)];
    periods.into_iter().filter_map(move |(manager, period, is_last)| {
        Some(Row { pool, manager, period: period.as_ref()?, is_last })
    })
}

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let (shard, request) =
        (Shard::new(context)?, GetComparisonRequest { cluster_id: text(matches, "cluster") });
    let answer = match shard.call_workloads(async |client| client.get_comparison(request.clone()).await).await
    {
        Ok(answer) => answer,
        Err(status) if status.code() == Code::Unimplemented => {
            return Err(anyhow!("shard {} records no comparison; upgrade it", context.shard_label).into());
        }
        Err(status) => return Err(shard.failure("its comparison", &request.cluster_id, status).await),
    };
    let pools = Vec::from_iter(answer.pools.iter().map(ComparedPool::from));
    if context.format != Format::Table {
        return output::document(context.format, &pools, Vec::new);
    }
    let mut list = List::new(context, HEADERS);
    list.page(&Vec::from_iter(pools.iter().flat_map(rows)), cells)?;
    list.finish()?;
    let savings = Vec::from_iter(pools.iter().filter_map(|pool| pool.saving_per_hour));
    if pools.is_empty() {
        context.hint("no cluster has reported a NodePool of Karpenter");
    } else if !savings.is_empty() {
        let (count, sum) = (savings.len(), money(savings.iter().sum()));
        context.hint(&format!(
            "{count} of {} pools can be compared, and together save ${sum} an hour",
            pools.len()
        ));
    }
    Ok(())
}
