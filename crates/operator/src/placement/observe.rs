//! Applies the changes that the watches deliver to the model.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_types::UnixNanos;

use super::model::{pod_demand, volumes};
use super::{CapacityPool, Observation, Placement};
use crate::objects::{CapacityRequest, Node, NodeStatus, Uid};

impl Placement {
    /// `owner` is the uid of the request's pod.
    pub(crate) fn observe_request(
        &mut self,
        now: UnixNanos,
        request: &Arc<CapacityRequest>,
        owner: Option<Uid>,
    ) {
        let Some(pod) = owner.filter(|_| !request.deleting) else { return self.request_gone(&request.uid) };
        let pod = self.cluster.shared_uid(pod);
        if self.cluster.requests.put(&request.uid, request, &pod) {
            self.pending.unreported.request_seen(now, self.cluster.pods.get(&pod));
            if self.touch_pod(&pod) {
                self.invalidate();
            }
        }
    }

    pub(crate) fn observe_node(&mut self, now: UnixNanos, mut node: Arc<Node>, status: NodeStatus) {
        let Self { config, cluster, pod_demand, .. } = self;
        self.dirty |= self.steering.observe_node(&mut node);
        let was_unmanaged = pod_demand::is_unmanaged(config, cluster, &node.name);
        let changed = cluster.put_node(now, node.clone(), status);
        if was_unmanaged != pod_demand::is_unmanaged(config, cluster, &node.name) {
            pod_demand.update_node(now, config, cluster, &node.name);
        }
        if changed {
            self.invalidate();
        }
    }

    pub(crate) fn observe(&mut self, now: UnixNanos, observation: Observation) {
        let Self { config, cluster, pod_demand, reservations, .. } = self;
        let changed = match observation {
            Observation::Pod(mut pod) => {
                self.dirty |= self.steering.observe_pod(now, &mut pod);
                let uid = pod.uid.clone();
                let changed = cluster.put_pod(now, pod);
                if changed {
                    pod_demand.update(now, config, cluster, &uid);
                    self.pending.unreported.pod_seen(cluster, &uid);
                }
                changed
            }
            Observation::PodGone(uid) => {
                let changed = cluster.remove_pod(now, &uid).is_some();
                pod_demand.update(now, config, cluster, &uid);
                changed
            }
            Observation::DaemonSet(uid, spec) => {
                cluster.daemon_sets.set(uid, spec) | cluster.daemon_sets.apply_defaults(&reservations.limits)
            }
            Observation::Controller(uid, requests) => cluster.workloads.set_requests(uid, requests),
            Observation::Scale(uid, scale) => cluster.workloads.set_scale(&uid, Some(scale)),
            Observation::Budget((namespace, name), budget) => {
                let changed = set(cluster.budgets.entry(namespace.clone()).or_default(), name, budget);
                if cluster.budgets.get(&namespace).is_some_and(BTreeMap::is_empty) {
                    cluster.budgets.remove(&namespace);
                }
                changed
            }
            Observation::Claim(name, claim) => cluster.set_claim(name, claim),
            Observation::Volume(name, mut volume) => {
                volume
                    .iter_mut()
                    .flat_map(|volume| &mut volume.node_terms)
                    .for_each(|terms| volumes::normalise(terms));
                cluster.set_volume(name, volume)
            }
            Observation::StorageClass(name, mut class) => {
                class
                    .iter_mut()
                    .flat_map(|class| &mut class.node_terms)
                    .for_each(|terms| volumes::normalise(terms));
                set(&mut cluster.storage.classes, name, class)
            }
            Observation::Namespace(name, labels) => set(&mut cluster.namespaces, name, labels),
            Observation::SavedState(text) => return self.restore(now, &text),
            Observation::SavedStateRead(is_read) => self.set_state_read(is_read),
            Observation::DisruptionFile(policy) => {
                self.stats.disruption_file_invalid = policy.is_none();
                self.pools.changed = true;
                policy.map(|policy| config.disruption = policy).is_some()
            }
            Observation::SchedulingFailure(pod, message) => {
                return self.pending.retries.observe(now, pod, message);
            }
            Observation::Synced | Observation::Forbidden(_) => false,
            Observation::AttachLimits(node, limits) => set(&mut cluster.storage.attach_limits, node, limits),
            Observation::AttachLimitsWatched(is) => {
                cluster.storage.are_limits_watched = is;
                true
            }
            Observation::DeviceClass(name, class) => {
                cluster.devices.set_class(name, class);
                true
            }
            Observation::ResourceSlice(name, slice) => {
                cluster.devices.set_slice(name, slice);
                true
            }
            Observation::DeviceClaim(name, claim) => {
                cluster.devices.set_claim(name, claim);
                true
            }
            Observation::DeviceClaimTemplate(name, claim) => set(&mut cluster.devices.templates, name, claim),
            Observation::DeviceTaintRule(name, rule) => set(&mut cluster.devices.taint_rules, name, rule),
            Observation::DevicesWatched(is) => {
                cluster.devices.is_watched = is;
                true
            }
            Observation::Pool(name, pool) => self.observe_pool(now, name, pool),
            Observation::NodePool(name, pool) => {
                self.pools.changed |= self.pools.karpenter.observe(name, pool.map(|pool| *pool));
                self.pools.changed
            }
            Observation::Gate(result) => {
                self.dirty |= self.fallback.observe(result);
                false
            }
            Observation::NodePoolPrices(prices) => {
                self.pools.karpenter.prices = prices;
                return self.workloads.invalidate();
            }
            Observation::NodeService(name, true) => cluster.load_balancers.services.insert(name),
            Observation::NodeService(name, false) => cluster.load_balancers.services.remove(&name),
            Observation::ServicesWatched(is) => {
                cluster.load_balancers.is_unknown = !is;
                true
            }
            Observation::Reservation(uid, object) => {
                reservations.changed |= set(&mut reservations.objects, uid, object.map(|object| *object));
                true
            }
            Observation::PriorityClass(name, class) => {
                reservations.changed |= set(&mut reservations.priorities, name, class);
                true
            }
            Observation::PodTemplate(name, template) => {
                reservations.changed |=
                    set(&mut reservations.templates, name, template) && !reservations.objects.is_empty();
                reservations.changed
            }
            Observation::LimitRange(name, defaults) => {
                reservations.changed |= set(&mut reservations.limits.defaults, name, defaults);
                cluster.daemon_sets.apply_defaults(&reservations.limits) || !reservations.objects.is_empty()
            }
            Observation::ResourceQuota(name, left) => {
                reservations.changed |=
                    set(&mut reservations.limits.quotas, name, left) && !reservations.objects.is_empty();
                reservations.changed
            }
            Observation::PodGroup(name, least) => set(&mut cluster.gangs, name, least),
        };
        if changed {
            self.invalidate();
        }
    }

    /// Returns whether the pool's spec has changed.
    fn observe_pool(&mut self, now: UnixNanos, name: String, pool: Option<Box<CapacityPool>>) -> bool {
        let known = self.pools.objects.get(&name);
        let is_same = known.zip(pool.as_deref()).is_some_and(|(known, pool)| known.has_spec_of(pool));
        if known.is_none() && pool.is_some() && self.last_plan.is_some() {
            self.pools.created(now, &name);
        }
        // A pool counts even if it is deleted before the next plan.
        self.pools.were_used |= pool.is_none() && self.pools.are_in_use(&self.config);
        self.dirty |= set(&mut self.pools.objects, name, pool.map(|pool| *pool));
        self.pools.changed |= !is_same;
        !is_same
    }
}

/// Stores or removes a value; `true` when that changed the map.
fn set<K: Ord, V: PartialEq>(map: &mut BTreeMap<K, V>, key: K, value: Option<V>) -> bool {
    let changed = map.get(&key) != value.as_ref();
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
    changed
}
