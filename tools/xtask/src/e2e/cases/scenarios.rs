//! Scenarios that a case file cannot describe: two clusters on one shard, an operator that lacks
//! a permission, the switch to `--pod-demand`, and the estimate of `savings`. They start with a pod controller.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result};
use bigfleet_case_file::{Class, Count};
use serde_json::{Value, json};

use super::super::kubectl::list;
use super::super::world::{ensure, name};
use super::cluster::Cluster;
use super::fields::{node_of, uid};
use super::setup::Setup;
use super::testbed::Testbed;
use crate::workspace;

/// A run with checks of its own.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scenario {
    pub(super) name: &'static str,
    /// Returns a summary of what it verified.
    pub(super) run: fn(&Setup<'_>) -> Result<String>,
}

pub(super) const ALL: [Scenario; 6] = [
    Scenario { name: "savings-another-family", run: super::savings::from_another_family },
    Scenario { name: "savings-small-nodes", run: super::savings::from_small_nodes },
    Scenario { name: "two-clusters", run: two_clusters },
    Scenario { name: "missing-permission", run: missing_permission },
    Scenario { name: "switch-to-pod-demand", run: super::switch::run },
    Scenario { name: "burst", run: super::burst::run },
];

/// Indexes of the two clusters.
const A: usize = 0;
const B: usize = 1;

fn two_clusters(setup: &Setup<'_>) -> Result<String> {
    let fleet = [Class::new(&json!({"count": 3}))?];
    Testbed::new(setup, &["a", "b"], &fleet)?.run(|bed| {
        bed.start(&[])?;
        let shared = freed_machine_serves_the_other_cluster(bed).context("sharing a machine")?;
        let preempted = least_harmful_node_is_preempted(bed).context("preemption")?;
        returning_machine_is_schedulable(bed, &preempted).context("the machine's return")?;
        bed.check_rights()?;
        Ok(format!("{shared} moved without a purchase; {preempted} was preempted and returned"))
    })
}

/// Checks that cluster b reuses the machine that cluster a freed, although two slots could still be bought.
/// Returns the node's name.
fn freed_machine_serves_the_other_cluster(bed: &mut Testbed) -> Result<String> {
    let node = deploy(bed, A, "first", "7", 0)?;
    let bought = hosts(bed)?;
    bed.clusters[A].kubectl().run(&["delete", "deployment", "first"])?;
    bed.until("the machine to be Idle", |bed| {
        Ok(bed.figure(A)?[Count::Machines] == 0
            && machines(bed)?.iter().any(|machine| machine["state"] == "Idle"))
    })?;
    let reused = deploy(bed, B, "low-with-guest", "7", 0)?;
    let now = hosts(bed)?;
    ensure(reused == node && bought.len() == 1 && now == bought, || {
        format!("expected {node} on the one host in {bought:?}; got {reused}, and the hosts are {now:?}")
    })?;
    Ok(node)
}

/// Checks that preemption takes the node whose pods have the lowest priority, and returns its name.
///
/// Cluster b holds the whole fleet. Two of its machines were bought for priority 0, but the first also runs a
/// pod of priority 500, which the shard learns only from the node report.
fn least_harmful_node_is_preempted(bed: &mut Testbed) -> Result<String> {
    deploy(bed, B, "guest", "1", 500)?;
    let victim = deploy(bed, B, "low", "7", 0)?;
    deploy(bed, B, "medium", "7", 100)?;
    bed.settle(Duration::from_secs(20))?;
    let bystanders = |cluster: &Cluster| -> BTreeSet<String> {
        cluster.running().filter(|pod| node_of(pod) != victim).map(|pod| uid(pod).to_owned()).collect()
    };
    let before = bystanders(&bed.clusters[B]);
    let taken = deploy(bed, A, "urgent", "7", 1000)?;
    ensure(taken == victim, || format!("{taken} was preempted; {victim} runs only a pod of priority 0"))?;
    bed.until("a Warning on the pod that lost its machine", |bed| {
        let figure = bed.figure(B)?;
        Ok(figure[Count::Pending] == 1 && figure[Count::Untold] == 0)
    })?;
    let described = bed.clusters[B].kubectl().run(&["describe", "pod", "-l", "app=low"])?;
    ensure(described.lines().any(|line| line.contains("Warning") && line.contains("bigfleet")), || {
        format!("`kubectl describe pod` does not say why no machine is coming:\n{described}")
    })?;
    let figure = bed.figure(B)?;
    ensure(
        before.len() == 3 && bystanders(&bed.clusters[B]) == before && figure[Count::Evictions] <= 1,
        || format!("expected the three other pods of cluster b to stay: {figure}"),
    )?;
    Ok(victim)
}

/// Checks that the machine leaves no Node in cluster b, and that it can join that cluster again.
fn returning_machine_is_schedulable(bed: &mut Testbed, node: &str) -> Result<()> {
    bed.until("the old Node to be deleted", |bed| Ok(bed.clusters[B].node(node).is_none()))?;
    bed.clusters[A].kubectl().run(&["delete", "deployment", "urgent"])?;
    let back = node_running(bed, B, "low")?;
    let figure = bed.figure(B)?;
    ensure(back == node && figure[Count::Running] == 4 && figure[Count::Joins] == 4, || {
        format!("expected the pod back on {node} after one more join; it is on {back}: {figure}")
    })
}

/// An operator that cannot read disruption budgets leaves the cluster as it is, although the pod controller's requests alone
/// would let it report aggregates.
fn missing_permission(setup: &Setup<'_>) -> Result<String> {
    Testbed::new(setup, &["e2e"], &[Class::new(&json!({}))?])?.run(|bed| {
        bed.start(&[])?;
        deploy(bed, A, "web", "1", 0)?;
        let rights = std::fs::read_to_string(workspace::root().join("deploy/rbac/operator.yaml"))?;
        bed.clusters[A].kubectl().apply(&rights.replace("[poddisruptionbudgets]", "[nothing]"))?;
        bed.restart_unready("operator")?;
        bed.until("`ctl doctor` to name the permission", |bed| {
            let failure = bed.ctl(&["doctor"]).err().map(|error| format!("{error:#}"));
            Ok(failure.is_some_and(|text| text.contains("poddisruptionbudgets.policy")))
        })?;
        bed.clusters[A].kubectl().run(&["delete", "deployment", "web"])?;
        bed.wait(Duration::from_secs(40))?;
        let figure = bed.figure(A)?;
        ensure((figure[Count::Machines], figure[Count::Cordoned]) == (1, 0), || {
            format!("expected the node to stay as it is: {figure}")
        })?;
        bed.clusters[A].kubectl().apply(&rights)?;
        bed.until("the machine to be released", |bed| Ok(bed.figure(A)?[Count::Machines] == 0))?;
        bed.until("`ctl doctor` to pass", |bed| Ok(bed.ctl(&["doctor"]).is_ok()))?;
        Ok("the permission was named and waited for".to_owned())
    })
}

/// Creates a Deployment of one pod, and returns the name of its node once it runs.
fn deploy(bed: &mut Testbed, at: usize, app: &str, cpu: &str, priority: i32) -> Result<String> {
    bed.log(&format!("deploy {app} in {}", bed.clusters[at].id))?;
    // Cluster b has pods of several priorities. The scheduler must not move them by its own preemption.
    let policy = if at == B { "Never" } else { "PreemptLowerPriority" };
    let class = json!({
        "apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": app}, "value": priority,
        "preemptionPolicy": policy,
    });
    let container = json!({"name": "c", "image": "app:1", "resources": {"requests": {"cpu": cpu}}});
    let spec = json!({"priorityClassName": app, "containers": [container]});
    let deployment = super::super::suite::deployment("default", app, 1, &spec);
    bed.clusters[at]
        .kubectl()
        .call(&["create", "--validate=false", "-f", "-"], &list(&[class, deployment]))?;
    node_running(bed, at, app)
}

fn node_running(bed: &mut Testbed, at: usize, app: &str) -> Result<String> {
    let mut node = None;
    bed.until(&format!("a running pod of {app}"), |bed| {
        let pod = bed.clusters[at].running().find(|pod| pod["metadata"]["labels"]["app"] == app);
        node = pod.and_then(|pod| bed.clusters[at].node(node_of(pod))).map(|node| name(node).to_owned());
        Ok(node.is_some())
    })?;
    node.context("the pod has no node")
}

fn machines(bed: &Testbed) -> Result<Vec<Value>> {
    Ok(serde_json::from_str(&bed.ctl(&["--output", "json", "machines"])?)?)
}

/// The hosts that the provider has created and not deleted.
fn hosts(bed: &Testbed) -> Result<BTreeSet<String>> {
    let machines = machines(bed)?;
    let hosts = machines.iter().filter_map(|machine| machine["host"].as_str());
    Ok(hosts.filter(|host| !host.is_empty()).map(str::to_owned).collect())
}
