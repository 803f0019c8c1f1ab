//! Providers, as the shards that use them see them.

use std::collections::BTreeMap;

use bigfleet_inspect::providers;
use bigfleet_proto::v1alpha1::{
    self as wire, ActionRecord, GetCostRequest, ListActionsRequest, ListProviderStatusesRequest,
};
use bigfleet_types::provider::DEFAULT;
use schemars::JsonSchema;
use serde::Serialize;

use super::shards::{self, Breaker};
use crate::ask::{Ask, Member};
use crate::problem::Problem;
use crate::route::NoParameters;
use crate::values::{self, Amounts, amounts, percentile, time};

/// Audit records of each shard that operations are counted from.
const RECORDS: i32 = 500;
const ERRORS: usize = 10;
/// Outcomes that are the provider's doing.
const FAILURES: [&str; 4] = ["failed", "configure_error", "transition_error", "fenced"];
/// Breakers that are about a provider.
const BREAKERS: [&str; 6] =
    ["provider_down", "fenced", "creates_failing", "joins_failing", "out_of_stock", "stuck"];

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub(super) struct Providers {
    providers: Vec<Provider>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Provider {
    address: String,
    /// From its shards, or from the coordinator's registry.
    name: Option<String>,
    region: Option<String>,
    shards: Vec<String>,
    /// The oldest of its shards' last Lists.
    listed_at: Option<String>,
    breakers: Vec<Breaker>,
    offerings: Vec<Offering>,
    /// A shard has more than the 2,000 offerings that it lists.
    more_offerings: bool,
    /// From each shard's last 500 audit records.
    operations: Vec<Operations>,
    /// The ten most frequent in those records.
    errors: Vec<ErrorCount>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Offering {
    shard: String,
    instance_type: String,
    zone: String,
    capacity_type: String,
    allocatable: Amounts,
    speculative: i64,
    idle: i64,
    configured: i64,
    in_transition: i64,
    failed: i64,
    /// The lowest and the highest.
    price_per_hour: [f64; 2],
    /// The lowest and the highest.
    interruption_probability: [f64; 2],
}

/// The actions of one kind.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct Operations {
    kind: String,
    accepted: usize,
    failed: usize,
    /// From an action's start until the provider accepted its last call.
    p50_ms: Option<f64>,
    p95_ms: Option<f64>,
}

#[derive(Debug, Serialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
struct ErrorCount {
    error: String,
    count: usize,
}

fn offering(shard: &str, offering: &wire::Offering) -> Offering {
    Offering {
        shard: shard.to_owned(),
        instance_type: offering.instance_type.clone(),
        zone: offering.zone.clone(),
        capacity_type: values::capacity_type(offering.capacity_type).to_string(),
        allocatable: amounts(offering.allocatable.as_ref()),
        speculative: offering.speculative,
        idle: offering.idle,
        configured: offering.configured,
        in_transition: offering.in_transition,
        failed: offering.failed,
        price_per_hour: [offering.min_price_per_hour, offering.max_price_per_hour],
        interruption_probability: [
            offering.min_interruption_probability,
            offering.max_interruption_probability,
        ],
    }
}

fn operations(records: &[&ActionRecord]) -> (Vec<Operations>, Vec<ErrorCount>) {
    let (mut kinds, mut errors) = (BTreeMap::<_, (Vec<f64>, usize)>::new(), BTreeMap::<_, usize>::new());
    for record in records {
        if record.outcome == "success" {
            kinds.entry(&record.kind).or_default().0.push(record.duration_ms.unwrap_or_default() as f64);
        } else if FAILURES.contains(&&*record.outcome) {
            kinds.entry(&record.kind).or_default().1 += 1;
            *errors.entry(&record.detail).or_default() += 1;
        }
    }
    let of_kind = |(kind, (mut times, failed)): (&String, (Vec<f64>, usize))| {
        let [p50_ms, p95_ms] = [50, 95].map(|percent| percentile(&mut times, percent));
        Operations { kind: kind.clone(), accepted: times.len(), failed, p50_ms, p95_ms }
    };
    let mut errors =
        Vec::from_iter(errors.into_iter().map(|(error, count)| ErrorCount { error: error.clone(), count }));
    errors.sort_by_key(|error| std::cmp::Reverse(error.count));
    errors.truncate(ERRORS);
    (kinds.into_iter().map(of_kind).collect(), errors)
}

async fn provider(
    ask: &Ask,
    address: String,
    members: &[Member],
    entry: Option<&wire::ProviderEntry>,
) -> Result<Provider, Problem> {
    let costs = ask.each(members, GetCostRequest::default()).await?;
    let actions = ask.each(members, ListActionsRequest { page_size: RECORDS, ..Default::default() }).await?;
    let row = |member: &Member| {
        providers::of(&member.status.as_ref()?.0).into_iter().find(|row| row.address == address)
    };
    // As in offerings and offers, the name of the unnamed provider is empty.
    let name =
        |member: &Member| row(member).map(|row| row.name).filter(|name| name != DEFAULT).unwrap_or_default();
    let records = actions.iter().flat_map(|(member, answer)| {
        let name = name(member);
        answer
            .actions
            .iter()
            .filter(move |record| record.chosen.as_ref().map_or("", |offer| &offer.provider) == name)
    });
    let (operations, errors) = operations(&Vec::from_iter(records));
    let offerings = costs.iter().flat_map(|(member, cost)| {
        let name = name(member);
        cost.offerings
            .iter()
            .filter(move |known| known.provider == name)
            .map(|known| offering(&member.id, known))
    });
    let breakers = members.iter().filter_map(|member| {
        let (mut status, name) = (wire::GetStatusResponse::clone(&member.status.as_ref()?.0), name(member));
        status.breakers.retain(|breaker| breaker.provider == name && BREAKERS.contains(&&*breaker.cause));
        Some(Vec::from_iter(shards::breakers(&status)))
    });
    Ok(Provider {
        address: address.clone(),
        name: members
            .iter()
            .find_map(|member| values::text(&name(member)))
            .or_else(|| values::text(&entry?.name)),
        region: entry.and_then(|entry| values::text(&entry.region)),
        shards: members.iter().map(|member| member.id.clone()).collect(),
        listed_at: members.iter().filter_map(row).map(|row| row.listed_unix_nanos).min().and_then(time),
        breakers: breakers.flatten().collect(),
        offerings: offerings.collect(),
        more_offerings: costs.iter().any(|(_, cost)| cost.more_offerings),
        operations,
        errors,
    })
}

pub(super) async fn providers(ask: Ask, _: NoParameters) -> Result<Providers, Problem> {
    // The registry only adds names, so its absence leaves nothing out.
    let registry =
        ask.app.fleet.ask_coordinator(ListProviderStatusesRequest {}).await.and_then(|reading| reading.value);
    let entries =
        || registry.iter().flat_map(|(list, _)| &list.providers).flat_map(|status| &status.provider);
    let mut users: BTreeMap<String, Vec<Member>> =
        entries().map(|entry| (entry.address.clone(), Vec::new())).collect();
    for member in ask.shards("").await? {
        for row in member.status.iter().flat_map(|(status, _)| providers::of(status)) {
            users.entry(row.address).or_default().push(member.clone());
        }
    }
    let mut providers = Vec::new();
    for (address, members) in users {
        let entry = entries().find(|entry| entry.address == address);
        providers.push(provider(&ask, address, &members, entry).await?);
    }
    Ok(Providers { providers })
}
