//! The pods, nodes and machines that a cluster must have once the fleet has settled.
//!
//! A host whose Configure was interrupted may still join. Its machine is Failed, but pods run on its node and
//! need no other machine.

use std::ops::RangeInclusive;

use bigfleet_operator::memory::{NodeView, PodPhase, PodView, View};
use bigfleet_proto::v1alpha1::{Machine, MachineState};

use super::demand::{Demand, Workload};
use super::world::World;

/// The world, its demand and the provider's machines.
pub(super) struct Snapshot<'a> {
    pub(super) world: &'a World,
    pub(super) demand: &'a Demand,
    pub(super) machines: &'a [Machine],
}

impl Snapshot<'_> {
    /// The differences between all clusters and their demand.
    pub(super) fn differences(&self) -> Vec<String> {
        let mut found = Vec::new();
        for cluster in &self.world.clusters {
            let (id, view) = (cluster.memory.id().as_str(), cluster.memory.view());
            if !cluster.operator.placement_stats().active {
                found.push(format!("{id}: the operator has no session in pods mode"));
            }
            for workload in Workload::of(id) {
                self.compare_workload(id, &view, workload, &mut found);
            }
            let waits = |pod: &PodView| pod.deployment == Workload::Yielding.name() && pod.node.is_none();
            for pod in view.pods.iter().filter(|pod| pod.phase != PodPhase::Running && !waits(pod)) {
                found.push(format!("{id}: pod {} is {:?} on {:?}", pod.name, pod.phase, pod.node));
            }
            found.extend(view.nodes.iter().filter_map(|node| self.compare_node(id, node)));
        }
        found
    }

    fn compare_workload(&self, id: &str, view: &View, workload: Workload, found: &mut Vec<String>) {
        let on_failed = self.pods_on_failed(view, workload);
        let mut wanted = self.demand.get(id, workload);
        if workload == Workload::Yielding {
            wanted = wanted.min(self.left_for_yielding() + on_failed);
        }
        let running = count(running(view, workload));
        if running != wanted {
            found.push(format!("{id}: {running} of {wanted} {} pods run", workload.name()));
        }
        let bound: Vec<&str> = self
            .machines
            .iter()
            .filter(|m| m.cluster == id && m.instance_type == workload.instance_type())
            .filter(|m| m.state() == MachineState::Configured)
            .map(|m| m.id.as_str())
            .collect();
        let needed = machines_needed(workload, wanted, on_failed);
        if !needed.contains(&count(bound.iter())) {
            found.push(format!(
                "{id}: {wanted} {} pods, {on_failed} of them on Failed machines, need {needed:?} machines; \
                 bound are {bound:?}",
                workload.name()
            ));
        }
    }

    fn compare_node(&self, id: &str, node: &NodeView) -> Option<String> {
        let machine = self.machine(node);
        let state = machine.map(Machine::state);
        let ours = machine.is_some_and(|m| m.cluster == id);
        let serves = ours && state == Some(MachineState::Configured) && node.ready && !node.cordoned;
        (!serves && state != Some(MachineState::Failed)).then(|| {
            format!(
                "{id}: node {} (ready: {}, cordoned: {}, {} pods) of a machine that is {state:?} for {:?}",
                node.name,
                node.ready,
                node.cordoned,
                node.pods,
                machine.map(|m| m.cluster.as_str()),
            )
        })
    }

    /// The number of working contested machines that `Urgent` does not need.
    fn left_for_yielding(&self) -> u32 {
        let contested =
            self.machines.iter().filter(|m| m.instance_type == Workload::Yielding.instance_type());
        let sound = count(contested.filter(|m| m.state() != MachineState::Failed));
        let on_failed =
            self.pods_on_failed(&self.world.home(Workload::Urgent).memory.view(), Workload::Urgent);
        sound.saturating_sub(self.demand.total(Workload::Urgent).saturating_sub(on_failed))
    }

    fn pods_on_failed(&self, view: &View, workload: Workload) -> u32 {
        let nodes = running(view, workload)
            .filter_map(|pod| view.nodes.iter().find(|node| Some(&node.name) == pod.node.as_ref()));
        count(nodes.filter(|node| self.machine(node).is_some_and(|m| m.state() == MachineState::Failed)))
    }

    fn machine(&self, node: &NodeView) -> Option<&Machine> {
        self.machines.iter().find(|m| m.id == node.machine.as_str())
    }
}

/// How many Configured machines `pods` pods may have, if `on_failed` of them run on Failed machines.
fn machines_needed(workload: Workload, pods: u32, on_failed: u32) -> RangeInclusive<u32> {
    let least = workload.machines(pods.saturating_sub(on_failed));
    if workload != Workload::Moving {
        return least..=least;
    }
    // The operator may reserve room for the pods of a Failed machine, which move only when it is released.
    least..=workload.machines(pods)
}

fn running(view: &View, workload: Workload) -> impl Iterator<Item = &PodView> {
    view.pods.iter().filter(move |pod| pod.deployment == workload.name() && pod.phase == PodPhase::Running)
}

fn count(items: impl Iterator) -> u32 {
    u32::try_from(items.count()).unwrap()
}
