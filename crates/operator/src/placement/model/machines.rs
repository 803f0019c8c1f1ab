//! The cluster's machines: whether each has finished joining, and whether its node is healthy.

mod starting;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{
    HostNotice, MachineId, NanoDollars, PenaltyBucket, Probability, Resources, UnixNanos, keys,
};
use hashbrown::HashMap;

use self::starting::Starting;
use super::adjustments::{Adjustment, Adjustments};
use super::cluster::{Cluster, NodeState};
use super::instance_types::{InstanceTypes, Sample, facts_key};
use super::io::Config;
use super::matching::print_taint;
use super::objects::Labels;
use super::pool::REVISION;
use super::pools::Pools;
use super::prices::effective_cost;
use super::quantities::parse;
use crate::node_labels::{host_notice, type_key};
use crate::objects::{Node, UpcomingNode};

/// The state of a machine's binding to this cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Binding {
    Configuring,
    Configured,
    Draining,
    /// The machine has failed, and the shard releases it once its node is empty or dead.
    Failed,
}

impl Binding {
    /// Whether the shard may propose to remove the machine's node.
    pub(crate) fn may_be_proposed(self) -> bool {
        matches!(self, Self::Configured | Self::Failed)
    }
}

/// The core's view of a bound machine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct MachineView<'a> {
    pub(crate) id: &'a MachineId,
    pub(crate) binding: Binding,
    pub(crate) node: Option<&'a str>,
    pub(crate) object: &'a UpcomingNode,
    /// Hourly price and interruption probability, or `None` until the shard has sent them.
    pub(crate) cost: Option<(NanoDollars, Probability)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Health {
    /// Not in the node report yet, so the shard still counts its capacity.
    Joining,
    Healthy,
    /// This process has seen its node unready or missing since this time.
    Unready(UnixNanos),
    /// It was configured at this time and has had no Ready node since.
    NeverJoined(UnixNanos),
}

#[derive(Debug)]
pub(crate) struct Machine {
    pub(crate) binding: Binding,
    pub(crate) node: Option<Arc<str>>,
    pub(crate) health: Health,
    /// The name of its CapacityPool, which may be gone.
    pub(crate) pool: Option<Arc<str>>,
    /// When it was bound, as its `UpcomingNode` records.
    pub(crate) bound_at: UnixNanos,
    /// When this process first saw it Failed.
    pub(crate) failed_at: Option<UnixNanos>,
    /// When this process last saw its node become Ready again.
    pub(crate) recovered_at: Option<UnixNanos>,
    /// Whether its node has had workload pods. That is assumed if it joined long before this process started.
    pub(crate) was_used: bool,
    /// Whether its provider would now launch a different host.
    pub(crate) is_outdated: bool,
    pub(crate) notice: Option<HostNotice>,
    /// Whether its Node was deleted while that was Ready and the machine Failed, as its owner does to clean up.
    pub(crate) is_cleaned_up: bool,
    /// Whether a Node was seen that registered for this binding.
    had_node: bool,
    configured_at: Option<UnixNanos>,
    /// When this process saw it join.
    joined_at: Option<UnixNanos>,
    pub(crate) labels: Labels,
    /// What its provider declares.
    pub(crate) resources: Resources,
    /// With its list price.
    cost: Option<(NanoDollars, Probability)>,
    pub(crate) adjustment: Adjustment,
    /// The keys of the unknown taints that its node had while it was new.
    early_taints: BTreeSet<String>,
}

impl Machine {
    /// A label that its provider declares.
    pub(crate) fn label(&self, key: &str) -> Option<&str> {
        self.labels.get(key).map(String::as_str)
    }

    /// Whether it is joining, or this process saw it join less than `time` ago.
    pub(crate) fn is_newer_than(&self, now: UnixNanos, time: Duration) -> bool {
        self.health == Health::Joining || self.joined_at.is_some_and(|at| now.since(at) < time)
    }

    /// Whether a Node registered for this binding, unlike one that was taken over or is left from an earlier binding.
    pub(crate) fn has_own_node(&self, node: &NodeState) -> bool {
        node.status.created >= self.bound_at
    }

    /// Its declared hourly price, or `None` until the shard has sent it.
    pub(crate) fn list_price(&self) -> Option<NanoDollars> {
        self.cost.map(|(price, _)| price)
    }

    /// What its removal saves in an hour.
    pub(crate) fn price(&self) -> Option<NanoDollars> {
        self.list_price().map(|list| self.adjustment.price(list))
    }

    /// The hourly effective cost for pods with this interruption penalty, or `None` if it is unknown or
    /// infinite.
    pub(crate) fn effective_cost(&self, penalty: PenaltyBucket) -> Option<NanoDollars> {
        effective_cost((self.price()?, self.cost?.1), penalty)
    }

    /// Whether it costs nothing, or is paid for whether or not a cluster has it.
    pub(crate) fn is_owned(&self) -> bool {
        self.list_price() == Some(NanoDollars::ZERO)
            || matches!(self.label(keys::CAPACITY_TYPE), Some("bare-metal" | "reserved"))
    }

    pub(crate) fn is_spot(&self) -> bool {
        self.label(keys::CAPACITY_TYPE) == Some("spot")
    }

    /// Whether its probability can announce an interruption. A platform also retires hosts that are not spot.
    fn gets_notices(&self) -> bool {
        self.is_spot() || self.labels.contains_key(keys::SINGLE_USE)
    }

    /// Whether its provider expects to take it back soon.
    pub(crate) fn is_about_to_be_interrupted(&self) -> bool {
        self.gets_notices() && self.cost.is_some_and(|(_, probability)| probability.is_notice())
    }

    /// Stores a new price and probability. Returns whether that announces an interruption. Only a rise does, because a
    /// provider may declare a high probability for every machine.
    fn update_cost(&mut self, cost: (NanoDollars, Probability)) -> bool {
        let Some(before) = self.cost.replace(cost) else { return false };
        !before.1.is_notice() && self.is_about_to_be_interrupted()
    }

    /// The name of its pool, unless pools are ignored.
    pub(crate) fn pool_in_force(&self, pools: &Pools) -> Option<&str> {
        self.pool.as_deref().filter(|_| pools.were_used)
    }

    /// Under which the facts of its type are stored.
    pub(crate) fn facts_key(&self, pools: &Pools) -> Option<String> {
        facts_key(&self.labels, self.pool_in_force(pools))
    }

    fn sample<'a>(&'a self, cluster: &'a Cluster, pools: &Pools) -> Option<Sample<'a>> {
        let (node, object) = cluster.node(self.node.as_deref()?)?;
        let (name, mut labels) = (self.pool_in_force(pools), self.labels.clone());
        let pool = pools.get(name).map(|pool| &pool.spec);
        labels.remove(keys::POOL);
        labels.extend(name.map(|name| (keys::POOL.to_owned(), name.to_owned())));
        if let Some(pool) = pool {
            labels.extend(
                pool.labels.clone().into_iter().chain([(REVISION.to_owned(), pool.revision.clone())]),
            );
        }
        let is_outdated = self.is_outdated
            || (name.is_some() && pool.map(|pool| &pool.revision) != object.labels.get(REVISION));
        let taints = pools.declared_taints(name, &self.labels);
        Some(Sample { node, object, labels, taints, resources: &self.resources, is_outdated })
    }
}

#[derive(Debug, Default)]
pub(crate) struct Machines {
    pub(crate) all: BTreeMap<MachineId, Machine>,
    by_node: HashMap<Arc<str>, MachineId>,
    pub(crate) adjustments: Adjustments,
    /// Machines that are not healthy. Time alone can change their state.
    pub(crate) unsettled: BTreeSet<MachineId>,
    /// Machines whose entry in the node report must be recomputed.
    pub(crate) changed: BTreeSet<MachineId>,
    /// Machines whose interruption has been announced since the last plan.
    pub(crate) announced: Vec<MachineId>,
    /// When this process started, and what [`Self::at_risk`] was in the previous one.
    pub(crate) known_at_risk: Option<(UnixNanos, BTreeSet<String>)>,
}

impl Machines {
    /// Adds or updates a bound machine.
    pub(crate) fn put(&mut self, now: UnixNanos, config: &Config, view: &MachineView<'_>) {
        let known = self.all.remove(view.id);
        let is_new = known.is_none();
        let mut machine = known.unwrap_or_else(|| newly_observed(now, config, view));
        if is_new || (machine.binding, machine.node.as_deref()) != (view.binding, view.node) {
            self.unlink(view.id, &machine);
            machine.binding = view.binding;
            machine.node = view.node.map(Arc::from);
            self.by_node.extend(machine.node.clone().map(|node| (node, view.id.clone())));
        }
        machine.is_outdated = view.object.labels.contains_key(keys::OUTDATED);
        machine.notice = host_notice(&view.object.labels).filter(|_| view.binding == Binding::Configured);
        if machine.labels != view.object.labels || is_new {
            // Another pool may have adopted it since.
            if let Some(pool) = view.object.labels.get(keys::POOL)
                && machine.label(keys::POOL) != Some(pool)
            {
                machine.pool = Some(pool.as_str().into());
            }
            machine.labels.clone_from(&view.object.labels);
            machine.labels.remove(keys::OUTDATED);
            machine.labels.remove(keys::HOST_NOTICE);
            if !view.object.taints.is_empty() {
                let taints = Vec::from_iter(view.object.taints.iter().map(print_taint));
                machine.labels.insert(keys::TAINTS.to_owned(), taints.join(","));
            }
            machine.resources = parse(&view.object.resources).unwrap_or_default();
        }
        if view.binding != Binding::Configuring {
            machine.configured_at.get_or_insert(now);
        }
        machine.failed_at = (view.binding == Binding::Failed).then(|| machine.failed_at.unwrap_or(now));
        // The shard counts this failure and explains it, so it must not also count as a purchase that did not help.
        if machine.failed_at.is_some() && machine.health == Health::Joining {
            machine.health = Health::NeverJoined(now);
        }
        let rose_unseen = machine.cost.is_none()
            && self.known_at_risk.as_ref().is_some_and(|(started, known)| {
                machine.bound_at < *started && !known.contains(view.id.as_str())
            });
        if view.cost.is_some_and(|cost| {
            machine.update_cost(cost) || (rose_unseen && machine.is_about_to_be_interrupted())
        }) {
            self.announced.push(view.id.clone());
        }
        machine.adjustment =
            self.adjustments.of_machine(view.id.as_str(), machine.label(keys::CAPACITY_TYPE));
        self.all.insert(view.id.clone(), machine);
    }

    /// The machines with a high probability of interruption, by which the next process tells a rise that it has not
    /// seen. `None` if no machine gets notices.
    pub(crate) fn at_risk(&self) -> Option<BTreeSet<String>> {
        let noticed = || self.all.iter().filter(|(_, machine)| machine.gets_notices());
        let is_known =
            |id: &MachineId| self.known_at_risk.as_ref().is_none_or(|(_, known)| known.contains(id.as_str()));
        let at_risk = noticed()
            .filter(|(id, one)| one.is_about_to_be_interrupted() || (one.cost.is_none() && is_known(id)));
        noticed().next().map(|_| at_risk.map(|(id, _)| id.to_string()).collect())
    }

    /// Forgets a machine whose binding has ended, so that its next one starts as joining.
    pub(crate) fn forget(&mut self, id: &MachineId) {
        if let Some(machine) = self.all.remove(id) {
            self.unlink(id, &machine);
            self.unsettled.remove(id);
        }
    }

    fn unlink(&mut self, id: &MachineId, machine: &Machine) {
        self.changed.insert(id.clone());
        if let Some(node) = machine.node.as_ref().filter(|node| self.by_node.get(*node) == Some(id)) {
            self.by_node.remove(node);
        }
    }

    pub(crate) fn of_node(&self, node: &str) -> Option<(&MachineId, &Machine)> {
        self.all.get_key_value(self.by_node.get(node)?)
    }

    /// Marks the machine of a node as changed.
    pub(crate) fn touch(&mut self, node: &str) {
        self.changed.extend(self.by_node.get(node).cloned());
    }

    /// Whether a machine that a verdict names has yet to join. A verdict names it until the shard has seen it in the report.
    pub(crate) fn is_coming(&self, id: &MachineId) -> bool {
        self.all.get(id).is_none_or(|machine| machine.health == Health::Joining)
    }

    pub(crate) fn is_joining(&self, node: &str) -> bool {
        self.of_node(node).is_some_and(|(_, machine)| machine.health == Health::Joining)
    }

    pub(crate) fn joining_nodes(&self) -> impl Iterator<Item = &Arc<str>> {
        let unsettled = self.unsettled.iter().filter_map(|id| self.all.get(id));
        unsettled
            .filter(|machine| machine.health == Health::Joining)
            .filter_map(|machine| machine.node.as_ref())
    }

    /// Updates the health of changed and unsettled machines. Returns those that have stopped joining. The `unlabelled`
    /// nodes still lack labels or taints of their pool.
    pub(crate) fn update_health(
        &mut self,
        now: UnixNanos,
        config: &Config,
        cluster: &Cluster,
        (pools, unlabelled): (&Pools, impl Fn(&str) -> bool),
        types: &mut InstanceTypes,
    ) -> Vec<MachineId> {
        self.changed.extend(self.unsettled.iter().cloned());
        let mut settled = Vec::new();
        for id in &self.changed {
            let Some(machine) = self.all.get_mut(id) else { continue };
            let node = machine.node.as_deref().and_then(|name| cluster.node(name));
            let is_new = machine.joined_at.is_some_and(|at| now.since(at) < config.node_failure_timeout);
            if let Some((_, object)) = node.filter(|_| is_new || machine.health == Health::Joining) {
                learn_taints(machine, object, types);
            }
            machine.was_used = machine.was_used || node.is_some_and(|(node, _)| cluster.has_workload(node));
            let ready = node.filter(|(_, object)| object.ready);
            let waited = machine.configured_at.filter(|at| now.since(*at) >= config.node_failure_timeout);
            // A kubelet registers only once, and a Node with pods has been Ready. Neither is still on its way. But a pod
            // that tolerates every taint is bound earlier, while the condition is still the one from the registration.
            let has_been_ready = |node: &NodeState| {
                node.status.ready_changed.is_some_and(|at| at > node.status.created)
                    && cluster.has_pod_since(node, machine.bound_at)
            };
            let is_lost = machine.binding == Binding::Configured
                && ((machine.had_node && node.is_none())
                    || node.is_some_and(|(node, _)| has_been_ready(node)));
            machine.had_node |= node.is_some_and(|(node, _)| machine.has_own_node(node));
            let before = machine.health;
            let has_worked = before == Health::Healthy && machine.binding == Binding::Failed;
            machine.is_cleaned_up = node.is_none() && (has_worked || machine.is_cleaned_up);
            machine.health = match (before, ready, waited) {
                (Health::Joining, Some((node, _)), None) => {
                    let is_over = |sample: Sample<'_>| {
                        Starting { now, config, cluster, types, sample: &sample }.is_over()
                            && !types.awaits_drivers(cluster, &sample)
                    };
                    if !unlabelled(&node.name) && machine.sample(cluster, pools).is_some_and(is_over) {
                        Health::Healthy
                    } else {
                        Health::Joining
                    }
                }
                (_, Some(_), _) => Health::Healthy,
                (Health::Joining, None, Some(since)) => Health::NeverJoined(since),
                (Health::Joining, None, None) if is_lost => Health::Unready(now),
                (Health::Healthy, None, _) => Health::Unready(now),
                (unchanged, None, _) => unchanged,
            };
            // The watch of pods may show a binding before that of nodes shows the node as Ready.
            let seemed_lost = is_new && Some(before) == machine.joined_at.map(Health::Unready);
            if before == Health::Joining && machine.health != before {
                machine.joined_at = Some(now);
                settled.push(id.clone());
            }
            if (before == Health::Joining || seemed_lost)
                && machine.health == Health::Healthy
                && let Some(sample) = machine.sample(cluster, pools)
            {
                types.joined(now, cluster, &sample);
            }
            if matches!((before, machine.health), (Health::Unready(_), Health::Healthy)) {
                machine.recovered_at = Some(now);
            }
            match machine.health {
                Health::Healthy => self.unsettled.remove(id),
                _ => self.unsettled.insert(id.clone()),
            };
        }
        settled
    }

    /// Updates each instance type and zone from its newest healthy node.
    pub(crate) fn confirm_types(
        &self,
        now: UnixNanos,
        (config, cluster, pools): (&Config, &Cluster, &Pools),
        types: &mut InstanceTypes,
    ) {
        let (mut of_type, mut in_zone) = (BTreeMap::new(), BTreeMap::new());
        for machine in self.all.values().filter(|machine| machine.health == Health::Healthy) {
            let kind = [type_key(&machine.labels), keys::NODE_CLASS].map(|key| machine.label(key));
            for known in [
                of_type.entry((kind, &machine.pool)).or_insert(machine),
                in_zone.entry(machine.label(keys::ZONE)).or_insert(machine),
            ] {
                if machine.joined_at > known.joined_at {
                    *known = machine;
                }
            }
        }
        for sample in in_zone.values().filter_map(|machine| machine.sample(cluster, pools)) {
            types.zones.confirm(now, &sample.labels, &sample.object.labels);
        }
        for (machine, sample) in of_type.values().filter_map(|one| Some((one, one.sample(cluster, pools)?))) {
            types.confirm(now, cluster, &sample, machine.is_newer_than(now, config.node_failure_timeout));
        }
        let present = BTreeSet::from_iter(of_type.values().filter_map(|machine| machine.facts_key(pools)));
        types.expire(now, |key| present.contains(key));
        types.check_sizes(cluster);
    }
}

fn newly_observed(now: UnixNanos, config: &Config, view: &MachineView<'_>) -> Machine {
    // After a restart, a machine that was bound long ago is not joining, whatever the state of its node.
    let is_old =
        view.object.provisioning_start.is_some_and(|at| now.since(at) >= config.node_failure_timeout);
    Machine {
        binding: view.binding,
        node: None,
        pool: None,
        health: if is_old && view.binding != Binding::Configuring {
            Health::Healthy
        } else {
            Health::Joining
        },
        bound_at: view.object.provisioning_start.unwrap_or(now),
        failed_at: None,
        recovered_at: None,
        was_used: is_old,
        is_outdated: false,
        notice: None,
        is_cleaned_up: false,
        // Its Node may have been deleted while the operator was down.
        had_node: view.object.node.is_some() && view.node.is_none(),
        configured_at: None,
        joined_at: None,
        labels: Labels::new(),
        resources: Resources::EMPTY,
        cost: None,
        adjustment: Adjustment::default(),
        early_taints: BTreeSet::new(),
    }
}

fn learn_taints(machine: &mut Machine, node: &Node, types: &mut InstanceTypes) {
    let present = node.taints.iter().filter(|taint| types.is_type_taint(taint)).map(|taint| taint.0.clone());
    let present: BTreeSet<String> = present.collect();
    for key in machine.early_taints.difference(&present) {
        types.learn_startup_taint(key);
    }
    // A taint added after joining is specific to this node, so nothing is learned from it.
    machine.early_taints =
        if machine.health == Health::Joining { present } else { &machine.early_taints & &present };
}
