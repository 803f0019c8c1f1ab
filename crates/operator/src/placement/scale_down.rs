//! Finds the nodes whose pods fit elsewhere. Each reserves its destinations, so that all can be removed
//! together.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::chance::Seeded;
use bigfleet_types::{NanoDollars, PenaltyBucket, UnixNanos};

use super::assign::{by_size, largest_first};
use super::cluster::{Cluster, NodeState, PodState};
use super::machines::{Health, Machines};
use super::protection;
use super::requests::Penalties;
use super::search::Search;
use super::topology::is_follower;
use super::trial::Trial;

/// The maximum number of new candidates that one scan checks.
const CHECKS_PER_SCAN: usize = 100;
/// The maximum number of nodes offered at once. Each scan rechecks all of them.
const MAX_OFFERED: usize = 200;
/// The maximum number of empty nodes tried as a cheaper destination for one candidate.
const CHEAPER_TRIES: usize = 3;
/// How many random placements must succeed before a scale-down that has failed is tried again.
const RANDOM_PLACEMENTS: u64 = 32;
/// How long a node is kept after its scale-down failed.
pub(super) const KEEP_AFTER_FAILURE: Duration = Duration::from_secs(3600);

/// The inputs of a scan.
#[derive(Debug, Clone, Copy)]
pub(super) struct View<'a> {
    pub(super) now: UnixNanos,
    pub(super) cluster: &'a Cluster,
    pub(super) machines: &'a Machines,
    /// Nodes to which a pending pod is assigned.
    pub(super) assigned: &'a BTreeSet<Arc<str>>,
    /// Managed nodes that are reported empty.
    pub(super) empty: &'a BTreeSet<Arc<str>>,
}

impl View<'_> {
    /// The highest penalties of a node's pods.
    pub(super) fn penalties(&self, node: &NodeState) -> Penalties {
        let pods = self.cluster.workload_pods(node);
        pods.fold(Penalties::NONE, |highest, pod| highest.max(self.cluster.requests.penalties(&pod.pod)))
    }

    /// The hourly effective cost, or `None` if the node is unmanaged or its cost is unknown or infinite.
    pub(super) fn cost(&self, node: &str, penalty: PenaltyBucket) -> Option<NanoDollars> {
        self.machines.of_node(node)?.1.effective_cost(penalty)
    }

    /// Whether a managed node has no workload or assigned pods. Moving pods there would prevent its own
    /// removal.
    fn is_unused(&self, node: &NodeState) -> bool {
        self.machines.of_node(&node.name).is_some()
            && !self.assigned.contains(&node.name)
            && self.cluster.workload_pods(node).next().is_none()
    }
}

/// Why a node is not offered.
#[derive(Debug)]
pub(super) enum Kept {
    /// Its pods may be evicted, but the named pod fits on no other node.
    NoRoom(String),
    Other(String),
}

impl Kept {
    pub(super) fn reason(self) -> String {
        match self {
            Self::NoRoom(pod) => format!("pod {pod} fits on no other node"),
            Self::Other(reason) => reason,
        }
    }
}

/// The purpose of a search for destinations.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// To offer a node. The pods go to the fullest nodes that stay.
    Offer,
    /// To offer a node whose scale-down has failed before, perhaps because the scheduler gave one pod the room that was meant
    /// for another. The pods must fit wherever the scheduler puts them, so that the evictions are not repeated every hour.
    Retry,
    /// To continue an evacuation. Any node is acceptable, even one that could be removed itself.
    Evacuation,
}

#[derive(Debug, Default)]
pub(super) struct ScaleDown {
    /// The movable nodes, in the order in which they reserved their destinations.
    order: Vec<Arc<str>>,
    pub(super) offered: BTreeSet<Arc<str>>,
    pub(super) reserved: BTreeSet<Arc<str>>,
    /// The nodes that were reserved before the current scan.
    were_reserved: BTreeSet<Arc<str>>,
    /// Why each node that was checked stays.
    pub(super) reasons: BTreeMap<Arc<str>, String>,
    /// How long nodes are kept after a failure. An entry is removed once the node's annotation records it.
    pub(super) kept_until: BTreeMap<Arc<str>, UnixNanos>,
    /// The candidates that the current pass over all nodes has not reached.
    queue: VecDeque<Arc<str>>,
    /// Nodes whose entry in the report may have changed.
    pub(super) changed: BTreeSet<Arc<str>>,
}

impl ScaleDown {
    /// Whether the current pass over all nodes has candidates left.
    pub(super) fn is_mid_pass(&self) -> bool {
        !self.queue.is_empty()
    }

    /// Starts a scan: destinations are reserved from scratch.
    pub(super) fn begin(&mut self) {
        self.were_reserved = std::mem::take(&mut self.reserved);
        self.changed.extend(self.were_reserved.iter().cloned());
    }

    /// Checks the offered nodes again, those in `first` before the others. Nodes in `skip` are being emptied.
    pub(super) fn recheck<'a>(
        &mut self,
        trial: &mut Trial<'a>,
        view: View<'a>,
        first: &BTreeSet<&str>,
        skip: &BTreeSet<&str>,
    ) {
        let mut order = std::mem::take(&mut self.order);
        order.sort_by_key(|name| !first.contains(&**name));
        for name in order {
            if skip.contains(&*name) {
                self.offered.remove(&name);
            } else {
                self.consider(trial, view, &name);
            }
        }
    }

    /// Checks the next batch of candidates. Returns those that stay only because their pods fit nowhere else.
    pub(super) fn scan<'a>(&mut self, trial: &mut Trial<'a>, view: View<'a>) -> Vec<Arc<str>> {
        if self.queue.is_empty() {
            self.reasons.retain(|name, _| view.cluster.nodes.contains_key(name));
            self.queue = candidates(view);
        }
        let batch: Vec<_> = self.queue.drain(..CHECKS_PER_SCAN.min(self.queue.len())).collect();
        let mut without_room = Vec::new();
        for name in batch {
            let is_new = !self.offered.contains(&name) && !trial.vacated.contains(&*name);
            if is_new && self.order.len() < MAX_OFFERED && self.consider(trial, view, &name) {
                without_room.push(name);
            }
        }
        without_room
    }

    /// Offers a node if it is removable. Returns whether it stays only because its pods fit nowhere else.
    pub(super) fn consider<'a>(&mut self, trial: &mut Trial<'a>, view: View<'a>, name: &Arc<str>) -> bool {
        let result = self.check(trial, view, name);
        let no_room = matches!(result, Err(Kept::NoRoom(_)));
        let changed = match result {
            Ok(()) => {
                self.order.push(name.clone());
                self.reasons.remove(name);
                self.offered.insert(name.clone())
            }
            Err(kept) => {
                let reason = kept.reason();
                self.offered.remove(name)
                    | (self.reasons.insert(name.clone(), reason.clone()) != Some(reason))
            }
        };
        if changed {
            self.changed.insert(name.clone());
        }
        no_room
    }

    fn check<'a>(&mut self, trial: &mut Trial<'a>, view: View<'a>, name: &Arc<str>) -> Result<(), Kept> {
        let keep = |reason: &str| Err(Kept::Other(reason.to_owned()));
        let Some((node, object)) = view.cluster.node(name).filter(|(node, _)| is_candidate(view, node))
        else {
            return keep(IN_USE);
        };
        if self.reserved.contains(name) {
            return keep(RESERVED);
        }
        let until = protection::kept_until(object).max(self.kept_until.get(name).copied());
        if until.is_some_and(|until| view.now < until) {
            return keep("its last scale-down failed, so it is kept for an hour");
        }
        let protected = protection::of_node(object).or_else(|| protection::of_pods(view.cluster, node));
        let protected = protected.or_else(|| protection::of_budgets(view.cluster, node));
        if let Some(reason) = protected.or_else(|| protection::of_spread(view.cluster, node)) {
            return Err(Kept::Other(reason));
        }
        self.relocate(trial, view, node, if until.is_some() { Purpose::Retry } else { Purpose::Offer })
    }

    /// Places a node's pods on other nodes and reserves those.
    ///
    /// # Errors
    /// Fails if a pod has no destination, leaving the trial unchanged.
    pub(super) fn relocate<'a>(
        &mut self,
        trial: &mut Trial<'a>,
        view: View<'a>,
        node: &'a NodeState,
        purpose: Purpose,
    ) -> Result<(), Kept> {
        let stays = |other: &NodeState| {
            self.reserved.contains(&other.name)
                || !(self.offered.contains(&other.name) || view.is_unused(other))
        };
        let choice = if purpose == Purpose::Retry { Choice::Any } else { Choice::Fullest };
        let mut result = move_pods(trial, view, node, choice, stays);
        if result.is_err() {
            // The fullest node may fit an anchor but not the pods that have affinity to it.
            let has_followers =
                || view.cluster.workload_pods(node).any(|pod| is_follower(view.cluster, &pod.pod.spec));
            for cheaper in cheaper_unused_nodes(view, node, &self.were_reserved) {
                let accepts = |other: &NodeState| other.name == *cheaper || stays(other);
                result = result.or_else(|_| move_pods(trial, view, node, choice, accepts));
                if result.is_err() && choice == Choice::Fullest && has_followers() {
                    result = move_pods(trial, view, node, Choice::Emptiest, accepts);
                }
            }
        }
        if purpose == Purpose::Evacuation {
            result = result.or_else(|_| move_pods(trial, view, node, Choice::Fullest, |_| true));
            result = result.or_else(|_| move_pods(trial, view, node, Choice::Emptiest, |_| true));
        }
        for destination in result? {
            self.changed.insert(destination.clone());
            self.reserved.insert(destination);
        }
        Ok(())
    }

    /// Keeps a node for an hour.
    pub(super) fn keep(&mut self, now: UnixNanos, node: &Arc<str>, reason: String) {
        self.kept_until.insert(node.clone(), now.after(KEEP_AFTER_FAILURE));
        self.offered.remove(node);
        self.order.retain(|name| name != node);
        self.reasons.insert(node.clone(), reason);
        self.changed.insert(node.clone());
    }
}

/// The reason reported for a node that has not been checked or is not a candidate.
pub(super) const IN_USE: &str = "it has pods";
pub(super) const RESERVED: &str = "it is the destination for the pods of another node";

fn is_candidate(view: View<'_>, node: &NodeState) -> bool {
    let machine = view.machines.of_node(&node.name);
    machine.is_some_and(|(_, machine)| machine.binding.may_be_proposed() && machine.health == Health::Healthy)
        && !view.assigned.contains(&node.name)
        && view.cluster.workload_pods(node).next().is_some()
}

/// Lowest reclamation penalty first, then the most expensive, then the least used.
fn candidates(view: View<'_>) -> VecDeque<Arc<str>> {
    let mut nodes: Vec<&NodeState> =
        view.cluster.nodes.values().filter(|node| is_candidate(view, node)).collect();
    nodes.sort_by_cached_key(|node| {
        let penalties = view.penalties(node);
        let used = (node.used.get("cpu"), node.used.get("memory"));
        (penalties.reclamation, Reverse(view.cost(&node.name, penalties.interruption)), used)
    });
    nodes.into_iter().map(|node| node.name.clone()).collect()
}

/// The unused nodes that would run a node's pods for half its effective cost or less, best first. Those in
/// `were_reserved` are not reported empty, and come first so that a destination stays the same.
fn cheaper_unused_nodes<'a>(
    view: View<'a>,
    node: &NodeState,
    were_reserved: &BTreeSet<Arc<str>>,
) -> Vec<&'a Arc<str>> {
    let penalty = view.penalties(node).interruption;
    let Some(cost) = view.cost(&node.name, penalty).filter(|cost| cost.nano() > 0) else { return Vec::new() };
    let needed = view.cluster.workload_pods(node).map(|pod| view.cluster.replacement_size(pod));
    let needed = needed.reduce(|sum, size| sum.add(&size)).unwrap_or_default();
    let unused = view.empty.union(were_reserved).filter_map(|name| view.cluster.nodes.get(name));
    let mut cheaper: Vec<_> = unused
        .filter_map(|other| {
            let cost = view.cost(&other.name, penalty).filter(|other| other.nano() <= cost.nano() / 2)?;
            // The cheapest are usually the smallest, so those that hold all the pods come first.
            let rank = (!other.free.covers(&needed), !were_reserved.contains(&other.name), cost);
            view.is_unused(other).then_some((rank, &other.name))
        })
        .collect();
    cheaper.sort_unstable();
    cheaper.into_iter().take(CHEAPER_TRIES).map(|(_, name)| name).collect()
}

/// The pods of a node that need capacity elsewhere, in eviction order. Followers come after their anchors.
///
/// Terminating `StatefulSet` pods are included, because they are recreated only once they are gone. Other
/// controllers have already created the replacement.
pub(super) fn pods_to_move<'a>(cluster: &'a Cluster, node: &'a NodeState) -> Vec<&'a PodState> {
    let pods = cluster.workload_pods(node);
    let mut pods: Vec<_> =
        pods.filter(|pod| pod.pod.deletion.is_none() || pod.template.owner_is("StatefulSet")).collect();
    pods.sort_by_cached_key(|pod| {
        let follows = is_follower(cluster, &pod.pod.spec);
        (pod.pod.operator_itself, follows, largest_first(pod), runs_anywhere(pod), by_size(pod))
    });
    pods
}

/// Whether a pod has no placement constraints. It moves after constrained pods of the same size, so that it
/// does not take their only destination.
fn runs_anywhere(pod: &PodState) -> bool {
    let spec = &pod.pod.spec;
    spec.node_selector.is_empty()
        && spec.node_terms.is_none()
        && spec.claims.is_empty()
        && spec.host_ports.is_empty()
        && spec.affinity.is_empty()
        && spec.anti_affinity.is_empty()
        && spec.spread.is_empty()
}

/// How a moved pod's destination is chosen among the nodes that fit it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Choice {
    Fullest,
    Emptiest,
    /// The emptiest, and the pods must also fit when each goes to a random node.
    Any,
}

/// Places a node's pods in the trial and returns the destinations. After an error the trial is unchanged.
fn move_pods<'a>(
    trial: &mut Trial<'a>,
    view: View<'a>,
    node: &'a NodeState,
    choice: Choice,
    accepts: impl Fn(&NodeState) -> bool,
) -> Result<BTreeSet<Arc<str>>, Kept> {
    let (checkpoint, newly_vacated) = (trial.checkpoint(), trial.vacated.insert(&node.name));
    let usable = |other: &NodeState| !view.machines.is_joining(&other.name) && accepts(other);
    let pods = pods_to_move(view.cluster, node);
    let place_all = |trial: &mut Trial<'a>, mut chance: Option<Seeded>| {
        let mut destinations = BTreeSet::new();
        for replicas in pods.chunk_by(|a, b| a.template.id == b.template.id) {
            let first = replicas[0];
            let search = Search::new(trial, &first.template, view.cluster.replacement_size(first));
            let mut search =
                search.map_err(|why| Kept::Other(format!("pod {} cannot move: {why}", first.display())))?;
            for pod in replicas {
                let destination = if choice == Choice::Fullest {
                    search.place(trial, &usable)
                } else {
                    search.place_like_scheduler(trial, &usable, chance.as_mut())
                };
                destinations.insert(destination.ok_or_else(|| Kept::NoRoom(pod.display()))?.name.clone());
            }
        }
        Ok(destinations)
    };
    // The seeds are fixed, so that every scan of an unchanged cluster has the same result.
    let mut seeds = 0..if choice == Choice::Any && pods.len() > 1 { RANDOM_PLACEMENTS } else { 0 };
    let random = seeds
        .try_for_each(|seed| place_all(trial, Some(Seeded::new(seed))).map(|_| trial.roll_back(checkpoint)));
    let result = random.and_then(|()| place_all(trial, None));
    if result.is_ok() {
        trial.finish_move(checkpoint);
    } else {
        trial.roll_back(checkpoint);
        if newly_vacated {
            trial.vacated.remove(&*node.name);
        }
    }
    result
}
