//! The scale-up half of a plan: from pending pods to assignments, units and Events.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{Group, MachineId, Resources, UnixNanos};
use hashbrown::{HashMap, HashSet};

use super::admission::Admission;
use super::assign::{self, Guidance, Offered, Outcome, Outcomes, Scope};
use super::attempts::Attempts;
use super::claims;
use super::deadlines::Deadlines;
use super::destinations::Destinations;
use super::explanation::Explainer;
use super::gangs;
use super::losses::Losses;
use super::notices::{self, Notices};
use super::rejections::{self, Retries};
use super::scale_up;
use super::steering::Steering;
use super::unreported::{Absence, Unreported};
use super::vacancies;
use crate::objects::Uid;
use crate::placement::assignments::{Assignment, Assignments, Owner};
use crate::placement::model::cluster::{Cluster, INDEXED, NodeState, PodState};
use crate::placement::model::io::{Config, PodEvent};
use crate::placement::model::listing::Listing;
use crate::placement::model::machines::Machines;
use crate::placement::model::objects::PodSpec;
use crate::placement::model::outages::MassFailure;
use crate::placement::model::reservations::Reservations;
use crate::placement::orders::{Buyer, Orders};
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::simulation::Simulation;

/// During a mass failure, the request grows by 1/20 of the machines in each interval: the rate of reclaims.
const MASS_FAILURE_DIVISOR: usize = 20;
const MASS_FAILURE_INTERVAL: Duration = Duration::from_secs(10);

/// A pending pod that counts as demand, as a roll-up shows it.
#[derive(Debug)]
pub(crate) struct PendingPod {
    pub(crate) uid: Uid,
    /// The index of its row in the listing, if it is listed.
    pub(crate) row: Option<usize>,
    /// Why no machine is requested for it.
    pub(crate) blocked: Option<Arc<str>>,
}

#[derive(Debug, Default)]
pub(crate) struct Pending {
    pub(crate) attempts: Attempts,
    pub(crate) deadlines: Deadlines,
    pub(crate) destinations: Destinations,
    pub(crate) losses: Losses,
    pub(crate) retries: Retries,
    pub(crate) unreported: Unreported,
    admission: Admission,
    /// Since when pods have needed machines during a mass failure.
    rationed_since: Option<UnixNanos>,
    notices: Notices,
    last_pools: HashMap<u64, Group>,
    // The results of the last plan:
    /// The pods that the scheduler does not bind, even with room, because others of their gang have none.
    awaiting_gang: HashSet<Uid>,
    pub(crate) requests: Vec<PendingPod>,
    /// By the pod's uid, with replicas next to each other.
    pub(crate) outcomes: Vec<(Uid, Outcome)>,
    /// The same for the stand-ins of [`Deadlines`].
    pub(crate) stand_ins: Vec<(Uid, Outcome)>,
}

/// What scale-up reads beside the cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Inputs<'a, 'p> {
    pub(crate) builder: RequirementBuilder<'a>,
    pub(crate) machines: &'p Machines,
    pub(crate) reservations: &'p Reservations,
    pub(crate) steering: &'p Steering,
    /// The machines that have just stopped joining.
    pub(crate) settled: &'p [MachineId],
    /// The machines that have changed since the last plan.
    pub(crate) changed: &'p BTreeSet<MachineId>,
    /// The workloads whose pending pods replace evicted ones.
    pub(crate) moving: &'p BTreeSet<&'p Uid>,
    pub(crate) offered: Offered<'p>,
    /// See [`Deadlines`].
    pub(crate) stand_ins: &'a [PodState],
}

impl Pending {
    pub(crate) fn next_wake(&self, now: UnixNanos) -> Option<UnixNanos> {
        let events = self.notices.behind.then(|| now.after(Duration::from_secs(1)));
        self.admission.closes().into_iter().chain(events).min()
    }

    /// Whether the scheduler is filling new nodes. A roll-up would then buy a small machine for each pod that it leaves.
    pub(crate) fn is_filling_nodes(&self) -> bool {
        self.admission.is_filling_nodes()
    }

    /// Gives the pending pods and the stand-ins room, or orders machines for them. Returns the outcomes of the former.
    pub(crate) fn plan<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        inputs: Inputs<'a, '_>,
        table: &mut Assignments,
        orders: &mut Orders,
    ) -> Outcomes<'a> {
        let Inputs { builder, machines, stand_ins, .. } = inputs;
        let (now, cluster) = (builder.now, builder.cluster);
        simulation.vacated.extend(self.deadlines.nodes(now, cluster).map(|node| &*node.name));
        self.admission.update(now, cluster, stand_ins, !builder.supply.claimed(inputs.settled).is_empty());
        self.attempts.track(now, cluster.pending_pods().chain(stand_ins).map(|pod| pod.workload()));
        let (mut outcomes, nominations) = self.assign(simulation, inputs, table);
        claims::hold_back(simulation, inputs.reservations, &mut outcomes);
        let (gangs, awaiting_gang) = gangs::hold_back(cluster, &self.admission, &mut outcomes);
        self.awaiting_gang = awaiting_gang;
        self.record_purchase_results(inputs, orders, &outcomes);
        self.record_losses(now, cluster, machines, &outcomes);
        self.destinations.find_losses(cluster, machines, &outcomes);
        self.destinations.follow_drain(now, cluster, &outcomes);
        self.order_machines(simulation, inputs, gangs, orders, &mut outcomes);

        assign::record(simulation, table, &outcomes, nominations, now);
        let reassigned =
            Vec::from_iter(table.changed().iter().filter(|node| machines.of_node(node).is_some()).cloned());
        let changed = inputs.changed.iter().filter_map(|id| machines.all.get(id)?.node.as_ref());
        vacancies::hold(now, cluster, table, changed.chain(&reassigned));
        let of_stand_ins = outcomes.drain(outcomes.len() - stand_ins.len()..);
        self.stand_ins = of_stand_ins.map(|(pod, outcome)| (pod.pod.uid.clone(), outcome)).collect();
        self.record(now, cluster, &outcomes);
        outcomes
    }

    fn assign<'a>(
        &self,
        simulation: &mut Simulation<'a>,
        inputs: Inputs<'a, '_>,
        table: &Assignments,
    ) -> (Outcomes<'a>, Vec<Assignment>) {
        let Inputs { builder, machines, steering, offered, .. } = inputs;
        let (cluster, sites) = (builder.cluster, table.sites(&Owner::Pending));
        let guidance = Guidance {
            planned: &|pod| self.destinations.node(&pod.pod.uid, cluster, machines),
            last_site: &|pod| {
                cluster.nodes.get(sites.get(&pod.pod.uid)?).filter(|node| self.retries.is_untried(pod, node))
            },
            // Otherwise the shard would give the pod's room to another, while the pod can still go only there.
            is_kept_off: &|pod, node| {
                steering.is_closed(&node.name) && self.destinations.awaits_machine(&pod.pod.uid, machines)
            },
        };
        let scope = Scope { now: builder.now, machines, attempts: &self.attempts, offered };
        assign::run(simulation, scope, inputs.stand_ins, guidance)
    }

    fn order_machines<'a>(
        &mut self,
        simulation: &mut Simulation<'a>,
        Inputs { builder, machines, moving, offered, .. }: Inputs<'a, '_>,
        gangs: gangs::Starting<'a>,
        orders: &mut Orders,
        outcomes: &mut Outcomes<'a>,
    ) {
        let (now, cluster) = (builder.now, builder.cluster);
        let is_rationed = builder.outages.mass_failure == MassFailure::Unexplained;
        let inputs = scale_up::Inputs {
            builder,
            scope: Scope { now, machines, attempts: &self.attempts, offered },
            admission: &self.admission,
            losses: &self.losses,
            destinations: &self.destinations,
            last_pools: &self.last_pools,
            moving,
            gangs,
            budget: is_rationed.then(|| {
                mass_failure_budget(cluster, machines, now.since(self.rationed_since.unwrap_or(now)))
            }),
        };
        scale_up::run(simulation, inputs, orders, outcomes);
        self.last_pools.clear();
        for (pod, outcome) in outcomes.iter() {
            if let Outcome::Listed { key, short: false, .. } = outcome {
                self.last_pools.entry(pod.template.id).or_insert_with(|| key.group.clone());
            }
        }
        self.rationed_since =
            (is_rationed && !self.last_pools.is_empty()).then(|| self.rationed_since.unwrap_or(now));
        debug_assert!(
            outcomes.iter().all(|(_, outcome)| match outcome {
                Outcome::Listed { key, position, .. } => *position < orders.listing.count(key),
                Outcome::Assigned(node) => cluster.nodes.contains_key(node),
                Outcome::Waiting | Outcome::Blocked(_) => true,
            }),
            "a pod counts on a unit or a node that does not exist"
        );
    }

    /// Records for each workload whether the machines bought for it were used.
    fn record_purchase_results(&mut self, inputs: Inputs<'_, '_>, orders: &Orders, outcomes: &Outcomes<'_>) {
        let Inputs { builder, machines, settled, .. } = inputs;
        if settled.is_empty() {
            return;
        }
        let waiting = outcomes.iter().filter(|(_, outcome)| *outcome == Outcome::Waiting);
        let without_room: HashMap<&Uid, _> =
            waiting.map(|(pod, _)| (pod.workload(), &*pod.pod.spec)).collect();
        let assigned: HashSet<&str> = assigned_nodes(outcomes).map(|node| &**node).collect();
        let is_used = |node: &NodeState| assigned.contains(&*node.name) || builder.cluster.has_workload(node);
        for (workload, attempt) in self.attempts.iter_mut() {
            for order in orders.deliveries(&Buyer::Workload(workload.clone())) {
                let machine = machines.all.get(&order.machine);
                let node = machine.and_then(|machine| builder.cluster.nodes.get(machine.node.as_ref()?));
                let unserved = without_room.get(workload).filter(|_| !node.is_some_and(is_used));
                // Each pool learns the taints of a type for itself.
                if let Some(spec) = unserved
                    && (attempt.fails_in_new_pool(machine.and_then(|machine| machine.pool.as_deref()))
                        || node.is_some_and(|node| {
                            is_too_small(node, spec) || builder.types.has_old_bootstrap(node)
                        }))
                {
                    attempt.forgive(builder.now, order);
                }
                let is_useless = unserved.is_some_and(|spec| !builder.rules_out(machine, spec));
                attempt.machine_settled(builder.now, order, is_useless);
            }
        }
    }

    fn record_losses(
        &mut self,
        now: UnixNanos,
        cluster: &Cluster,
        machines: &Machines,
        outcomes: &Outcomes<'_>,
    ) {
        let assigned = LazyCell::new(|| assigned_nodes(outcomes).map(|node| &**node).collect::<HashSet<_>>());
        let mut last = None;
        for (pod, outcome) in outcomes {
            // Replicas are adjacent.
            if *outcome == Outcome::Waiting
                && pod.pod.unschedulable
                && last.replace(pod.workload()) != Some(pod.workload())
            {
                self.losses.check(now, (cluster, machines), pod.workload(), |node| assigned.contains(node));
            }
        }
    }

    /// Finds workloads whose Unschedulable pods have seemed to fit for too long. Returns `true` if there are any.
    pub(crate) fn detect_rejections(
        &mut self,
        now: UnixNanos,
        config: &Config,
        cluster: &Cluster,
        outcomes: &Outcomes<'_>,
        moving: &BTreeSet<&Uid>,
    ) -> bool {
        let unbound = outcomes.iter().filter(|(pod, _)| !self.awaiting_gang.contains(&pod.pod.uid));
        let mut delays = self.retries.delays(now, cluster, unbound);
        delays.retain(|workload, _| !moving.contains(workload));
        rejections::detect(now, config, cluster, &delays, &mut self.attempts)
    }

    /// The Events on pending pods that are due.
    pub(crate) fn events(
        &mut self,
        model: (&Config, &Machines),
        builder: RequirementBuilder<'_>,
        (outcomes, of_karpenter): (&Outcomes<'_>, &HashSet<u64>),
        listing: &Listing,
    ) -> Vec<PodEvent> {
        let mut notices = std::mem::take(&mut self.notices);
        let events = notices.due(self.explainer(model, builder, listing), outcomes, of_karpenter);
        self.notices = notices;
        events
    }

    pub(crate) fn explainer<'a>(
        &'a self,
        (config, machines): (&'a Config, &'a Machines),
        RequirementBuilder { now, cluster, types, supply, .. }: RequirementBuilder<'a>,
        listing: &'a Listing,
    ) -> Explainer<'a> {
        Explainer { now, config, cluster, machines, types, unreported: &self.unreported, listing, supply }
    }

    /// How many pods fit on no node and are reported by nothing.
    pub(crate) fn count_unreported(
        &self,
        now: UnixNanos,
        config: &Config,
        cluster: &Cluster,
        outcomes: &Outcomes<'_>,
    ) -> u64 {
        let absent = outcomes
            .iter()
            .filter(|(pod, outcome)| outcome.node().is_none() && cluster.requests.of(&pod.pod).is_none());
        absent.filter(|(pod, _)| self.unreported.classify(now, config, pod) == Absence::Unreported).count()
            as u64
    }

    /// Stores the outcomes that a roll-up needs.
    fn record(&mut self, now: UnixNanos, cluster: &Cluster, outcomes: &Outcomes<'_>) {
        self.requests.clear();
        self.outcomes.clear();
        self.outcomes.extend(outcomes.iter().map(|(pod, outcome)| (pod.pod.uid.clone(), outcome.clone())));
        for (pod, outcome) in outcomes {
            let (mut row, mut blocked) = (None, None);
            match outcome {
                Outcome::Listed { row: number, .. } => row = Some(*number),
                Outcome::Blocked(why) => blocked = notices::is_lasting(now, pod).then(|| why.clone()),
                Outcome::Assigned(_) | Outcome::Waiting => {}
            }
            self.requests.extend(cluster.requests.of(&pod.pod).map(|uid| PendingPod {
                uid: uid.clone(),
                row,
                blocked,
            }));
        }
    }
}

fn is_too_small(node: &NodeState, spec: &PodSpec) -> bool {
    node.schedulable_since.is_some()
        && INDEXED.iter().any(|name| node.free.get(name) < spec.requests.get(name))
}

fn assigned_nodes<'a>(outcomes: &'a Outcomes<'_>) -> impl Iterator<Item = &'a Arc<str>> {
    outcomes
        .iter()
        .filter_map(|(_, outcome)| if let Outcome::Assigned(node) = outcome { Some(node) } else { None })
}

/// For each interval that has begun, the capacity of 5% of the machines, and of at least one, at the size of the
/// largest node.
fn mass_failure_budget(cluster: &Cluster, machines: &Machines, elapsed: Duration) -> Resources {
    let nodes = machines.all.values().filter_map(|machine| cluster.nodes.get(machine.node.as_ref()?));
    let largest = nodes.fold(Resources::EMPTY, |largest, node| largest.max(&node.status.allocatable));
    let intervals = 1 + elapsed.as_secs() / MASS_FAILURE_INTERVAL.as_secs();
    let count = intervals.saturating_mul((machines.all.len() / MASS_FAILURE_DIVISOR).max(1) as u64);
    largest.scale(i64::try_from(count).unwrap_or(i64::MAX))
}

/// The templates of the pods that get no machine because Karpenter serves them.
pub(crate) fn of_karpenter(builder: RequirementBuilder<'_>, outcomes: &Outcomes<'_>) -> HashSet<u64> {
    let blocked = outcomes.iter().filter(|(_, outcome)| matches!(outcome, Outcome::Blocked(_)));
    let specs = HashMap::<_, _>::from_iter(blocked.map(|(pod, _)| (pod.template.id, &pod.pod.spec)));
    specs
        .into_iter()
        .filter(|(_, spec)| builder.karpenters_choice(spec).is_some())
        .map(|(id, _)| id)
        .collect()
}

/// How many pending pods that count as demand are in each state.
pub(crate) fn counts(
    cluster: &Cluster,
    outcomes: &Outcomes<'_>,
    of_karpenter: &HashSet<u64>,
) -> BTreeMap<&'static str, u64> {
    let mut counts =
        BTreeMap::from(["waiting", "assigned", "listed", "unserved", "blocked"].map(|state| (state, 0)));
    for (pod, outcome) in outcomes.iter().filter(|(pod, _)| cluster.requests.of(&pod.pod).is_some()) {
        let state = match outcome {
            Outcome::Waiting => "waiting",
            Outcome::Assigned(_) => "assigned",
            Outcome::Listed { short: false, .. } => "listed",
            Outcome::Listed { short: true, .. } => "unserved",
            Outcome::Blocked(_) if of_karpenter.contains(&pod.template.id) => "karpenter",
            Outcome::Blocked(_) => "blocked",
        };
        *counts.entry(state).or_default() += 1;
    }
    counts
}
