//! The rules for what needs attention.

pub(super) mod finding;
mod pending;
mod policy;

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use bigfleet_inspect::remedy;
use bigfleet_proto::v1alpha1::{CoordinatorStatusRequest, ListRaftMembersRequest};
use jiff::Timestamp;

use self::finding::{Finding, NAMED, Severity, counted, link};
use super::clusters::{self, SessionsQuery};
use super::machines::{self, MachinesQuery};
use super::needs::Needs;
use super::shards::Shard;
use super::workloads::Workload;
use crate::ask::{Ask, SourceState};
use crate::problem::Problem;
use crate::values::{format_time, time};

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
    found.extend(of_health_rules(shard));
    found.extend(shard.policy.iter().flat_map(|policy| policy::of_shard(&shard.pod, policy)));
    found
}

/// The results of the shard's own rules, the first few of each kind.
fn of_health_rules(shard: &Shard) -> Vec<Finding> {
    let (mut found, mut counts) = (Vec::new(), BTreeMap::<&str, u32>::new());
    // `of_machines` says more about these.
    for problem in shard.problems.iter().filter(|problem| problem.kind != "failed_hosts") {
        let count = counts.entry(&problem.kind).or_default();
        *count += 1;
        let severity = if problem.is_failure { Severity::Critical } else { Severity::Warning };
        let (title, link) = match problem.cluster_id.as_str() {
            _ if *count > NAMED => continue,
            "" => (format!("{} ({})", problem.title, shard.pod), link("shard", &[("id", &shard.pod)])),
            cluster => (problem.title.clone(), link("cluster", &[("id", cluster)])),
        };
        let finding = Finding::new(severity, title, &problem.cause, &problem.remedy, link);
        found.push(finding.since(&time(problem.since_unix_nanos)));
    }
    found.extend(counts.into_iter().filter(|(_, count)| *count > NAMED).map(|(kind, count)| {
        let title = format!("{} with the problem {kind}", counted((count - NAMED).into(), "more cluster"));
        let cause = format!("shard {} reports them", shard.pod);
        Finding::new(
            Severity::Warning,
            title,
            cause,
            "`bigfleet ctl doctor` lists all",
            "clusters".to_owned(),
        )
    }));
    found
}

async fn of_clusters(ask: &Ask, shards: &[Shard]) -> Result<Vec<Finding>, Problem> {
    let (query, mut found) = (SessionsQuery { limit: Some(NAMED), ..SessionsQuery::default() }, Vec::new());
    if shards.iter().any(|shard| shard.held_rollups != Some(0)) {
        for session in clusters::sessions(ask.clone(), SessionsQuery { held: true, ..query }).await?.sessions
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

async fn of_replicas(ask: &Ask) -> Option<Finding> {
    let (list, _) = ask.app.fleet.ask_coordinator(ListRaftMembersRequest {}).await?.value?;
    let silent =
        Vec::from_iter(list.members.iter().filter(|member| !member.reachable).map(|member| &*member.name));
    let title = format!("{} of {} coordinator replicas do not answer", silent.len(), list.members.len());
    let (cause, remedy) = (
        format!("the leader does not reach {}", silent.join(", ")),
        "start them again, because without a majority the coordinator stops",
    );
    (!silent.is_empty())
        .then(|| Finding::new(Severity::Warning, title, cause, remedy, "coordinator".to_owned()))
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
        found.extend(of_replicas(ask).await);
        found.extend(of_certificate(ask));
    }
    found.sort_by_key(|finding| finding.severity);
    Ok(found)
}
