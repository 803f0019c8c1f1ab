//! Makes nodes due, restarts processes while they are being replaced, and keeps track of the nodes that have to go.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_types::{MachineState, UnixNanos};

use super::pools::Pool;
use super::scenario::{Scenario, Step};
use super::{Rule, Violation};
use crate::history::{Call, Event};
use crate::kube::objects::Pod;
use crate::kube::{Cluster, daemon_node};
use crate::provider::Slot;
use crate::time::{Rng, seconds};
use crate::world::{Process, World};

const BUDGET: usize = 2;

pub(super) fn disruption_file() -> String {
    format!("{{drift: true, budgets: [{{nodes: {BUDGET}, reasons: [drifted, requested, cheaper]}}]}}")
}

impl Scenario {
    pub(super) fn add_renewals(&mut self, rng: &mut Rng) {
        self.make_nodes_due(rng, 50);
        self.enable_renewals();
    }

    /// A request needs no setting.
    pub(super) fn request_replacements(&mut self, rng: &mut Rng) {
        self.make_nodes_due(rng, 0);
    }

    fn make_nodes_due(&mut self, rng: &mut Rng, drift_percent: u32) {
        let clusters = self.settings.clusters;
        for _ in 0..rng.range(1..=2) {
            let cluster = rng.index(clusters);
            let cause =
                if rng.percent(drift_percent) { Step::Drift } else { Step::Request(cluster, rng.index(16)) };
            let process = rng.pick(&[Process::Shard, Process::Operator(cluster)]);
            let restart = [Step::Wait(rng.range(1..=150)), Step::Restart(process, rng.pick(&[1, 5, 40]))];
            let at = self.steps.len() - rng.index(self.steps.len() / 2 + 1);
            self.steps.splice(at..at, [cause].into_iter().chain(restart));
        }
    }

    pub(super) fn enable_renewals(&mut self) {
        if !self.steps.iter().any(|step| matches!(step, Step::EnableRenewals)) {
            self.steps.insert(0, Step::EnableRenewals);
        }
    }
}

/// The due nodes of all clusters, by name.
#[derive(Debug, Default)]
pub(super) struct Renewals {
    pub(super) is_enabled: bool,
    /// Those that must be replaced.
    pub(super) due: BTreeSet<String>,
    /// Those too that were joining when the bootstrap data changed, or no longer match their pool; each with since when.
    maybe_due: BTreeMap<String, UnixNanos>,
    /// Those of the second whose pool's `terminationGracePeriod` may have ended.
    overdue: BTreeSet<String>,
    /// The nodes whose interruption has been announced.
    pub(super) interrupted: BTreeSet<String>,
    /// The machines that may have been configured with earlier bootstrap data.
    outdated: BTreeSet<String>,
    /// Those of the first that were annotated. No pod is moved to them.
    pub(super) requested: BTreeSet<String>,
    /// When the bootstrap data last changed. A machine that was being created then is outdated too.
    pub(super) drifted: Option<UnixNanos>,
    /// The nodes that are cordoned for a replacement.
    emptying: BTreeSet<String>,
}

impl Renewals {
    pub(super) fn may_be_due(&self, node: &str) -> bool {
        self.maybe_due.contains_key(node)
    }

    /// Whether a node of a cluster may be due.
    pub(super) fn has_due_node(&self, cluster: &Cluster) -> bool {
        cluster.nodes.keys().any(|node| self.may_be_due(node))
    }

    pub(super) fn is_overdue(&self, node: &str) -> bool {
        self.overdue.contains(node)
    }

    pub(super) fn mark(&mut self, node: &str, now: UnixNanos) {
        self.maybe_due.entry(node.to_owned()).or_insert(now);
    }

    /// The bootstrap data of a cluster changes.
    pub(super) fn outdate(&mut self, world: &World, at: usize) {
        self.drifted = Some(world.now);
        for slot in world.provider.bound_to(at) {
            self.outdated.insert(slot.machine.id.to_string());
            if let Some(node) = slot.node().filter(|node| world.sites[at].cluster.nodes.contains_key(node)) {
                self.mark(&node, world.now);
            }
        }
    }

    /// Finds the nodes that no longer match their pool, and those whose deadline has passed.
    pub(super) fn apply_pools(&mut self, world: &World, at: usize) {
        for slot in world.provider.bound_to(at).filter(|slot| slot.machine.state != MachineState::Draining) {
            let Some((pool, node)) = Pool::of(world, slot).zip(slot.joined_node()) else { continue };
            if (self.is_enabled || pool.replaces_drifted()) && !pool.allows(slot) {
                self.mark(node, world.now);
            }
            let deadline = self.maybe_due.get(node).zip(pool.termination_grace());
            if deadline.is_some_and(|(since, grace)| since.after(grace) <= world.now) {
                self.overdue.insert(node.to_owned());
            }
        }
    }

    /// Finds the nodes on which a DaemonSet's pod would not fit even without workload pods, or does not fit while drift is on.
    pub(super) fn apply_sizes(&mut self, cluster: &Cluster, now: UnixNanos) {
        let is_daemon = |pod: &&Pod| pod.is_owned_by("DaemonSet");
        for pod in cluster.pods.values().filter(|pod| pod.unschedulable_since.is_some()).filter(is_daemon) {
            let Some(node) = daemon_node(pod).and_then(|name| cluster.nodes.get(name)) else { continue };
            let mut free = node.allocatable.clone();
            cluster.pods_on(node.name()).filter(is_daemon).for_each(|other| free.subtract(&other.requests));
            let has_drift =
                self.is_enabled || Pool::all(cluster).into_iter().flatten().any(Pool::replaces_drifted);
            if has_drift || !free.holds(&pod.requests) {
                self.mark(node.name(), now);
            }
        }
    }

    /// Call it after all checks of an event. A host that joins again has the present bootstrap data.
    pub(super) fn forget_drained(&mut self, world: &World, event: &Event) {
        if let Event::Called { call: Call::Drain, machine } = event {
            let node = world.provider.slots.get(machine.as_str()).and_then(Slot::node).unwrap_or_default();
            self.maybe_due.remove(&node);
            self.overdue.remove(&node);
        }
    }

    pub(super) fn observe(&mut self, world: &World, at: usize, event: &Event) -> Result<(), Violation> {
        let cluster = &world.sites[at].cluster;
        match event {
            Event::Called { call: Call::Drain, machine } => {
                let node =
                    world.provider.slots.get(machine.as_str()).and_then(Slot::node).unwrap_or_default();
                for nodes in [&mut self.due, &mut self.requested, &mut self.emptying] {
                    nodes.remove(&node);
                }
            }
            Event::Called { call: Call::Configure, machine } => {
                self.outdated.remove(machine);
                if self.drifted.is_some_and(|at| world.now.since(at) < seconds(10)) {
                    self.outdated.insert(machine.clone());
                }
            }
            // A host keeps its name when it joins again, with the present bootstrap data.
            Event::Joined { node } => {
                self.due.remove(node);
                let slot = world.provider.bound_to(at).find(|slot| slot.joined_node() == Some(node));
                if slot.is_some_and(|slot| self.outdated.contains(slot.machine.id.as_str())) {
                    self.mark(node, world.now);
                }
            }
            Event::Uncordoned { node } => drop(self.emptying.remove(node)),
            Event::Told { object, message, .. }
                if self.is_enabled && message.contains("is being replaced") =>
            {
                let node = object.trim_start_matches("Node/");
                self.emptying.insert(node.to_owned());
                let has_pods = |node: &&String| {
                    cluster.pods_on(node).any(|pod| Pod::is_workload(pod) && pod.is_active())
                };
                let nodes: Vec<_> = self.emptying.iter().filter(has_pods).collect();
                Rule::ScaleDownIsHarmless.require("the budget holds", nodes.len() <= BUDGET, &[], || {
                    format!("{nodes:?} are replaced at once")
                })?;
            }
            _ => {}
        }
        Ok(())
    }
}
