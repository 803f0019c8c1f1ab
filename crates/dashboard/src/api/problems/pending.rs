//! Findings about pods that wait. They name workloads, and Needs only where a cluster reports no names.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_inspect::describe;
use bigfleet_inspect::pending::{REPORT_PODS, is_reservation};
use jiff::Timestamp;

use super::finding::{Finding, NAMED, Severity, counted, link};
use crate::api::clusters;
use crate::api::needs::{Need, Needs};
use crate::api::shards::Shard;
use crate::api::workloads::Workload;
use crate::ask::Ask;
use crate::problem::Problem;
use crate::values::format_time;

/// The pause or the dry run is the finding; pods only wait for it.
fn is_suspended(shards: &[Shard], id: &str) -> bool {
    shards.iter().any(|shard| shard.pod == id && (shard.paused == Some(true) || shard.dry_run == Some(true)))
}

pub(super) async fn unreported(ask: &Ask, shards: &[Shard]) -> Result<Vec<Finding>, Problem> {
    // A limited reader has no totals.
    if ask.scope.is_none() && shards.iter().all(|shard| shard.unreported_pods.unwrap_or(0) == 0) {
        return Ok(Vec::new());
    }
    let mut sessions = clusters::all_sessions(ask, "").await?;
    sessions.retain(|session| session.unreported_pods > 0);
    let finding = |title, link| {
        Finding::new(
            Severity::Critical,
            title,
            "no machine will come for them: the operator runs without --pod-demand, and no pod controller has written \
             their CapacityRequests",
            REPORT_PODS,
            link,
        )
    };
    let mut found = Vec::from_iter(sessions.iter().take(NAMED as usize).map(|session| {
        let (cluster, pods) = (&session.cluster, counted(session.unreported_pods, "Pending pod"));
        finding(
            format!("Cluster {cluster} has {pods} that nothing reports"),
            link("cluster", &[("id", cluster)]),
        )
    }));
    let more = i64::try_from(sessions.len() - found.len()).unwrap_or(i64::MAX);
    if more > 0 {
        let title = format!("Pending pods that nothing reports: {}", counted(more, "more cluster"));
        found.push(finding(title, "clusters".to_owned()));
    }
    Ok(found)
}

fn has_unmet_needs(unmet: &Needs, cluster: &str) -> bool {
    unmet.facets.get("cluster").into_iter().flatten().any(|count| count.value.as_deref() == Some(cluster))
}

/// Workloads of one cluster that wait for the same, with their pods.
type Groups<'a> = BTreeMap<(Severity, &'a str, &'a str), (Vec<&'a Workload>, i64)>;

fn groups<'a>(waiting: &'a [Workload], unmet: &Needs, shards: &[Shard]) -> Groups<'a> {
    let mut groups = Groups::new();
    for workload in waiting {
        for pods in &workload.pending {
            let severity = match &*pods.state {
                // Headroom yields to pods by design.
                "no-machine" if workload.kind == "CapacityBuffer" => Severity::Info,
                "machine-delayed" if is_suspended(shards, &workload.shard) => Severity::Info,
                "no-machine" | "machine-delayed" => Severity::Warning,
                "cannot-help" if has_unmet_needs(unmet, &workload.cluster) => Severity::Warning,
                // They are excluded from the demand on purpose.
                "cannot-help" => Severity::Info,
                _ => continue,
            };
            let (workloads, count) = groups.entry((severity, &workload.cluster, &pods.message)).or_default();
            workloads.push(workload);
            *count += pods.count;
        }
    }
    groups
}

fn of_workloads(groups: &Groups<'_>, unmet: &Needs, shards: &[Shard]) -> Vec<Finding> {
    let mut found = Vec::new();
    for ((severity, cluster, message), (workloads, pods)) in groups.iter().take(NAMED as usize) {
        let Some((first, others)) = workloads.split_first() else { continue };
        let (name, pods) = (format!("{}/{}", first.namespace, first.name), counted(*pods, "pending pod"));
        let (title, link) = if others.is_empty() {
            let parts = [
                ("cluster", *cluster),
                ("namespace", &*first.namespace),
                ("kind", &*first.kind),
                ("name", &*first.name),
            ];
            let state =
                if is_reservation(&first.kind) { "lacks room".to_owned() } else { format!("has {pods}") };
            (format!("{} {name} {state} in cluster {cluster}", first.kind), link("workload", &parts))
        } else {
            let others = counted(others.len().try_into().unwrap_or(i64::MAX), "more workload");
            let title = format!("{name} and {others} have {pods} in cluster {cluster}");
            (title, link("workloads", &[("cluster", cluster), ("pending", "true")]))
        };
        let needs =
            unmet.needs.iter().filter(|need| need.cluster_id == *cluster && need.pending_pods > Some(0));
        let since = needs.filter_map(|need| waits_since(need, shards)).min();
        found.push(Finding::new(*severity, title, message.trim_end_matches('.'), "", link).since(&since));
    }
    if let Some((severity, ..)) = groups.keys().nth(NAMED as usize) {
        let (title, link) =
            ("More workloads have pending pods".to_owned(), link("workloads", &[("pending", "true")]));
        found.push(Finding::new(*severity, title, "the list says what each of them waits for", "", link));
    }
    found
}

fn waits_since(need: &Need, shards: &[Shard]) -> Option<String> {
    let shard = shards.iter().find(|shard| shard.pod == need.shard);
    let age = shard
        .and_then(|shard| shard.cycle_interval_seconds)
        .map(|interval| interval * f64::from(need.age_cycles_unmet));
    let since = age
        .and_then(|age| Timestamp::now().checked_sub(Duration::try_from_secs_f64(age).ok()?).ok())
        .map(format_time);
    need.held_up_since.clone().or(since)
}

fn of_need(need: &Need, shards: &[Shard]) -> Finding {
    let lack = match describe::vector(&need.residual_deficit) {
        missing if missing.is_empty() => format!("waits for machines for {}", need.shape),
        missing => format!("lacks {missing}"),
    };
    let is_intended = need.status == "waiting" && is_suspended(shards, &need.shard);
    let finding = Finding::new(
        if is_intended { Severity::Info } else { Severity::Warning },
        format!("Cluster {} {lack} at priority {}", need.cluster_id, need.priority),
        &need.cause,
        need.remedies.first().unwrap_or(&""),
        link("need", &[("shard", &need.shard), ("cluster", &need.cluster_id), ("key", &need.key)]),
    );
    finding.since(&waits_since(need, shards))
}

pub(super) fn waiting(workloads: &[Workload], unmet: &Needs, shards: &[Shard]) -> Vec<Finding> {
    let groups = groups(workloads, unmet, shards);
    let is_named = |cluster: &str, severity| groups.keys().any(|key| key.1 == cluster && key.0 <= severity);
    let mut found = of_workloads(&groups, unmet, shards);
    for need in &unmet.needs {
        let finding = of_need(need, shards);
        // Demand without pods, such as a CapacityRequest for headroom, has no workload.
        if !(need.pending_pods.unwrap_or(0) > 0 && is_named(&need.cluster_id, finding.severity)) {
            found.push(finding);
        }
    }
    let is_unnamed = |cluster: &str| !is_named(cluster, Severity::Info);
    let counts = unmet.facets.get("cluster").into_iter().flatten();
    let counts = counts.filter(|count| is_unnamed(count.value.as_deref().unwrap_or_default()));
    let listed = unmet.needs.iter().filter(|need| is_unnamed(&need.cluster_id)).map(|_| 1);
    let more = counts.map(|count| count.count).sum::<i64>() - listed.sum::<i64>();
    if more > 0 {
        found.push(Finding::new(
            Severity::Warning,
            format!("Without machines: {} of pods", counted(more, "more group")),
            "these have the same or a lower priority",
            "",
            link("needs", &[("status", "unmet,waiting")]),
        ));
    }
    found
}
