//! `bigfleet ctl explain` for a machine or its node.

use anyhow::anyhow;
use bigfleet_inspect::names;
use bigfleet_proto::v1alpha1::{ActionFilter, ListMachinesRequest, ListWorkloadsRequest, MachineFilter};
use bigfleet_shard::audit::Line;
use serde::Serialize;
use tonic::{Code, Status};

use super::SHOWN;
use super::choice::{self, Choice};
use crate::ctl::amounts::{self, count, money};
use crate::ctl::client::{self, Shard};
use crate::ctl::machines::{self, Row};
use crate::ctl::output::{self, field, fields};
use crate::ctl::{Context, actions, time, workloads};
use crate::outcome::{Failure, Outcome};

/// How many of a machine's records are searched for the one that chose it.
const RECORDS: usize = 200;
/// Kubernetes' default limit of pods on a node.
const WORKLOADS: usize = 110;

/// A machine, and why it was chosen.
#[derive(Serialize)]
pub(super) struct Explained {
    #[serde(flatten)]
    pub(super) machine: Row,
    choice: Option<Choice>,
    actions: Vec<Line>,
}

#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    explained: Explained,
    workloads: Vec<workloads::Row>,
    /// Why workloads may be missing.
    notes: Vec<String>,
}

/// The inner error is the shard's answer that it does not have the machine.
pub(super) async fn get(shard: &Shard<'_>, id: &str) -> Result<Result<Row, Status>, Failure> {
    let filter = Some(MachineFilter { machine_id: id.to_owned(), ..MachineFilter::default() });
    let request = ListMachinesRequest { filter, ..ListMachinesRequest::default() };
    let mut page = match shard.call(async |client| client.list_machines(request.clone()).await).await {
        Ok(page) => page,
        Err(status) if status.code() == Code::NotFound => return Ok(Err(status)),
        Err(status) => return Err(shard.error("a machine", status).into()),
    };
    let now = client::computed(page.freshness)?;
    let removed = || Status::not_found(format!("machine {id} was removed from the shard during the query"));
    Ok(page.machines.pop().map(|machine| machines::shard_row(machine, now)).ok_or_else(removed))
}

pub(super) async fn explain(shard: &Shard<'_>, machine: Row) -> Result<Explained, Failure> {
    let filter = ActionFilter { machine_id: machine.id.clone(), ..ActionFilter::default() };
    let (mut actions, _) = actions::newest(shard, &filter, RECORDS).await?;
    let choice = choice::explain(shard, &machine, &actions).await?;
    actions.drain(..actions.len().saturating_sub(SHOWN));
    Ok(Explained { machine, choice, actions })
}

pub(super) async fn run_by_id(context: &Context, shard: &Shard<'_>, id: &str) -> Outcome {
    if id.is_empty() {
        return Err(Failure::Usage(
            "--machine: is empty; `bigfleet ctl machines` lists the machines".to_owned(),
        ));
    }
    let machine = get(shard, id).await?;
    let machine = machine
        .map_err(|status| anyhow!("{:#}; see `bigfleet ctl machines`", shard.error("a machine", status)))?;
    run(context, shard, machine).await
}

pub(super) async fn run(context: &Context, shard: &Shard<'_>, machine: Row) -> Outcome {
    let (mut rows, mut notes) = (Vec::new(), Vec::new());
    if !machine.cluster.is_empty() {
        let (cluster_ids, machine_id) = (client::clusters(&machine.cluster), machine.id.clone());
        let request = ListWorkloadsRequest { cluster_ids, machine_id, ..ListWorkloadsRequest::default() };
        let answer = workloads::first(shard, request, WORKLOADS).await?;
        let now = answer.freshness.unwrap_or_default().now_unix_nanos;
        rows.extend(answer.workloads.into_iter().map(|workload| workloads::row(workload, now)));
        notes = answer.notes;
    }
    let report = Report { explained: explain(shard, machine).await?, workloads: rows, notes };
    output::document(context.format, &report, || lines(&report))
}

/// Summarizes a machine, such as `m-1: Configured in web for 5m`.
pub(super) fn headline(machine: &Row) -> String {
    let cluster = if machine.cluster.is_empty() { String::new() } else { format!(" in {}", machine.cluster) };
    let age = machine.standing.as_ref().and_then(|standing| standing.age_seconds);
    let age = age.map(|age| format!(" for {}", time::span(age))).unwrap_or_default();
    let state = if machine.state == "Speculative" { "not bought" } else { &machine.state };
    format!("{}: {state}{cluster}{age}", machine.id)
}

/// Formats one audit record on a line.
pub(super) fn action(line: &Line) -> String {
    let detail = if line.detail.is_empty() || line.outcome == "success" {
        String::new()
    } else {
        format!(": {}", line.detail)
    };
    format!(
        "{} {} {}: {}{detail}",
        actions::clock(line),
        line.kind,
        line.machine,
        names::outcome(&line.outcome)
    )
}

fn load(machine: &Row) -> Option<String> {
    let load = machine.load()?;
    let of = |part, whole, show: fn(u64) -> String, unit: &str| {
        let share = amounts::percent(part, whole).map(|share| format!(" ({share})")).unwrap_or_default();
        format!("{} of {} {unit}{share}", show(part), show(whole))
    };
    Some(format!(
        "{} requesting {} and {}",
        count(load.pods.into(), "pod"),
        of(load.requested_cpu_millis, load.allocatable_cpu_millis, amounts::cpus, "CPUs"),
        of(load.requested_memory_mib, load.allocatable_memory_mib, amounts::memory, "memory"),
    ))
}

/// The machine, its use, and why its type was chosen.
pub(super) fn summary(Explained { machine, choice, .. }: &Explained) -> Vec<String> {
    let Row { instance_type, zone, capacity_type, .. } = machine;
    let price = money(machine.price_per_hour);
    let lines = [
        field("Node", machine.node()),
        field("Machine", headline(machine)),
        field("Use", load(machine).unwrap_or_default()),
        field("Error", &machine.last_error),
        field("Type", format!("{instance_type} in {zone}, {capacity_type}, list price ${price} an hour")),
    ];
    lines.into_iter().flatten().chain(choice.iter().flat_map(choice::lines)).collect()
}

fn lines(Report { explained, workloads, notes }: &Report) -> Vec<String> {
    let (machine, mut lines) = (&explained.machine, summary(explained));
    lines.extend(field("Host", &machine.host));
    if let Some(standing) = &machine.standing {
        let group =
            if standing.group.is_empty() { String::new() } else { format!(", group {}", standing.group) };
        let need = standing.priority.zip(standing.effective_cost).map(|(priority, cost)| {
            let (fingerprint, cluster) = (&standing.need, &standing.need_cluster);
            format!("{fingerprint} of {cluster}{group}, priority {priority}, effective cost {cost}")
        });
        let is_kept = !machine.node().is_empty() && matches!(standing.why.as_str(), "busy" | "claimed");
        let facts = [
            field("Need", need.unwrap_or_default()),
            match is_kept {
                true => field("Kept", standing.kept_because()),
                false => field("Cause", format!("{}: {}", standing.why, standing.cause)),
            },
            field(
                "Removal",
                if is_kept && standing.node_use == "busy" { "" } else { removal(&standing.node_use) },
            ),
            field("Until", standing.until.as_deref().unwrap_or_default()),
            field("Remedy", if standing.remedy.is_empty() { "nothing to do" } else { &standing.remedy }),
        ];
        lines.extend(facts.into_iter().flatten());
    }
    let workloads = workloads.iter().map(|workload| {
        let here = workload.nodes.iter().find(|node| node.machine == machine.id);
        workload.title() + &here.map(|node| format!(": {}", count(node.pods, "pod"))).unwrap_or_default()
    });
    lines.extend(fields("Workloads", workloads));
    lines.extend(fields("Actions", explained.actions.iter().map(action)));
    lines.extend(fields("Note", notes.iter().cloned()));
    lines
}

/// What the cluster says about removing a node with this `node_use`.
fn removal(node_use: &str) -> &str {
    match node_use {
        "empty" => "nothing in the cluster prevents it: the node has no pods but those of DaemonSets",
        "movable" => "nothing in the cluster prevents it: the pods may be evicted and fit on other nodes",
        "drained" => "the node is cordoned and empty",
        "failed" => "the node has failed",
        "busy" => "its pods cannot be moved",
        unknown => unknown,
    }
}
