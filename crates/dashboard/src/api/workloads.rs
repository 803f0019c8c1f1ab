//! Workloads by name: their pods, their cost, and what the pending pods wait for.

use bigfleet_inspect::pending;
use bigfleet_proto::v1alpha1::{self as wire, ListWorkloadsRequest, ListWorkloadsResponse, PendingState};
use futures::future::join_all;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::actions::{self, Action, ActionsQuery};
use super::machines::{self, Machine};
use crate::ask::{Ask, sum};
use crate::merge::{self, Paged, SortKey};
use crate::problem::Problem;
use crate::values::{self, text, time};

/// The machines of a workload whose choice is explained.
const CHOICES: usize = 8;
const NOTES: usize = 20;
const MIB: u64 = 1 << 20;

/// The pods of one controller, or one pod without any.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Workload {
    pub(super) shard: String,
    pub(super) cluster: String,
    pub(super) namespace: String,
    /// Such as `Deployment`, `StatefulSet`, `CronJob` or `Pod`.
    pub(super) kind: String,
    pub(super) name: String,
    /// Pods that are bound to a node.
    bound_pods: i64,
    pending_pods: i64,
    /// What its bound and pending pods request.
    cpu_cores: f64,
    memory_bytes: u64,
    /// The bound pods' share of the price of their machines, by their requests.
    dollars_per_hour: f64,
    pub(super) pending: Vec<PendingPods>,
    /// When its cluster reported it.
    reported_at: Option<String>,
    /// If its cluster's operator is not connected, the row may be out of date.
    connected: bool,
    /// Set if the request names a pod.
    pod: Option<PodMatch>,
}

/// Pending pods of one workload that wait for the same.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct PendingPods {
    /// `undecided`, `scheduler`, `machine-coming`, `machine-delayed`, `no-machine`, `cannot-help` or `unreported`.
    pub(super) state: String,
    pub(super) count: i64,
    /// The cause and, if there is one, the remedy.
    pub(super) message: String,
    /// What to do, unless `message` says it.
    remedy: Option<&'static str>,
    /// Some of the machines that were chosen for them.
    machines: Vec<String>,
}

/// Where the pod that was asked for is.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct PodMatch {
    /// False if the cluster does not report this workload's pods singly, and only the beginning of the name matches.
    exact: bool,
    /// For a pending pod: its index in the workload's `pending`.
    pending: Option<u32>,
    /// For a pod on one of the fleet's nodes.
    machine: Option<String>,
    node: Option<String>,
}

impl Workload {
    fn new(shard: String, row: wire::WorkloadRow) -> Self {
        let group = |group: wire::PendingGroup| PendingPods {
            state: pending::name(group.state()),
            remedy: (!matches!(group.state(), PendingState::NoMachine | PendingState::Unreported))
                .then(|| pending::remedy(&row.kind, group.state())),
            count: group.count,
            message: group.message,
            machines: group.machine_ids,
        };
        Self {
            shard,
            cluster: row.cluster_id,
            namespace: row.namespace,
            kind: row.kind.clone(),
            name: row.name,
            bound_pods: row.bound_pods,
            pending_pods: row.pending_pods,
            cpu_cores: row.cpu_millis as f64 / 1000.0,
            memory_bytes: row.memory_mib.saturating_mul(MIB),
            // The report has about seven digits.
            dollars_per_hour: (row.dollars_per_hour * 1e6).round() / 1e6,
            pending: row.pending.into_iter().map(group).collect(),
            reported_at: time(row.reported_unix_nanos),
            connected: row.connected,
            pod: row.pod.map(|pod| PodMatch {
                exact: pod.exact,
                pending: pod.pending,
                machine: text(&pod.machine_id),
                node: text(&pod.node_name),
            }),
        }
    }
}

impl Paged for ListWorkloadsRequest {
    type Row = wire::WorkloadRow;

    fn with_token(&self, token: &str) -> Self {
        Self { page_token: token.to_owned(), ..self.clone() }
    }

    fn page(answer: &ListWorkloadsResponse) -> (&[wire::WorkloadRow], &str) {
        (&answer.workloads, &answer.next_page_token)
    }

    fn sort_key(&self, row: &wire::WorkloadRow) -> SortKey {
        (0, 0, [row.cluster_id.clone(), row.namespace.clone(), format!("{}\0{}", row.name, row.kind)])
    }
}

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(super) struct WorkloadsQuery {
    pub(super) shard: String,
    pub(super) cluster: String,
    pub(super) namespace: String,
    /// Such as `Deployment`.
    pub(super) kind: String,
    /// Only workloads that have pending pods.
    pub(super) pending: bool,
    /// Only the workload that has a pod of this name.
    pub(super) pod: String,
    /// Only workloads that have a pod on this machine.
    pub(super) machine: String,
    /// Searched in cluster, namespace and name.
    pub(super) q: String,
    /// 1 to 2000; 100 by default.
    pub(super) limit: Option<u32>,
    /// The `nextPage` of the page before.
    pub(super) page: String,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Workloads {
    /// By cluster, namespace, name and kind.
    pub(super) workloads: Vec<Workload>,
    pub(super) next_page: Option<String>,
    /// The workloads that match, on all pages.
    pub(super) total: Option<i64>,
    /// Their pending pods.
    pub(super) pending_pods: Option<i64>,
    /// Why some workloads are not known by name.
    pub(super) notes: Vec<String>,
}

pub(super) async fn list(ask: Ask, query: WorkloadsQuery) -> Result<Workloads, Problem> {
    let request = ListWorkloadsRequest {
        page_size: values::page_size(query.limit)?,
        cluster_ids: Vec::from_iter(text(&query.cluster)),
        namespace: query.namespace,
        kind: query.kind,
        text: query.q,
        pending_only: query.pending,
        pod: query.pod,
        machine_id: query.machine,
        ..ListWorkloadsRequest::default()
    };
    let members = ask.shards(&query.shard).await?;
    let page = merge::page(&ask, &members, request.clone(), request.page_size, &query.page).await?;
    let first = ask.each(&members, request).await?;
    let notes = first.iter().flat_map(|(_, answer)| answer.notes.clone());
    Ok(Workloads {
        workloads: page.rows.into_iter().map(|(shard, row)| Workload::new(shard, row)).collect(),
        next_page: page.next,
        total: sum(&first, |answer| answer.total),
        pending_pods: sum(&first, |answer| answer.total_pending_pods),
        notes: ask.outdated().into_iter().chain(notes).take(NOTES).collect(),
    })
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct WorkloadQuery {
    cluster: String,
    namespace: String,
    kind: String,
    name: String,
}

/// A machine that runs a workload's pods, or was chosen for them.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct WorkloadMachine {
    id: String,
    /// The workload's pods on it; 0 for one that is coming.
    pods: i64,
    /// Null if the shard no longer has it, or the reader may not see it.
    machine: Option<Machine>,
    /// The action that chose it, with the alternatives. Null if it is no longer in the shard's memory.
    choice: Option<Action>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct WorkloadDetail {
    workload: Workload,
    /// At most 8 of the machines that were chosen for its pending pods.
    coming: Vec<WorkloadMachine>,
    /// The 20 machines with the most of its pods. The first 8 have their `choice`.
    nodes: Vec<WorkloadMachine>,
    /// If it has pending pods: the last preemptions of its cluster's machines in the past hour.
    preemptions: Vec<Action>,
}

/// The purchase or reuse that brought a machine to the workload's cluster.
async fn choice(ask: &Ask, workload: &Workload, machine: &str) -> Option<Action> {
    let query = ActionsQuery {
        shard: workload.shard.clone(),
        cluster: workload.cluster.clone(),
        machine: machine.to_owned(),
        limit: Some(2),
        kind: "Provision,Bootstrap".to_owned(),
        outcome: "success,dryrun,suppressed".to_owned(),
        ..ActionsQuery::default()
    };
    let mut actions = actions::list(ask.clone(), query).await.ok()?.actions;
    // The Bootstrap that follows a Provision only joins the machine that was chosen then.
    let is_joining =
        matches!(&actions[..], [last, before] if last.kind == "Bootstrap" && before.kind == "Provision");
    actions.truncate(1 + usize::from(is_joining));
    actions.pop()
}

async fn preemptions(ask: &Ask, workload: &Workload) -> Vec<Action> {
    let query = ActionsQuery {
        shard: workload.shard.clone(),
        cluster: workload.cluster.clone(),
        kind: "Preempt".to_owned(),
        // To the minute, so that the answer can be cached.
        since: (jiff::Timestamp::now() - jiff::SignedDuration::from_hours(1))
            .strftime("%FT%R:00Z")
            .to_string(),
        limit: Some(20),
        ..ActionsQuery::default()
    };
    let all = actions::list(ask.clone(), query).await.map(|page| page.actions).unwrap_or_default();
    all.into_iter().filter(|action| action.cluster.as_ref() == Some(&workload.cluster)).collect()
}

pub(super) async fn detail(ask: Ask, query: WorkloadQuery) -> Result<WorkloadDetail, Problem> {
    let WorkloadQuery { cluster, namespace, kind, name } = query;
    if [&cluster, &namespace, &kind, &name].iter().any(|part| part.is_empty()) {
        return Err(Problem::bad_request(
            "give a cluster, a namespace, a kind and a name; /workloads lists them",
        ));
    }
    let gone = format!("cluster {cluster} reports no {kind} {namespace}/{name} now; its pods may be gone");
    let request =
        ListWorkloadsRequest { cluster_ids: vec![cluster], namespace, kind, name, ..Default::default() };
    let answers = ask.each(&ask.shards("").await?, request).await?;
    let rows = answers.iter().filter_map(|(member, answer)| Some((member, answer.workloads.first()?)));
    // A cluster that has moved is known to two shards.
    let (member, row) = rows.max_by_key(|(_, row)| row.connected).ok_or_else(|| ask.absent(gone))?;
    let workload = Workload::new(member.id.clone(), row.clone());
    let describe = |at: usize, id: &str, pods: i64| {
        let (ask, workload, id) = (&ask, &workload, id.to_owned());
        Box::pin(async move {
            let found = machines::find(ask, std::slice::from_ref(member), &id).await.ok().flatten();
            let choice = if at < CHOICES { choice(ask, workload, &id).await } else { None };
            WorkloadMachine { id, pods, machine: found.map(|(_, machine)| machine), choice }
        })
    };
    let mut ids = Vec::from_iter(row.pending.iter().flat_map(|group| &group.machine_ids));
    ids.sort_unstable();
    ids.dedup();
    let coming = Vec::from_iter(ids.iter().take(CHOICES).map(|id| describe(0, id, 0)));
    let nodes = Vec::from_iter(
        row.nodes.iter().enumerate().map(|(at, node)| describe(at, &node.machine_id, node.pods)),
    );
    let (coming, nodes) = (join_all(coming).await, join_all(nodes).await);
    let preemptions = if row.pending_pods > 0 { preemptions(&ask, &workload).await } else { Vec::new() };
    Ok(WorkloadDetail { workload, coming, nodes, preemptions })
}
