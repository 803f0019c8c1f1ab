//! The nodes that are being emptied, and the commands that this needs from the operator's core.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use super::context::DisruptionContext;
use super::evacuation::{Command, DrainState, Evacuation, Room, Step};
use super::offers::{Offers, Purpose};
use super::protection;
use super::rounds::Rounds;
use super::setbacks::Harm;
use crate::io::Uid;
use crate::placement::model::cluster::ByNode;
use crate::placement::provisioning::assign::Outcomes;
use crate::placement::scheduling::simulation::Simulation;

/// After a cancelled evacuation its pods wait this long for the uncordon, instead of getting a new machine.
const UNCORDON_WAIT: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct Evacuations {
    pub(super) by_node: ByNode<Evacuation>,
    /// The workloads of cancelled evacuations, and until when they wait for the uncordon.
    returning: BTreeMap<Uid, UnixNanos>,
    rounds: Rounds,
}

impl Evacuations {
    pub(super) fn is_idle(&self) -> bool {
        self.by_node.is_empty() && self.rounds.is_idle()
    }

    pub(super) fn has(&self, node: &str) -> bool {
        self.by_node.contains_key(node)
    }

    pub(super) fn begin(&mut self, now: UnixNanos, node: Arc<str>, machine: MachineId) {
        self.by_node.entry(node).or_insert_with(|| Evacuation::new(now, machine));
    }

    /// The workloads whose pending pods replace evicted ones.
    pub(super) fn moving(&self, now: UnixNanos) -> BTreeSet<&Uid> {
        let evacuating =
            self.by_node.values().filter(|one| !one.finished).flat_map(|one| one.workloads.keys());
        evacuating
            .chain(self.returning.iter().filter(|(_, until)| now < **until).map(|(uid, _)| uid))
            .collect()
    }

    /// Updates each evacuation's drain state and drops those whose drain ended. Returns the nodes that changed.
    pub(super) fn sync_drains(&mut self, state: impl Fn(&str) -> Option<DrainState>) -> Vec<Arc<str>> {
        let mut changed = Vec::new();
        self.by_node.retain(|node, evacuation| {
            let state = state(node);
            changed.extend((state != Some(evacuation.state)).then(|| node.clone()));
            evacuation.state = state.unwrap_or(evacuation.state);
            state.is_some()
        });
        changed
    }

    /// Takes the next step of each evacuation, and returns the resulting commands.
    pub(super) fn advance<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        offers: &mut Offers,
        outcomes: &Outcomes<'_>,
    ) -> Vec<Command> {
        self.returning.retain(|_, until| context.now < *until);
        let all = || self.by_node.values();
        let overdue = self.rounds.update(
            context,
            &mut offers.setbacks,
            |pod| all().any(|one| one.permitted.contains(pod)),
            |workload| all().any(|one| one.workloads.contains_key(workload)),
        );
        let (mut commands, mut cancelled) = (Vec::new(), Vec::new());
        // Once a node is reported drained the shard may call Drain at any moment, so it can no longer be
        // cancelled.
        for (name, evacuation) in self.by_node.iter_mut().filter(|(_, evacuation)| !evacuation.finished) {
            let Some((node, object)) = context.cluster.node(name) else {
                cancelled.push((name.clone(), "the node was deleted".to_owned()));
                continue;
            };
            if let Some(pod) = evacuation.returned(context.cluster, node) {
                offers.setbacks.record(context.now, pod.workload(), Harm::Returned);
            }
            let running = || context.cluster.workload_pods(node).filter(|pod| pod.pod.deletion.is_none());
            // The destinations may be at fault, so other workloads stay too.
            let harm = overdue.iter().find(|(workload, _)| evacuation.workloads.contains_key(workload));
            let harm = harm.filter(|_| running().next().is_some()).map(|(_, harm)| harm.describe());
            let protected = protection::of_node(object)
                .or_else(|| protection::of_pods(context.now, context.cluster, node))
                .or_else(|| running().find_map(|pod| offers.setbacks.of_pod(pod)))
                .or_else(|| harm.map(|harm| format!("the replacement of an evicted pod {harm}")));
            let step = || {
                let room = match offers.relocate(simulation, context, node, Purpose::Evacuation) {
                    Ok(destinations) => {
                        let mut nodes =
                            destinations.iter().filter_map(|name| context.cluster.nodes.get(name));
                        let is_free =
                            nodes.all(|node| simulation.has_room(node, &context.cluster.releasing(node)));
                        if is_free { Room::Free } else { Room::Releasing }
                    }
                    Err(blocked) => Room::Lacking(blocked.reason()),
                };
                evacuation.step(context, node, outcomes, room, &mut self.rounds)
            };
            match protected.map_or_else(step, Step::Cancel) {
                Step::Wait => {}
                Step::Evict(pods) => {
                    let evicted = pods.iter().filter_map(|uid| context.cluster.pods.get(uid));
                    evicted.for_each(|pod| offers.moves.record(context.now, context.cluster, pod));
                    commands.push(Command::Evict { node: name.clone(), pods });
                }
                Step::Cancel(reason) => cancelled.push((name.clone(), reason)),
            }
            if evacuation.finished {
                offers.changed.insert(name.clone());
            }
        }
        for (node, reason) in cancelled {
            let Some(evacuation) = self.by_node.remove(&node) else { continue };
            let until = context.now.after(UNCORDON_WAIT);
            self.returning.extend(evacuation.workloads.into_keys().map(|workload| (workload, until)));
            offers.keep(context.now, &node, format!("its scale-down was cancelled: {reason}"));
            commands.push(Command::Cancel { node, machine: evacuation.machine, reason });
        }
        commands
    }
}
