//! The fleet at a glance.

use std::collections::BTreeMap;

use bigfleet_inspect::cost::exact;
use schemars::JsonSchema;
use serde::Serialize;

use super::needs::{self, NeedsQuery};
use super::problems::{self, Finding, Severity};
use super::shards::{self, Shard};
use crate::ask::{Ask, SourceState};
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::values::Amounts;

/// Sums over the shards that have answered; null if none has.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Totals {
    /// Those that answer now.
    shards: usize,
    /// Those that are connected.
    clusters: Option<i64>,
    /// With Speculative slots.
    machines: Option<i64>,
    machines_by_state: BTreeMap<&'static str, i64>,
    dollars_per_hour: Option<f64>,
    demand_rows: Option<i64>,
    shortfalls: Option<i64>,
    /// Of the slowest shard.
    cycle_p99_seconds: Option<f64>,
    /// Over the last five minutes.
    actions_per_minute: Option<f64>,
}

fn total<N: std::ops::Add<Output = N>>(shards: &[Shard], of: impl Fn(&Shard) -> Option<N>) -> Option<N> {
    shards.iter().filter_map(of).reduce(N::add)
}

impl Totals {
    fn new(shards: &[Shard]) -> Self {
        let mut machines_by_state = BTreeMap::new();
        for (state, count) in shards.iter().flat_map(|shard| &shard.machines_by_state) {
            *machines_by_state.entry(*state).or_default() += count;
        }
        let rate = |shard: &Shard| {
            shard.actions_by_kind_rate_per_sec.values().copied().reduce(|sum, rate| sum + rate)
        };
        Self {
            shards: shards.iter().filter(|shard| shard.state == SourceState::Live).count(),
            clusters: total(shards, |shard| shard.active_sessions),
            machines: total(shards, |shard| shard.machines),
            machines_by_state,
            dollars_per_hour: total(shards, |shard| shard.dollars_per_hour).map(exact),
            demand_rows: total(shards, |shard| shard.demand_rows),
            shortfalls: total(shards, |shard| shard.shortfalls),
            cycle_p99_seconds: shards.iter().filter_map(|shard| shard.cycle_p99_seconds).reduce(f64::max),
            actions_per_minute: total(shards, rate).map(|rate| rate * 60.0),
        }
    }
}

pub(super) async fn totals(ask: Ask, _: NoParameters) -> Result<Totals, Problem> {
    Ok(Totals::new(&shards::read(&ask, "").await?))
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum Verdict {
    /// There is no warning or critical finding.
    Ok,
    Degraded,
    /// No shard has a current answer.
    Blind,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Overview {
    verdict: Verdict,
    /// The most severe first.
    findings: Vec<Finding>,
    totals: Totals,
    /// Needs that are unmet or waiting.
    unmet_needs: Option<i64>,
    /// What they lack together.
    deficit: Amounts,
}

pub(super) async fn overview(ask: Ask, _: NoParameters) -> Result<Overview, Problem> {
    let shards = shards::read(&ask, "").await?;
    let unmet =
        NeedsQuery { status: "unmet,waiting".to_owned(), limit: Some(problems::NAMED), ..Default::default() };
    let unmet = needs::query(ask.clone(), unmet).await?;
    let findings = problems::find(&ask, &shards, &unmet).await?;
    let totals = Totals::new(&shards);
    let verdict = match findings.first().map(|finding| finding.severity) {
        _ if totals.shards == 0 => Verdict::Blind,
        Some(Severity::Critical | Severity::Warning) => Verdict::Degraded,
        Some(Severity::Info) | None => Verdict::Ok,
    };
    Ok(Overview { verdict, findings, totals, unmet_needs: unmet.total, deficit: unmet.deficit })
}
