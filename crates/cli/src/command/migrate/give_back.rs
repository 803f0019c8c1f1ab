//! `bigfleet migrate give-back`: restores a NodePool in one update, and waits until BigFleet has let go of its nodes.

use std::time::Duration;

use anyhow::Result;
use bigfleet_catalogue::karpenter::NodePool;
use bigfleet_kubernetes::clean_up;
use bigfleet_types::keys;
use clap::ArgMatches;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use super::cluster::{CAPACITY_POOLS, Cluster, NODE_POOLS};
use super::handover::{self, PAUSE, is_counterpart};
use super::input::Read;
use super::report::{self, say_all};
use crate::command::{Failure, Outcome};

/// How often the marks of a Node are removed that someone else changes meanwhile.
const ATTEMPTS: u32 = 3;

pub(super) async fn run(matches: &ArgMatches, cluster: Option<&Cluster>, read: &Read) -> Outcome {
    let pools = handover::choose(matches, read)?;
    let is_stuck = |pool: &&NodePool<'_>| {
        pool.is_parked() && pool.given_back()["spec"]["limits"] == pool.object()["spec"]["limits"]
    };
    for pool in pools.iter().filter(is_stuck) {
        say_all([format!(
            "NodePool {} keeps its CPU limit of 0, because no earlier one is recorded; set one, or it gets no node",
            pool.name()
        )]);
    }
    let Some(cluster) = cluster.filter(|_| !matches.get_flag("manifests")) else {
        for pool in pools.into_iter().filter(|pool| pool.is_annotated()) {
            report::print_manifests([&handover::manifest(pool.given_back())])?;
            say_all([format!(
                "If your repository has a CapacityPool {}, remove it in the same commit.",
                pool.name()
            )]);
        }
        return Ok(());
    };
    let mut names = Vec::new();
    for pool in pools {
        let lines = changes(cluster, pool).await?;
        let title = if lines.is_empty() { "is Karpenter's already" } else { "is to be given back:" };
        say_all([format!("NodePool {} {title}", pool.name())]);
        say_all(lines.iter().map(|line| format!("  {line}")));
        if !lines.is_empty() {
            restore(cluster, pool.name(), true).await?;
            delete_counterpart(cluster, pool.name(), true).await?;
            names.push(pool.name());
        }
    }
    if names.is_empty() || !handover::is_confirmed(matches)? {
        return Ok(());
    }
    apply(cluster, &names, handover::timeout(matches)).await.map_err(Failure::from)
}

async fn counterpart(cluster: &Cluster, name: &str) -> Result<Option<Value>> {
    Ok(cluster.get(CAPACITY_POOLS, name).await?.filter(is_counterpart))
}

async fn managed_nodes(cluster: &Cluster, pool: &str) -> Result<usize> {
    let nodes = cluster.nodes_of(pool).await?;
    let labels = nodes.iter().filter_map(|node| node.metadata.labels.as_ref());
    Ok(labels.filter(|labels| labels.contains_key(keys::NODE_CLASS)).count())
}

async fn changes(cluster: &Cluster, pool: NodePool<'_>) -> Result<Vec<String>> {
    let mut lines = handover::differences(pool.object(), &pool.given_back());
    if pool.is_annotated() {
        lines.push("NodePool: loses BigFleet's annotations".to_owned());
    }
    if let Some(object) = counterpart(cluster, pool.name()).await? {
        lines.push(format!(
            "CapacityPool: is deleted. Changes to it are not copied. It has {}",
            object["spec"]
        ));
    }
    let nodes = managed_nodes(cluster, pool.name()).await?;
    if nodes > 0 {
        lines.push(format!("Nodes: {nodes} lose BigFleet's labels, cordons and taints, and keep their pods"));
    }
    Ok(lines)
}

async fn restore(cluster: &Cluster, name: &str, is_dry_run: bool) -> Result<()> {
    cluster.update((NODE_POOLS, name), is_dry_run, |present| Some(NodePool::new(present?).given_back())).await
}

async fn delete_counterpart(cluster: &Cluster, name: &str, is_dry_run: bool) -> Result<()> {
    if counterpart(cluster, name).await?.is_some() {
        cluster.delete((CAPACITY_POOLS, name), is_dry_run).await?;
    }
    Ok(())
}

/// Gives the pools back. If BigFleet has not let go of their nodes within `patience`, it is taken to be down. It cannot
/// remove one later, because its provider checks the NodePool before each deletion.
pub(super) async fn apply(cluster: &Cluster, names: &[&str], patience: Duration) -> Result<()> {
    for name in names {
        restore(cluster, name, false).await?;
    }
    let deadline = Instant::now() + patience;
    for name in names {
        while managed_nodes(cluster, name).await? > 0 && Instant::now() < deadline {
            sleep(PAUSE).await;
        }
        delete_counterpart(cluster, name, false).await?;
        let mut attempt = 1;
        while let Err(error) = unmark(cluster, name).await {
            if attempt == ATTEMPTS {
                return Err(error);
            }
            attempt += 1;
        }
        say_all([format!("Karpenter manages the pool {name} again.")]);
    }
    Ok(())
}

async fn unmark(cluster: &Cluster, pool: &str) -> Result<()> {
    for node in cluster.nodes_of(pool).await? {
        Box::pin(clean_up::hand_back(&cluster.client, &node)).await?;
    }
    Ok(())
}

/// What to tell someone who uninstalls BigFleet without giving its NodePools back. `None` also if they cannot be read.
pub(in crate::command) async fn taken_pools_warning(client: &kube::Client) -> Option<String> {
    let cluster = Cluster { client: client.clone(), server: String::new() };
    let objects = cluster.list(NODE_POOLS, "").await.ok()??;
    let taken = Vec::from_iter(objects.iter().map(NodePool::new).filter(|pool| pool.is_annotated()));
    let harm = if taken.iter().any(|pool| pool.is_parked()) { "adds or removes" } else { "removes" };
    (!taken.is_empty()).then(|| {
        format!(
            "these NodePools are still taken over, so nothing {harm} their nodes: {}. Give them back to Karpenter with \
             `bigfleet migrate give-back --all`, which needs no installation",
            Vec::from_iter(taken.iter().map(|pool| pool.name())).join(", ")
        )
    })
}
