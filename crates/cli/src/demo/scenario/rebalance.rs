//! `rebalance`: one shard runs short and borrows another's Idle machines, while the coordinator's leader is killed.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Context as _;
use bigfleet_proto::v1alpha1::{
    AssignDomainsRequest, ListShardStatusesRequest, ListTransfersRequest, Machine, TopologyDomain,
    TransferStatusEntry,
};
use bigfleet_provider_kit::faults::Method;
use bigfleet_types::{MachineState, keys};

use super::{Claim, Director, LOOK_EVERY, bound_to};
use crate::demo::cluster::Tier;
use crate::demo::coordinators::{Coordinators, SHORTENED};
use crate::demo::observe;
use crate::demo::shards::SHARDS;
use crate::demo::world::state;

/// How many machines the first shard lacks.
const SHORT: u32 = 6;
const CLUSTER: &str = "cluster-b";
/// The first shard's only domain; the second owns the other zones.
const OWN_ZONE: &str = "dc-1";

pub(super) async fn play(director: &Director<'_>) -> anyhow::Result<Vec<Claim>> {
    let world = director.world;
    let coordinators = world.coordinators().context("scenario rebalance: this demo has no coordinators")?;
    let [borrower, lender] = SHARDS;
    director.say(SHORTENED);
    assign_zones(director, coordinators).await?;
    director.rest().await?;

    let before = director.list().await?;
    let is_free = |m: &&Machine| m.zone == OWN_ZONE && state(m) == Some(MachineState::Idle);
    let cluster = world.cluster(CLUSTER)?;
    let wanted = cluster.level(Tier::Batch) + u32::try_from(before.iter().filter(is_free).count())? + SHORT;
    director.say(format!("{CLUSTER} needs {SHORT} machines more than {borrower} has"));
    director.scale(cluster, Tier::Batch, wanted)?;

    let offer = format!("{lender} has set machines aside");
    let transfer = wait_for_transfer(director, coordinators, &offer, |state| state != "planned").await?;
    let killed =
        director.wait("a coordinator leads", || coordinators.leader(), || "none does".to_owned()).await?;
    coordinators.kill(&killed);
    let were_pending = !world.all_run();
    director.say(format!(
        "transfer {} is {}; the leader, {killed}, is killed",
        transfer.transfer_id, transfer.state
    ));
    let elected = director.wait("another leads", || coordinators.leader(), || "none does".to_owned()).await?;
    director.say(format!("{elected} leads, and continues from the shards' reports"));
    director.rest().await?;
    let loan =
        wait_for_transfer(director, coordinators, "both shards record the loan", |state| state == "lent")
            .await?;

    let after = director.list().await?;
    let ours = bound_to(&after, CLUSTER);
    let was_idle_elsewhere = |m: &&Machine| m.zone != OWN_ZONE && state(m) == Some(MachineState::Idle);
    let arrived =
        before.iter().filter(was_idle_elsewhere).map(|m| m.id.as_str()).filter(|id| ours.contains(*id));
    let arrived = Vec::from_iter(arrived);
    let audit = world.audit()?;
    let mut actors: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for entry in &audit {
        actors.entry(&entry.machine).or_default().insert(&entry.shard);
    }
    let shared = actors.values().filter(|shards| shards.len() > 1).count();
    let created = world.control().total_calls(Method::Create);
    Ok(vec![
        Claim::new(
            "6 Idle machines of shard-1's zones serve cluster-b, by the provider's List",
            arrived.len() == usize::try_from(SHORT)?,
            format!("{} do: {}", arrived.len(), arrived.join(", ")),
        ),
        Claim::new(
            "the leader is killed before the pods run, and another takes over",
            were_pending && elected != killed,
            format!("{killed}, then {elected}"),
        ),
        Claim::new(
            "the new leader finishes the same transfer",
            loan.transfer_id == transfer.transfer_id && loan.machines == SHORT,
            format!(
                "{} lends {} to {} as {}",
                loan.from_shard_id, loan.machines, loan.to_shard_id, loan.transfer_id
            ),
        ),
        Claim::new(
            "no machine is in the audit logs of both shards",
            shared == 0 && arrived.iter().all(|id| actors.contains_key(id)),
            format!("{shared} of {} are", actors.len()),
        ),
        Claim::new("no Create reaches the provider", created == 0, format!("{created} calls")),
        Claim::new("every pod runs", world.all_run(), observe::pods(world)),
    ])
}

async fn assign_zones(director: &Director<'_>, coordinators: &Coordinators) -> anyhow::Result<()> {
    director.say("waiting until three coordinators have a leader and both shards have registered");
    let list = || {
        coordinators.call(|mut admin| async move {
            admin.list_shard_statuses(ListShardStatusesRequest::default()).await
        })
    };
    while list().await?.shards.len() < SHARDS.len() {
        director.check_time("both shards have registered")?;
        tokio::time::sleep(LOOK_EVERY).await;
    }
    let zones = BTreeSet::from_iter(director.list().await?.into_iter().map(|machine| machine.zone));
    let (own, others): (Vec<_>, Vec<_>) = zones.into_iter().partition(|zone| zone == OWN_ZONE);
    // Assign all of a shard's zones in one call. With only some of them, it would buy machines although it
    // has Idle ones in the others.
    for (shard, zones) in SHARDS.into_iter().zip([own, others]) {
        director.say(format!("{shard} is assigned {}", zones.join(" and ")));
        let domains =
            zones.into_iter().map(|value| TopologyDomain { key: keys::ZONE.to_owned(), value }).collect();
        let request = &AssignDomainsRequest { shard_id: shard.to_owned(), domains, force: false };
        coordinators.call(|mut admin| async move { admin.assign_domains(request.clone()).await }).await?;
    }
    Ok(())
}

async fn wait_for_transfer(
    director: &Director<'_>,
    coordinators: &Coordinators,
    what: &str,
    is_state: impl Fn(&str) -> bool,
) -> anyhow::Result<TransferStatusEntry> {
    director.say(format!("waiting until {what}"));
    loop {
        let list =
            coordinators.call(|mut admin| async move { admin.list_transfers(ListTransfersRequest {}).await });
        if let Some(transfer) = list.await?.transfers.into_iter().find(|transfer| is_state(&transfer.state)) {
            return Ok(transfer);
        }
        director.check_time(what)?;
        tokio::time::sleep(LOOK_EVERY).await;
    }
}
