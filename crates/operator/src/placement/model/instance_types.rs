//! What nobody declares about an instance type, learned from its nodes for each pool and node class: further taints, the
//! labels that kubelets and agents add, and the resources that are reserved.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::TypeAllocatable;
use bigfleet_proto::validate::MAX_TEXT_BYTES;
use bigfleet_types::{ResourceName, Resources, UnixNanos, attributes, is_extended, keys, provider};
use serde::{Deserialize, Serialize};

use super::cluster::{Cluster, INDEXED, NodeState, PodState};
use super::confirmed::Confirmed;
use super::daemon_sets::Shortage;
use super::device_objects::Device;
use super::matching::{self, Taint};
use super::objects::{Labels, PodSpec};
use super::pool::REVISION;
use super::quantities::parse;
use super::volumes::{self, Attachment};
use super::zones::{self, Zones};
use crate::node_annotations::NO_LOAD_BALANCERS;
use crate::node_labels::KUBELET_LABELS;
use crate::node_labels::type_key;
use crate::objects::Node;

/// Taints that an agent removes once a new node is usable; a trailing `/` matches every key of that prefix.
const STARTUP_TAINTS: [&str; 12] = [
    "node.kubernetes.io/not-ready",
    "node.kubernetes.io/unreachable",
    "node.kubernetes.io/network-unavailable",
    "node.cloudprovider.kubernetes.io/uninitialized",
    "node.cluster.x-k8s.io/uninitialized",
    "node.cilium.io/agent-not-ready",
    "ebs.csi.aws.com/agent-not-ready",
    "efs.csi.aws.com/agent-not-ready",
    "cni.istio.io/not-ready",
    "readiness.k8s.io/",
    "startup-taint.cluster-autoscaler.kubernetes.io/",
    "ignore-taint.cluster-autoscaler.kubernetes.io/",
];
/// The prefixes of taints that describe the state of one node.
const STATE_TAINTS: [&str; 7] = [
    super::io::SHUTDOWN_TAINT,
    "node.kubernetes.io/",
    "node.cloudprovider.kubernetes.io/shutdown",
    "ToBeDeletedByClusterAutoscaler",
    "karpenter.sh/disrupted",
    "aws-node-termination-handler/",
    "cloud.google.com/impending-node-termination",
];
/// How long after its node has gone a taint that only that node had is no longer trusted.
const DOUBT_AFTER: Duration = Duration::from_secs(300);

/// The properties of one instance type, as observed on its latest node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Facts {
    allocatable: BTreeMap<String, String>,
    /// The provider's declared resources minus the allocatable ones.
    reserved: BTreeMap<String, String>,
    /// The total requests of its static pods, and of the per-node pods of controllers that are not watched.
    static_pods: BTreeMap<String, String>,
    /// By its provider and its pool.
    pub(crate) declared_labels: Labels,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    declared_taints: Vec<Taint>,
    /// The keys among `node_labels` that an agent added after a node had joined.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    late_labels: BTreeSet<String>,
    /// The labels that the node has and the provider does not declare.
    pub(crate) node_labels: Labels,
    pub(crate) taints: Vec<Taint>,
    /// Whether the previous node of the type joined with the same taints.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    taints_repeated: bool,
    /// Since when the type has had no healthy node.
    #[serde(skip)]
    absent_since: Option<UnixNanos>,
    /// Whether its DaemonSet and static pods would not fit on an empty node, as of [`InstanceTypes::check_sizes`].
    #[serde(skip)]
    pub(crate) is_too_small: bool,
    confirmed_unix_nanos: Confirmed,
    #[serde(with = "shared_devices", skip_serializing_if = "Vec::is_empty")]
    pub(crate) devices: Vec<Arc<Device>>,
    /// By CSI driver.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) attach_limits: BTreeMap<String, u32>,
}

mod shared_devices {
    use serde::{Deserialize as _, Deserializer, Serializer};

    use super::{Arc, Device};

    pub(super) fn serialize<S: Serializer>(
        devices: &[Arc<Device>],
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(devices.iter().map(|device| &**device))
    }

    pub(super) fn deserialize<'d, D: Deserializer<'d>>(
        deserializer: D,
    ) -> Result<Vec<Arc<Device>>, D::Error> {
        Ok(Vec::<Device>::deserialize(deserializer)?.into_iter().map(Arc::new).collect())
    }
}

/// Under which the facts of machines with these labels are stored. Without a pool and a node class it is the type.
pub(crate) fn facts_key(labels: &Labels, pool: Option<&str>) -> Option<String> {
    let name = labels.get(type_key(labels))?;
    Some(match (pool.unwrap_or_default(), labels.get(keys::NODE_CLASS).map_or("", String::as_str)) {
        ("", "") => name.clone(),
        (pool, class) => format!("{name} {pool} {class}"),
    })
}

impl Facts {
    /// A label that is declared for its machines.
    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        self.declared_labels.get(key).map(String::as_str)
    }

    /// The name of its instance type among those of all providers.
    pub(crate) fn name(&self) -> &str {
        self.label(type_key(&self.declared_labels)).unwrap_or_default()
    }

    /// Whether its nodes have a resource as allocatable.
    pub(crate) fn lists(&self, resource: &str) -> bool {
        self.allocatable.contains_key(resource)
    }

    /// Whether an empty node could attach these volumes.
    pub(crate) fn attaches(&self, volumes: &BTreeSet<Attachment<'_>>) -> bool {
        self.attach_limits
            .iter()
            .all(|(driver, limit)| volumes.iter().filter(|(own, _)| own == driver).count() <= *limit as usize)
    }

    /// Whether its taints may have been those of one faulty node, so that another is worth trying.
    pub(crate) fn are_taints_in_doubt(&self, now: UnixNanos) -> bool {
        !self.taints_repeated && self.absent_since.is_some_and(|since| now.since(since) >= DOUBT_AFTER)
    }

    /// Whether a `DaemonSet` holds one of a pod's host ports on nodes of this type.
    pub(crate) fn has_port_conflict(&self, cluster: &Cluster, spec: &PodSpec) -> bool {
        let mut sets = cluster.daemon_sets.templates();
        sets.any(|set| matching::ports_conflict(spec, set) && matching::allows(set, &self.sample_node()))
    }

    fn sample_node(&self) -> Node {
        let labels = self.declared_labels.iter().chain(&self.node_labels);
        let labels = labels.map(|(key, value)| (key.clone(), value.clone())).collect();
        Node { labels, taints: [&self.taints[..], &self.declared_taints].concat(), ..Node::default() }
    }

    /// Its node as far as it is known before the first one has joined.
    fn predicted_node(&self) -> Node {
        let mut node = Node { taints: self.declared_taints.clone(), ..self.sample_node() };
        node.labels.retain(|key, _| self.declared_labels.contains_key(key) || is_kubelet_label(key));
        node
    }
}

/// A healthy node and what its provider declares.
pub(crate) struct Sample<'a> {
    pub(crate) node: &'a NodeState,
    pub(crate) object: &'a Node,
    /// With those of its pool.
    pub(crate) labels: Labels,
    pub(crate) taints: Vec<Taint>,
    pub(crate) resources: &'a Resources,
    /// Whether it has an earlier template of its pool, so that its taints and labels say nothing about the next node.
    pub(crate) is_outdated: bool,
}

impl Sample<'_> {
    fn key(&self) -> Option<String> {
        facts_key(&self.labels, self.labels.get(keys::POOL).map(String::as_str))
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct InstanceTypes {
    pub(crate) types: BTreeMap<String, Facts>,
    /// Keys of taints that were seen to disappear from a new node.
    startup_taints: BTreeSet<String>,
    #[serde(skip_serializing_if = "Zones::is_empty")]
    pub(crate) zones: Zones,
    /// When this process found that the bootstrap data had changed.
    #[serde(skip)]
    bootstrap_changed: Option<UnixNanos>,
    /// The keys of the pools' `startupTaints`.
    #[serde(skip)]
    pub(crate) declared_startup_taints: BTreeSet<String>,
}

impl InstanceTypes {
    /// Whether a new node with this taint is still starting.
    pub(crate) fn is_startup_taint(&self, key: &str) -> bool {
        let is_key = |known: &&str| if known.ends_with('/') { key.starts_with(known) } else { *known == key };
        STARTUP_TAINTS.iter().any(is_key)
            || self.startup_taints.contains(key)
            || self.declared_startup_taints.contains(key)
    }

    /// Whether a taint is a property of the instance type rather than the state of one node.
    pub(crate) fn is_type_taint(&self, taint: &Taint) -> bool {
        matching::is_enforced(taint)
            && !STATE_TAINTS.iter().any(|prefix| taint.0.starts_with(prefix))
            && !self.is_startup_taint(&taint.0)
    }

    /// Records that a taint was removed from a new node. It then excludes no type, and later nodes count as
    /// joining until it is removed.
    pub(crate) fn learn_startup_taint(&mut self, key: &str) {
        if self.startup_taints.insert(key.to_owned()) {
            tracing::info!(
                taint = key,
                "a taint was removed from a new node; treating it as a start-up taint from now on"
            );
        }
        self.types.values_mut().for_each(|facts| facts.taints.retain(|taint| taint.0 != key));
    }

    /// Whether a node registered before the bootstrap data changed, so that it says nothing about the next one.
    pub(crate) fn has_old_bootstrap(&self, node: &NodeState) -> bool {
        Some(node.status.created) < self.bootstrap_changed
    }

    /// Records a node that has just joined.
    pub(crate) fn joined(&mut self, now: UnixNanos, cluster: &Cluster, sample: &Sample<'_>) {
        self.zones.confirm(now, &sample.labels, &sample.object.labels);
        let Some(name) = sample.key() else { return };
        // A kubelet that takes over an existing Node does not change its taints or labels.
        if sample.is_outdated || self.has_old_bootstrap(sample.node) {
            return self.confirm(now, cluster, sample, false);
        }
        // A learned start-up taint that is still present after the node has joined was misclassified.
        self.startup_taints.retain(|key| sample.object.taints.iter().all(|taint| taint.0 != *key));
        let mut facts = label_facts(sample, |_| true);
        let undeclared = sample.object.taints.iter().filter(|taint| !sample.taints.contains(taint));
        facts.taints = undeclared.filter(|taint| self.is_type_taint(taint)).cloned().collect();
        if let Some(known) = self.types.remove(&name) {
            facts.late_labels =
                known.late_labels.into_iter().filter(|key| facts.node_labels.contains_key(key)).collect();
            facts.taints_repeated = !facts.taints.is_empty() && facts.taints == known.taints;
            (facts.allocatable, facts.confirmed_unix_nanos) = (known.allocatable, known.confirmed_unix_nanos);
            if cluster.devices.on_node(&sample.node.name).next().is_none() {
                facts.devices = known.devices;
            }
        }
        self.types.insert(name, facts);
        self.confirm(now, cluster, sample, false);
    }

    /// Updates a type from its newest node. Taints and custom labels may have been set by hand, so labels are
    /// added only while the node `is_new`, and taints never.
    pub(crate) fn confirm(&mut self, now: UnixNanos, cluster: &Cluster, sample: &Sample<'_>, is_new: bool) {
        let Some(name) = sample.key() else { return };
        let standard = || label_facts(sample, |key| key.starts_with("topology.") || is_kubelet_label(key));
        let is_new = is_new && !sample.is_outdated && !self.has_old_bootstrap(sample.node);
        let facts = self.types.entry(name).or_insert_with(standard);
        if is_new {
            let late =
                label_facts(sample, |key| !facts.node_labels.contains_key(key) && key != NO_LOAD_BALANCERS);
            facts.late_labels.extend(late.node_labels.keys().cloned());
            facts.node_labels.extend(late.node_labels);
        }
        let allocatable = &sample.node.status.allocatable;
        let missing = |name| (ResourceName::new(name), sample.resources.get(name) - allocatable.get(name));
        let is_static = |pod: &&PodState| {
            pod.template.is_per_node()
                && pod.pod.deletion.is_none()
                && !cluster.daemon_sets.contains(pod.workload())
        };
        let mirrors = cluster.pods_on(sample.node).filter(is_static);
        // A device that fails on one node says nothing about the next.
        let before = parse(&facts.allocatable).unwrap_or_default();
        let devices = before.iter().filter(|(name, _)| is_extended(name.as_str()));
        let devices =
            devices.map(|(name, amount)| (name.clone(), amount.min(sample.resources.get(name.as_str()))));
        facts.allocatable = allocatable.max(&Resources::from_amounts(devices)).to_strings();
        facts.reserved = Resources::from_amounts(INDEXED.map(missing)).to_strings();
        facts.static_pods =
            mirrors.fold(Resources::EMPTY, |sum, pod| sum.add(&pod.template.size)).to_strings();
        facts.taints.retain(|taint| sample.object.taints.contains(taint) && !sample.taints.contains(taint));
        facts.confirmed_unix_nanos.renew(now);
        // A driver that restarts withdraws its devices and its limit for a while.
        let devices =
            Vec::from_iter(cluster.devices.on_node(&sample.node.name).map(|one| one.device.clone()));
        if devices.len() >= facts.devices.len() {
            facts.devices = devices;
        }
        facts
            .attach_limits
            .extend(cluster.storage.attach_limits.get(&*sample.node.name).cloned().unwrap_or_default());
    }

    /// Forgets the taints and custom labels of all types, which come from the bootstrap data. Sizes are kept as the
    /// best estimate until the next node joins.
    pub(crate) fn forget_bootstrap_facts(&mut self, now: UnixNanos) {
        self.bootstrap_changed = Some(now);
        for facts in self.types.values_mut() {
            facts.taints.clear();
            facts.late_labels.clear();
            facts.node_labels.retain(|key, _| key.starts_with("topology.") || is_kubelet_label(key));
        }
    }

    /// Forgets the facts of pools whose template is no longer the one that `is_current` accepts, given name and revision.
    pub(crate) fn forget_changed_pools(&mut self, is_current: impl Fn(&str, &str) -> bool) {
        let is_kept = |facts: &Facts| {
            facts
                .label(keys::POOL)
                .zip(facts.label(REVISION))
                .is_none_or(|(pool, revision)| is_current(pool, revision))
        };
        self.types.retain(|_, facts| is_kept(facts));
    }

    /// Ages the facts of the types that have no healthy node.
    pub(crate) fn expire(&mut self, now: UnixNanos, has_node: impl Fn(&str) -> bool) {
        for (name, facts) in self.types.iter_mut().filter(|(_, facts)| !facts.taints.is_empty()) {
            facts.absent_since = (!has_node(name)).then(|| facts.absent_since.unwrap_or(now));
        }
        self.types.retain(|_, facts| !facts.confirmed_unix_nanos.is_expired(now));
        self.zones.expire(now);
    }

    /// Finds the types that cannot hold their DaemonSets. The shard misses those for pods that do not request the
    /// resource, so it would replace such a node with another of its type.
    pub(crate) fn check_sizes(&mut self, cluster: &Cluster) {
        for facts in self.types.values_mut() {
            let node = facts.sample_node();
            let sets = cluster.daemon_sets.requests(|set| matching::allows(set, &node));
            let requested = sets.add(&parse(&facts.static_pods).unwrap_or_default());
            let allocatable = parse(&facts.allocatable).unwrap_or_default();
            facts.is_too_small = Shortage::of(&requested, &allocatable).is_some();
        }
    }

    /// What volumes request in a unit. Drivers without a known limit are left out.
    pub(crate) fn attach_requests<'v>(&self, volumes: impl IntoIterator<Item = Attachment<'v>>) -> Resources {
        let is_limited =
            |driver: &&str| self.types.values().any(|facts| facts.attach_limits.contains_key(*driver));
        volumes::as_resources(
            volumes.into_iter().map(|(driver, _)| driver).filter(is_limited).map(|driver| (driver, 1)),
        )
    }

    pub(crate) fn has_named_provider(&self) -> bool {
        self.types.values().any(|facts| facts.declared_labels.contains_key(keys::PROVIDER_TYPE))
    }

    /// Whether a new node lacks a CSI driver or DRA devices that its type has had, or that its provider declares.
    pub(crate) fn awaits_drivers(&self, cluster: &Cluster, sample: &Sample<'_>) -> bool {
        let (facts, name) = (sample.key().and_then(|key| self.types.get(&key)), &*sample.node.name);
        let (devices, limits) = (&cluster.devices, cluster.storage.attach_limits.get(name));
        let mut drivers = facts
            .iter()
            .filter(|_| cluster.storage.are_limits_watched)
            .flat_map(|facts| facts.attach_limits.keys());
        let expected = devices.count(facts.iter().flat_map(|facts| &facts.devices)).max(sample.resources);
        let present = devices.published_resources(name).max(&sample.node.status.allocatable);
        // Otherwise a type would be ruled out because one of its two drivers starts later.
        let lacks_companion = || {
            let mut wanted = cluster.pending_pods().flat_map(|pod| devices.companions(&pod.pod.spec));
            facts.is_none()
                && sample.resources.iter().any(|(name, _)| is_extended(name.as_str()))
                && wanted.any(|name| present.get(name.as_str()) == 0)
        };
        lacks_companion()
            || drivers.any(|driver| limits.is_none_or(|limits| !limits.contains_key(driver)))
            || devices.resources().into_iter().any(|name| expected.get(name) > 0 && present.get(name) == 0)
    }

    /// Whether a new node lacks a label that a pending pod selects, and that its type's last node got late.
    pub(crate) fn awaits_labels(&self, cluster: &Cluster, sample: &Sample<'_>) -> bool {
        let late = sample
            .key()
            .and_then(|key| self.types.get(&key))
            .into_iter()
            .flat_map(|facts| &facts.late_labels);
        late.filter(|key| !sample.object.labels.contains_key(*key))
            .any(|key| cluster.pending_pods().any(|pod| matching::selects_by(&pod.pod.spec, key)))
    }

    /// The types for the node report. Rows have all the overhead that declared labels and taints imply.
    pub(crate) fn report(&self, cluster: &Cluster) -> Vec<TypeAllocatable> {
        let report = |facts: &Facts| {
            let node = facts.sample_node();
            let plain = facts.predicted_node();
            let sets = &cluster.daemon_sets;
            let own = sets.requests(|set| matching::allows(set, &node) && !matching::allows(set, &plain));
            // Every row subtracts these, so they are added back for a type whose nodes keep them off.
            let repelled =
                sets.requests(|set| matching::allows(set, &plain) && !matching::allows(set, &node));
            let class = facts.label(keys::NODE_CLASS).unwrap_or_default();
            // Facts come from a ConfigMap too, and a malformed one must not get the roll-up refused.
            Some(TypeAllocatable {
                instance_type: provider::type_in_class(facts.name(), class).into_owned(),
                allocatable: parse(&facts.allocatable)
                    .filter(|all| !all.is_empty())?
                    .add(&repelled)
                    .max(&cluster.devices.count(facts.devices.iter()))
                    .max(&volumes::as_resources(
                        facts.attach_limits.iter().map(|(driver, limit)| (&**driver, *limit)),
                    ))
                    .to_strings(),
                overhead: own.add(&parse(&facts.static_pods)?).to_strings(),
                reserved: parse(&facts.reserved)?.to_strings(),
            })
        };
        let named = self.types.values().filter(|facts| !facts.name().is_empty());
        let mut all =
            Vec::from_iter(named.filter_map(report).filter(|one| one.instance_type.len() <= MAX_TEXT_BYTES));
        // The shard has one size for a type in a node class, so of several pools it gets the smallest.
        all.sort_by_cached_key(|one| {
            let room = parse(&one.allocatable)
                .zip(parse(&one.overhead))
                .map(|(all, taken)| all.saturating_sub(&taken));
            (one.instance_type.clone(), room.map(|room| INDEXED.map(|name| room.get(name))))
        });
        all.dedup_by(|later, first| later.instance_type == first.instance_type);
        all
    }
}

fn is_kubelet_label(key: &str) -> bool {
    KUBELET_LABELS.iter().any(|(known, _)| *known == key)
}

fn label_facts(sample: &Sample<'_>, wanted: impl Fn(&str) -> bool) -> Facts {
    let per_node = |key: &str| {
        [keys::HOSTNAME, keys::MACHINE_ID, keys::MACHINE_HASH].contains(&key) || zones::is_zone_key(key)
    };
    let is_derived = |key: &str| {
        sample.labels.contains_key(keys::POOL)
            && !is_kubelet_label(key)
            && attributes::is_key(&attributes::canonical(key))
    };
    let mut node_labels = sample.object.labels.clone();
    node_labels.retain(|key, _| {
        wanted(key) && !per_node(key) && !is_derived(key) && !sample.labels.contains_key(key)
    });
    // Rows account for the DaemonSets that select attributes, and the stored state has to fit into a ConfigMap.
    let mut declared_labels = sample.labels.clone();
    declared_labels.retain(|key, _| !is_derived(key));
    Facts { declared_labels, declared_taints: sample.taints.clone(), node_labels, ..Facts::default() }
}
