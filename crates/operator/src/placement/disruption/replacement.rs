//! Follows the request for a machine that is to replace a node, one at a time, and caches the refusals.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, NanoDollars, UnixNanos};

use super::context::DisruptionContext;
use super::offers::{Offers, is_candidate};
use super::replacement_request::{Load, ReplacementRequest};
use crate::placement::model::cluster::NodeState;
use crate::placement::model::supply::Supply;
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::simulation::Simulation;

/// How long a refusal is cached.
const UNAVAILABLE_FOR: Duration = Duration::from_secs(600);
const MAX_REMEMBERED: usize = 1024;
/// A request without a machine is withdrawn after this time.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

#[derive(Debug, Default)]
enum State {
    #[default]
    Idle,
    /// The roll-up lists the request.
    Requested {
        request: ReplacementRequest,
        /// The machine that the shard has chosen.
        machine: Option<MachineId>,
        /// When the request was made or last had a machine.
        answered: UnixNanos,
    },
    /// The machine has joined, and this node is not yet gone.
    Delivered(Arc<str>),
}

/// How a request has ended.
#[derive(Debug)]
pub(super) enum Ended {
    /// The machine for this node has joined, or failed to.
    Delivered(Arc<str>),
    Refused,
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
    state: State,
    /// The cached refusals, oldest first.
    refusals: VecDeque<Refusal>,
    /// The nodes that have stayed although their replacement was delivered, for example because other pods took it.
    unreplaced: BTreeSet<Arc<str>>,
}

impl Replacement {
    /// The request that the roll-up must list.
    pub(super) fn request(&self) -> Option<&ReplacementRequest> {
        if let State::Requested { request, .. } = &self.state { Some(request) } else { None }
    }

    /// Advances the current request. `settled` are the machines that have just stopped joining.
    pub(super) fn follow(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &Offers,
        supply: &Supply,
        settled: &[MachineId],
    ) -> Option<Ended> {
        let State::Requested { request, machine, answered } = &mut self.state else { return None };
        let name = request.node.clone();
        if settled.iter().any(|id| machine.as_ref().is_none_or(|machine| machine == id)) {
            self.state = State::Delivered(name.clone());
            return Some(Ended::Delivered(name));
        }
        let node = context.cluster.nodes.get(&name).filter(|node| node.schedulable_since.is_some());
        if offers.movable.contains(&name) || !node.is_some_and(|node| context.cluster.has_workload(node)) {
            self.state = State::Idle;
            return None;
        }
        let verdict = supply.verdict(&request.key);
        if let Some(coming) = verdict.and_then(|verdict| verdict.machines.first()) {
            (*machine, *answered) = (MachineId::parse(&coming.machine_id).ok(), context.now);
        }
        if verdict.is_none_or(|verdict| verdict.unserved == 0) && context.now.since(*answered) < ANSWER_WITHIN
        {
            return None;
        }
        self.refusals.push_back(Refusal { request: request.clone(), at: context.now, nodes: [name].into() });
        self.state = State::Idle;
        Some(Ended::Refused)
    }

    /// Allows the next request once the node that has got its replacement is no longer being removed.
    /// Returns that node if it has stayed although it has had a replacement before.
    pub(super) fn finish(
        &mut self,
        context: DisruptionContext<'_>,
        is_being_removed: impl Fn(&str) -> bool,
    ) -> Option<Arc<str>> {
        let stays =
            |name: &Arc<str>| context.cluster.nodes.get(name).is_some_and(|node| is_candidate(context, node));
        self.unreplaced.retain(|node| context.machines.of_node(node).is_some());
        let node = match &self.state {
            State::Delivered(node) if !is_being_removed(node) => node.clone(),
            _ => return None,
        };
        self.state = State::Idle;
        (stays(&node) && !self.unreplaced.insert(node.clone())).then_some(node)
    }

    pub(super) fn may_start(&self, context: DisruptionContext<'_>) -> bool {
        // A joining machine would be counted as the replacement, whatever it costs.
        matches!(self.state, State::Idle) && !context.machines.any_joining()
    }

    /// Requests a replacement for the first of these nodes that may have one within its hourly cost limit.
    pub(super) fn start<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        builder: RequirementBuilder<'a>,
        mut nodes: impl Iterator<Item = (&'a NodeState, NanoDollars)>,
    ) {
        debug_assert!(self.may_start(context), "a second replacement would buy a second machine");
        let refusals = &mut self.refusals;
        refusals.drain(..refusals.len().saturating_sub(MAX_REMEMBERED));
        refusals.retain(|refusal| context.now.since(refusal.at) < UNAVAILABLE_FOR);
        let request = nodes.find_map(|(node, max_effective_cost)| {
            let load = Load::of(context, node, max_effective_cost);
            // Finding the requirements reads other nodes, so it is done once per node and refusal, not in every scan.
            if refusals.iter().any(|refusal| refusal.nodes.contains(&node.name) && refusal.covers(&load)) {
                return None;
            }
            simulation.vacated.insert(&node.name);
            let request = ReplacementRequest::new(simulation, builder, node, &load);
            simulation.vacated.remove(&*node.name);
            let request = request?;
            let answers = |refusal: &&mut Refusal| {
                refusal.request.key.fingerprint == request.key.fingerprint && refusal.covers(&load)
            };
            let Some(refusal) = refusals.iter_mut().find(answers) else { return Some(request) };
            refusal.nodes.insert(request.node);
            None
        });
        if let Some(request) = request {
            self.state = State::Requested { request, machine: None, answered: context.now };
        }
    }
}
