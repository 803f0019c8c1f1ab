//! An engine with units and node reports whose every decision is checked against a full decision.

use std::collections::BTreeMap;
use std::sync::Arc;

use bigfleet_engine::fleet_policy::Usage;
use bigfleet_engine::{Action, Decisions, Engine, Event, Policy, UnitPacking, Unserved};
use bigfleet_types::placement::{NodeReport, NodeUsage, NodeUse, Unit, UnitDemand};
use bigfleet_types::{Attribution, MachineId, MachineState, NanoDollars, UnixNanos};

use crate::dsl::{M, N, cluster, lines, machine, need, secs, vector};

/// `count` pods of these requests.
pub(crate) fn pods(count: u64, requests: &str) -> Unit {
    Unit::new(vector(requests), count, 0)
}

pub(crate) fn units(units: &[Unit]) -> UnitDemand {
    UnitDemand { units: units.to_vec(), ..UnitDemand::default() }
}

/// The units of a replacement row.
pub(crate) fn within(dollars: f64, unit: Unit) -> UnitDemand {
    let mut demand = units(&[unit]);
    demand.max_effective_cost = NanoDollars::from_dollars(dollars);
    demand
}

/// A row whose aggregate and floor no machine could meet, so a test fails if either is used.
pub(crate) fn row(priority: i32, group: &str) -> N {
    need(priority, "cpu=9999").floor("cpu=999").group(group)
}

/// A Speculative machine of a type named after its cores.
pub(crate) fn slot(id: &str, cores: u32, price: f64) -> M {
    machine(id).kind(&format!("c{cores}")).has(&format!("cpu={cores}")).price(price).speculative()
}

/// `count` such machines: `prefix0`, `prefix1`, ...
pub(crate) fn slots(count: usize, prefix: &str, cores: u32, price: f64) -> Vec<M> {
    (0..count).map(|at| slot(&format!("{prefix}{at}"), cores, price)).collect()
}

/// A node with pods of this priority.
pub(crate) fn used(node_use: NodeUse, priority: i32) -> NodeUsage {
    let mut usage = NodeUsage::new(node_use);
    usage.priority = priority;
    usage
}

pub(crate) fn report(nodes: &[(&str, NodeUsage)]) -> NodeReport {
    NodeReport {
        nodes: nodes.iter().map(|(id, usage)| (MachineId::trusted(*id), *usage)).collect(),
        ..NodeReport::default()
    }
}

pub(crate) struct Scene {
    pub(crate) engine: Engine,
    pub(crate) machines: BTreeMap<MachineId, M>,
    pub(crate) now: UnixNanos,
    pub(crate) last: Decisions,
}

impl Scene {
    pub(crate) fn new(machines: &[M]) -> Self {
        Self::with(Policy::default(), machines)
    }

    pub(crate) fn with(policy: Policy, machines: &[M]) -> Self {
        let engine = Engine::new(policy);
        let mut scene = Self { engine, machines: BTreeMap::new(), now: secs(0), last: Decisions::default() };
        machines.iter().for_each(|m| scene.set(m.clone()));
        scene
    }

    pub(crate) fn set(&mut self, m: M) {
        self.engine.apply(m.event());
        self.machines.insert(m.machine.id.clone(), m);
    }

    /// Adds or changes a row; `None` makes it a plain one.
    pub(crate) fn apply(&mut self, name: &str, row: &N, demand: Option<UnitDemand>) -> &mut Self {
        self.engine.apply(Event::DemandChanged {
            cluster: cluster(name),
            changed: vec![(Arc::new(row.build()), demand.map(Arc::new))],
            removed: Vec::new(),
            at: self.now,
        });
        self.engine.apply(Event::Heard(cluster(name)));
        self
    }

    pub(crate) fn want(&mut self, name: &str, row: &N, wanted: &[Unit]) -> &mut Self {
        self.apply(name, row, Some(units(wanted)))
    }

    pub(crate) fn report(&mut self, name: &str, report: NodeReport) -> &mut Self {
        self.engine.apply(Event::NodeReport { cluster: cluster(name), report: Some(Arc::new(report)) });
        self.engine.apply(Event::Heard(cluster(name)));
        self
    }

    /// Sets the fleet policy, written as for [`crate::policy::parse`].
    pub(crate) fn under(&mut self, policy: &str) -> &mut Self {
        self.engine.set_fleet_policy(Some(Arc::new(crate::policy::parse(policy))));
        self
    }

    pub(crate) fn usage(&self) -> Usage {
        Usage::of(self.machines.values().map(|m| (&m.machine, &m.facts)))
    }

    /// The actions of a decision.
    pub(crate) fn decide(&mut self) -> Vec<String> {
        if self.engine.fleet_policy().is_some() {
            let mut usage = self.usage();
            self.engine.apply_usage(&mut usage);
        }
        self.decide_on_last_usage()
    }

    pub(crate) fn decide_on_last_usage(&mut self) -> Vec<String> {
        let mut copy = self.engine.snapshot().engine();
        self.last = self.engine.decide(self.now);
        assert_eq!(self.last, copy.decide(self.now));
        lines(&self.last)
    }

    pub(crate) fn decide_at(&mut self, seconds: i64) -> Vec<String> {
        self.now = secs(seconds);
        self.decide()
    }

    /// Simulates an acquisition or a preemption by moving its machine to `state`.
    pub(crate) fn carry_out(&mut self, action: &Action, state: MachineState) {
        let mut m = self.machines[&action.machine].clone().state(state);
        (m.machine.cluster, m.machine.attribution, m.facts) = Default::default();
        let key = action.need_key.clone().unwrap();
        match state {
            MachineState::Creating => m.facts.created_for = Some(key),
            MachineState::Draining => {
                let by = bigfleet_engine::PreemptedFor { need: key, priority: action.preemptor_priority };
                m.facts.preempted_for = bigfleet_engine::Purpose::Preemption(by);
            }
            MachineState::Configuring | MachineState::Configured => {
                m.machine.cluster = Some(key.cluster);
                m.machine.attribution = Attribution::of(action.need.as_ref().unwrap());
            }
            _ => {}
        }
        self.set(m);
    }

    /// The same for all actions of the last decision.
    pub(crate) fn carry_out_all(&mut self, state: MachineState) {
        self.last.actions.clone().iter().for_each(|action| self.carry_out(action, state));
    }

    pub(crate) fn claimed(&self) -> Vec<String> {
        self.engine.claimed().map(|id| id.to_string()).collect()
    }

    pub(crate) fn unit(&self, name: &str, row: &N, at: usize) -> &UnitPacking {
        &self.last.packings.iter().find(|packing| packing.key == row.key(name)).unwrap().units[at]
    }

    /// `"m0:3"` for three pods of a unit on `m0`, with a `!` if the machine is preempted.
    pub(crate) fn placed(&self, name: &str, row: &N, at: usize) -> Vec<String> {
        let machines = self.unit(name, row, at).machines.iter();
        machines
            .map(|on| format!("{}:{}{}", on.machine, on.pods, if on.preempted { "!" } else { "" }))
            .collect()
    }

    pub(crate) fn unserved(&self, name: &str, row: &N, at: usize) -> (u64, Option<Unserved>) {
        let unit = self.unit(name, row, at);
        (unit.unserved, unit.reason)
    }
}

/// No action.
pub(crate) const QUIET: [&str; 0] = [];
