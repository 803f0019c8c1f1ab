//! Supervises the scale-down of one node. Pods are evicted largest first, and the next ones
//! only after the replacements are bound, so that a wrong prediction affects one pod. Until one workload has moved,
//! and for every small one, the replacements must also be Ready.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_types::{MachineId, UnixNanos};

use super::context::DisruptionContext;
use super::obstacle::Obstacle;
use super::protection;
use super::relocation::pods_to_move;
use super::rollouts;
use super::rounds::{READY_TIMEOUTS, Rounds};
use super::shutdown::Shutdown;
use super::successors::Successors;
use crate::drain::DrainState;
use crate::objects::Uid;
use crate::placement::assignments::{Owner, PodKey};
use crate::placement::model::cluster::{Cluster, NodeState, PodState};
use crate::placement::model::io::DeploymentRestart;
use crate::placement::model::reason::{Cause, Rollout};
use crate::placement::provisioning::assign::{Outcome, Outcomes};
use crate::placement::scheduling::preferences;
use crate::placement::scheduling::simulation::Simulation;
use crate::placement::scheduling::topology::is_follower;

/// The time that a controller gets to create the replacement of an evicted pod.
const SETTLE: Duration = Duration::from_secs(2);
/// With this many Ready pods, one of them is within the 25 % that a Deployment's rollout may take by default.
const CAN_SPARE_ONE: u32 = 4;

/// Whether the remaining pods of a node fit elsewhere.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Room {
    /// They do in any order.
    Ample,
    Free,
    /// They will once terminating pods are gone.
    Releasing,
    /// They do not, for this reason.
    Lacking(String),
}

/// What the preferences of a remaining pod mean for the choice of its destination.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Preferences {
    Ignored,
    IfPossible,
    /// The evacuation is rather cancelled than a preference broken.
    Required,
}

/// The next action of an evacuation.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    Wait,
    /// Move these pods, if the plan is still current when it has ended.
    Move(Next),
    /// Cancel the evacuation, for this reason.
    Cancel(String),
    /// Cancel it for a reason that says nothing against this node.
    Postpone(String),
    /// Cancel it because the pods have no room elsewhere.
    NoRoom(String),
    /// The pods are gone, and the node's shutdown may begin.
    Emptied,
}

/// The pods that an evacuation moves next.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Next {
    /// As many of these replicas as their workload can spare.
    Replicas(Vec<Uid>),
    /// This pod is deleted, because its eviction is refused.
    Refused(Uid),
    /// These pods only fill gaps, so nothing waits for their successors.
    Fillers(Vec<Uid>),
    /// All at once, although their successors have no room yet.
    All(Vec<Uid>),
}

/// How some replicas are moved.
#[derive(Debug)]
pub(super) enum Departure {
    Evict(Vec<Uid>),
    /// By a restart of their Deployment.
    Restart(DeploymentRestart),
}

#[derive(Debug)]
struct Restarted {
    pod: Uid,
    /// Its namespace and name.
    name: String,
    workload: Uid,
    at: UnixNanos,
}

#[derive(Debug)]
pub(super) struct Evacuation {
    pub(super) machine: MachineId,
    pub(super) cause: Cause,
    pub(super) rollout: Rollout,
    /// Whether the node is also drained for an interruption.
    pub(super) follows_interruption: bool,
    /// Whether the replacement of one of its pods has failed.
    pub(super) has_harmed: bool,
    /// Whether it was begun as the remedy for failed successors, and so waits for none.
    pub(super) is_remedy: bool,
    /// Whether it only makes room for a DaemonSet, so that it ends when the node is no longer due.
    pub(super) makes_room: bool,
    /// Whether its next eviction waits for those of other nodes.
    pub(super) is_queued: bool,
    /// Whether a new revision has ended its rollout.
    pub(super) is_superseded: bool,
    /// When the first eviction of each workload was permitted.
    pub(super) workloads: BTreeMap<Uid, UnixNanos>,
    /// Those whose soft spread over zones, or other domains than hosts, was met then.
    met_spreads: BTreeSet<Uid>,
    /// The pods that the node's drain may evict.
    pub(super) permitted: BTreeSet<Uid>,
    /// The last pod whose Deployment was restarted, until it has stopped.
    restarted: Option<Restarted>,
    /// Set once the node is empty.
    pub(super) shutdown: Option<Shutdown>,
    /// The pods on the node, and how many of them are not terminating, at the last progress.
    counts: (usize, usize),
    progress: UnixNanos,
    /// When it last waited for a round, which has its own timeouts.
    waited: UnixNanos,
    started: UnixNanos,
    /// The cluster's pods at the start, without terminating ones.
    demand: usize,
}

fn demand(cluster: &Cluster) -> usize {
    cluster.pods.values().filter(|pod| pod.pod.deletion.is_none()).count()
}

pub(super) fn is_spread(pod: &PodState) -> bool {
    !pod.pod.spec.spread.is_empty()
}

/// Whether evicted pods could take a node that was just added for a Pending pod. The scheduler retries an Unschedulable
/// pod only after a back-off, and prefers empty nodes.
fn may_take_new_node(context: DisruptionContext<'_>, outcomes: &Outcomes<'_>) -> bool {
    // A joining node may already take evicted pods, while its own pods stay listed until its drivers have registered.
    let mut joining = context.machines.joining_nodes().filter_map(|name| context.cluster.nodes.get(name));
    let is_open_early = joining.any(|node| node.schedulable_since.is_some());
    outcomes.iter().any(|(pod, outcome)| {
        let is_expected = is_open_early && matches!(outcome, Outcome::Listed { short: false, .. });
        pod.pod.unschedulable && (is_expected || matches!(outcome, Outcome::Assigned(_)))
    })
}

/// Whether room is kept for the successor of a pod that is stopping on an interrupted or preempted node. The scheduler
/// does not know of that successor yet, and may give its room to evicted pods.
fn keeps_room_for_successor(context: DisruptionContext<'_>) -> bool {
    let DisruptionContext { now, cluster, .. } = context;
    context.table().of(&Owner::Pending).iter().any(|room| {
        let PodKey::Real(uid) = &room.pod else { return false };
        cluster.pods.get(uid).is_some_and(|pod| pod.is_leaving(now) && cluster.awaits_successor(pod))
    })
}

impl Evacuation {
    pub(super) fn new(context: DisruptionContext<'_>, node: &str, machine: MachineId, cause: Cause) -> Self {
        let (now, (workloads, permitted)) = (context.now, Default::default());
        Self {
            machine,
            cause,
            rollout: context.rollout(node, cause.reason),
            restarted: None,
            shutdown: None,
            follows_interruption: false,
            has_harmed: false,
            is_remedy: false,
            makes_room: context.due.displacing(node).is_some(),
            is_queued: false,
            is_superseded: false,
            workloads,
            met_spreads: BTreeSet::new(),
            permitted,
            counts: (0, 0),
            progress: now,
            waited: now,
            started: now,
            demand: demand(context.cluster),
        }
    }

    /// How far a pod's preferences still count.
    pub(super) fn preferences(&self, cluster: &Cluster, pod: &PodState) -> Preferences {
        let workload = pod.workload();
        let replicas = cluster.workloads.replicas(workload);
        let wanted = cluster.workloads.scale(workload).map_or(replicas.live, |scale| scale.replicas);
        match (self.workloads.contains_key(workload), self.met_spreads.contains(workload)) {
            // A replica that shared this node seems to meet its anti-affinity once the other has left.
            (true, false) => Preferences::Ignored,
            // A spread is incomplete while a replica is moving.
            (true, true) if replicas.ready < wanted => Preferences::IfPossible,
            _ => Preferences::Required,
        }
    }

    /// Whether the cluster has more pods than at the start.
    pub(super) fn has_demand_grown(&self, cluster: &Cluster) -> bool {
        demand(cluster) > self.demand
    }

    /// When the wait for a controller ends.
    pub(super) fn settles(&self) -> UnixNanos {
        self.progress.after(SETTLE)
    }

    /// Whether a controller may not have created the successor of the last evicted pod yet.
    pub(super) fn is_settling(&self, now: UnixNanos) -> bool {
        !self.workloads.is_empty() && now < self.settles()
    }

    /// A pod that has replaced an evicted one on the cordoned node itself.
    pub(super) fn returned<'a>(&self, cluster: &'a Cluster, node: &'a NodeState) -> Option<&'a PodState> {
        let is_new = |pod: &&PodState| self.workloads.get(pod.workload()).is_some_and(|at| pod.since > *at);
        cluster.workload_pods(node).find(is_new).filter(|_| node.schedulable_since.is_none())
    }

    /// The pod that still runs although its Deployment was restarted, and when that was.
    pub(super) fn restarting<'a>(&self, cluster: &'a Cluster) -> Option<(&'a PodState, UnixNanos)> {
        let Restarted { pod, at, .. } = self.restarted.as_ref()?;
        Some((cluster.pods.get(pod).filter(|pod| pod.pod.deletion.is_none())?, *at))
    }

    /// Waits until a rollout has stopped the old pod, which it does once the new one is Ready.
    fn await_rollout(&mut self, context: DisruptionContext<'_>) -> Option<Step> {
        let (pod, since) = self.restarting(context.cluster)?;
        let (timeouts, problem) = if rollouts::is_rolling(context.cluster, pod) {
            (READY_TIMEOUTS, "the new pod did not become Ready")
        } else {
            let remedy = "its Deployment must be unpaused and use RollingUpdate with no pod unavailable, and the \
                          operator needs permission to get and patch Deployments";
            (1, remedy)
        };
        self.progress = context.now;
        let is_overdue =
            context.now.since(since) >= context.config.drain_stall_timeout.saturating_mul(timeouts);
        let failure = || Step::Cancel(format!("pod {} was not moved by a rollout: {problem}", pod.display()));
        Some(if is_overdue { failure() } else { Step::Wait })
    }

    /// Follows the pod with which a finished rollout has replaced the old one.
    fn follow_rollout(&mut self, context: DisruptionContext<'_>, successors: &mut Successors) {
        let Some(Restarted { name, workload, at, .. }) = self.restarted.take() else { return };
        for new in context.cluster.workloads.family(&workload).filter(|other| **other != workload) {
            successors.follow(context, new, name.clone(), &self.rollout, at);
        }
    }

    /// The next step, given that the node's remaining pods may be evicted.
    pub(super) fn step(
        &mut self,
        context: DisruptionContext<'_>,
        node: &NodeState,
        outcomes: &Outcomes<'_>,
        room: Room,
        rounds: &Rounds,
        successors: &mut Successors,
    ) -> Step {
        let DisruptionContext { now, cluster, .. } = context;
        self.is_queued = false;
        let drain = context.drain_state(&node.name);
        let stall_timeout = context.config.drain_stall_timeout;
        let running = || cluster.workload_pods(node).filter(|pod| pod.pod.deletion.is_none());
        let counts = (cluster.workload_pods(node).count(), running().count());
        if std::mem::replace(&mut self.counts, counts) != counts {
            self.progress = now;
        }
        if let Some(step) = self.await_rollout(context) {
            return step;
        }
        self.follow_rollout(context, successors);
        // A replica that is on its way from another node does not count for the spread yet.
        let awaits_replica = matches!(room, Room::Lacking(_))
            && counts.0 == counts.1
            && running().any(|pod| is_spread(pod) && rounds.is_open(pod.workload()));
        if !awaits_replica && let Room::Lacking(reason) = room {
            // Until an evicted pod is recreated, the pods with affinity to it fit nowhere.
            let may_lack_anchor =
                self.is_settling(now) && running().any(|pod| is_follower(cluster, &pod.pod.spec));
            return if may_lack_anchor { Step::Wait } else { Step::NoRoom(reason) };
        }
        // A pod that was pending before the evacuation is not a replacement, and may never fit anywhere.
        let is_replacement =
            |pod: &PodState| pod.since >= self.started && self.workloads.contains_key(pod.workload());
        let replacements = || outcomes.iter().filter(|(pod, _)| is_replacement(pod));
        if let Some((pod, _)) = replacements().find(|(_, outcome)| !matches!(outcome, Outcome::Assigned(_))) {
            return Step::NoRoom(format!("pod {} found no room on another node", pod.display()));
        }
        if awaits_replica {
            self.waited = now;
            return Step::Wait;
        }
        let unbound =
            replacements().next().map(|(pod, _)| format!("pod {} was not scheduled", pod.display()));
        let refused = running().find(|pod| self.permitted.contains(&pod.pod.uid));
        if let Some(pod) = refused
            && context.deletes_pods(&node.name)
            && now.since(self.progress) >= stall_timeout
        {
            return Step::Move(Next::Refused(pod.pod.uid.clone()));
        }
        let refused = refused.map(|pod| format!("the eviction of pod {} was refused", pod.display()));
        let leaving = || cluster.workload_pods(node).filter(|pod| pod.is_leaving(now));
        let pods = pods_to_move(context, node);
        let is_starting = self.workloads.keys().any(|workload| rounds.is_open(workload));
        let workloads = || pods.chunk_by(|a, b| a.template.id == b.template.id);
        // A workload that waits for its replacements need not hold up the others, unless they could take its room.
        let may_pass = |replicas: &&[&PodState]| {
            let next = replicas[0];
            !rounds.affects(cluster, next.workload())
                && !next.pod.operator_itself
                && self.may_overlap(cluster, rounds, next)
        };
        let is_held_up =
            room == Room::Ample && pods.first().is_some_and(|pod| !rounds.has_more(cluster, pod));
        let replicas =
            is_held_up.then(|| workloads().find(may_pass)).flatten().or_else(|| workloads().next());
        let (next, is_proven) = (replicas.map(|replicas| replicas[0]), self.is_proven(rounds));
        let obstacle = replicas
            .filter(|_| !self.is_remedy)
            .and_then(|next| successors.replica_obstacle(next, &self.rollout, is_proven));
        self.is_queued = obstacle.as_ref().is_some_and(Obstacle::is_queue);
        if is_starting
            || self.is_queued
            || pods.first().is_some_and(|pod| rounds.affects(cluster, pod.workload()))
        {
            self.waited = now;
        }
        if now.since(self.progress) >= stall_timeout {
            if let Some(obstacle) = obstacle.as_ref().filter(|_| !is_starting && !self.is_queued) {
                return Step::Postpone(obstacle.to_string());
            }
            // A pod may take its whole grace period.
            let is_busy = leaving().next().is_some()
                || drain == DrainState::Detaching
                || now.since(self.waited) < stall_timeout;
            let held = |pod: &&PodState| {
                Some(format!("pod {} {}", pod.display(), protection::of_workload(cluster, pod)?))
            };
            if let Some(reason) = pods.first().filter(|_| !is_busy).and_then(held) {
                return Step::Cancel(reason);
            }
            let idle = (!is_busy).then(|| "the node could not be emptied".to_owned());
            if let Some(reason) = unbound.clone().or(refused.clone()).or(idle) {
                return Step::Cancel(format!("{reason} within {}s", stall_timeout.as_secs()));
            }
        }
        let is_replaced = |workload: &Uid| rounds.has_successors(cluster, workload);
        let settling = if self.workloads.is_empty() {
            counts != (0, 0)
        } else {
            !self.workloads.keys().all(is_replaced)
        };
        if unbound.is_some() || refused.is_some() || (settling && now < self.settles()) {
            return Step::Wait;
        }
        // Somebody may have uncordoned it, and evicted pods would then come back.
        if node.object.as_ref().is_none_or(|object| !object.unschedulable) {
            return Step::Wait;
        }
        if drain == DrainState::Empty && counts.0 == 0 {
            return Step::Emptied;
        }
        // A terminating pod in this list has no replacement yet, and smaller pods must not take the capacity
        // that it needs.
        if drain != DrainState::Evicting
            || (is_starting && !next.is_some_and(|next| self.may_overlap(cluster, rounds, next)))
            || pods.iter().any(|pod| pod.pod.deletion.is_some())
        {
            return Step::Wait;
        }
        // The grace period of the stopping pod bounds this wait.
        if !pods.is_empty() && keeps_room_for_successor(context) {
            self.progress = now;
            return Step::Wait;
        }
        // The wait is bounded, because a busy cluster always has such pods.
        if now.since(self.progress) < stall_timeout / 2 && may_take_new_node(context, outcomes) {
            return Step::Wait;
        }
        // The replacement would be Pending meanwhile, or for good if the pod that holds its room is stuck. This wait is
        // bounded too, because a busy cluster always has terminating pods.
        if room == Room::Releasing && now.since(self.progress) < stall_timeout - stall_timeout / 6 {
            return Step::Wait;
        }
        // They go last, because their successors could take the room of the others.
        if pods.is_empty() {
            let fillers = running().filter(|pod| pod.pod.spec.fills_gaps()).map(|pod| pod.pod.uid.clone());
            let fillers = Vec::from_iter(fillers);
            return if fillers.is_empty() { Step::Wait } else { Step::Move(Next::Fillers(fillers)) };
        }
        let Some(replicas) = replicas.filter(|_| obstacle.is_none()) else {
            return Step::Wait;
        };
        Step::Move(Next::Replicas(replicas.iter().map(|pod| pod.pod.uid.clone()).collect()))
    }

    /// The next step for a node that is removed before it is replaced. Only disruption budgets pace its evictions.
    pub(super) fn step_without_room(&mut self, context: DisruptionContext<'_>, node: &NodeState) -> Step {
        let DisruptionContext { now, cluster, .. } = context;
        let running = Vec::from_iter(cluster.workload_pods(node).filter(|pod| pod.pod.deletion.is_none()));
        let (counts, drain) =
            ((cluster.workload_pods(node).count(), running.len()), context.drain_state(&node.name));
        if std::mem::replace(&mut self.counts, counts) != counts {
            self.progress = now;
        }
        let timeout = context.config.drain_stall_timeout;
        match running.first() {
            None if drain == DrainState::Empty && counts.0 == 0 => Step::Emptied,
            Some(pod) if now.since(self.progress) >= timeout => {
                Step::Cancel(format!("pod {} was not evicted within {}s", pod.display(), timeout.as_secs()))
            }
            _ if drain == DrainState::Evicting
                && running.iter().any(|pod| !self.permitted.contains(&pod.pod.uid)) =>
            {
                Step::Move(Next::All(running.iter().map(|pod| pod.pod.uid.clone()).collect()))
            }
            _ => Step::Wait,
        }
    }

    /// Whether a pod may go while the replacements of earlier ones are still starting. A faulty destination then costs
    /// several workloads a pod, so one workload must have moved well, and this one must be able to spare a pod.
    fn may_overlap(&self, cluster: &Cluster, rounds: &Rounds, next: &PodState) -> bool {
        self.is_proven(rounds) && cluster.workloads.replicas(next.workload()).ready >= CAN_SPARE_ONE
    }

    /// Whether the replacement of one of its pods has become Ready.
    pub(super) fn is_proven(&self, rounds: &Rounds) -> bool {
        self.workloads.keys().any(|workload| !rounds.is_open(workload) || rounds.is_proven(workload))
    }

    pub(super) fn record_progress(&mut self, now: UnixNanos) {
        self.progress = now;
    }

    /// Starts to move some of these replicas, unless they have to wait.
    pub(super) fn move_replicas(
        &mut self,
        context: DisruptionContext<'_>,
        node: &NodeState,
        replicas: &[&PodState],
        rounds: &mut Rounds,
    ) -> Option<Departure> {
        let DisruptionContext { now, cluster, .. } = context;
        if let Some(restart) = rollouts::restart(now, cluster, replicas[0]) {
            if protection::of_workload(cluster, replicas[0]).is_some() {
                return None;
            }
            let pod = replicas[0].pod.uid.clone();
            let (name, workload) = (replicas[0].display(), replicas[0].workload().clone());
            (self.restarted, self.progress) = (Some(Restarted { pod, name, workload, at: now }), now);
            return Some(Departure::Restart(restart));
        }
        // Evict a single pod first, to check that the scheduler accepts this workload elsewhere.
        let workload = replicas[0].workload();
        let wave = rounds.take(
            context,
            replicas,
            if self.workloads.contains_key(workload) { usize::MAX } else { 1 },
        );
        if wave.is_empty() {
            return None;
        }
        if !self.workloads.contains_key(workload) {
            let rules = preferences::rules(&Simulation::new(cluster), &replicas[0].pod.spec, node);
            self.met_spreads.extend(rules.iter().any(|rule| rule.home.is_some()).then(|| workload.clone()));
            self.workloads.insert(workload.clone(), now);
        }
        self.permitted.extend(wave.iter().cloned());
        self.progress = now;
        Some(Departure::Evict(wave))
    }
}
