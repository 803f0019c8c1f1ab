//! Finds the nodes that must be replaced whatever it costs.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_types::{HostNotice, UnixNanos};

use super::crowded::{self, Crowded};
use super::grace_periods::GracePeriods;
use super::protection::{self, is_requested};
use super::too_small;
use crate::node_annotations::interruption_deadline;
use crate::node_labels::{is_control_plane, node_pool};
use crate::objects::Node;
use crate::placement::model::cluster::{ByNode, Cluster, NodeState};
use crate::placement::model::daemon_sets::Shortage;
use crate::placement::model::io::Config;
use crate::placement::model::machines::{Health, Machine, Machines};
use crate::placement::model::outages::is_mass;
use crate::placement::model::pools::Pools;
use crate::placement::model::reason::Reason;
use crate::placement::model::revisions::Revisions;

#[derive(Debug, Default)]
pub(crate) struct Due {
    pub(crate) revisions: Revisions,
    /// The API server's major and minor version.
    server: Option<(u32, u32)>,
    /// Each due node's reason, and when this process found it due.
    pub(super) nodes: ByNode<(Reason, UnixNanos)>,
    pub(crate) grace: GracePeriods,
    /// The nodes that only their platform may remove, each with the reason. No grace period ends that.
    left_alone: ByNode<&'static str>,
    /// The nodes that cannot hold their DaemonSets. They are drifted even if drift is off.
    pub(super) too_small: ByNode<Shortage>,
    /// The nodes whose other pods keep a DaemonSet's pod Pending.
    pub(super) crowded: ByNode<Crowded>,
    /// Those that are drifted for no other reason.
    only_crowded: BTreeSet<Arc<str>>,
    /// Whether so many nodes are unhealthy or unready that the cause is probably not in the machines.
    pub(super) is_mass_failure: bool,
}

/// The first two numbers of a version such as `v1.35.2-eks-1`.
fn minor_version(text: &str) -> Option<(u32, u32)> {
    let mut numbers = text.trim_start_matches('v').split(|c: char| !c.is_ascii_digit());
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

fn reason_to_leave_alone(pools: &Pools, machine: &Machine, node: &Node) -> Option<&'static str> {
    if machine.notice == Some(HostNotice::Leaving) {
        return Some("its platform is removing it");
    }
    // The operator sees this some seconds before the provider's word arrives.
    let is_given_back = node_pool(node).is_some_and(|name| pools.karpenter.manages(name));
    is_given_back.then_some("its NodePool is not taken over, so Karpenter manages it")
}

/// Whether a machine has reached its pool's `expireAfter`, if its age counts from `since`.
fn has_expired(now: UnixNanos, pools: &Pools, machine: &Machine, since: UnixNanos) -> bool {
    let name = machine.pool.as_deref();
    // A node that a pool has adopted must not expire because the pool was created.
    let age = now.since(pools.get(name).map_or(since, |pool| since.max(pool.spec.created)));
    pools.policy(name).expire_after.is_some_and(|limit| age >= limit)
}

impl Due {
    pub(crate) fn set_server_version(&mut self, version: &str) {
        self.server = minor_version(version);
    }

    pub(crate) fn reason(&self, node: &str) -> Option<Reason> {
        self.nodes.get(node).map(|(reason, _)| *reason)
    }

    /// For a due node that stays, and loses only the pods that keep a DaemonSet's pod Pending.
    pub(crate) fn displacing(&self, node: &str) -> Option<&Crowded> {
        self.crowded.get(node).filter(|_| self.only_crowded.contains(node))
    }

    /// Whether the annotations and other protections of a node and its pods no longer keep it.
    pub(super) fn is_overdue(&self, node: &str) -> bool {
        self.grace.has_ended(node)
    }

    /// Whether a node is to go although someone else has cordoned it.
    pub(super) fn overrides_cordon(&self, node: &NodeState) -> bool {
        self.is_overdue(&node.name) || node.object.as_deref().is_some_and(is_requested)
    }

    /// Why only its platform may remove a node.
    pub(super) fn left_alone(&self, node: &str) -> Option<&'static str> {
        self.left_alone.get(node).copied()
    }

    /// The protection of a node itself, unless it has ended. That of its volumes never does.
    pub(super) fn node_protection(&self, cluster: &Cluster, node: &NodeState) -> Option<String> {
        let object = node.object.as_deref()?;
        if let Some(why) = self.left_alone(&node.name) {
            return Some(why.to_owned());
        }
        let own =
            protection::of_node(object).filter(|_| !self.is_overdue(&node.name) || is_control_plane(object));
        own.or_else(|| protection::of_volumes(cluster, node))
    }

    /// The protection of a node or of one of its pods, unless it has ended.
    pub(super) fn protection(&self, now: UnixNanos, cluster: &Cluster, node: &NodeState) -> Option<String> {
        let own = self.node_protection(cluster, node);
        if own.is_some() || self.is_overdue(&node.name) {
            own
        } else {
            protection::of_pods(now, cluster, node)
        }
    }

    /// Checks every node again. Returns those whose reason has changed, or whose protections have ended.
    pub(crate) fn update(
        &mut self,
        now: UnixNanos,
        config: &Config,
        pools: &Pools,
        cluster: &Cluster,
        machines: &Machines,
    ) -> Vec<Arc<str>> {
        self.too_small = too_small::find(cluster, machines, config.node_failure_timeout);
        self.crowded = crowded::find(now, cluster, config.replace_after, &self.crowded);
        self.only_crowded.clear();
        let mut changed = self.update_some(now, pools, cluster, machines.all.values());
        let is_gone = |node: &Arc<str>| machines.of_node(node).is_none() || cluster.node(node).is_none();
        changed.extend(self.nodes.extract_if(.., |node, _| is_gone(node)).map(|(node, _)| node));
        self.grace.retain(|node| self.nodes.contains_key(node));
        self.left_alone.retain(|node, _| !is_gone(node));
        let with_node =
            machines.all.values().filter_map(|one| Some((one, cluster.node(one.node.as_deref()?)?.0)));
        let failing = with_node
            .filter(|(one, node)| {
                matches!(one.health, Health::Unready(_)) || self.reason(&node.name) == Some(Reason::Unhealthy)
            })
            .count();
        self.is_mass_failure = is_mass(failing, machines);
        changed
    }

    /// Checks only these machines. Returns their nodes that have changed.
    pub(crate) fn update_some<'a>(
        &mut self,
        now: UnixNanos,
        pools: &Pools,
        cluster: &Cluster,
        machines: impl Iterator<Item = &'a Machine>,
    ) -> Vec<Arc<str>> {
        let mut changed = Vec::new();
        for machine in machines {
            let Some((node, object)) = machine.node.as_deref().and_then(|name| cluster.node(name)) else {
                continue;
            };
            let why = reason_to_leave_alone(pools, machine, object);
            let before = match why {
                Some(why) => self.left_alone.insert(node.name.clone(), why),
                None => self.left_alone.remove(&node.name),
            };
            if before != why {
                changed.push(node.name.clone());
            }
            let policy = pools.policy(machine.pool.as_deref());
            let is_eligible =
                why.is_none() && machine.health == Health::Healthy && interruption_deadline(object).is_none();
            let own = is_eligible.then(|| self.check(now, pools, machine, node, object)).flatten();
            let is_crowded =
                is_eligible && own.is_none() && policy.drift && self.crowded.contains_key(&node.name);
            if is_crowded {
                self.only_crowded.insert(node.name.clone());
            } else {
                self.only_crowded.remove(&node.name);
            }
            let reason = own.or(is_crowded.then_some(Reason::Drifted));
            if reason != self.reason(&node.name) {
                let since = self.nodes.remove(&node.name).map_or(now, |(_, since)| since);
                self.nodes.extend(reason.map(|reason| (node.name.clone(), (reason, since))));
                changed.push(node.name.clone());
            }
            let period = own.and(policy.termination_grace);
            // Karpenter counts a node's age from its launch, which lies between its binding and its registration.
            let begins_now = matches!(reason, Some(Reason::Unhealthy | Reason::Requested))
                || has_expired(now, pools, machine, machine.bound_at.max(node.status.created));
            if self.grace.update(now, &node.name, period, begins_now) {
                changed.push(node.name.clone());
            }
        }
        changed
    }

    fn check(
        &self,
        now: UnixNanos,
        pools: &Pools,
        machine: &Machine,
        node: &NodeState,
        object: &Node,
    ) -> Option<Reason> {
        let (policy, pool) = (pools.policy(machine.pool.as_deref()), pools.get(machine.pool.as_deref()));
        let is_unhealthy = || {
            policy.unhealthy.iter().any(|symptom| {
                node.status.conditions.iter().any(|(kind, status, since)| {
                    (kind, status) == (&symptom.condition, &symptom.status)
                        && now.since(*since) >= symptom.after
                })
            })
        };
        let is_drifted = || {
            let versions = minor_version(&node.status.kubelet_version).zip(self.server);
            let has_old_recipe = self.revisions.is_outdated(machine.bound_at)
                || versions.is_some_and(|(own, server)| own < server);
            machine.is_outdated
                // Karpenter chooses the image and the bootstrap data, so a new node would be the same.
                || (has_old_recipe && node_pool(object).is_none())
                || pool.is_some_and(|pool| pool.is_drifted(&machine.labels, object))
        };
        if is_unhealthy() {
            Some(Reason::Unhealthy)
        } else if is_requested(object) {
            Some(Reason::Requested)
        } else if self.too_small.contains_key(&node.name) || (policy.drift && is_drifted()) {
            Some(Reason::Drifted)
        } else {
            let is_expiring = machine.notice == Some(HostNotice::Expiring);
            (is_expiring || has_expired(now, pools, machine, machine.bound_at)).then_some(Reason::Expired)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_by_number_and_without_their_patch_level() {
        let versions = ["v1.9.11", "v1.35.2-eks-1", "1.35+", "v1", ""].map(minor_version);
        assert_eq!(versions, [Some((1, 9)), Some((1, 35)), Some((1, 35)), None, None]);
    }
}
