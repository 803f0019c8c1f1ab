//! Asks for one machine that holds a node's pods at half its effective cost or less, one node at a time. Once that
//! machine has joined, the ordinary scale-down moves the pods.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{Group, MachineId, NanoDollars, Resources, UnixNanos, keys};

use super::alternatives::{Conditions, Translator, condition};
use super::choices::{affinity_conditions, exclusion_conditions, profile};
use super::cluster::{NodeState, PodState};
use super::listing::{Row, UnitKey};
use super::matching::{holds, selects};
use super::objects::PodSpec;
use super::requests::Penalties;
use super::scale_down::{View, pods_to_move};
use super::search::Search;
use super::supply::Supply;
use super::topology::{SpreadCounts, is_anchor};
use super::trial::Trial;

/// The group of the replacement row.
const GROUP: &str = "replacement";
/// How long a refusal is cached.
const UNAVAILABLE_FOR: Duration = Duration::from_secs(600);
const MAX_REMEMBERED: usize = 1024;
/// A request without a machine is withdrawn after this time.
const ANSWER_WITHIN: Duration = Duration::from_secs(60);

/// A request for the replacement of one node.
#[derive(Debug, Clone)]
pub(super) struct Request {
    pub(super) node: Arc<str>,
    pub(super) row: Row,
    /// All pods of the node as one unit, so that they get one machine.
    pub(super) key: Arc<UnitKey>,
    /// The machine that the shard has chosen.
    pub(super) machine: Option<MachineId>,
    answered: UnixNanos,
}

/// A request that got no machine.
#[derive(Debug)]
struct Refusal {
    request: Request,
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

/// The part of a request that is cheap to compute, because it does not depend on other nodes.
struct Load<'a> {
    pods: Vec<&'a PodState>,
    size: Resources,
    penalties: Penalties,
    max_effective_cost: NanoDollars,
}

impl<'a> Load<'a> {
    /// Returns `None` if the node's cost is zero or unknown.
    fn of(view: View<'a>, node: &'a NodeState) -> Option<Self> {
        let penalties = view.penalties(node);
        let cost = view.cost(&node.name, penalties.interruption).filter(|cost| cost.nano() > 0)?;
        let pods = pods_to_move(view.cluster, node);
        let size =
            pods.iter().fold(Resources::EMPTY, |sum, pod| sum.add(&view.cluster.replacement_size(pod)));
        Some(Self { pods, size, penalties, max_effective_cost: NanoDollars::from_nano(cost.nano() / 2) })
    }
}

#[derive(Debug, Default)]
pub(super) struct Replacement {
    pub(super) current: Option<Request>,
    /// The cached refusals, oldest first.
    refusals: VecDeque<Refusal>,
}

impl Replacement {
    /// Reads the verdict on the current request; `true` when the request ended without a machine.
    pub(super) fn read_verdict(&mut self, now: UnixNanos, supply: &Supply) -> bool {
        let Some(request) = &mut self.current else { return false };
        let verdict = supply.verdict(&request.key);
        if let Some(coming) = verdict.and_then(|verdict| verdict.machines.first()) {
            request.machine = MachineId::parse(&coming.machine_id).ok();
            request.answered = now;
        }
        let ended = verdict.is_some_and(|verdict| verdict.unserved > 0)
            || now.since(request.answered) >= ANSWER_WITHIN;
        if ended {
            request.answered = now;
            let nodes = BTreeSet::from([request.node.clone()]);
            self.refusals.extend(self.current.take().map(|request| Refusal { request, nodes }));
        }
        ended
    }

    /// Requests a replacement for the first of these nodes that may have one.
    pub(super) fn start<'a>(
        &mut self,
        trial: &mut Trial<'a>,
        view: View<'a>,
        translator: Translator<'a>,
        mut nodes: impl Iterator<Item = &'a NodeState>,
    ) {
        let refusals = &mut self.refusals;
        refusals.drain(..refusals.len().saturating_sub(MAX_REMEMBERED));
        refusals.retain(|refusal| view.now.since(refusal.request.answered) < UNAVAILABLE_FOR);
        self.current = nodes.find_map(|node| {
            let load = Load::of(view, node)?;
            // Finding the requirements reads other nodes, so it is done once per node and refusal, not in every scan.
            if refusals.iter().any(|refusal| refusal.nodes.contains(&node.name) && refusal.covers(&load)) {
                return None;
            }
            trial.vacated.insert(&node.name);
            let request = request(trial, view, translator, node, &load);
            trial.vacated.remove(&*node.name);
            let request = request?;
            let answers = |refusal: &&mut Refusal| {
                refusal.request.key.fingerprint == request.key.fingerprint && refusal.covers(&load)
            };
            let Some(refusal) = refusals.iter_mut().find(answers) else { return Some(request) };
            refusal.nodes.insert(request.node);
            None
        });
    }
}

/// Builds the request, or returns `None` if the node's pods could not move to any new machine.
fn request<'a>(
    trial: &Trial<'a>,
    view: View<'a>,
    translator: Translator<'a>,
    node: &'a NodeState,
    load: &Load<'a>,
) -> Option<Request> {
    let pods = &load.pods;
    let mut conditions = Conditions::new();
    for replicas in pods.chunk_by(|a, b| a.template.id == b.template.id) {
        for condition in pod_conditions(trial, translator, node, replicas[0], pods)? {
            if !conditions.contains(&condition) {
                conditions.push(condition);
            }
        }
    }
    let priority = pods.iter().map(|pod| pod.pod.spec.priority).max()?;
    let row = Row {
        overhead: translator.types.overhead(view.cluster, super::alternatives::fixed_labels(&conditions)),
        profile: profile(translator.for_provider(conditions).ok()?, None, priority, load.penalties).ok()?,
        group: Group::new(GROUP),
        max_effective_cost: Some(load.max_effective_cost),
    };
    let key = Arc::new(row.unit(&load.size, 0));
    Some(Request { node: node.name.clone(), row, key, machine: None, answered: view.now })
}

/// What one pod requires of the new machine, to which all `neighbours` move in their order.
fn pod_conditions<'a>(
    trial: &Trial<'a>,
    translator: Translator<'a>,
    node: &NodeState,
    pod: &'a PodState,
    neighbours: &[&PodState],
) -> Option<Conditions> {
    let spec = &pod.pod.spec;
    let search = Search::new(trial, &pod.template, Resources::EMPTY).ok()?;
    if search.topology.starts_group() {
        return None;
    }
    let mut alternatives = translator.alternatives(spec, search.volumes()).ok()?;
    // Prefer an alternative that the current machine meets, because it is known to exist in the fleet.
    let is_met = |conditions: &Conditions| conditions.iter().all(|one| holds(one, node.label(&one.key)));
    let mut conditions = alternatives.swap_remove(alternatives.iter().rposition(is_met).unwrap_or(0));
    conditions.extend(exclusion_conditions(&search.topology));
    let mut earlier = neighbours.iter().take_while(|other| other.template.id != pod.template.id);
    // An anchor that moves first meets the affinity wherever the new machine is.
    if search.topology.self_affine || !earlier.any(|other| is_anchor(trial.cluster, spec, &other.pod.spec)) {
        conditions.extend(affinity_conditions(&search.topology).ok()?);
    }
    for spread in &search.topology.spread {
        let counts = |other: &PodSpec| {
            other.namespace == spec.namespace && selects(spread.constraint.selector.as_ref(), &other.labels)
        };
        let pods = neighbours.iter().filter(|other| counts(&other.pod.spec)).count();
        conditions.extend(spread_conditions(spread, u32::try_from(pods).ok()?)?);
    }
    Some(conditions)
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
