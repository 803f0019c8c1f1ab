//! Chooses and reserves the nodes to which the pods of one node move.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::Offers;
use super::roles::{Keeper, Role, is_unfit};
use crate::placement::assignments::Owner;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::evacuation::Preferences;
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::relocation::{Moves, PlacementStrategy, move_pods};
use crate::placement::model::cluster::NodeState;
use crate::placement::scheduling::simulation::Simulation;
use crate::placement::scheduling::topology::is_follower;

/// The maximum number of empty nodes tried as a destination for one candidate.
const UNUSED_TRIES: usize = 4;

impl Offers {
    /// Whether moving pods to a node would prevent its own removal. A node of its pool's minimum is never removed. Nor
    /// is one that a recurring Job needs, so it remains a destination between two runs.
    pub(crate) fn is_unused(&self, context: DisruptionContext<'_>, node: &NodeState) -> bool {
        context.is_unused(node)
            && !context.stays_for_minimum(&node.name)
            && !(node.jobs.recurring(context.now).is_some() && context.table().was_destination(&node.name))
    }

    /// Places the pods of a node that is being emptied. If need be, any node is acceptable, even one that could be removed
    /// itself.
    ///
    /// # Errors
    /// Fails if a pod has no destination, leaving the simulation unchanged.
    pub(in crate::placement::disruption) fn relocate<'a>(
        &self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
    ) -> Result<Moves<'a>, Obstacle> {
        use PlacementStrategy::{Emptiest, Fullest};
        let evacuation = self.disruptions.evacuation(&node.name);
        let is_due = evacuation.is_some_and(|one| one.cause.reason.is_due());
        let anywhere = |simulation: &mut Simulation<'a>| {
            self.place(simulation, context, node, Fullest, is_due)
                .or_else(|_| move_pods(simulation, context, node, Fullest, |_| true))
                .or_else(|_| move_pods(simulation, context, node, Emptiest, |_| true))
        };
        let preferring = context.cluster.workload_pods(node).filter(|pod| pod.pod.spec.has_preferences());
        let most = match is_due {
            true if self.relaxed.contains(&node.name) => Preferences::Ignored,
            true => Preferences::IfPossible,
            false => Preferences::Required,
        };
        let of_pod = |pod| evacuation.map_or(most, |one| one.preferences(context.cluster, pod).min(most));
        let preferences = Vec::from_iter(preferring.map(|pod| (&**pod.workload(), of_pod(pod))));
        let is_any_kept = preferences.iter().any(|(_, kind)| *kind != Preferences::Ignored);
        let first = match is_any_kept {
            true => anywhere(simulation),
            false => self.place(simulation, context, node, Fullest, is_due),
        };
        first.or_else(|obstacle| {
            let relaxed = preferences.iter().filter(|(_, kind)| *kind != Preferences::Required);
            simulation.indifferent.extend(relaxed.map(|(workload, _)| *workload));
            // Other pods may prefer to avoid one that has no preference of its own.
            if preferences.iter().all(|(_, kind)| *kind != Preferences::Required) {
                simulation
                    .indifferent
                    .extend(context.cluster.workload_pods(node).map(|pod| &**pod.workload()));
            }
            let is_same = is_any_kept && simulation.indifferent.is_empty();
            let result = if is_same { Err(obstacle) } else { anywhere(simulation) };
            simulation.indifferent.clear();
            result
        })
    }

    /// Places a node's pods on nodes that stay, or else also on its targets or unused nodes. With `as_due` that may cost anything,
    /// but no destination may be due itself.
    pub(in crate::placement::disruption) fn place<'a>(
        &self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
        strategy: PlacementStrategy,
        as_due: bool,
    ) -> Result<Moves<'a>, Obstacle> {
        if as_due && self.removed_first.contains(&node.name) {
            simulation.vacated.insert(&node.name);
            return Ok(Moves::new());
        }
        if !as_due || !self.relaxed.contains(&node.name) {
            return self.choose_destinations(simulation, context, node, strategy, as_due);
        }
        let workloads = context.cluster.workload_pods(node).map(|pod| &**pod.workload()).collect();
        let before = std::mem::replace(&mut simulation.indifferent, workloads);
        let result = self.choose_destinations(simulation, context, node, strategy, as_due);
        simulation.indifferent = before;
        result
    }

    fn choose_destinations<'a>(
        &self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        node: &'a NodeState,
        strategy: PlacementStrategy,
        as_due: bool,
    ) -> Result<Moves<'a>, Obstacle> {
        let mover = self.mover(context, &node.name, as_due);
        let stays = |other: &NodeState| self.is_open_to(context, mover, other);
        // A destination is kept, so a cloud's node as the destination would outlast the owned nodes that have room.
        if context.types.has_named_provider() {
            let price = |name: &str| Some(context.machines.of_node(name)?.1.price()?.nano());
            // Nor may an owned node take the room that the next paid one needs.
            if !as_due
                && price(&node.name) == Some(0)
                && self.disruptions.active().any(|(name, ..)| name.and_then(|name| price(name)) > Some(0))
            {
                return Err(Obstacle::PaidFirst);
            }
            let is_owned = |other: &NodeState| price(&other.name) == Some(0) && stays(other);
            if let Ok(owned) = move_pods(simulation, context, node, strategy, is_owned) {
                return Ok(owned);
            }
        }
        // Pods that join short-lived ones will probably have to move again.
        if self.short_lived.occupy_any() {
            let lasts = |other: &NodeState| !self.short_lived.occupy(&other.name) && stays(other);
            let result = move_pods(simulation, context, node, strategy, lasts);
            if result.is_ok() {
                return result;
            }
        }
        let mut result = move_pods(simulation, context, node, strategy, stays);
        if result.is_ok() || mover.is_waiting {
            return result;
        }
        // A node with nothing but headroom stays in any case, and may have more room than that needs. The scheduler
        // prefers it for every pod, so all must fit there.
        if !context.reservations.asked.is_empty() {
            let accepts = |other: &NodeState| {
                let is_free = match self.role(context, other) {
                    Role::KeptFor(Keeper::Replacement) => mover.targets.contains(&other.name),
                    Role::Leaving | Role::Due | Role::Empty => false,
                    Role::KeptFor(_) | Role::Open => true,
                };
                context.is_spare(other) && is_free && mover.keeps_weight(context, other)
            };
            result = result.or_else(|_| move_pods(simulation, context, node, strategy, accepts));
        }
        // The fullest node may fit an anchor but not the pods that have affinity to it.
        let has_followers =
            || context.cluster.workload_pods(node).any(|pod| is_follower(context.cluster, &pod.pod.spec));
        let others = Vec::from_iter(self.unused_nodes(context, node, as_due).into_iter().cloned());
        // After a restart, the machines of a due node that needs several are no longer its targets.
        let together = Some(&others[..]).filter(|others| as_due && others.len() > 1);
        let others = others.iter().map(std::slice::from_ref).chain(together);
        for unused in std::iter::once(mover.targets).filter(|targets| !targets.is_empty()).chain(others) {
            // A target may have become unfit since it joined.
            let accepts = |other: &NodeState| {
                (unused.contains(&other.name) && !is_unfit(context, &other.name)) || stays(other)
            };
            result = result.or_else(|_| move_pods(simulation, context, node, strategy, accepts));
            if result.is_err()
                && strategy == PlacementStrategy::Fullest
                && (unused.len() > 1 || has_followers())
            {
                result = move_pods(simulation, context, node, PlacementStrategy::Emptiest, accepts);
            }
        }
        result
    }

    /// The unused nodes that would run a node's pods for half its effective cost or less, best first. In a preferred pool, or
    /// with `as_due`, they may cost anything. Those that were reserved are not reported empty, and come first so that a destination stays the same.
    fn unused_nodes<'a>(
        &self,
        context: DisruptionContext<'a>,
        node: &NodeState,
        as_due: bool,
    ) -> Vec<&'a Arc<str>> {
        let (cluster, penalty) = (context.cluster, context.penalties(node).interruption);
        let half = context.cost(&node.name, penalty).map(|cost| cost.nano() / 2).filter(|half| *half > 0);
        let limit = |other: &str| match as_due || context.is_preferred(other, &node.name) {
            true => Some(i64::MAX),
            false => half.filter(|_| !context.is_preferred(&node.name, other)),
        };
        let needed = cluster.workload_pods(node).map(|pod| cluster.replacement_size(pod));
        let needed = needed.reduce(|sum, size| sum.add(&size)).unwrap_or_default();
        let is_free =
            |name: &&Arc<str>| !self.disruptions.is_target(name) && context.due.reason(name).is_none();
        let table = context.table();
        let mut unused = BTreeSet::from_iter(&self.empty);
        unused.extend(table.all(Owner::is_move).map(|one| &one.node));
        let mut ranked: Vec<_> = unused
            .into_iter()
            .filter(is_free)
            .filter_map(|name| {
                let other = cluster.nodes.get(name).filter(|other| context.is_unused(other))?;
                // The next Job would take part of its room, so it becomes a destination only while a Job runs there.
                if other.jobs.recurring(context.now).is_some() && !as_due {
                    return None;
                }
                let limit = limit(name)?;
                // Prices are unknown after a restart until the shard has sent them.
                let cost = context.cost(name, penalty).map(|cost| cost.nano()).or(as_due.then_some(limit));
                let cost = cost.filter(|cost| *cost <= limit)?;
                // The cheapest are usually the smallest, so those that hold all the pods come first.
                Some(((!other.free.covers(&needed), !table.was_destination(name), cost), &other.name))
            })
            .collect();
        ranked.sort_unstable();
        ranked.into_iter().take(UNUSED_TRIES).map(|(_, name)| name).collect()
    }
}
