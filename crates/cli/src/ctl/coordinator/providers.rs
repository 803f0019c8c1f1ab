//! `list-providers`, `register-provider` and `remove-provider`.

use bigfleet_proto::v1alpha1::{
    ListProviderStatusesRequest, ProviderEntry, ProviderStatusEntry, RemoveProviderRequest,
    UpsertProviderRequest,
};
use clap::ArgMatches;
use serde::Serialize;
use serde_json::json;

use super::client::{Coordinator, Purpose, admin, seconds};
use crate::ctl::output::{optional, or_dash};
use crate::ctl::{names, text, time};
use crate::outcome::Outcome;

#[derive(Serialize)]
struct Row {
    name: String,
    address: String,
    region: String,
    health: String,
    report_age_seconds: Option<u64>,
    shards: Vec<String>,
}

impl From<ProviderStatusEntry> for Row {
    fn from(entry: ProviderStatusEntry) -> Self {
        let health = names::of_enum(entry.health().as_str_name(), "HEALTH_");
        let ProviderEntry { name, address, region } = entry.provider.unwrap_or_default();
        Self {
            name,
            address,
            region,
            health,
            report_age_seconds: entry.report_age_ms.map(seconds),
            shards: entry.shard_ids,
        }
    }
}

pub(super) async fn list(coordinator: &Coordinator<'_>) -> Outcome {
    let list = async |channel| admin(channel).list_provider_statuses(ListProviderStatusesRequest {}).await;
    let providers = coordinator.call(Purpose::read("list providers"), list).await?.providers;
    let rows = Vec::from_iter(providers.into_iter().map(Row::from));
    coordinator.print(["NAME", "ADDRESS", "REGION", "HEALTH", "AGE", "SHARDS"], &rows, |row| {
        let age = optional(row.report_age_seconds.map(time::span));
        [&row.name, &row.address, &row.region, &row.health, &age, &row.shards.join(",")]
            .map(|cell| or_dash(cell))
    })
}

pub(super) async fn register(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let [name, address, region] = ["name", "address", "region"].map(|flag| text(matches, flag));
    let (line, result) = (
        format!("registered provider {name}"),
        json!({ "name": name, "address": address, "region": region }),
    );
    let request = UpsertProviderRequest { provider: Some(ProviderEntry { name, address, region }) };
    let upsert = async |channel| admin(channel).upsert_provider(request.clone()).await;
    coordinator.call(Purpose::write("register the provider"), upsert).await?;
    coordinator.done(line, &result)
}

pub(super) async fn remove(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let request = RemoveProviderRequest { name: text(matches, "name") };
    let remove = async |channel| admin(channel).remove_provider(request.clone()).await;
    coordinator.call(Purpose::write("remove the provider"), remove).await?;
    coordinator.done(format!("removed provider {}", request.name), &json!({ "name": request.name }))
}
