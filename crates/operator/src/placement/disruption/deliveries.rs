//! Follows a replacement from the arrival of its machine until the old nodes are gone.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, NanoDollars};

use super::budgets::Cause;
use super::context::DisruptionContext;
use super::offers::{Offers, Target, is_candidate};
use super::pacing::Verdict;
use super::relocation::fit_on;
use super::replacement_request::{Purpose, ReplacementRequest};
use crate::placement::model::cluster::{ByNode, NodeState};
use crate::placement::model::machines::Health;
use crate::placement::model::reason::Reason;
use crate::placement::scheduling::simulation::Simulation;

/// How long a machine waits for a node that is blocked, for example while a PodDisruptionBudget is used up.
const HOLD: Duration = Duration::from_secs(600);

#[derive(Debug, Default)]
pub(super) struct Deliveries {
    /// How often each node has stayed although its replacement was delivered, for example because other pods took it.
    unreplaced: ByNode<u32>,
}

/// The target for nodes that are replaced by `node`.
pub(super) fn target(
    context: DisruptionContext<'_>,
    node: &Arc<str>,
    sources: Vec<Arc<str>>,
    reason: Reason,
) -> Target {
    let saving = saving(context, node, &sources).filter(|_| !reason.is_due());
    Target {
        node: node.clone(),
        sources,
        cause: Cause { reason, saving },
        progress: context.now,
        has_begun: false,
    }
}

/// By how much `node` costs less in an hour than `sources`; `None` if a price is unknown.
fn saving(context: DisruptionContext<'_>, node: &Arc<str>, sources: &[Arc<str>]) -> Option<NanoDollars> {
    let price = |node: &Arc<str>| Some(context.machines.of_node(node)?.1.price()?.nano());
    let before: i64 = sources.iter().map(price).sum::<Option<_>>()?;
    Some(NanoDollars::from_nano((before - price(node)?).max(0)))
}

/// Whether a target that was bought to save money no longer does, because a price has changed.
fn has_lost_its_saving(context: DisruptionContext<'_>, target: &Target) -> bool {
    let sources = target.sources.iter().filter_map(|name| context.cluster.nodes.get(name));
    let penalty = sources.map(|node| context.penalties(node).interruption).max();
    let cost = |node: &Arc<str>| Some(context.cost(node, penalty?)?.nano());
    let costs = target.sources.iter().map(cost).sum::<Option<i64>>().zip(cost(&target.node));
    target.cause.reason == Reason::Cheaper && costs.is_some_and(|(before, after)| after >= before)
}

impl Deliveries {
    /// Makes the machine of a request the target of its nodes, if it is what was asked for.
    pub(super) fn accept<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        offers: &mut Offers,
        request: ReplacementRequest,
        machine: &MachineId,
    ) {
        let ReplacementRequest { nodes, purpose, row, .. } = request;
        let machine = context.machines.all.get(machine).filter(|machine| machine.health == Health::Healthy);
        let affordable = machine.filter(|machine| {
            let cost = machine.effective_cost(row.profile.interruption());
            purpose.reason().is_due() || cost.is_some_and(|cost| Some(cost) <= row.max_effective_cost)
        });
        let node = affordable.and_then(|machine| machine.node.as_ref());
        let node = node.filter(|node| context.due.reason(node).is_none());
        let sources: Vec<&NodeState> =
            nodes.iter().filter_map(|name| context.cluster.nodes.get(name)).collect();
        // A merge pays only if all of its nodes go.
        let mut is_whole = |node: &&Arc<str>| {
            purpose != Purpose::Merge
                || (sources.iter().all(|source| offers.screen(context, source).is_ok())
                    && fit_on(simulation, context, &sources, node))
        };
        match node.filter(&mut is_whole) {
            Some(node) => offers.targets.push(target(context, node, nodes, purpose.reason())),
            None => self.fail(context, offers, &nodes, purpose.reason(), node),
        }
    }

    /// Drops the targets that would no longer save money, unless pods have been evicted for them. Call it before the
    /// offers are checked again, which precedes the first eviction. Returns whether it dropped any.
    pub(super) fn drop_unprofitable(
        context: DisruptionContext<'_>,
        offers: &mut Offers,
        is_evacuating: impl Fn(&str) -> bool,
    ) -> bool {
        let count = offers.targets.len();
        offers.targets.retain_mut(|target| {
            target.has_begun |= target.sources.iter().any(|node| is_evacuating(node));
            let stays = target.has_begun || !has_lost_its_saving(context, target);
            offers.changed.extend((!stays).then(|| target.node.clone()));
            stays
        });
        offers.targets.len() < count
    }

    /// Offers the nodes that have a target, and drops the targets that have served or failed. Returns whether any did.
    pub(super) fn advance<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        offers: &mut Offers,
    ) -> bool {
        self.unreplaced.retain(|node, _| context.machines.of_node(node).is_some());
        let sources: Vec<Arc<str>> =
            offers.targets.iter().flat_map(|target| &target.sources).cloned().collect();
        for source in sources {
            if !offers.budgets.causes.contains_key(&source) {
                offers.consider(simulation, context, &source);
            }
        }
        let count = offers.targets.len();
        for mut target in std::mem::take(&mut offers.targets) {
            let (reason, sources) = (target.cause.reason, target.sources.len());
            target.sources.retain(|name| {
                context.cluster.nodes.get(name).is_some_and(|node| context.cluster.has_workload(node))
                    && (!reason.is_due() || context.due.reason(name).is_some())
            });
            target.has_begun |= target.sources.len() < sources;
            let is_moving = target.sources.iter().any(|node| offers.budgets.causes.contains_key(node));
            let is_short = target.sources.iter().any(|node| offers.lacks_room(node));
            // A merge that is given up halfway would be undone, and then tried again.
            let may_wait = reason.is_due()
                || context.cluster.nodes.get(&target.node).is_some_and(|node| !context.is_unused(node));
            if is_moving {
                target.progress = context.now;
            }
            if target.sources.is_empty() {
                if !reason.is_due() {
                    offers.budgets.pacing.record(context.now, reason, Verdict::Worked);
                }
            } else if is_moving || (may_wait && !is_short && context.now.since(target.progress) < HOLD) {
                offers.targets.push(target);
                continue;
            } else if is_short {
                self.fail(context, offers, &target.sources, reason, Some(&target.node));
            } else {
                self.record_stay(context, offers, &target.sources, reason);
            }
            offers.changed.insert(target.node);
        }
        offers.targets.len() < count
    }

    /// The new node, if there is one, cannot take the pods of `sources`.
    fn fail(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &mut Offers,
        sources: &[Arc<str>],
        reason: Reason,
        new: Option<&Arc<str>>,
    ) {
        // Pods that needed the room have taken it, which says nothing against the next machine.
        let new = new.and_then(|name| context.cluster.nodes.get(name));
        if new.is_some_and(|node| !context.is_unused(node)) {
            // A due node has to go in any case, so it asks again at once.
            if !reason.is_due() {
                self.record_stay(context, offers, sources, reason);
            }
            return;
        }
        offers.budgets.pacing.record(context.now, reason, Verdict::Unusable);
        let staying = sources.iter().filter(|node| !offers.budgets.causes.contains_key(*node));
        for node in staying.filter(|_| !reason.is_due()).collect::<Vec<_>>() {
            tracing::warn!(%node, "the cheaper machine that was added cannot take this node's pods; retrying in an hour");
            offers.keep(context.now, node, "its replacement failed, so it is kept for an hour".to_owned());
        }
    }

    /// Keeps the nodes for which machines are bought in vain again and again.
    fn record_stay(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &mut Offers,
        sources: &[Arc<str>],
        reason: Reason,
    ) {
        let stays = |name: &&Arc<str>| {
            context.cluster.nodes.get(*name).is_some_and(|node| is_candidate(context, node))
        };
        for node in sources.iter().filter(stays) {
            let count = self.unreplaced.entry(node.clone()).or_default();
            *count += 1;
            if *count > if reason.is_due() { 2 } else { 1 } && !offers.budgets.causes.contains_key(node) {
                offers.keep(
                    context.now,
                    node,
                    "its replacements went unused, so it is kept for an hour".to_owned(),
                );
            }
        }
    }
}
