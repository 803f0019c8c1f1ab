//! The status of each shard.

use std::collections::BTreeMap;

use bigfleet_inspect::remedy;
use bigfleet_proto::v1alpha1::{FleetTotals, GetStatusResponse, MachineCount, ShardProblem};
use schemars::JsonSchema;
use serde::Serialize;

use super::history::{self, ByShard, Recent};
use super::policy::ShardPolicy;
use crate::ask::{Ask, Member, SourceState};
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::values::{self, text, time};

/// Every figure is null until the shard has answered, and totals are until its first cycle and for a limited reader.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Shard {
    /// Its id; its address while that is unknown.
    pub(super) pod: String,
    pub(super) address: String,
    pub(super) state: SourceState,
    pub(super) error: Option<String>,
    /// When it last answered.
    pub(super) as_of: Option<String>,
    version: Option<String>,
    epoch: Option<i64>,
    pub(super) started_at: Option<String>,
    config_digest: Option<String>,
    provider_address: Option<String>,
    /// When the provider's last List was applied.
    listed_at: Option<String>,
    cycle: Option<i64>,
    pub(super) cycle_at: Option<String>,
    pub(super) cycle_interval_seconds: Option<f64>,
    /// Of the last cycle.
    cycle_seconds: Option<f64>,
    phase_seconds: BTreeMap<String, f64>,
    /// The highest of the last five minutes.
    pub(super) cycle_p99_seconds: Option<f64>,
    /// By how much its clock is ahead of the dashboard's.
    pub(super) clock_skew_seconds: Option<f64>,
    pub(super) paused: Option<bool>,
    pub(super) dry_run: Option<bool>,
    /// Why no action starts.
    halted: Option<String>,
    pub(super) breakers: Vec<Breaker>,
    /// The overview lists them.
    #[serde(skip)]
    pub(super) problems: Vec<ShardProblem>,
    pub(super) limits: Option<SafetyLimits>,
    /// Null without a fleet policy, and for a limited reader.
    pub(super) policy: Option<ShardPolicy>,
    queued_actions: Option<i64>,
    operations_in_flight: Option<i64>,
    pub(super) audit_records_lost: Option<u64>,
    pub(super) active_sessions: Option<i64>,
    /// With Speculative slots.
    pub(super) machines: Option<i64>,
    pub(super) machines_by_state: BTreeMap<&'static str, i64>,
    machines_by_capacity_type: BTreeMap<&'static str, i64>,
    pub(super) dollars_per_hour: Option<f64>,
    pub(super) demand_rows: Option<i64>,
    pub(super) shortfalls: Option<i64>,
    pub(super) held_rollups: Option<i64>,
    /// Pending pods that nothing reports as demand.
    pub(super) unreported_pods: Option<i64>,
    pub(super) actions_by_kind_rate_per_sec: BTreeMap<String, f64>,
    /// Always null: percentiles of phases are in the metrics only.
    cycle_p99_by_phase_seconds: Option<BTreeMap<String, f64>>,
    /// Always null: this engine has no optimistic concurrency.
    occ_committed_per_sec: Option<f64>,
    /// Always null.
    occ_conflict_per_sec: Option<f64>,
}

/// Something that holds back the actions of more than one Need.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Breaker {
    pub(super) cause: String,
    pub(super) message: String,
    pub(super) remedy: &'static str,
    pub(super) since: Option<String>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct SafetyLimits {
    /// The share of a cluster's machines that may be reclaimed in 10 s; 0 for no limit.
    reclaim_cap_fraction: f64,
    reclaim_after_seconds: f64,
    empty_rollup_guard: bool,
}

pub(super) fn breakers(status: &GetStatusResponse) -> impl Iterator<Item = Breaker> {
    status.breakers.iter().map(|open| Breaker {
        cause: open.cause.clone(),
        message: open.message.clone(),
        remedy: remedy::for_obstacle(&open.cause),
        since: time(open.since_unix_nanos),
    })
}

fn machines_by(
    totals: Option<&FleetTotals>,
    name: impl Fn(&MachineCount) -> &'static str,
) -> BTreeMap<&'static str, i64> {
    let mut counts = BTreeMap::new();
    totals
        .iter()
        .flat_map(|totals| &totals.machines)
        .for_each(|cell| *counts.entry(name(cell)).or_default() += cell.count);
    counts
}

impl Shard {
    fn new(ask: &Ask, member: &Member, recent: Recent) -> Self {
        let source = ask.source("shard", &member.id);
        let status = member.status.as_ref().map(|(status, _)| &**status);
        let totals = status.and_then(|status| status.totals.as_ref());
        let freshness = status.and_then(|status| status.freshness);
        let skew = member
            .status
            .as_ref()
            .zip(freshness)
            .map(|((_, at), theirs)| (theirs.now_unix_nanos - values::nanos(*at)) as f64 / 1e9);
        let state = match source.as_ref().map_or(SourceState::Missing, |source| source.state) {
            // The row shows the last status, even if another request to the shard never had an answer.
            SourceState::Missing if totals.is_some() => SourceState::Stale,
            state => state,
        };
        Self {
            pod: member.id.clone(),
            address: member.shard.address.clone(),
            state,
            error: source.and_then(|source| source.error),
            as_of: member.status.as_ref().map(|(_, at)| values::format_time(*at)),
            version: status.map(|status| status.version.clone()),
            epoch: status.map(|status| status.epoch),
            started_at: status.and_then(|status| time(status.started_unix_nanos)),
            config_digest: status.map(|status| status.config_digest.clone()),
            provider_address: status.map(bigfleet_inspect::providers::addresses),
            listed_at: status.and_then(|status| time(status.listed_unix_nanos)),
            cycle: freshness.map(|freshness| freshness.cycle),
            cycle_at: freshness.and_then(|freshness| time(freshness.computed_at_unix_nanos)),
            cycle_interval_seconds: status.map(|status| status.cycle_interval_seconds),
            cycle_seconds: status.and_then(|status| status.cycle_seconds),
            phase_seconds: status.map(|status| status.phase_seconds.clone()).unwrap_or_default(),
            cycle_p99_seconds: recent.cycle_p99_seconds,
            clock_skew_seconds: skew.map(f64::round),
            paused: status.map(|status| status.paused),
            dry_run: status.map(|status| status.dry_run),
            halted: status.and_then(|status| text(&status.halted)),
            breakers: status.into_iter().flat_map(breakers).collect(),
            problems: status.map(|status| status.problems.clone()).unwrap_or_default(),
            limits: status.and_then(|status| status.limits).map(|limits| SafetyLimits {
                reclaim_cap_fraction: limits.reclaim_cap_fraction,
                reclaim_after_seconds: limits.reclaim_after_seconds,
                empty_rollup_guard: limits.empty_rollup_guard,
            }),
            policy: status.and_then(|status| ShardPolicy::new(status.policy.as_ref()?)),
            queued_actions: status.map(|status| status.queued_actions),
            operations_in_flight: status.map(|status| status.operations_in_flight),
            audit_records_lost: status.map(|status| status.audit_records_lost),
            active_sessions: status.filter(|_| ask.scope.is_none()).map(|status| status.sessions),
            machines: totals.map(|totals| totals.machines.iter().map(|cell| cell.count).sum()),
            machines_by_state: machines_by(totals, |cell| values::state_name(cell.state)),
            machines_by_capacity_type: machines_by(totals, |cell| {
                values::capacity_type(cell.capacity_type).name()
            }),
            dollars_per_hour: totals.map(|totals| totals.dollars_per_hour),
            demand_rows: totals.map(|totals| totals.demand_rows),
            shortfalls: totals.map(|totals| totals.shortfalls),
            held_rollups: totals.map(|totals| totals.held_rollups),
            unreported_pods: totals.map(|totals| totals.unreported_pods),
            actions_by_kind_rate_per_sec: recent.actions_per_second,
            cycle_p99_by_phase_seconds: None,
            occ_committed_per_sec: None,
            occ_conflict_per_sec: None,
        }
    }
}

pub(super) async fn read(ask: &Ask, only: &str) -> Result<Vec<Shard>, Problem> {
    let members = ask.shards(only).await?;
    let mut recent = history::recent(ask, &members).await?;
    Ok(members
        .iter()
        .map(|member| Shard::new(ask, member, recent.remove(&member.id).unwrap_or_default()))
        .collect())
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Shards {
    shards: Vec<Shard>,
}

pub(super) async fn list(ask: Ask, _: NoParameters) -> Result<Shards, Problem> {
    Ok(Shards { shards: read(&ask, "").await? })
}

pub(super) async fn detail(ask: Ask, ByShard { pod }: ByShard) -> Result<Shard, Problem> {
    read(&ask, &pod).await?.pop().ok_or_else(|| ask.absent(format!("there is no shard {pod:?}")))
}
