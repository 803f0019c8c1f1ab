//! Replaces one to four nodes by one to four machines, if the saving pays for the evictions.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::{NanoDollars, PenaltyBucket, Resources, keys};

use crate::io::Uid;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::method::{Method, NodeCandidate, Planner};
use crate::placement::disruption::protection::has_failed_before;
use crate::placement::disruption::relocation::{fit_on, pods_to_move, runs_anywhere};
use crate::placement::disruption::replacement_request::{Load, Purpose};
use crate::placement::disruption::split::{largest, split};
use crate::placement::model::cluster::{INDEXED, NodeState, PodState};
use crate::placement::model::matching::{ports_conflict, selects_by};
use crate::placement::model::objects::PodSpec;
use crate::placement::model::prices::Prices;
use crate::placement::model::templates::{PODS, is_exclusive};
use crate::placement::scheduling::preferences::{self, Rule};
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::simulation::Simulation;
use crate::placement::scheduling::topology::repel;

const MAX_NODES: usize = 4;
const MAX_MACHINES: usize = 4;
/// A set is grown from each of this many of the most wasteful nodes,
const SEEDS: usize = 4;
/// among this many.
const SHORTLIST: usize = 12;
/// The number of new, unused nodes that are tried before a machine is requested.
const UNUSED_TRIES: usize = MAX_MACHINES;
/// The saving counts for this many hours.
const PAYBACK_HOURS: i128 = 4;
/// The old nodes count as paid for a quarter of an hour more, which is this part of the payback time.
const OVERLAP_DIVISOR: i128 = 16;
/// From this many replicas, an eviction takes at most 2 % of a workload and counts as half the `evictionCost`.
const MANY_REPLICAS: u32 = 50;
const HALF_DOLLAR: i128 = 500_000_000;

pub(super) struct Merging;

impl Method for Merging {
    fn selects(&self, candidate: &NodeCandidate<'_>) -> bool {
        candidate.may_be_cheaper()
    }

    fn plan<'a>(&self, planner: &mut Planner<'a, '_>, candidates: Vec<&mut NodeCandidate<'a>>) {
        let (context, builder) = (planner.context, planner.builder);
        if builder.supply.prices.is_empty() || context.is_mass_failure() || !planner.may_save() {
            return;
        }
        let (unused, stable) = (unused_nodes(planner), planner.stable(&candidates));
        let stable =
            stable.into_iter().filter(|node| planner.lifecycle.offers.holds.most_machines(&node.name, 1) > 0);
        let stable = BTreeSet::from_iter(stable.map(|node| &*node.name));
        // Pods that still change are no reason to leave a machine unused that has been bought already.
        let is_wanted = |node: &&NodeState| {
            stable.contains(&*node.name)
                || (!unused.is_empty() && planner.is_free(node) && planner.pool_may_save(node))
        };
        let nodes = candidates.iter().map(|one| one.node).filter(|node| !planner.is_paused(node));
        let mut shortlist = by_waste(context, planner.builder, nodes.filter(is_wanted));
        if merge_onto_unused(planner, &shortlist[..SHORTLIST.min(shortlist.len())], &unused) {
            return;
        }
        shortlist.retain(|member| stable.contains(&*member.node.name));
        shortlist.truncate(SHORTLIST);
        let holds = &planner.lifecycle.offers.holds;
        let price = |set: &Set<'_, '_>| {
            let limits = set.members.iter().map(|one| holds.most_machines(&one.node.name, set.members.len()));
            let most = Some(limits.fold(MAX_MACHINES, Ord::min)).filter(|most| *most > 0)?;
            set.cheapest(builder.prices(set.members[0].pool), most)
        };
        let Some((nodes, limit, machines)) = best_set(context, &shortlist, price) else { return };
        planner.request_cheaper(&Load::of(context, nodes, Purpose::Merge, limit, machines));
        // The next scan tries another set, beside this one or instead of it.
        *planner.next_pass = context.now;
    }
}

/// Machines that have joined and never had pods, such as those of a merge that a restart has interrupted.
fn unused_nodes<'a>(planner: &Planner<'a, '_>) -> Vec<&'a NodeState> {
    let (context, offers) = (planner.context, &planner.lifecycle.offers);
    let is_new = |name: &str| context.machines.of_node(name).is_some_and(|(_, machine)| !machine.was_used);
    let unused = offers.empty.iter().filter(|name| is_new(name) && !offers.is_destination(context, name));
    let unused = unused.filter(|name| context.due.reason(name).is_none());
    unused.filter_map(|name| context.cluster.nodes.get(name)).take(UNUSED_TRIES).collect()
}

fn merge_onto_unused<'a>(
    planner: &mut Planner<'a, '_>,
    shortlist: &[Member<'a>],
    unused: &[&'a NodeState],
) -> bool {
    let context = planner.context;
    for new in unused.chunks(1).chain(Some(unused).filter(|all| all.len() > 1)) {
        let free = new.iter().fold(Resources::EMPTY, |sum, node| sum.add(&node.free));
        let price = |set: &Set<'_, '_>| {
            let cost = new
                .iter()
                .map(|node| Some(context.cost(&node.name, set.penalty)?.nano()))
                .sum::<Option<i64>>()?;
            free.covers(&set.load).then_some((NanoDollars::from_nano(cost), new.len()))
        };
        let targets = Vec::from_iter(new.iter().map(|node| node.name.clone()));
        let keeps_weight =
            |node: &&NodeState| targets.iter().all(|new| !context.is_preferred(&node.name, new));
        if let Some((nodes, ..)) = best_set(context, shortlist, price)
            && nodes.iter().all(keeps_weight)
            && fit_on(planner.simulation, context, &nodes, &targets)
        {
            planner.lifecycle.adopt(context, nodes.iter().map(|node| node.name.clone()).collect(), targets);
            *planner.next_pass = context.now;
            return true;
        }
    }
    false
}

/// A node that could be merged.
struct Member<'a> {
    node: &'a NodeState,
    pool: Option<&'a str>,
    pods: Vec<&'a PodState>,
    /// Of its pods, in the order of their eviction.
    sizes: Vec<Resources>,
    /// The preferences that keep its pods apart from others.
    preferences: Vec<Rule<'a>>,
    load: Resources,
    /// What its DaemonSets and its kubelet take.
    overhead: Resources,
    penalty: PenaltyBucket,
    /// What the eviction of its pods costs, in billionths of a dollar.
    evictions: i128,
    /// Its capacity type, if a pod may depend on that.
    capacity_type: Option<&'a str>,
    /// Its zone, if a pod may depend on that.
    zone: Option<&'a str>,
}

impl<'a> Member<'a> {
    fn of(context: DisruptionContext<'a>, node: &'a NodeState) -> Option<Self> {
        let (cluster, (_, machine)) = (context.cluster, context.machines.of_node(&node.name)?);
        // The node would be paid beside the new machine until such a pod has ended, and its room may then suffice.
        if cluster.workload_pods(node).any(|pod| pod.pod.deletion.is_some() && pod.occupies) {
            return None;
        }
        let pods = pods_to_move(cluster, node);
        let sizes = Vec::from_iter(pods.iter().map(|pod| cluster.replacement_size(pod)));
        let load = sizes.iter().fold(Resources::EMPTY, |sum, size| sum.add(size));
        let has_preferences = |spec: &&PodSpec| context.keeps_preferences(node) && spec.has_preferences();
        let specs = pods.iter().map(|pod| &*pod.pod.spec).filter(has_preferences);
        let preferences = specs.flat_map(|spec| preferences::rules(&Simulation::new(cluster), spec, node));
        let eviction = |pod: &&PodState| {
            let penalties = cluster.requests.penalties(&pod.pod);
            let half_dollars =
                penalties.interruption.half_dollars()? + penalties.reclamation.half_dollars()?;
            let divisor =
                if cluster.workloads.replicas(pod.workload()).live >= MANY_REPLICAS { 2 } else { 1 };
            let base = context.policy(&node.name).eviction_cost.nano() / divisor;
            Some(i128::from(base) + i128::from(half_dollars) * HALF_DOLLAR)
        };
        let taken =
            machine.resources.saturating_sub(&node.status.allocatable).add(&cluster.per_node_requests(node));
        let overhead = taken.iter().filter(|(name, _)| INDEXED.contains(&name.as_str()));
        Some(Self {
            node,
            pool: context.pool(&node.name),
            overhead: Resources::from_amounts(overhead.map(|(name, amount)| (name.clone(), amount))),
            preferences: preferences.filter(Rule::separates).collect(),
            sizes,
            load,
            penalty: context.penalties(node).interruption,
            evictions: pods.iter().map(eviction).sum::<Option<i128>>()?,
            capacity_type: (machine.label(keys::CAPACITY_TYPE))
                .filter(|_| pods.iter().any(|pod| selects_by(&pod.pod.spec, keys::CAPACITY_TYPE))),
            zone: machine.label(keys::ZONE).filter(|_| !pods.iter().all(|pod| runs_anywhere(pod))),
            pods,
        })
    }

    /// Whether the pods of both can run on one machine, as far as that is known without a simulation.
    fn goes_with(&self, context: DisruptionContext<'_>, other: &Self) -> bool {
        let agree =
            |one: Option<&str>, other: Option<&str>| one.zip(other).is_none_or(|(one, other)| one == other);
        let excludes = |one: &Self, other: &Self| {
            let mut exclusive = one.pods.iter().map(|pod| &*pod.pod.spec).filter(|spec| is_exclusive(spec));
            let is_counted =
                |rule: &Rule<'_>| other.pods.iter().any(|pod| rule.counts(context.cluster, &pod.pod.spec));
            one.preferences.iter().any(is_counted)
                || exclusive.any(|spec| {
                    let mut others = other.pods.iter().map(|pod| &*pod.pod.spec);
                    others.any(|other| ports_conflict(spec, other) || repel(context.cluster, spec, other))
                })
        };
        self.pool == other.pool
            && agree(self.zone, other.zone)
            && agree(self.capacity_type, other.capacity_type)
            && !excludes(self, other)
            && !excludes(other, self)
    }
}

/// The nodes that cost more than their load is worth, by that excess for each pod that would have to move.
fn by_waste<'a>(
    context: DisruptionContext<'a>,
    builder: RequirementBuilder<'_>,
    nodes: impl Iterator<Item = &'a NodeState>,
) -> Vec<Member<'a>> {
    let mut ranked: Vec<(i128, Member<'a>)> = nodes
        .filter_map(|node| {
            let member = Member::of(context, node)?;
            let cost = i128::from(context.cost(&node.name, member.penalty)?.nano());
            let pods = i128::try_from(member.pods.len()).ok()?;
            let waste =
                (cost - builder.prices(member.pool).fractional_cost(&member.load)).checked_div(pods)?;
            (waste > 0).then_some((waste, member))
        })
        .collect();
    ranked.sort_by_key(|(waste, _)| Reverse(*waste));
    ranked.into_iter().map(|(_, member)| member).collect()
}

/// Nodes that would give way to new machines.
#[derive(Clone)]
struct Set<'a, 'p> {
    members: Vec<&'p Member<'a>>,
    load: Resources,
    overhead: Resources,
    penalty: PenaltyBucket,
    capacity_type: Option<&'a str>,
}

impl<'a, 'p> Set<'a, 'p> {
    fn new() -> Self {
        let (members, load, overhead) = Default::default();
        Self { members, load, overhead, penalty: PenaltyBucket::ZERO, capacity_type: None }
    }

    fn with(&self, member: &'p Member<'a>) -> Self {
        Self {
            members: self.members.iter().copied().chain([member]).collect(),
            load: self.load.add(&member.load),
            overhead: self.overhead.max(&member.overhead),
            penalty: self.penalty.max(member.penalty),
            capacity_type: self.capacity_type.or(member.capacity_type),
        }
    }

    /// Providers do not declare how many pods a node takes, so the old nodes stand in for the new ones.
    fn fits_slots(&self, part: &Resources) -> bool {
        self.members.iter().any(|one| one.node.free.get(PODS) + one.load.get(PODS) >= part.get(PODS))
    }

    /// The lowest hourly effective cost of up to `most` machines for the pods, and their number. Each must hold any of the parts.
    fn cheapest(&self, prices: &Prices, most: usize) -> Option<(NanoDollars, usize)> {
        let price = |part: &Resources| {
            prices
                .cheapest(&part.add(&self.overhead), self.penalty, self.capacity_type)
                .filter(|_| self.fits_slots(part))
        };
        let mut best = price(&self.load).map(|cost| (cost.nano(), 1));
        // A pod with affinity could be parted from its anchor. How the scheduler divides pods depends on the new machines, so
        // the parts are an estimate. After a failure, the same estimate would buy the same useless machines every hour.
        let is_divisible = self.members.iter().all(|one| {
            !has_failed_before(one.node) && one.pods.iter().all(|pod| pod.pod.spec.affinity.is_empty())
        });
        for machines in (2..=most).filter(|_| is_divisible) {
            let parts = split(self.members.iter().flat_map(|one| &one.sizes), &self.load, machines);
            let cost = price(&largest(&parts))
                .and_then(|price| price.nano().checked_mul(i64::try_from(parts.len()).ok()?));
            if let Some(cost) = cost.filter(|cost| best.is_none_or(|(best, _)| *cost < best)) {
                best = Some((cost, parts.len()));
            }
        }
        best.map(|(cost, machines)| (NanoDollars::from_nano(cost), machines))
    }

    /// The highest hourly effective cost, in billionths of a dollar, at which the merge pays.
    fn limit(&self, context: DisruptionContext<'_>) -> Option<i128> {
        let cost = |one: &&Member<'_>| Some(i128::from(context.cost(&one.node.name, one.penalty)?.nano()));
        let cost = self.members.iter().map(cost).sum::<Option<i128>>()?;
        let evictions: i128 = self.members.iter().map(|one| one.evictions).sum();
        Some(cost - cost / OVERLAP_DIVISOR - evictions / PAYBACK_HOURS - 1)
    }

    /// Whether a workload that runs on several nodes would be left on one.
    fn gathers_replicas(&self, context: DisruptionContext<'_>) -> bool {
        // By workload: its pods in the set, and whether they are on more than one node.
        let mut found: BTreeMap<&Uid, (u32, usize, bool)> = BTreeMap::new();
        for (at, member) in self.members.iter().enumerate() {
            for pod in &member.pods {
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

/// The set with the highest gain, the hourly effective cost that its machines may have, and their number. `price` gives the
/// cost and the number of the machines for a set.
fn best_set<'a>(
    context: DisruptionContext<'a>,
    shortlist: &[Member<'a>],
    price: impl Fn(&Set<'a, '_>) -> Option<(NanoDollars, usize)>,
) -> Option<(Vec<&'a NodeState>, NanoDollars, usize)> {
    let gain = |set: &Set<'a, '_>| Some(set.limit(context)? - i128::from(price(set)?.0.nano()));
    let mut sets = Vec::new();
    for seed in shortlist.iter().take(SEEDS) {
        let first = Set::new().with(seed);
        let mut next = gain(&first).map(|gain| (gain, first));
        // Two nodes may lose money where four gain, so a set grows even while it does not pay.
        while let Some((_, set)) = next.as_ref().filter(|(_, set)| set.members.len() < MAX_NODES) {
            let may_join = |member: &&Member<'a>| {
                set.members
                    .iter()
                    .all(|one| one.node.name != member.node.name && one.goes_with(context, member))
            };
            let larger = shortlist.iter().filter(may_join).map(|member| set.with(member));
            let larger =
                larger.filter_map(|set| Some((gain(&set)?, set))).min_by_key(|(gain, _)| Reverse(*gain));
            sets.extend(std::mem::replace(&mut next, larger));
        }
        sets.extend(next);
    }
    sets.retain(|(gain, _)| *gain >= 0);
    sets.sort_by_key(|(gain, _)| Reverse(*gain));
    let mut sets = sets.into_iter().filter_map(|(_, set)| Some((price(&set)?.1, set)));
    let (machines, set) = sets.find(|(machines, set)| *machines > 1 || !set.gathers_replicas(context))?;
    let limit = NanoDollars::from_nano(i64::try_from(set.limit(context)?).ok()?);
    Some((set.members.iter().map(|member| member.node).collect(), limit, machines))
}
