//! `list-quotas`, `set-quota` and `move-quota`.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::{ListQuotaStatusesRequest, MoveQuotaRequest, SetQuotaRequest};
use clap::ArgMatches;
use serde::Serialize;
use serde_json::json;

use super::client::{Coordinator, NOT_FOUND, Purpose, SEE_SHARDS, admin, fail};
use crate::ctl::flags::is_wide;
use crate::ctl::output::optional;
use crate::ctl::text;
use crate::outcome::{Failure, Outcome};

const SEE_QUOTAS: &str = "see `bigfleet ctl list-quotas --wide`";

/// Amounts are machines.
#[derive(Serialize)]
struct Row {
    provider: String,
    region: String,
    shard: String,
    slice: i32,
    /// `None` until the shard has reported it to this leader.
    used: Option<i32>,
    incoming: i32,
}

async fn rows(coordinator: &Coordinator<'_>) -> Result<Vec<Row>, Failure> {
    let list = async |channel| admin(channel).list_quota_statuses(ListQuotaStatusesRequest {}).await;
    let slices = coordinator.call(Purpose::read("list quotas"), list).await?.slices;
    Ok(Vec::from_iter(slices.into_iter().map(|slice| Row {
        provider: slice.provider,
        region: slice.region,
        shard: slice.shard_id,
        slice: slice.limit,
        used: slice.used,
        incoming: slice.incoming,
    })))
}

pub(super) async fn list(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let rows = rows(coordinator).await?;
    let headers = ["PROVIDER", "REGION", "SHARD", "SLICE", "USED", "INCOMING"];
    let cells = |row: &Row| {
        let Row { provider, region, shard, slice, used, incoming } = row;
        [
            provider.clone(),
            region.clone(),
            shard.clone(),
            slice.to_string(),
            optional(*used),
            incoming.to_string(),
        ]
    };
    if is_wide(matches) {
        coordinator.print(headers, &rows, cells)
    } else {
        coordinator.print_first::<4, _, _>(headers, &rows, cells)
    }
}

pub(super) async fn set(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let (provider, region) = (text(matches, "provider"), text(matches, "region"));
    let mut slices = BTreeMap::new();
    for (shard, limit) in matches.get_many::<(String, i32)>("slice").into_iter().flatten() {
        if slices.insert(shard.clone(), *limit).is_some() {
            return Err(Failure::Usage(format!("--slice: shard {shard} is given twice")));
        }
    }
    let request =
        SetQuotaRequest { provider: provider.clone(), region: region.clone(), per_shard: slices.clone() };
    let purpose = Purpose::write("set the quota").if_not_found(SEE_SHARDS).if_conflict(SEE_QUOTAS);
    coordinator.call(purpose, async |channel| admin(channel).set_quota(request.clone()).await).await?;
    let line = match Vec::from_iter(slices.iter().map(|(shard, limit)| format!("{shard}={limit}"))).join(", ")
    {
        none if none.is_empty() => format!("cleared quota {provider}/{region}"),
        slices => format!("set quota {provider}/{region}: {slices}"),
    };
    coordinator.done(line, &json!({ "provider": provider, "region": region, "slices": slices }))
}

pub(super) async fn move_slice(coordinator: &Coordinator<'_>, matches: &ArgMatches) -> Outcome {
    let [provider, region, from, to] = ["provider", "region", "from", "to"].map(|flag| text(matches, flag));
    let count = matches.get_one::<i32>("count").copied().unwrap_or_default();
    let is_donor = |row: &Row| row.provider == provider && row.region == region && row.shard == from;
    let Some(donor) = rows(coordinator).await?.into_iter().find(is_donor) else {
        return Err(fail(
            NOT_FOUND,
            &format!("--from: {from} has no slice of {provider}/{region}; {SEE_QUOTAS}"),
        ));
    };
    let request = MoveQuotaRequest {
        provider: provider.clone(),
        region: region.clone(),
        from_shard_id: from.clone(),
        to_shard_id: to.clone(),
        count,
        // The client retries a call whose response was lost. This precondition prevents moving the quota
        // twice.
        expected_from_limit: Some(donor.slice),
    };
    let purpose = Purpose::write("move the quota").if_not_found(SEE_QUOTAS).if_conflict(SEE_QUOTAS);
    coordinator.call(purpose, async |channel| admin(channel).move_quota(request.clone()).await).await?;
    coordinator.done(
        format!("moved {count} of quota {provider}/{region}: {from} \u{2192} {to}"),
        &json!({ "provider": provider, "region": region, "from": from, "to": to, "count": count }),
    )
}
