//! The nodes that may be merged, and what new machines for their pods may cost.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use bigfleet_types::{NanoDollars, PenaltyBucket, Resources, is_extended, keys};

use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::payback::Payback;
use crate::placement::disruption::relocation::{pods_to_move, runs_anywhere};
use crate::placement::disruption::successors::Successors;
use crate::placement::model::cluster::{INDEXED, NodeState, PodState};
use crate::placement::model::matching::{ports_conflict, selects_by};
use crate::placement::model::objects::PodSpec;
use crate::placement::model::templates::{PODS, is_exclusive};
use crate::placement::scheduling::preferences::{self, Rule};
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::simulation::Simulation;
use crate::placement::scheduling::topology::repel;

/// The most nodes of one merge.
const MAX_NODES: usize = 32;
/// A merge saves at least this part of its nodes' cost. It is more than a purchase may add to spread spot machines.
const LEAST_SAVING_DIVISOR: i64 = 16;

/// The offerings that are worth planning with, each with its hourly effective cost.
type Menu<'a> = Vec<(&'a Resources, NanoDollars)>;
/// A pool, the interruption penalty of some pods, and the capacity type that they need.
type MenuKey<'a> = (Option<&'a str>, PenaltyBucket, Option<&'a str>);

/// The menus of one scan.
pub(super) struct Menus<'a> {
    builder: RequirementBuilder<'a>,
    known: BTreeMap<MenuKey<'a>, Menu<'a>>,
}

impl<'a> Menus<'a> {
    pub(super) fn new(builder: RequirementBuilder<'a>) -> Self {
        Self { builder, known: BTreeMap::new() }
    }

    pub(super) fn get(&mut self, key @ (pool, penalty, capacity_type): MenuKey<'a>) -> &Menu<'a> {
        self.known.entry(key).or_insert_with(|| self.builder.prices(pool).unbeaten(penalty, capacity_type))
    }

    /// What a load would cost in an hour, in billionths of a dollar, if any fraction of one machine could be bought.
    pub(super) fn fractional_cost(&mut self, key: MenuKey<'a>, load: &Resources) -> Option<i64> {
        let cost = |(size, cost): &(&Resources, NanoDollars)| {
            let amounts = load.iter().filter(|(name, _)| name.as_str() != PODS);
            let shares = amounts.map(|(name, amount)| amount as f64 / size.get(name.as_str()) as f64);
            Some(shares.fold(0.0, f64::max))
                .filter(|share| share.is_finite())
                .map(|share| cost.scaled(share).nano())
        };
        self.get(key).iter().filter_map(cost).min()
    }
}

/// The amounts that decide which machine holds a pod. Providers declare no others.
pub(super) fn planned(size: &Resources) -> Resources {
    let is_planned = |name: &str| INDEXED.contains(&name) || name == PODS || is_extended(name);
    if size.iter().all(|(name, _)| is_planned(name.as_str())) {
        return size.clone();
    }
    let amounts = size.iter().filter(|(name, _)| is_planned(name.as_str()));
    Resources::from_amounts(amounts.map(|(name, amount)| (name.clone(), amount)))
}

/// A node that could be merged. Costs are hourly effective costs, in billionths of a dollar.
pub(super) struct Member<'a> {
    pub(super) node: &'a NodeState,
    pub(super) pool: Option<&'a str>,
    pub(super) penalty: PenaltyBucket,
    /// Its capacity type, if a pod may depend on that.
    pub(super) capacity_type: Option<&'a str>,
    /// Of its pods and its headroom.
    pub(super) load: Resources,
    /// What its DaemonSets and its kubelet take.
    pub(super) overhead: Resources,
    /// The most that its part of the new machines may cost.
    pub(super) limit: i64,
    /// An estimate of the least that it can cost.
    pub(super) floor: i64,
    /// The cost of one machine for its pods, if that pays and is at most half its own, so that it is replaced in any case.
    pub(super) halved: Option<i64>,
    /// In the order of their eviction. This and the next fields are set only in the [`shortlist`].
    pub(super) pods: Vec<&'a PodState>,
    /// The preferences that keep its pods apart from others.
    preferences: Vec<Rule<'a>>,
    /// Its zone, if a pod may depend on that.
    zone: Option<&'a str>,
}

impl<'a> Member<'a> {
    /// `None` unless the node costs more than its load is worth.
    fn of(
        context: DisruptionContext<'a>,
        menus: &mut Menus<'a>,
        successors: &Successors,
        node: &'a NodeState,
    ) -> Option<Self> {
        let (cluster, (_, machine)) = (context.cluster, context.machines.of_node(&node.name)?);
        let (ending, pods): (Vec<_>, Vec<_>) = cluster
            .workload_pods(node)
            .filter(|pod| !pod.pod.spec.fills_gaps())
            .partition(|pod| pod.pod.deletion.is_some());
        // The node would be paid beside the new machine until such a pod has ended, and its room may then suffice.
        if ending.iter().any(|pod| pod.occupies) || pods.is_empty() {
            return None;
        }
        let all = pods.iter().copied().chain(context.headroom(&node.name));
        let load = planned(&all.fold(Resources::EMPTY, |sum, pod| sum.add(&cluster.replacement_size(pod))));
        let (pool, penalty) = (context.pool(&node.name), context.penalties(node).interruption);
        let capacity_type = (machine.label(keys::CAPACITY_TYPE))
            .filter(|_| pods.iter().any(|pod| selects_by(&pod.pod.spec, keys::CAPACITY_TYPE)));
        let cost = context.cost(&node.name, penalty)?.nano();
        let floor =
            menus.fractional_cost((pool, penalty, capacity_type), &load).filter(|floor| *floor < cost)?;

        let taken =
            machine.resources.saturating_sub(&node.status.allocatable).add(&cluster.per_node_requests(node));
        let taken =
            taken.iter().filter(|(name, _)| INDEXED.contains(&name.as_str()) || name.as_str() == PODS);
        let overhead = Resources::from_amounts(taken.map(|(name, amount)| (name.clone(), amount)));
        let alone = menus.builder.prices(pool).cheapest(&load.add(&overhead), penalty, capacity_type);
        let payback = Payback::of(context, successors, node);
        let halved = alone.map(NanoDollars::nano).filter(|alone| *alone <= payback.half_cost_limit(cost));
        let limit = payback.merge_limit(cost).min(cost - cost / LEAST_SAVING_DIVISOR - 1);
        Some(Self {
            node,
            pool,
            penalty,
            capacity_type,
            load,
            overhead,
            limit: halved.map_or(limit, |halved| halved.max(limit)),
            floor,
            halved,
            pods: Vec::new(),
            preferences: Vec::new(),
            zone: None,
        })
    }

    fn complete(&mut self, context: DisruptionContext<'a>) {
        let (cluster, node) = (context.cluster, self.node);
        self.pods = pods_to_move(context, node);
        let has_preferences = |spec: &&PodSpec| context.keeps_preferences(node) && spec.has_preferences();
        let specs = self.pods.iter().map(|pod| &*pod.pod.spec).filter(has_preferences);
        let rules = specs.flat_map(|spec| preferences::rules(&Simulation::new(cluster), spec, node));
        self.preferences = rules.filter(Rule::separates).collect();
        let zone = context.machines.of_node(&node.name).and_then(|(_, machine)| machine.label(keys::ZONE));
        self.zone = zone.filter(|_| !self.pods.iter().all(|pod| runs_anywhere(pod)));
        self.pods.extend(context.headroom(&node.name));
    }

    /// Whether the pods of both can run on one machine, as far as that is known without a simulation.
    pub(super) fn goes_with(&self, context: DisruptionContext<'_>, other: &Self) -> bool {
        let agree =
            |one: Option<&str>, other: Option<&str>| one.zip(other).is_none_or(|(one, other)| one == other);
        self.pool == other.pool
            && agree(self.zone, other.zone)
            && agree(self.capacity_type, other.capacity_type)
            && !self.excludes(context, other)
            && !other.excludes(context, self)
    }

    fn excludes(&self, context: DisruptionContext<'_>, other: &Self) -> bool {
        let others = || other.pods.iter().map(|pod| &*pod.pod.spec);
        let mut exclusive = self.pods.iter().map(|pod| &*pod.pod.spec).filter(|spec| is_exclusive(spec));
        self.preferences.iter().any(|rule| others().any(|other| rule.counts(context.cluster, other)))
            || exclusive.any(|own| {
                others().any(|other| ports_conflict(own, other) || repel(context.cluster, own, other))
            })
    }
}

/// The nodes that may gain most, in that order.
pub(super) fn shortlist<'a>(
    context: DisruptionContext<'a>,
    menus: &mut Menus<'a>,
    successors: &Successors,
    nodes: impl Iterator<Item = &'a NodeState>,
) -> Vec<Member<'a>> {
    let mut members = Vec::from_iter(nodes.filter_map(|node| Member::of(context, menus, successors, node)));
    members.sort_by_key(|member| Reverse(member.limit - member.floor));
    members.truncate(MAX_NODES);
    members.iter_mut().for_each(|member| member.complete(context));
    members
}
