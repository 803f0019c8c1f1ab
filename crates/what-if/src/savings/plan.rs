//! Gives the pods of a cluster to the production operator and engine, with an empty cluster and the catalogue's machines.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_catalogue::Catalogue;
use bigfleet_decide::State;
use bigfleet_engine::Facts;
use bigfleet_engine::fleet_policy::FleetPolicy;
use bigfleet_operator::placement::{Claim, Observation, Volume};
use bigfleet_types::{CapacityType, ClusterId, Machine, keys};

use super::cluster::{Cluster, Pod};
use super::groups::{GROUP, Priced, Today, group_of};
use super::options::Options;
use super::preferences::Preferences;
use super::{offers, payback};
use crate::manifest::Manifest;
use crate::report::Outcome;
use crate::workload::{Workload, with_label};
use crate::world::World;

/// How often the nodes of unplaced pods are set aside and the rest is placed again.
const MAX_RUNS: usize = 3;

/// The fleet around the cluster that is planned.
#[derive(Default)]
pub(super) struct Surroundings {
    pub(super) policy: Option<Arc<FleetPolicy>>,
    /// Hosts that use the policy's commitments, in clusters that report nothing.
    pub(super) hosts: Vec<Machine>,
}

/// What BigFleet would do with one cluster.
#[derive(Clone, Default)]
pub(super) struct Plan<'a> {
    pub(super) machines: Vec<Arc<Machine>>,
    /// The nodes that stay.
    pub(super) kept: BTreeSet<&'a str>,
    /// Those of them whose removal would not pay for its evictions.
    pub(super) unprofitable: BTreeSet<&'a str>,
    /// By workload: the pods that no machine holds, and why.
    pub(super) unplaced: BTreeMap<Arc<str>, (u64, String)>,
    /// Sentences on the requirements that could not be checked.
    pub(super) unchecked: BTreeSet<String>,
}

/// Returns the plan if evictions were free, and the one that moves only the pods whose move pays.
pub(super) fn plan<'a>(
    cluster: &Cluster,
    today: &'a Today<'_>,
    offer: (&Catalogue, &Options),
    around: &Surroundings,
) -> Result<[Plan<'a>; 2], crate::Error> {
    let free = place(cluster, today, offer, around, BTreeSet::new())?;
    let commitments = around.policy.as_ref().map_or(&[][..], |policy| &policy.commitments);
    let unprofitable = payback::unprofitable(today, (&free.kept, &free.machines), commitments);
    let paying = if unprofitable.is_empty() {
        free.clone()
    } else {
        place(cluster, today, offer, around, unprofitable)?
    };
    Ok([free, paying])
}

fn place<'a>(
    cluster: &Cluster,
    today: &'a Today<'_>,
    (catalogue, options): (&Catalogue, &Options),
    around: &Surroundings,
    unprofitable: BTreeSet<&'a str>,
) -> Result<Plan<'a>, crate::Error> {
    let kept = today.protected.iter().map(|one| &*one.node).chain(unprofitable.iter().copied()).collect();
    let mut plan = Plan { kept, unprofitable, ..Plan::default() };
    let commitments = around.policy.as_ref().map_or(&[][..], |policy| &policy.commitments);
    for _ in 0..MAX_RUNS {
        let moving = today.pods.iter().filter(|(_, node)| !plan.kept.contains(node.name));
        let pods = Vec::from_iter(moving.map(|(pod, node)| (*pod, &**node)));
        let (offers, unchecked) =
            offers::machines(today, (&pods, &plan.kept), catalogue, options, commitments);
        let is_replica = |(a, of_a): &(&Pod, &Priced<'_>), (b, of_b): &(&Pod, &Priced<'_>)| {
            Arc::ptr_eq(&a.workload.spec, &b.workload.spec)
                && of_a.group == of_b.group
                && a.workload.name == b.workload.name
                && a.workload.spec.claims.is_empty()
        };
        let replicas = Vec::from_iter(pods.chunk_by(is_replica));
        let outcome = simulate(cluster, today, &replicas, offers, around)?;
        // A pod without a machine keeps the node that it has, at today's price, so that it cannot pass for a saving.
        for (_, waiting) in &outcome.waiting {
            let unplaced = replicas[waiting.workload]
                .iter()
                .rev()
                .take(usize::try_from(waiting.pods).unwrap_or(usize::MAX));
            plan.kept.extend(unplaced.map(|(_, node)| node.name));
            plan.unplaced.entry(waiting.name.clone()).or_insert_with(|| (0, waiting.why())).0 += waiting.pods;
        }
        // Machines that are paid for in advance stay Idle when they are not needed, and those were never today's.
        plan.machines = outcome
            .bound
            .into_iter()
            .filter(|one| one.labels.get(GROUP).is_some() && one.capacity_type != CapacityType::Reserved)
            .collect();
        plan.unchecked.extend(unchecked);
        if outcome.waiting.is_empty() {
            break;
        }
    }
    Ok(plan)
}

/// Drops the machines of each group whose nodes cost no more today, because BigFleet replaces nodes only to save.
/// Returns the nodes that stay for that reason.
pub(super) fn keep_cheaper_groups<'a>(
    today: &Today<'a>,
    kept: &BTreeSet<&str>,
    machines: &mut Vec<Arc<Machine>>,
) -> BTreeSet<&'a str> {
    let replaced = || today.nodes().filter(|node| !kept.contains(node.name) && !node.is_reserved);
    let mut savings: BTreeMap<Option<usize>, i128> = BTreeMap::new();
    replaced().for_each(|node| {
        *savings.entry(Some(node.group)).or_default() += i128::from(node.entry.price.nano())
    });
    machines
        .iter()
        .for_each(|one| *savings.entry(group_of(one)).or_default() -= i128::from(one.price.nano()));
    machines.retain(|one| savings[&group_of(one)] > 0);
    replaced().filter(|node| savings[&Some(node.group)] <= 0).map(|node| node.name).collect()
}

fn simulate(
    cluster: &Cluster,
    today: &Today<'_>,
    replicas: &[&[(&Pod, &Priced<'_>)]],
    offers: Vec<(Machine, Facts)>,
    around: &Surroundings,
) -> Result<Outcome, crate::Error> {
    let mut state = State::default();
    let id = ClusterId::trusted("cluster");
    state.input.fleet = offers;
    state.input.fleet.extend(around.hosts.iter().map(|host| (host.clone(), Facts::default())));
    state.placement.fleet_policy.clone_from(&around.policy);
    state.input.ready.insert(id.clone());
    state.placement.reports.insert(id.clone(), Arc::default());
    let mut manifest = Manifest { objects: cluster.namespaces.clone(), ..Manifest::default() };
    let preferences = Preferences::of(today);
    for pods in replicas {
        let (pod, node) = pods[0];
        let mut workload = Workload { replicas: pods.len() as u64, ..pod.workload.clone() };
        let spec = Arc::make_mut(&mut workload.spec);
        spec.node_selector.insert(GROUP.to_owned(), node.group.to_string());
        preferences.require(&workload.name, spec);
        manifest.objects.extend(volumes(cluster, &workload, node));
        manifest.workloads.push(workload);
    }
    let mut world = World::new(&state);
    // The offers are most of the memory, and the world has its own copy.
    drop(state);
    let simulated = world.cluster(&id);
    simulated.has_mixed_types = true;
    // A real cluster does not reach the plan's packing, so the plan's cost would promise too much.
    simulated.binds_like_scheduler = true;
    simulated.add(manifest).map_err(crate::Error::TooLarge)?;
    world.run_to_rest(None)
}

/// The claims and volumes of a pod. A volume that the input lacks is taken to be in the zone of the pod's node.
fn volumes(cluster: &Cluster, workload: &Workload, node: &Priced<'_>) -> Vec<Observation> {
    let of_claim = |name: &String| {
        let key = (workload.spec.namespace.clone(), name.clone());
        let volume = cluster.volume_of(&key).cloned().unwrap_or_else(|| Volume {
            node_terms: (!node.zone.is_empty()).then(|| with_label(keys::ZONE, node.zone)),
            ..Volume::default()
        });
        let (mut claim, name) = (Claim::default(), format!("{}/{}", key.0, key.1));
        claim.volume = Some(name.clone());
        [Observation::Volume(name, Some(volume)), Observation::Claim(key, Some(claim))]
    };
    workload.spec.claims.iter().flat_map(of_claim).collect()
}
