//! Gives each node the labels, annotations and taints of its pool, and lets pools adopt the nodes that have none, or whose
//! pool is deleted.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::{self as wire, BootstrapRequest};
use bigfleet_types::attributes::Hardware;
use bigfleet_types::{MachineId, UnixNanos, keys};

use crate::node_annotations::{ADOPTED, print_time};
use crate::node_labels;
use crate::objects::Node;
use crate::placement::model::cluster::Cluster;
use crate::placement::model::instance_types::InstanceTypes;
use crate::placement::model::io::{Effect, NodePatch, STEERING_TAINT};
use crate::placement::model::machines::{Binding, Health, Machine, Machines};
use crate::placement::model::matching::{Taint, is_enforced, parse_taints};
use crate::placement::model::objects::Labels;
use crate::placement::model::pool::{Pool, REVISION};
use crate::placement::model::pools::{PoolState, Pools};

/// A patch is sent again if the watch has not shown it after this time.
const REPEAT_AFTER: Duration = Duration::from_secs(10);
/// Karpenter's manual has users put this taint into their user data, because Karpenter removes it once it has labelled the Node.
const UNREGISTERED_TAINT: &str = "karpenter.sh/unregistered";

/// Adds what a machine's pool and provider declare to its request for bootstrap data.
///
/// # Errors
/// Its pool is unknown or invalid.
pub(crate) fn complete_bootstrap(
    pools: &Pools,
    request: &BootstrapRequest,
) -> Result<BootstrapRequest, String> {
    let mut request = request.clone();
    let mut taints = Vec::from_iter(parse_taints(&request.labels.remove(keys::TAINTS).unwrap_or_default()));
    if let Some(name) = request.labels.get(keys::POOL) {
        let pool = &pools.get(Some(name)).ok_or_else(|| format!("the pool {name} is gone or invalid"))?.spec;
        request.labels.extend(pool.labels.clone());
        // A kubelet sets no annotations, and a node without this label gets them with it.
        request
            .labels
            .extend(pool.annotations.is_empty().then(|| (REVISION.to_owned(), pool.revision.clone())));
        taints.extend(pool.taints.iter().chain(&pool.startup_taints).cloned());
    }
    request.taints.extend(taints.into_iter().map(|(key, value, effect)| wire::Taint { key, value, effect }));
    Ok(request)
}

#[derive(Debug, Default)]
pub(crate) struct Membership {
    /// The machines whose nodes lack something of their pool, with the node and the time of the last patch.
    patched: BTreeMap<MachineId, (Arc<str>, UnixNanos)>,
}

fn attributes(machine: &Machine, node: &Node) -> Labels {
    let hardware = Hardware::new(machine.label(keys::INSTANCE_TYPE).unwrap_or_default(), &machine.resources);
    hardware
        .labels(|key| machine.label(key).or(node.labels.get(key).map(String::as_str)))
        .into_iter()
        .collect()
}

/// The value of [`ADOPTED`]. The stored time of a binding has whole seconds.
fn binding_time(machine: &Machine) -> String {
    print_time(UnixNanos(machine.bound_at.0 - machine.bound_at.0.rem_euclid(1_000_000_000)))
}

/// Whether a node has the labels and taints that a pool would have given it, and no other lasting taint.
fn has_template(pools: &Pools, pool: &Pool, machine: &Machine, node: &Node, types: &InstanceTypes) -> bool {
    let is_lasting = |taint: &&Taint| types.is_type_taint(taint) && taint.0 != STEERING_TAINT;
    let declared = pools.declared_taints(Some(&pool.name), &machine.labels);
    let mut labels =
        pool.labels.iter().filter(|(key, _)| ![keys::POOL, keys::POOL_KARPENTER].contains(&&***key));
    labels.all(|(key, value)| node.labels.get(key) == Some(value))
        && pool.taints.iter().filter(|taint| is_enforced(taint)).all(|taint| node.taints.contains(taint))
        && node.taints.iter().filter(is_lasting).all(|taint| declared.contains(taint))
}

/// The first pool that could have made a node. One with the node's own template comes first, as after a rename.
fn matching_pool<'p>(
    pools: &'p Pools,
    machine: &Machine,
    node: &Node,
    types: &InstanceTypes,
) -> Option<&'p Pool> {
    let derived = attributes(machine, node);
    let allowing = pools.valid.iter().filter(|pool| pool.is_met_by(&machine.labels, node, &derived));
    let mut allowing = allowing.map(|pool| &*pool.spec);
    let same = allowing.clone().find(|pool| node.labels.get(REVISION) == Some(&pool.revision));
    same.or_else(|| allowing.find(|pool| has_template(pools, pool, machine, node, types)))
}

/// The pool of a machine that has a node: its present one, the one that has adopted the node earlier, or one that does so now.
fn pool_of(pools: &Pools, machine: &Machine, node: &Node, types: &InstanceTypes) -> Option<Arc<str>> {
    // A host that Karpenter has launched stays in the pool of its NodePool, whatever template it has.
    if let Some(name) = node_labels::node_pool(node) {
        return machine.pool.clone().filter(|own| **own == *name).or_else(|| Some(name.into()));
    }
    let labelled = node.labels.get(keys::POOL).map(String::as_str);
    let exists = |name: &&str| !pools.is_deleted(name);
    let adopted =
        labelled.filter(|_| node.annotations.get(ADOPTED).is_some_and(|at| *at == binding_time(machine)));
    // The adopting pool comes first, because the name that the machine was bought for may be in use again.
    let mut known = [adopted, machine.pool.as_deref(), labelled].into_iter().flatten();
    if let Some(name) = known.find(exists) {
        return machine.pool.clone().filter(|own| **own == *name).or_else(|| Some(name.into()));
    }
    let deleted = machine.pool.clone().or_else(|| labelled.map(Arc::from));
    // A machine of a deleted pool must have its next one when it joins, or for a moment it would count against no limit.
    let may_join = deleted.is_some() || machine.health == Health::Healthy;
    let found = may_join.then(|| matching_pool(pools, machine, node, types)).flatten();
    found.map(|pool| pool.name.clone()).or(deleted)
}

/// What a node lacks. A node that has been completed once is left alone, so a changed template only makes it drift.
fn patch(
    (pools, pool): (&Pools, &PoolState),
    machine: &Machine,
    node: &Node,
    has_pods: bool,
) -> Option<NodePatch> {
    let (pool, revision) = (&pool.spec, node.labels.get(REVISION));
    let is_complete =
        revision.is_some() && node.labels.get(keys::POOL).is_some_and(|name| **name == *pool.name);
    let unregistered =
        Vec::from_iter(node.taints.iter().filter(|taint| taint.0 == UNREGISTERED_TAINT).cloned());
    if is_complete && (machine.health != Health::Joining || has_pods || revision != Some(&pool.revision)) {
        return (!unregistered.is_empty()).then(|| NodePatch {
            node: node.name.clone(),
            uid: node.uid.clone(),
            removed_taints: unregistered,
            ..NodePatch::default()
        });
    }
    let mut labels =
        if machine.label(keys::POOL).is_some() { machine.labels.clone() } else { attributes(machine, node) };
    // The node's own value, such as its name for the zone, is the one that its pods know.
    labels.retain(|key, _| {
        !node.labels.contains_key(key) && !node_labels::CONTROL_PLANE_KEYS.contains(&&**key)
    });
    labels.extend(pool.labels.clone().into_iter().chain([(REVISION.to_owned(), pool.revision.clone())]));
    labels.retain(|key, value| node_labels::is_valid(key, value) && node.labels.get(key) != Some(value));
    let mut patch = remove_earlier_pool(pools, pool, machine, node);
    let kept = || node.taints.iter().filter(|taint| !patch.removed_taints.contains(taint));
    let is_missing = |taint: &&Taint| !kept().any(|own| (&own.0, &own.2) == (&taint.0, &taint.2));
    // A `NoExecute` taint would evict the pods that are already there.
    let taints = pool.taints.iter().filter(|taint| !has_pods || taint.2 != "NoExecute").filter(is_missing);
    let added_taints = Vec::from_iter(taints.cloned());
    patch.labels.extend(labels.into_iter().map(|(key, value)| (key, Some(value))));
    let mut annotations = pool.annotations.clone();
    if machine.label(keys::POOL).is_some_and(|name| *name != *pool.name) {
        annotations.insert(ADOPTED.to_owned(), binding_time(machine));
    }
    let has_changes = !patch.labels.is_empty() || !added_taints.is_empty() || !unregistered.is_empty();
    patch.removed_taints.extend(unregistered);
    has_changes.then(|| NodePatch {
        node: node.name.clone(),
        uid: node.uid.clone(),
        annotations,
        added_taints,
        ..patch
    })
}

/// Removes what another pool has set. A reused host may get its old Node back, and its kubelet then changes no taint.
fn remove_earlier_pool(pools: &Pools, pool: &Pool, machine: &Machine, node: &Node) -> NodePatch {
    let name = node.labels.get(keys::POOL).filter(|name| ***name != *pool.name);
    let Some(PoolState { spec: earlier, .. }) = pools.get(name.map(String::as_str)) else {
        return NodePatch::default();
    };
    let declared = pools.declared_taints(Some(&pool.name), &machine.labels);
    let labels = earlier
        .labels
        .keys()
        .filter(|key| !pool.labels.contains_key(*key) && !machine.labels.contains_key(*key));
    let annotations = earlier.annotations.keys().filter(|key| !pool.annotations.contains_key(*key));
    NodePatch {
        labels: labels.map(|key| (key.clone(), None)).collect(),
        removed_annotations: annotations.cloned().collect(),
        removed_taints: earlier.taints.iter().filter(|taint| !declared.contains(taint)).cloned().collect(),
        ..NodePatch::default()
    }
}

impl Membership {
    pub(crate) fn is_idle(&self) -> bool {
        self.patched.is_empty()
    }

    /// Whether a node still lacks something of its pool.
    pub(crate) fn is_incomplete(&self, node: &str) -> bool {
        self.patched.values().any(|(name, _)| **name == *node)
    }

    /// Checks the machines that have changed or are not complete, or with `all` every one.
    pub(crate) fn update(
        &mut self,
        now: UnixNanos,
        (pools, cluster, types): (&Pools, &Cluster, &InstanceTypes),
        (machines, all): (&mut Machines, bool),
        effects: &mut Vec<Effect>,
    ) {
        let mut before = std::mem::take(&mut self.patched);
        if all {
            machines.changed.extend(machines.all.keys().cloned());
        }
        machines.changed.extend(before.keys().chain(&machines.unsettled).cloned());
        for id in machines.changed.iter().filter(|_| pools.were_used) {
            let Some(machine) = machines.all.get_mut(id) else { continue };
            let Some((state, node)) = machine.node.as_deref().and_then(|name| cluster.node(name)) else {
                continue;
            };
            machine.pool = pool_of(pools, machine, node, types);
            let pool = pools.get(machine.pool.as_deref()).filter(|_| machine.binding != Binding::Draining);
            if let Some(patch) =
                pool.and_then(|pool| patch((pools, pool), machine, node, cluster.has_workload(state)))
            {
                let sent = before.remove(id).filter(|(_, at)| now.since(*at) < REPEAT_AFTER);
                effects.extend(sent.is_none().then_some(Effect::PatchNode(patch)));
                self.patched.insert(id.clone(), sent.unwrap_or((state.name.clone(), now)));
            }
        }
    }
}
