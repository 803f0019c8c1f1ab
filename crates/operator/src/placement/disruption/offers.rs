//! The nodes that are offered to the shard, and the destinations that they have reserved. Because of the
//! reservations, all offered nodes can be removed together.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::context::DisruptionContext;
use super::moves::Moves;
use super::protection;
use super::relocation::{Blocked, PlacementStrategy, move_pods};
use super::setbacks::Setbacks;
use crate::placement::model::cluster::{ByNode, NodeState, PodState};
use crate::placement::model::machines::Health;
use crate::placement::scheduling::simulation::Simulation;
use crate::placement::scheduling::topology::is_follower;

/// The maximum number of nodes offered at once. Each scan rechecks all of them.
const MAX_OFFERED: usize = 200;
/// The maximum number of empty nodes tried as a cheaper destination for one candidate.
const CHEAPER_TRIES: usize = 3;
/// How long a node is kept after its scale-down failed.
const KEEP_AFTER_FAILURE: Duration = Duration::from_secs(3600);

/// The reason reported for a node that has not been checked or is not a candidate.
const IN_USE: &str = "it has pods";
pub(super) const RESERVED: &str = "it is the destination for the pods of another node";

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
pub(super) struct Offers {
    /// The movable nodes, in the order in which they reserved their destinations.
    order: Vec<Arc<str>>,
    pub(super) movable: BTreeSet<Arc<str>>,
    pub(super) empty: BTreeSet<Arc<str>>,
    /// Nodes that will be movable or empty once their Jobs have finished.
    pub(super) finishing: BTreeSet<Arc<str>>,
    /// Unused nodes that are reserved for a node whose evacuation has not begun.
    pub(super) awaiting: BTreeSet<Arc<str>>,
    pub(super) setbacks: Setbacks,
    pub(super) moves: Moves,
    reserved: BTreeSet<Arc<str>>,
    /// The nodes that were reserved before the current scan.
    were_reserved: BTreeSet<Arc<str>>,
    /// Why each node that was checked stays.
    reasons: ByNode<String>,
    /// How long nodes are kept after a failure. An entry is removed once the node's annotation records it.
    pub(super) kept_until: ByNode<UnixNanos>,
    /// Nodes whose disposition may have changed.
    pub(super) changed: BTreeSet<Arc<str>>,
}

/// Whether a node is healthy, has pods to move, and expects no other.
pub(super) fn is_candidate(context: DisruptionContext<'_>, node: &NodeState) -> bool {
    let machine = context.machines.of_node(&node.name);
    machine.is_some_and(|(_, machine)| machine.binding.may_be_proposed() && machine.health == Health::Healthy)
        && !context.assigned.contains_key(&node.name)
        && context.cluster.has_workload(node)
}

impl Offers {
    pub(super) fn is_full(&self) -> bool {
        self.order.len() >= MAX_OFFERED
    }

    pub(super) fn is_reserved(&self, node: &str) -> bool {
        self.reserved.contains(node)
    }

    /// Why a node with pods is not offered.
    pub(super) fn reason(&self, node: &str) -> &str {
        self.reasons.get(node).map_or(IN_USE, String::as_str)
    }

    /// Drops what no longer applies, before a pass over all nodes.
    pub(super) fn prune(&mut self, context: DisruptionContext<'_>) {
        self.reasons.retain(|name, _| context.cluster.nodes.contains_key(name));
        let nodes = &context.cluster.nodes;
        self.finishing.retain(|name| nodes.get(name).is_some_and(|node| is_candidate(context, node)));
        self.moves.expire(context.now);
        self.setbacks.expire(context.now, context.cluster);
    }

    /// Cancels all reservations, so that [`Self::recheck`] makes them from scratch.
    pub(super) fn clear_reservations(&mut self) {
        self.awaiting.clear();
        self.were_reserved = std::mem::take(&mut self.reserved);
        self.changed.extend(self.were_reserved.iter().cloned());
    }

    /// Checks the offered nodes again. The `proposed` ones choose their destinations first.
    pub(super) fn recheck<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        proposed: &BTreeSet<&str>,
        is_evacuating: impl Fn(&str) -> bool,
    ) {
        let mut order = std::mem::take(&mut self.order);
        order.sort_by_key(|name| !proposed.contains(&**name));
        // Nodes stay in `movable` until their turn, so that earlier ones do not choose them as destinations.
        for name in order {
            if is_evacuating(&name) {
                self.movable.remove(&name);
            } else {
                self.consider(simulation, context, &name);
            }
        }
    }

    /// Offers a node if it is not protected and its pods fit elsewhere. Otherwise records why it stays.
    pub(super) fn consider<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        name: &Arc<str>,
    ) {
        let result = context.cluster.nodes.get(name).ok_or_else(in_use).and_then(|node| {
            self.screen(context, node)?;
            self.offer(simulation, context, node)
        });
        if let Err(blocked) = result {
            self.block(name, blocked);
        }
    }

    /// Applies the protections.
    ///
    /// # Errors
    /// The node's pods must not be evicted now.
    pub(super) fn screen(&self, context: DisruptionContext<'_>, node: &NodeState) -> Result<(), Blocked> {
        let object = node.object.as_deref().filter(|_| is_candidate(context, node)).ok_or_else(in_use)?;
        if self.kept_until(node).is_some_and(|until| context.now < until) {
            return Err(Blocked::Other("its last scale-down failed, so it is kept for an hour".to_owned()));
        }
        let DisruptionContext { now, cluster, .. } = context;
        let of_workload = |pod: &PodState| {
            let held =
                protection::of_workload(cluster, pod).map(|why| format!("pod {} {why}", pod.display()));
            self.setbacks.of_pod(pod).or(held).or_else(|| self.moves.of_pod(pod))
        };
        // Looking the pods up is most of the cost of a scan, so it is done once.
        let (pods, staying): (Vec<_>, Vec<_>) = cluster.pods_on(node).partition(|pod| pod.must_leave());
        let protected_pod = |runs_once: bool| {
            let all = pods.iter().chain(&staying).copied();
            protection::of_some_pods(now, cluster, all.filter(|pod| pod.template.runs_once() == runs_once))
        };
        let protected = protection::of_node(object)
            .or_else(|| protected_pod(false))
            .or_else(|| pods.iter().copied().filter(|pod| pod.pod.deletion.is_none()).find_map(of_workload))
            .or_else(|| protection::of_budgets(cluster, &pods))
            .or_else(|| protection::of_spread(cluster, &pods));
        let unfinished = || protected_pod(true);
        protected.map(Blocked::Other).or_else(|| unfinished().map(Blocked::Unfinished)).map_or(Ok(()), Err)
    }

    /// Offers a node that has passed [`Self::screen`], and reserves the destinations of its pods.
    ///
    /// # Errors
    /// Another node needs it, or one of its pods fits nowhere else.
    pub(super) fn offer<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
    ) -> Result<(), Blocked> {
        if self.is_reserved(&node.name) {
            return Err(Blocked::Other(RESERVED.to_owned()));
        }
        if self.is_full() {
            return Err(in_use());
        }
        let purpose = if self.kept_until(node).is_some() { Purpose::Retry } else { Purpose::Offer };
        self.relocate(simulation, context, node, purpose)?;
        self.order.push(node.name.clone());
        self.reasons.remove(&node.name);
        if self.movable.insert(node.name.clone()) {
            self.changed.insert(node.name.clone());
        }
        Ok(())
    }

    /// Records why a node stays, and withdraws its offer.
    pub(super) fn block(&mut self, name: &Arc<str>, blocked: Blocked) {
        let reason = blocked.reason();
        let was_offered = self.movable.remove(name);
        if was_offered || self.reasons.get(name) != Some(&reason) {
            self.reasons.insert(name.clone(), reason);
            self.changed.insert(name.clone());
        }
    }

    /// Keeps a node for an hour.
    pub(super) fn keep(&mut self, now: UnixNanos, node: &Arc<str>, reason: String) {
        self.kept_until.insert(node.clone(), now.after(KEEP_AFTER_FAILURE));
        self.order.retain(|name| name != node);
        self.block(node, Blocked::Other(reason));
    }

    fn kept_until(&self, node: &NodeState) -> Option<UnixNanos> {
        let annotated = node.object.as_deref().and_then(protection::kept_until);
        annotated.max(self.kept_until.get(&node.name).copied())
    }

    /// Whether a node will still exist when all offered nodes are gone.
    pub(super) fn stays(&self, context: DisruptionContext<'_>, node: &NodeState) -> bool {
        self.is_reserved(&node.name) || !(self.movable.contains(&node.name) || context.is_unused(node))
    }

    /// Places a node's pods on other nodes, and reserves and returns those.
    ///
    /// # Errors
    /// Fails if a pod has no destination, leaving the simulation unchanged.
    pub(super) fn relocate<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
        purpose: Purpose,
    ) -> Result<BTreeSet<Arc<str>>, Blocked> {
        use PlacementStrategy::{Any, Emptiest, Fullest};
        let stays = |other: &NodeState| self.stays(context, other);
        let strategy = if purpose == Purpose::Retry { Any } else { Fullest };
        let mut result = move_pods(simulation, context, node, strategy, stays);
        if result.is_err() {
            // The fullest node may fit an anchor but not the pods that have affinity to it.
            let has_followers =
                || context.cluster.workload_pods(node).any(|pod| is_follower(context.cluster, &pod.pod.spec));
            for cheaper in self.cheaper_unused_nodes(context, node) {
                let accepts = |other: &NodeState| other.name == *cheaper || stays(other);
                result = result.or_else(|_| move_pods(simulation, context, node, strategy, accepts));
                if result.is_err() && strategy == Fullest && has_followers() {
                    result = move_pods(simulation, context, node, Emptiest, accepts);
                }
            }
        }
        if purpose == Purpose::Evacuation {
            result = result.or_else(|_| move_pods(simulation, context, node, Fullest, |_| true));
            result = result.or_else(|_| move_pods(simulation, context, node, Emptiest, |_| true));
        }
        let destinations = result?;
        for destination in destinations.iter().cloned() {
            let is_unused =
                || context.cluster.nodes.get(&destination).is_some_and(|one| context.is_unused(one));
            if purpose == Purpose::Evacuation {
                self.awaiting.remove(&destination);
            } else if !self.is_reserved(&destination) && is_unused() {
                self.awaiting.insert(destination.clone());
            }
            self.changed.insert(destination.clone());
            self.reserved.insert(destination);
        }
        Ok(destinations)
    }

    /// The unused nodes that would run a node's pods for half its effective cost or less, best first. Those that were
    /// reserved are not reported empty, and come first so that a destination stays the same.
    fn cheaper_unused_nodes<'a>(
        &self,
        context: DisruptionContext<'a>,
        node: &NodeState,
    ) -> Vec<&'a Arc<str>> {
        let (cluster, penalty) = (context.cluster, context.penalties(node).interruption);
        let Some(cost) = context.cost(&node.name, penalty).filter(|cost| cost.nano() > 0) else {
            return Vec::new();
        };
        let needed = cluster.workload_pods(node).map(|pod| cluster.replacement_size(pod));
        let needed = needed.reduce(|sum, size| sum.add(&size)).unwrap_or_default();
        let unused = self.empty.union(&self.were_reserved).filter_map(|name| cluster.nodes.get(name));
        let mut cheaper: Vec<_> = unused
            .filter_map(|other| {
                let cost =
                    context.cost(&other.name, penalty).filter(|other| other.nano() <= cost.nano() / 2)?;
                // The cheapest are usually the smallest, so those that hold all the pods come first.
                let rank = (!other.free.covers(&needed), !self.were_reserved.contains(&other.name), cost);
                context.is_unused(other).then_some((rank, &other.name))
            })
            .collect();
        cheaper.sort_unstable();
        cheaper.into_iter().take(CHEAPER_TRIES).map(|(_, name)| name).collect()
    }

    /// Asserts, in debug builds, what must hold after [`Self::recheck`] and the scan that follows it.
    pub(super) fn assert_consistent(&self, simulation: &Simulation<'_>) {
        debug_assert!(
            self.movable.is_disjoint(&self.reserved),
            "an offered node is the destination of another"
        );
        debug_assert!(
            self.movable.iter().all(|node| simulation.vacated.contains(&**node)),
            "an offered node's pods have no reserved destination"
        );
        debug_assert_eq!(self.order.len(), self.movable.len(), "an offered node would not be rechecked once");
    }
}

fn in_use() -> Blocked {
    Blocked::Other(IN_USE.to_owned())
}
