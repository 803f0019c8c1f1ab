//! `bigfleet ctl explain` for a pod or a workload.

use bigfleet_proto::v1alpha1::PodMatch;
use serde::Serialize;

use super::SHOWN;
use super::machine::{self, Explained};
use crate::ctl::amounts::{self, count, money};
use crate::ctl::client::Shard;
use crate::ctl::output::{self, field, fields};
use crate::ctl::workloads::{Pending, Row};
use crate::ctl::{Context, time};
use crate::outcome::{Failure, Outcome};

/// The most machine types that are explained. Each costs the shard a scan of its machines.
const TYPES: usize = 3;

#[derive(Serialize)]
struct Report {
    #[serde(skip_serializing_if = "Option::is_none")]
    pod: Option<Pod>,
    workload: Row,
    /// The pod's machine, or one of each type that the workload waits for or runs on.
    machines: Vec<Explained>,
}

#[derive(Serialize)]
struct Pod {
    name: String,
    /// `pending`, `bound`, or `unknown` if the cluster's report omits the workload's pods.
    status: &'static str,
    pending: Option<Pending>,
    /// Empty unless the pod is bound to one of the fleet's nodes, as is `machine`.
    node: String,
    machine: String,
}

impl Pod {
    fn new(name: &str, found: PodMatch, workload: &Row) -> Self {
        let pending = found.pending.and_then(|index| workload.pending.get(index as usize)).cloned();
        let status = match (found.exact, found.pending) {
            (false, _) => "unknown",
            (true, Some(_)) => "pending",
            (true, None) => "bound",
        };
        Self { name: name.to_owned(), status, pending, node: found.node_name, machine: found.machine_id }
    }
}

pub(super) async fn run(
    context: &Context,
    shard: &Shard<'_>,
    workload: Row,
    pod: Option<(&str, PodMatch)>,
) -> Outcome {
    let pod = pod.map(|(name, found)| Pod::new(name, found, &workload));
    let ids: Vec<&String> = match &pod {
        Some(Pod { pending: Some(group), .. }) => group.machines.iter().collect(),
        Some(pod) if pod.status == "bound" => vec![&pod.machine],
        _ => {
            let coming = workload.pending.iter().flat_map(|group| &group.machines);
            coming.chain(workload.nodes.iter().map(|node| &node.machine)).collect()
        }
    };
    let machines = one_of_each_type(shard, &ids).await?;
    let report = Report { pod, workload, machines };
    output::document(context.format, &report, || lines(&report))
}

async fn one_of_each_type(shard: &Shard<'_>, ids: &[&String]) -> Result<Vec<Explained>, Failure> {
    let mut explained: Vec<Explained> = Vec::new();
    for id in ids.iter().filter(|id| !id.is_empty()) {
        // The cluster's report may be older than the shard's list of machines.
        let Ok(row) = machine::get(shard, id).await? else { continue };
        let mut known =
            explained.iter().map(|known| (&known.machine.instance_type, &known.machine.capacity_type));
        if !known.any(|known| known == (&row.instance_type, &row.capacity_type)) {
            explained.push(machine::explain(shard, row).await?);
        }
        if explained.len() == TYPES {
            break;
        }
    }
    Ok(explained)
}

fn pending_lines(label: &str, status: String, group: &Pending) -> impl Iterator<Item = String> {
    let machines = if group.machines.len() > 1 { group.machines.join(", ") } else { String::new() };
    let lines = [
        field(label, status),
        field("Cause", &group.message),
        field("Next", group.remedy),
        field("Machines", machines),
    ];
    lines.into_iter().flatten()
}

fn workload_lines(workload: &Row) -> Vec<String> {
    let (cpus, memory) = (amounts::cpus(workload.cpu_millis), amounts::memory(workload.memory_mib));
    let Row { bound_pods, pending_pods, .. } = workload;
    let facts = [
        field(
            "Pods",
            format!(
                "{bound_pods} bound, {pending_pods} pending; together they request {cpus} CPUs and {memory}"
            ),
        ),
        field(
            "Cost",
            format!("${} an hour, the bound pods' share of their machines", money(workload.dollars_per_hour)),
        ),
    ];
    let reserved = [
        field(
            "Room",
            format!(
                "reserved for {} ({cpus} CPUs and {memory}); missing for {pending_pods}",
                count(*bound_pods, "pod")
            ),
        ),
        field(
            "Cost",
            format!("${} an hour, that room's share of its machines", money(workload.dollars_per_hour)),
        ),
    ];
    let facts = if bigfleet_inspect::pending::is_reservation(&workload.kind) { reserved } else { facts };
    let mut lines = Vec::from_iter(facts.into_iter().flatten());
    for group in &workload.pending {
        lines.extend(pending_lines(
            "Pending",
            format!("{}: {}", count(group.pods, "pod"), group.summary),
            group,
        ));
    }
    let nodes = workload.nodes.iter().take(SHOWN).map(|node| {
        let name = if node.name.is_empty() { &node.machine } else { &node.name };
        format!("{name}: {}", count(node.pods, "pod"))
    });
    let more = (workload.nodes.len() > SHOWN).then(|| "and more; see --output yaml".to_owned());
    lines.extend(fields("Nodes", nodes.chain(more)));
    lines
}

fn lines(Report { pod, workload, machines }: &Report) -> Vec<String> {
    let mut lines = Vec::new();
    lines.extend(pod.iter().filter_map(|pod| field("Pod", format!("{}/{}", workload.namespace, pod.name))));
    lines.extend(field("Workload", format!("{} in cluster {}", workload.title(), workload.cluster)));
    if !workload.connected {
        let age =
            workload.report_age_seconds.map(|age| format!(" {} ago", time::span(age))).unwrap_or_default();
        let warning = format!("the cluster's operator is not connected; this is what it last reported{age}");
        lines.extend(field("Warning", warning));
    }
    match pod {
        Some(Pod { pending: Some(group), .. }) => {
            lines.extend(pending_lines("Status", format!("Pending: {}", group.summary), group));
        }
        Some(pod) if pod.status == "bound" => {
            let node = match (pod.machine.as_str(), pod.node.as_str()) {
                ("", _) => "a node that BigFleet does not manage".to_owned(),
                (machine, "") => format!("the node of machine {machine}"),
                (_, node) => format!("node {node}"),
            };
            lines.extend(field("Status", format!("bound to {node}; it waits for no machine")));
            lines.extend(field("Next", "if it is not Running, see `kubectl describe pod`"));
        }
        Some(_) => {
            let why =
                "unknown: the cluster's report omits this workload's pods, so this is about all of them";
            lines.extend(field("Status", why).into_iter().chain(workload_lines(workload)));
        }
        None => lines.extend(workload_lines(workload)),
    }
    for explained in machines {
        lines.push(String::new());
        lines.extend(machine::summary(explained));
    }
    lines
}
