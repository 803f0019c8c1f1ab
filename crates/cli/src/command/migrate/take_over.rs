//! `bigfleet migrate take-over`: creates a CapacityPool for a NodePool, and then parks that NodePool.
//!
//! The operator buys nothing for a pod that an unparked NodePool can serve, and the provider adopts only the nodes of a
//! parked one. So the one update of the NodePool stops Karpenter and starts BigFleet.

use anyhow::Result;
use bigfleet_catalogue::karpenter::{self, CLUSTER_ID, NodePool};
use bigfleet_types::keys;
use bigfleet_what_if::migration::{Converted, Migration};
use clap::ArgMatches;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::cluster::{CAPACITY_POOLS, Cluster, NODE_CLAIMS, NODE_POOLS, name};
use super::handover::{self, PAUSE, is_counterpart, required};
use super::input::Read;
use super::report::{self, say_all};
use crate::command::{Failure, Outcome};
use crate::ctl::output;

pub(super) async fn run(matches: &ArgMatches, cluster: Option<&Cluster>, read: &Read) -> Outcome {
    let mut pools = handover::choose(matches, read)?;
    let mut problems = Vec::new();
    let given = matches.get_one::<String>("cluster-id").cloned();
    let cluster_id = match cluster {
        Some(cluster) => check_installation(cluster, given, &mut problems).await?,
        None => given,
    };
    let Some(id) = cluster_id else {
        let problem = "the cluster's id is unknown; install the operator with its chart, or add --cluster-id";
        return Err(Failure::Usage(problem.to_owned()));
    };
    if matches.get_flag("all") {
        let fixed = pools.extract_if(.., |pool| !pool.object()["spec"]["replicas"].is_null());
        say_all(fixed.filter_map(|pool| pool.check_spec().err()));
    }
    for pool in &pools {
        problems.extend(if cluster.is_some() { pool.check() } else { pool.check_spec() }.err());
    }
    let migration = convert(read, &pools, &id, &mut problems);
    say_all(report::lines(&migration, true));
    if let Some(cluster) = cluster {
        check_pools(cluster, &migration.pools, &mut problems).await?;
    }
    if !problems.is_empty() {
        return Err(Failure::Unmet(problems.iter().map(|problem| output::printable(problem)).collect()));
    }
    match cluster.filter(|_| !matches.get_flag("manifests")) {
        Some(cluster) => Box::pin(apply(matches, cluster, &migration.pools, &id)).await,
        None => {
            for pool in &migration.pools {
                let parked = handover::manifest(NodePool::new(&pool.node_pool).parked(&id));
                report::print_manifests([&pool.conversion.object, &parked])?;
            }
            Ok(())
        }
    }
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

/// The value of a flag in the pod template of a Deployment or StatefulSet. The last one counts.
fn flag<'a>(workload: &'a Value, prefix: &str) -> Option<&'a str> {
    let args = workload["spec"]["template"]["spec"]["containers"][0]["args"].as_array()?;
    args.iter().rev().find_map(|arg| arg.as_str()?.strip_prefix(prefix))
}

/// Checks the programs that the charts have installed in the cluster, and returns the cluster's id.
async fn check_installation(
    cluster: &Cluster,
    given: Option<String>,
    problems: &mut Vec<String>,
) -> Result<Option<String>> {
    let shards = cluster.list("/apis/apps/v1/statefulsets", "app.kubernetes.io/name=bigfleet-shard").await?;
    if shards.iter().flatten().any(|shard| flag(shard, "--dry-run=") == Some("true")) {
        problems.push("the shard is in a dry run, and would buy nothing; set shard.dryRun=false".to_owned());
    }
    let operators =
        cluster.list("/apis/apps/v1/deployments", "app.kubernetes.io/name=bigfleet-operator").await?;
    let Some(operator) = operators.iter().flatten().next() else { return Ok(given) };
    if operator["status"]["readyReplicas"].as_u64().unwrap_or(0) == 0 {
        problems.push("the operator is not Ready; `kubectl bigfleet doctor` says why".to_owned());
    }
    let own = flag(operator, "--cluster-id=");
    if let Some((own, given)) = own.zip(given.as_deref()).filter(|(own, given)| own != given) {
        problems.push(format!("--cluster-id is {given}, but the operator's is {own}; leave the flag out"));
    }
    Ok(given.or(own.map(str::to_owned)))
}

fn has_condition(object: &Value, kind: &str) -> bool {
    let mut conditions = object["status"]["conditions"].as_array().into_iter().flatten();
    conditions.any(|one| one["type"] == kind && one["status"] == "True")
}

async fn check_pools(cluster: &Cluster, pools: &[Converted], problems: &mut Vec<String>) -> Result<()> {
    let Some(existing) = cluster.list(CAPACITY_POOLS, "").await? else {
        problems
            .push("the cluster has no CapacityPool definition; install BigFleet's operator first".to_owned());
        return Ok(());
    };
    for other in &existing {
        let (name, is_chosen) = (name(other), pools.iter().any(|pool| pool.name == name(other)));
        if is_chosen && !is_counterpart(other) {
            problems.push(format!(
                "a CapacityPool {name} exists, and is not that of the NodePool; delete it first"
            ));
        } else if [keys::NODE_CLASS, keys::PROVIDER].iter().all(|key| required(other, key).is_none()) {
            problems.push(format!(
                "the CapacityPool {name} would buy the machines of any parked NodePool; delete it, or make it require \
                 {} or {}",
                keys::NODE_CLASS,
                keys::PROVIDER
            ));
        }
    }
    for pool in pools {
        if let Some(why) = karpenter::why_unready(&pool.node_pool) {
            problems.push(format!("NodePool {} is not Ready ({why}); fix that first", pool.name));
        }
        let claims = cluster.list(NODE_CLAIMS, &format!("{}={}", keys::POOL_KARPENTER, pool.name)).await?;
        let is_disrupted = |claim: &&Value| {
            has_condition(claim, "DisruptionReason") && claim["metadata"]["deletionTimestamp"].is_null()
        };
        if let Some(claim) = claims.iter().flatten().find(is_disrupted) {
            problems
                .push(format!("Karpenter is replacing the NodeClaim {}; try again in a minute", name(claim)));
        }
    }
    Ok(())
}

/// The CapacityPool to store. One that exists gets the NodePool's template, and keeps its own limits and budgets.
fn capacity_pool(pool: &Converted, present: Option<&Value>) -> Value {
    let Some(mut object) = present.cloned() else { return pool.conversion.object.clone() };
    object["spec"]["template"] = pool.conversion.object["spec"]["template"].clone();
    object
}

async fn write(cluster: &Cluster, pool: &Converted, cluster_id: &str, is_dry_run: bool) -> Result<()> {
    cluster
        .update((CAPACITY_POOLS, &pool.name), is_dry_run, |present| Some(capacity_pool(pool, present)))
        .await?;
    cluster
        .update((NODE_POOLS, &pool.name), is_dry_run, |present| {
            Some(NodePool::new(present?).parked(cluster_id))
        })
        .await
}

async fn changes(cluster: &Cluster, pool: &Converted, cluster_id: &str) -> Result<Vec<String>> {
    let (node_pool, present) =
        (NodePool::new(&pool.node_pool), cluster.get(CAPACITY_POOLS, &pool.name).await?);
    let mut lines = Vec::new();
    match &present {
        None => lines.push(format!("CapacityPool: is created with {}", pool.conversion.object["spec"])),
        Some(object) if *object == capacity_pool(pool, Some(object)) => {}
        Some(_) => lines.push(format!(
            "CapacityPool: spec.template becomes {}",
            pool.conversion.object["spec"]["template"]
        )),
    }
    lines.extend(handover::differences(&pool.node_pool, &node_pool.parked(cluster_id)));
    if node_pool.annotation(CLUSTER_ID) != Some(cluster_id) {
        lines.push(format!("NodePool: gets the annotation {CLUSTER_ID}={cluster_id}"));
    }
    Ok(lines)
}

async fn apply(matches: &ArgMatches, cluster: &Cluster, pools: &[Converted], cluster_id: &str) -> Outcome {
    let mut has_changes = false;
    for pool in pools {
        let (lines, nodes) =
            (changes(cluster, pool, cluster_id).await?, cluster.nodes_of(&pool.name).await?.len());
        has_changes |= !lines.is_empty();
        let title = if lines.is_empty() { "is taken over already" } else { "is to be taken over:" };
        say_all([format!("NodePool {} with {nodes} nodes {title}", pool.name)]);
        say_all(lines.iter().map(|line| format!("  {line}")));
        write(cluster, pool, cluster_id, true).await?;
    }
    if (has_changes || matches.get_flag("dry-run")) && !handover::is_confirmed(matches)? {
        return Ok(());
    }
    for pool in pools {
        write(cluster, pool, cluster_id, false).await?;
    }
    let (deadline, mut failures) = (Instant::now() + handover::timeout(matches), Vec::new());
    for pool in pools {
        let Some(why) = await_adoption(cluster, &pool.name, deadline).await? else {
            say_all([format!("BigFleet manages the pool {}.", pool.name)]);
            continue;
        };
        failures.push(output::printable(&format!("BigFleet has not taken over {}: {why}", pool.name)));
        // A parked pool that BigFleet does not manage would get no node at all.
        if NodePool::new(&pool.node_pool).annotation(CLUSTER_ID).is_none() {
            super::give_back::apply(cluster, &[&pool.name], std::time::Duration::ZERO).await?;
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
        let missing = if has_condition(&object, "Ready") {
            foreign.map(|node| format!("the node {} is not adopted", node.name.unwrap_or_default()))
        } else {
            let why = karpenter::why_unready(&object).unwrap_or("the operator has written no status");
            Some(format!("its CapacityPool is not Ready: {why}"))
        };
        if missing.is_none() || Instant::now() >= deadline {
            return Ok(missing);
        }
        sleep(PAUSE).await;
    }
}
