//! The rules that a run must keep. They are judged by what the provider and the clusters see, and by the shards'
//! inventories; never by what the coordinator believes.

mod calls;
mod cluster;
mod evictions;
mod rest;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use bigfleet_cluster_sim::World;
use bigfleet_cluster_sim::coverage::{self, Excuse};
use bigfleet_types::{Host, Machine, MachineId, MachineState, UnixNanos};

use self::cluster::{Cluster, Recent};
pub(crate) use self::cluster::{RUNAWAY_PRIORITY, priority};
use crate::drill::Drill;
use crate::link::Link;
use crate::policy::Policy;
use crate::scenario::{index_of, shard_id};

/// How old the demand may be on which a shard acts: a crash of its operator, of itself, and a drain.
const DEMAND_LAG: Duration = Duration::from_secs(150);
/// How old the policy may be: a reload, a freeze that is shorter than the lease, and a slow call.
const POLICY_LAG: Duration = Duration::from_secs(35);
/// From a Configure until other shards have listed it and their earlier calls have arrived.
const LIST_LAG: Duration = Duration::from_secs(8);

const SEEMS_NEW: &str = "the cluster changed its shard at its first binding";

/// A guarantee of the fleet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    /// No two shards have a machine at once, no shard calls the provider for another's machine or cluster, only one
    /// process of a shard acts, and at rest every machine has an owner.
    SingleOwner,
    /// The slices always add up to what was given out, and the fleet never buys above that. No acquisition passes
    /// a limit of the fleet policy.
    QuotaIsConserved,
    /// A cluster never gets more machines than it has pods.
    NoDoublePurchase,
    /// A pod is evicted only while one of higher priority waits, and never killed. Ceilings, floors and preemption
    /// rates hold.
    NoHarmfulEviction,
    /// In the end no pod waits while a machine could be had for it.
    DemandIsServed,
    /// In the end nothing is called, committed, written or reported early. Every move has finished, and no shard is
    /// recovering or superseded.
    SteadyDemandIsQuiet,
    /// No core spins or panics, no report or snapshot is refused, and the replicas agree.
    NoDefect,
}

/// A broken rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// Which one.
    pub rule: Rule,
    /// How.
    pub detail: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}: {}", self.rule, self.detail)
    }
}

impl From<anyhow::Error> for Violation {
    fn from(error: anyhow::Error) -> Self {
        Self { rule: Rule::NoDefect, detail: format!("{error:#}") }
    }
}

impl Rule {
    /// Fails unless the check `holds`. Counts it for [`coverage`].
    pub(crate) fn require(
        self,
        check: &'static str,
        holds: bool,
        detail: impl FnOnce() -> String,
    ) -> Result<(), Violation> {
        self.require_unless(check, holds, &[], detail)
    }

    /// Like [`Self::require`], but passes if an excuse applies.
    pub(crate) fn require_unless(
        self,
        check: &'static str,
        holds: bool,
        excuses: &[Excuse],
        detail: impl FnOnce() -> String,
    ) -> Result<(), Violation> {
        if coverage::passes(self, check, holds, excuses) { Ok(()) } else { Err(self.broken(detail())) }
    }

    pub(crate) fn broken(self, detail: String) -> Violation {
        Violation { rule: self, detail }
    }
}

/// The shard that bought a host.
struct Buyer {
    shard: usize,
    bought_at: UnixNanos,
    /// Whether it has bought another one after a restart, while Lists hid this host and no cluster had it.
    has_overlooked_it: bool,
}

pub(crate) struct Checks {
    shards: usize,
    clusters: Vec<Cluster>,
    policy: Recent<Policy>,
    /// The machines that an operator was told to empty and that are still bound, and when it was first told.
    leaving: BTreeMap<String, UnixNanos>,
    /// Those of them that have lost their pod.
    preempted: BTreeSet<MachineId>,
    /// When each machine's node was last uncordoned.
    uncordoned: BTreeMap<MachineId, UnixNanos>,
    /// By host. A host is dropped when a move may have taken it into a full slice or share.
    buyers: BTreeMap<MachineId, Buyer>,
    /// The hosts that are or will be interrupted, by the name of their Node.
    interrupted: BTreeMap<String, Option<Host>>,
    /// The shards that have lost a disk.
    pub(crate) lost_disks: BTreeSet<usize>,
    /// Whether Lists have omitted machines.
    pub(crate) has_wrong_lists: bool,
    /// How much of the history has been checked.
    checked: usize,
}

fn has_host(machine: &Machine) -> bool {
    machine.state != MachineState::Speculative
}

fn cluster_of(machine: &Machine) -> Option<usize> {
    machine.cluster.as_ref().map(|cluster| index_of(cluster.as_str()))
}

fn machines_of(world: &World, cluster: usize) -> impl Iterator<Item = &Machine> {
    world.provider_machines().filter(move |machine| cluster_of(machine) == Some(cluster))
}

impl Checks {
    pub(crate) fn new(drill: &Drill) -> Self {
        let shards = drill.scenario.shards;
        Self {
            shards,
            clusters: (0..drill.clusters).map(|at| Cluster::new(at % shards, priority(drill, at))).collect(),
            policy: Recent::new(drill.policy.unwrap_or_default()),
            leaving: BTreeMap::new(),
            preempted: BTreeSet::new(),
            uncordoned: BTreeMap::new(),
            buyers: BTreeMap::new(),
            interrupted: BTreeMap::new(),
            lost_disks: BTreeSet::new(),
            has_wrong_lists: false,
            checked: 0,
        }
    }

    pub(crate) fn scale(&mut self, world: &World, cluster: usize, is_runaway: bool, count: u32) {
        self.note_waiting(world, None);
        let pods = &mut self.clusters[cluster].pods;
        let mut next = pods.latest;
        *(if is_runaway { &mut next.runaway } else { &mut next.usual }) = count as usize;
        pods.set(world.now(), next);
    }

    pub(crate) fn set_policy(&mut self, world: &World, policy: Policy) {
        self.note_waiting(world, None);
        self.policy.set(world.now(), policy);
    }

    /// The administrator has told a cluster or its operator to use a shard.
    pub(crate) fn expect_move(&mut self, cluster: usize, shard: usize) {
        self.clusters[cluster].shards.push(shard);
        self.clusters[cluster].has_moved = true;
    }

    /// A blank shard trusts an empty coordinator, or a twin holds the record of a move. Later moves are not affected.
    pub(crate) fn expect_lost_moves(&mut self) {
        self.clusters.iter_mut().for_each(|cluster| cluster.may_lack_its_move |= cluster.has_moved);
    }

    /// An operator is given another shard's address. Without machines, that shard takes its cluster for a new one.
    pub(crate) fn repoint(&mut self, world: &World, cluster: usize) {
        let (now, is_empty) = (world.now(), machines_of(world, cluster).next().is_none());
        let cluster = &mut self.clusters[cluster];
        cluster.may_seem_new |= is_empty || now.since(cluster.first_bound) < LIST_LAG;
    }

    /// Chooses a Node of the cluster whose host is to be interrupted.
    pub(crate) fn interrupt(&mut self, world: &World, cluster: usize) -> Option<String> {
        let mut nodes = world.node_objects(cluster).filter_map(|node| node.metadata.name.clone());
        let (node, machine) = nodes.find_map(|node| {
            let machine = world
                .machine_of(&node)
                .filter(|one| one.state == MachineState::Configured && cluster_of(one) == Some(cluster))?;
            (!self.interrupted.contains_key(&node)).then_some((node, machine))
        })?;
        self.interrupted.insert(node.clone(), machine.host.clone());
        Some(node)
    }

    fn is_interrupted(&self, machine: &Machine) -> bool {
        self.interrupted.values().any(|host| *host == machine.host)
    }

    /// The highest of a limit's recent values.
    fn loosest(&self, now: UnixNanos, limit: impl Fn(&Policy) -> Option<u32>) -> usize {
        let values = self.policy.within(now, POLICY_LAG).map(limit);
        values.map(|limit| limit.map_or(usize::MAX, |limit| limit as usize)).max().unwrap_or(usize::MAX)
    }

    /// The running shards that have a machine in their inventory; with `unbound`, as one that they may use.
    fn holders(&self, world: &mut World, id: &MachineId, unbound: bool) -> Vec<String> {
        let mut has = |index: &usize| {
            let machine = world.shard(*index).and_then(|control| control.machine(id));
            machine.is_some_and(|machine| !unbound || machine.cluster.is_none())
        };
        (0..self.shards).filter(&mut has).map(shard_id).collect()
    }

    /// No two shards may have a machine as an unbound one, or in a cluster that both serve. A shard that is recovering,
    /// refused or frozen uses none.
    pub(crate) fn inventories(&self, world: &mut World, links: &[Link]) -> Result<(), Violation> {
        let mut held = Vec::new();
        for (index, Link { status, .. }) in links.iter().enumerate().take(self.shards) {
            if !status.is_recovering && status.refused_since.is_none() && !status.is_frozen {
                let Some(control) = world.shard(index) else { continue };
                let machines =
                    control.machines().filter(|one| one.cluster.iter().all(|id| control.serves(id)));
                held.extend(machines.map(|machine| (machine.id.clone(), cluster_of(machine))));
            }
        }
        held.sort_unstable();
        // The earlier owner of such a cluster lists its machines until it is told, but has no session and leaves them alone.
        let may_seem_new = |cluster: &Option<usize>| cluster.is_some_and(|at| self.clusters[at].may_seem_new);
        let shared = held.array_windows().filter(|[one, other]| one == other).map(|[one, _]| one);
        let shared = shared.min_by_key(|(_, cluster)| may_seem_new(cluster));
        let is_move_lost = |at: usize| self.clusters[at].may_lack_its_move;
        let excuses = [
            (shared.is_some_and(|(_, cluster)| may_seem_new(cluster)), SEEMS_NEW),
            (
                shared.is_some_and(|(_, cluster)| cluster.is_some_and(is_move_lost)),
                "the earlier owner lacks the record of a move",
            ),
        ];
        Rule::SingleOwner.require_unless("inventories are disjoint", shared.is_none(), &excuses, || {
            let holders = shared.map(|(id, cluster)| (self.holders(world, id, cluster.is_none()), id));
            holders.map(|(holders, id)| format!("{holders:?} all have {id}")).unwrap_or_default()
        })
    }
}
