//! Steps all evacuations together. They share the destinations, and the rounds that keep each workload available.

mod confirmation;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{Resources, UnixNanos};

use super::command::Command;
use super::context::DisruptionContext;
use super::evacuation::{Evacuation, Next, Room, Step, is_spread};
use super::grace;
use super::holds::{Harm, Holds};
use super::obstacle::Obstacle;
use super::offers::Offers;
use super::record::{Disruptions, Move};
use super::relocation::{Moves, assignments, needs_only_room};
use super::rounds::Rounds;
use super::shutdown::{self, Shutdown};
use super::{review, rollouts};
use crate::objects::{Node, Uid};
use crate::placement::assignments::{Assignment, Owner, Tier};
use crate::placement::model::cluster::{Cluster, NodeState};
use crate::placement::model::io::Effect;
use crate::placement::model::machines::Binding;
use crate::placement::model::matching;
use crate::placement::model::reason::Rollout;
use crate::placement::provisioning::assign::Outcomes;
use crate::placement::scheduling::simulation::Simulation;

/// After a cancelled evacuation its pods wait this long for the uncordon, instead of getting a new machine.
const UNCORDON_WAIT: Duration = Duration::from_secs(10);

/// How an evacuation has ended.
#[derive(Debug, Default)]
pub(super) struct Ended {
    /// Why it is cancelled, or `None` if the node is drained.
    pub(super) cancelled: Option<String>,
    /// Whether another attempt would end in the same way.
    pub(super) is_failure: bool,
    /// Whether pods that were Ready have not become Ready again.
    pub(super) is_harmful: bool,
}

#[derive(Debug, Default)]
pub(super) struct Evictions {
    /// The workloads of cancelled evacuations, and until when they wait for the uncordon.
    returning: BTreeMap<Uid, UnixNanos>,
    rounds: Rounds,
    /// The moves of the last plan, until they are confirmed.
    planned: Vec<(Arc<str>, Next)>,
    pub(super) effects: Vec<Effect>,
}

fn evicting(disruptions: &Disruptions) -> impl Iterator<Item = (&Arc<str>, &Evacuation)> {
    disruptions
        .steps()
        .filter_map(|(node, step)| if let Move::Evicting(one) = step { Some((node, one)) } else { None })
}

impl Evictions {
    pub(super) fn is_idle(&self) -> bool {
        self.rounds.is_idle()
    }

    /// Whether the replacements of a workload's evicted pods are not Ready yet.
    pub(super) fn is_starting(&self, workload: &str) -> bool {
        self.rounds.is_open(workload)
    }

    /// The workloads whose pending pods replace evicted ones.
    pub(super) fn moving<'a>(&'a self, now: UnixNanos, disruptions: &'a Disruptions) -> BTreeSet<&'a Uid> {
        let returning = self.returning.iter().filter(|(_, until)| now < **until).map(|(uid, _)| uid);
        evicting(disruptions).flat_map(|(_, one)| one.workloads.keys()).chain(returning).collect()
    }

    pub(super) fn await_uncordon(&mut self, now: UnixNanos, cancelled: &Evacuation) {
        self.returning.extend(cancelled.workloads.keys().map(|uid| (uid.clone(), now.after(UNCORDON_WAIT))));
    }

    /// Whether the node of a cancelled evacuation may still look cordoned.
    pub(super) fn awaits_uncordon(&self, now: UnixNanos) -> bool {
        self.returning.values().any(|until| now < *until)
    }

    /// Ends the rounds whose replacements are Ready or overdue, and returns the overdue ones.
    pub(super) fn end_rounds(
        &mut self,
        context: DisruptionContext<'_>,
        offers: &mut Offers,
    ) -> Vec<(Uid, Harm)> {
        self.returning.retain(|_, until| context.now < *until);
        let all = Vec::from_iter(offers.disruptions.evacuations().map(|(_, evacuation)| evacuation));
        self.rounds.update(
            context,
            &mut offers.holds,
            |pod| all.iter().any(|one| one.permitted.contains(pod)),
            |workload| all.iter().any(|one| one.workloads.contains_key(workload)),
        )
    }

    /// Returns the rollouts whose moved pods have just stopped being Ready.
    pub(super) fn check_successors(
        &self,
        context: DisruptionContext<'_>,
        offers: &mut Offers,
    ) -> BTreeSet<Rollout> {
        offers.successors.update(context, &self.rounds)
    }

    /// See [`Rounds::end_waits`].
    pub(super) fn end_waits(&mut self, cluster: &Cluster) {
        self.rounds.end_waits(cluster);
    }

    /// Takes the next step of each evacuation. Returns the resulting commands, and the evacuations that have ended.
    pub(super) fn advance<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        context: DisruptionContext<'a>,
        offers: &mut Offers,
        outcomes: &Outcomes<'_>,
        overdue: &[(Uid, Harm)],
    ) -> (Vec<Command>, Vec<(Arc<str>, Ended)>) {
        self.planned.clear();
        let (mut commands, mut ended) = (Vec::new(), arrivals(context, &offers.disruptions));
        let is_cordoned = |node: &&str| offers.disruptions.evacuation(node).is_some();
        let mut later: BTreeSet<&str> = simulation.vacated.iter().copied().filter(is_cordoned).collect();
        for name in Vec::from_iter(evicting(&offers.disruptions).map(|(name, _)| name.clone())) {
            let (Some((node, object)), Some(evacuation)) =
                (context.cluster.node(&name), offers.disruptions.evacuation(&name))
            else {
                let cancelled = Some("the node was deleted".to_owned());
                ended.push((name, Ended { cancelled, is_failure: true, is_harmful: false }));
                continue;
            };
            later.remove(&*name);
            let harm = overdue.iter().find(|(workload, _)| evacuation.workloads.contains_key(workload));
            let harm = harm.map(|(_, harm)| *harm);
            let room = match reason_to_cancel(context, &mut offers.holds, node, evacuation, harm) {
                Some(why) => Err(why),
                None => Ok(take_room(simulation, context, offers, node, &later)),
            };
            if matches!(room, Ok(Room::Lacking(_))) {
                later.insert(&node.name);
            }
            let needless = matches!(room, Ok(Room::Ample | Room::Free | Room::Releasing))
                .then(|| review::of_moves(context, offers, offers.disruptions.of(&name)?))
                .flatten();
            let Some(evacuation) = offers.disruptions.evacuation_mut(&name) else { continue };
            evacuation.has_harmed |= harm.is_some();
            let step = match room {
                _ if evacuation.is_superseded => {
                    Step::Postpone("new nodes have another revision now".to_owned())
                }
                Err(why) => Step::Cancel(why),
                Ok(_) if let Some(why) = needless => Step::Postpone(why),
                Ok(_) if evacuation.shutdown.is_some() => {
                    intrusion(context, node, object).map_or(Step::Emptied, Step::Cancel)
                }
                Ok(Room::Ample | Room::Free | Room::Releasing)
                    if grace::late_pod(context, node).is_some() =>
                {
                    evacuation.record_progress(context.now);
                    Step::Wait
                }
                Ok(_) if offers.removed_first.contains(&name) => evacuation.step_without_room(context, node),
                Ok(room) => {
                    evacuation.step(context, node, outcomes, room, &self.rounds, &mut offers.successors)
                }
            };
            let (cancelled, is_failure) = match step {
                Step::Wait => continue,
                Step::Move(next) => {
                    self.planned.push((name, next));
                    continue;
                }
                // The provider is taking the host back, and the node has left its load balancers with the cordon.
                Step::Emptied if evacuation.follows_interruption => (None, false),
                Step::Emptied => {
                    let shutdown = evacuation.shutdown.get_or_insert_with(|| Shutdown::new(context.now));
                    match shutdown.step(context, node, object) {
                        shutdown::Step::Wait => continue,
                        shutdown::Step::Evict(pods) => {
                            self.effects.extend(pods.into_iter().map(Effect::EvictDaemon));
                            continue;
                        }
                        shutdown::Step::Done(problem) => {
                            commands.extend(problem.map(|problem| Command::Warn {
                                node: name.clone(),
                                reason: "BigFleetShutdownIncomplete",
                                message: format!("{problem}; the node is removed all the same"),
                            }))
                        }
                    }
                    (None, false)
                }
                Step::Cancel(why) => (Some(why), true),
                Step::Postpone(why) => (Some(why), false),
                // If new pods have taken the room, the node can go as soon as there is room again.
                Step::NoRoom(why) => (Some(why), !evacuation.has_demand_grown(context.cluster)),
            };
            let restarting = evacuation.restarting(context.cluster);
            let is_stuck_in_rollout =
                restarting.is_some_and(|(pod, _)| rollouts::is_rolling(context.cluster, pod));
            let restart = restarting.and_then(|(pod, at)| rollouts::restart(at, context.cluster, pod));
            self.effects.extend(restart.map(Effect::UndoRestart));
            let is_harmful = (evacuation.has_harmed || is_stuck_in_rollout) && !evacuation.is_superseded;
            ended.push((name, Ended { cancelled, is_failure, is_harmful }));
        }
        (commands, ended)
    }
}

/// Assigns room to the remaining pods of a node. They take that of virtual pods only if they have no other, because a
/// machine would then be bought in place of the removed one.
fn take_room<'a>(
    simulation: &mut Simulation<'a>,
    context: DisruptionContext<'a>,
    offers: &Offers,
    node: &'a NodeState,
    later: &BTreeSet<&'a str>,
) -> Room {
    let (cluster, reserved) = (context.cluster, reserved_room(context));
    let mut result =
        simulation.avoiding(&reserved, |simulation| predict(simulation, context, offers, node, later));
    if result.is_err() && !reserved.is_empty() {
        result = predict(simulation, context, offers, node, later);
    }
    let moves = match result {
        Ok(moves) => moves,
        Err(obstacle) => return Room::Lacking(obstacle.to_string()),
    };
    let (owner, mut room) = (Owner::Evicted(node.name.clone()), assignments(cluster, &moves));
    // An evicted pod's successor does not exist at once, and its destination must not look empty meanwhile.
    if offers.disruptions.evacuation(&node.name).is_some_and(|one| one.is_settling(context.now)) {
        let mut kept = BTreeSet::from_iter(room.iter().map(|one| one.node.clone()));
        let table = context.table();
        let earlier = table.of(&owner).iter().filter(|one| kept.insert(one.node.clone()));
        room.extend(earlier.map(|one| Assignment::without_pod(&one.node)));
    }
    context.assignments.borrow_mut().assign(owner, room);
    let is_free = moves.iter().all(|(_, to)| simulation.has_room(to, &cluster.releasing(to)));
    match is_free {
        true if fit_in_any_order(simulation, &moves) => Room::Ample,
        true => Room::Free,
        false => Room::Releasing,
    }
}

/// Whether one destination would hold all of the moved pods, so that none can take the last room of another.
fn fit_in_any_order(simulation: &Simulation<'_>, moves: &Moves<'_>) -> bool {
    let cluster = simulation.cluster;
    let holds_all = |node: &NodeState| {
        let others = moves.iter().filter(|(_, to)| to.name != node.name);
        let size =
            others.fold(cluster.releasing(node), |sum, (pod, _)| sum.add(&cluster.replacement_size(pod)));
        let allows_all = |object: &Node| moves.iter().all(|(pod, _)| matching::allows(&pod.pod.spec, object));
        simulation.has_room(node, &size) && node.object.as_deref().is_some_and(allows_all)
    };
    let mut seen = BTreeSet::new();
    moves.iter().all(|(pod, _)| needs_only_room(&pod.pod.spec) && !pod.pod.spec.has_preferences())
        && moves.iter().any(|(_, to)| seen.insert(&to.name) && holds_all(to))
}

/// Why an emptied node must stay after all.
fn intrusion(context: DisruptionContext<'_>, node: &NodeState, object: &Node) -> Option<String> {
    let arrived = context.cluster.workload_pods(node).next();
    let arrived =
        arrived.map(|pod| format!("pod {} was bound to the node after it was emptied", pod.display()));
    arrived.or_else(|| (!object.unschedulable).then(|| "someone has uncordoned the node".to_owned()))
}

/// The drained nodes that have got a pod, and whose machine the shard has not taken yet.
fn arrivals(context: DisruptionContext<'_>, disruptions: &Disruptions) -> Vec<(Arc<str>, Ended)> {
    let drained = disruptions
        .steps()
        .filter(|(_, step)| matches!(step, Move::Drained(one) if !one.follows_interruption));
    let arrival = |(name, _): (&Arc<str>, _)| {
        context.machines.of_node(name).filter(|(_, machine)| machine.binding == Binding::Configured)?;
        let (node, object) = context.cluster.node(name)?;
        let cancelled = Some(intrusion(context, node, object)?);
        Some((name.clone(), Ended { cancelled, is_failure: false, is_harmful: false }))
    };
    drained.filter_map(arrival).collect()
}

/// Why the remaining pods of a node must stay. `harm` is what has just become of one that was evicted.
fn reason_to_cancel(
    context: DisruptionContext<'_>,
    holds: &mut Holds,
    node: &NodeState,
    evacuation: &Evacuation,
    harm: Option<Harm>,
) -> Option<String> {
    if let Some(pod) = evacuation.returned(context.cluster, node) {
        holds.harm(context.now, pod.workload(), Harm::Returned);
    }
    let running = || context.cluster.workload_pods(node).filter(|pod| pod.pod.deletion.is_none());
    // The destinations may be at fault, so other workloads stay too.
    let harm = harm.filter(|_| running().next().is_some());
    context
        .due
        .protection(context.now, context.cluster, node)
        .or_else(|| {
            running()
                .find_map(|pod| holds.harm_obstacle(context.cluster, pod))
                .map(|obstacle| obstacle.to_string())
        })
        .or_else(|| harm.map(|harm| format!("the replacement of an evicted pod {}", harm.describe())))
}

/// Predicts the moves of a node's pods. `later` are the nodes that are being emptied and whose pods have not been placed yet.
fn predict<'a>(
    simulation: &mut Simulation<'a>,
    context: DisruptionContext<'a>,
    offers: &Offers,
    node: &'a NodeState,
    later: &BTreeSet<&'a str>,
) -> Result<Moves<'a>, Obstacle> {
    // A workload moves from one node at a time, so its pods on the others still count for its spread.
    let mut relocate = |counts_later: bool| {
        simulation.vacated.retain(|node| !(counts_later && later.contains(node)));
        let result = offers.relocate(simulation, context, node);
        simulation.vacated.extend(later.iter().filter(|_| counts_later));
        result
    };
    let pods = || context.cluster.workload_pods(node).filter(|_| !later.is_empty());
    // The scheduler enforces a required spread, but follows a soft one only if an untainted node keeps it.
    let has_soft_spread = pods().any(|pod| !pod.pod.spec.preferred_spread.is_empty());
    let result = relocate(has_soft_spread);
    if result.is_err() && (has_soft_spread || pods().any(is_spread)) {
        relocate(!has_soft_spread)
    } else {
        result
    }
}

/// The room of the virtual pods, as of the last plan.
fn reserved_room<'a>(context: DisruptionContext<'a>) -> Vec<(&'a NodeState, Resources)> {
    let table = context.table();
    let room = table.all(|owner| owner.tier() == Tier::Reserved);
    room.filter_map(|one| Some((context.cluster.nodes.get(&one.node)?, one.size.clone()))).collect()
}
