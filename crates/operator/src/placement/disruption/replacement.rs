//! Follows the requests for machines that are to replace nodes, and caches the refusals.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use super::context::DisruptionContext;
use super::offers::Offers;
use super::replacement_request::{Load, Purpose, ReplacementRequest};
use crate::placement::model::cluster::ByNode;
use crate::placement::model::reason::Reason;
use crate::placement::model::supply::LIMIT;
use crate::placement::model::supply::Supply;
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::simulation::Simulation;

/// How long a refusal is cached.
const UNAVAILABLE_FOR: Duration = Duration::from_secs(600);
const MAX_REMEMBERED: usize = 1024;
const MAX_OPEN: usize = 32;
/// A request without a machine is withdrawn after this time.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);
/// While one in this many nodes is being consolidated, their pods would fill the nodes that a cheaper machine is for.
const UNSTEADY_DIVISOR: usize = 10;

/// A request that the roll-up lists.
#[derive(Debug)]
struct Open {
    request: ReplacementRequest,
    /// The machine that the shard has chosen.
    machine: Option<MachineId>,
    /// When the request was made or last had a machine.
    answered: UnixNanos,
    /// The limit of the fleet policy that the machine of a due node waits for.
    limit: Option<String>,
}

/// How a request has ended.
#[derive(Debug)]
pub(super) enum Ended {
    /// This machine has joined, or failed to.
    Delivered(ReplacementRequest, MachineId),
    /// It was refused, or is no longer needed.
    Withdrawn,
}

/// A request that got no machine.
#[derive(Debug)]
struct Refusal {
    request: ReplacementRequest,
    at: UnixNanos,
    /// The nodes that the refusal also applies to, because they had the same requirements when checked.
    nodes: BTreeSet<Arc<str>>,
}

impl Refusal {
    /// Whether it implies that no machine holds this load either, given equal requirements.
    fn covers(&self, load: &Load<'_>) -> bool {
        load.size.covers(&self.request.key.resources)
            && Some(load.max_effective_cost) <= self.request.row.max_effective_cost
    }
}

#[derive(Debug, Default)]
pub(super) struct Replacement {
    open: Vec<Open>,
    /// The cached refusals, oldest first.
    refusals: VecDeque<Refusal>,
    /// When each node was part of a merge that got no machine, and of how many nodes. Smaller sets and other nodes are
    /// tried meanwhile.
    unmerged: ByNode<(UnixNanos, usize)>,
    /// The label keys whose values in the fleet may be all that a request lacked.
    pub(super) label_keys: BTreeSet<String>,
}

impl Replacement {
    /// The requests that the roll-up must list.
    pub(super) fn requests(&self) -> impl Iterator<Item = &ReplacementRequest> {
        self.open.iter().map(|open| &open.request)
    }

    /// The nodes that use a part of a budget although they are not offered yet. A merge counts as one.
    pub(super) fn requested(&self, offers: &Offers) -> ByNode<Reason> {
        // A node that waits for a limit must not hold up those that need no machine.
        let open = self.open.iter().filter(|open| open.limit.is_none());
        let open = open.map(|Open { request, .. }| (&request.nodes, request.purpose.reason()));
        let due = offers.targets.iter().filter(|target| target.cause.reason.is_due());
        let all = open.chain(due.map(|target| (&target.sources, target.cause.reason)));
        all.filter_map(|(nodes, reason)| Some((nodes.first()?.clone(), reason))).collect()
    }

    /// Advances the open requests, and returns those that have ended. `settled` are the machines that have just stopped
    /// joining.
    pub(super) fn follow(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &Offers,
        supply: &Supply,
        settled: &[MachineId],
    ) -> Vec<Ended> {
        let mut ended = Vec::new();
        for Open { request, mut machine, mut answered, .. } in std::mem::take(&mut self.open) {
            // Without a verdict the machine may be its own, and a second one for its cost would be waste.
            let is_own = |id: &&MachineId| {
                machine.as_ref().map_or(request.purpose.reason() == Reason::Cheaper, |machine| machine == *id)
            };
            if let Some(id) = settled.iter().find(is_own) {
                ended.push(Ended::Delivered(request, id.clone()));
                continue;
            }
            if !request.nodes.iter().all(|node| is_needed(context, offers, node, request.purpose)) {
                ended.push(Ended::Withdrawn);
                continue;
            }
            let verdict = supply.verdict(&request.key);
            if let Some(coming) = verdict.and_then(|verdict| verdict.machines.first()) {
                (machine, answered) = (MachineId::parse(&coming.machine_id).ok(), context.now);
            }
            // The machine of the previous replacement counts until it is drained, so a limit is no reason to give up.
            let refused = verdict.filter(|verdict| verdict.unserved > 0);
            let limit = refused.map(|verdict| &verdict.note).filter(|note| note.starts_with(LIMIT));
            let limit = limit.filter(|_| request.purpose.reason().is_due()).cloned();
            if limit.is_some() {
                answered = context.now;
            }
            if limit.is_some() || (refused.is_none() && context.now.since(answered) < ANSWER_WITHIN) {
                self.open.push(Open { request, machine, answered, limit });
                continue;
            }
            let nodes = request.nodes.iter().cloned();
            if request.purpose == Purpose::Merge {
                self.unmerged.extend(nodes.map(|node| (node, (context.now, request.nodes.len()))));
            } else {
                self.refusals.push_back(Refusal { nodes: nodes.collect(), request, at: context.now });
            }
            ended.push(Ended::Withdrawn);
        }
        ended
    }

    /// Whether a machine may be requested to save money. That is done for one set of nodes at a time.
    pub(super) fn may_save(&self, context: DisruptionContext<'_>, offers: &Offers) -> bool {
        let consolidating = offers.budgets.causes.values().filter(|cause| cause.reason == Reason::Underused);
        // A joining machine would be counted as the replacement, whatever it costs.
        self.open.is_empty()
            && consolidating.count() * UNSTEADY_DIVISOR < context.machines.all.len()
            && !context.machines.any_joining()
            && offers.targets.iter().all(|target| target.cause.reason.is_due())
            && offers.budgets.admit(context, "", Reason::Cheaper).is_ok()
    }

    /// Whether a node may be part of a merge of this many nodes.
    pub(super) fn may_merge(&self, node: &str, nodes: usize) -> bool {
        self.unmerged.get(node).is_none_or(|(_, refused)| nodes < *refused)
    }

    /// The limit that a requested machine waits for. Further requests would wait for it too.
    pub(super) fn limit(&self) -> Option<&str> {
        self.open.iter().find_map(|open| open.limit.as_deref())
    }

    pub(super) fn is_full(&self) -> bool {
        self.open.len() >= MAX_OPEN
    }

    pub(super) fn has_request(&self, node: &str) -> bool {
        self.requests().any(|request| request.nodes.iter().any(|one| &**one == node))
    }

    /// Drops the refusals that are too old to say anything about the fleet.
    pub(super) fn expire(&mut self, now: UnixNanos) {
        self.refusals.drain(..self.refusals.len().saturating_sub(MAX_REMEMBERED));
        self.refusals.retain(|refusal| now.since(refusal.at) < UNAVAILABLE_FOR);
        // All at once: nodes that were refused at different times would otherwise never be tried together.
        if self.unmerged.values().any(|(at, _)| now.since(*at) >= UNAVAILABLE_FOR) {
            self.unmerged.clear();
        }
    }

    /// Requests a machine for a load, unless none can be had. Returns whether it did.
    pub(super) fn start<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        builder: RequirementBuilder<'a>,
        offers: &mut Offers,
        load: &Load<'a>,
    ) -> bool {
        let names = || load.nodes.iter().map(|node| &node.name);
        let Some(request) = self.build(simulation, builder, load) else {
            self.label_keys.extend(load.needed_keys().cloned());
            if load.purpose == Purpose::Merge {
                self.unmerged.extend(names().map(|name| (name.clone(), (builder.now, load.nodes.len()))));
            }
            return false;
        };
        self.open.push(Open { request, machine: None, answered: builder.now, limit: None });
        offers.changed.extend(names().cloned());
        offers.budgets.requested = self.requested(offers);
        true
    }

    fn build<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        builder: RequirementBuilder<'a>,
        load: &Load<'a>,
    ) -> Option<ReplacementRequest> {
        let only = if let [node] = load.nodes[..] { Some(&node.name) } else { None };
        // Finding the requirements reads other nodes, so it is done once per node and refusal, not in every scan.
        let is_known = |refusal: &Refusal| only.is_some_and(|node| refusal.nodes.contains(node));
        if self.refusals.iter().any(|refusal| is_known(refusal) && refusal.covers(load)) {
            return None;
        }
        let number = (1..=MAX_OPEN).find(|number| self.requests().all(|open| open.number != *number))?;
        simulation.vacated.extend(load.nodes.iter().map(|node| &*node.name));
        let request = ReplacementRequest::new(simulation, builder, load, number);
        for node in &load.nodes {
            simulation.vacated.remove(&*node.name);
        }
        let request = request?;
        let answers = |refusal: &&mut Refusal| {
            refusal.request.key.fingerprint == request.key.fingerprint && refusal.covers(load)
        };
        let Some(refusal) = self.refusals.iter_mut().find(answers) else { return Some(request) };
        refusal.nodes.extend(only.cloned());
        None
    }
}

/// Whether a node still needs the machine that was requested for it.
fn is_needed(context: DisruptionContext<'_>, offers: &Offers, name: &str, purpose: Purpose) -> bool {
    let Some(node) = context.cluster.nodes.get(name) else { return false };
    let still_applies = match purpose {
        Purpose::Due(_) => context.due.reason(name).is_some(),
        Purpose::HalfCost | Purpose::Merge => node.schedulable_since.is_some(),
    };
    still_applies && !offers.budgets.causes.contains_key(name) && context.cluster.has_workload(node)
}
