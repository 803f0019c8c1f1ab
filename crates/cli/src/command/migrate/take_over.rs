//! `bigfleet migrate take-over`: checks that BigFleet could serve a NodePool, and gives it the annotation and a budget of zero.
//!
//! That one update is the whole takeover. The operator then creates the CapacityPool and holds Karpenter back, and the provider
//! adopts the nodes.

use anyhow::Result;
use bigfleet_catalogue::karpenter::{ANY_CLUSTER, CLUSTER_ID, NodePool};
use bigfleet_types::{keys, pool};
use bigfleet_what_if::migration::Migration;
use clap::ArgMatches;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::checks::{self, Findings};
use super::cluster::{CAPACITY_POOLS, Cluster, NODE_POOLS, has_condition};
use super::handover::{self, PAUSE};
use super::input::Read;
use super::report::{self, say_all};
use crate::command::{Failure, Outcome};
use crate::ctl::output;

const CONSOLIDATION: &str = "BigFleet begins to consolidate these nodes at once, within each pool's budgets, and evicts pods where \
                             that pays. To prevent that, set the NodePool's consolidationPolicy to WhenEmpty first.";

pub(super) async fn run(matches: &ArgMatches, cluster: Option<&Cluster>, read: &Read) -> Outcome {
    let mut pools = handover::choose(matches, read)?;
    if matches.get_flag("all") {
        let fixed = pools.extract_if(.., |pool| !pool.object()["spec"]["replicas"].is_null());
        say_all(fixed.filter_map(|pool| pool.check_spec().err()));
    }
    let Findings { cluster_id, mut problems, warnings } = match cluster {
        Some(cluster) => Box::pin(checks::run(cluster, &pools, handover::timeout(matches))).await?,
        None => {
            say_all(["The installation is not checked, because the NodePools are read from files."]);
            Findings::default()
        }
    };
    let given = matches.get_one::<String>("cluster-id");
    if let Some((own, given)) = cluster_id.as_ref().zip(given).filter(|(own, given)| own != given) {
        problems.push(format!("--cluster-id is {given}, but the operator's is {own}; leave the flag out"));
    }
    for pool in &pools {
        problems.extend(if cluster.is_some() { pool.check() } else { pool.check_spec() }.err());
    }
    let id = cluster_id.as_ref().or(given).map_or("CLUSTER", String::as_str);
    say_all(report::lines(&convert(read, &pools, id, &mut problems), true));
    say_all(warnings.iter().map(|warning| format!("Warning: {warning}")));
    if !problems.is_empty() {
        return Err(Failure::Unmet(problems.iter().map(|problem| output::printable(problem)).collect()));
    }
    let is_consolidated =
        |pool: &NodePool<'_>| pool.object()["spec"]["disruption"]["consolidationPolicy"] != "WhenEmpty";
    say_all(pools.iter().any(|pool| !pool.is_annotated() && is_consolidated(pool)).then_some(CONSOLIDATION));
    if let Some(cluster) = cluster.filter(|_| !matches.get_flag("manifests")) {
        return Box::pin(apply(matches, cluster, read, &pools)).await;
    }
    for pool in pools {
        report::print_manifests([&handover::manifest(taken_over(read, pool))])?;
        let name = pool.name();
        say_all(pool.is_parked().then(|| {
            format!("The CapacityPool {name} now follows its NodePool. In your repository, keep only what you have changed in it.")
        }));
    }
    Ok(())
}

/// The conversion of the chosen NodePools. The others still count as places for workloads.
fn convert(read: &Read, chosen: &[NodePool<'_>], cluster_id: &str, problems: &mut Vec<String>) -> Migration {
    let mut migration = read.input.convert_in_place(cluster_id);
    migration.pools.retain(|pool| chosen.iter().any(|one| one.name() == pool.name));
    migration.notes.extend(read.notes.iter().cloned());
    if migration.pools.len() < chosen.len() {
        problems.append(&mut migration.errors);
    }
    migration
}

/// The NodePool to store. A parked one gets the limits of its CapacityPool, which are those that have been in force.
fn taken_over(read: &Read, pool: NodePool<'_>) -> Value {
    let mut object = pool.taken_over();
    if let Some(own) = read.input.capacity_pool(pool.name()).filter(|_| pool.is_parked()) {
        let mut limits = own.spec()["limits"].as_object().cloned().unwrap_or_default();
        limits.remove(pool::DOLLARS);
        if let Some(spec) = object["spec"].as_object_mut() {
            spec.remove("limits");
            spec.extend((!limits.is_empty()).then(|| ("limits".to_owned(), limits.into())));
        }
    }
    object
}

async fn apply(matches: &ArgMatches, cluster: &Cluster, read: &Read, pools: &[NodePool<'_>]) -> Outcome {
    let write = async |pool: &NodePool<'_>, is_dry_run| {
        let edit = |present: Option<&Value>| Some(taken_over(read, NodePool::new(present?)));
        cluster.update((NODE_POOLS, pool.name()), is_dry_run, edit).await
    };
    let mut has_changes = false;
    for pool in pools {
        let mut lines = handover::differences(pool.object(), &taken_over(read, *pool));
        if pool.annotation(CLUSTER_ID) != Some(ANY_CLUSTER) {
            lines.push(format!("NodePool: gets the annotation {CLUSTER_ID}={ANY_CLUSTER}"));
        }
        has_changes |= !lines.is_empty();
        let title = if lines.is_empty() { "is taken over already" } else { "is to be taken over:" };
        let nodes = cluster.nodes_of(pool.name()).await?.len();
        say_all([format!("NodePool {} with {nodes} nodes {title}", pool.name())]);
        say_all(lines.iter().map(|line| format!("  {line}")));
        write(pool, true).await?;
    }
    if (has_changes || matches.get_flag("dry-run")) && !handover::is_confirmed(matches)? {
        return Ok(());
    }
    for pool in pools {
        write(pool, false).await?;
    }
    let (deadline, mut failures) = (Instant::now() + handover::timeout(matches), Vec::new());
    for pool in pools {
        let Some(why) = await_adoption(cluster, pool.name(), deadline).await? else {
            say_all([format!("BigFleet manages the pool {}.", pool.name())]);
            continue;
        };
        failures.push(output::printable(&format!("BigFleet has not taken over {}: {why}", pool.name())));
        // Nothing would remove the pool's nodes.
        if !pool.is_annotated() {
            super::give_back::apply(cluster, &[pool.name()], std::time::Duration::ZERO).await?;
        }
    }
    if failures.is_empty() {
        return Ok(());
    }
    failures.push("`kubectl bigfleet doctor` and the provider's log say more".to_owned());
    Err(Failure::Unmet(failures))
}

/// What is still missing at the deadline, if anything.
async fn await_adoption(cluster: &Cluster, pool: &str, deadline: Instant) -> Result<Option<String>> {
    loop {
        let object = cluster.get(CAPACITY_POOLS, pool).await?.unwrap_or_default();
        let mut nodes = cluster.nodes_of(pool).await?.into_iter().map(|node| node.metadata);
        let foreign = nodes.find(|node| {
            node.deletion_timestamp.is_none()
                && node.labels.as_ref().is_none_or(|labels| !labels.contains_key(keys::POOL))
        });
        let unmet = ["Ready", "Held"].into_iter().find(|kind| !has_condition(&object, kind)).map(|kind| {
            let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
            let why = conditions.find(|one| one["type"] == kind).and_then(|one| one["message"].as_str());
            format!("its CapacityPool is not {kind}: {}", why.unwrap_or("the operator has written no status"))
        });
        let missing = unmet.or_else(|| Some(format!("the node {} is not adopted", foreign?.name?)));
        if missing.is_none() || Instant::now() >= deadline {
            return Ok(missing);
        }
        sleep(PAUSE).await;
    }
}
