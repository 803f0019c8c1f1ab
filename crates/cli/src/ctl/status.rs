//! `bigfleet ctl status`.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{FleetTotals, GetStatusRequest, GetStatusResponse};
use bigfleet_types::MachineState;
use serde::Serialize;

use super::amounts::count;
use super::client::Shard;
use super::output::{self, field, fields};
use super::providers::Provider;
use super::{Context, sessions, time};
use crate::outcome::Outcome;

/// The status as JSON or YAML. Values that are not known yet are `None`.
#[derive(Serialize)]
struct Status {
    shard: String,
    version: String,
    epoch: i64,
    uptime_seconds: u64,
    config_digest: String,
    provider: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    providers: Vec<Provider>,
    list_age_seconds: Option<u64>,
    cycle: Option<i64>,
    cycle_age_seconds: Option<u64>,
    cycle_seconds: Option<f64>,
    phase_seconds: BTreeMap<String, f64>,
    paused: bool,
    dry_run: bool,
    halted: String,
    breakers: Vec<Breaker>,
    queued_actions: i64,
    operations_in_flight: i64,
    sessions: i64,
    totals: Option<Totals>,
    audit_records_lost: u64,
}

#[derive(Serialize)]
struct Breaker {
    cause: String,
    message: String,
    age_seconds: Option<u64>,
}

#[derive(Serialize)]
struct Totals {
    machines: BTreeMap<&'static str, i64>,
    dollars_per_hour: f64,
    demand_rows: i64,
    shortfalls: i64,
    held_rollups: i64,
    unreported_clusters: i64,
    unreported_pods: i64,
    clusters_with_unreported_pods: i64,
}

pub(super) async fn run(context: &Context) -> Outcome {
    let shard = Shard::new(context)?;
    let status = status(
        shard.ask("its status", "", async |client| client.get_status(GetStatusRequest {}).await).await?,
    );
    output::document(context.format, &status, || lines(&status))
}

fn totals(totals: FleetTotals) -> Totals {
    let mut machines = BTreeMap::new();
    for cell in totals.machines {
        let state = MachineState::from_number(cell.state).map_or("Unknown", MachineState::name);
        *machines.entry(state).or_default() += cell.count;
    }
    Totals {
        machines,
        dollars_per_hour: totals.dollars_per_hour,
        demand_rows: totals.demand_rows,
        shortfalls: totals.shortfalls,
        held_rollups: totals.held_rollups,
        unreported_clusters: totals.unreported_clusters,
        unreported_pods: totals.unreported_pods,
        clusters_with_unreported_pods: totals.clusters_with_unreported_pods,
    }
}

fn status(answer: GetStatusResponse) -> Status {
    let freshness = answer.freshness.unwrap_or_default();
    let age = |since| time::seconds_since(since, freshness.now_unix_nanos);
    let breakers = answer.breakers.into_iter().map(|breaker| Breaker {
        cause: breaker.cause,
        message: breaker.message,
        age_seconds: age(breaker.since_unix_nanos),
    });
    Status {
        shard: answer.shard_id,
        version: answer.version,
        epoch: answer.epoch,
        uptime_seconds: age(answer.started_unix_nanos).unwrap_or(0),
        config_digest: answer.config_digest,
        provider: answer.provider_address,
        providers: answer
            .providers
            .into_iter()
            .map(|row| Provider::new(row, freshness.now_unix_nanos))
            .collect(),
        list_age_seconds: age(answer.listed_unix_nanos),
        cycle: freshness.computed.then_some(freshness.cycle),
        cycle_age_seconds: age(freshness.computed_at_unix_nanos),
        cycle_seconds: answer.cycle_seconds,
        phase_seconds: answer.phase_seconds,
        paused: answer.paused,
        dry_run: answer.dry_run,
        halted: answer.halted,
        breakers: breakers.collect(),
        queued_actions: answer.queued_actions,
        operations_in_flight: answer.operations_in_flight,
        sessions: answer.sessions,
        totals: answer.totals.map(totals),
        audit_records_lost: answer.audit_records_lost,
    }
}

fn lines(status: &Status) -> Vec<String> {
    const UNKNOWN: &str = "not computed yet";
    let Status { shard, version, epoch, provider, queued_actions, operations_in_flight, sessions, .. } =
        status;
    let ago = |seconds: Option<u64>| {
        seconds.map_or("never".to_owned(), |seconds| format!("{} ago", time::span(seconds)))
    };
    let took =
        status.cycle_seconds.map(|seconds| format!(", took {:.1} ms", seconds * 1e3)).unwrap_or_default();
    let cycle = status.cycle.map(|cycle| format!("{cycle}, {}{took}", ago(status.cycle_age_seconds)));
    let halted =
        if status.halted.is_empty() { String::new() } else { format!("; halted: {}", status.halted) };
    let totals = status.totals.as_ref();
    let machines = totals.map(|totals| {
        let existing =
            totals.machines.iter().filter(|(state, _)| **state != MachineState::Speculative.name());
        let states = Vec::from_iter(existing.map(|(state, machines)| format!("{machines} {state}")));
        let states = if states.is_empty() { "none".to_owned() } else { states.join(", ") };
        let offered = totals.machines.get(MachineState::Speculative.name());
        let offered = offered.map(|machines| format!("; {machines} more can be bought")).unwrap_or_default();
        format!("{states}; ${:.2} an hour{offered}", totals.dollars_per_hour)
    });
    let demand = totals.map(|totals| {
        let groups = count(totals.demand_rows, "group");
        match totals.shortfalls {
            0 => format!("{groups} of similar pods; none lacks machines"),
            unmet => format!("{groups} of similar pods, {unmet} without enough machines; see `bigfleet ctl workloads --pending`"),
        }
    });
    let unreported = totals.filter(|totals| totals.unreported_pods > 0).map(|totals| {
        let place = format!(" in {}", count(totals.clusters_with_unreported_pods, "cluster"));
        sessions::unreported(totals.unreported_pods, &place)
    });
    let clusters = totals.map(|totals| {
        let counts = [
            (totals.held_rollups, "whose sudden drop in demand awaits confirmation"),
            (totals.unreported_clusters, "with machines and no report"),
        ];
        String::from_iter(
            counts.iter().filter(|(clusters, _)| *clusters > 0).map(|(n, what)| format!(", {n} {what}")),
        )
    });
    let lost = (status.audit_records_lost > 0).then(|| format!("{} records lost", status.audit_records_lost));
    let breakers = status.breakers.iter().map(|breaker| match breaker.age_seconds {
        Some(age) => format!("{} (for {})", breaker.message, time::span(age)),
        None => breaker.message.clone(),
    });
    let lines = [
        field(
            "Shard",
            format!("{shard}, version {version}, epoch {epoch}, up {}", time::span(status.uptime_seconds)),
        ),
        field("Provider", format!("{provider}, last listed its machines: {}", ago(status.list_age_seconds)))
            .filter(|_| status.providers.is_empty()),
        field("Cycle", cycle.as_deref().unwrap_or(UNKNOWN)),
        field("Machines", machines.as_deref().unwrap_or(UNKNOWN)),
        field("Demand", demand.as_deref().unwrap_or(UNKNOWN)),
        field("Problem", unreported.unwrap_or_default()),
        field("Clusters", format!("{sessions} connected{}", clusters.unwrap_or_default())),
        field("Actions", format!("{queued_actions} queued, {operations_in_flight} in flight{halted}")),
        field("Audit log", lost.unwrap_or_default()),
        field("Blocked by", if status.breakers.is_empty() { "nothing" } else { "" }),
    ];
    let providers = fields("Providers", status.providers.iter().map(ToString::to_string));
    lines.into_iter().flatten().chain(fields("Blocked by", breakers)).chain(providers).collect()
}
