//! The sets of nodes that are worth planning together.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::{PenaltyBucket, ResourceName, Resources};

use super::member::{Member, Menus, planned};
use crate::objects::Uid;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::packing::Problem;
use crate::placement::disruption::protection::has_failed_before;
use crate::placement::model::cluster::{Cluster, NodeState};
use crate::placement::model::templates::PODS;

/// Sets are grown from each of this many of the best nodes.
const SEEDS: usize = 4;
/// Each of those is also tried with each one of this many.
const PARTNERS: usize = 12;
/// A set of several nodes has at most this many pods, so that it is emptied in well under an hour.
const MAX_PODS: usize = 400;

/// Nodes that would give way to new machines.
pub(super) struct Set<'a, 'm> {
    cluster: &'a Cluster,
    pub(super) members: Vec<&'m Member<'a>>,
    pub(super) load: Resources,
    pub(super) penalty: PenaltyBucket,
    capacity_type: Option<&'a str>,
    /// The highest hourly effective cost, in billionths of a dollar, at which the merge pays.
    pub(super) limit: i64,
}

/// For each seed: the sets that it forms with the first, the first two and so on of the other members that suit it, and
/// some pairs. Two nodes may lose money where ten gain, so a set grows even while it does not pay.
pub(super) fn sets<'a, 'm>(context: DisruptionContext<'a>, members: &'m [Member<'a>]) -> Vec<Set<'a, 'm>> {
    let mut found = BTreeSet::new();
    for seed in 0..SEEDS.min(members.len()) {
        let (mut set, mut pods) = (BTreeSet::from([seed]), members[seed].pods.len());
        found.insert(set.clone());
        for (at, member) in members.iter().enumerate().filter(|(at, _)| *at != seed) {
            if at < PARTNERS && member.goes_with(context, &members[seed]) {
                found.insert(BTreeSet::from([seed, at]));
            }
            if pods + member.pods.len() <= MAX_PODS
                && set.iter().all(|one| member.goes_with(context, &members[*one]))
            {
                pods += member.pods.len();
                set.insert(at);
                found.insert(set.clone());
            }
        }
    }
    let of_positions =
        |set: BTreeSet<usize>| Set::of(context.cluster, set.iter().map(|at| &members[*at]).collect());
    found.into_iter().map(of_positions).collect()
}

impl<'a, 'm> Set<'a, 'm> {
    fn of(cluster: &'a Cluster, members: Vec<&'m Member<'a>>) -> Self {
        Self {
            cluster,
            load: members.iter().fold(Resources::EMPTY, |sum, one| sum.add(&one.load)),
            penalty: members.iter().fold(PenaltyBucket::ZERO, |highest, one| highest.max(one.penalty)),
            capacity_type: members.iter().find_map(|one| one.capacity_type),
            limit: members.iter().fold(0, |sum, one| sum.saturating_add(one.limit)),
            members,
        }
    }

    pub(super) fn nodes(&self) -> Vec<&'a NodeState> {
        self.members.iter().map(|member| member.node).collect()
    }

    /// Lowers the limit by the cost of the free room that `growth` millicores would fill. Removing that room saves
    /// nothing, because it would be bought again.
    pub(super) fn discount_growth(&mut self, context: DisruptionContext<'_>, mut growth: i64) {
        for Member { node, penalty, .. } in &self.members {
            let filled = node.free.get("cpu").clamp(0, growth);
            growth -= filled;
            let share = filled as f64 / node.status.allocatable.get("cpu").max(1) as f64;
            let cost = context.cost(&node.name, *penalty).map_or(0, |cost| cost.scaled(share).nano());
            self.limit = self.limit.saturating_sub(cost);
        }
    }

    /// An estimate of the least that its pods can cost, in the unit of its limit.
    pub(super) fn floor(&self, menus: &mut Menus<'a>) -> i64 {
        let apart = self.members.iter().fold(0, |sum: i64, one| sum.saturating_add(one.floor));
        let together =
            menus.fractional_cost((self.members[0].pool, self.penalty, self.capacity_type), &self.load);
        together.map_or(apart, |together| together.min(apart))
    }

    /// Whether its pods may go to several machines. A pod with affinity could be parted from its anchor. How the scheduler
    /// divides pods is an estimate, which after a failure would buy the same useless machines every hour.
    pub(super) fn is_divisible(&self) -> bool {
        self.members.iter().all(|one| {
            !has_failed_before(one.node) && one.pods.iter().all(|pod| pod.pod.spec.affinity.is_empty())
        })
    }

    pub(super) fn problem(&self, menus: &mut Menus<'a>, most_machines: usize) -> Problem {
        let overhead = self.members.iter().fold(Resources::EMPTY, |most, one| most.max(&one.overhead));
        // If a provider does not declare how many pods a node takes, the old nodes stand in for the new ones.
        let slots = self.members.iter().map(|one| one.node.free.get(PODS) + one.load.get(PODS)).max();
        let slots = Resources::from_amounts(slots.map(|slots| (ResourceName::new(PODS), slots)));
        let room = |size: &Resources| match size.get(PODS) {
            0 => size.saturating_sub(&overhead).add(&slots),
            _ => size.saturating_sub(&overhead),
        };
        let menu = menus.get((self.members[0].pool, self.penalty, self.capacity_type));
        let affordable = menu.iter().take_while(|(_, cost)| cost.nano() <= self.limit);
        let sizes = |one: &&Member<'a>| {
            Vec::from_iter(one.pods.iter().map(|pod| planned(&self.cluster.replacement_size(pod))))
        };
        Problem {
            offers: affordable.map(|(size, cost)| (room(size), *cost)).collect(),
            nodes: self.members.iter().map(sizes).collect(),
            most_machines,
        }
    }

    /// Whether a workload that runs on several nodes would be left on one.
    pub(super) fn gathers_replicas(&self, context: DisruptionContext<'_>) -> bool {
        // By workload: its pods in the set, and whether they are on more than one node.
        let mut found: BTreeMap<&Uid, (u32, usize, bool)> = BTreeMap::new();
        for (at, member) in self.members.iter().enumerate() {
            for pod in context.cluster.workload_pods(member.node).filter(|pod| pod.pod.deletion.is_none()) {
                let (pods, first, is_scattered) = found.entry(pod.workload()).or_insert((0, at, false));
                (*pods, *is_scattered) = (*pods + 1, *first != at);
            }
        }
        let workloads = &context.cluster.workloads;
        found
            .iter()
            .any(|(one, (pods, _, is_scattered))| *is_scattered && *pods >= workloads.replicas(one).live)
    }
}
