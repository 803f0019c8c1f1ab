//! Checks each of BigFleet's actions when it happens.

mod displaced;
mod evictions;
mod purchases;
mod removals;
mod services;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bigfleet_types::UnixNanos;

use super::awkward::PERIODIC;
use super::offer::seems_to_hold;
use super::pools::Pool;
use super::renewals::Renewals;
use super::replicas::Evictions;
use super::reservations::{self, Room};
use super::scenario::HOPELESS;
use super::waste::Waste;
use super::{HOLD, preferences};
use super::{Rule, Violation, violated};
use crate::coverage;
use crate::history::{Call, Event};
use crate::kube::objects::{Pod, annotation};
use crate::provider::Slot;
use crate::time::{START, seconds};
use crate::world::World;

/// How stale BigFleet's view may be when it acts: a roll-up period, a decision cycle and a Create call.
const STALENESS: Duration = seconds(30);
/// How long a watch event and an eviction may be in flight together.
const RACE: Duration = seconds(3);
/// How long an empty node may stay: the shard's `--reclaim-after`, its rate limit and some slack.
const EMPTY_LIMIT: Duration = seconds(180);

const ANNOTATED: &str = "an annotation protects it";
const NO_HOLD: &str = "a removal needs no second attempt";
const PROCESS_WAS_DOWN: &str = "a process was down";

/// The monitor's state for one cluster.
#[derive(Debug, Default, Clone)]
struct Memory {
    /// By priority: when an unbound pod that a machine could help was last seen.
    pending: BTreeMap<i32, UnixNanos>,
    /// The priorities that were pending at the last observation.
    last_pending: BTreeSet<i32>,
    empty_since: BTreeMap<String, UnixNanos>,
    /// By node: when it registered, and whether a pod has been bound to it since.
    joined: BTreeMap<String, (UnixNanos, bool)>,
    /// By machine: when it was last configured.
    configured: BTreeMap<String, UnixNanos>,
    /// By node: when the operator last cordoned it.
    cordoned: BTreeMap<String, UnixNanos>,
    /// By pod: when it was bound.
    bound: BTreeMap<String, UnixNanos>,
    /// By [`successor_key`]: when scale-down last evicted such a pod.
    evicted: BTreeMap<String, UnixNanos>,
    /// By [`successor_key`]: how many evicted pods have no successor yet. Further pods are the controller's own.
    unreplaced: BTreeMap<String, u32>,
    /// By [`successor_key`]: when such a pod was last evicted for an interruption or a preemption.
    forced_out: BTreeMap<String, UnixNanos>,
    evictions: Evictions,
    /// By controller uid: its evictions so far, each as a share of its replicas.
    moved: BTreeMap<String, f64>,
    /// By pod: whether its workload's preference was met when its node was last cordoned.
    met_at_cordon: BTreeMap<String, bool>,
    /// By [`successor_key`]: the same for the last such pod that was evicted.
    was_met: BTreeMap<String, bool>,
    /// By [`successor_key`] of the pods of cordoned nodes, and by node: until when it had room for such a pod.
    destinations: BTreeMap<String, BTreeMap<String, UnixNanos>>,
    /// Those pairs as of the last observation.
    last_destinations: Vec<(String, String)>,
    /// The pods that were bound without replacing an evicted one.
    newcomers: BTreeSet<String>,
    /// The highest hourly cost of a replacement that was asked for, and when a roll-up last had one as high.
    asked: Vec<(f64, UnixNanos)>,
    /// By name: when the user last changed a workload or a pool.
    changed: BTreeMap<String, UnixNanos>,
    pools_changed: UnixNanos,
    /// By machine: the pool that it was bought for.
    pools: BTreeMap<String, String>,
    /// Unschedulable replacements of evicted pods, with the time of the eviction.
    displaced: BTreeMap<String, UnixNanos>,
    /// When something other than scale-down last moved a pod.
    disturbed: UnixNanos,
    /// When machines were bought that went unused, since the last action of the user.
    useless_attempts: Vec<UnixNanos>,
    /// By pool: when the first machine with a taint was released. The cluster cannot know the taint before it has had one.
    learned_taint: BTreeMap<String, UnixNanos>,
    /// By pool: that machine.
    first_tainted: BTreeMap<String, String>,
    /// The pods that were told to wait until one machine has shown its devices.
    awaited_trial: BTreeSet<String>,
    /// By node: how often it was kept.
    holds: BTreeMap<String, u32>,
    /// Whether reservations or minimums asked for room at the last observation, and when they last did.
    reserved: (bool, Option<UnixNanos>),
}

impl Memory {
    /// When the user last changed a pod's workload.
    fn change_of(&self, pod: &Pod) -> UnixNanos {
        pod.labels().get("app").and_then(|name| self.changed.get(name)).copied().unwrap_or_default()
    }
}

#[derive(Debug)]
pub(super) struct Monitor {
    /// The number of history entries already checked.
    seen: usize,
    clusters: Vec<Memory>,
    /// The machines that are being preempted, each with its node. A single-use machine loses that name with its host.
    preempted: BTreeMap<String, String>,
    /// The time of the last activity, or the end of the last hold on a node.
    pub(super) busy_until: UnixNanos,
    /// When the last process that was killed started again.
    pub(super) down_until: UnixNanos,
    /// Since when one process after another has been down.
    down_since: UnixNanos,
    pub(super) paused_since: Option<UnixNanos>,
    /// When a machine was last bought for a replacement.
    pub(super) last_replacement: UnixNanos,
    pub(super) cordoned_by_user: BTreeSet<String>,
    pub(super) renewals: Renewals,
    pub(super) waste: Waste,
}

impl Monitor {
    pub(super) fn new(clusters: usize) -> Self {
        Self {
            seen: 0,
            clusters: vec![Memory::default(); clusters],
            preempted: BTreeMap::new(),
            busy_until: START,
            down_until: START,
            down_since: START,
            paused_since: None,
            last_replacement: START,
            cordoned_by_user: BTreeSet::new(),
            renewals: Renewals::default(),
            waste: Waste::default(),
        }
    }

    pub(super) fn joined_at(&self, cluster: usize, node: &str) -> Option<UnixNanos> {
        self.clusters[cluster].joined.get(node).map(|(at, _)| *at)
    }

    pub(super) fn process_is_down(&mut self, now: UnixNanos, until: UnixNanos) {
        if now > self.down_until.after(STALENESS) {
            self.down_since = now;
        }
        self.down_until = until;
    }

    pub(super) fn pools_change(&mut self, now: UnixNanos, cluster: usize) {
        self.clusters[cluster].pools_changed = now;
    }

    /// The number of pools whose first machine with an undeclared taint seemed to hold a pod, and was released after this time.
    pub(super) fn taints_learned(&self, world: &World, at: usize, pod: &Pod, since: UnixNanos) -> u32 {
        let memory = &self.clusters[at];
        let was_tried = |(pool, learned): (&String, &UnixNanos)| {
            let slot = memory.first_tainted.get(pool).and_then(|id| world.provider.slots.get(id.as_str()));
            *learned > since && slot.is_some_and(|slot| seems_to_hold(world, at, (slot, Some(pool)), pod))
        };
        memory.learned_taint.iter().map(was_tried).map(u32::from).sum()
    }

    /// Whether a pod had to wait until one machine had shown which devices its type has.
    pub(super) fn has_awaited_trial(&self, cluster: usize, pod: &str) -> bool {
        self.clusters[cluster].awaited_trial.contains(pod)
    }

    /// Records a fault that may leave pods of every cluster without room.
    pub(super) fn disturb_all(&mut self, now: UnixNanos) {
        self.clusters.iter_mut().for_each(|memory| memory.disturbed = now);
    }

    /// Checks the events since the last call.
    pub(super) fn observe(&mut self, world: &World) -> Result<(), Violation> {
        self.read_requests(world);
        let entries = &world.history()[std::mem::replace(&mut self.seen, world.history().len())..];
        // Traces are skipped so that enabling them cannot change the result.
        let mut entries = entries.iter().filter(|entry| !matches!(entry.event, Event::Trace(_))).peekable();
        if entries.peek().is_some() {
            (0..self.clusters.len()).try_for_each(|cluster| self.look(world, cluster))?;
        }
        for entry in entries {
            coverage::judges(Rule::NoDefect, "an event is no defect", &[]);
            match &entry.event {
                Event::Defect(text) => return violated(Rule::NoDefect, text.clone()),
                Event::Told { .. } => {}
                Event::Bound { pod, .. } if pod.starts_with(PERIODIC) => {}
                Event::Called { call: Call::Delete, .. } | Event::Untainted { .. } => {}
                // The scheduler may place pods otherwise than predicted. The node is then kept, and says until when.
                Event::Annotated { node, .. } => {
                    coverage::judges(
                        Rule::WasteIsReleased,
                        NO_HOLD,
                        &[(true, "the node is kept after a failure")],
                    );
                    let holds = self.clusters[entry.cluster.unwrap_or_default()]
                        .holds
                        .entry(node.clone())
                        .or_default();
                    let factor = if self.renewals.due.contains(node) { 1 } else { 1 << (*holds).min(5) };
                    self.busy_until = self.busy_until.max(world.now.after(HOLD * factor));
                    *holds += 1;
                }
                Event::Called { call: Call::Drain, .. } => {
                    coverage::judges(Rule::WasteIsReleased, NO_HOLD, &[]);
                    self.busy_until = self.busy_until.max(world.now);
                }
                _ => self.busy_until = self.busy_until.max(world.now),
            }
            if let Some(cluster) = entry.cluster {
                self.renewals.observe(world, cluster, &entry.event)?;
                self.remember(world, cluster, &entry.event)?;
                self.judge(world, cluster, &entry.event)?;
                self.renewals.forget_drained(world, &entry.event);
            }
        }
        Ok(())
    }

    /// Whether a node is so new that its taints may still be temporary, and has not had a pod.
    pub(super) fn is_starting(&self, now: UnixNanos, cluster: usize, node: &str) -> bool {
        self.clusters[cluster]
            .joined
            .get(node)
            .is_some_and(|(at, used)| !used && now.since(*at) <= seconds(60))
    }

    /// The user has asked for new nodes, so every pod may move again, and taints are learned again.
    pub(super) fn reset_evictions(&mut self, now: UnixNanos, cluster: usize) {
        let memory = &mut self.clusters[cluster];
        (memory.evictions, memory.learned_taint, memory.disturbed) =
            (Evictions::default(), BTreeMap::new(), now);
    }

    fn look(&mut self, world: &World, at: usize) -> Result<(), Violation> {
        self.renewals.apply_pools(world, at);
        self.renewals.apply_sizes(&world.sites[at].cluster, world.now);
        let (now, cluster, memory) = (world.now, &world.sites[at].cluster, &mut self.clusters[at]);
        // The pods of a node with a deadline are demand before they are evicted.
        let forced = self.preempted.values().chain(&self.renewals.interrupted);
        let doomed = forced.flat_map(|node| cluster.pods_on(node));
        let unbound =
            (world.pending_pods(at).filter(|pod| pod.node().is_none() && !pod.name().starts_with(HOPELESS)))
                .chain(doomed.filter(|pod| pod.is_workload() && pod.is_active()));
        let before = std::mem::replace(&mut memory.last_pending, unbound.map(Pod::priority).collect());
        memory.pending.extend(before.union(&memory.last_pending).map(|priority| (*priority, now)));

        let is_reserved = Room::of_buffer(cluster).or_else(|| Room::of_request(cluster)).is_some()
            || Pool::all(cluster).into_iter().flatten().any(|pool| pool.minimum() > 0);
        if std::mem::replace(&mut memory.reserved.0, is_reserved) || is_reserved {
            memory.reserved.1 = Some(now);
            memory.empty_since.clear();
        }
        let used: BTreeSet<&str> =
            cluster.pods.values().filter(|pod| pod.is_workload()).filter_map(Pod::node).collect();
        memory.empty_since.retain(|name, _| cluster.nodes.contains_key(name));
        for (name, node) in &cluster.nodes {
            if used.contains(name.as_str()) || !node.kubelet_runs || !node.is_ready() || node.is_cordoned() {
                memory.empty_since.remove(name);
            } else if !memory.empty_since.contains_key(name) {
                memory.empty_since.insert(name.clone(), now);
            }
        }
        self.check_displaced(world, at)
    }

    fn remember(&mut self, world: &World, at: usize, event: &Event) -> Result<(), Violation> {
        let (now, cluster, memory) = (world.now, &world.sites[at].cluster, &mut self.clusters[at]);
        // The time of the eviction that this pod replaces, if any.
        let eviction_behind = |memory: &Memory, name: &str| {
            let pod = cluster.pods.get(name)?;
            let key = successor_key(pod)?;
            let evicted = *memory.evicted.get(key)?;
            // The pod replaces a later one, which scale-down did not evict.
            if memory.forced_out.get(key).is_some_and(|at| evicted < *at && *at <= pod.created) {
                return None;
            }
            let waits = if pod.is_owned_by("StatefulSet") { pod.grace() } else { Duration::ZERO };
            (pod.created <= evicted.after(waits + seconds(5))).then_some(evicted)
        };
        match event {
            Event::User(_) | Event::Instructed { proposal: false, .. } => {
                (memory.disturbed, memory.evictions) = (now, Evictions::default());
                memory.useless_attempts.clear();
                // One word of each command is the name of its object.
                if let Event::User(command) = event {
                    memory.changed.extend(command.split(' ').map(|word| (word.replace('"', ""), now)));
                }
            }
            Event::Joined { node } => {
                memory.joined.insert(node.clone(), (now, cluster.pods_on(node).any(Pod::is_workload)));
            }
            Event::Told { object, message, .. } if message.contains("tries one machine first") => {
                memory.awaited_trial.insert(object.clone());
            }
            Event::Cordoned { node } => {
                memory.cordoned.insert(node.clone(), now);
                let is_met = |pod: &Pod| {
                    let is_met =
                        preferences::is_met(cluster, pod) && !preferences::awaits_replica(cluster, pod);
                    (pod.name().to_owned(), is_met)
                };
                memory.met_at_cordon.extend(cluster.pods_on(node).map(is_met));
            }
            Event::Unschedulable { pod } => {
                match eviction_behind(memory, pod).filter(|_| memory.count_successor(cluster, pod)) {
                    Some(evicted) => memory.displaced.extend([(pod.clone(), evicted)]),
                    None => memory.disturbed = now,
                }
            }
            Event::Bound { pod, node } => {
                memory.bound.insert(pod.clone(), now);
                memory.joined.entry(node.clone()).or_default().1 = true;
                let evicted = eviction_behind(memory, pod).or(memory.displaced.get(pod).copied());
                if evicted.is_some() && !memory.displaced.contains_key(pod) {
                    memory.count_successor(cluster, pod);
                }
                match evicted.zip(cluster.pods.get(pod)) {
                    Some((_, pod)) => self.count_preference(world, at, pod),
                    None => {
                        memory.disturbed = now;
                        memory.newcomers.insert(pod.clone());
                    }
                }
                self.judge_late_binding(at, pod, node)?;
            }
            Event::Called { call: Call::Drain, machine } => self.judge_release(world, at, machine)?,
            Event::Called { call: Call::Configure, machine } => {
                memory.configured.insert(machine.clone(), now);
            }
            _ => {}
        }
        Ok(())
    }

    fn judge(&mut self, world: &World, at: usize, event: &Event) -> Result<(), Violation> {
        match event {
            Event::Called { call: Call::Configure, machine } => {
                self.preempted.remove(machine);
                self.judge_purchase(world, at, machine)
            }
            Event::Instructed { machine, proposal: false } if !self.preempted.contains_key(machine) => {
                let node = world.provider.slots.get(machine.as_str()).and_then(Slot::node);
                self.preempted.insert(machine.clone(), node.unwrap_or_default());
                self.judge_preemption(world, at, machine)
            }
            Event::Told { object, reason: "CapacityIsProvisioned" | "CapacityIsFound", .. }
                if object.starts_with("ProvisioningRequest")
                    && world.now.since(self.clusters[at].disturbed) > RACE =>
            {
                reservations::check_provisioned(&world.sites[at].cluster)
            }
            Event::Cordoned { node } if !self.is_forced(node) => self.judge_cordon(world, at, node),
            Event::Evicted { pod, node } | Event::GraceCut { pod, node } | Event::Killed { pod, node }
                if !self.is_forced(node) =>
            {
                coverage::judges(Rule::ScaleDownIsHarmless, "a pod ends gracefully", &[]);
                match event {
                    Event::Evicted { .. } => self.judge_eviction(world, at, pod, node),
                    _ => violated(Rule::ScaleDownIsHarmless, event.to_string()),
                }
            }
            Event::Told { object, reason: "BigFleetPreemptionRefused", .. } => {
                self.preempted.retain(|_, node| node != object.trim_start_matches("Node/"));
                Ok(())
            }
            Event::Evicted { pod, node } => {
                let key = world.sites[at].cluster.pods.get(pod).and_then(successor_key);
                self.clusters[at].forced_out.extend(key.map(|key| (key.to_owned(), world.now)));
                self.judge_forced_eviction(world, at, pod, node)
            }
            _ => Ok(()),
        }
    }

    /// Whether a node is preempted or interrupted.
    fn is_forced(&self, node: &str) -> bool {
        self.renewals.interrupted.contains(node) || self.preempted.values().any(|name| name == node)
    }

    /// While a process is down, the others act on its last messages.
    fn knowledge_may_be_old(&self, world: &World) -> bool {
        world.now <= self.down_until.after(STALENESS)
    }

    /// Whether BigFleet may still act on something that was true until this time.
    fn may_believe(&self, world: &World, until: UnixNanos) -> bool {
        until.after(STALENESS) >= if self.knowledge_may_be_old(world) { self.down_since } else { world.now }
    }
}

/// What a pod shares with its replacement: the name in a StatefulSet, otherwise only the controller.
fn successor_key(pod: &Pod) -> Option<&str> {
    if pod.is_owned_by("StatefulSet") { Some(pod.name()) } else { pod.owner_uid() }
}

fn slot_of<'a>(world: &'a World, node: &str) -> Option<&'a Slot> {
    world.provider.slots.values().find(|slot| slot.node().as_deref() == Some(node))
}

/// Why scale-down must not evict a pod.
pub(super) fn protection(pod: &Pod) -> Option<&'static str> {
    let says = |key: &str, value: &str| annotation(pod.meta(), key) == Some(value);
    let safe_to_evict = "cluster-autoscaler.kubernetes.io/safe-to-evict";
    if says("karpenter.sh/do-not-disrupt", "true") || says(safe_to_evict, "false") {
        Some(ANNOTATED)
    } else if says("bigfleet.lucy.sh/reclamation-penalty", "10000000") {
        Some("it is pinned")
    } else if says(safe_to_evict, "true") {
        None
    } else if pod.owner_uid().is_none() {
        Some("it has no controller")
    } else if matches!(pod.spec().restart_policy.as_deref(), Some("Never" | "OnFailure")) {
        Some("it runs to completion")
    } else {
        let mut keys = pod.spec().tolerations.iter().flatten().map(|one| one.key.as_deref());
        let is_cordon = |key| matches!(key, None | Some("node.kubernetes.io/unschedulable"));
        keys.any(is_cordon).then_some("its replacement could return to the cordoned node")
    }
}
