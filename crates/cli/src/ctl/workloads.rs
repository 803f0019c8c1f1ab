//! `bigfleet ctl workloads`, and the list of workloads that `explain` shares with it.

use bigfleet_inspect::pending;
use bigfleet_proto::v1alpha1::{ListWorkloadsRequest, ListWorkloadsResponse, PendingGroup, WorkloadRow};
use clap::ArgMatches;
use serde::Serialize;
use tonic::Code;

use super::amounts::{self, count, money};
use super::client::{self, NO_NAMES, Shard};
use super::output::{List, notice, or_dash};
use super::{Context, text, time};
use crate::outcome::{Failure, Outcome};

const WHAT: &str = "its workloads";
const HEADERS: [&str; 10] =
    ["CLUSTER", "NAMESPACE", "NAME", "KIND", "BOUND", "PENDING", "CPU", "MEMORY", "$/H", "WHY PENDING"];

/// One workload as JSON or YAML.
#[derive(Serialize)]
pub(super) struct Row {
    pub(super) cluster: String,
    pub(super) namespace: String,
    pub(super) kind: String,
    pub(super) name: String,
    pub(super) bound_pods: i64,
    pub(super) pending_pods: i64,
    pub(super) cpu_millis: u64,
    pub(super) memory_mib: u64,
    pub(super) dollars_per_hour: f64,
    pub(super) pending: Vec<Pending>,
    pub(super) nodes: Vec<Node>,
    pub(super) connected: bool,
    pub(super) report_age_seconds: Option<u64>,
}

/// Pending pods that wait for the same.
#[derive(Serialize, Clone)]
pub(super) struct Pending {
    state: String,
    pub(super) pods: i64,
    pub(super) summary: &'static str,
    pub(super) message: String,
    pub(super) remedy: &'static str,
    pub(super) machines: Vec<String>,
}

#[derive(Serialize)]
pub(super) struct Node {
    pub(super) name: String,
    pub(super) machine: String,
    pub(super) pods: i64,
}

impl Row {
    /// Such as `Deployment payments/web`.
    pub(super) fn title(&self) -> String {
        format!("{} {}/{}", self.kind, self.namespace, self.name)
    }
}

impl Pending {
    fn new(kind: &str, group: PendingGroup) -> Self {
        let state = group.state();
        Self {
            state: pending::name(state),
            pods: group.count,
            summary: pending::summary(state),
            message: group.message,
            remedy: pending::remedy(kind, state),
            machines: group.machine_ids,
        }
    }

    /// The operator's explanation, or else the summary.
    pub(super) fn cause(&self) -> &str {
        if self.message.is_empty() { self.summary } else { &self.message }
    }
}

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let mut request = ListWorkloadsRequest {
        cluster_ids: client::clusters(&text(matches, "cluster")),
        namespace: text(matches, "namespace"),
        kind: text(matches, "kind"),
        text: text(matches, "search"),
        pending_only: matches.get_flag("pending"),
        ..ListWorkloadsRequest::default()
    };
    let (shard, mut left) = (Shard::new(context)?, client::limit(matches));
    let mut list = List::new(context, HEADERS).narrow(&["CPU", "MEMORY"]).fitted();
    let mut outdated = std::collections::BTreeSet::new();
    let last = loop {
        request.page_size = client::page_size(left);
        let mut page = page(&shard, &request).await?.ok_or_else(|| shard.lacks_names(WHAT))?;
        let now = page.freshness.unwrap_or_default().now_unix_nanos;
        let rows = Vec::from_iter(page.workloads.drain(..).take(left).map(|workload| row(workload, now)));
        outdated.extend(rows.iter().filter(|row| !row.connected).map(|row| row.cluster.clone()));
        list.page(&rows, |row| cells(row, context.wide))?;
        left -= rows.len();
        request.page_token = std::mem::take(&mut page.next_page_token);
        if left == 0 || request.page_token.is_empty() {
            break page;
        }
    };
    list.finish()?;
    last.notes.iter().for_each(|note| notice(note));
    if !outdated.is_empty() {
        let clusters = bigfleet_input::some_of(&outdated, 1);
        notice(&format!(
            "the operator of cluster {clusters} is not connected, so its workloads may be out of date"
        ));
    }
    if last.total_pending_pods > 0 {
        let pods = count(last.total_pending_pods, "pending pod");
        context.hint(&format!("{pods}; `bigfleet ctl explain NAME` gives the full cause and what to do"));
    } else if last.total == 0 {
        context.hint("no workload matches; `bigfleet ctl sessions` shows which clusters report");
    }
    Ok(())
}

/// One page; `None` from a shard that is too old to know workloads.
async fn page(
    shard: &Shard<'_>,
    request: &ListWorkloadsRequest,
) -> Result<Option<ListWorkloadsResponse>, Failure> {
    match shard.call_workloads(async |client| client.list_workloads(request.clone()).await).await {
        Ok(page) => Ok(Some(page)),
        Err(status) if status.code() == Code::Unimplemented => Ok(None),
        Err(status) => {
            Err(shard.failure(WHAT, request.cluster_ids.first().map_or("", String::as_str), status).await)
        }
    }
}

/// The first `limit` workloads that match, as one response. From an older shard it is empty, with a note.
pub(super) async fn first(
    shard: &Shard<'_>,
    mut request: ListWorkloadsRequest,
    limit: usize,
) -> Result<ListWorkloadsResponse, Failure> {
    let mut workloads = Vec::new();
    loop {
        request.page_size = client::page_size(limit - workloads.len());
        let Some(mut page) = page(shard, &request).await? else {
            return Ok(ListWorkloadsResponse { notes: vec![NO_NAMES.to_owned()], ..Default::default() });
        };
        workloads.append(&mut page.workloads);
        request.page_token = std::mem::take(&mut page.next_page_token);
        if workloads.len() >= limit || request.page_token.is_empty() {
            return Ok(ListWorkloadsResponse { workloads, ..page });
        }
    }
}

/// `now` is the shard's time.
pub(super) fn row(workload: WorkloadRow, now: i64) -> Row {
    let nodes = workload.nodes.into_iter();
    Row {
        cluster: workload.cluster_id,
        namespace: workload.namespace,
        kind: workload.kind.clone(),
        name: workload.name,
        bound_pods: workload.bound_pods,
        pending_pods: workload.pending_pods,
        cpu_millis: workload.cpu_millis,
        memory_mib: workload.memory_mib,
        dollars_per_hour: amounts::rounded(workload.dollars_per_hour),
        pending: workload.pending.into_iter().map(|group| Pending::new(&workload.kind, group)).collect(),
        nodes: nodes
            .map(|node| Node { name: node.node_name, machine: node.machine_id, pods: node.pods })
            .collect(),
        connected: workload.connected,
        report_age_seconds: time::seconds_since(workload.reported_unix_nanos, now),
    }
}

fn cells(row: &Row, wide: bool) -> [String; HEADERS.len()] {
    let why = row.pending.iter().map(|group| {
        let why = if wide { group.cause() } else { group.summary };
        if row.pending.len() > 1 { format!("{}: {why}", group.pods) } else { why.to_owned() }
    });
    let why = Vec::from_iter(why).join("; ");
    [
        row.cluster.clone(),
        row.namespace.clone(),
        row.name.clone(),
        row.kind.clone(),
        row.bound_pods.to_string(),
        row.pending_pods.to_string(),
        amounts::cpus(row.cpu_millis),
        amounts::memory(row.memory_mib),
        money(row.dollars_per_hour),
        or_dash(&why),
    ]
}
