//! The fleet at a glance.

use std::collections::BTreeMap;

use bigfleet_inspect::cost::exact;
use bigfleet_types::MachineState;
use schemars::JsonSchema;
use serde::Serialize;

use super::clusters;
use super::machines::{self, MachinesQuery};
use super::needs::{self, NeedsQuery};
use super::problems;
use super::problems::finding::{Finding, NAMED, Severity};
use super::shards::{self, Shard};
use super::workloads::{self, Workload, WorkloadsQuery};
use crate::ask::{Ask, SourceState};
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::values::Amounts;

/// The workloads with pending pods that are searched for findings.
const SCANNED: u32 = 500;
const SHOWN: usize = 8;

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

    /// A shard's own totals cover all of its clusters, so those of a limited reader are counted here.
    async fn read(ask: &Ask, shards: &[Shard]) -> Result<Self, Problem> {
        let mut totals = Self::new(shards);
        if ask.scope.is_none() {
            return Ok(totals);
        }
        let machines = machines::facets(ask.clone(), MachinesQuery::default()).await?;
        let sessions = clusters::all_sessions(ask, "").await?;
        for counted in machines.facets.get("state").into_iter().flatten() {
            let mut names = MachineState::ALL.into_iter().map(MachineState::name);
            let state = names.find(|name| counted.value.as_deref() == Some(*name));
            totals.machines_by_state.extend(state.map(|state| (state, counted.count)));
        }
        (totals.machines, totals.dollars_per_hour) = (machines.total, machines.dollars_per_hour);
        totals.clusters =
            machines.total.map(|_| sessions.iter().map(|session| i64::from(session.connected)).sum());
        totals.demand_rows = machines.total.map(|_| sessions.iter().filter_map(|session| session.rows).sum());
        Ok(totals)
    }
}

pub(super) async fn totals(ask: Ask, _: NoParameters) -> Result<Totals, Problem> {
    Totals::read(&ask, &shards::read(&ask, "").await?).await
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
    /// Of the workloads that are known by name.
    pending_pods: Option<i64>,
    /// The workloads that have them.
    pending_workloads: Option<i64>,
    /// The first eight of those.
    waiting: Vec<Workload>,
    /// Why some workloads are not known by name.
    notes: Vec<String>,
}

pub(super) async fn overview(ask: Ask, _: NoParameters) -> Result<Overview, Problem> {
    let shards = shards::read(&ask, "").await?;
    let unmet = NeedsQuery { status: "unmet,waiting".to_owned(), limit: Some(NAMED), ..Default::default() };
    let unmet = needs::query(ask.clone(), unmet).await?;
    let pending = WorkloadsQuery { pending: true, limit: Some(SCANNED), ..Default::default() };
    let mut pending = Box::pin(workloads::list(ask.clone(), pending)).await?;
    let totals = Box::pin(Totals::read(&ask, &shards)).await?;
    let failed = totals.machines_by_state.get("Failed").copied().unwrap_or(0);
    let findings = Box::pin(problems::find(&ask, &shards, &unmet, &pending.workloads, failed)).await?;
    pending.workloads.truncate(SHOWN);
    let verdict = match findings.first().map(|finding| finding.severity) {
        _ if totals.shards == 0 => Verdict::Blind,
        Some(Severity::Critical | Severity::Warning) => Verdict::Degraded,
        Some(Severity::Info) | None => Verdict::Ok,
    };
    Ok(Overview {
        verdict,
        findings,
        totals,
        unmet_needs: unmet.total,
        deficit: unmet.deficit,
        pending_pods: pending.pending_pods,
        pending_workloads: pending.total,
        waiting: pending.workloads,
        notes: pending.notes,
    })
}
