//! The cluster with which an hour begins: the nodes that Karpenter would launch for its pods, just taken over.

use std::cmp::Reverse;
use std::time::Duration;

use anyhow::{Context, Result};
use bigfleet_cluster_sim::{Process, Workload, World};
use bigfleet_real_data::{Offering, Pod};
use bigfleet_types::keys;
use serde_json::json;

use crate::catalogue::{Catalogue, room};
use crate::load::{DAEMONS, Load, Size};

/// The seconds in which the first nodes join and get their pods. They are not measured.
pub(crate) const WARM_UP: u64 = 330;
/// By this second Karpenter's nodes have joined. The rest is for the pods that the scheduler leaves without room.
const FIRST_PODS: u64 = 120;

/// The cheapest type for so many pods with these requests together.
fn cheapest(catalogue: &Catalogue, pods: usize, [cpu, memory]: Size) -> Option<&Offering> {
    let holds = |one: &&Offering| {
        room(one)[0] >= cpu && room(one)[1] >= memory && one.of.pods as usize >= pods + DAEMONS.len()
    };
    catalogue.all().filter(holds).min_by(|one, other| one.price.total_cmp(&other.price))
}

/// Packs pods as Karpenter's scheduler does: the largest first, each onto the new node with the fewest pods that some type
/// can still hold.
fn karpenters_types(catalogue: &Catalogue, mut pods: Vec<Pod>) -> Result<Vec<&Offering>> {
    pods.sort_by_key(|pod| Reverse((pod.millicores, pod.mib)));
    let mut nodes: Vec<(usize, Size)> = Vec::new();
    for pod in pods {
        let with_pod = |(pods, [cpu, memory]): (usize, Size)| {
            (pods + 1, [cpu + f64::from(pod.millicores), memory + f64::from(pod.mib)])
        };
        let has_room = |node: &&mut (usize, Size)| {
            let (pods, size) = with_pod(**node);
            cheapest(catalogue, pods, size).is_some()
        };
        nodes.sort_by_key(|(pods, _)| *pods);
        match nodes.iter_mut().find(has_room) {
            Some(node) => *node = with_pod(*node),
            None => nodes.push(with_pod((0, [0.0; 2]))),
        }
    }
    let of_node = |(pods, size)| cheapest(catalogue, pods, size).context("no type holds a pod of the load");
    nodes.into_iter().map(of_node).collect()
}

fn set_pool(world: &mut World, cluster: usize, consolidate_after: &str) -> Result<()> {
    let spec = json!({"limits": {"cpu": "10000"}, "disruption": {"consolidateAfter": consolidate_after}});
    let pool = json!({"apiVersion": "bigfleet.lucy.sh/v1alpha1", "kind": "CapacityPool", "metadata": {"name": "default"}, "spec": spec});
    world.apply(cluster, &[pool])
}

/// Plays the warm-up. Afterwards each cluster has a pool that consolidates after a minute.
///
/// # Errors
/// The simulation fails.
pub(crate) fn warm_up(world: &mut World, loads: &mut [Load], catalogue: &Catalogue) -> Result<()> {
    let mut placeholders = Vec::new();
    for (cluster, load) in loads.iter().enumerate() {
        set_pool(world, cluster, "Never")?;
        for (at, kind) in karpenters_types(catalogue, load.first_pods())?.into_iter().enumerate() {
            let placeholder = Workload::deployment(&format!("first{at}"), 1, &format!("{}m", room(kind)[0]))
                .select(keys::INSTANCE_TYPE, &kind.of.instance_type)
                .spec("terminationGracePeriodSeconds", 0.into());
            world.apply(cluster, &placeholder.manifests())?;
            placeholders.push((cluster, format!("delete deployment first{at}")));
        }
    }
    world.run_for(Duration::from_secs(FIRST_PODS - 5))?;
    placeholders.iter().try_for_each(|(cluster, command)| world.kubectl(*cluster, command))?;
    world.run_for(Duration::from_secs(5))?;
    loads.iter_mut().enumerate().try_for_each(|(cluster, load)| load.advance(world, cluster))?;
    world.run_for(Duration::from_secs(WARM_UP - FIRST_PODS))?;
    // An operator that meets running nodes has taken them over.
    for cluster in 0..loads.len() {
        world.kill(Process::Operator(cluster));
        world.kubectl(cluster, "delete upcomingnodes --all")?;
        set_pool(world, cluster, "1m")?;
        world.start(Process::Operator(cluster));
    }
    Ok(())
}
