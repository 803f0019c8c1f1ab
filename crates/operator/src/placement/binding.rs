//! Chooses nodes for pending pods, for a driver that has no scheduler, such as `what-if`.

use std::cmp::Reverse;
use std::sync::Arc;

use bigfleet_types::keys;

use super::model::cluster::{Cluster, NodeState, PodState};
use super::model::matching::{Taint, parse_taints};
use super::model::objects::Labels;
use super::model::pool::REVISION;
use super::model::templates::is_exclusive;
use super::provisioning::assign::{Outcome, are_alike, assign_planned, by_size};
use super::scheduling::search::Search;
use super::scheduling::simulation::Simulation;
use super::scheduling::topology::{is_anchor, is_follower};
use super::{Placement, PodSpec, Shortage};
use crate::objects::Uid;

/// Finding the emptiest node visits every node for every pod, so it is skipped above this many pairs.
const MAX_PAIRS: usize = 1_000_000;

type Choices<'a> = Vec<(&'a PodState, Arc<str>)>;

impl Placement {
    /// The machines were chosen for one way to pack the pods, and a single order can miss it. So up to three orders
    /// and the shard's plan are tried, and the one that places the most wins.
    pub(crate) fn choose_nodes(&mut self) -> Vec<(Uid, Arc<str>)> {
        self.settle_nodes();
        let cluster = &self.cluster;
        let mut pods = pods_to_bind(cluster);
        let unplanned = |_: &PodState| None;
        let mut best = place(cluster, &pods, unplanned, |_| false);
        if (1..pods.len()).contains(&best.len()) {
            // A node is linked to its machine only by the next plan, so its name is tried too.
            let destinations = &self.pending.destinations;
            let node = |PodState { pod, .. }: &PodState| {
                let named = || cluster.nodes.get(destinations.machine(&pod.uid)?.as_str());
                destinations.node(&pod.uid, cluster, &self.machines).or_else(named)
            };
            let planned = place(cluster, &pods, node, |_| false);
            let is_followed = sort_constrained_first(cluster, &mut pods);
            let is_small = is_small(cluster, &pods);
            let packed = place(cluster, &pods, unplanned, |spec| is_small && is_followed(spec));
            let spread = if is_small { place(cluster, &pods, unplanned, |_| true) } else { Vec::new() };
            for other in [planned, packed, spread] {
                if score(&other) > score(&best) {
                    best = other;
                }
            }
        }
        with_uids(best)
    }

    pub(crate) fn choose_nodes_like_scheduler(&mut self) -> Vec<(Uid, Arc<str>)> {
        self.settle_nodes();
        let mut pods = pods_to_bind(&self.cluster);
        if !is_small(&self.cluster, &pods) {
            return self.choose_nodes();
        }
        _ = sort_constrained_first(&self.cluster, &mut pods);
        with_uids(place(&self.cluster, &pods, |_| None, |_| true))
    }

    fn settle_nodes(&mut self) {
        // The next plan must still see these nodes as changed.
        self.cluster.settle().iter().for_each(|node| self.cluster.touch_node(node));
    }

    pub(crate) fn complete_node(&self, labels: &mut Labels) -> Vec<Taint> {
        let mut taints = Vec::from_iter(parse_taints(&labels.remove(keys::TAINTS).unwrap_or_default()));
        if let Some(pool) = self.pools.get(labels.get(keys::POOL).map(String::as_str)) {
            labels.extend(pool.spec.labels.clone());
            labels.insert(REVISION.to_owned(), pool.spec.revision.clone());
            taints.extend(pool.spec.taints.iter().cloned());
        }
        taints
    }

    pub(crate) fn daemon_sets_on(&self, node: &str) -> Vec<PodSpec> {
        let Some((_, node)) = self.cluster.node(node) else { return Vec::new() };
        self.cluster.daemon_sets.templates_on(node).cloned().collect()
    }

    pub(crate) fn shortages(&self) -> Vec<Shortage> {
        let lacks = self.reserver.entries.iter().filter_map(|(uid, entry)| Some((uid, entry.lack.as_ref()?)));
        lacks
            .map(|(uid, lack)| Shortage {
                uid: uid.clone(),
                pods: lack.pods as u64,

                message: lack.message.clone(),
            })
            .collect()
    }

    pub(crate) fn unlisted_requests(&self) -> Vec<(Uid, Option<Arc<str>>)> {
        let unlisted = self.pending.requests.iter().filter(|pod| pod.row.is_none());
        unlisted.map(|pod| (pod.uid.clone(), pod.blocked.clone())).collect()
    }
}

/// The pending pods by priority and then size, or none if there is no node.
fn pods_to_bind(cluster: &Cluster) -> Vec<&PodState> {
    if cluster.room.is_empty() {
        return Vec::new();
    }
    let mut pods = Vec::from_iter(cluster.pending_pods());
    pods.sort_by_cached_key(|pod| (Reverse(pod.pod.spec.priority), by_size(pod)));
    pods
}

fn is_small(cluster: &Cluster, pods: &[&PodState]) -> bool {
    pods.len().saturating_mul(cluster.nodes.len()) <= MAX_PAIRS
}

/// Within each priority, moves the pods with the fewest choices to the front. Returns a test for whether others must
/// share a pod's node.
fn sort_constrained_first<'a>(
    cluster: &'a Cluster,
    pods: &mut [&'a PodState],
) -> impl Fn(&PodSpec) -> bool + use<'a> {
    let specs = pods.chunk_by(|a, b| are_alike(a, b)).map(|replicas| &*replicas[0].pod.spec);
    let followers = Vec::from_iter(specs.filter(|spec| follows_by_host(cluster, spec)));
    let is_followed = move |spec: &PodSpec| followers.iter().any(|other| is_anchor(cluster, other, spec));
    pods.sort_by_cached_key(|pod| {
        let spec = &*pod.pod.spec;
        let is_limited = is_exclusive(spec) || !spec.spread.is_empty();
        let rank = (is_followed(spec), !spec.affinity.is_empty(), is_limited, selects_nodes(spec));
        Reverse((spec.priority, rank))
    });
    is_followed
}

fn with_uids(choices: Choices<'_>) -> Vec<(Uid, Arc<str>)> {
    choices.into_iter().map(|(pod, node)| (pod.pod.uid.clone(), node)).collect()
}

/// Pods go to their `planned` node if they fit there. Of the others, those for which `spreads` is true go to the emptiest
/// node, as with the scheduler, and the rest to the fullest.
fn place<'a>(
    cluster: &'a Cluster,
    pods: &[&'a PodState],
    planned: impl Fn(&PodState) -> Option<&'a NodeState>,
    spreads: impl Fn(&PodSpec) -> bool,
) -> Choices<'a> {
    let (mut simulation, mut choices) = (Simulation::new(cluster), Vec::new());
    for pods in pods.chunk_by(|a, b| a.pod.spec.priority == b.pod.spec.priority) {
        let mut outcomes = Vec::from_iter(pods.iter().map(|pod| (*pod, Outcome::Waiting)));
        assign_planned(&mut simulation, &mut outcomes, &planned);
        outcomes
            .retain(|(pod, outcome)| outcome.node().map(|node| choices.push((*pod, node.into()))).is_none());
        for replicas in outcomes.chunk_by(|a, b| are_alike(a.0, b.0)) {
            let template = &replicas[0].0.template;
            let Ok(mut search) = Search::new(&simulation, template, template.size.clone()) else { continue };
            let spreads = spreads(&template.spec);
            choices.extend(replicas.iter().map_while(|(pod, _)| {
                let node = match spreads {
                    true => search.place_like_scheduler(&mut simulation, &|_| true, None),
                    false => search.place(&mut simulation, &|_| true),
                };
                Some((*pod, node?.name.clone()))
            }));
        }
    }
    choices
}

fn score(choices: &Choices<'_>) -> (i128, usize) {
    (choices.iter().map(|(pod, _)| i128::from(pod.template.size.get("cpu"))).sum(), choices.len())
}

fn follows_by_host(cluster: &Cluster, spec: &PodSpec) -> bool {
    spec.affinity.iter().any(|term| term.topology_key == keys::HOSTNAME) && is_follower(cluster, spec)
}

fn selects_nodes(spec: &PodSpec) -> bool {
    !spec.node_selector.is_empty() || spec.node_terms.is_some() || !spec.claims.is_empty()
}
