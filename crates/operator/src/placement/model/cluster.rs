//! Placement's model of the cluster.
//!
//! Node usage is updated incrementally, so no event needs a pass over all pods. Free capacity and its index
//! are updated once per plan, however many pods of a node have changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{Resources, UnixNanos, keys};
use hashbrown::{DefaultHashBuilder, HashMap};
use indexmap::IndexMap;

use super::activity::Activity;
use super::clocks::{Transitions, date_pod};
use super::daemon_sets::DaemonSets;
use super::device_objects::SliceDevice;
use super::devices::Devices;
use super::node_state::has_same_access;
pub(crate) use super::node_state::{INDEXED, NodeState};
use super::objects::{Budget, Labels, Pod, PodSpec};
pub(crate) use super::pod_state::PodState;
use super::requests::Requests;
use super::room::{Room, RoomIndex};
use super::templates::Templates;
use super::volumes::Storage;
use super::workloads::Workloads;
use crate::objects::{Node, NodeStatus, Uid};

/// The most bindings that are kept for the next plan.
const MAX_BINDINGS: usize = 100_000;

/// A map keyed by node name.
pub(crate) type ByNode<T> = BTreeMap<Arc<str>, T>;

/// A pod that the scheduler has bound since the last plan.
#[derive(Debug)]
pub(crate) struct Bound {
    pub(crate) workload: Uid,
    pub(crate) node: Arc<str>,
    /// When the pod appeared, if it was Unschedulable and so may have caused a purchase.
    pub(crate) waited_since: Option<UnixNanos>,
}

/// The Services through which a load balancer may send traffic to any node.
#[derive(Debug, Default)]
pub(crate) struct LoadBalancers {
    /// By namespace and name.
    pub(crate) services: BTreeSet<(String, String)>,
    /// Whether Services cannot be read.
    pub(crate) is_unknown: bool,
}

impl LoadBalancers {
    pub(crate) fn may_exist(&self) -> bool {
        self.is_unknown || !self.services.is_empty()
    }
}

/// Everything that the watches have delivered.
#[derive(Debug, Default)]
pub(crate) struct Cluster {
    /// Stored densely: the empty slots of a hash table of such large values would double its size.
    pub(crate) pods: IndexMap<Uid, PodState, DefaultHashBuilder>,
    pub(crate) templates: Templates,
    pub(crate) nodes: BTreeMap<Arc<str>, NodeState>,
    pub(crate) room: RoomIndex,
    /// Nodes that changed since [`Self::settle`].
    edited: BTreeSet<Arc<str>>,
    /// The names of the nodes by label key and value.
    pub(crate) domains: HashMap<String, BTreeMap<String, BTreeSet<Arc<str>>>>,
    /// Unbound pods that are neither gated nor being deleted.
    pub(crate) pending: BTreeSet<Uid>,
    terminating: BTreeSet<Uid>,
    pub(crate) requests: Requests,
    pub(crate) storage: Storage,
    pub(crate) devices: Devices,
    pub(crate) load_balancers: LoadBalancers,
    /// By the namespace and name of a PodGroup: how many of its pods must start together.
    pub(crate) gangs: BTreeMap<(String, String), u32>,
    /// The pods that name a ProvisioningRequest.
    pub(crate) consumers: BTreeSet<Uid>,
    /// The largest requests of the pods that buffers and ProvisioningRequests describe.
    pub(crate) reserved_requests: Resources,
    pub(crate) daemon_sets: DaemonSets,
    pub(crate) workloads: Workloads,
    /// By namespace, then name.
    pub(crate) budgets: BTreeMap<String, BTreeMap<String, Budget>>,
    pub(crate) namespaces: BTreeMap<String, Labels>,
    pub(crate) bound: Vec<Bound>,
    /// Pods with an invalid annotation whose owners have not been told.
    pub(crate) misannotated: BTreeSet<Uid>,
    /// When the scheduler last bound a pod that it had marked Unschedulable.
    pub(crate) last_retry_bound: Option<UnixNanos>,
    /// When a workload pod last began to leave a node that someone else has cordoned.
    pub(crate) last_drained: Option<UnixNanos>,
    /// By the name of a NodePool or CapacityPool.
    pub(crate) activity: BTreeMap<String, Activity>,
}

/// Updates a node's entries in the index of free room.
fn reindex(index: &mut RoomIndex, node: &mut NodeState) {
    let room = node.room();
    index.replace(&node.name, std::mem::replace(&mut node.indexed, room), room);
}

impl Cluster {
    /// The stored copy of a pod's UID, if there is one. Each event brings a copy, and each index would keep another.
    pub(crate) fn shared_uid(&self, uid: Uid) -> Uid {
        let known = self.pods.get(&uid).map(|known| &known.pod.uid);
        known.or_else(|| self.requests.stored_owner(&uid)).cloned().unwrap_or(uid)
    }

    /// Inserts or updates a pod. Returns `false` if it is unchanged.
    pub(crate) fn put_pod(&mut self, now: UnixNanos, mut pod: Pod) -> bool {
        let mut is_told = false;
        date_pod(now, self.pods.get(&pod.uid).map(|known| &known.pod), &mut pod);
        if let Some(known) = self.pods.get_mut(&pod.uid) {
            // Readiness may change often, and affects no node's capacity.
            let status_changed = (known.pod.readiness, known.pod.started) != (pod.readiness, pod.started);
            if status_changed {
                self.workloads.count(&known.pod, false);
                (known.pod.readiness, known.pod.started) = (pod.readiness, pod.started);
                self.workloads.count(&known.pod, true);
            }
            if known.pod == pod {
                return status_changed;
            }
            is_told = known.pod.spec.invalid_annotation == pod.spec.invalid_annotation;
        } else {
            self.daemon_sets.observe(now, &pod);
        }
        pod.uid = self.shared_uid(pod.uid);
        if pod.spec.invalid_annotation.is_some() && !is_told {
            self.misannotated.insert(pod.uid.clone());
        }
        self.workloads.count(&pod, true);
        // Acquire before releasing the old template, so that an unchanged one keeps its ID.
        let template = self.templates.acquire(&pod.spec);
        pod.spec = template.spec.clone();
        let before = self.remove_pod(now, &pod.uid);
        let since = before.as_ref().filter(|before| !before.pod.gated).map_or(now, |before| before.since);
        if let Some(before) = before.as_ref().filter(|_| !template.is_per_node()) {
            self.count_activity(&before.pod, &pod, now.since(since));
        }
        let mut state = PodState { pod, template, since, occupies: false, is_stuck: false };
        state.is_stuck = state.pod.deletion.is_some() && !state.is_leaving(now);
        let uid = state.pod.uid.clone();
        self.consumers.extend(state.pod.spec.consumes.as_ref().map(|_| uid.clone()));
        match state.pod.node.take() {
            Some(name) => {
                let starts_run = state.template.runs_once()
                    && before.as_ref().is_none_or(|one| one.pod.node.is_none())
                    && self.nodes.get(&name).is_some_and(|node| !self.has_job(node));
                if let Some(before) = before.filter(|before| before.pod.node.is_none()) {
                    let (workload, waited_since) =
                        (state.workload().clone(), before.pod.unschedulable.then_some(since));
                    // No plan reads the list while roll-ups are plain.
                    if self.bound.len() > MAX_BINDINGS {
                        self.bound.clear();
                    }
                    self.bound.push(Bound { workload, node: name.clone(), waited_since });
                    if before.pod.unschedulable {
                        self.last_retry_bound = Some(now);
                    }
                }
                let name = self.edit_node(&name, |node| {
                    node.pods.insert(uid.clone());
                    if starts_run {
                        node.jobs.start_run(now, &state.template.size);
                    }
                    node.record_change(now, &state.template);
                });
                state.pod.node = Some(name);
                if state.pod.deletion.is_some() {
                    self.terminating.insert(uid.clone());
                }
                let occupies = self.should_occupy(now, &state);
                self.occupy(&mut state, occupies);
            }
            None if state.pod.gated || state.pod.deletion.is_some() => {}
            None => {
                self.pending.insert(uid.clone());
            }
        }
        self.pods.insert(uid, state);
        true
    }

    fn count_activity(&mut self, before: &Pod, pod: &Pod, age: Duration) {
        let (is_bound, is_evicted) = (before.node.is_none(), pod.is_evicted && !before.is_evicted);
        let node = pod.node.as_ref().filter(|_| is_bound || is_evicted).and_then(|name| self.node(name));
        let Some(pool) = node.and_then(|(_, node)| node.labels.get(keys::POOL_KARPENTER)).cloned() else {
            return;
        };
        let activity = self.activity.entry(pool).or_default();
        activity.evictions += u64::from(is_evicted);
        if is_bound {
            activity.count_binding(age);
        }
    }

    pub(crate) fn remove_pod(&mut self, now: UnixNanos, uid: &str) -> Option<PodState> {
        let mut state = self.pods.swap_remove(uid)?;
        self.workloads.count(&state.pod, false);
        self.pending.remove(uid);
        self.consumers.remove(uid);
        self.terminating.remove(uid);
        self.occupy(&mut state, false);
        if let Some(name) = &state.pod.node {
            let was_running =
                state.must_leave() && state.pod.deletion.is_none() && !state.template.runs_once();
            if was_running && self.nodes.get(name).is_some_and(NodeState::is_cordoned_by_others) {
                self.last_drained = Some(now);
            }
            self.edit_node(name, |node| {
                node.pods.remove(uid);
                node.record_change(now, &state.template);
            });
        }
        self.templates.release(&state.template);
        Some(state)
    }

    fn should_occupy(&self, now: UnixNanos, pod: &PodState) -> bool {
        // Without a kubelet it does not end, and the scheduler keeps counting it for affinity.
        let is_on_dead_node =
            || pod.pod.node.as_ref().and_then(|name| self.node(name)).is_some_and(|(_, node)| !node.ready);
        !pod.ends_soon(now) || is_on_dead_node()
    }

    /// Frees the resources of pods that terminate soon, and counts those of stuck pods as used again.
    pub(crate) fn update_terminating(&mut self, now: UnixNanos) {
        let differs = |uid: &&Uid| {
            let pod = self.pods.get(*uid);
            pod.is_some_and(|pod| {
                pod.occupies != self.should_occupy(now, pod) || pod.is_stuck == pod.is_leaving(now)
            })
        };
        for uid in self.terminating.iter().filter(differs).cloned().collect::<Vec<_>>() {
            if let Some(mut state) = self.pods.swap_remove(&uid) {
                let occupies = self.should_occupy(now, &state);
                self.occupy(&mut state, occupies);
                state.is_stuck = !state.is_leaving(now);
                state.pod.node.iter().for_each(|node| self.touch_node(node));
                self.pods.insert(uid, state);
            }
        }
    }

    fn occupy(&mut self, state: &mut PodState, occupies: bool) {
        let Some(name) = state.pod.node.as_ref().filter(|_| state.occupies != occupies) else { return };
        state.occupies = occupies;
        let size = &state.template.size;
        self.edit_node(name, |node| {
            node.used = if occupies { node.used.add(size) } else { node.used.saturating_sub(size) };
        });
        self.templates.count(&state.template, name, state.pod.deletion.is_none(), occupies);
    }

    /// Inserts or updates a node. Returns `false` if it is unchanged.
    pub(crate) fn put_node(&mut self, now: UnixNanos, object: Arc<Node>, mut status: NodeStatus) -> bool {
        let known = self.nodes.get(object.name.as_str());
        let transitions = match known {
            Some(known) => known.transitions.date(now, object.ready, &mut status),
            None => Transitions::default().date(now, object.ready, &mut status),
        };
        if known.is_some_and(|known| known.object.as_ref() == Some(&object) && known.status == status) {
            return false;
        }
        let schedulable = object.ready && !object.unschedulable && !status.deleting;
        self.index_labels(&object.name, &object.labels);
        self.edit_node(&object.name.clone(), |node| {
            if node.object.as_deref().is_none_or(|before| !has_same_access(before, &object)) {
                node.access_changed = now;
            }
            node.schedulable_since = schedulable.then(|| node.schedulable_since.unwrap_or(now));
            node.summary = Room::of(&object);
            node.object = Some(object);
            node.status = status;
            node.transitions = transitions;
        });
        true
    }

    pub(crate) fn remove_node(&mut self, name: &str) {
        self.index_labels(name, &Labels::new());
        self.edit_node(name, |node| {
            node.object = None;
            node.transitions = Transitions::default();
            node.schedulable_since = None;
        });
    }

    /// Replaces the entries of a node in `domains`, before its object is replaced.
    fn index_labels(&mut self, name: &str, labels: &Labels) {
        let before = self.nodes.get(name).and_then(|node| node.object.as_ref()).map(|node| &node.labels);
        if before == Some(labels) {
            return;
        }
        for (key, value) in before.into_iter().flatten() {
            let Some(values) = self.domains.get_mut(key) else { continue };
            if values.get_mut(value).is_some_and(|nodes| nodes.remove(name) && nodes.is_empty()) {
                values.remove(value);
            }
            if values.is_empty() {
                self.domains.remove(key);
            }
        }
        let name: Arc<str> = name.into();
        for (key, value) in labels {
            self.domains.entry_ref(key).or_default().entry(value.clone()).or_default().insert(name.clone());
        }
    }

    /// The values that a label has on the cluster's nodes.
    pub(crate) fn label_values(&self, key: &str) -> impl Iterator<Item = &String> {
        self.domains.get(key).into_iter().flat_map(BTreeMap::keys)
    }

    /// Resets `schedulable_since` when a node has finished joining, so that previously rejected pods may use
    /// it.
    pub(crate) fn renew_node(&mut self, now: UnixNanos, name: &str) {
        self.edit_node(name, |node| node.schedulable_since = node.schedulable_since.and(Some(now)));
    }

    /// Modifies a node, creating its entry if needed, and returns its interned name.
    fn edit_node(&mut self, name: &str, edit: impl FnOnce(&mut NodeState)) -> Arc<str> {
        let node = match self.nodes.get_mut(name) {
            Some(node) => node,
            None => {
                let new = |name: &Arc<str>| NodeState { name: name.clone(), ..NodeState::default() };
                self.nodes.entry(name.into()).or_insert_with_key(new)
            }
        };
        edit(node);
        let name = node.name.clone();
        if !std::mem::replace(&mut node.is_edited, true) {
            self.edited.insert(name.clone());
        }
        if node.object.is_none() && node.pods.is_empty() {
            reindex(&mut self.room, node);
            self.nodes.remove(&name);
        }
        name
    }

    /// Marks a node as changed.
    pub(crate) fn touch_node(&mut self, name: &str) {
        self.edit_node(name, |_| ());
    }

    /// Recomputes the free capacity of the changed nodes and returns their names.
    pub(crate) fn settle(&mut self) -> BTreeSet<Arc<str>> {
        let edited = std::mem::take(&mut self.edited);
        for name in &edited {
            let Some(node) = self.nodes.get_mut(name) else { continue };
            node.is_edited = false;
            node.free = node.status.allocatable.saturating_sub(&node.used);
            reindex(&mut self.room, node);
        }
        edited
    }

    /// A node whose object exists.
    pub(crate) fn node(&self, name: &str) -> Option<(&NodeState, &Arc<Node>)> {
        let node = self.nodes.get(name)?;
        Some((node, node.object.as_ref()?))
    }

    /// All nodes whose object exists.
    pub(crate) fn all_nodes(&self) -> impl Iterator<Item = (&NodeState, &Arc<Node>)> {
        self.nodes.values().filter_map(|node| Some((node, node.object.as_ref()?)))
    }

    /// All pods of a node.
    pub(crate) fn pods_on<'a>(&'a self, node: &'a NodeState) -> impl Iterator<Item = &'a PodState> {
        node.pods.iter().filter_map(|uid| self.pods.get(uid))
    }

    /// The pods that must be evicted before a node is removed: all but `DaemonSet`, mirror and stuck pods.
    pub(crate) fn workload_pods<'a>(&'a self, node: &'a NodeState) -> impl Iterator<Item = &'a PodState> {
        self.pods_on(node).filter(|pod| pod.must_leave())
    }

    /// Restores [`NodeState::pods_changed`] after a restart. A pod that was created since `saved` is a later change.
    pub(crate) fn restore_pods_changed(&mut self, name: &str, saved: UnixNanos) {
        let pods = self.nodes.get(name).into_iter().flat_map(|node| self.pods_on(node));
        let changed =
            pods.filter(|pod| !pod.template.runs_once()).map(|pod| pod.pod.created).fold(saved, Ord::max);
        if let Some(node) = self.nodes.get_mut(name) {
            node.pods_changed = node.pods_changed.min(changed);
        }
    }

    /// The requests of a node's DaemonSet and static pods, which a machine that replaces it would have too.
    pub(crate) fn per_node_requests(&self, node: &NodeState) -> Resources {
        let pods = self.pods_on(node).filter(|pod| pod.occupies && pod.template.is_per_node());
        pods.fold(Resources::EMPTY, |sum, pod| sum.add(&pod.template.size))
    }

    /// The resources of a node that count as free although terminating pods still hold them.
    pub(crate) fn releasing(&self, node: &NodeState) -> Resources {
        let pods = self.pods_on(node).filter(|pod| !pod.occupies);
        pods.fold(Resources::EMPTY, |sum, pod| sum.add(&pod.template.size))
    }

    /// Whether a claim holds a device. Like other resources, it counts as free once the claim's pods are about to end.
    pub(crate) fn holds(&self, device: &SliceDevice) -> bool {
        // A pending pod that is not known to have this claim gets devices in each plan, and must not get them twice.
        let knows_claim =
            |pod: &Pod| pod.generated_claims.iter().any(|name| !name.is_empty()) || pod.spec.shares_claim();
        let stays = |uid: &Uid| {
            self.pods
                .get(uid)
                .is_some_and(|pod| pod.occupies || (pod.pod.node.is_none() && knows_claim(&pod.pod)))
        };
        self.devices
            .holder(device)
            .is_some_and(|claim| claim.consumers.is_empty() || claim.consumers.iter().any(stays))
    }

    pub(crate) fn has_workload(&self, node: &NodeState) -> bool {
        self.workload_pods(node).next().is_some()
    }

    /// Whether a node has a workload pod, stuck or not, that is not known to date from before `since`.
    pub(crate) fn has_pod_since(&self, node: &NodeState, since: UnixNanos) -> bool {
        let is_earlier = |pod: &PodState| pod.pod.started.or(pod.pod.deletion).is_some_and(|at| at < since);
        self.pods_on(node).any(|pod| !pod.template.is_per_node() && !is_earlier(pod))
    }

    pub(crate) fn has_job(&self, node: &NodeState) -> bool {
        self.workload_pods(node).any(|pod| pod.template.runs_once())
    }

    /// The specs of the pods that are terminating and not stuck, by template ID.
    pub(crate) fn leaving_specs(&self, now: UnixNanos) -> BTreeMap<u64, &PodSpec> {
        let pods = self.terminating_pods().filter(|pod| pod.is_leaving(now));
        pods.map(|pod| (pod.template.id, &*pod.template.spec)).collect()
    }

    /// Whether a pod is terminating, and gets its successor only once it is gone, as in a StatefulSet that keeps its size.
    pub(crate) fn awaits_successor(&self, pod: &PodState) -> bool {
        pod.pod.deletion.is_some()
            && pod.template.owner_is("StatefulSet")
            && pod
                .pod
                .spec
                .owner
                .as_ref()
                .is_some_and(|owner| self.workloads.will_recreate(owner, &pod.pod.name))
    }

    pub(crate) fn terminating_pods(&self) -> impl Iterator<Item = &PodState> {
        self.terminating.iter().filter_map(|uid| self.pods.get(uid))
    }

    pub(crate) fn pending_pods(&self) -> impl Iterator<Item = &PodState> {
        self.pending.iter().filter_map(|uid| self.pods.get(uid))
    }

    /// The size of a pod's replacement. After an in-place resize, the controller's template may request more
    /// than the pod does.
    pub(crate) fn replacement_size(&self, pod: &PodState) -> Resources {
        let size = &pod.template.size;
        let larger = self.workloads.requests(pod.workload()).filter(|requests| !size.covers(requests));
        larger.map_or_else(|| size.clone(), |requests| size.max(requests))
    }
}
