//! What would the pods of a cluster cost with BigFleet?
//!
//! [`report`] prices today's nodes from a [`Catalogue`]. It then gives the same pods to the production operator and
//! engine, with an empty cluster and the catalogue's machines, and prices what they buy.

mod cluster;
mod groups;
mod labels;
mod offers;
mod preferences;
mod report;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use bigfleet_catalogue::{Catalogue, Entry};
use bigfleet_decide::State;
use bigfleet_operator::placement::{Claim, Observation, Volume};
use bigfleet_types::{CapacityType, ClusterId, Machine, keys};

pub use self::cluster::Cluster;
use self::cluster::Pod;
use self::groups::{GROUP, Priced, Today};
pub use self::groups::{LeftOut, Protected};
use self::preferences::Preferences;
pub use self::report::{Fleet, Report, Row, Side, Unplaced};
use crate::manifest::Manifest;
use crate::report::Outcome;
use crate::workload::{Workload, with_label};
use crate::world::World;

/// How often the nodes of unplaced pods are set aside and the rest is placed again.
const MAX_RUNS: usize = 3;

/// What BigFleet may change. The default keeps every pod on its capacity type.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct Options {
    /// Whether the pods of on-demand nodes may move to spot machines.
    pub spot: bool,
    /// Whether node groups without a burstable node, such as a `t3.large`, may get one.
    pub burstable: bool,
    /// Whether the pods of amd64 nodes may move to arm64 machines.
    arm64: bool,
}

/// Why there is no report.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The input lacks nodes, pods or prices. The text says what to add.
    #[error("{0}")]
    Incomplete(String),
    /// The simulation failed.
    #[error(transparent)]
    Simulation(#[from] crate::Error),
}

/// Compares the cost of a cluster's nodes with that of the machines which BigFleet would buy for their pods.
///
/// # Errors
/// Every variant of [`Error`].
pub fn report(cluster: &Cluster, catalogue: &Catalogue, options: &Options) -> Result<Report, Error> {
    let today = Today::of(cluster, catalogue).map_err(Error::Incomplete)?;
    let mut report = compare(cluster, &today, catalogue, options)?;
    let further = |options: Options| {
        compare(cluster, &today, catalogue, &options).map(|other| report.further_saving(&other))
    };
    let has_spot =
        !options.spot && catalogue.entries().any(|entry| entry.capacity_type == CapacityType::Spot);
    let spot = has_spot.then(|| further(Options { spot: true, ..*options })).transpose()?;
    let arm64 =
        labels::has_arm64(catalogue).then(|| further(Options { arm64: true, ..*options })).transpose()?;
    (report.spot_saving, report.arm64_saving) = (spot, arm64);
    report.prices = report::prices(catalogue, &today);
    Ok(report)
}

fn compare(
    cluster: &Cluster,
    today: &Today<'_>,
    catalogue: &Catalogue,
    options: &Options,
) -> Result<Report, Error> {
    let mut kept = BTreeSet::from_iter(today.protected.iter().map(|one| &*one.node));
    let (mut unplaced, mut outcome) = (BTreeMap::new(), Outcome::default());
    for _ in 0..MAX_RUNS {
        let moving = today.pods.iter().filter(|(_, node)| !kept.contains(node.name));
        let pods = Vec::from_iter(moving.map(|(pod, node)| (*pod, &**node)));
        outcome = simulate(cluster, today, &pods, (catalogue, options))?;
        // A pod without a machine keeps the node that it has, at today's price, so that it cannot pass for a saving.
        for (_, waiting) in &outcome.waiting {
            kept.insert(pods[waiting.workload].1.name);
            unplaced.entry(waiting.name.clone()).or_insert_with(|| (0, waiting.why())).0 += waiting.pods;
        }
        if outcome.waiting.is_empty() {
            break;
        }
    }
    let assumptions = report::assumptions(cluster, catalogue, today, options);
    // Machines that are paid for in advance stay Idle when they are not needed, and those were never today's.
    let mut machines = outcome.bound;
    let unchanged = keep_cheaper_groups(today, &kept, &mut machines);
    Ok(Report::new(today, &machines, [&kept, &unchanged], unplaced, assumptions))
}

/// Drops the machines of each group whose nodes cost less today, because BigFleet replaces no node by a costlier one.
/// Returns the nodes that stay for that reason.
fn keep_cheaper_groups<'a>(
    today: &Today<'a>,
    kept: &BTreeSet<&str>,
    machines: &mut Vec<Arc<Machine>>,
) -> BTreeSet<&'a str> {
    let group = |machine: &Machine| machine.labels.get(GROUP).and_then(|number| number.parse::<usize>().ok());
    let replaced = || today.nodes().filter(|node| !kept.contains(node.name));
    let mut savings: BTreeMap<Option<usize>, i128> = BTreeMap::new();
    replaced().for_each(|node| {
        *savings.entry(Some(node.group)).or_default() += i128::from(node.entry.price.nano())
    });
    machines.iter().for_each(|one| *savings.entry(group(one)).or_default() -= i128::from(one.price.nano()));
    machines.retain(|one| savings[&group(one)] >= 0);
    replaced().filter(|node| savings[&Some(node.group)] < 0).map(|node| node.name).collect()
}

fn simulate(
    cluster: &Cluster,
    today: &Today<'_>,
    pods: &[(&Pod, &Priced<'_>)],
    (catalogue, options): (&Catalogue, &Options),
) -> Result<Outcome, Error> {
    let mut state = State::default();
    let id = ClusterId::trusted("cluster");
    state.input.fleet = offers::machines(today, pods, catalogue, options);
    state.input.ready.insert(id.clone());
    state.placement.reports.insert(id.clone(), Arc::default());
    let mut manifest = Manifest { objects: cluster.namespaces.clone(), ..Manifest::default() };
    let preferences = Preferences::of(today);
    for (pod, node) in pods {
        let mut workload: Workload = pod.workload.clone();
        let spec = Arc::make_mut(&mut workload.spec);
        spec.node_selector.insert(GROUP.to_owned(), node.group.to_string());
        preferences.require(&workload.name, spec);
        manifest.objects.extend(volumes(cluster, &workload, node));
        manifest.workloads.push(workload);
    }
    let mut world = World::new(&state);
    let simulated = world.cluster(&id);
    simulated.has_mixed_types = true;
    // A real cluster does not reach the plan's packing, so the plan's cost would promise too much.
    simulated.binds_like_scheduler = true;
    simulated.add(manifest).map_err(crate::Error::TooLarge)?;
    Ok(world.run_to_rest(None)?)
}

/// The claims and volumes of a pod. A volume that the input lacks is taken to be in the zone of the pod's node.
fn volumes(cluster: &Cluster, workload: &Workload, node: &Priced<'_>) -> Vec<Observation> {
    let of_claim = |name: &String| {
        let key = (workload.spec.namespace.clone(), name.clone());
        let volume = cluster.volume_of(&key).cloned().unwrap_or_else(|| {
            let mut volume = Volume::default();
            volume.node_terms = (!node.zone.is_empty()).then(|| with_label(keys::ZONE, node.zone));
            volume
        });
        let (mut claim, name) = (Claim::default(), format!("{}/{}", key.0, key.1));
        claim.volume = Some(name.clone());
        [Observation::Volume(name, Some(volume)), Observation::Claim(key, Some(claim))]
    };
    workload.spec.claims.iter().flat_map(of_claim).collect()
}
