//! The rules that a run must keep. They are judged by what the provider and the clusters see, and by the shards'
//! inventories; never by what the coordinator believes.

use std::collections::BTreeSet;
use std::fmt;
use std::time::Duration;

use bigfleet_cluster_sim::{Attempt, Call, Event, World};
use bigfleet_types::{Machine, MachineId, MachineState, UnixNanos};

use crate::admin::Admin;
use crate::scenario::{Scenario, shard_id};

/// How old the demand may be on which a shard acts: a crash of its operator, of itself, and a drain.
const DEMAND_LAG: Duration = Duration::from_secs(150);

/// A guarantee of the fleet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rule {
    /// No two shards have a machine at once, no shard calls the provider for another's machine, and at rest every
    /// machine has an owner.
    SingleOwner,
    /// The slices always add up to what was given out, and the fleet never buys above that.
    QuotaIsConserved,
    /// A cluster never gets more machines than it has pods.
    NoDoublePurchase,
    /// A pod is evicted only while one of higher priority waits, and never killed.
    NoHarmfulEviction,
    /// In the end no pod waits while a machine could be had for it.
    DemandIsServed,
    /// In the end nothing is called, committed, written or reported early.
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
    pub(crate) fn require(self, holds: bool, detail: impl FnOnce() -> String) -> Result<(), Violation> {
        if holds { Ok(()) } else { Err(Violation { rule: self, detail: detail() }) }
    }
}

/// The demand of one cluster over time.
#[derive(Default, Clone)]
struct Demand {
    pods: usize,
    /// Earlier numbers of pods, and when each ended.
    earlier: Vec<(usize, UnixNanos)>,
    /// When it last had a pod that did not run.
    waited: UnixNanos,
}

pub(crate) struct Checks {
    demands: Vec<Demand>,
    /// The machines that an operator was told to empty, and that are still bound.
    leaving: BTreeSet<String>,
    /// How much of the history has been checked.
    checked: usize,
}

fn has_host(machine: &Machine) -> bool {
    machine.state != MachineState::Speculative
}

impl Checks {
    pub(crate) fn new(scenario: &Scenario) -> Self {
        Self { demands: vec![Demand::default(); scenario.shards], leaving: BTreeSet::new(), checked: 0 }
    }

    pub(crate) fn scale(&mut self, world: &World, shard: usize, pods: usize) {
        self.note_waiting(world);
        let demand = &mut self.demands[shard];
        demand.earlier.push((std::mem::replace(&mut demand.pods, pods), world.now()));
    }

    fn note_waiting(&mut self, world: &World) {
        for (cluster, demand) in self.demands.iter_mut().enumerate() {
            if world.running(cluster) < demand.pods {
                demand.waited = world.now();
            }
        }
    }

    /// The running shards that have a machine in their inventory; with `unbound`, as one that they may use.
    fn holders(&self, world: &mut World, id: &MachineId, unbound: bool) -> Vec<String> {
        let mut has = |index: &usize| {
            let machine = world.shard(*index).and_then(|control| control.machine(id));
            machine.is_some_and(|machine| !unbound || machine.cluster.is_none())
        };
        (0..self.demands.len()).filter(&mut has).map(shard_id).collect()
    }

    pub(crate) fn inventories(&self, world: &mut World) -> Result<(), Violation> {
        let mut usable = Vec::new();
        for index in 0..self.demands.len() {
            let machines = world.shard(index).into_iter().flat_map(|control| control.machines());
            usable.extend(
                machines.filter(|machine| machine.cluster.is_none()).map(|machine| machine.id.clone()),
            );
        }
        usable.sort_unstable();
        let Some([id, _]) = usable.array_windows().find(|[one, other]| one == other) else { return Ok(()) };
        Rule::SingleOwner.require(false, || format!("{:?} all have {id}", self.holders(world, id, true)))
    }

    pub(crate) fn call(
        &mut self,
        world: &mut World,
        admin: &Admin<'_>,
        attempt: &Attempt,
        limited: bool,
    ) -> Result<(), Violation> {
        let Attempt { shard, call, machine, owner, is_accepted } = attempt;
        let others = match owner {
            Some(owner) => vec![owner.clone()],
            None if *is_accepted => self.holders(world, machine, true),
            None => Vec::new(),
        };
        Rule::SingleOwner.require(others.iter().all(|other| other == shard), || {
            format!("{shard} calls {call:?} for {machine}, which belongs to {others:?}")
        })?;
        if !is_accepted || matches!(call, Call::Drain | Call::Delete) {
            return Ok(());
        }
        self.leaving.remove(machine.as_str());
        if *call == Call::Create && limited && !admin.has_moved_domains {
            let hosts = world.machines().filter(|(machine, _)| has_host(machine)).count();
            Rule::QuotaIsConserved
                .require(i32::try_from(hosts).is_ok_and(|hosts| hosts <= admin.peak_quota), || {
                    format!("{shard} creates {machine} as host {hosts}, with a quota of {}", admin.peak_quota)
                })?;
        }
        let Some(index) = (0..self.demands.len()).find(|index| shard_id(*index) == *shard) else {
            return Ok(());
        };
        let is_staying = |machine: &Machine| {
            machine.state != MachineState::Draining && !self.leaving.contains(machine.id.as_str())
        };
        let bound =
            world.machines().filter(|(machine, owner)| *owner == Some(shard) && is_staying(machine)).count();
        let creating = world
            .shard(index)
            .map_or(0, |control| control.machines().filter(|m| m.state == MachineState::Creating).count());
        let demand = &self.demands[index];
        let recent = demand.earlier.iter().filter(|(_, ended)| world.now().since(*ended) < DEMAND_LAG);
        let pods = recent.fold(demand.pods, |most, (pods, _)| most.max(*pods));
        // A machine that arrives while a Create is under way may be used first; only a new Create is one too many.
        let machines = bound + if *call == Call::Create { creating } else { 0 };
        Rule::NoDoublePurchase.require(machines <= pods, || {
            format!("with {call:?} of {machine}, {shard} has {machines} machines for {pods} pods")
        })
    }

    /// Checks what happened in the clusters since the last time.
    pub(crate) fn history(&mut self, world: &World) -> Result<(), Violation> {
        for entry in &world.history()[self.checked..] {
            match &entry.event {
                Event::Instructed { machine, proposal: false } => drop(self.leaving.insert(machine.clone())),
                Event::Bound { .. } => self.demands[entry.cluster.unwrap_or(0)].waited = world.now(),
                Event::Evicted { .. } => {
                    self.note_waiting(world);
                    let mut higher = self.demands[..entry.cluster.unwrap_or(0)].iter();
                    let is_justified = higher.any(|demand| world.now().since(demand.waited) < DEMAND_LAG);
                    Rule::NoHarmfulEviction
                        .require(is_justified, || format!("{}, and no higher priority waits", entry.event))?;
                }
                Event::Killed { .. } => Rule::NoHarmfulEviction.require(false, || entry.event.to_string())?,
                Event::Defect(text) => Rule::NoDefect.require(false, || text.clone())?,
                _ => {}
            }
        }
        self.checked = world.history().len();
        Ok(())
    }

    /// What must hold once the fleet is at rest.
    pub(crate) fn at_rest(
        &self,
        world: &mut World,
        admin: &Admin<'_>,
        spare_quota: bool,
    ) -> Result<(), Violation> {
        let machines: Vec<_> =
            world.machines().map(|(machine, owner)| (machine.clone(), owner.map(str::to_owned))).collect();
        for (machine, owner) in &machines {
            let holders = self.holders(world, &machine.id, false);
            let is_right = holders.len() == 1 && owner.iter().all(|owner| *owner == holders[0]);
            Rule::SingleOwner.require(is_right, || format!("at rest, {holders:?} have {}", machine.id))?;
        }
        let is_free = |machine: &Machine| machine.cluster.is_none() && (has_host(machine) || spare_quota);
        let free =
            machines.iter().find(|(machine, _)| is_free(machine)).map(|(machine, _)| machine.id.to_string());
        for (cluster, demand) in self.demands.iter().enumerate() {
            // A machine that is bound outside its shard's domains cannot be drained for another shard, and with three
            // shards it may be borrowed from a third.
            let may_drain = cluster == 0 && self.demands.len() == 2 && !admin.has_moved_domains;
            let victim = || machines.iter().find(|(_, owner)| may_drain && *owner == Some(shard_id(1)));
            let usable = free.clone().or_else(|| victim().map(|(machine, _)| machine.id.to_string()));
            let running = world.running(cluster);
            Rule::DemandIsServed.require(running == demand.pods || usable.is_none(), || {
                format!(
                    "{running} of {} pods run in c{cluster}, which could have {}",
                    demand.pods,
                    usable.unwrap_or_default()
                )
            })?;
        }
        Ok(())
    }
}
