//! The table of which pod is expected on which node, and for whom. It is kept between plans, and is not stored.
//!
//! A plan tries placements in a simulation, which it can roll back. Room is held only once [`Assignments::assign`] has
//! recorded it. Each plan opens the [`Tier`]s in their order, so an owner finds the room of all earlier ones taken. While
//! its tier is open, an owner's old entry tells where its pods were, and those nodes are tried first.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_types::Resources;
use hashbrown::HashMap;

use super::model::cluster::{Cluster, INDEXED, NodeState, PodState};
use super::model::requests::Importance;
use super::model::templates::PODS;
use crate::objects::Uid;

/// For whom room is held, in the order of precedence.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Owner {
    /// The pending pods whose node the scheduler or a DaemonSet has chosen. They may overbook it, because they preempt.
    Nominated,
    /// The other pending pods, and the successors of pods that are evicted at a deadline.
    Pending,
    /// The new or just emptied nodes that the scheduler may prefer to those of `Pending`.
    Vacant,
    /// The pods of this node, which is being emptied.
    Evicted(Arc<str>),
    /// The virtual pods of a ProvisioningRequest.
    Request(Uid),
    /// The virtual pods of a CapacityBuffer.
    Headroom(Uid),
    /// The new nodes to which the headroom of a due node moves once all of them have joined.
    MovingHeadroom,
    /// The pods of this node, which is offered for removal.
    Offered(Arc<str>),
}

/// The owners that one step of a plan serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Tier {
    Pending,
    Evicted,
    Reserved,
    Offered,
}

impl Owner {
    pub(crate) fn tier(&self) -> Tier {
        match self {
            Self::Nominated | Self::Pending | Self::Vacant => Tier::Pending,
            Self::Evicted(_) => Tier::Evicted,
            Self::Request(_) | Self::Headroom(_) | Self::MovingHeadroom => Tier::Reserved,
            Self::Offered(_) => Tier::Offered,
        }
    }

    /// Whether its pods run on another node now.
    pub(crate) fn is_move(&self) -> bool {
        matches!(self, Self::Evicted(_) | Self::Offered(_))
    }

    pub(crate) fn is_headroom(&self) -> bool {
        matches!(self, Self::Headroom(_) | Self::MovingHeadroom)
    }
}

/// The pod of an assignment.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum PodKey {
    Real(Uid),
    /// A pod of the reservation's pod set at this position.
    Virtual(usize),
    /// The node is kept for no particular pod.
    None,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Assignment {
    pub(crate) pod: PodKey,
    pub(crate) node: Arc<str>,
    pub(crate) size: Resources,
    /// Set if the node is reported as if the pod already ran there.
    pub(crate) importance: Option<Importance>,
}

impl Assignment {
    /// Room for a pod that may never come, or does not keep its node.
    pub(crate) fn of(pod: &PodState, node: &NodeState) -> Self {
        let (key, size) = (PodKey::Real(pod.pod.uid.clone()), pod.template.size.clone());
        Self { pod: key, node: node.name.clone(), size, importance: None }
    }

    /// Room for a pod that keeps its node as a bound one does.
    pub(crate) fn expected(cluster: &Cluster, pod: &PodState, node: &NodeState) -> Self {
        let importance = Importance::NONE.max(pod.pod.spec.priority, cluster.requests.penalties(&pod.pod));
        Self { importance: Some(importance), ..Self::of(pod, node) }
    }

    /// Keeps a node without taking any of its room.
    pub(crate) fn without_pod(node: &Arc<str>) -> Self {
        Self { pod: PodKey::None, node: node.clone(), size: Resources::EMPTY, importance: None }
    }
}

/// The sum of one owner's assignments on one node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Share {
    size: Resources,
    importance: Option<Importance>,
}

#[derive(Debug, Default)]
pub(crate) struct Assignments {
    by_owner: BTreeMap<Owner, Vec<Assignment>>,
    by_node: HashMap<Arc<str>, BTreeMap<Owner, Share>>,
    /// The tier whose owners may assign now.
    open: Option<Tier>,
    /// Its owners that have not assigned since it was opened.
    outdated: BTreeSet<Owner>,
    /// The nodes whose shares have changed since [`Self::take_changed`].
    changed: BTreeSet<Arc<str>>,
    /// The nodes that may have become overbooked since [`Self::displace_offers`].
    unchecked: BTreeSet<Arc<str>>,
}

fn shares(assignments: &[Assignment]) -> HashMap<&Arc<str>, Share> {
    let mut shares = HashMap::<_, Share>::new();
    for one in assignments {
        let share = shares.entry(&one.node).or_default();
        share.size = share.size.add(&one.size);
        share.importance = Importance::highest(share.importance.into_iter().chain(one.importance));
    }
    shares
}

impl Assignments {
    /// Lets the owners of a tier assign. Until they do, their entries hold no room.
    pub(crate) fn open(&mut self, tier: Tier) {
        debug_assert_eq!(self.open, None, "{tier:?} is opened during another step");
        self.open = Some(tier);
        self.outdated = self.by_owner.keys().filter(|owner| owner.tier() == tier).cloned().collect();
    }

    /// Drops the owners of the open tier that have not assigned.
    pub(crate) fn close(&mut self) {
        self.open = None;
        for owner in std::mem::take(&mut self.outdated) {
            self.replace(owner, Vec::new());
        }
    }

    /// Holds room for an owner, instead of what it held. The pods must have been placed in the plan's simulation.
    pub(crate) fn assign(&mut self, owner: Owner, assignments: Vec<Assignment>) {
        debug_assert_eq!(self.open, Some(owner.tier()), "{owner:?} takes room out of turn");
        self.outdated.remove(&owner);
        self.replace(owner, assignments);
    }

    /// Frees the room of the owners that `stays` refuses.
    pub(crate) fn retain(&mut self, stays: impl Fn(&Owner) -> bool) {
        for owner in Vec::from_iter(self.by_owner.keys().filter(|owner| !stays(owner)).cloned()) {
            self.replace(owner, Vec::new());
        }
    }

    /// Gives the room of an offered node's pods to the evacuation that has begun.
    pub(crate) fn begin_evacuation(&mut self, source: &Arc<str>) {
        let assignments = self.of(&Owner::Offered(source.clone())).to_vec();
        self.replace(Owner::Offered(source.clone()), Vec::new());
        self.replace(Owner::Evicted(source.clone()), assignments);
    }

    fn replace(&mut self, owner: Owner, assignments: Vec<Assignment>) {
        if self.of(&owner) == assignments {
            return;
        }
        let before = self.by_owner.remove(&owner).unwrap_or_default();
        let after = shares(&assignments);
        for Assignment { node, .. } in before.iter().filter(|one| !after.contains_key(&one.node)) {
            let Some(owners) = self.by_node.get_mut(node) else { continue };
            owners.remove(&owner);
            if owners.is_empty() {
                self.by_node.remove(node);
            }
            self.changed.insert(node.clone());
        }
        for (node, share) in after {
            let owners = self.by_node.entry(node.clone()).or_default();
            if owners.get(&owner) != Some(&share) {
                owners.insert(owner.clone(), share);
                self.changed.insert(node.clone());
                self.unchecked.insert(node.clone());
            }
        }
        if !assignments.is_empty() {
            self.by_owner.insert(owner, assignments);
        }
    }

    /// Records that a node's free room has changed.
    pub(crate) fn node_changed(&mut self, node: &Arc<str>) {
        if self.by_node.contains_key(node) {
            self.unchecked.insert(node.clone());
        }
    }

    /// Takes away the room that offers share with bound pods or earlier owners. Offers are not planned in every plan,
    /// but always before a proposal is accepted.
    pub(crate) fn displace_offers(&mut self, cluster: &Cluster) {
        for node in std::mem::take(&mut self.unchecked) {
            while self.is_overbooked(cluster, &node)
                && let Some(owner @ Owner::Offered(_)) = self.owners(&node).last().cloned()
            {
                let others = self.of(&owner).iter().filter(|one| one.node != node).cloned().collect();
                self.replace(owner, others);
            }
        }
    }

    fn is_overbooked(&self, cluster: &Cluster, node: &str) -> bool {
        let free = |name: &str| cluster.nodes.get(node).map_or(0, |node| node.free.get(name));
        let shares = || self.shares(node).filter(|(owner, _)| **owner != Owner::Nominated);
        let taken = |name: &str| shares().map(|(_, share)| share.size.get(name)).fold(0, i64::saturating_add);
        INDEXED.into_iter().chain([PODS]).any(|name| taken(name) > free(name))
    }

    /// Asserts, in debug builds, that no room has two owners.
    pub(crate) fn assert_consistent(&self, cluster: &Cluster) {
        if cfg!(debug_assertions) {
            for (node, owners) in &self.by_node {
                assert!(!self.is_overbooked(cluster, node), "room on {node} has two owners: {owners:?}");
            }
        }
    }

    pub(crate) fn take_changed(&mut self) -> BTreeSet<Arc<str>> {
        std::mem::take(&mut self.changed)
    }

    /// The nodes that [`Self::take_changed`] would return.
    pub(crate) fn changed(&self) -> &BTreeSet<Arc<str>> {
        &self.changed
    }

    /// An owner's assignments, also if they are outdated.
    pub(crate) fn of(&self, owner: &Owner) -> &[Assignment] {
        self.by_owner.get(owner).map_or(&[], Vec::as_slice)
    }

    /// The assignments of the owners that `wanted` accepts, also if they are outdated.
    pub(crate) fn all(&self, wanted: impl Fn(&Owner) -> bool) -> impl Iterator<Item = &Assignment> {
        self.by_owner.iter().filter(move |(owner, _)| wanted(owner)).flat_map(|(_, all)| all)
    }

    /// The node of each of an owner's real pods.
    pub(crate) fn sites(&self, owner: &Owner) -> HashMap<Uid, Arc<str>> {
        let site = |one: &Assignment| match &one.pod {
            PodKey::Real(uid) => Some((uid.clone(), one.node.clone())),
            PodKey::Virtual(_) | PodKey::None => None,
        };
        self.of(owner).iter().filter_map(site).collect()
    }

    fn shares(&self, node: &str) -> impl Iterator<Item = (&Owner, &Share)> {
        self.by_node.get(node).into_iter().flatten().filter(|(owner, _)| !self.outdated.contains(*owner))
    }

    /// The owners that hold room on a node, in the order of precedence.
    pub(crate) fn owners(&self, node: &str) -> impl Iterator<Item = &Owner> {
        self.shares(node).map(|(owner, _)| owner)
    }

    /// The highest priority and penalties of the pods that keep a node although they are not bound to it.
    pub(crate) fn importance(&self, node: &str) -> Option<Importance> {
        Importance::highest(self.shares(node).filter_map(|(_, share)| share.importance))
    }

    /// Whether a particular pending pod, or one of a ProvisioningRequest, is expected on a node.
    pub(crate) fn expects_pods(&self, node: &str) -> bool {
        self.shares(node).any(|(owner, share)| share.importance.is_some() && *owner != Owner::Vacant)
    }

    /// Whether the pods of another node are to move to this one.
    pub(crate) fn is_destination(&self, node: &str) -> bool {
        self.owners(node).any(Owner::is_move)
    }

    /// Whether the pods of another node are to move to this one, in this plan or in the last.
    pub(crate) fn was_destination(&self, node: &str) -> bool {
        self.by_node.get(node).is_some_and(|owners| owners.keys().any(Owner::is_move))
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_types::{ResourceName, UnixNanos};

    use super::*;
    use crate::objects::Node;
    use crate::objects::NodeStatus;

    fn cpus(count: i64) -> Resources {
        Resources::from_amounts([(ResourceName::new("cpu"), 1000 * count)])
    }

    fn on(node: &str, count: i64) -> Assignment {
        Assignment { size: cpus(count), ..Assignment::without_pod(&node.into()) }
    }

    fn assign(table: &mut Assignments, owner: Owner, assignments: Vec<Assignment>) {
        table.open(owner.tier());
        table.assign(owner, assignments);
        table.close();
    }

    /// The nodes `a` and `b`, with four free CPUs each.
    fn cluster() -> Cluster {
        let mut cluster = Cluster::default();
        for name in ["a", "b"] {
            let status = NodeStatus { allocatable: cpus(4), ..NodeStatus::default() };
            cluster.put_node(
                UnixNanos(0),
                Arc::new(Node { name: name.to_owned(), ..Node::default() }),
                status,
            );
        }
        cluster.settle();
        cluster
    }

    #[test]
    fn an_owner_that_does_not_assign_again_loses_its_room_when_its_tier_closes() {
        let mut table = Assignments::default();
        assign(&mut table, Owner::Offered("old".into()), vec![on("a", 1)]);
        table.open(Tier::Offered);
        assert_eq!((table.is_destination("a"), table.was_destination("a")), (false, true));
        table.close();
        assert!(!table.was_destination("a"));
    }

    #[test]
    fn only_the_nodes_whose_shares_differ_have_changed() {
        let mut table = Assignments::default();
        assign(&mut table, Owner::Pending, vec![on("a", 1), on("b", 1)]);
        table.take_changed();
        assign(&mut table, Owner::Pending, vec![on("b", 1), on("c", 1)]);
        assert_eq!(table.take_changed(), ["a".into(), "c".into()].into());
    }

    #[test]
    fn a_pending_pod_displaces_an_offer_only_from_the_node_that_they_overbook() {
        let (mut table, cluster) = (Assignments::default(), cluster());
        assign(&mut table, Owner::Offered("old".into()), vec![on("a", 3), on("b", 3)]);
        assign(&mut table, Owner::Pending, vec![on("a", 2), on("b", 1)]);
        table.displace_offers(&cluster);
        assert_eq!(table.of(&Owner::Offered("old".into())), [on("b", 3)]);
    }

    #[test]
    #[cfg(debug_assertions)]
    #[should_panic(expected = "room on a has two owners")]
    fn room_with_two_owners_fails_the_assertion() {
        let mut table = Assignments::default();
        assign(&mut table, Owner::Pending, vec![on("a", 3)]);
        assign(&mut table, Owner::Evicted("old".into()), vec![on("a", 3)]);
        table.assert_consistent(&cluster());
    }
}
