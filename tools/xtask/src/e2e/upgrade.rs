//! `cargo xtask e2e-upgrade`: upgrades a fleet of the last release one component at a time, and rolls it back.
//!
//! While a component is down, each cluster's pod of the previous step is replaced by one that needs another instance
//! type. So every mix of versions must buy a machine, lend one between the shards, and release the two that the previous
//! mix bound. The pods of step 0 stay, and must never be disturbed.
//!
//! At the end, an operator is upgraded while it replaces a node.

mod cluster;
mod fleet;

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use super::boot::{CATALOGUE, JOURNAL};
use super::kubebox::Kubebox;
use crate::releases;
use fleet::{Component, Fleet, SIDES, Version};

/// In the order of `docs/upgrade.md`.
const COMPONENTS: [Component; 8] = [
    Component::Provider,
    Component::Coordinator(0),
    Component::Coordinator(1),
    Component::Coordinator(2),
    Component::Shard(0),
    Component::Shard(1),
    Component::Operator(0),
    Component::Operator(1),
];
/// Several times the shards' `--reclaim-after`.
const QUIET: Duration = Duration::from_secs(10);
/// More than a shard ever buys, so that no quota moves.
const QUOTA: u32 = 100;

/// What to run.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Use this `bigfleet` of the last release instead of building it.
    #[arg(long, value_name = "PATH")]
    released: Option<PathBuf>,
    /// Upgrade to this `bigfleet` instead of building one.
    #[arg(long, value_name = "PATH")]
    bigfleet: Option<PathBuf>,
    /// The order of each upgrade. Its rollback takes the opposite one.
    #[arg(long, value_delimiter = ',', default_value = "providers-first,operators-first")]
    order: Vec<Order>,
    /// Keep the logs of a run that passes, too.
    #[arg(long)]
    keep_logs: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Order {
    /// As documented: new servers with old clients.
    ProvidersFirst,
    /// Old servers with new clients.
    OperatorsFirst,
}

impl Order {
    fn steps(self) -> impl Iterator<Item = (Component, Version)> {
        let mut components = COMPONENTS;
        if matches!(self, Self::OperatorsFirst) {
            components.reverse();
        }
        let rollback = components.into_iter().rev().map(|component| (component, Version::Old));
        components.into_iter().map(|component| (component, Version::New)).chain(rollback)
    }
}

/// Runs every step, from this executable of an earlier release.
pub(super) fn run_from(released: &Path, bigfleet: Option<PathBuf>, keep_logs: bool) -> Result<()> {
    run(&Options {
        released: Some(released.to_owned()),
        bigfleet,
        order: vec![Order::ProvidersFirst],
        keep_logs,
    })
}

/// Runs every step.
///
/// # Errors
/// A part cannot be built or started, or a step fails.
pub(crate) fn run(options: &Options) -> Result<()> {
    let build = || releases::build_last("bigfleet", "bigfleet", "dev");
    let old = options.released.clone().map_or_else(build, Ok)?;
    let new = super::executable(options.bigfleet.as_deref())?;
    let read = |path: &Path| std::fs::read(path).with_context(|| format!("cannot read {}", path.display()));
    ensure!(read(&old)? != read(&new)?, "both executables are the same; check --released and --bigfleet");
    let steps = Vec::from_iter(options.order.iter().flat_map(|order| order.steps()));
    let (kubebox, folder) = (Kubebox::find_or_build()?, super::working_folder()?);
    println!("e2e-upgrade: logs in {}", folder.display());
    std::fs::write(folder.join(CATALOGUE), catalogue(steps.len()).to_string())?;
    if let Err(error) =
        Fleet::new(&kubebox, &old, &new, &folder).and_then(|mut fleet| play(&mut fleet, &steps))
    {
        super::print_logs(&folder)?;
        return Err(error);
    }
    println!("e2e-upgrade: all {} steps passed", steps.len());
    if !options.keep_logs {
        std::fs::remove_dir_all(&folder)?;
    }
    Ok(())
}

/// An instance type for each step and cluster. Both are in one shard's zone, so the other shard has to borrow. A type has two
/// machines, because a shard never lends its last one.
fn catalogue(steps: usize) -> Value {
    let class = |step: usize, side: &str| {
        // Changes sides for the rollback, so that the old and the new shard each lend to the other.
        let owner = SIDES[(step + step / COMPONENTS.len()) % 2];
        let (name, is_bought) = (cluster::workload(side, step), side == owner);
        json!({
            "name": name, "instance_type": name, "count": 2, "idle": !is_bought, "zones": [owner],
            "capacity_type": if is_bought { "on-demand" } else { "bare-metal" },
            "price_per_hour": u8::from(is_bought), "labels": {"topology.kubernetes.io/region": "r1"},
            "resources": {"cpu": "4", "memory": "16Gi", "pods": "110"},
        })
    };
    (0..=steps).flat_map(|step| SIDES.map(|side| class(step, side))).collect()
}

fn play(fleet: &mut Fleet, steps: &[(Component, Version)]) -> Result<()> {
    install(fleet).context("installing the release")?;
    for (step, &(component, version)) in (1..).zip(steps) {
        let (name, start) = (format!("step {step}: {component} is {version:?}"), Instant::now());
        replace(fleet, step, component, version).context(name.clone())?;
        println!("e2e-upgrade: {:6.1} s  {name}", start.elapsed().as_secs_f64());
    }
    upgrade_during_replacement(fleet, steps.len()).context("upgrading an operator during a replacement")
}

fn joins(fleet: &Fleet) -> Result<usize> {
    Ok(std::fs::read_to_string(fleet.folder.join(JOURNAL))?.matches("\"created\"").count())
}

/// The old operator buys the successor of a node, and the new one must finish with that machine and one eviction.
fn upgrade_during_replacement(fleet: &mut Fleet, last_step: usize) -> Result<()> {
    let (before, operator) = (joins(fleet)?, Component::Operator(0));
    let old_node = fleet.clusters[0].replace_first_node()?;
    fleet.until("the new node to join", |fleet| {
        (joins(fleet)? > before).then_some(()).context("it has not")
    })?;
    fleet.stop(operator)?;
    ensure!(fleet.clusters[0].has_node(&old_node)?, "the replacement has ended before the upgrade");
    fleet.start(operator, Version::New)?;
    fleet.wait_ready()?;
    fleet.until("the pod to move, and its old node to leave", |fleet| {
        ensure!(!fleet.clusters[0].has_node(&old_node)?, "{old_node} is still there");
        fleet.clusters[0].runs_only(&[0, last_step])
    })?;
    std::thread::sleep(QUIET);
    let (bought, evictions) = (joins(fleet)? - before, fleet.clusters[0].evictions()?);
    ensure!((bought, evictions) == (1, 1), "it took {bought} machines and {evictions} evictions");
    println!("e2e-upgrade: the new operator has finished the old one's replacement");
    Ok(())
}

fn install(fleet: &mut Fleet) -> Result<()> {
    COMPONENTS.into_iter().try_for_each(|component| fleet.start(component, Version::Old))?;
    fleet.wait_ready()?;
    for side in SIDES {
        let assign = format!("assign-domain --key topology.kubernetes.io/zone --value {side} --shard {side}");
        fleet.until("the shard to register", |fleet| fleet.ctl(Version::Old, &assign))?;
    }
    let slices = SIDES.map(|side| format!("{side}={QUOTA}")).join(",");
    fleet.ctl(Version::Old, &format!("set-quota --provider fakecloud --region r1 --slice {slices}"))?;
    fleet.until("the shards to apply their assignments", |fleet| {
        let revisions = fleet.rows("list-shards", &["assignment_revision"])?;
        expect(fleet, "list-shards", &["reported_revision"], revisions)?;
        expect(fleet, "list-domain-assignments --waiting", &["value"], [])
    })?;
    fleet.clusters.iter().try_for_each(|cluster| cluster.advance(0))?;
    check(fleet, 0)
}

fn replace(fleet: &mut Fleet, step: usize, component: Component, version: Version) -> Result<()> {
    fleet.stop(component)?;
    fleet.clusters.iter().try_for_each(|cluster| cluster.advance(step))?;
    fleet.start(component, version)?;
    fleet.wait_ready()?;
    if matches!(component, Component::Coordinator(_)) {
        fleet.elect(component)?;
    }
    // A write that all later leaders must have.
    fleet.register(version, &format!("step-{step}"))?;
    check(fleet, step)?;
    if step.is_multiple_of(COMPONENTS.len()) {
        check_backup(fleet, step, version)?;
        std::thread::sleep(QUIET);
        check(fleet, step)?;
    }
    Ok(())
}

fn check(fleet: &mut Fleet, step: usize) -> Result<()> {
    let live = if step == 0 { vec![0] } else { vec![0, step] };
    fleet.until("the pods to run, and the other nodes to leave", |fleet| {
        fleet.clusters.iter().try_for_each(|cluster| cluster.runs_only(&live))
    })?;
    fleet.until("the provider and the coordinator to agree", |fleet| {
        let bound = live
            .iter()
            .flat_map(|&step| SIDES.map(|side| format!("{} {side}", cluster::workload(side, step))));
        expect(
            fleet,
            &format!("machines --provider={} --state=Configured", fleet.provider),
            &["instance_type", "cluster"],
            bound,
        )?;
        expect(fleet, "transfers", &["state", "machines"], live.iter().map(|_| "lent 1".to_owned()))?;
        let own = SIDES.map(|side| format!("{side} {side}"));
        expect(fleet, "list-clusters", &["cluster", "shard"], own.clone())?;
        expect(fleet, "list-domain-assignments", &["value", "shard"], own)?;
        expect(fleet, "list-quotas", &["shard", "slice"], SIDES.map(|side| format!("{side} {QUOTA}")))
    })?;
    let providers = fleet.rows("list-providers", &["name"])?;
    ensure!(
        (1..=step).all(|step| providers.contains(&format!("step-{step}"))),
        "a write is lost: {providers:?}"
    );
    fleet.until("`ctl doctor` to pass", Fleet::doctor)?;
    let (joins, machines) = (joins(fleet)?, SIDES.len() * (step + 1));
    ensure!(joins == machines, "{machines} machines joined {joins} times; see {JOURNAL}");
    fleet.clusters.iter_mut().try_for_each(cluster::Cluster::check_undisturbed)
}

/// Each version must accept the backups of the other.
fn check_backup(fleet: &Fleet, step: usize, version: Version) -> Result<()> {
    fleet.ctl(version, &format!("snapshot save backup-{step}.tar"))?;
    let replica = format!("--data-dir restored-{step} --node-id restored --raft-advertise 127.0.0.1:1");
    let other = if version == Version::Old { Version::New } else { Version::Old };
    fleet.ctl(other, &format!("snapshot restore {replica} backup-{step}.tar")).map(drop)
}

/// Fails unless `command` lists exactly these rows, in any order.
fn expect(
    fleet: &Fleet,
    command: &str,
    fields: &[&str],
    rows: impl IntoIterator<Item = String>,
) -> Result<()> {
    let (mut found, mut expected) = (fleet.rows(command, fields)?, Vec::from_iter(rows));
    found.sort();
    expected.sort();
    ensure!(found == expected, "`ctl {command}` lists {found:?}; expected {expected:?}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use super::*;

    #[test]
    fn any_two_components_meet_in_all_four_combinations_of_versions() {
        let mut versions = BTreeMap::from(COMPONENTS.map(|component| (component, Version::Old)));
        let mut met = BTreeSet::new();
        for (component, version) in Order::value_variants().iter().flat_map(|order| order.steps()) {
            assert_ne!(versions.insert(component, version), Some(version));
            for (&one, &first) in &versions {
                met.extend(versions.range(..one).map(|(&other, &second)| (one, first, other, second)));
            }
        }
        assert_eq!(met.len(), 4 * COMPONENTS.len() * (COMPONENTS.len() - 1) / 2);
    }
}
