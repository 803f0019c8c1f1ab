//! Builds the request for the machines that hold all pods of some nodes.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::{Group, MachineId, NanoDollars, Resources, keys};

use super::context::DisruptionContext;
use super::holds::{Demand, Scope};
use super::protection::has_failed_before;
use super::relocation::pods_to_move;
use super::split::split;
use crate::objects::{NodeCondition, NodeTerm};
use crate::placement::model::cluster::{NodeState, PodState};
use crate::placement::model::listing::{Row, UnitKey};
use crate::placement::model::matching::{holds, selects};
use crate::placement::model::objects::PodSpec;
use crate::placement::model::reason::{Cause, Reason};
use crate::placement::model::requests::Penalties;
use crate::placement::provisioning::assign::by_size;
use crate::placement::scheduling::choices::{affinity_conditions, exclusion_conditions};
use crate::placement::scheduling::device_needs::total_size;
use crate::placement::scheduling::pool_choice::Batch;
use crate::placement::scheduling::preferences::{self, Rule};
use crate::placement::scheduling::requirements::{Conditions, RequirementBuilder, accept, condition};
use crate::placement::scheduling::search::Search;
use crate::placement::scheduling::simulation::Simulation;
use crate::placement::scheduling::target::{self, wants_accelerator};
use crate::placement::scheduling::topology::{SpreadCounts, is_anchor, is_follower};

/// The group of the first replacement row. Later ones add their number.
const GROUP: &str = "replacement";

/// What a machine is requested for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    /// To replace one node at half its effective cost or less.
    HalfCost,
    /// To replace some nodes by any machines, at a saving that pays for the evictions.
    Merge,
    /// To replace one node in a pool of a higher weight.
    Return,
    Due(Reason),
}

impl Purpose {
    pub(super) fn reason(self) -> Reason {
        if let Self::Due(reason) = self { reason } else { Reason::Cheaper }
    }

    pub(super) fn cause(self) -> Cause {
        if self == Self::Return { Cause::RETURN } else { Cause::new(self.reason(), None) }
    }
}

/// A request for the machines that replace some nodes.
#[derive(Debug, Clone)]
pub(super) struct ReplacementRequest {
    pub(super) purpose: Purpose,
    pub(super) demand: Demand,
    /// Per hour, for all its nodes together.
    pub(super) least_saving: Option<NanoDollars>,
    /// The pool of the new machines.
    pub(super) pool: Option<Arc<str>>,
    /// Tells the rows of open requests apart.
    pub(super) number: usize,
    pub(super) row: Row,
    /// The pods of each machine as one unit. Equal units are next to each other.
    pub(super) units: Vec<Arc<UnitKey>>,
}

/// The part of a request that is cheap to compute, because it does not depend on other nodes.
pub(super) struct Load<'a> {
    pub(super) nodes: Vec<&'a NodeState>,
    pub(super) purpose: Purpose,
    /// In the order of their eviction, each with its node.
    pods: Vec<(&'a PodState, &'a NodeState)>,
    penalties: Penalties,
    keeps_preferences: bool,
    /// Whether it has given up its preferences, because no machine keeps them.
    pub(super) is_relaxed: bool,
    /// The pool of the nodes.
    pub(super) pool: Option<&'a str>,
    wants_accelerator: bool,
    pub(super) demand: Demand,
    /// The size on each machine.
    pub(super) parts: Vec<Resources>,
    /// What the nodes cost in an hour, in dollars.
    price: f64,
    /// See [`Row::replaces`].
    machines: Vec<(MachineId, NanoDollars)>,
    /// Whether its node stays, so that the new machine counts against the limits.
    is_partial: bool,
}

impl<'a> Load<'a> {
    /// The pods of one node, divided evenly among some machines.
    pub(super) fn of(
        context: DisruptionContext<'a>,
        node: &'a NodeState,
        purpose: Purpose,
        limit: NanoDollars,
        machines: usize,
    ) -> Self {
        let divide = |pods: &[(&PodState, &NodeState)], size: &Resources| {
            if machines == 1 {
                return vec![size.clone()];
            }
            let sizes =
                pods.iter().map(|(pod, _)| total_size(context.cluster, context.types, [*pod].into_iter()));
            split(Vec::from_iter(sizes).iter(), size, machines)
        };
        Self::divided(context, vec![node], (purpose, limit), divide)
    }

    /// The pods of some nodes, given by the machine that each is planned for.
    pub(super) fn merged(
        context: DisruptionContext<'a>,
        nodes: Vec<&'a NodeState>,
        limit: NanoDollars,
        machines: impl Iterator<Item = Vec<&'a PodState>>,
    ) -> Self {
        let mut parts =
            Vec::from_iter(machines.map(|pods| total_size(context.cluster, context.types, pods.into_iter())));
        parts.sort_by_cached_key(|part| {
            Vec::from_iter(part.iter().map(|(name, amount)| (name.clone(), amount)))
        });
        Self::divided(context, nodes, (Purpose::Merge, limit), |_, _| parts)
    }

    /// `divide` gets the pods and their total size, and returns the size on each machine.
    fn divided(
        context: DisruptionContext<'a>,
        nodes: Vec<&'a NodeState>,
        (purpose, limit): (Purpose, NanoDollars),
        divide: impl FnOnce(&[(&PodState, &NodeState)], &Resources) -> Vec<Resources>,
    ) -> Self {
        let cluster = context.cluster;
        let of_node = |node: &&'a NodeState| {
            Vec::from_iter(pods_to_move(context, node).into_iter().map(|pod| (pod, *node)))
        };
        let mut pods: Vec<_> = nodes.iter().flat_map(of_node).collect();
        pods.extend(
            nodes.iter().flat_map(|node| context.headroom(&node.name).into_iter().map(|pod| (pod, *node))),
        );
        let mut size = total_size(cluster, context.types, pods.iter().map(|(pod, _)| *pod));
        let mut parts = divide(&pods, &size);
        // A recurring Job will prefer a new machine, because it is empty, and must leave room for the pods.
        let between_runs = nodes.iter().filter(|node| !purpose.reason().is_due() && !cluster.has_job(node));
        for job in between_runs.filter_map(|node| node.jobs.recurring(context.now)) {
            parts.iter_mut().chain([&mut size]).for_each(|sum| *sum = sum.add(job));
        }
        if nodes.len() > 1 {
            pods.sort_by_cached_key(|&(pod, _)| (is_follower(cluster, &pod.pod.spec), by_size(pod)));
        }
        let keeps_preferences = nodes.iter().all(|node| context.keeps_preferences(node));
        let penalties =
            nodes.iter().fold(Penalties::NONE, |highest, node| highest.max(context.penalties(node)));
        let prices = nodes.iter().filter_map(|node| context.machines.of_node(&node.name)?.1.price());
        let marginal = |node: &&NodeState| {
            let (id, machine) = context.machines.of_node(&node.name)?;
            Some((id.clone(), machine.adjustment.marginal(machine.list_price()?)))
        };
        let is_partial = nodes.iter().any(|node| context.due.displacing(&node.name).is_some());
        Self {
            is_partial,
            machines: nodes.iter().filter(|_| !is_partial).filter_map(marginal).collect(),
            price: prices.map(NanoDollars::dollars).sum(),
            pool: nodes.first().and_then(|node| context.pool(&node.name)),
            wants_accelerator: pods.iter().any(|(pod, _)| wants_accelerator(&pod.pod.spec)),
            nodes,
            purpose,
            pods,
            penalties,
            keeps_preferences,
            is_relaxed: false,
            demand: Demand { size, machines: parts.len(), limit },
            parts,
        }
    }

    fn describe(&self) -> String {
        let names = Vec::from_iter(self.nodes.iter().map(|node| &*node.name)).join(", ");
        match self.purpose {
            _ if self.is_partial => format!("takes pods of {names}, to make room for a DaemonSet"),
            Purpose::Due(reason) => format!("replaces {names} ({})", reason.name()),
            Purpose::Return => format!("replaces {names}, whose pool has a lower weight"),
            Purpose::HalfCost | Purpose::Merge => {
                let saving =
                    self.least_saving().map(|saving| format!(", saving at least ${:.3}", saving.dollars()));
                format!(
                    "replaces {names} (${:.3} an hour) for less{}",
                    self.price,
                    saving.unwrap_or_default()
                )
            }
        }
    }

    /// Per hour, if the nodes go for their cost.
    fn least_saving(&self) -> Option<NanoDollars> {
        let saving = NanoDollars::from_dollars(self.price - self.demand.limit.dollars());
        saving
            .filter(|saving| saving.nano() > 0 && matches!(self.purpose, Purpose::HalfCost | Purpose::Merge))
    }

    /// Whether more machines would each have to hold less.
    pub(super) fn is_divisible(&self) -> bool {
        self.parts.len() < self.pods.len()
    }

    /// See [`RequirementBuilder::ask`].
    pub(super) fn ask(&self, builder: RequirementBuilder<'_>, asked: &mut BTreeSet<String>) -> bool {
        let templates = self.pods.chunk_by(|a, b| a.0.template.id == b.0.template.id);
        templates.filter(|replicas| !builder.ask(&replicas[0].0.pod.spec, asked)).count() == 0
    }
}

impl ReplacementRequest {
    /// The requests whose refusal is the same as this one's.
    pub(super) fn scope(&self) -> Scope {
        Scope::Profile(self.row.profile.fingerprint(), self.pool.clone())
    }

    /// Returns `None` if the pods could not move to any new machine of the builder's pool. The nodes must count as vacated.
    pub(super) fn new<'a>(
        simulation: &Simulation<'a>,
        builder: RequirementBuilder<'a>,
        load: &Load<'a>,
        number: usize,
    ) -> Option<Self> {
        let pool = builder.pool.map(|pool| pool.spec.name.clone());
        let mut conditions = Conditions::new();
        for replicas in load.pods.chunk_by(|a, b| a.0.template.id == b.0.template.id) {
            let (pod, node) = replicas[0];
            for condition in pod_conditions(simulation, builder, node, pod, load)? {
                if !conditions.contains(&condition) {
                    conditions.push(condition);
                }
            }
        }
        conditions.extend(outside_failing_zones(builder, load, &conditions));
        let priority = load.pods.iter().map(|(pod, _)| pod.pod.spec.priority).max()?;
        let group = &if number == 1 { Group::new(GROUP) } else { Group::new(&format!("{GROUP}-{number}")) };
        let Load { penalties, wants_accelerator, .. } = *load;
        let (row, _) = builder
            .row(&conditions, target::Purpose { group, same: None, priority, penalties, wants_accelerator })
            .ok()?;
        let row = Row {
            max_effective_cost: Some(NanoDollars::from_nano(
                load.demand.limit.nano() / i64::try_from(load.parts.len()).ok()?,
            )),
            // Waiting pods would take a machine beyond the limit, so the pool would keep it.
            grows_pool: load.is_partial
                || pool.as_deref() != load.pool
                || load.pool.is_some_and(|own| builder.supply.holds_pods(own)),
            replaces: load.machines.clone(),
            atomic: load.parts.len() > 1,
            purpose: Some(load.describe().into()),
            ..row
        };
        let units = load.parts.iter().map(|size| Arc::new(row.unit(size, 0))).collect();
        Some(Self {
            purpose: load.purpose,
            demand: load.demand.clone(),
            least_saving: load.least_saving(),
            pool,
            number,
            row,
            units,
        })
    }
}

/// Excludes the failing zones that `conditions` allow. The zone of an old node stays allowed, because that node works, and
/// its pods or the fleet may have no other.
fn outside_failing_zones(
    builder: RequirementBuilder<'_>,
    load: &Load<'_>,
    conditions: &Conditions,
) -> Option<NodeCondition> {
    let is_own = |zone: &str| load.nodes.iter().any(|node| node.label(keys::ZONE) == Some(zone));
    let mut zones = builder.failing_zones();
    zones.retain(|zone| !is_own(zone) && accept(conditions, keys::ZONE, zone));
    (!zones.is_empty()).then(|| condition(keys::ZONE, "NotIn", zones))
}

/// What one pod requires of the new machines. The scheduler may put any pod of the load on any of them.
fn pod_conditions<'a>(
    simulation: &Simulation<'a>,
    builder: RequirementBuilder<'a>,
    node: &'a NodeState,
    pod: &'a PodState,
    load: &Load<'a>,
) -> Option<Conditions> {
    let spec = &pod.pod.spec;
    let search = Search::new(simulation, &pod.template, Resources::EMPTY).ok()?;
    if search.topology.starts_group() {
        return None;
    }
    // A cheaper machine must keep the preferred node affinity that is met, or it would undo the purchase.
    let is_kept = |term: &&NodeTerm| {
        load.keeps_preferences
            && !load.purpose.reason().is_due()
            && term.labels.iter().all(|one| holds(one, node.label(&one.key)))
    };
    let preferred =
        Vec::from_iter(spec.preferred_nodes.iter().filter(is_kept).flat_map(|term| term.labels.clone()));
    let batch = Batch {
        pods: 1,
        penalty: load.penalties.interruption,
        shares_accelerator: load.wants_accelerator,
        last_pool: None,
    };
    let (_, mut alternatives) =
        builder.usable_alternatives((spec, &search), &preferred, batch, false).ok()?;
    // Prefer an alternative that the current machine meets, because it is known to exist in the fleet.
    let is_met = |conditions: &Conditions| conditions.iter().all(|one| holds(one, node.label(&one.key)));
    let mut conditions = alternatives.swap_remove(alternatives.iter().rposition(is_met).unwrap_or(0));
    conditions.extend(exclusion_conditions(&search.topology));
    let neighbours = || load.pods.iter().map(|(pod, _)| *pod);
    // An anchor that moves first meets the affinity wherever the new machine is. Several nodes are emptied in any order,
    // and after a failure the anchor may go to any node that fits it.
    let keeps_order = !search.topology.self_affine && load.nodes.len() == 1 && load.parts.len() == 1;
    let earlier = neighbours().take_while(|other| keeps_order && other.template.id != pod.template.id);
    let anchors =
        Vec::from_iter(earlier.filter(|other| is_anchor(simulation.cluster, spec, &other.pod.spec)));
    let is_on_new_machine = |anchor: &&'a PodState| {
        !has_failed_before(node) || destinations(simulation, anchor).is_some_and(|nodes| nodes.is_empty())
    };
    let has_anchor = anchors.iter().any(is_on_new_machine)
        || (!anchors.is_empty() && keeps_a_destination(simulation, pod, neighbours()));
    if !has_anchor {
        // If all nodes that fit an anchor are in one domain, it ends up beside a new machine there wherever it goes.
        let in_only_domain = |anchor: &&'a PodState| {
            let nodes = destinations(simulation, anchor)?;
            let of_key = |key: &&str| {
                let only = nodes.first()?.label(key).filter(|_| *key != keys::HOSTNAME)?;
                nodes.iter().all(|other| other.label(key) == Some(only)).then(|| condition(key, "In", [only]))
            };
            search.topology.required.keys().map(of_key).collect()
        };
        let of_running = affinity_conditions(&search.topology).ok();
        conditions.extend(of_running.or_else(|| anchors.iter().find_map(in_only_domain))?);
    }
    for spread in &search.topology.spread {
        let counts = |other: &PodSpec| {
            other.namespace == spec.namespace && selects(spread.constraint.selector.as_ref(), &other.labels)
        };
        let pods = neighbours().filter(|other| counts(&other.pod.spec)).count();
        conditions.extend(spread_conditions(spread, u32::try_from(pods).ok()?)?);
        // Several machines could each bring a new domain, and the spread would then decide which pods go where.
        let key = &spread.constraint.topology_key;
        if load.parts.len() > 1 && key != keys::HOSTNAME {
            conditions.push(condition(key, "In", [node.label(key)?]));
        }
    }
    let keeps_preferences = load.keeps_preferences && !load.is_relaxed;
    for mut rule in if keeps_preferences { preferences::rules(simulation, spec, node) } else { Vec::new() } {
        if load.purpose.reason().is_due() {
            rule.open_domain_of(node);
        }
        let pods = neighbours().filter(|other| rule.counts(simulation.cluster, &other.pod.spec)).count();
        conditions.extend(preference_condition(&rule, u32::try_from(pods).ok()?)?);
    }
    Some(conditions)
}

/// Conditions for a machine that keeps a preference when it gets `pods` of those that the rule counts, or `None` if none
/// can.
fn preference_condition(rule: &Rule<'_>, pods: u32) -> Option<Conditions> {
    rule.most.is_none_or(|most| pods <= most).then(|| match rule.home {
        Some(home) => vec![condition(rule.key, "In", [home])],
        None if rule.key == keys::HOSTNAME || rule.closed.is_empty() => Conditions::new(),
        None => vec![condition(rule.key, "NotIn", &rule.closed)],
    })
}

/// The existing nodes that fit a pod, or `None` if it cannot move.
fn destinations<'a>(simulation: &Simulation<'a>, pod: &'a PodState) -> Option<Vec<&'a NodeState>> {
    let mut search = Search::new(simulation, &pod.template, simulation.cluster.replacement_size(pod)).ok()?;
    Some(search.destinations(simulation, &|_| true))
}

/// Whether existing nodes fit `pod` even if the other pods of the load go to its destinations where they can.
fn keeps_a_destination<'a>(
    simulation: &Simulation<'a>,
    pod: &'a PodState,
    load: impl Iterator<Item = &'a PodState>,
) -> bool {
    let nodes = destinations(simulation, pod).unwrap_or_default();
    let names = BTreeSet::from_iter(nodes.iter().map(|node| &node.name));
    let mut worst = Simulation::new(simulation.cluster);
    worst.vacated.clone_from(&simulation.vacated);
    let mut place = |one: &'a PodState| {
        let search = Search::new(&worst, &one.template, worst.cluster.replacement_size(one));
        search.is_ok_and(|mut search| search.place(&mut worst, &|node| names.contains(&node.name)).is_some())
    };
    // The other replicas of `pod` need room as well.
    let (replicas, others): (Vec<_>, Vec<_>) = load.partition(|one| one.template.id == pod.template.id);
    for one in others {
        place(one);
    }
    replicas.into_iter().all(place)
}

/// Conditions for the domains that can take `pods` more matching pods within the skew, or `None` if none can.
fn spread_conditions(spread: &SpreadCounts<'_>, pods: u32) -> Option<Conditions> {
    let key = &spread.constraint.topology_key;
    if key == keys::HOSTNAME {
        // The emptied node remains a domain without pods, which caps every other node at the skew.
        return (pods <= spread.constraint.max_skew).then(Conditions::new);
    }
    let any_new_domain = spread.takes(None, pods);
    let listed: Vec<_> = spread.domains(pods, !any_new_domain).collect();
    let exists = condition::<&str>(key, "Exists", []);
    match (any_new_domain, listed.is_empty()) {
        (true, true) => Some(vec![exists]),
        (true, false) => Some(vec![exists, condition(key, "NotIn", listed)]),
        (false, true) => None,
        (false, false) => Some(vec![condition(key, "In", listed)]),
    }
}
