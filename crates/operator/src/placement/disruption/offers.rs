//! The nodes that are offered to the shard, and the destinations that they have reserved. Because of the
//! reservations, all offered nodes can be removed together.

mod destinations;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{NanoDollars, UnixNanos};

use super::budgets::{Budgets, Cause};
use super::context::DisruptionContext;
use super::growth::Growth;
use super::interruptions::is_interrupted;
use super::moves::Moves;
use super::protection;
use super::relocation::{Blocked, PlacementStrategy};
use super::setbacks::Setbacks;
use crate::placement::model::cluster::{ByNode, NodeState, PodState};
use crate::placement::model::machines::Health;
use crate::placement::model::reason::Reason;
use crate::placement::scheduling::simulation::Simulation;

/// The maximum number of nodes offered at once. Each scan rechecks all of them.
const MAX_OFFERED: usize = 200;
/// How long a node is kept after its scale-down failed.
const KEEP_AFTER_FAILURE: Duration = Duration::from_secs(3600);
/// A rollout of nodes counts as stalled when it has had no node to remove for this long.
const RENEWAL_PAUSE: Duration = Duration::from_secs(180);
/// How long a new node is exempt from consolidation during a rollout, at most.
const FILLS_WITHIN: Duration = Duration::from_secs(3600);

/// The reason reported for a node that has not been checked or is not a candidate.
const IN_USE: &str = "it has pods";
pub(super) const RESERVED: &str = "it is the destination for the pods of another node";
pub(super) const INTERRUPTED: &str = "its provider is about to take it back, and its pods are being evicted";

/// A new node, and the nodes that it is to replace.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) node: Arc<str>,
    pub(super) sources: Vec<Arc<str>>,
    pub(super) cause: Cause,
    /// When it was delivered, or one of its sources was last being removed.
    pub(super) progress: UnixNanos,
    /// Whether pods have been evicted for it.
    pub(super) has_begun: bool,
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
    pub(super) growth: Growth,
    pub(super) budgets: Budgets,
    pub(super) targets: Vec<Target>,
    /// The nodes for which a machine had been requested when this plan began.
    pub(super) requested: Vec<Arc<str>>,
    /// When a due node was last offered or being emptied.
    pub(super) last_renewal: Option<UnixNanos>,
    reserved: BTreeSet<Arc<str>>,
    /// The nodes that were reserved before the current scan.
    were_reserved: BTreeSet<Arc<str>>,
    /// Why each node that was checked stays.
    reasons: ByNode<Blocked>,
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

    pub(super) fn is_target(&self, node: &str) -> bool {
        self.targets.iter().any(|target| &*target.node == node)
    }

    pub(super) fn target_of(&self, source: &str) -> Option<&Target> {
        self.targets.iter().find(|target| target.sources.iter().any(|one| &**one == source))
    }

    /// Why a node with pods is not offered.
    pub(super) fn reason(&self, node: &str) -> String {
        self.reasons.get(node).map_or_else(|| IN_USE.to_owned(), Blocked::reason)
    }

    pub(super) fn lacks_room(&self, node: &str) -> bool {
        matches!(self.reasons.get(node), Some(Blocked::NoRoom(_)))
    }

    /// What a due node waits for: a label for metrics, and a description. `None` while it makes progress.
    pub(super) fn obstacle(
        &self,
        context: DisruptionContext<'_>,
        name: &str,
    ) -> Option<(&'static str, String)> {
        if self.budgets.causes.contains_key(name) || self.empty.contains(name) {
            return None;
        }
        let protected = context.cluster.node(name).and_then(|(_, node)| protection::of_node(node));
        let has_pods = context.cluster.nodes.get(name).is_some_and(|node| context.cluster.has_workload(node));
        protected.map(|why| ("protection", why)).or_else(|| {
            match self.reasons.get(name).filter(|_| has_pods)? {
                Blocked::NoRoom(pod) => Some((
                    "capacity",
                    format!("pod {pod} fits on no other node, and no one machine can take its pods"),
                )),
                blocked => Some((blocked.kind(), blocked.reason())),
            }
        })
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
        if is_interrupted(context.now, object) {
            return Err(Blocked::Other(INTERRUPTED.to_owned()));
        }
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
            .or_else(|| protection::of_budgets(now, cluster, &pods))
            .or_else(|| protection::of_spread(cluster, &pods));
        let unfinished = || protected_pod(true);
        protected.map(Blocked::Other).or_else(|| unfinished().map(Blocked::Unfinished)).map_or(Ok(()), Err)
    }

    /// Offers a node that has passed [`Self::screen`], and reserves the destinations of its pods.
    ///
    /// # Errors
    /// Another node needs it, a budget is used up, or one of its pods fits nowhere else.
    pub(super) fn offer<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
    ) -> Result<(), Blocked> {
        if self.is_reserved(&node.name) || self.is_target(&node.name) {
            return Err(Blocked::Other(RESERVED.to_owned()));
        }
        if self.is_full() {
            return Err(in_use());
        }
        match context.due.reason(&node.name) {
            // A due node that has to wait may still be waste.
            Some(reason) => (self.budgets.admit(context, &node.name, reason))
                .and_then(|()| self.offer_for(simulation, context, node, Some(reason)))
                .or_else(|blocked| self.offer_for(simulation, context, node, None).map_err(|_| blocked)),
            None if self.is_filling(context, node) => Err(Blocked::Other(
                "it is new, and may get the pods of nodes that are due for replacement".to_owned(),
            )),
            None => self.offer_for(simulation, context, node, None),
        }
    }

    /// Whether a rollout of nodes is still moving pods to this one. Removing it would move those pods twice.
    fn is_filling(&self, context: DisruptionContext<'_>, node: &NodeState) -> bool {
        let machine = || context.machines.of_node(&node.name);
        self.last_renewal.is_some_and(|at| context.now.since(at) < RENEWAL_PAUSE)
            && !context.due.nodes.is_empty()
            && machine().is_some_and(|(_, machine)| context.now.since(machine.bound_at) < FILLS_WITHIN)
    }

    /// Offers a node because it is `due`, or else for its cost.
    fn offer_for<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
        due: Option<Reason>,
    ) -> Result<(), Blocked> {
        // After a failed scale-down the pods must fit wherever the scheduler puts them, because it may have given one pod
        // the room that was meant for another. Otherwise the evictions would be repeated every hour.
        let is_retry = self.kept_until(node).is_some();
        let strategy = if is_retry { PlacementStrategy::Any } else { PlacementStrategy::Fullest };
        let checkpoint = simulation.checkpoint();
        let destinations = self.place(simulation, context, node, strategy, due.is_some())?;
        let is_unused =
            |name: &&Arc<str>| context.cluster.nodes.get(*name).is_some_and(|one| context.is_unused(one));
        let unused: Vec<Arc<str>> = destinations.iter().filter(is_unused).cloned().collect();
        let price = |node: &str| context.machines.of_node(node).and_then(|(_, machine)| machine.price());
        let cause = match (due, self.target_of(&node.name)) {
            (Some(reason), _) => Cause { reason, saving: None },
            (None, _) if unused.is_empty() => Cause { reason: Reason::Underused, saving: price(&node.name) },
            (None, Some(target)) if !target.cause.reason.is_due() => target.cause,
            (None, _) => {
                let added = unused.iter().filter(|one| !self.is_reserved(one)).filter_map(|one| price(one));
                let added: i64 = added.map(NanoDollars::nano).sum();
                let saving =
                    price(&node.name).map(|price| NanoDollars::from_nano((price.nano() - added).max(0)));
                Cause { reason: Reason::Cheaper, saving }
            }
        };
        if let Err(blocked) = self.budgets.admit(context, &node.name, cause.reason) {
            simulation.roll_back(checkpoint);
            simulation.vacated.remove(&*node.name);
            return Err(blocked);
        }
        self.awaiting.extend(unused.into_iter().filter(|one| !self.reserved.contains(one)));
        self.reserve(destinations);
        if self.budgets.causes.insert(node.name.clone(), cause) != Some(cause) {
            self.changed.insert(node.name.clone());
        }
        self.order.push(node.name.clone());
        self.reasons.remove(&node.name);
        if self.movable.insert(node.name.clone()) {
            self.changed.insert(node.name.clone());
        }
        Ok(())
    }

    /// Records why a node stays, and withdraws its offer.
    pub(super) fn block(&mut self, name: &Arc<str>, blocked: Blocked) {
        let was_offered = self.movable.remove(name);
        self.budgets.causes.remove(name);
        if was_offered || self.reasons.get(name) != Some(&blocked) {
            self.reasons.insert(name.clone(), blocked);
            self.changed.insert(name.clone());
        }
    }

    /// Keeps a node for an hour.
    pub(super) fn keep(&mut self, now: UnixNanos, node: &Arc<str>, reason: String) {
        self.kept_until.insert(node.clone(), now.after(KEEP_AFTER_FAILURE));
        self.withdraw(node, reason);
    }

    /// Ends the removal of a node. The next scan may offer it again.
    pub(super) fn withdraw(&mut self, node: &Arc<str>, reason: String) {
        self.order.retain(|name| name != node);
        self.block(node, Blocked::Other(reason));
    }

    fn kept_until(&self, node: &NodeState) -> Option<UnixNanos> {
        let annotated = node.object.as_deref().and_then(protection::kept_until);
        annotated.max(self.kept_until.get(&node.name).copied())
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
