//! The nodes that are being emptied, and the commands that this needs from the operator's core.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use super::context::DisruptionContext;
use super::evacuation::{Command, DrainState, Evacuation, Room, Step, is_spread};
use super::offers::Offers;
use super::pacing::Verdict;
use super::protection;
use super::rollouts;
use super::rounds::Rounds;
use super::setbacks::Harm;
use crate::io::Uid;
use crate::placement::model::cluster::{ByNode, NodeState};
use crate::placement::model::io::{Effect, PodEvent};
use crate::placement::model::reason::Reason;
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
    /// The due nodes that have been emptied, with the workloads whose pods may not be Ready yet.
    emptied: ByNode<(Reason, Vec<Uid>)>,
    pub(super) effects: Vec<Effect>,
}

impl Evacuations {
    pub(super) fn is_idle(&self) -> bool {
        self.by_node.is_empty() && self.rounds.is_idle() && self.emptied.is_empty()
    }

    pub(super) fn has(&self, node: &str) -> bool {
        self.by_node.contains_key(node)
    }

    /// Whether a node counts against the budgets: until it is empty, or if it is due, until its pods are Ready.
    pub(super) fn uses_budget(&self, node: &str) -> bool {
        self.by_node.get(node).is_some_and(|one| !one.finished) || self.emptied.contains_key(node)
    }

    pub(super) fn begin(
        &mut self,
        context: DisruptionContext<'_>,
        node: Arc<str>,
        machine: MachineId,
        reason: Reason,
    ) -> &mut Evacuation {
        self.by_node.entry(node).or_insert_with(|| Evacuation::new(context, machine, reason))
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
        self.judge_emptied(context, offers, &overdue);
        let (mut commands, mut cancelled) = (Vec::new(), Vec::new());
        let mut later: BTreeSet<&str> =
            simulation.vacated.iter().copied().filter(|node| self.has(node)).collect();
        // Once a node is reported drained the shard may call Drain at any moment, so it can no longer be
        // cancelled.
        for (name, evacuation) in self.by_node.iter_mut().filter(|(_, evacuation)| !evacuation.finished) {
            let Some((node, _)) = context.cluster.node(name) else {
                cancelled.push((name.clone(), "the node was deleted".to_owned(), true));
                continue;
            };
            later.remove(&**name);
            let harm = overdue.iter().find(|(workload, _)| evacuation.workloads.contains_key(workload));
            let harm = harm.map(|(_, harm)| *harm);
            let step = match reason_to_cancel(context, offers, node, evacuation, harm) {
                Some(reason) => Step::Cancel(reason),
                None => {
                    let room = find_room(simulation, context, offers, node, evacuation.reason, &later);
                    evacuation.step(context, node, outcomes, room, &mut self.rounds)
                }
            };
            let is_stuck_in_rollout = matches!(step, Step::Cancel(_) | Step::NoRoom(_))
                && evacuation
                    .restarting(context.cluster)
                    .is_some_and(|(pod, _)| rollouts::is_rolling(context.cluster, pod));
            if evacuation.reason.is_due() && (harm.is_some() || is_stuck_in_rollout) {
                offers.budgets.pacing.record(context.now, evacuation.reason, Verdict::Harmful);
            }
            match step {
                Step::Wait => {}
                Step::Evict(pods) => {
                    let evicted = pods.iter().filter_map(|uid| context.cluster.pods.get(uid));
                    evicted.for_each(|pod| offers.moves.record(context.now, context.cluster, pod));
                    commands.push(Command::Evict { node: name.clone(), pods });
                }
                Step::Restart(pod, restart) => {
                    self.effects.extend(restart_event(context, &pod, name).map(Effect::PodEvent));
                    self.effects.push(Effect::RestartDeployment(restart));
                }
                Step::Cancel(reason) => cancelled.push((name.clone(), reason, true)),
                // If new pods have taken the room, the node can go as soon as there is room again.
                Step::NoRoom(reason) => {
                    cancelled.push((name.clone(), reason, !evacuation.has_demand_grown(context.cluster)))
                }
            }
            if evacuation.finished {
                offers.changed.insert(name.clone());
                if evacuation.reason.is_due() {
                    let workloads = evacuation.workloads.keys().cloned().collect();
                    self.emptied.insert(name.clone(), (evacuation.reason, workloads));
                }
            }
        }
        for (node, reason, has_failed) in cancelled {
            let Some(evacuation) = self.by_node.remove(&node) else { continue };
            let until = context.now.after(UNCORDON_WAIT);
            self.returning.extend(evacuation.workloads.into_keys().map(|workload| (workload, until)));
            let why = format!("its scale-down was cancelled: {reason}");
            if has_failed {
                offers.keep(context.now, &node, why)
            } else {
                offers.withdraw(&node, why)
            }
            commands.push(Command::Cancel { node, machine: evacuation.machine, reason });
        }
        commands
    }

    /// Tells the pacing how the pods of emptied nodes have fared.
    fn judge_emptied(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &mut Offers,
        overdue: &[(Uid, Harm)],
    ) {
        self.emptied.retain(|_, (reason, workloads)| {
            let is_harmed = overdue.iter().any(|(workload, _)| workloads.contains(workload));
            workloads.retain(|workload| self.rounds.is_open(workload));
            let has_ended = is_harmed || workloads.is_empty();
            if has_ended {
                let verdict = if is_harmed { Verdict::Harmful } else { Verdict::Worked };
                offers.budgets.pacing.record(context.now, *reason, verdict);
            }
            !has_ended
        });
    }
}

/// Why the remaining pods of a node must stay. `harm` is what has just become of one that was evicted.
fn reason_to_cancel(
    context: DisruptionContext<'_>,
    offers: &mut Offers,
    node: &NodeState,
    evacuation: &Evacuation,
    harm: Option<Harm>,
) -> Option<String> {
    if let Some(pod) = evacuation.returned(context.cluster, node) {
        offers.setbacks.record(context.now, pod.workload(), Harm::Returned);
    }
    let running = || context.cluster.workload_pods(node).filter(|pod| pod.pod.deletion.is_none());
    // The destinations may be at fault, so other workloads stay too.
    let harm = harm.filter(|_| running().next().is_some());
    (node.object.as_deref().and_then(protection::of_node))
        .or_else(|| protection::of_pods(context.now, context.cluster, node))
        .or_else(|| running().find_map(|pod| offers.setbacks.of_pod(pod)))
        .or_else(|| harm.map(|harm| format!("the replacement of an evicted pod {}", harm.describe())))
}

/// `later` are the nodes that are being emptied and whose pods have not been placed yet.
fn find_room<'a>(
    simulation: &mut Simulation<'a>,
    context: DisruptionContext<'a>,
    offers: &mut Offers,
    node: &'a NodeState,
    reason: Reason,
    later: &BTreeSet<&'a str>,
) -> Room {
    let mut result = offers.relocate(simulation, context, node, reason);
    // A workload moves from one node at a time, so its pods on the others still count for its spread.
    if result.is_err() && !later.is_empty() && context.cluster.workload_pods(node).any(is_spread) {
        simulation.vacated.retain(|node| !later.contains(node));
        result = offers.relocate(simulation, context, node, reason);
        simulation.vacated.extend(later);
    }
    match result {
        Ok(destinations) => {
            let mut nodes = destinations.iter().filter_map(|name| context.cluster.nodes.get(name));
            let is_free = nodes.all(|node| simulation.has_room(node, &context.cluster.releasing(node)));
            if is_free { Room::Free } else { Room::Releasing }
        }
        Err(blocked) => Room::Lacking(blocked.reason()),
    }
}

fn restart_event(context: DisruptionContext<'_>, pod: &Uid, node: &str) -> Option<PodEvent> {
    let pod = &context.cluster.pods.get(pod)?.pod;
    Some(PodEvent {
        uid: pod.uid.clone(),
        namespace: pod.spec.namespace.clone(),
        name: pod.name.to_string(),
        warning: false,
        reason: "BigFleetRestarting",
        message: format!(
            "The pod's node {node} is being removed from the cluster, so its Deployment is restarted."
        ),
    })
}
