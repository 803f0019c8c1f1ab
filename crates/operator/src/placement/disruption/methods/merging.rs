//! Replaces many nodes at once by the machines that the shard's planner finds for their pods, if the saving pays for the
//! evictions.

mod member;
mod sets;

use std::cmp::Reverse;
use std::sync::Arc;

use bigfleet_types::{NanoDollars, Resources};

use self::member::{Member, Menus, shortlist};
use self::sets::{Set, sets};
use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::packing::{OutOfTime, Packing};
use crate::placement::disruption::relocation::fit_on;
use crate::placement::disruption::replacement_request::Load;
use crate::placement::model::cluster::NodeState;

/// The most machines of one merge. The old nodes are paid for beside them until they are empty.
const MAX_MACHINES: usize = 8;
/// How many new sets of nodes one scan plans. Each takes a few milliseconds.
const PLANS_PER_SCAN: usize = 8;

pub(super) struct Merging;

impl Method for Merging {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.may_be_cheaper()
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        let (context, mut menus) = (planner.context, Menus::new(planner.builder));
        if planner.builder.supply.prices.is_empty() || context.is_mass_failure() || !planner.may_save() {
            return;
        }
        let unused = unused_nodes(planner);
        if !unused.is_empty() {
            // Pods that still change are no reason to leave a machine unused that has been bought already.
            let is_wanted = |node: &&NodeState| {
                planner.is_free(node) && planner.pool_may_save(node) && !planner.is_paused(node)
            };
            let members = shortlist(
                context,
                &mut menus,
                &planner.lifecycle.offers.successors,
                candidates.iter().map(|one| one.node).filter(is_wanted),
            );
            if merge_onto_unused(planner, &sets(context, &members), &unused) {
                return;
            }
        }
        let mut stable = planner.stable(&candidates);
        let holds = &planner.lifecycle.offers.holds;
        stable.retain(|node| holds.most_machines(&node.name, 1) > 0 && !planner.is_paused(node));
        let members =
            shortlist(context, &mut menus, &planner.lifecycle.offers.successors, stable.into_iter());
        let mut sets = sets(context, &members);
        let growth = planner.lifecycle.offers.growth.expected(context.now);
        sets.iter_mut().for_each(|set| set.discount_growth(context, growth));
        let Some((set, packing)) = best(planner, &mut menus, sets) else { return };
        let pods = |machine: &Vec<(usize, usize)>| {
            Vec::from_iter(machine.iter().map(|(member, at)| set.members[*member].pods[*at]))
        };
        let limit = NanoDollars::from_nano(set.limit);
        planner.request_cheaper(&Load::merged(
            context,
            set.nodes(),
            limit,
            packing.machines.iter().map(pods),
        ));
        // The next scan tries another set, beside this one or instead of it.
        *planner.next_pass = context.now;
    }
}

/// The set that gains most, and the largest at equal gain.
fn best<'a, 'm>(
    planner: &mut Planner<'a, '_>,
    menus: &mut Menus<'a>,
    sets: Vec<Set<'a, 'm>>,
) -> Option<(Set<'a, 'm>, Arc<Packing>)> {
    let context = planner.context;
    let mut hopeful = Vec::from_iter(sets.into_iter().map(|set| (set.limit - set.floor(menus), set)));
    hopeful.sort_by_key(|(most, _)| Reverse(*most));
    let (mut best, mut to_beat, mut allowed) = (None, (0, 0), PLANS_PER_SCAN);
    for (most_gain, set) in hopeful {
        if most_gain < to_beat.0 {
            break;
        }
        let holds = &planner.lifecycle.offers.holds;
        let limits = set.members.iter().map(|one| holds.most_machines(&one.node.name, set.members.len()));
        let most = limits.fold(if set.is_divisible() { MAX_MACHINES } else { 1 }, Ord::min);
        if most == 0 {
            continue;
        }
        let packing = match planner.lifecycle.packings.solve(&set.problem(menus, most), &mut allowed) {
            Ok(Some(packing)) => packing,
            Ok(None) => continue,
            Err(OutOfTime) => {
                *planner.next_pass = context.now;
                break;
            }
        };
        let is_left_to_cheaper = matches!(set.members[..], [Member { halved: Some(_), .. }]);
        let rank = (set.limit - packing.cost.nano(), set.members.len());
        // An oversized node is replaced in any case, so its saving must not pay for the evictions from other nodes.
        let apart =
            set.members.iter().fold(0, |sum: i64, one| sum.saturating_add(one.halved.unwrap_or(one.limit)));
        if rank > to_beat
            && (packing.cost.nano(), packing.machines.len()) < (apart, set.members.len())
            && (packing.machines.len() > 1 || !(is_left_to_cheaper || set.gathers_replicas(context)))
        {
            (best, to_beat) = (Some((set, packing)), rank);
        }
    }
    best
}

/// Machines that have joined and never had pods, such as those of a merge that a restart has interrupted.
fn unused_nodes<'a>(planner: &Planner<'a, '_>) -> Vec<&'a NodeState> {
    let (context, offers) = (planner.context, &planner.lifecycle.offers);
    let is_new = |name: &str| context.machines.of_node(name).is_some_and(|(_, machine)| !machine.was_used);
    let unused = offers.empty.iter().filter(|name| is_new(name) && !offers.is_destination(context, name));
    let unused = unused.filter(|name| context.due.reason(name).is_none());
    unused.filter_map(|name| context.cluster.nodes.get(name)).take(MAX_MACHINES).collect()
}

/// Gives all unused nodes, or else one of them, the set that gains most among those that fit. Returns whether there is one.
fn merge_onto_unused<'a>(
    planner: &mut Planner<'a, '_>,
    sets: &[Set<'a, '_>],
    unused: &[&'a NodeState],
) -> bool {
    let context = planner.context;
    for new in Some(unused).filter(|all| all.len() > 1).into_iter().chain(unused.chunks(1)) {
        let free = new.iter().fold(Resources::EMPTY, |sum, node| sum.add(&node.free));
        let gain = |set: &Set<'_, '_>| {
            let costs = new.iter().map(|node| Some(context.cost(&node.name, set.penalty)?.nano()));
            let gain = set.limit - costs.sum::<Option<i64>>()?;
            (gain >= 0 && free.covers(&set.load) && (new.len() > 1 || !set.gathers_replicas(context)))
                .then_some(gain)
        };
        let mut paying = Vec::from_iter(sets.iter().filter_map(|set| Some((gain(set)?, set))));
        paying.sort_by_key(|(gain, _)| Reverse(*gain));
        let targets = Vec::from_iter(new.iter().map(|node| node.name.clone()));
        let keeps_weight =
            |node: &&NodeState| targets.iter().all(|new| !context.is_preferred(&node.name, new));
        // A set's load shows neither claimed devices nor constraints, so the set that gains most may not fit.
        let fits = |nodes: &Vec<&'a NodeState>| {
            nodes.iter().all(keeps_weight) && fit_on(planner.simulation, context, nodes, &targets)
        };
        if let Some(nodes) = paying.into_iter().map(|(_, set)| set.nodes()).find(fits) {
            planner.lifecycle.adopt(context, nodes.iter().map(|node| node.name.clone()).collect(), targets);
            *planner.next_pass = context.now;
            return true;
        }
    }
    false
}
