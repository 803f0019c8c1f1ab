//! Makes nodes due in a third of the scenarios, and restarts processes while they are being replaced.

use std::collections::BTreeSet;

use bigfleet_types::UnixNanos;

use super::scenario::{Scenario, Step};
use super::{Rule, Violation};
use crate::history::{Call, Event};
use crate::kube::Cluster;
use crate::kube::objects::Pod;
use crate::provider::Slot;
use crate::time::{Rng, seconds};
use crate::world::{Process, World};

const BUDGET: usize = 2;

pub(super) fn disruption_file() -> String {
    format!("{{drift: true, budgets: [{{nodes: {BUDGET}, reasons: [drifted, requested, cheaper]}}]}}")
}

impl Scenario {
    /// It draws from its own generator, so the other steps of a seed stay the same.
    pub(super) fn add_renewals(mut self) -> Self {
        if self.settings.seed % 3 != 2 {
            return self;
        }
        let (mut rng, clusters) = (Rng::new(self.settings.seed.rotate_left(32)), self.settings.clusters);
        for _ in 0..rng.range(1..=2) {
            let cluster = rng.index(clusters);
            let cause = if rng.percent(50) { Step::Drift } else { Step::Request(cluster, rng.index(16)) };
            let process = rng.pick(&[Process::Shard, Process::Operator(cluster)]);
            let restart = [Step::Wait(rng.range(1..=150)), Step::Restart(process, rng.pick(&[1, 5, 40]))];
            let at = self.steps.len() - rng.index(self.steps.len() / 2 + 1);
            self.steps.splice(at..at, [cause].into_iter().chain(restart));
        }
        self.steps.insert(0, Step::EnableRenewals);
        self
    }
}

/// The due nodes of all clusters, by name.
#[derive(Debug, Default)]
pub(super) struct Renewals {
    pub(super) is_enabled: bool,
    /// Those that must be replaced.
    pub(super) due: BTreeSet<String>,
    /// Those too that were joining when the bootstrap data changed.
    pub(super) maybe_due: BTreeSet<String>,
    /// Those of the first that were annotated. No pod is moved to them.
    pub(super) requested: BTreeSet<String>,
    /// When the bootstrap data last changed. A machine that was being created then is outdated too.
    pub(super) drifted: Option<UnixNanos>,
    /// The nodes that are cordoned for a replacement.
    emptying: BTreeSet<String>,
}

impl Renewals {
    /// Whether a node of a cluster may be due.
    pub(super) fn has_due_node(&self, cluster: &Cluster) -> bool {
        cluster.nodes.keys().any(|node| self.maybe_due.contains(node))
    }

    /// Call it after all checks of an event. A host that joins again has the present bootstrap data.
    pub(super) fn forget_drained(&mut self, world: &World, event: &Event) {
        if let Event::Called { call: Call::Drain, machine } = event {
            self.maybe_due
                .remove(&world.provider.slots.get(machine.as_str()).and_then(Slot::node).unwrap_or_default());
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
            Event::Called { call: Call::Configure, machine }
                if self.drifted.is_some_and(|at| world.now.since(at) < seconds(10)) =>
            {
                self.maybe_due.extend(world.provider.slots.get(machine.as_str()).and_then(Slot::node));
            }
            // A host keeps its name when it joins again, with the present bootstrap data.
            Event::Joined { node } => drop(self.due.remove(node)),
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
