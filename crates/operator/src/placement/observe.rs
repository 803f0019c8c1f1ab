//! Applies the changes that the watches deliver to the model.

use std::collections::BTreeMap;

use bigfleet_types::UnixNanos;

use super::model::cluster::Cluster;
use super::model::{pod_demand, volumes};
use super::{Observation, Placement};

impl Placement {
    /// Applies an object change to the model. The caller handles all other observations.
    pub(crate) fn observe(&mut self, now: UnixNanos, observation: Observation) {
        let Self { config, cluster, pod_demand, .. } = self;
        let changed = match observation {
            Observation::Request(request, Some(pod)) if !request.deleting => {
                let pod = cluster.shared_uid(pod);
                let changed = cluster.requests.put(&request.uid, &request, &pod);
                if changed {
                    self.pending.unreported.request_seen(now, cluster.pods.get(&pod));
                }
                changed && self.touch_pod(&pod)
            }
            Observation::Request(request, _) => return self.request_gone(&request.uid),
            Observation::Node(mut node, status) => {
                self.dirty |= self.steering.observe_node(&mut node);
                let was_unmanaged = pod_demand::is_unmanaged(config, cluster, &node.name);
                let changed = cluster.put_node(now, node.clone(), status);
                if was_unmanaged != pod_demand::is_unmanaged(config, cluster, &node.name) {
                    pod_demand.update_node(now, config, cluster, &node.name);
                }
                changed
            }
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
                cluster.daemon_sets.set(uid, spec)
                    | cluster.daemon_sets.apply_defaults(&self.reservations.limits)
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
            Observation::Input(_) | Observation::Synced | Observation::Forbidden(_) => false,
            other => self.observe_optional(now, other),
        };
        if changed {
            self.invalidate();
        }
    }

    /// Applies a change of a kind that placement can do without. Returns whether it matters.
    fn observe_optional(&mut self, now: UnixNanos, observation: Observation) -> bool {
        let (Cluster { devices, storage, load_balancers, daemon_sets, gangs, .. }, reservations) =
            (&mut self.cluster, &mut self.reservations);
        match observation {
            Observation::AttachLimits(node, limits) => return set(&mut storage.attach_limits, node, limits),
            Observation::AttachLimitsWatched(is) => storage.are_limits_watched = is,
            Observation::DeviceClass(name, class) => devices.set_class(name, class),
            Observation::ResourceSlice(name, slice) => devices.set_slice(name, slice),
            Observation::DeviceClaim(name, claim) => devices.set_claim(name, claim),
            Observation::DeviceClaimTemplate(name, claim) => return set(&mut devices.templates, name, claim),
            Observation::DevicesWatched(is) => devices.is_watched = is,
            Observation::Pool(name, pool) => {
                let known = self.pools.objects.get(&name);
                let is_same = known.zip(pool.as_deref()).is_some_and(|(known, pool)| known.has_spec_of(pool));
                if known.is_none() && pool.is_some() && self.last_plan.is_some() {
                    self.pools.created(now, &name);
                }
                // A pool counts even if it is deleted before the next plan.
                self.pools.were_used |= pool.is_none() && self.pools.are_in_use(&self.config);
                self.dirty |= set(&mut self.pools.objects, name, pool.map(|pool| *pool));
                self.pools.changed |= !is_same;
                return !is_same;
            }
            Observation::NodePool(name, pool) => {
                self.pools.changed |= set(&mut self.pools.node_pools, name, pool.map(|pool| *pool));
                return self.pools.changed;
            }
            Observation::DeviceTaintRule(name, rule) => return set(&mut devices.taint_rules, name, rule),
            Observation::NodeService(name, true) => return load_balancers.services.insert(name),
            Observation::NodeService(name, false) => return load_balancers.services.remove(&name),
            Observation::ServicesWatched(is) => load_balancers.is_unknown = !is,
            Observation::Reservation(uid, object) => {
                reservations.changed |= set(&mut reservations.objects, uid, object.map(|object| *object))
            }
            Observation::PriorityClass(name, class) => {
                reservations.changed |= set(&mut reservations.priorities, name, class)
            }
            Observation::PodTemplate(name, template) => {
                reservations.changed |=
                    set(&mut reservations.templates, name, template) && !reservations.objects.is_empty();
                return reservations.changed;
            }
            Observation::LimitRange(name, defaults) => {
                reservations.changed |= set(&mut reservations.limits.defaults, name, defaults);
                return daemon_sets.apply_defaults(&reservations.limits) || !reservations.objects.is_empty();
            }
            Observation::ResourceQuota(name, left) => {
                reservations.changed |=
                    set(&mut reservations.limits.quotas, name, left) && !reservations.objects.is_empty();
                return reservations.changed;
            }
            Observation::PodGroup(name, least) => return set(gangs, name, least),
            _ => return false,
        }
        true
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
