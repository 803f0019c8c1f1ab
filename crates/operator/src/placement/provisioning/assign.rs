//! Assigns pending pods, in memory, to free capacity on existing nodes.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::UnixNanos;
use hashbrown::DefaultHashBuilder;
use indexmap::IndexMap;

use super::attempts::Attempts;
use crate::placement::assignments::{Assignment, Assignments, Owner, PodKey};
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::listing::UnitKey;
use crate::placement::model::machines::Machines;
use crate::placement::scheduling::search::Search;
use crate::placement::scheduling::simulation::{Simulation, Site};

/// A pod that no scheduler has attempted for this long no longer reserves capacity.
pub(super) const UNATTENDED_AFTER: Duration = Duration::from_secs(600);

/// A plan's result for one pending pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// It fits on no node and cannot be listed yet.
    Waiting,
    /// It fits on this node.
    Assigned(Arc<str>),
    /// It is in a unit.
    Listed {
        key: Arc<UnitKey>,
        /// The index of its row in the listing.
        row: usize,
        /// How many pods were listed under the key before it.
        position: u64,
        /// Whether the fleet is known to lack machines for all of its choices.
        short: bool,
    },
    /// No machine is requested for it: the cause and the remedy.
    Blocked(Arc<str>),
}

impl Outcome {
    /// The node that the pod is assigned to.
    pub(crate) fn node(&self) -> Option<&str> {
        if let Self::Assigned(node) = self { Some(node) } else { None }
    }
}

/// Pending pods with their outcomes, highest priority first, then largest first.
pub(crate) type Outcomes<'a> = Vec<(&'a PodState, Outcome)>;

/// The nodes that are offered to the shard for removal.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Offered<'a> {
    /// Those whose pods fit elsewhere.
    pub(crate) movable: &'a BTreeSet<Arc<str>>,
    pub(crate) empty: &'a BTreeSet<Arc<str>>,
}

/// The state that determines which nodes a pod may be assigned to.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Scope<'a> {
    pub(crate) now: UnixNanos,
    pub(crate) machines: &'a Machines,
    pub(crate) attempts: &'a Attempts,
    pub(crate) offered: Offered<'a>,
}

impl<'a> Scope<'a> {
    /// A filter for the nodes that a pod may use. It excludes joining nodes, whose capacity the shard counts.
    pub(crate) fn usable(self, pod: &PodState) -> impl Fn(&NodeState) -> bool + use<'a> {
        let attempt = self.attempts.get(pod.workload()).filter(|_| pod.pod.unschedulable);
        let rejected_at = attempt.and_then(|attempt| attempt.rejected_at);
        move |node| node.schedulable_since > rejected_at && !self.machines.is_joining(&node.name)
    }
}

/// Whether two pending pods can share one search. A pod whose own claim is allocated has its own nodes.
pub(crate) fn share_search(cluster: &Cluster, one: &PodState, other: &PodState) -> bool {
    let is_allocated = |pod: &PodState| {
        let mut claims = pod
            .pod
            .generated_claims
            .iter()
            .filter_map(|name| cluster.devices.claim(&pod.pod.spec.namespace, name));
        claims.any(|claim| claim.allocated.is_some())
    };
    are_alike(one, other) && !is_allocated(one) && !is_allocated(other)
}

/// Whether two pods are replicas in the same state.
pub(crate) fn are_alike(one: &PodState, other: &PodState) -> bool {
    (one.template.id, one.pod.unschedulable, one.workload())
        == (other.template.id, other.pod.unschedulable, other.workload())
}

/// Orders pods largest first, with replicas next to each other.
pub(crate) fn by_size(pod: &PodState) -> impl Ord + use<'_> {
    let spec = &pod.pod.spec;
    (largest_first(pod), &spec.namespace, pod.workload(), pod.pod.unschedulable, &pod.pod.name)
}

/// A sort key that puts the largest pods first and is equal for pods of the same size.
pub(crate) fn largest_first(pod: &PodState) -> impl Ord + use<> {
    let requests = &pod.pod.spec.requests;
    Reverse((requests.len() > 2 || pod.pod.spec.resource_claims, requests.get("cpu"), requests.get("memory")))
}

/// Where pending pods are to go, apart from what a search finds.
#[derive(Clone, Copy)]
pub(crate) struct Guidance<'a, 'g> {
    /// The node that was bought for a pod. It is tried first, because a search can miss a tight packing.
    pub(crate) planned: &'g dyn Fn(&PodState) -> Option<&'a NodeState>,
    /// The node on which the last plan expected a pod, unless the scheduler has tried it there.
    pub(crate) last_site: &'g dyn Fn(&PodState) -> Option<&'a NodeState>,
    /// Whether steering keeps a pod off a node.
    pub(crate) is_kept_off: &'g dyn Fn(&PodState, &NodeState) -> bool,
}

/// Assigns every pending pod that fits, and after them the `stand_ins`. The others are [`Outcome::Waiting`] or
/// [`Outcome::Blocked`]. Also returns the room of the pods whose node is already chosen.
pub(crate) fn run<'a>(
    simulation: &mut Simulation<'a>,
    scope: Scope<'_>,
    stand_ins: &'a [PodState],
    guidance: Guidance<'a, '_>,
) -> (Outcomes<'a>, Vec<Assignment>) {
    let cluster = simulation.cluster;
    let mut outcomes = in_order(cluster.pending_pods());
    let nominations = assign_nominated(simulation, scope, &mut outcomes);
    outcomes.retain(|(pod, _)| !pod.template.is_per_node());
    outcomes.extend(in_order(stand_ins.iter()));
    let planned = |pod: &PodState| (guidance.planned)(pod).filter(|node| scope.usable(pod)(node));
    assign_planned(simulation, &mut outcomes, planned);
    // A pod keeps its room while a slow scheduler catches up, unless one of a higher priority needs it.
    let last_site = |pod: &PodState| {
        let node = (guidance.last_site)(pod).filter(|_| pod.pod.unschedulable)?;
        (scope.usable(pod)(node) && !(guidance.is_kept_off)(pod, node)).then_some(node)
    };
    for equals in outcomes.chunk_by_mut(|a, b| a.0.pod.spec.priority == b.0.pod.spec.priority) {
        assign_planned(simulation, equals, last_site);
        for replicas in equals.chunk_by_mut(|a, b| share_search(cluster, a.0, b.0)) {
            search_for_replicas(simulation, scope, replicas, guidance);
        }
    }
    (outcomes, nominations)
}

fn assign_nominated<'a>(
    simulation: &mut Simulation<'a>,
    scope: Scope<'_>,
    outcomes: &mut Outcomes<'a>,
) -> Vec<Assignment> {
    let mut assignments = Vec::new();
    for (pod, outcome) in outcomes {
        let Some(node) = nominated(simulation, pod, scope) else { continue };
        let has_claims = pod.pod.spec.resource_claims || !pod.pod.spec.claims.is_empty();
        match has_claims.then(|| Search::of_pod(simulation, pod)) {
            Some(Ok(mut search)) => search.put(simulation, Site::Node(node)),
            _ => simulation.put(&pod.pod.spec, &pod.template.size, Site::Node(node)),
        }
        *outcome = Outcome::Assigned(node.name.clone());
        assignments.push(Assignment::of(pod, node));
    }
    assignments
}

fn search_for_replicas<'a>(
    simulation: &mut Simulation<'a>,
    scope: Scope<'_>,
    replicas: &mut [(&'a PodState, Outcome)],
    guidance: Guidance<'a, '_>,
) {
    let Some(&(first, _)) = replicas.iter().find(|(_, outcome)| *outcome == Outcome::Waiting) else { return };
    let is_ready = scope.usable(first);
    let usable = |node: &NodeState| is_ready(node) && !(guidance.is_kept_off)(first, node);
    let Offered { movable, empty } = scope.offered;
    // The scheduler places a new pod within moments. Expecting it on an offered node would withdraw the offer, and
    // so restart the shard's timer, whenever the cluster creates a pod.
    if !first.pod.unschedulable && !(movable.is_empty() && empty.is_empty()) {
        assign_replicas(simulation, scope, replicas, |node| {
            usable(node) && !movable.contains(&node.name) && !empty.contains(&node.name)
        });
    }
    assign_replicas(simulation, scope, replicas, usable);
}

fn in_order<'a>(pods: impl Iterator<Item = &'a PodState>) -> Outcomes<'a> {
    let mut outcomes: Outcomes<'a> = pods.map(|pod| (pod, Outcome::Waiting)).collect();
    outcomes.sort_by_cached_key(|(pod, _)| (Reverse(pod.pod.spec.priority), by_size(pod)));
    outcomes
}

/// Assigns the waiting pods that fit on the node that was planned for them.
pub(crate) fn assign_planned<'a>(
    simulation: &mut Simulation<'a>,
    outcomes: &mut [(&'a PodState, Outcome)],
    planned: impl Fn(&PodState) -> Option<&'a NodeState>,
) {
    let cluster = simulation.cluster;
    for replicas in outcomes.chunk_by_mut(|a, b| share_search(cluster, a.0, b.0)) {
        let mut search = None;
        for (pod, outcome) in replicas.iter_mut().filter(|(_, outcome)| *outcome == Outcome::Waiting) {
            if let Some(node) = planned(pod)
                && let Ok(search) = search.get_or_insert_with(|| Search::of_pod(simulation, pod))
                && search.place_on(simulation, node)
            {
                *outcome = Outcome::Assigned(node.name.clone());
            }
        }
    }
}

/// Records the room of the pending pods, once their outcomes are final. `nominations` are those that [`run`] has returned.
pub(crate) fn record<'a>(
    simulation: &mut Simulation<'a>,
    table: &mut Assignments,
    outcomes: &Outcomes<'a>,
    nominations: Vec<Assignment>,
    now: UnixNanos,
) {
    let (cluster, mut pending, mut nominated) = (simulation.cluster, Vec::new(), Vec::new());
    let mut unmatched: IndexMap<PodKey, Assignment, DefaultHashBuilder> =
        nominations.into_iter().map(|one| (one.pod.clone(), one)).collect();
    for (pod, outcome) in outcomes {
        let nomination = unmatched.swap_remove(&PodKey::Real(pod.pod.uid.clone()));
        if let Some(node) = outcome.node().and_then(|name| cluster.nodes.get(name)) {
            let room = if nomination.is_some() { &mut nominated } else { &mut pending };
            room.push(Assignment::expected(cluster, pod, node));
        } else if let Some((node, _)) = pod.pod.nominated.as_deref().and_then(|name| cluster.node(name)) {
            // Its victims are slow, so it gets another machine. Until then the scheduler keeps this room for it.
            simulation.put(&pod.pod.spec, &pod.template.size, Site::Node(node));
            // That machine may not be available, so the node stays unless its victims are stuck.
            let has_room_soon = cluster.pods_on(node).any(|other| other.is_leaving(now));
            nominated.push(match has_room_soon {
                true => Assignment::expected(cluster, pod, node),
                false => Assignment::of(pod, node),
            });
        }
    }
    // The pods of DaemonSets have no outcome, and keep no node.
    nominated.extend(unmatched.into_values());
    table.assign(Owner::Nominated, nominated);
    table.assign(Owner::Pending, pending);
}

/// The node that the scheduler or the DaemonSet controller has chosen for a pod.
fn nominated<'a>(
    simulation: &mut Simulation<'a>,
    pod: &'a PodState,
    scope: Scope<'_>,
) -> Option<&'a NodeState> {
    let cluster = simulation.cluster;
    let is_rejected = || scope.attempts.get(pod.workload()).is_some_and(|one| one.rejected_at.is_some());
    if let Some((node, _)) = cluster.devices.reserved_node(&pod.pod).and_then(|name| cluster.node(name))
        && !is_rejected()
    {
        return Some(node);
    }
    let (node, _) = cluster.node(pod.pod.nominated.as_deref()?)?;
    let victims_leave = || cluster.pods_on(node).any(|other| other.is_leaving(scope.now));
    // A new machine is faster than a victim that is stuck or has a long grace period, whose successor needs one anyway.
    // The victim may hold resources, a port or a volume slot, or repel the pod.
    let mut is_slow = || {
        cluster.pods_on(node).any(|other| other.pod.deletion.is_some() && other.occupies) && {
            let checkpoint = simulation.checkpoint();
            let fits =
                Search::of_pod(simulation, pod).is_ok_and(|mut search| search.place_on(simulation, node));
            simulation.roll_back(checkpoint);
            !fits
        }
    };
    (pod.template.is_per_node() || ((scope.usable(pod)(node) || victims_leave()) && !is_slow()))
        .then_some(node)
}

fn assign_replicas<'a>(
    simulation: &mut Simulation<'a>,
    scope: Scope<'_>,
    replicas: &mut [(&'a PodState, Outcome)],
    usable: impl Fn(&NodeState) -> bool,
) {
    let first = replicas[0].0;
    let mut search = Search::of_pod(simulation, first).map_err(Arc::from);
    let mut full = false;
    for (pod, outcome) in replicas.iter_mut().filter(|(_, outcome)| *outcome == Outcome::Waiting) {
        match &mut search {
            Err(why) => *outcome = Outcome::Blocked(Arc::clone(why)),
            Ok(_) if !pod.pod.unschedulable && scope.now.since(pod.since) > UNATTENDED_AFTER => {
                let why = "no scheduler has tried to place it; check spec.schedulerName and that the scheduler runs";
                *outcome = Outcome::Blocked(why.into());
            }
            Ok(_) if full => {}
            Ok(search) => match search.place(simulation, &usable) {
                Some(node) => *outcome = Outcome::Assigned(node.name.clone()),
                None => full = true,
            },
        }
    }
}
