//! After a restore: `list-assignment-drift` and `accept-assignments`.

use bigfleet_proto::v1alpha1::accept_assignments_request::Source;
use bigfleet_proto::v1alpha1::{
    AcceptAssignmentsRequest, AssignmentDriftEntry, ListAssignmentDriftRequest, QuotaSlice, TopologyDomain,
};
use clap::ArgMatches;
use serde::Serialize;
use serde_json::json;

use super::client::{Coordinator, Purpose, admin};
use crate::ctl::output::or_dash;
use crate::ctl::text;
use crate::outcome::Outcome;

/// The maximum number of list items shown in a table cell.
const SHOWN: usize = 5;

/// Domains are `KEY=VALUE`, quotas `PROVIDER/REGION=LIMIT`.
#[derive(Serialize)]
struct Row {
    shard: String,
    reported: bool,
    only_on_shard: Vec<String>,
    only_in_coordinator: Vec<String>,
    shard_quotas: Vec<String>,
    coordinator_quotas: Vec<String>,
}

impl From<AssignmentDriftEntry> for Row {
    fn from(entry: AssignmentDriftEntry) -> Self {
        let domain = |domain: &TopologyDomain| format!("{}={}", domain.key, domain.value);
        let quota = |slice: &QuotaSlice| format!("{}/{}={}", slice.provider, slice.region, slice.limit);
        Self {
            shard: entry.shard_id,
            reported: entry.reported,
            only_on_shard: entry.only_on_shard.iter().map(domain).collect(),
            only_in_coordinator: entry.only_in_coordinator.iter().map(domain).collect(),
            shard_quotas: entry.shard_quotas.iter().map(quota).collect(),
            coordinator_quotas: entry.coordinator_quotas.iter().map(quota).collect(),
        }
    }
}

fn cell(items: &[String]) -> String {
    match items.split_at_checked(SHOWN) {
        Some((shown, rest @ [_, ..])) => format!("{} and {} more", shown.join(","), rest.len()),
        _ => or_dash(&items.join(",")),
    }
}

pub(super) async fn list(coordinator: &Coordinator<'_>) -> Outcome {
    let list =
        async |channel| admin(channel).list_assignment_drift(ListAssignmentDriftRequest::default()).await;
    let shards = coordinator.call(Purpose::read("list assignment drift"), list).await?.shards;
    let rows = Vec::from_iter(shards.into_iter().map(Row::from));
    let headers =
        ["SHARD", "REPORTED", "ONLY_ON_SHARD", "ONLY_IN_COORDINATOR", "SHARD_QUOTAS", "COORDINATOR_QUOTAS"];
    coordinator.print(headers, &rows, |row| {
        [
            row.shard.clone(),
            if row.reported { "yes" } else { "no" }.to_owned(),
            cell(&row.only_on_shard),
            cell(&row.only_in_coordinator),
            cell(&row.shard_quotas),
            cell(&row.coordinator_quotas),
        ]
    })
}

pub(super) async fn accept(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let from = text(matches, "from");
    let source = if from == "shards" { Source::Shards } else { Source::Coordinator };
    let request = AcceptAssignmentsRequest { source: source.into(), force: matches.get_flag("force") };
    let purpose =
        Purpose::write("accept the assignments").if_conflict("see `bigfleet ctl list-assignment-drift`");
    let settled =
        coordinator.call(purpose, async |channel| admin(channel).accept_assignments(request).await).await?;
    let settled = Vec::from_iter(settled.shards.into_iter().map(Row::from));
    coordinator
        .done(format!("accepted the assignments of the {from}"), &json!({ "from": from, "shards": settled }))
}
