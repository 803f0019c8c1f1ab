//! Compares the estimate of `bigfleet savings` for a running cluster with the cost at which that cluster then settles.

use std::fmt::Write as _;
use std::time::Duration;

use anyhow::{Context, Result};
use bigfleet_case_file::{Class, Count};
use bigfleet_types::keys;
use serde_json::{Value, json};

use super::super::kubectl::list;
use super::super::suite::deployment;
use super::super::world::ensure;
use super::setup::Setup;
use super::testbed::Testbed;

/// Three families of EC2: the name, and the GiB and dollars an hour for each CPU.
const FAMILIES: [(&str, u32, f64); 3] = [("c6a", 2, 0.03825), ("m6a", 4, 0.0432), ("r6a", 8, 0.0567)];
/// The sizes of each family, with their CPUs.
const SIZES: [(&str, u32); 4] = [("large", 2), ("xlarge", 4), ("2xlarge", 8), ("4xlarge", 16)];
/// Replicas, CPU and memory of each Deployment.
const WORKLOADS: [(usize, &str, &str); 5] =
    [(6, "1", "2Gi"), (4, "1", "4Gi"), (8, "500m", "1Gi"), (6, "500m", "2Gi"), (8, "250m", "512Mi")];
/// In dollars. At the default, moving such small pods would pay only after hours.
const EVICTION_COST: f64 = 0.004;
/// The most that the settled cost may be, as a multiple of the estimate.
const TOLERANCE: f64 = 1.1;
/// The timeout for all replacements.
const TIMEOUT: Duration = Duration::from_mins(20);

/// The nodes have far more memory than the pods need.
pub(super) fn from_another_family(setup: &Setup<'_>) -> Result<String> {
    run(setup, "r6a.xlarge")
}

/// The DaemonSet takes a large part of each node.
pub(super) fn from_small_nodes(setup: &Setup<'_>) -> Result<String> {
    run(setup, "m6a.large")
}

fn run(setup: &Setup<'_>, old_type: &str) -> Result<String> {
    let (classes, prices) = catalogue()?;
    std::fs::write(setup.folder.join("prices.csv"), prices)?;
    let pods: usize = WORKLOADS.iter().map(|(replicas, ..)| replicas).sum();
    Testbed::new(setup, &["e2e"], &classes)?.run(|bed| {
        apply_pool(bed, &json!([{"key": keys::INSTANCE_TYPE, "operator": "In", "values": [old_type]}]))?;
        bed.start(&[])?;
        bed.clusters[0].kubectl().apply(&list(&workloads()))?;
        bed.until("all pods to run", |bed| Ok(bed.clusters[0].running().count() == pods))?;
        bed.settle(Duration::from_mins(2))?;
        let (before, mut estimate) = (cost(bed)?, 0.0);
        // As after a takeover, the operator starts with running nodes and a pool that allows every type.
        bed.without("operator-e2e", |bed| {
            bed.clusters[0].kubectl().run(&["delete", "upcomingnodes", "--all"])?;
            apply_pool(bed, &json!([]))?;
            estimate = estimated_cost(bed)?;
            Ok(())
        })?;
        let limit = TOLERANCE * estimate;
        let compared = format!("${before:.2} an hour at first, estimated ${estimate:.2}");
        ensure(before > limit, || format!("the cluster has too little to save: {compared}"))?;
        let is_settled = |bed: &Testbed| Ok(bed.is_quiet_for(Duration::from_mins(3)) && cost(bed)? <= limit);
        let settled = bed.poll(TIMEOUT, is_settled)?;
        let figure = bed.figure(0)?;
        let outcome = format!("{compared}, settled at ${:.2}: {figure}", cost(bed)?);
        ensure(settled && figure[Count::Running] == pods && figure[Count::Killed] == 0, || {
            format!("expected all {pods} pods to run for at most ${limit:.2}: {outcome}")
        })?;
        bed.check_rights()?;
        Ok(outcome)
    })
}

/// The provider's classes, and the same types as a price list.
fn catalogue() -> Result<(Vec<Class>, String)> {
    let (mut classes, mut prices) = (Vec::new(), "instance_type,cpu,memory,pods,price\n".to_owned());
    for (family, gib, dollars) in FAMILIES {
        for (size, cpus) in SIZES {
            let (name, memory) = (format!("{family}.{size}"), format!("{}Gi", cpus * gib));
            let price = f64::from(cpus) * dollars;
            writeln!(prices, "{name},{cpus},{memory},110,{price}")?;
            let resources = json!({"cpu": cpus.to_string(), "memory": memory, "pods": "110"});
            let class = json!({"name": name, "count": 30, "price_per_hour": price, "resources": resources});
            classes.push(Class::new(&class)?);
        }
    }
    Ok((classes, prices))
}

fn workloads() -> Vec<Value> {
    let workload = |name: &str, (replicas, cpu, memory)| {
        let resources = json!({"requests": {"cpu": cpu, "memory": memory}});
        let spec = json!({"containers": [{"name": "c", "image": "app:1", "resources": resources}]});
        deployment("default", name, replicas, &spec)
    };
    let mut agent = workload("agent", (0, "500m", "256Mi"));
    // Otherwise the pods that wait for a new node may fill it before the agent is there.
    agent["spec"]["template"]["spec"]["priorityClassName"] = "system-node-critical".into();
    let spec = json!({"selector": agent["spec"]["selector"], "template": agent["spec"]["template"]});
    let daemons =
        json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": agent["metadata"], "spec": spec});
    let apps = WORKLOADS.into_iter().enumerate().map(|(at, shape)| workload(&format!("app-{at}"), shape));
    std::iter::once(daemons).chain(apps).collect()
}

fn apply_pool(bed: &Testbed, requirements: &Value) -> Result<()> {
    let pool = json!({
        "apiVersion": "bigfleet.lucy.sh/v1alpha1", "kind": "CapacityPool", "metadata": {"name": "main"},
        "spec": {
            "template": {"spec": {"requirements": requirements}},
            "disruption": {"evictionCost": EVICTION_COST},
        },
    });
    bed.clusters[0].kubectl().apply(&pool.to_string()).map(drop)
}

/// What `bigfleet savings` reads from the API server and expects BigFleet to pay, in dollars an hour.
fn estimated_cost(bed: &Testbed) -> Result<f64> {
    let kubeconfig = bed.clusters[0].kubectl().kubeconfig().to_string_lossy();
    let args = ["savings", "--kubeconfig", &kubeconfig, "--prices", "prices.csv", "--output", "json"];
    let text = bed.launcher.output(&args)?;
    bed.log(&text)?;
    let report: Value = serde_json::from_str(&text)?;
    report["bigfleet"]["dollarsPerHour"].as_f64().context("the report has no cost")
}

/// The price of the cluster's hosts, in dollars an hour.
fn cost(bed: &Testbed) -> Result<f64> {
    Ok(f64::from(u32::try_from(bed.figure(0)?[Count::Cents])?) / 100.0)
}
