//! `ListWorkloads`: one scan of the workload reports, off the decision thread.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::names::pod_hash;
use bigfleet_proto::v1alpha1::{
    ListWorkloadsRequest, ListWorkloadsResponse, PendingGroup, PodMatch, WorkloadNode, WorkloadRow,
};
use bigfleet_proto::validate::workloads::{Namespace, Report, Workload};
use bigfleet_types::{ClusterId, MachineId};
use itertools::Itertools as _;
use tonic::Status;

use super::page::{self, Text};
use crate::cost_history::scale;
use crate::published::Bills;
use crate::workload_reports::{Known, Snapshot};

const MAX_NOTES: usize = 20;
const MAX_NODES: usize = 20;

/// A [`ListWorkloadsRequest`] that passed the checks.
#[derive(Debug)]
pub(super) struct WorkloadQuery {
    request: ListWorkloadsRequest,
    /// Empty for all.
    clusters: BTreeSet<ClusterId>,
    pub(super) machine: Option<MachineId>,
    text: Text,
    size: usize,
    /// The cluster, namespace, name and kind of the previous page's last row.
    after: [String; 4],
}

/// A workload that matches.
struct Found<'a> {
    cluster: &'a ClusterId,
    known: &'a Known,
    report: &'a Report,
    namespace: &'a str,
    workload: Workload<'a>,
    pod: Option<PodMatch>,
}

impl Found<'_> {
    fn key(&self) -> [&str; 4] {
        [self.cluster.as_str(), self.namespace, self.workload.name, self.workload.kind]
    }
}

impl TryFrom<ListWorkloadsRequest> for WorkloadQuery {
    type Error = Status;

    fn try_from(request: ListWorkloadsRequest) -> Result<Self, Status> {
        let machine = (!request.machine_id.is_empty()).then(|| MachineId::parse(&request.machine_id));
        Ok(Self {
            clusters: page::clusters(&request.cluster_ids)?,
            machine: machine.transpose().map_err(|error| page::invalid("machine_id", error))?,
            text: Text::parse(&request.text)?,
            size: page::size(request.page_size)?,
            after: match request.page_token.as_str() {
                "" => Default::default(),
                token => serde_json::from_str(token).map_err(|_| page::bad_token())?,
            },
            request,
        })
    }
}

impl WorkloadQuery {
    /// `owner` is the cluster of [`Self::machine`]. The rows may still name other clusters' machines: see
    /// [`named_machines`].
    pub(super) fn list(
        &self,
        reports: &Snapshot,
        bills: &Bills,
        owner: Option<&ClusterId>,
    ) -> ListWorkloadsResponse {
        let is_searched = |cluster: &&ClusterId| {
            (self.clusters.is_empty() || self.clusters.contains(*cluster))
                && (self.machine.is_none() || owner == Some(*cluster))
        };
        let mut response = ListWorkloadsResponse::default();
        let (mut rows, after) = (Vec::new(), self.after.each_ref().map(String::as_str));
        for (cluster, known) in reports.iter().filter(|(cluster, _)| is_searched(cluster)) {
            self.search(cluster, known, |found| {
                response.total += 1;
                response.total_pending_pods += i64::from(found.workload.pending_pods);
                // One more than the page holds tells that there is a next page.
                if rows.len() <= self.size && found.key() > after {
                    rows.push(found);
                }
            });
        }
        let (workloads, more) = page::fill(&rows, self.size, |found| row(found, bills));
        if let Some(last) = rows[..workloads.len()].last().filter(|_| more) {
            response.next_page_token = serde_json::json!(last.key()).to_string();
        }
        let clusters = reports.iter().map(|(cluster, _)| cluster).merge(bills.clusters.keys()).dedup();
        let note = |cluster| Some(format!("{cluster}: {}", reports.names_note(cluster)?));
        let notes = clusters.filter(is_searched).filter_map(note).take(MAX_NOTES).collect();
        ListWorkloadsResponse { workloads, notes, ..response }
    }

    /// Visits the cluster's matching workloads in order.
    fn search<'a>(&self, cluster: &'a ClusterId, known: &'a Known, mut visit: impl FnMut(Found<'a>)) {
        let Some(report) = known.report() else { return };
        let node = self.machine.as_ref().map(|machine| report.node_number(machine.as_str()));
        let ListWorkloadsRequest { name, kind, pod, pending_only, .. } = &self.request;
        let equals = |wanted: &str, value: &str| wanted.is_empty() || wanted == value;
        let is_cluster_found = self.text.is_in([cluster.as_str()]);
        for namespace in report.namespaces().filter(|one| equals(&self.request.namespace, one.name)) {
            let is_namespace_found = is_cluster_found || self.text.is_in([namespace.name]);
            let mut offer = |workload: Workload<'a>, pod| {
                if equals(name, workload.name)
                    && (kind.is_empty() || kind.eq_ignore_ascii_case(workload.kind))
                    && (!pending_only || workload.pending_pods > 0)
                    && (is_namespace_found || self.text.is_in([workload.name]))
                    && node.is_none_or(|node| node.is_some_and(|n| workload.pods().pod_nodes.contains(&n)))
                {
                    visit(Found { cluster, known, report, namespace: namespace.name, workload, pod });
                }
            };
            if pod.is_empty() {
                namespace.workloads().for_each(|workload| offer(workload, None));
            } else if let Some((workload, found)) = find_pod(report, namespace, pod) {
                offer(workload, Some(found));
            }
        }
    }
}

/// The workload of a namespace that has the pod, or else the likeliest of those whose pods are not all listed.
fn find_pod<'a>(report: &Report, namespace: Namespace<'a>, pod: &str) -> Option<(Workload<'a>, PodMatch)> {
    let hash = pod_hash(pod);
    let mut likeliest = None;
    for workload in namespace.workloads() {
        let pods = workload.pods();
        let exact = PodMatch { exact: true, ..PodMatch::default() };
        if let Some((index, _)) = (0..).zip(&pods.pending).find(|(_, group)| group.pod_hashes.contains(&hash))
        {
            return Some((workload, PodMatch { pending: Some(index), ..exact }));
        }
        if let Some(at) = pods.pod_hashes.iter().position(|known| *known == hash) {
            let node = pods.pod_nodes.get(at).and_then(|number| report.node_names(*number));
            let (machine_id, node_name) = node.unwrap_or_default();
            let (machine_id, node_name) = (machine_id.to_owned(), node_name.to_owned());
            return Some((workload, PodMatch { machine_id, node_name, ..exact }));
        }
        let is_partial = pods.pod_hashes.len() < pods.bound_pods as usize
            || pods.pending.iter().any(|group| group.pod_hashes.len() < group.count as usize);
        // Controllers name a pod after its workload and a hyphen. Names are sorted, so longer prefixes come later.
        let rest = pod.strip_prefix(workload.name);
        if is_partial && rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('-')) {
            likeliest = Some((workload, PodMatch::default()));
        }
    }
    likeliest
}

fn row(found: &Found<'_>, bills: &Bills) -> WorkloadRow {
    let Found { cluster, known, report, workload, .. } = *found;
    let pods = workload.pods();
    let mut by_node: BTreeMap<(&str, &str), i64> = BTreeMap::new();
    for node in pods.pod_nodes.iter().filter_map(|number| report.node_names(*number)) {
        *by_node.entry(node).or_default() += 1;
    }
    let fullest = by_node.into_iter().sorted_by_key(|(_, pods)| Reverse(*pods)).take(MAX_NODES);
    let nodes = fullest.map(|((machine_id, name), pods)| WorkloadNode {
        machine_id: machine_id.to_owned(),
        node_name: name.to_owned(),
        pods,
    });
    let pending = pods.pending.into_iter().map(|group| PendingGroup {
        state: group.state,
        count: group.count.into(),
        message: report.message(group.message).to_owned(),
        machine_ids: group.machine_ids,
    });
    let billed = bills.clusters.get(cluster).copied().unwrap_or(0.0);
    WorkloadRow {
        cluster_id: cluster.to_string(),
        namespace: found.namespace.to_owned(),
        kind: workload.kind.to_owned(),
        name: workload.name.to_owned(),
        bound_pods: pods.bound_pods.into(),
        pending_pods: workload.pending_pods.into(),
        cpu_millis: pods.cpu_millis,
        memory_mib: pods.memory_mib,
        dollars_per_hour: workload.dollars_per_hour * scale(billed, report),
        pending: pending.collect(),
        nodes: nodes.collect(),
        reported_unix_nanos: known.arrived.0,
        connected: known.is_connected(),
        pod: found.pod.clone(),
    }
}

/// The machines on which the rows claim to have pods, each with the row's cluster. A cluster may describe only
/// its own machines, so pass those that belong to it to [`keep_machines`].
pub(super) fn named_machines(rows: &[WorkloadRow]) -> BTreeSet<(String, String)> {
    let mut named = BTreeSet::new();
    for row in rows {
        let ids =
            row.nodes.iter().map(|node| &node.machine_id).chain(row.pod.iter().map(|pod| &pod.machine_id));
        named.extend(ids.filter(|id| !id.is_empty()).map(|id| (id.clone(), row.cluster_id.clone())));
    }
    named
}

/// Removes all other machines from the rows.
pub(super) fn keep_machines(rows: &mut [WorkloadRow], own: &BTreeSet<(String, String)>) {
    for row in rows {
        let is_own = |id: &String| own.contains(&(id.clone(), row.cluster_id.clone()));
        row.nodes.retain(|node| is_own(&node.machine_id));
        if let Some(pod) = row.pod.as_mut().filter(|pod| !is_own(&pod.machine_id)) {
            (pod.machine_id, pod.node_name) = Default::default();
        }
    }
}
