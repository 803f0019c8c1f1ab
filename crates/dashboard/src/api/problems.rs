//! The rules for what needs attention.

use std::time::{Duration, SystemTime};

use bigfleet_inspect::{describe, remedy};
use bigfleet_proto::v1alpha1::CoordinatorStatusRequest;
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::Serialize;

use super::clusters::{self, SessionsQuery};
use super::machines::{self, MachinesQuery};
use super::needs::Needs;
use super::shards::Shard;
use crate::ask::{Ask, SourceState};
use crate::problem::Problem;
use crate::values::format_time;

/// Findings of one kind that are listed singly.
pub(super) const NAMED: u32 = 5;
const SLOW_CYCLE_SECONDS: f64 = 5.0;
const MAX_SKEW_SECONDS: f64 = 2.0;
const CERTIFICATE_WARNING: Duration = Duration::from_secs(14 * 24 * 3600);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum Severity {
    Critical,
    Warning,
    Info,
}

/// Something that needs attention.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Finding {
    pub(super) severity: Severity,
    title: String,
    cause: String,
    remedy: Option<String>,
    since: Option<String>,
    /// The screen with the details, relative to the dashboard's base path.
    link: String,
}

impl Finding {
    fn new(severity: Severity, title: String, cause: impl ToString, remedy: &str, link: String) -> Self {
        let remedy = (!remedy.is_empty()).then(|| remedy.to_owned());
        Self { severity, title, cause: cause.to_string(), remedy, since: None, link }
    }

    fn since(self, since: &Option<String>) -> Self {
        Self { since: since.clone(), ..self }
    }
}

pub(super) fn link(screen: &str, parameters: &[(&str, &str)]) -> String {
    format!("{screen}?{}", serde_urlencoded::to_string(parameters).unwrap_or_default())
}

fn counted(count: i64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

fn of_shard(shard: &Shard) -> Vec<Finding> {
    use Severity::{Critical, Info, Warning};
    let finding = |severity, title: &str, cause: &str, remedy| {
        Finding::new(
            severity,
            format!("Shard {} {title}", shard.pod),
            cause,
            remedy,
            link("shard", &[("id", &shard.pod)]),
        )
    };
    let mut found = Vec::from_iter(match (shard.state, shard.error.as_deref()) {
        (_, Some(error)) => Some(
            finding(
                Critical,
                "does not answer",
                error,
                "clusters keep running meanwhile; check the shard with `bigfleet ctl doctor`",
            )
            .since(&shard.as_of),
        ),
        (SourceState::Rebuilding, _) => {
            let cause =
                "it has not had its first List from the provider, so its machines and Needs are unknown";
            Some(
                finding(Warning, "is rebuilding", cause, "if this lasts, check the provider")
                    .since(&shard.started_at),
            )
        }
        _ => None,
    });
    if shard.paused == Some(true) {
        found.push(finding(
            Warning,
            "is paused",
            "it decides, and executes nothing",
            remedy::for_obstacle("paused"),
        ));
    }
    if shard.dry_run == Some(true) {
        let finding =
            finding(Info, "is in a dry run", "it records what it would do, and executes nothing", "");
        found.push(Finding { link: "dry-run".to_owned(), ..finding });
    }
    let breakers = shard.breakers.iter().filter(|breaker| !matches!(&*breaker.cause, "paused" | "dry_run"));
    for breaker in breakers.take(NAMED as usize) {
        let severity = if matches!(&*breaker.cause, "fenced" | "provider_down") { Critical } else { Warning };
        let title = format!("holds back actions: {}", breaker.cause.replace('_', " "));
        found.push(finding(severity, &title, &breaker.message, breaker.remedy).since(&breaker.since));
    }
    if let Some(seconds) = shard.cycle_p99_seconds.filter(|seconds| *seconds > SLOW_CYCLE_SECONDS) {
        let cause = format!("a cycle took {seconds:.1} s within the last five minutes");
        found.push(finding(
            Warning,
            "decides slowly",
            &cause,
            "give it more CPU, or move clusters to another shard",
        ));
    }
    if let Some(seconds) = shard.clock_skew_seconds.filter(|seconds| seconds.abs() > MAX_SKEW_SECONDS) {
        let cause = format!("it differs from the dashboard's by {seconds} s, and so do the ages shown");
        found.push(finding(Info, "has another time", &cause, "synchronise the clocks"));
    }
    if let Some(lost) = shard.audit_records_lost.filter(|lost| *lost > 0) {
        let cause = format!("{lost} could not be written to its audit log");
        found.push(finding(Warning, "has lost audit records", &cause, "check the disk of its --audit-log"));
    }
    found
}

async fn of_clusters(ask: &Ask, shards: &[Shard]) -> Result<Vec<Finding>, Problem> {
    let (query, mut found) = (SessionsQuery { limit: Some(NAMED), ..SessionsQuery::default() }, Vec::new());
    if shards.iter().any(|shard| shard.held_rollups.is_some_and(|held| held > 0)) {
        for session in
            clusters::sessions(ask.clone(), SessionsQuery { held: true, ..query.clone() }).await?.sessions
        {
            let (cluster, held, limit) = (&session.cluster, session.held_rollups, session.held_rollups_limit);
            found.push(Finding::new(
                Severity::Warning,
                format!("Cluster {cluster}: roll-up held {held} of {limit}"),
                "its latest roll-up is much smaller than the one before, which stays in force",
                "nothing, if the demand has really dropped: it is accepted when enough roll-ups in a row agree",
                link("cluster", &[("id", cluster)]),
            ));
        }
    }
    let silent = clusters::sessions(ask.clone(), SessionsQuery { disconnected: true, ..query }).await?;
    let cause = "its last demand stays in force, and no machine can join or leave it";
    let finding =
        |title, link| Finding::new(Severity::Warning, title, cause, remedy::for_obstacle("no_session"), link);
    for session in &silent.sessions {
        let cluster = &session.cluster;
        found.push(
            finding(format!("Cluster {cluster} is disconnected"), link("cluster", &[("id", cluster)]))
                .since(&session.since),
        );
    }
    if let Some(more) = silent.total.map(|total| total - i64::from(NAMED)).filter(|more| *more > 0) {
        found.push(finding(
            format!("Disconnected: {}", counted(more, "more cluster")),
            link("clusters", &[("disconnected", "true")]),
        ));
    }
    Ok(found)
}

async fn of_machines(ask: &Ask, shards: &[Shard]) -> Result<Option<Finding>, Problem> {
    let failed: i64 = shards.iter().filter_map(|shard| shard.machines_by_state.get("Failed")).sum();
    if failed == 0 {
        return Ok(None);
    }
    let query = MachinesQuery { state: "Failed".to_owned(), limit: Some(1), ..MachinesQuery::default() };
    let first = machines::list(ask.clone(), query).await?.machines.pop();
    let cause = first.as_ref().map(|machine| {
        format!(
            "machine {}: {}",
            machine.id,
            machine.last_error.as_deref().unwrap_or("the provider gives no error")
        )
    });
    let remedy = first.as_ref().and_then(|machine| machine.remedy.as_deref()).unwrap_or_default();
    let (title, link) = (counted(failed, "Failed machine"), link("machines", &[("state", "Failed")]));
    let finding = Finding::new(Severity::Warning, title, cause.unwrap_or_default(), remedy, link);
    Ok(Some(finding.since(&first.and_then(|machine| machine.since))))
}

fn of_needs(unmet: &Needs, shards: &[Shard]) -> Vec<Finding> {
    let mut found = Vec::new();
    for need in &unmet.needs {
        let shard = shards.iter().find(|shard| shard.pod == need.shard);
        let age = shard
            .and_then(|shard| shard.cycle_interval_seconds)
            .map(|interval| interval * f64::from(need.age_cycles_unmet));
        let since = age
            .and_then(|age| Timestamp::now().checked_sub(Duration::try_from_secs_f64(age).ok()?).ok())
            .map(format_time);
        let lack = match describe::vector(&need.residual_deficit) {
            missing if missing.is_empty() => format!("waits for machines for {}", need.shape),
            missing => format!("lacks {missing}"),
        };
        // The pause or the dry run is the finding; its Needs only wait for it.
        let is_intended = need.status == "waiting"
            && shard.is_some_and(|shard| shard.paused == Some(true) || shard.dry_run == Some(true));
        let finding = Finding::new(
            if is_intended { Severity::Info } else { Severity::Warning },
            format!("Cluster {} {lack} at priority {}", need.cluster_id, need.priority),
            &need.cause,
            need.remedies.first().unwrap_or(&""),
            link("need", &[("shard", &need.shard), ("cluster", &need.cluster_id), ("key", &need.key)]),
        );
        found.push(finding.since(&need.held_up_since.clone().or(since)));
    }
    if let Some(more) = unmet.total.map(|total| total - i64::from(NAMED)).filter(|more| *more > 0) {
        let (title, link) = (
            format!("Without machines: {}", counted(more, "more Need")),
            link("needs", &[("status", "unmet,waiting")]),
        );
        found.push(Finding::new(
            Severity::Warning,
            title,
            "these have the same or a lower priority",
            "",
            link,
        ));
    }
    found
}

/// The coordinator is not recorded as a source here: without it, the overview's figures are still current.
async fn of_coordinator(ask: &Ask) -> Option<Finding> {
    let (status, since) = ask.app.fleet.ask_coordinator(CoordinatorStatusRequest {}).await?.failure?;
    let remedy = "shards keep working meanwhile; check the replicas with `bigfleet ctl coordinator-status`";
    let title = "The coordinator is unreachable".to_owned();
    let finding = Finding::new(Severity::Warning, title, status.message(), remedy, "coordinator".to_owned());
    Some(finding.since(&Some(format_time(since))))
}

fn of_certificate(ask: &Ask) -> Option<Finding> {
    let (begin, end) = ask.app.fleet.tls.as_ref()?.certificate().validity?;
    // Short-lived certificates are always close to their end.
    let warning = CERTIFICATE_WARNING.min(end.duration_since(begin).unwrap_or_default() / 5);
    let cause = format!("it is valid until {}", Timestamp::try_from(end).ok()?);
    let title = "The dashboard's certificate expires soon".to_owned();
    (end < SystemTime::now() + warning)
        .then(|| Finding::new(Severity::Warning, title, cause, "replace its --tls-cert", "about".to_owned()))
}

/// The most severe first.
pub(super) async fn find(ask: &Ask, shards: &[Shard], unmet: &Needs) -> Result<Vec<Finding>, Problem> {
    let mut found = Vec::from_iter(shards.iter().flat_map(of_shard));
    found.extend(of_clusters(ask, shards).await?);
    found.extend(of_machines(ask, shards).await?);
    found.extend(of_needs(unmet, shards));
    found.extend(of_coordinator(ask).await);
    found.extend(of_certificate(ask));
    found.sort_by_key(|finding| finding.severity);
    Ok(found)
}
