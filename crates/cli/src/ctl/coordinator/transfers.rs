//! Rebalancing: `list-shortfalls`, `transfers` and `transfer abort`.

use std::collections::BTreeMap;

use bigfleet_inspect::describe;
use bigfleet_proto::v1alpha1::{
    AbortTransferRequest, FleetShortfallEntry, ListFleetShortfallsRequest, ListTransfersRequest,
};
use clap::ArgMatches;
use serde::Serialize;
use serde_json::json;

use super::client::{Coordinator, Purpose, admin, seconds};
use crate::ctl::output::or_dash;
use crate::ctl::{text, time};
use crate::outcome::Outcome;

#[derive(Serialize)]
struct Shortfall {
    shard: String,
    priority: i32,
    missing: BTreeMap<String, String>,
    requirements: Vec<String>,
    age_seconds: u64,
    outcome: String,
    explanation: String,
}

impl From<FleetShortfallEntry> for Shortfall {
    fn from(entry: FleetShortfallEntry) -> Self {
        let shortfall = entry.shortfall.unwrap_or_default();
        Self {
            shard: entry.shard_id,
            priority: shortfall.priority,
            missing: shortfall.deficit.unwrap_or_default().resources,
            requirements: shortfall.requirements.iter().map(describe::requirement).collect(),
            age_seconds: seconds(entry.age_ms),
            outcome: entry.outcome,
            explanation: entry.explanation,
        }
    }
}

pub(super) async fn shortfalls(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let request = ListFleetShortfallsRequest { shard_id: coordinator.shard_filter(matches).await? };
    let list = async |channel| admin(channel).list_fleet_shortfalls(request.clone()).await;
    let shortfalls = coordinator.call(Purpose::read("list shortfalls"), list).await?.shortfalls;
    let rows = Vec::from_iter(shortfalls.into_iter().map(Shortfall::from));
    coordinator.print(["SHARD", "PRIORITY", "MISSING", "AGE", "REQUIRES", "REBALANCER"], &rows, |row| {
        [
            row.shard.clone(),
            row.priority.to_string(),
            or_dash(&describe::vector(&row.missing)),
            time::span(row.age_seconds),
            or_dash(&row.requirements.join("; ")),
            or_dash(&row.explanation),
        ]
    })
}

#[derive(Serialize)]
struct Transfer {
    transfer: String,
    from: String,
    to: String,
    state: String,
    machines: u32,
    age_seconds: u64,
    abort_requested: bool,
}

pub(super) async fn list(coordinator: &Coordinator<'_>) -> Outcome {
    let list = async |channel| admin(channel).list_transfers(ListTransfersRequest {}).await;
    let transfers = coordinator.call(Purpose::read("list transfers"), list).await?.transfers;
    let rows = Vec::from_iter(transfers.into_iter().map(|entry| Transfer {
        transfer: entry.transfer_id,
        from: entry.from_shard_id,
        to: entry.to_shard_id,
        state: entry.state,
        machines: entry.machines,
        age_seconds: seconds(entry.age_ms),
        abort_requested: entry.abort_requested,
    }));
    coordinator.print(["TRANSFER", "FROM", "TO", "STATE", "MACHINES", "AGE"], &rows, |row| {
        [
            row.transfer.clone(),
            row.from.clone(),
            row.to.clone(),
            format!("{}{}", row.state, if row.abort_requested { ",aborting" } else { "" }),
            row.machines.to_string(),
            time::span(row.age_seconds),
        ]
    })
}

pub(super) async fn abort(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let id = text(matches, "id");
    let request = AbortTransferRequest { transfer_id: id.clone(), force: matches.get_flag("force") };
    let purpose = Purpose::write("abort the transfer").if_not_found("see `bigfleet ctl transfers`");
    coordinator.call(purpose, async |channel| admin(channel).abort_transfer(request.clone()).await).await?;
    coordinator.done(format!("aborting transfer {id}"), &json!({ "transfer": id }))
}
