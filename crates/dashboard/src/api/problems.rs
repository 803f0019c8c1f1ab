//! The rules for what needs attention.

pub(super) mod finding;
mod pending;
mod policy;

use std::time::{Duration, SystemTime};

use bigfleet_inspect::remedy;
use bigfleet_proto::v1alpha1::CoordinatorStatusRequest;
use jiff::Timestamp;

use self::finding::{Finding, NAMED, Severity, counted, link};
use super::clusters::{self, SessionsQuery};
use super::machines::{self, MachinesQuery};
use super::needs::Needs;
use super::shards::Shard;
use super::workloads::Workload;
use crate::ask::{Ask, SourceState};
use crate::problem::Problem;
use crate::values::format_time;

const SLOW_CYCLE_SECONDS: f64 = 5.0;
const MAX_SKEW_SECONDS: f64 = 2.0;
const CERTIFICATE_WARNING: Duration = Duration::from_secs(14 * 24 * 3600);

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
                "a shard decides on the machines of its clusters, which keep running meanwhile; check it with `bigfleet ctl doctor`",
            )
            .since(&shard.as_of),
        ),
        (SourceState::Rebuilding, _) => {
            let cause =
                "this process, which decides on machines, has not read the provider's list of them yet";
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
        let mut finding =
            finding(Info, "is in a dry run", "it records what it would do, and executes nothing", "");
        "dry-run".clone_into(&mut finding.link);
        found.push(finding);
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
    found.extend(shard.policy.iter().flat_map(|policy| policy::of_shard(&shard.pod, policy)));
    found
}

async fn of_clusters(ask: &Ask, shards: &[Shard]) -> Result<Vec<Finding>, Problem> {
    let (query, mut found) = (SessionsQuery { limit: Some(NAMED), ..SessionsQuery::default() }, Vec::new());
    if shards.iter().any(|shard| shard.held_rollups != Some(0)) {
        for session in
            clusters::sessions(ask.clone(), SessionsQuery { held: true, ..query.clone() }).await?.sessions
        {
            let (cluster, held, limit) = (&session.cluster, session.held_rollups, session.held_rollups_limit);
            found.push(Finding::new(
                Severity::Warning,
                format!("Cluster {cluster}: a sudden drop in demand awaits confirmation ({held} of {limit})"),
                "its operator reports much less demand than before, and the earlier demand stays in force",
                "nothing, if the demand has really dropped: it is accepted when enough reports in a row agree",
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

async fn of_machines(ask: &Ask, failed: i64) -> Result<Option<Finding>, Problem> {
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
pub(super) async fn find(
    ask: &Ask,
    shards: &[Shard],
    unmet: &Needs,
    waiting: &[Workload],
    failed_machines: i64,
) -> Result<Vec<Finding>, Problem> {
    let mut found = Vec::from_iter(shards.iter().flat_map(of_shard));
    found.extend(of_clusters(ask, shards).await?);
    found.extend(of_machines(ask, failed_machines).await?);
    found.extend(pending::unreported(ask, shards).await?);
    found.extend(policy::of_clusters(shards));
    found.extend(pending::waiting(waiting, unmet, shards));
    if ask.scope.is_none() {
        found.extend(of_coordinator(ask).await);
        found.extend(of_certificate(ask));
    }
    found.sort_by_key(|finding| finding.severity);
    Ok(found)
}
