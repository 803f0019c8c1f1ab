//! A saved fleet in which the actions of one decision all finish before the next.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_decide::State;
use bigfleet_engine::{Action, ActionKind, Decisions, Engine, Event, Facts, Policy};
use bigfleet_types::placement::{NodeUse, UnitDemand};
use bigfleet_types::{Attribution, ClusterId, Machine, MachineId, MachineState, UnixNanos};

use crate::Error;
use crate::cluster::Cluster;
use crate::report::Outcome;

const MAX_DECISIONS: usize = 1000;

#[derive(Debug)]
pub(crate) struct World {
    now: UnixNanos,
    policy: Policy,
    heard: BTreeSet<ClusterId>,
    machines: BTreeMap<MachineId, (Arc<Machine>, Facts)>,
    /// Machines that the engine has yet to learn about.
    changed: BTreeSet<MachineId>,
    clusters: BTreeMap<ClusterId, Cluster>,
    outcome: Outcome,
}

impl World {
    pub(crate) fn new(State { input, placement, .. }: &State) -> Self {
        let entry = |(machine, facts): &(Machine, Facts)| {
            (machine.id.clone(), (Arc::new(machine.clone()), facts.clone()))
        };
        let mut world = Self {
            now: input.now,
            policy: input.policy.clone(),
            heard: input.ready.clone(),
            machines: input.fleet.iter().map(entry).collect(),
            changed: BTreeSet::new(),
            clusters: input.ready.iter().map(|id| (id.clone(), Cluster::default())).collect(),
            outcome: Outcome::default(),
        };
        for (id, rows) in &input.demand {
            let (cluster, mut seen) = (world.clusters.entry(id.clone()).or_default(), BTreeSet::new());
            for need in rows {
                let units = placement.units.get(&need.key(id)).map(|units| UnitDemand::clone(units));
                // Replacing a node by a cheaper one is the operator's plan, which is not modelled.
                if units.as_ref().is_none_or(|units| units.max_effective_cost.is_none()) {
                    // Rows with equal keys share one list of units.
                    cluster.add_row(need.clone(), units.filter(|_| seen.insert(need.key(id))));
                }
            }
        }
        for (id, report) in &placement.reports {
            let bound = |machine: &MachineId| {
                let (machine, _) = world.machines.get(machine)?;
                let stays = matches!(machine.state, MachineState::Configured | MachineState::Configuring);
                (stays && machine.cluster.as_ref() == Some(id)).then(|| machine.clone())
            };
            world.clusters.entry(id.clone()).or_default().set_report(report, bound);
        }
        let moving =
            world.machines().filter_map(|machine| Some((machine.id.clone(), machine.state.target()?)));
        for (id, state) in Vec::from_iter(moving) {
            world.enter(&id, state);
        }
        world
    }

    pub(crate) fn machines(&self) -> impl Iterator<Item = &Arc<Machine>> {
        self.machines.values().map(|(machine, _)| machine)
    }

    pub(crate) fn cluster_ids(&self) -> impl Iterator<Item = &ClusterId> {
        self.clusters.keys()
    }

    pub(crate) fn cluster(&mut self, id: &ClusterId) -> &mut Cluster {
        self.clusters.entry(id.clone()).or_default()
    }

    pub(crate) fn has_estimated_pods(&self) -> bool {
        self.clusters.values().any(|cluster| cluster.has_estimate)
    }

    /// Only before the run.
    pub(crate) fn edit(&mut self, change: impl FnMut(&mut Arc<Machine>)) {
        self.machines.values_mut().map(|(machine, _)| machine).for_each(change);
    }

    /// Removes machines and slots. Only before the run.
    pub(crate) fn lose(&mut self, is_lost: impl Fn(&Machine) -> bool) {
        let mut nodes: BTreeMap<ClusterId, Vec<MachineId>> = BTreeMap::new();
        for (id, (machine, _)) in self.machines.extract_if(.., |_, (machine, _)| is_lost(machine)) {
            self.outcome.lost(&machine);
            machine
                .cluster
                .iter()
                .for_each(|cluster| nodes.entry(cluster.clone()).or_default().push(id.clone()));
        }
        nodes.into_iter().for_each(|(cluster, ids)| self.cluster(&cluster).remove_nodes(&ids, false));
    }

    /// Decides and acts until a decision asks for nothing, even after every hold has ended.
    pub(crate) fn run_to_rest(mut self, deadline: Option<Instant>) -> Result<Outcome, Error> {
        let mut engine = Engine::new(self.policy.clone());
        self.heard.iter().for_each(|cluster| engine.apply(Event::Heard(cluster.clone())));
        self.changed = self.machines.keys().cloned().collect();
        // Machines that have just joined are in no report yet.
        let configured = self.machines().filter(|machine| machine.state == MachineState::Configured);
        let mut joined = Vec::from_iter(configured.map(|machine| machine.id.clone()));
        let policy = &self.policy;
        let longest_hold = policy.reclaim_after.max(policy.on_demand_idle_hold).max(policy.spot_idle_hold);
        let mut has_waited = false;
        for _ in 0..MAX_DECISIONS {
            if deadline.is_some_and(|deadline| Instant::now() >= deadline) {
                return Err(Error::Timeout);
            }
            self.update(&mut engine);
            let decisions = engine.decide(self.now);
            self.execute(&decisions, &mut joined);
            self.join(&engine, &std::mem::take(&mut joined));
            let is_quiet =
                self.changed.is_empty() && !self.clusters.values().any(|cluster| cluster.is_changed);
            if is_quiet && has_waited {
                let machines = self.machines.into_values().map(|(machine, _)| machine);
                return Ok(self.outcome.finish(machines, &decisions, engine.packings()));
            }
            has_waited = is_quiet;
            if is_quiet {
                self.now = self.now.after(longest_hold.saturating_add(Duration::from_secs(1)));
            }
        }
        Err(Error::Restless(MAX_DECISIONS))
    }

    fn update(&mut self, engine: &mut Engine) {
        for (machine, facts) in
            std::mem::take(&mut self.changed).iter().filter_map(|id| self.machines.get(id))
        {
            engine.apply(Event::Machine { machine: machine.clone(), facts: facts.clone() });
        }
        for (id, cluster) in self.clusters.iter_mut().filter(|(_, cluster)| cluster.is_changed) {
            cluster.report_to(engine, id, self.now);
        }
    }

    fn execute(&mut self, decisions: &Decisions, joined: &mut Vec<MachineId>) {
        let mut leaving: BTreeMap<(ClusterId, bool), Vec<MachineId>> = BTreeMap::new();
        for action in &decisions.actions {
            let Some((machine, _)) = self.machines.get(&action.machine) else { continue };
            let usage =
                action.cluster.as_ref().and_then(|id| self.clusters.get(id)?.node_use(&action.machine));
            self.outcome.acted(
                action,
                machine,
                usage.map(|usage| usage.priority).or(machine.attribution.priority),
            );
            match action.kind {
                // As in a shard, a new machine is Idle first, and the next decision gives it a cluster.
                ActionKind::Provision => _ = self.enter(&action.machine, MachineState::Idle),
                ActionKind::Bootstrap => {
                    self.bind(action);
                    joined.push(action.machine.clone());
                }
                ActionKind::Preempt | ActionKind::Reclaim => {
                    let facts = self.enter(&action.machine, MachineState::Idle);
                    let has_failed = usage.is_some_and(|usage| usage.node_use == NodeUse::Failed);
                    facts.into_iter().for_each(|facts| facts.eligibility.acquirable = !has_failed);
                    let key =
                        action.cluster.clone().map(|cluster| (cluster, action.kind == ActionKind::Reclaim));
                    key.into_iter()
                        .for_each(|key| leaving.entry(key).or_default().push(action.machine.clone()));
                }
                ActionKind::Delete => _ = self.enter(&action.machine, MachineState::Speculative),
            }
        }
        for ((cluster, were_reclaimed), ids) in leaving {
            self.cluster(&cluster).remove_nodes(&ids, were_reclaimed);
        }
    }

    /// The nodes of `joined` appear, and the pods that the last decision planned for them are bound.
    fn join(&mut self, engine: &Engine, joined: &[MachineId]) {
        for (machine, _) in joined.iter().filter_map(|id| self.machines.get(id)) {
            let cluster = machine.cluster.as_ref().and_then(|id| self.clusters.get_mut(id));
            cluster.into_iter().for_each(|cluster| cluster.add_node(machine));
        }
        for packing in engine.packings() {
            let key = (packing.key.fingerprint, packing.key.group.clone());
            let cluster = self.cluster(&packing.key.cluster);
            for unit in &packing.units {
                unit.machines
                    .iter()
                    .for_each(|placed| cluster.bind_planned(&key, &unit.unit, &placed.machine, placed.pods));
            }
        }
    }

    fn bind(&mut self, action: &Action) {
        self.enter(&action.machine, MachineState::Configured);
        if let Some((machine, _)) = self.machines.get_mut(&action.machine) {
            let machine = Arc::make_mut(machine);
            machine.cluster.clone_from(&action.cluster);
            machine.attribution = action.need.as_deref().map(Attribution::of).unwrap_or_default();
        }
    }

    fn enter(&mut self, id: &MachineId, state: MachineState) -> Option<&mut Facts> {
        let (machine, facts) = self.machines.get_mut(id)?;
        let machine = Arc::make_mut(machine);
        machine.state = state;
        if !state.is_bound() {
            (machine.cluster, machine.attribution) = (None, Attribution::default());
        }
        *facts = Facts { idle_since: (state == MachineState::Idle).then_some(self.now), ..Facts::default() };
        self.changed.insert(id.clone());
        Some(facts)
    }
}
