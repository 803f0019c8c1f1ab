//! `bigfleet ctl explain --machine`.

use anyhow::anyhow;
use bigfleet_proto::v1alpha1::{ActionFilter, ListMachinesRequest, MachineFilter};
use bigfleet_shard::audit::Line;
use serde::Serialize;

use super::{SHOWN, action};
use crate::ctl::client::{self, Shard};
use crate::ctl::machines::{self, Row};
use crate::ctl::output::{self, field, fields};
use crate::ctl::{Context, actions, time};
use crate::outcome::{Failure, Outcome};

#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    machine: Row,
    actions: Vec<Line>,
}

pub(super) async fn run(context: &Context, id: &str) -> Outcome {
    if id.is_empty() {
        return Err(Failure::Usage(
            "--machine: is empty; `bigfleet ctl machines` lists the machines".to_owned(),
        ));
    }
    let shard = Shard::new(context)?;
    let filter = Some(MachineFilter { machine_id: id.to_owned(), ..MachineFilter::default() });
    let request = ListMachinesRequest { filter, ..ListMachinesRequest::default() };
    let mut page =
        shard.ask("a machine", "", async |client| client.list_machines(request.clone()).await).await?;
    let now = client::computed(page.freshness)?;
    let machine = page.machines.pop().ok_or_else(|| anyhow!("machine {id} was removed from the shard during the query; `bigfleet ctl machines` lists the current ones"))?;
    let filter = ActionFilter { machine_id: id.to_owned(), ..ActionFilter::default() };
    let (actions, _) = actions::newest(&shard, &filter, SHOWN).await?;
    let report = Report { machine: machines::shard_row(machine, now), actions };
    output::document(context.format, &report, || lines(&report))
}

/// Summarizes a machine, such as `m-1: Configured in web for 5m`.
pub(super) fn headline(machine: &Row) -> String {
    let cluster = if machine.cluster.is_empty() { String::new() } else { format!(" in {}", machine.cluster) };
    let age = machine.standing.as_ref().and_then(|standing| standing.age_seconds);
    let age = age.map(|age| format!(" for {}", time::span(age))).unwrap_or_default();
    format!("{}: {}{cluster}{age}", machine.id, machine.state)
}

fn lines(Report { machine, actions }: &Report) -> Vec<String> {
    let Row { instance_type, zone, capacity_type, price_per_hour, .. } = machine;
    let mut lines = vec![
        field("Machine", headline(machine)),
        field("Offering", format!("{instance_type} in {zone}, {capacity_type}, ${price_per_hour} an hour")),
        field("Host", &machine.host),
        field("Error", &machine.last_error),
    ];
    if let Some(standing) = &machine.standing {
        let group =
            if standing.group.is_empty() { String::new() } else { format!(", group {}", standing.group) };
        let need = standing.priority.zip(standing.effective_cost).map(|(priority, cost)| {
            let (fingerprint, cluster) = (&standing.need, &standing.need_cluster);
            format!("{fingerprint} of {cluster}{group}, priority {priority}, effective cost {cost}")
        });
        lines.extend([
            field("Need", need.unwrap_or_default()),
            field("Node", &standing.node_use),
            field("Cause", format!("{}: {}", standing.why, standing.cause)),
            field("Until", standing.until.as_deref().unwrap_or_default()),
            field("Remedy", if standing.remedy.is_empty() { "nothing to do" } else { &standing.remedy }),
        ]);
    }
    lines.into_iter().flatten().chain(fields("Actions", actions.iter().map(action))).collect()
}
