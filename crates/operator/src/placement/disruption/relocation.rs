//! Simulates the move of one node's pods to other nodes.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::chance::Seeded;
use bigfleet_types::{is_extended, keys};

use super::context::DisruptionContext;
use super::obstacle::Obstacle;
use super::rollouts::has_successor;
use crate::placement::assignments::{Assignment, Owner};
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::io::CANDIDATE_TAINT;
use crate::placement::model::matching;
use crate::placement::model::objects::PodSpec;
use crate::placement::provisioning::assign::by_size;
use crate::placement::scheduling::preferences;
use crate::placement::scheduling::search::Search;
use crate::placement::scheduling::simulation::Simulation;
use crate::placement::scheduling::topology::{is_follower, repel};

/// How many random placements must succeed before a scale-down that has failed is tried again.
const RANDOM_PLACEMENTS: u64 = 32;
/// How many nodes a node selector is tested on to order the evictions, so that a scan does not grow with the cluster.
const SAMPLED_NODES: usize = 32;

/// The pods of a node that need capacity elsewhere, in eviction order. Followers come after their anchors.
///
/// Terminating pods that their `StatefulSet` will recreate are included, because that happens only once they are gone. Other
/// controllers have already created the replacement.
pub(super) fn pods_to_move<'a>(cluster: &'a Cluster, node: &'a NodeState) -> Vec<&'a PodState> {
    let pods = cluster.workload_pods(node).filter(|pod| !has_successor(cluster, pod));
    let mut pods: Vec<_> =
        pods.filter(|pod| pod.pod.deletion.is_none() || cluster.awaits_successor(pod)).collect();
    let mut constraints = BTreeMap::new();
    pods.sort_by_cached_key(|pod| {
        let follows = is_follower(cluster, &pod.pod.spec);
        // A volume usually leaves a pod the fewest destinations, and a node selector fewer than a spread over
        // zones, and that fewer than one over hosts.
        let spec = &pod.pod.spec;
        let (is_free, is_restricted) = *constraints.entry(pod.template.id).or_insert_with(|| {
            (runs_anywhere(pod) && !is_repelled(cluster, spec), excludes_nodes(cluster, spec))
        });
        let by_host = spec.spread.iter().all(|spread| spread.topology_key == keys::HOSTNAME);
        let freedom = (is_free, spec.claims.is_empty(), !is_restricted, by_host, spec.spread.is_empty());
        let size = Reverse((spec.requests.get("cpu"), spec.requests.get("memory")));
        (pod.pod.operator_itself, follows, size, freedom, by_size(pod))
    });
    // A small pod that goes first may take the only room for a large one, so devices decide the order only if they must.
    let devices_first =
        |pod: &&PodState| (pod.pod.operator_itself, is_follower(cluster, &pod.pod.spec), !needs_device(pod));
    if pods.iter().any(|pod| needs_device(pod))
        && !pods.is_sorted_by_key(devices_first)
        && !fit_in_order(cluster, node, &pods)
    {
        pods.sort_by_cached_key(devices_first);
    }
    pods
}

/// Whether a pod needs a resource that only some nodes have.
fn needs_device(pod: &PodState) -> bool {
    let is_special = |name: &str| is_extended(name) || name.starts_with("hugepages-");
    pod.pod.spec.resource_claims || pod.pod.spec.requests.iter().any(|(name, _)| is_special(name.as_str()))
}

/// Whether the pods of a node fit on the other nodes in use, both when each goes to the fullest and to the emptiest.
fn fit_in_order(cluster: &Cluster, node: &NodeState, pods: &[&PodState]) -> bool {
    let is_in_use = |other: &NodeState| cluster.workload_pods(other).next().is_some();
    [PlacementStrategy::Fullest, PlacementStrategy::Emptiest].into_iter().all(|strategy| {
        let mut simulation = Simulation::new(cluster);
        simulation.vacated.insert(&node.name);
        pods.chunk_by(|a, b| a.template.id == b.template.id).all(|replicas| {
            let size = cluster.replacement_size(replicas[0]);
            Search::new(&simulation, &replicas[0].template, size).is_ok_and(|mut search| {
                replicas.iter().all(|_| match strategy {
                    PlacementStrategy::Fullest => search.place(&mut simulation, &is_in_use).is_some(),
                    _ => search.place_like_scheduler(&mut simulation, &is_in_use, None).is_some(),
                })
            })
        })
    })
}

/// Whether the anti-affinity of another pod keeps this one off its node.
fn is_repelled(cluster: &Cluster, spec: &PodSpec) -> bool {
    cluster.templates.repelling(spec).iter().any(|other| repel(cluster, spec, &other.template.spec))
}

/// Whether a pod's node selector rules out a node. One that every node meets, such as the operating system, does not.
fn excludes_nodes(cluster: &Cluster, spec: &PodSpec) -> bool {
    let mut nodes = cluster.nodes.values().filter_map(|node| node.object.as_deref()).take(SAMPLED_NODES);
    selects_nodes(spec) && nodes.any(|node| !matching::selects_node(spec, node))
}

fn selects_nodes(spec: &PodSpec) -> bool {
    !spec.node_selector.is_empty() || spec.node_terms.is_some()
}

/// Whether a pod has no placement constraints. It moves after constrained pods of the same size, so that it
/// does not take their only destination.
pub(super) fn runs_anywhere(pod: &PodState) -> bool {
    let spec = &pod.pod.spec;
    !selects_nodes(spec)
        && spec.claims.is_empty()
        && !spec.resource_claims
        && spec.host_ports.is_empty()
        && spec.affinity.is_empty()
        && spec.anti_affinity.is_empty()
        && spec.spread.is_empty()
        && spec.preferred_spread.iter().all(|spread| spread.topology_key == keys::HOSTNAME)
}

/// How a moved pod's destination is chosen among the nodes that fit it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PlacementStrategy {
    Fullest,
    Emptiest,
    /// The emptiest, and the pods must also fit when each goes to a random node.
    Any,
}

/// Each pod of a node with its destination, in the order of their eviction.
pub(super) type Moves<'a> = Vec<(&'a PodState, &'a NodeState)>;

/// The room that some moves take, for [`Assignments::assign`](crate::placement::assignments::Assignments::assign).
pub(super) fn assignments(cluster: &Cluster, moves: &Moves<'_>) -> Vec<Assignment> {
    let room = |&(pod, node)| Assignment { size: cluster.replacement_size(pod), ..Assignment::of(pod, node) };
    moves.iter().map(room).collect()
}

/// Places a node's pods in the simulation. This is the only prediction of where evicted pods go.
///
/// # Errors
/// A pod has no destination. The simulation is then unchanged.
pub(super) fn move_pods<'a>(
    simulation: &mut Simulation<'a>,
    context: DisruptionContext<'a>,
    node: &'a NodeState,
    strategy: PlacementStrategy,
    accepts: impl Fn(&NodeState) -> bool,
) -> Result<Moves<'a>, Obstacle> {
    let (checkpoint, newly_vacated) = (simulation.checkpoint(), simulation.vacated.insert(&node.name));
    let usable = |other: &NodeState| !context.machines.is_joining(&other.name) && accepts(other);
    let mut pods = pods_to_move(context.cluster, node);
    pods.extend(context.headroom(&node.name));
    let mut last_sites = context.table().sites(&Owner::Offered(node.name.clone()));
    last_sites.extend(context.table().sites(&Owner::Evicted(node.name.clone())));
    let last_site = |pod: &PodState| context.cluster.nodes.get(last_sites.get(&pod.pod.uid)?);
    let place_all = |simulation: &mut Simulation<'a>, mut chance: Option<Seeded>| {
        let mut moves = Moves::new();
        for replicas in pods.chunk_by(|a, b| a.template.id == b.template.id) {
            let first = replicas[0];
            let search = |simulation: &Simulation<'a>| {
                Search::new(simulation, &first.template, context.cluster.replacement_size(first))
                    .map_err(|why| Obstacle::Protected(format!("pod {} cannot move: {why}", first.display())))
            };
            let rules = |simulation: &Simulation<'a>| {
                if context.keeps_preferences(node) && !simulation.indifferent.contains(&**first.workload()) {
                    preferences::rules(simulation, &first.pod.spec, node)
                } else {
                    Vec::new()
                }
            };
            let (mut current, mut kept) = (search(simulation)?, rules(simulation));
            for (at, pod) in replicas.iter().enumerate() {
                // Each replica changes what the next one must avoid.
                if at > 0 && !kept.is_empty() {
                    (current, kept) = (search(simulation)?, rules(simulation));
                }
                let keeps = |other: &NodeState| kept.iter().all(|rule| rule.allows(other));
                // The scheduler weighs soft taints above preferences, so no node that breaks one may have fewer.
                let most_taints = LazyCell::new(|| {
                    let others =
                        context.cluster.nodes.values().filter(|one| one.name != node.name && !keeps(one));
                    others.filter_map(|one| soft_taints(context, &pod.pod.spec, one)).min()
                });
                let is_avoided = |other: &NodeState| {
                    let own = soft_taints(context, &pod.pod.spec, other).filter(|own| *own > 0);
                    own.is_some_and(|own| most_taints.is_some_and(|most| own > most))
                };
                let allowed = |other: &NodeState| {
                    usable(other) && (kept.is_empty() || (keeps(other) && !is_avoided(other)))
                };
                let destination = if strategy == PlacementStrategy::Fullest {
                    let last =
                        last_site(pod).filter(|last| allowed(last) && current.place_on(simulation, last));
                    last.or_else(|| current.place(simulation, &allowed))
                } else {
                    current.place_like_scheduler(simulation, &allowed, chance.as_mut())
                };
                let Some(destination) = destination else {
                    let fits = !kept.is_empty() && search(simulation)?.place(simulation, &usable).is_some();
                    return Err(if fits { Obstacle::Preference } else { Obstacle::NoRoom }(pod.display()));
                };
                moves.push((pod, destination));
            }
        }
        Ok(moves)
    };
    // The seeds are fixed, so that every scan of an unchanged cluster has the same result.
    let mut seeds =
        0..if strategy == PlacementStrategy::Any && pods.len() > 1 { RANDOM_PLACEMENTS } else { 0 };
    let random = seeds.try_for_each(|seed| {
        place_all(simulation, Some(Seeded::new(seed))).map(|_| simulation.roll_back(checkpoint))
    });
    let result = random.and_then(|()| place_all(simulation, None));
    if result.is_ok() {
        simulation.finish_move(checkpoint);
    } else {
        simulation.roll_back(checkpoint);
        if newly_vacated {
            simulation.vacated.remove(&*node.name);
        }
    }
    result
}

/// How many `PreferNoSchedule` taints would repel a pod from a destination; `None` if the pod cannot go there. A
/// destination loses the candidate taint unless it is due.
fn soft_taints(context: DisruptionContext<'_>, spec: &PodSpec, node: &NodeState) -> Option<usize> {
    let object = node
        .object
        .as_deref()
        .filter(|one| node.schedulable_since.is_some() && matching::allows(spec, one))?;
    let own =
        object.taints.iter().filter(|taint| !matching::is_enforced(taint) && taint.0 != CANDIDATE_TAINT);
    let own = own.filter(|taint| !matching::is_tolerated(taint, &spec.tolerations));
    Some(own.count() + usize::from(context.due.reason(&node.name).is_some()))
}

/// Whether all pods of `nodes` fit on `targets` alone. The simulation is unchanged afterwards.
pub(super) fn fit_on<'a>(
    simulation: &mut Simulation<'a>,
    context: DisruptionContext<'a>,
    nodes: &[&'a NodeState],
    targets: &[Arc<str>],
) -> bool {
    let (checkpoint, vacated) = (simulation.checkpoint(), simulation.vacated.clone());
    let is_target = |other: &NodeState| targets.contains(&other.name);
    // The scheduler spreads the pods over several new nodes.
    let strategy = if targets.len() > 1 { PlacementStrategy::Emptiest } else { PlacementStrategy::Fullest };
    let fit = nodes.iter().all(|node| move_pods(simulation, context, node, strategy, is_target).is_ok());
    simulation.roll_back(checkpoint);
    simulation.vacated = vacated;
    fit
}
