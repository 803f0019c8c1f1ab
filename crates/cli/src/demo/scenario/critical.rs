//! `critical`: high-priority demand buys on-demand machines. Once the cloud is out of stock, it preempts only as many
//! batch machines of another cluster as it needs, with a grace period, and production is not disturbed.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_operator::memory::PodPhase;
use bigfleet_proto::v1alpha1::Machine;
use bigfleet_provider_kit::fakecloud::{ClassKey, Control};
use bigfleet_types::{CapacityType, MachineState};

use super::{Claim, Director, bound_to, changed_hands, count, declared};
use crate::demo::audit::Entry;
use crate::demo::cluster::{Cluster, MOST_LEVELS, PODS_PER_LEVEL, Tier};
use crate::demo::world::{is_bought, state};

/// The number of machines bought for critical demand, and the number then preempted from batch.
const BOUGHT: u32 = 2;
const TAKEN: u32 = 6;
/// Each tier runs in its own cluster, so that all pods on a machine have the same tier.
const PRODUCTION: &str = "cluster-a";
const BATCH: &str = "cluster-b";
const CRITICAL: &str = "cluster-c";
/// The drain grace period for a priority gap this large, in seconds.
const GRACE: u64 = 10;

pub(super) async fn play(director: &Director<'_>) -> anyhow::Result<Vec<Claim>> {
    let world = director.world;
    let [production, batch, critical] = [PRODUCTION, BATCH, CRITICAL].map(|name| world.cluster(name));
    let (production, batch, critical) = (production?, batch?, critical?);
    set_the_stage(director, production, batch, critical).await?;

    let offered = director.list().await?;
    let level = critical.level(Tier::Critical) + BOUGHT;
    director.scale(critical, Tier::Critical, level)?;
    director.rest().await?;
    let before = director.list().await?;

    let _in_stock_again = StockOut::of(world.control(), &before);
    director.say("the cloud is out of stock: nothing can be bought any more");
    let calm = [production, critical].map(disrupted);
    let evicted = batch.memory().view().disruptions.evicted;
    let level = level + TAKEN;
    director.scale(critical, Tier::Critical, level)?;
    let served =
        || critical.is_content(&critical.memory().view()) && world.count(MachineState::is_transitional) == 0;
    let have = || format!("{CRITICAL} has {} nodes", critical.memory().view().nodes.len());
    director.wait("every pod of payments/checkout runs", || served().then_some(()), have).await?;
    let after = director.list().await?;

    let audit = world.audit()?;
    let preempts: Vec<&Entry> = audit.iter().filter(|entry| entry.kind == "Preempt").collect();
    let given =
        bound_to(&before, BATCH).intersection(&bound_to(&after, CRITICAL)).cloned().collect::<Vec<_>>();
    let told = given.iter().filter(|id| changed_hands(&audit, id, "Preempt", BATCH, CRITICAL)).count();
    let graces: BTreeSet<u64> = preempts.iter().map(|entry| entry.grace_seconds).collect();
    let view = batch.memory().view();
    let (waiting, evicted) = (view.pods_in(PodPhase::Pending), view.disruptions.evicted - evicted);
    let undisturbed = [production, critical].map(disrupted) == calm;
    let taken = usize::try_from(TAKEN)?;
    let pods = usize::try_from(TAKEN * PODS_PER_LEVEL)?;
    Ok(vec![
        bought_on_demand(&offered, &before)?,
        Claim::new(
            "6 machines go from data/etl in cluster-b over Idle to cluster-c, by the provider's List and the audit log",
            given.len() == taken && told == taken,
            format!("{} by the List, {told} by the log: {}", given.len(), given.join(", ")),
        ),
        Claim::new(
            "each is preempted once, with the grace of its gap, and nothing else is",
            preempts.len() == taken && graces == BTreeSet::from([GRACE]),
            format!("{} Preempts with a grace of {graces:?} s", preempts.len()),
        ),
        Claim::new(
            "the pods that make room are those of data/etl, and no more than fit on 6 machines",
            usize::try_from(evicted)? == pods && waiting == pods && undisturbed,
            format!("{evicted} evicted, {waiting} wait; others undisturbed: {undisturbed}"),
        ),
        Claim::new(
            "every pod of shop/storefront and payments/checkout runs",
            served() && production.is_content(&production.memory().view()),
            super::super::observe::pods(world),
        ),
        Claim::same_dollars(
            "dollars an hour do not change when data/etl gives way",
            ("before", declared(&before)),
            ("after", declared(&after)),
        ),
    ])
}

/// Gives each tier its own cluster, and puts all owned machines to use.
async fn set_the_stage(
    director: &Director<'_>,
    production: &Cluster,
    batch: &Cluster,
    critical: &Cluster,
) -> anyhow::Result<()> {
    director.start_on_owned_machines().await?;
    // Replace the batch pods of these clusters, on the same machines.
    become_one_tier(director, production, Tier::Production).await?;
    become_one_tier(director, critical, Tier::Critical).await?;
    director.rest().await?;
    let idle = count(&director.list().await?, MachineState::Idle);
    let level = batch.level(Tier::Batch) + u32::try_from(idle)?;
    if !(TAKEN..=MOST_LEVELS).contains(&level) {
        anyhow::bail!(
            "scenario critical: {BATCH} would have {level} nodes; give sizes for {TAKEN} to {MOST_LEVELS}"
        );
    }
    director.say(format!("{BATCH} takes the {idle} Idle machines"));
    director.scale(batch, Tier::Batch, level)?;
    director.rest().await
}

/// Converts the cluster's batch demand to the same number of levels of `tier`.
async fn become_one_tier(director: &Director<'_>, cluster: &Cluster, tier: Tier) -> anyhow::Result<()> {
    let level = cluster.level(tier) + cluster.level(Tier::Batch);
    director.scale(cluster, Tier::Batch, 0)?;
    // Wait for the old pods to go first. A brief increase in total demand would acquire more machines.
    let gone = || cluster.phases(&cluster.memory().view(), Tier::Batch).next().is_none();
    director.until("its batch pods are gone", gone).await?;
    director.scale(cluster, tier, level)
}

/// The number of pods that were evicted, deleted or lost with their node.
fn disrupted(cluster: &Cluster) -> u64 {
    let disruptions = cluster.memory().view().disruptions;
    disruptions.evicted + disruptions.deleted + disruptions.node_lost
}

/// Checks that the interruption penalty made on-demand machines cheaper than spot in effective cost.
fn bought_on_demand(offered: &[Machine], now: &[Machine]) -> anyhow::Result<Claim> {
    let mut bought: BTreeMap<CapacityType, u32> = BTreeMap::new();
    let exists = |m: &&Machine| is_bought(m) && state(m) != Some(MachineState::Speculative);
    for kind in now.iter().filter(exists).filter_map(|m| CapacityType::from_number(m.capacity_type)) {
        *bought.entry(kind).or_default() += 1;
    }
    let cheapest = |wanted| {
        let slots = offered.iter().filter(|m| {
            state(m) == Some(MachineState::Speculative)
                && CapacityType::from_number(m.capacity_type) == Some(wanted)
        });
        slots.map(|m| m.price_per_hour).min_by(f64::total_cmp)
    };
    let (spot, on_demand) = (cheapest(CapacityType::Spot), cheapest(CapacityType::OnDemand));
    let cheaper = spot.zip(on_demand).is_some_and(|(spot, on_demand)| spot < on_demand);
    let price =
        |price: Option<f64>| price.map_or("nothing offered".to_owned(), |price| format!("${price:.2}"));
    let kinds: Vec<_> = bought.iter().map(|(kind, n)| format!("{n} {kind}")).collect();
    Ok(Claim::new(
        "machines for payments/checkout are bought on demand, although spot is offered for less",
        cheaper && bought == BTreeMap::from([(CapacityType::OnDemand, BOUGHT)]),
        format!("bought {}; spot {}, on demand {}", kinds.join(", "), price(spot), price(on_demand)),
    ))
}

/// Marks every class that can be bought as out of stock, until dropped.
struct StockOut {
    control: Control,
    classes: BTreeSet<ClassKey>,
}

impl StockOut {
    fn of(control: &Control, machines: &[Machine]) -> Self {
        let classes: BTreeSet<ClassKey> =
            machines.iter().filter(|m| is_bought(m)).map(ClassKey::of).collect();
        classes.iter().for_each(|class| control.stock_out(class.clone(), true));
        Self { control: control.clone(), classes }
    }
}

impl Drop for StockOut {
    fn drop(&mut self) {
        self.classes.iter().for_each(|class| self.control.stock_out(class.clone(), false));
    }
}
