//! `bigfleet ctl explain --cluster`: a cluster's pending workloads, and the cause and the remedy for its Needs.

use anyhow::anyhow;
use bigfleet_inspect::{describe, remedy};
use bigfleet_proto::v1alpha1::{
    ActionFilter, Disposition, ListMachinesRequest, ListMachinesResponse, ListNeedsRequest,
    ListSessionsRequest, ListWorkloadsRequest, MachineFilter, NeedRef, NeedRow, NeedStatus,
};
use bigfleet_shard::audit::Line;
use clap::ArgMatches;
use serde::Serialize;
use tonic::Code;

use super::SHOWN;
use super::machine::{self, action};
use crate::ctl::amounts::count;
use crate::ctl::client::{self, NOT_COMPUTED, Shard};
use crate::ctl::needs::{self, Pages};
use crate::ctl::output::{self, field, fields};
use crate::ctl::{Context, actions, machines, names, sessions, time, workloads};
use crate::outcome::{Failure, Outcome};

/// The maximum number of Needs to explain. Each unmet one costs the shard a scan of its machines.
const NEEDS: usize = 10;
const WORKLOADS: usize = 10;

#[derive(Serialize)]
struct Report<'a> {
    cluster: &'a str,
    /// `None` from a shard without the inspection service.
    session: Option<sessions::Row>,
    /// The number of matching Needs. `needs` holds only the most important ones.
    total: i64,
    needs: Vec<Need<'a>>,
    /// The number of workloads with pending pods. `workloads` holds only the first ones.
    pending_workloads: i64,
    workloads: Vec<workloads::Row>,
    /// Why workloads may be missing.
    notes: Vec<String>,
}

#[derive(Serialize)]
struct Need<'a> {
    #[serde(flatten)]
    row: needs::Row<'a>,
    cause: String,
    remedies: Vec<&'static str>,
    domains: Vec<String>,
    /// Lines that summarize the machines that would fit the Need.
    fitting: Vec<String>,
    machines: Vec<machines::Row>,
    actions: Vec<Line>,
}

pub(super) async fn run(
    context: &Context,
    shard: &Shard<'_>,
    cluster: String,
    matches: &ArgMatches,
) -> Outcome {
    let prefix = names::fingerprint_prefix(matches)?;
    if cluster.is_empty() {
        return Err(Failure::Usage(
            "--cluster: is empty; `bigfleet ctl sessions` lists the clusters".to_owned(),
        ));
    }
    let open = [NeedStatus::Unmet, NeedStatus::Waiting, NeedStatus::Coming, NeedStatus::Pending];
    let request = ListNeedsRequest {
        cluster_id: cluster.clone(),
        statuses: if prefix.is_empty() { open.map(Into::into).into() } else { Vec::new() },
        fingerprint_prefix: prefix.clone(),
        ..ListNeedsRequest::default()
    };
    let page = Pages::new(context, shard, request, NEEDS).next().await?.unwrap_or_default();
    if !page.computed {
        return Err(anyhow!(NOT_COMPUTED).into());
    }
    if page.total == 0 && !prefix.is_empty() {
        let hint = "`bigfleet ctl needs --wide` shows the fingerprints";
        return Err(anyhow!("--need: no Need of cluster {cluster} begins with {prefix}; {hint}").into());
    }
    let request = ListWorkloadsRequest {
        cluster_ids: client::clusters(&cluster),
        pending_only: true,
        ..Default::default()
    };
    let pending = workloads::first(shard, request, WORKLOADS).await?;
    let mut report = Report {
        cluster: &cluster,
        session: None,
        total: page.total,
        needs: Vec::new(),
        pending_workloads: pending.total,
        workloads: pending.workloads.into_iter().map(|workload| workloads::row(workload, page.now)).collect(),
        notes: pending.notes,
    };
    report.needs.extend(page.rows.iter().map(|row| describe(row, page.now)));
    if !page.from_old_shard {
        let request = ListSessionsRequest { cluster_id: cluster.clone(), ..ListSessionsRequest::default() };
        let found =
            shard.ask(sessions::WHAT, &cluster, async |client| client.list_sessions(request.clone()).await);
        report.session = found.await?.sessions.pop().map(|session| sessions::row(session, page.now));
        for need in &mut report.needs {
            add_machines_and_actions(shard, need, page.now).await?;
        }
    }
    output::document(context.format, &report, || lines(&report))
}

fn describe(need: &NeedRow, now: i64) -> Need<'_> {
    let row = needs::row(need, now);
    let cause = describe::cause(need.status(), &row.explanation).to_owned();
    let candidates = need.view.iter().flat_map(|view| &view.same_candidates);
    let domains =
        candidates.map(|domain| format!("{} covers {}%", domain.domain, domain.coverage_per_mille / 10));
    Need {
        row,
        cause,
        remedies: remedy::for_need(need),
        domains: domains.collect(),
        fitting: Vec::new(),
        machines: Vec::new(),
        actions: Vec::new(),
    }
}

async fn add_machines_and_actions(shard: &Shard<'_>, need: &mut Need<'_>, now: i64) -> Outcome {
    let row = &need.row;
    let (cluster_id, fingerprint) = (row.cluster.to_owned(), row.fingerprint.to_owned());
    let key = NeedRef {
        cluster_id: cluster_id.clone(),
        profile_fingerprint: fingerprint.clone(),
        group: row.group.clone(),
    };
    let list = async |filter: MachineFilter, facets_only| {
        let page_size = client::page_size(SHOWN);
        let request =
            ListMachinesRequest { page_size, filter: Some(filter), facets_only, ..Default::default() };
        match shard.call(async |client| client.list_machines(request.clone()).await).await {
            // The Need was removed after it was listed.
            Err(status) if status.code() == Code::NotFound => Ok(ListMachinesResponse::default()),
            answer => answer.map_err(|status| shard.error("the machines of a Need", status)),
        }
    };
    if row.claimed > 0 {
        let serving =
            list(MachineFilter { serving: Some(key.clone()), ..MachineFilter::default() }, false).await?;
        need.machines =
            serving.machines.into_iter().map(|machine| machines::shard_row(machine, now)).collect();
    }
    if !row.satisfied {
        need.fitting =
            fitting(&list(MachineFilter { fitting: Some(key), ..MachineFilter::default() }, true).await?);
    }
    let filter = ActionFilter { cluster_id, fingerprint_prefix: fingerprint, ..ActionFilter::default() };
    need.actions = actions::newest(shard, &filter, SHOWN).await?.0;
    Ok(())
}

fn fitting(answer: &ListMachinesResponse) -> Vec<String> {
    let Some(total) = &answer.total else { return Vec::new() };
    let by = |name: &str, label: &str, word: fn(&str) -> String| {
        let facet = answer.facets.iter().find(|facet| facet.name == name)?;
        let values = facet.values.iter().filter(|value| !value.value.is_empty()).take(SHOWN);
        let values = Vec::from_iter(values.map(|value| format!("{} ({})", word(&value.value), value.count)));
        (!values.is_empty()).then(|| format!("{label} {}", values.join(", ")))
    };
    let why = |name: &str| names::disposition(Disposition::from_str_name(name).unwrap_or_default());
    let lines = [
        Some(format!("machines that meet its requirements and hold its largest pod: {}", total.count)),
        by("disposition", "they are", why),
        by("cluster", "in cluster", str::to_owned),
        by("priority", "at priority", str::to_owned),
        by("last_error", "with the error", str::to_owned),
    ];
    lines.into_iter().flatten().collect()
}

fn session_lines(session: &sessions::Row) -> Vec<String> {
    let age = session.age_seconds.map(|age| format!(" for {}", time::span(age))).unwrap_or_default();
    let mut lines = vec![match session.connected {
        true => format!("connected{age}"),
        false => format!(
            "disconnected{age}: no machine can join or leave; start the operator or check its --shard-addr"
        ),
    }];
    lines.push(match session.rollup_age_seconds {
        Some(age) => format!("last report {} ago", time::span(age)),
        None => "no report yet: its demand is unknown".to_owned(),
    });
    if session.held_rollups > 0 {
        let (held, limit) = (session.held_rollups, session.held_rollups_limit);
        lines.push(format!(
            "a sudden drop in demand is applied once {limit} reports in a row agree; {held} did"
        ));
    }
    lines.extend((session.unreported_pods > 0).then(|| sessions::unreported(session.unreported_pods, "")));
    lines
}

fn pending_lines(report: &Report<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    for workload in &report.workloads {
        let line = |group: &workloads::Pending| {
            format!("{}, {}: {}", workload.title(), count(group.pods, "pod"), group.cause())
        };
        lines.extend(workload.pending.iter().map(line));
    }
    let more = report.pending_workloads - i64::try_from(report.workloads.len()).unwrap_or(0);
    lines.extend((more > 0).then(|| format!("and {more} more; see `bigfleet ctl workloads --pending`")));
    lines.extend((lines.is_empty() && report.notes.is_empty()).then(|| "no pods".to_owned()));
    lines
}

fn lines(report: &Report<'_>) -> Vec<String> {
    let mut lines = Vec::from_iter(field("Cluster", report.cluster));
    lines.extend(fields("Session", report.session.iter().flat_map(session_lines)));
    lines.extend(fields("Pending", pending_lines(report)));
    lines.extend(fields("Note", report.notes.iter().cloned()));
    if report.needs.is_empty() {
        lines.extend(field("Demand", "no reported pod lacks a machine"));
    } else if usize::try_from(report.total).is_ok_and(|total| total > report.needs.len()) {
        let shown = report.needs.len();
        lines.extend(field(
            "Needs",
            format!("the first {shown} of {} by priority; select others with --need", report.total),
        ));
    }
    for need in &report.needs {
        let row = &need.row;
        let group = if row.group.is_empty() { String::new() } else { format!(", group {}", row.group) };
        let delivered = output::optional(row.delivered);
        // The nodes of running pods are not counted, so zero would suggest that they have none.
        let machines = match row.claimed {
            0 => String::new(),
            claimed => format!("; {} chosen, {delivered} delivered", count(claimed.into(), "machine")),
        };
        let counts = format!("{} pending{machines}", count(row.pending_pods, "pod"));
        lines.push(String::new());
        let facts = [
            field(
                "Need",
                format!(
                    "{}{group}: the pods with priority {} and the same constraints",
                    row.fingerprint, row.priority
                ),
            ),
            field("Pods", &row.shape),
            field("Requires", &row.requirements),
            field("Status", format!("{}; {counts}", row.status)),
            field("Missing", describe::vector(&row.residual)),
            field("Cause", &need.cause),
        ];
        lines.extend(facts.into_iter().flatten());
        lines.extend(fields("Remedy", need.remedies.iter().map(|remedy| (*remedy).to_owned())));
        lines.extend(fields("Domains", need.domains.iter().cloned()));
        lines.extend(fields("Supply", need.fitting.iter().cloned()));
        lines.extend(fields("Machines", need.machines.iter().map(machine::headline)));
        lines.extend(fields("Actions", need.actions.iter().map(action)));
    }
    lines
}
