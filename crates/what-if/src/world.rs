//! A saved fleet in which the actions of one decision all finish before the next.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bigfleet_decide::State;
use bigfleet_engine::fleet_policy::{FleetPolicy, ProviderAccess, Usage};
use bigfleet_engine::{Action, ActionKind, Decisions, Engine, Event, Facts, Policy};
use bigfleet_proto::v1alpha1::{LabelValues, PlacementUpdate};
use bigfleet_shard::frames;
use bigfleet_types::placement::{NodeUse, UnitDemand};
use bigfleet_types::{Attribution, ClusterId, Machine, MachineId, MachineState, UnixNanos};

use crate::Error;
use crate::cluster::Cluster;
use crate::report::Outcome;
use crate::saved::provider_taints;

/// An ordered StatefulSet and the replacement of nodes take several decisions for each machine.
const MAX_DECISIONS: usize = 20_000;
/// The most pending pods in an export, each of which the operators must hold.
const MAX_PENDING_PODS: u64 = 2_000_000;

pub(crate) struct World {
    now: UnixNanos,
    policy: Policy,
    pub(crate) fleet_policy: Option<Arc<FleetPolicy>>,
    provider_access: Arc<ProviderAccess>,
    pub(crate) shard: Option<String>,
    heard: BTreeSet<ClusterId>,
    machines: BTreeMap<MachineId, (Arc<Machine>, Facts)>,
    /// Machines that the engine has yet to learn about.
    changed: BTreeSet<MachineId>,
    clusters: BTreeMap<ClusterId, Cluster>,
    /// The fleet's values of the labels that operators have asked about.
    labels: BTreeMap<(Arc<str>, Option<ClusterId>), LabelValues>,
    /// The clusters with machines that no other can join. Only they have label values of their own.
    dedicated: BTreeSet<ClusterId>,
    outcome: Outcome,
}

impl World {
    pub(crate) fn new(State { input, placement, shard, .. }: &State) -> Self {
        let entry = |(machine, facts): &(Machine, Facts)| {
            (machine.id.clone(), (Arc::new(machine.clone()), facts.clone()))
        };
        let mut world = Self {
            now: input.now,
            policy: input.policy.clone(),
            fleet_policy: placement.fleet_policy.clone(),
            provider_access: placement.provider_access.clone(),
            shard: shard.clone(),
            heard: input.ready.clone(),
            machines: input.fleet.iter().map(entry).collect(),
            changed: BTreeSet::new(),
            clusters: input.ready.iter().map(|id| (id.clone(), Cluster::new(id.clone()))).collect(),
            labels: BTreeMap::new(),
            dedicated: input.fleet.iter().filter_map(|(one, _)| one.launch.only_cluster.clone()).collect(),
            outcome: Outcome::default(),
        };
        for (id, rows) in &input.demand {
            let (cluster, mut seen) = (&mut world.cluster(id).saved, BTreeSet::new());
            for need in rows {
                let units = placement.units.get(&need.key(id)).map(|units| UnitDemand::clone(units));
                // Replacing a node by a cheaper one is the plan of an operator that knows the node's pods.
                if units.as_ref().is_none_or(|units| units.max_effective_cost.is_none()) {
                    // Rows with equal keys share one list of units.
                    cluster.add_row(need.clone(), units.filter(|_| seen.insert(need.key(id))));
                }
            }
        }
        let taints = world.machines().flat_map(|machine| provider_taints(machine));
        let taints = BTreeSet::from_iter(taints.map(str::to_owned));
        for (id, report) in &placement.reports {
            let bound = |machine: &MachineId| {
                let (machine, _) = world.machines.get(machine)?;
                let stays = matches!(machine.state, MachineState::Configured | MachineState::Configuring);
                (stays && machine.cluster.as_ref() == Some(id)).then(|| machine.clone())
            };
            let cluster = world.clusters.entry(id.clone()).or_insert_with(|| Cluster::new(id.clone()));
            cluster.saved.set_report(report, bound);
            cluster.saved.provider_taints.clone_from(&taints);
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
        self.clusters.entry(id.clone()).or_insert_with(|| Cluster::new(id.clone()))
    }

    fn has_estimated_pods(&self) -> bool {
        self.clusters.values().any(|cluster| cluster.saved.has_estimate)
    }

    /// Only before the run.
    pub(crate) fn edit(&mut self, change: impl FnMut(&mut Arc<Machine>)) {
        self.machines.values_mut().map(|(machine, _)| machine).for_each(change);
    }

    /// Removes machines and slots. Only before the run.
    pub(crate) fn lose(&mut self, is_lost: impl Fn(&Machine) -> bool) {
        for (_, (machine, _)) in self.machines.extract_if(.., |_, (machine, _)| is_lost(machine)) {
            self.outcome.lost(&machine);
            let cluster = machine.cluster.as_ref().and_then(|id| self.clusters.get_mut(id));
            cluster.into_iter().for_each(|cluster| cluster.lose_node(&machine));
        }
    }

    /// Decides and acts until no operator and no decision asks for anything, even after every hold has ended.
    pub(crate) fn run_to_rest(mut self, deadline: Option<Instant>) -> Result<Outcome, Error> {
        let pending =
            self.clusters.values().map(|cluster| cluster.saved.pending_pods()).fold(0, u64::saturating_add);
        if pending > MAX_PENDING_PODS {
            let problem =
                format!("the fleet has {pending} pending pods; at most {MAX_PENDING_PODS} are simulated");
            return Err(Error::TooLarge(problem));
        }
        let mut engine = Engine::new(self.policy.clone());
        engine.set_fleet_policy(self.fleet_policy.clone());
        engine.set_provider_access(self.provider_access.clone());
        self.heard.iter().for_each(|cluster| engine.apply(Event::Heard(cluster.clone())));
        self.changed = self.machines.keys().cloned().collect();
        // Machines that have just joined are in no report yet.
        let configured = self.machines().filter(|machine| machine.state == MachineState::Configured);
        Vec::from_iter(configured.map(|machine| machine.id.clone())).iter().for_each(|id| self.join(id));
        let policy = &self.policy;
        let longest_hold = policy.reclaim_after.max(policy.on_demand_idle_hold).max(policy.spot_idle_hold);
        let (mut has_waited, mut decided) = (false, 0);
        while decided < MAX_DECISIONS {
            self.step_clusters(deadline)?;
            if !self.update(&mut engine) && !self.is_at_rest() {
                continue;
            }
            engine.keep_packings();
            let decisions = engine.decide(self.now);
            decided += 1;
            self.answer(&decisions);
            decisions.actions.iter().for_each(|action| self.execute(action));
            if self.is_at_rest() && has_waited {
                return Ok(self.finish(&decisions, &engine));
            }
            has_waited = self.is_at_rest();
            if has_waited {
                self.now = self.now.after(longest_hold.saturating_add(Duration::from_secs(1)));
            }
        }
        Err(Error::Restless(MAX_DECISIONS))
    }

    fn step_clusters(&mut self, deadline: Option<Instant>) -> Result<(), Error> {
        let check = || match deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            true => Err(Error::Timeout),
            false => Ok(()),
        };
        check()?;
        self.clusters.iter_mut().try_for_each(|(id, cluster)| {
            let refused =
                |problem| Error::TooLarge(format!("a shard would refuse the demand of {id}: {problem}"));
            cluster.step().map_err(refused).and_then(|()| check())
        })
    }

    fn is_at_rest(&self) -> bool {
        self.changed.is_empty() && self.clusters.values().all(Cluster::is_at_rest)
    }

    fn finish(mut self, last: &Decisions, engine: &Engine) -> Outcome {
        self.outcome.is_estimated = self.has_estimated_pods();
        for (id, cluster) in &self.clusters {
            let waiting = cluster.operator.iter().flat_map(|operator| operator.waiting());
            self.outcome.waiting.extend(waiting.map(|pods| (id.clone(), pods)));
        }
        self.outcome.finish(self.machines.into_values().map(|(machine, _)| machine), last, (engine, self.now))
    }

    /// Returns whether the engine has learned anything.
    fn update(&mut self, engine: &mut Engine) -> bool {
        let mut has_news = !self.changed.is_empty();
        if has_news && self.fleet_policy.is_some() {
            // Each count starts with full preemption rates, as if the next decision had waited for them to refill.
            engine.apply_usage(&mut Usage::of(
                self.machines.values().map(|(machine, facts)| (&**machine, facts)),
            ));
        }
        for (machine, facts) in
            std::mem::take(&mut self.changed).iter().filter_map(|id| self.machines.get(id))
        {
            engine.apply(Event::Machine { machine: machine.clone(), facts: facts.clone() });
        }
        for cluster in self.clusters.values_mut().filter(|cluster| cluster.is_changed) {
            cluster.report_to(engine, self.now);
            has_news = true;
        }
        has_news
    }

    /// Tells each operator what a shard would: the verdicts on its pods, and the label values that it has asked for.
    fn answer(&mut self, decisions: &Decisions) {
        let machine = |id: &MachineId| self.machines.get(id).map(|(machine, _)| &**machine);
        let mut rows: BTreeMap<&ClusterId, Vec<_>> = BTreeMap::new();
        for packing in decisions.packings.iter().filter(|packing| !packing.units.is_empty()) {
            let mut row = frames::row_verdict(packing, machine);
            if let Some(restraint) = decisions.restraints.get(&packing.key) {
                row.note = restraint.to_string();
                row.set_note_kind(frames::note_kind(restraint));
            }
            rows.entry(&packing.key.cluster).or_default().push(row);
        }
        for (id, cluster) in &mut self.clusters {
            let Some(operator) = &mut cluster.operator else { continue };
            let scope = self.dedicated.contains(id).then_some(id);
            let machines = self.machines.values().filter(|(machine, _)| machine.can_join(scope));
            let labels = operator.report.label_keys.iter().map(|key| {
                let working = machines.clone().filter(|(machine, _)| machine.state != MachineState::Failed);
                let values = || {
                    let values =
                        BTreeSet::from_iter(working.filter_map(|(machine, _)| machine.described(key)));
                    frames::label_values(key, values.iter().map(|value| &**value))
                };
                self.labels.entry((key.clone(), scope.cloned())).or_insert_with(values).clone()
            });
            let update = PlacementUpdate {
                rows: rows.remove(id).unwrap_or_default(),
                labels: labels.collect(),
                halted: String::new(),
            };
            operator.answer(update);
            let is_free =
                |machine: &Machine| matches!(machine.state, MachineState::Speculative | MachineState::Idle);
            let all = machines.map(|(machine, _)| (&**machine, machine.price, is_free(machine)));
            operator.send_catalogue(|keys| frames::price_list(all, keys));
        }
    }

    fn execute(&mut self, action: &Action) {
        let Some((machine, _)) = self.machines.get(&action.machine) else { return };
        let cluster = action.cluster.as_ref().and_then(|id| self.clusters.get_mut(id));
        let usage = cluster.as_ref().and_then(|cluster| cluster.node_use(&action.machine));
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
                self.join(&action.machine);
            }
            ActionKind::Preempt | ActionKind::Reclaim => {
                if let Some(cluster) = cluster {
                    if action.kind == ActionKind::Preempt {
                        cluster.lose_node(machine);
                    } else if !cluster.reclaim_node(machine) {
                        return;
                    }
                }
                let is_terminated = action.kind == ActionKind::Reclaim && machine.launch.is_single_use;
                let facts = self.enter(&action.machine, MachineState::Idle);
                let has_failed = usage.is_some_and(|usage| usage.node_use == NodeUse::Failed);
                facts
                    .into_iter()
                    .for_each(|facts| facts.eligibility.acquirable = !has_failed && !is_terminated);
            }
            ActionKind::Delete => _ = self.enter(&action.machine, MachineState::Speculative),
        }
    }

    fn join(&mut self, id: &MachineId) {
        let Some((machine, _)) = self.machines.get(id) else { return };
        let cluster = machine.cluster.as_ref().and_then(|id| self.clusters.get_mut(id));
        cluster.into_iter().for_each(|cluster| cluster.add_node(machine));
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
