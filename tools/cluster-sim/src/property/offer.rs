//! The machines that a cluster could get.

use std::time::Duration;

use bigfleet_types::keys;

use super::HOLD;
use super::pools::Pool;
use crate::class::MachineClass;
use crate::history::{Entry, Event};
use crate::kube::Cluster;
use crate::kube::filter::{NodeView, View};
use crate::kube::objects::{GPU, Labels, Node, Pod};
use crate::provider::Slot;
use crate::world::World;

/// An available machine, as the node that it would become.
pub(super) struct Offer<'a> {
    pub(super) slot: &'a Slot,
    pub(super) pool: Option<&'a str>,
    /// How many such machines are available and within the pool's limits.
    pub(super) count: usize,
    pub(super) node: Node,
    daemons: Vec<Pod>,
    /// Whether its pool buys it only for pods that request a device.
    needs_device_pod: bool,
}

impl<'a> Offer<'a> {
    fn new(slot: &'a Slot, cluster: &Cluster, pool: Option<Pool<'a>>, count: usize) -> Self {
        let node = node_of(slot, &slot.class, pool);
        let has_device = slot.class.resources.keys().any(|name| name.contains('/'));
        Self {
            slot,
            pool: pool.map(|pool| pool.name),
            count,
            daemons: cluster.daemon_pods_for(&node),
            node,
            needs_device_pod: has_device && pool.is_some_and(Pool::saves_accelerators),
        }
    }

    /// Whether its pool may buy it for a pod.
    pub(super) fn is_for(&self, pod: &Pod) -> bool {
        let mut requests =
            pod.spec().containers.iter().filter_map(|one| one.resources.as_ref()?.requests.as_ref());
        !self.needs_device_pod
            || pod.spec().resource_claims.is_some()
            || requests.any(|requests| requests.keys().any(|name| name.contains('/')))
    }

    /// Whether all of its DaemonSet pods fit. A node on which one stays Pending is of no use.
    fn holds_daemons(&self) -> bool {
        let mut node = NodeView::empty(&self.node);
        self.daemons.iter().all(|pod| {
            let fits = node.free.holds(&pod.requests);
            node.add(pod);
            fits
        })
    }

    /// The view with this machine as its last node.
    pub(super) fn added_to(&'a self, view: &View<'a>) -> (View<'a>, usize) {
        let (mut view, mut new) = (view.clone(), NodeView::empty(&self.node));
        self.daemons.iter().for_each(|pod| new.add(pod));
        let at = view.nodes.len();
        view.nodes.push(new);
        (view, at)
    }
}

fn node_of(slot: &Slot, class: &MachineClass, pool: Option<Pool<'_>>) -> Node {
    let keys = [keys::ZONE, keys::INSTANCE_TYPE, keys::CAPACITY_TYPE];
    let mut labels: Labels = class.labels.clone();
    labels.extend(
        keys.iter().filter_map(|key| Some(((*key).to_owned(), slot.machine.attribute(key)?.to_owned()))),
    );
    labels.extend(pool.into_iter().flat_map(Pool::labels));
    let mut object = class.node("i-new", &slot.machine.zone, &labels);
    let taints = object.spec.get_or_insert_default().taints.get_or_insert_default();
    taints.extend(pool.into_iter().flat_map(Pool::taints));
    Node::new(object)
}

/// Whether a machine may have been bought in a pool for a pod: the pod fits on it as its provider declares it.
pub(super) fn seems_to_hold(
    world: &World,
    at: usize,
    (slot, pool): (&Slot, Option<&str>),
    pod: &Pod,
) -> bool {
    // Only a node shows which model its devices are.
    if pod.spec().resource_claims.is_some() {
        return slot.class.resources.contains_key(GPU);
    }
    let cluster = &world.sites[at].cluster;
    let pool = Pool::all(cluster).into_iter().flatten().find(|one| Some(one.name) == pool);
    let declared = MachineClass { node_taints: Vec::new(), reserved: Labels::new(), ..(*slot.class).clone() };
    let (node, mut view) = (node_of(slot, &declared, pool), View::of(cluster));
    view.nodes.push(NodeView::empty(&node));
    view.has_room(pod, view.nodes.len() - 1)
}

/// One for each pool and each kind of the available machines.
pub(super) fn offers<'a>(world: &'a World, at: usize, available: &[&'a Slot]) -> Vec<Offer<'a>> {
    let (cluster, mut offers) = (&world.sites[at].cluster, Vec::new());
    for (position, slot) in available.iter().enumerate() {
        let is_alike = |other: &&&Slot| other.machine.is_same_kind(&slot.machine);
        if available[..position].iter().any(|other| is_alike(&other)) {
            continue;
        }
        for pool in Pool::all(cluster).into_iter().filter(|pool| pool.is_none_or(|pool| pool.allows(slot))) {
            let room =
                pool.map_or(usize::MAX, |pool| pool.certain_room(world, at, slot).try_into().unwrap_or(0));
            let count = available.iter().filter(is_alike).count().min(room);
            offers.extend(
                (count > 0).then(|| Offer::new(slot, cluster, pool, count)).filter(Offer::holds_daemons),
            );
        }
    }
    offers
}

/// Whether another cluster drains a machine on an order of the last `within`, and it would hold the pod in a pool with limits.
pub(super) fn may_await_preemption(world: &World, at: usize, pod: &Pod, within: Duration) -> bool {
    let limited = Pool::all(&world.sites[at].cluster).into_iter().flatten().filter(|pool| pool.is_limited());
    let limited = Vec::from_iter(limited);
    let holds = |slot: &Slot| {
        limited.iter().any(|pool| pool.allows(slot) && seems_to_hold(world, at, (slot, Some(pool.name)), pod))
    };
    let is_ordered = |entry: &Entry| match &entry.event {
        Event::Instructed { machine, proposal: false } => {
            let slot = world.provider.slots.get(machine.as_str());
            entry.cluster != Some(at)
                && slot.is_some_and(|slot| slot.cluster() == entry.cluster && holds(slot))
        }
        _ => false,
    };
    world.history().iter().rev().take_while(|entry| entry.at + within > world.elapsed()).any(is_ordered)
}

/// Whether the shard may still avoid a slot's offering, because a host of it did not boot.
pub(super) fn is_avoided(world: &World, slot: &Slot) -> bool {
    let offering = world.provider.slots.values().filter(|other| other.class.name == slot.class.name);
    let failures =
        offering.filter(|other| other.machine.zone == slot.machine.zone).filter_map(|one| one.boot_failed);
    failures.max().is_some_and(|at| world.now.since(at) <= HOLD)
}
