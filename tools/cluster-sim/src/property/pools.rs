//! What the checks need to know of CapacityPools, and the checks of their limits and minimums.

use std::collections::BTreeSet;
use std::time::Duration;

use bigfleet_types::{MachineState, keys};
use k8s_openapi::api::core::v1::Taint;
use serde_json::Value;

use super::scenario::Step;
use super::{Rule, Violation};
use crate::coverage::Excuse;
use crate::kube::Cluster;
use crate::kube::amounts::milli;
use crate::kube::objects::{Node, Pod};
use crate::provider::Slot;
use crate::world::World;

pub(super) const KIND: &str = "CapacityPool";
pub(super) const ARCH: &str = "kubernetes.io/arch";
pub(super) const BURSTABLE: &str = "bigfleet.lucy.sh/instance-burstable";

/// What a machine's provider declares for a key, or else what its type implies.
fn attribute<'a>(slot: &'a Slot, key: &str) -> Option<&'a str> {
    let is_burstable = matches!(slot.class.name.as_bytes(), [b't', b'0'..=b'9', ..]);
    slot.machine.attribute(key).or(match key {
        ARCH => Some("amd64"),
        BURSTABLE if is_burstable => Some("true"),
        _ => None,
    })
}

/// The cluster whose pools a step changes.
pub(super) fn changed_by(step: &Step) -> Option<usize> {
    match step {
        Step::Manifest(cluster, object) if object["kind"] == KIND => Some(*cluster),
        Step::Kubectl(cluster, command) if command.contains("capacitypool") => Some(*cluster),
        _ => None,
    }
}

/// A pool of the kind that scenarios have. The only invalid ones differ from their last valid spec in their budgets, which
/// are not read here. So that spec stays in force for the checks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Pool<'a> {
    pub(super) name: &'a str,
    spec: &'a Value,
}

impl<'a> Pool<'a> {
    /// The pools that may buy; one `None` for a cluster that has never had a pool.
    pub(super) fn all(cluster: &'a Cluster) -> Vec<Option<Self>> {
        let pools = cluster.others_of(KIND).map(|(name, object)| Some(Self { name, spec: &object["spec"] }));
        if cluster.has_had(KIND) { pools.collect() } else { vec![None] }
    }

    /// The pool of a bound machine, unless that has been deleted.
    pub(super) fn of(world: &'a World, slot: &'a Slot) -> Option<Self> {
        let name = name_of(world, slot)?;
        Some(Self { name, spec: &world.sites[slot.cluster()?].cluster.other(KIND, name)?["spec"] })
    }

    pub(super) fn minimum(self) -> usize {
        self.spec["minNodes"].as_u64().and_then(|nodes| usize::try_from(nodes).ok()).unwrap_or(0)
    }

    pub(super) fn weight(self) -> i64 {
        self.spec["weight"].as_i64().unwrap_or(0)
    }

    /// Whether only pods that request a device may get a machine that has one.
    pub(super) fn saves_accelerators(self) -> bool {
        self.spec["accelerators"] == "OnRequest"
    }

    pub(super) fn is_limited(self) -> bool {
        self.spec["limits"].is_object()
    }

    pub(super) fn replaces_drifted(self) -> bool {
        self.spec["disruption"]["drift"] == true
    }

    pub(super) fn termination_grace(self) -> Option<Duration> {
        bigfleet_types::duration::parse(self.spec["template"]["spec"]["terminationGracePeriod"].as_str()?)
            .ok()
    }

    /// Its machines, except those that are leaving or whose node is cordoned, unless that was `by_user`.
    fn staying_machines(self, world: &World, at: usize, by_user: &BTreeSet<String>) -> usize {
        let is_cordoned = |slot: &Slot| {
            slot.joined_node()
                .filter(|node| !by_user.contains(*node))
                .and_then(|node| world.sites[at].cluster.nodes.get(node))
                .is_some_and(Node::is_cordoned)
        };
        let own = world.provider.bound_to(at).filter(|slot| name_of(world, slot) == Some(self.name));
        own.filter(|slot| slot.machine.state != MachineState::Draining && !is_cordoned(slot)).count()
    }

    /// Whether a machine may be one of those that make up the minimum. The operator prefers nodes that have pods, and then
    /// cheap ones. It counts due nodes last.
    pub(super) fn may_keep(
        self,
        world: &World,
        at: usize,
        slot: &Slot,
        is_due: impl Fn(&str) -> bool,
    ) -> bool {
        let cluster = &world.sites[at].cluster;
        let rank = |slot: &Slot| {
            let node =
                slot.joined_node().filter(|node| cluster.nodes.get(*node).is_some_and(Node::is_ready))?;
            let is_empty = !cluster.pods_on(node).any(|pod| pod.is_workload() && !pod.is_overdue(world.now));
            Some((is_empty, slot.machine.price))
        };
        let own = world.provider.bound_to(at).filter(|other| name_of(world, other) == Some(self.name));
        let current = own.filter(|other| !other.joined_node().is_some_and(&is_due));
        self.minimum() > 0
            && current.filter_map(rank).filter(|other| Some(*other) < rank(slot)).count() < self.minimum()
    }

    /// Whether a working node whose pool was deleted meets this pool's requirements, labels and taints, and no other pool's
    /// requirements.
    fn is_only_home_of(self, world: &World, at: usize, slot: &Slot) -> bool {
        let cluster = &world.sites[at].cluster;
        let Some(node) = slot.joined_node().and_then(|node| cluster.nodes.get(node)) else { return false };
        let mut homes = Pool::all(cluster).into_iter().flatten().filter(|pool| pool.allows(slot));
        node.is_ready()
            && node.taints() == self.taints()
            && self.labels().all(|(key, value)| node.label(&key) == Some(&value))
            && is_orphan(world, at, slot)
            && homes.next().is_some_and(|pool| pool.name == self.name)
            && homes.next().is_none()
    }

    pub(super) fn labels(self) -> impl Iterator<Item = (String, String)> {
        let labels = self.spec["template"]["metadata"]["labels"].as_object().into_iter().flatten();
        labels.filter_map(|(key, value)| Some((key.clone(), value.as_str()?.to_owned())))
    }

    pub(super) fn taints(self) -> Vec<Taint> {
        serde_json::from_value(self.spec["template"]["spec"]["taints"].clone()).unwrap_or_default()
    }

    pub(super) fn allows(self, slot: &Slot) -> bool {
        self.spec["template"]["spec"]["requirements"].as_array().into_iter().flatten().all(|one| {
            let value = one["key"].as_str().and_then(|key| attribute(slot, key));
            let is_listed =
                one["values"].as_array().into_iter().flatten().any(|listed| listed.as_str() == value);
            is_listed == (one["operator"] == "In")
        })
    }

    /// How many machines like `slot` may be demanded of the pool. Only a Node shows an adoption, so a machine whose Node
    /// was deleted may still count.
    pub(super) fn certain_room(self, world: &World, at: usize, slot: &Slot) -> i64 {
        let is_deleted = |name: String| !world.sites[at].cluster.nodes.contains_key(&name);
        self.room(world, (at, slot), |_| true, |other| other.node().is_some_and(is_deleted))
    }

    /// How many machines like `slot` the limits leave room for. It is negative if they are exceeded. `is_adopted` selects the
    /// machines without a pool that count too.
    fn room(
        self,
        world: &World,
        (at, slot): (usize, &Slot),
        counts: impl Fn(&Slot) -> bool,
        is_adopted: impl Fn(&Slot) -> bool,
    ) -> i64 {
        let is_own = |other: &&Slot| {
            Pool::of(world, other).map_or_else(|| is_adopted(other), |pool| pool.name == self.name)
        };
        let limits = self.spec["limits"].as_object().into_iter().flatten();
        let room = limits.filter_map(|(name, limit)| {
            let size = |slot: &Slot| slot.class.resources.get(name).map_or(1000, |amount| milli(amount));
            let own = world.provider.bound_to(at).filter(is_own).filter(|other| counts(other));
            Some((milli(limit.as_str()?) - own.map(size).sum::<i64>()).div_euclid(size(slot)))
        });
        room.min().unwrap_or(i64::MAX)
    }
}

/// The pool that has adopted a machine's node, or that it was bought for.
pub(super) fn name_of<'a>(world: &'a World, slot: &'a Slot) -> Option<&'a str> {
    let bought_for = slot.labels.get(keys::POOL).map(String::as_str);
    let node = world.sites[slot.cluster()?].cluster.nodes.get(&slot.node().unwrap_or_default());
    let labelled = node.and_then(|node| node.label(keys::POOL));
    // A host that is about to join again may have left a Node with the label of an earlier pool.
    if slot.joined_node().is_some() { labelled.or(bought_for) } else { bought_for.or(labelled) }
}

/// Whether a machine's pool has been deleted.
pub(super) fn is_orphan(world: &World, at: usize, slot: &Slot) -> bool {
    name_of(world, slot).is_some_and(|name| world.sites[at].cluster.other(KIND, name).is_none())
}

/// Checks a machine that has just been given to a cluster. `old` excuses decisions that were made for earlier pools.
pub(super) fn judge_purchase(
    world: &World,
    at: usize,
    slot: &Slot,
    (is_replacement, is_replacing): (bool, bool),
    old: Excuse,
) -> Result<(), Violation> {
    let (id, pools) = (&slot.machine.id, Pool::all(&world.sites[at].cluster));
    if matches!(pools[..], [None]) {
        return Ok(());
    }
    let name = slot.labels.get(keys::POOL);
    let pool = pools.into_iter().flatten().find(|pool| name.is_some_and(|name| name == pool.name));
    let rule = Rule::PurchasesAreBounded;
    rule.require("a pool allows the machine", pool.is_some_and(|pool| pool.allows(slot)), &[old], || {
        format!("{id} joins c{at} for the pool {name:?}, which does not allow it")
    })?;
    // The successor of a machine may be bought while its host is being terminated.
    let stays = |other: &Slot| !matches!(other.machine.state, MachineState::Draining | MachineState::Failed);
    let room =
        |pool: Pool<'_>| pool.room(world, (at, slot), stays, |other| pool.is_only_home_of(world, at, other));
    let is_within = is_replacement || pool.is_none_or(|pool| room(pool) >= 0);
    // A replacement may pass the limits by one machine, even if it arrives first.
    let is_beside = |other: &Slot| other.machine.id != *id && other.joined_node().is_none() && stays(other);
    let without = |pool: Pool<'_>, other: &Slot| {
        pool.room(world, (at, slot), |one| stays(one) && one.machine.id != other.machine.id, |_| false)
    };
    let is_shared = is_replacing
        && pool.is_some_and(|pool| {
            world.provider.bound_to(at).any(|other| is_beside(other) && without(pool, other) >= 0)
        });
    let excuses = [old, (is_shared, "a replacement is joining too")];
    rule.require("only a replacement exceeds a pool's limits", is_within, &excuses, || {
        format!("{id} takes the pool {name:?} of c{at} over its limits")
    })
}

/// Checks that a node that the operator has just cordoned is not needed for its pool's minimum. `by_user` are the
/// nodes that the user has cordoned, which may count too.
pub(super) fn judge_minimum(
    world: &World,
    slot: &Slot,
    by_user: &BTreeSet<String>,
    is_requested: bool,
    old: Excuse,
) -> Result<(), Violation> {
    let Some((pool, at)) = Pool::of(world, slot).filter(|pool| pool.minimum() > 0).zip(slot.cluster()) else {
        return Ok(());
    };
    let left = pool.staying_machines(world, at, by_user);
    let can_buy = world.provider.slots.values().any(|other| pool.allows(other));
    let excuses =
        [(is_requested && !can_buy, "the user asked to replace it, and its pool allows no machine"), old];
    Rule::ScaleDownIsHarmless.require("a pool keeps its minimum", left >= pool.minimum(), &excuses, || {
        format!(
            "{} is removed, which leaves {left} of the {} nodes of {}",
            slot.machine.id,
            pool.minimum(),
            pool.name
        )
    })
}

/// Checks a node that is not due, and that the operator has just cordoned.
pub(super) fn judge_orphan(world: &World, at: usize, slot: &Slot, old: Excuse) -> Result<(), Violation> {
    let (cluster, name) = (&world.sites[at].cluster, slot.node().unwrap_or_default());
    if !is_orphan(world, at, slot) {
        return Ok(());
    }
    let has_pods = cluster.pods_on(&name).filter(|pod| pod.deletion.is_none()).any(Pod::is_workload);
    Rule::ScaleDownIsHarmless.require("a deleted pool's node goes only when empty", !has_pods, &[old], || {
        format!("{name} has pods and is cordoned, although its pool was deleted")
    })
}

/// The nodes to which the pods of a machine must not move to save money.
pub(super) fn nodes_of_lower_weight<'a>(world: &'a World, slot: &Slot) -> BTreeSet<&'a str> {
    let weight = |slot| Pool::of(world, slot).map(Pool::weight);
    let others = world.provider.bound_to(slot.cluster().unwrap_or_default());
    let lower =
        others.filter(|other| weight(other).zip(weight(slot)).is_some_and(|(other, own)| other < own));
    lower.filter_map(Slot::joined_node).collect()
}
