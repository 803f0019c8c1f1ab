//! Simulates the move of one node's pods to other nodes.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::chance::Seeded;
use bigfleet_types::keys;

use super::context::DisruptionContext;
use super::obstacle::Obstacle;
use super::rollouts::has_successor;
use crate::placement::assignments::{Assignment, Owner};
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::io::CANDIDATE_TAINT;
use crate::placement::model::matching;
use crate::placement::model::objects::PodSpec;
use crate::placement::provisioning::assign::by_size;
use crate::placement::scheduling::search::Search;
use crate::placement::scheduling::simulation::Simulation;
use crate::placement::scheduling::topology::is_follower;

/// How many random placements must succeed before a scale-down that has failed is tried again.
const RANDOM_PLACEMENTS: u64 = 32;

/// The pods of a node that need capacity elsewhere, in eviction order: those with the fewest possible nodes first, and then
/// the largest. Followers come after their anchors.
///
/// Terminating pods that their `StatefulSet` will recreate are included, because that happens only once they are gone. Other
/// controllers have already created the replacement.
pub(super) fn pods_to_move<'a>(context: DisruptionContext<'a>, node: &'a NodeState) -> Vec<&'a PodState> {
    let (cluster, crowded) = (context.cluster, context.due.displacing(&node.name));
    let stays = |pod: &PodState| {
        pod.pod.deletion.is_none() && crowded.is_some_and(|one| !one.displaced.contains(&pod.pod.uid))
    };
    let pods = cluster
        .workload_pods(node)
        .filter(|pod| !(pod.pod.spec.fills_gaps() || has_successor(cluster, pod) || stays(pod)));
    let mut pods: Vec<_> =
        pods.filter(|pod| pod.pod.deletion.is_none() || cluster.awaits_successor(pod)).collect();
    // A pod that has a node for each of the others cannot lose all of them, so counting stops there.
    let (most, mut counts) = (pods.len(), BTreeMap::new());
    let is_mixed = pods.iter().any(|pod| pod.template.id != pods[0].template.id);
    pods.sort_by_cached_key(|pod| {
        let spec = &pod.pod.spec;
        let count = || if is_mixed { possible_nodes(cluster, node, pod, most) } else { 0 };
        let possible = *counts.entry(pod.template.id).or_insert_with(count);
        let size = Reverse((spec.requests.get("cpu"), spec.requests.get("memory")));
        (pod.pod.operator_itself, is_follower(cluster, spec), possible, size, by_size(pod))
    });
    pods
}

/// How many other nodes fit a pod of `node` now, up to `most`.
fn possible_nodes(cluster: &Cluster, node: &NodeState, pod: &PodState, most: usize) -> usize {
    let mut simulation = Simulation::new(cluster);
    simulation.vacated.insert(&node.name);
    let search = Search::new(&simulation, &pod.template, cluster.replacement_size(pod));
    search.map_or(0, |mut search| search.count_destinations(&simulation, most))
}

/// Whether a pod has no placement constraints.
pub(super) fn runs_anywhere(pod: &PodState) -> bool {
    let spec = &pod.pod.spec;
    spec.node_selector.is_empty() && spec.node_terms.is_none() && needs_only_room(spec)
}

/// Whether a pod runs on any node that has room and that its selectors and tolerations allow.
pub(super) fn needs_only_room(spec: &PodSpec) -> bool {
    spec.claims.is_empty()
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
    let mut pods = pods_to_move(context, node);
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
                    context.preference_rules(simulation, first, node)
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
