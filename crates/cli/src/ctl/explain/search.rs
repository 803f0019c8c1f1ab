//! Finds the one pod, workload or node that a name stands for.

use anyhow::anyhow;
use bigfleet_proto::v1alpha1::{ListWorkloadsRequest, PodMatch, WorkloadRow};

use super::subject::{Query, Target};
use crate::ctl::client::{self, Shard};
use crate::ctl::{Context, machines, nodes, workloads};
use crate::outcome::Failure;

/// The most workloads or nodes that one search reads.
const SEARCHED: usize = 20_000;
const LISTED: usize = 10;
const SUGGESTED: usize = 5;

pub(super) enum Found {
    Pod(workloads::Row, PodMatch),
    Workload(workloads::Row),
    Node(Box<machines::Row>),
}

impl Found {
    fn workload(&self) -> Option<&workloads::Row> {
        match self {
            Self::Pod(workload, _) | Self::Workload(workload) => Some(workload),
            Self::Node(_) => None,
        }
    }

    /// Whether only the beginning of a pod's name matches.
    fn is_guess(&self) -> bool {
        matches!(self, Self::Pod(_, pod) if !pod.exact)
    }

    /// The arguments that select it and nothing else.
    fn arguments(&self, name: &str) -> String {
        match self {
            Self::Pod(of, _) => format!("{}/pod/{name} --cluster {}", of.namespace, of.cluster),
            Self::Workload(row) => {
                format!("{} --cluster {}", path(&row.namespace, &row.kind, name), row.cluster)
            }
            Self::Node(row) => format!("machine/{} (a node of {})", row.id, row.cluster),
        }
    }
}

fn path(namespace: &str, kind: &str, name: &str) -> String {
    format!("{namespace}/{}/{name}", kind.to_ascii_lowercase())
}

fn in_scope(query: &Query) -> ListWorkloadsRequest {
    let (cluster_ids, namespace) = (client::clusters(&query.cluster), query.namespace.clone());
    ListWorkloadsRequest { cluster_ids, namespace, ..ListWorkloadsRequest::default() }
}

/// # Errors
/// Nothing has the name, or several things have it. The message lists similar names or the candidates.
pub(super) async fn find(context: &Context, shard: &Shard<'_>, query: &Query) -> Result<Found, Failure> {
    let mut found = candidates(shard, query).await?;
    if found.len() > 1
        && let Some(kubectl) = &context.kubectl
    {
        let current = kubectl.namespace().await;
        let is_local = |found: &Found| found.workload().is_some_and(|row| row.namespace == current);
        if found.iter().any(is_local) {
            found.retain(|found| is_local(found) || found.workload().is_none());
        }
    }
    if !found.iter().all(Found::is_guess) {
        found.retain(|found| !found.is_guess());
    }
    if found.len() > 1 {
        let listed =
            Vec::from_iter(found.iter().take(LISTED).map(|found| found.arguments(&query.name))).join("; ");
        let more = if found.len() > LISTED { "; ..." } else { "" };
        return Err(
            anyhow!("{:?} has {} matches; give one of: {listed}{more}", query.name, found.len()).into()
        );
    }
    match found.pop() {
        Some(found) => Ok(found),
        None => Err(anyhow!(unknown(shard, query).await?).into()),
    }
}

async fn candidates(shard: &Shard<'_>, query: &Query) -> Result<Vec<Found>, Failure> {
    let mut found = Vec::new();
    if query.includes(Target::Pod) {
        let request = ListWorkloadsRequest { pod: query.name.clone(), ..in_scope(query) };
        let answer = workloads::first(shard, request, SEARCHED).await?;
        let now = answer.freshness.unwrap_or_default().now_unix_nanos;
        for mut row in answer.workloads.into_iter().filter(|row| query.admits(&row.namespace, "Pod")) {
            let pod = row.pod.take().unwrap_or_default();
            found.push(Found::Pod(workloads::row(row, now), pod));
        }
    }
    if query.includes(Target::Workload) {
        let request = ListWorkloadsRequest { name: query.name.clone(), ..in_scope(query) };
        let answer = workloads::first(shard, request, SEARCHED).await?;
        let now = answer.freshness.unwrap_or_default().now_unix_nanos;
        // A pod without a controller is its own workload, and is found once.
        let is_pod = |row: &WorkloadRow| query.target == Target::Any && row.kind == "Pod";
        let rows = answer
            .workloads
            .into_iter()
            .filter(|row| query.admits(&row.namespace, &row.kind) && !is_pod(row));
        found.extend(rows.map(|row| Found::Workload(workloads::row(row, now))));
    }
    if query.includes(Target::Node) && query.qualifier.is_empty() {
        let searched = nodes::each_page(shard, nodes::named(&query.cluster, &query.name), SEARCHED, |rows| {
            let named = rows.into_iter().filter(|row| row.node() == query.name || row.id == query.name);
            found.extend(named.map(|row| Found::Node(Box::new(row))));
            Ok(())
        })
        .await;
        // Before its first cycle a shard knows no nodes, but may know why a pod waits.
        if found.is_empty() {
            searched?;
        }
    }
    Ok(found)
}

/// The message for a name that nothing has.
async fn unknown(shard: &Shard<'_>, query: &Query) -> Result<String, Failure> {
    let everywhere = ListWorkloadsRequest { namespace: String::new(), ..in_scope(query) };
    let answer =
        workloads::first(shard, everywhere, if query.target == Target::Node { 1 } else { SEARCHED }).await?;
    if answer.notes == [client::NO_NAMES] {
        return Err(shard.lacks_names(&query.name));
    }
    let mut near = Vec::new();
    for row in answer.workloads.iter().filter(|_| query.target != Target::Node) {
        // A pod's name begins with that of its workload.
        let start: String = query.name.chars().take(row.name.chars().count()).collect();
        let as_pod =
            distance(&start, &row.name).filter(|_| query.includes(Target::Pod) && row.name.len() > 2);
        let nearest = distance(&query.name, &row.name).into_iter().chain(as_pod).min();
        near.extend(nearest.map(|distance| (distance, path(&row.namespace, &row.kind, &row.name))));
    }
    if query.includes(Target::Node) {
        nodes::each_page(shard, nodes::named(&query.cluster, ""), SEARCHED, |rows| {
            let names = rows.iter().map(machines::Row::node).filter(|name| !name.is_empty());
            near.extend(
                names.filter_map(|name| Some((distance(&query.name, name)?, format!("node/{name}")))),
            );
            Ok(())
        })
        .await?;
    }
    near.sort_unstable();
    near.dedup();
    let (what, hint) = match query.target {
        Target::Pod => (
            "pod",
            "a new pod appears with the cluster's next report, and finished pods do not appear; see `bigfleet ctl workloads`",
        ),
        Target::Workload => {
            ("workload", "only workloads that have pods appear; see `bigfleet ctl workloads`")
        }
        Target::Node => ("node", "only nodes of BigFleet's machines appear; see `bigfleet ctl nodes`"),
        Target::Any => ("pod, workload or node", "see `bigfleet ctl workloads` and `bigfleet ctl nodes`"),
    };
    let name = [&query.namespace, &query.qualifier, &query.name].into_iter().filter(|part| !part.is_empty());
    let name = Vec::from_iter(name.map(String::as_str)).join("/");
    let place =
        if query.cluster.is_empty() { String::new() } else { format!(" in cluster {}", query.cluster) };
    let mut parts = vec![format!("no {what} {name:?} is known{place}")];
    if !near.is_empty() {
        let names = Vec::from_iter(near.iter().take(SUGGESTED).map(|(_, name)| name.as_str()));
        parts.push(format!("similar names: {}", names.join(", ")));
    }
    parts.extend(answer.notes.into_iter().take(SUGGESTED));
    parts.push(hint.to_owned());
    Ok(parts.join("; "))
}

/// The edit distance of two names, if they are similar or `known` contains `typed`.
fn distance(typed: &str, known: &str) -> Option<usize> {
    let distance = strsim::osa_distance(typed, known);
    (distance <= 1 + typed.len() / 4 || known.contains(typed)).then_some(distance)
}
