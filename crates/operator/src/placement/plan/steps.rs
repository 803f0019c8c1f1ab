//! The steps in which a plan gives pods room, in the order of precedence of their owners.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bigfleet_proto::v1alpha1::NodeUsage;
use bigfleet_types::{MachineId, Resources, UnixNanos, keys};
use hashbrown::HashSet;

use crate::drain::Drains;
use crate::placement::assignments::Tier;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::controller::{DisruptionController, Progress};
use crate::placement::fallback::Fallback;
use crate::placement::model::cluster::PodState;
use crate::placement::orders::Orders;
use crate::placement::provisioning::assign::Outcomes;
use crate::placement::provisioning::pending::{self, Pending};
use crate::placement::provisioning::steering::Steering;
use crate::placement::report::node_report::usage;
use crate::placement::reservation::{self, Reserver};
use crate::placement::scheduling::requirements::RequirementBuilder;
use crate::placement::scheduling::simulation::Simulation;
use crate::placement::{Effect, Placement, Stats, pools};

/// What the steps of one plan share.
struct Steps<'a> {
    simulation: Simulation<'a>,
    context: DisruptionContext<'a>,
    builder: RequirementBuilder<'a>,
    progress: Progress<'a>,
    steering: &'a Steering,
    orders: &'a mut Orders,
    disruption: &'a mut DisruptionController,
    effects: &'a mut Vec<Effect>,
    /// The machines that have changed, and are not classified yet.
    changed: BTreeSet<MachineId>,
    /// The new entries of the node report.
    usages: BTreeMap<MachineId, Option<NodeUsage>>,
}

impl Placement {
    /// Gives pods room, orders machines for those without, and finds the nodes that may go. Returns `true` for a change
    /// that must not wait for the open batch.
    pub(super) fn plan_pods(&mut self, now: UnixNanos, drains: &Drains, progress: Progress<'_>) -> bool {
        let lacking = self.update_minimum(now);
        let last_units = self.orders.begin(now, &self.supply, &self.machines, progress.settled);
        let stand_ins = self.pending.deadlines.stand_ins(now, &self.cluster);
        let table = RefCell::new(std::mem::take(&mut self.assignments));
        let changed = std::mem::take(&mut self.machines.changed);
        let Self { config, cluster, machines, outages, types, supply, pools, due, reservations, .. } = self;
        let mut steps = Steps {
            simulation: Simulation::new(cluster),
            context: DisruptionContext {
                now,
                config,
                cluster,
                machines,
                assignments: &table,
                mass_failure: outages.mass_failure,
                due,
                reservations,
                types,
                pools,
                supply,
                drains,
            },
            builder: RequirementBuilder { now, cluster, outages, types, supply, pools, pool: None },
            progress,
            steering: &self.steering,
            orders: &mut self.orders,
            disruption: &mut self.disruption,
            effects: &mut self.effects,
            changed,
            usages: BTreeMap::new(),
        };

        let outcomes = steps.assign_pending_pods(&mut self.pending, &stand_ins);
        self.dirty |= steps.explain_pending_pods(&mut self.pending, &outcomes, &mut self.stats);
        let passed_over = steps.find_unserved_pods(&self.pending, &mut self.fallback, &outcomes);
        steps.advance_evacuations(&outcomes);
        steps.reserve_room(&mut self.reserver, &outcomes);
        steps.order_minimums(&mut self.statuses, &lacking);
        steps.offer_nodes(&self.statuses);
        let turns = if progress.tick { steps.disruption.grace_turns(steps.context) } else { Vec::new() };
        let (usages, accepted) = steps.answer_proposals();

        self.dirty |= passed_over != self.pools.karpenter.passed_over;
        self.pools.karpenter.passed_over = passed_over;
        self.due.grace.begin(now, turns);
        self.assignments = table.into_inner();
        self.assignments.assert_consistent(&self.cluster);
        accepted.iter().for_each(|node| self.machines.touch(node));
        self.orders.replace_taken_places(&self.supply, &self.machines);
        self.awaits_rollup |= !last_units.is_same(&self.orders.listing);
        self.report_nodes(usages, progress.settled) | self.ask_for_labels(now)
    }

    /// Updates the node report. Returns whether the shard must see that at once.
    fn report_nodes(
        &mut self,
        usages: BTreeMap<MachineId, Option<NodeUsage>>,
        settled: &[MachineId],
    ) -> bool {
        let (claimed, mut is_urgent) = (self.supply.claimed(settled), false);
        for (id, usage) in usages {
            // The shard keeps a claimed machine until it is reported. Any other may have got pods, and looks like excess.
            let needs_rollup = if claimed.contains(&id) { &mut self.awaits_rollup } else { &mut is_urgent };
            *needs_rollup |= self.report.set(&id, usage);
        }
        is_urgent
    }

    /// Asks the shard for the label values that the orders depend on. Returns whether that is a new question.
    fn ask_for_labels(&mut self, now: UnixNanos) -> bool {
        let Self { supply, orders, report, .. } = self;
        supply.expire_limits(now, orders.avoided.iter().map(|key| &**key));
        // Every pod needs this answer, so the first one must not wait for it.
        if supply.supports_placement == Some(true) {
            orders.label_keys.insert(keys::TAINTS.to_owned());
        }
        let is_new = supply.ask(&orders.label_keys);
        report.version += u64::from(is_new);
        self.awaits_rollup |= report.set_known_taints(supply.values(keys::TAINTS).unwrap_or_default());
        is_new
    }
}

impl<'a> Steps<'a> {
    fn assign_pending_pods(&mut self, pending: &mut Pending, stand_ins: &'a [PodState]) -> Outcomes<'a> {
        let DisruptionContext { now, cluster, machines, reservations, .. } = self.context;
        let interned = |name: &Arc<str>| Some(&*cluster.nodes.get(name)?.name);
        self.simulation.vacated.extend(self.disruption.evacuating().filter_map(interned));
        self.simulation.joining.extend(machines.joining_nodes().filter_map(interned));
        let inputs = pending::Inputs {
            builder: self.builder,
            machines,
            reservations,
            steering: self.steering,
            settled: self.progress.settled,
            changed: &self.changed,
            moving: &self.disruption.moving(now),
            offered: self.disruption.offered(),
            stand_ins,
        };
        let mut table = self.context.assignments.borrow_mut();
        table.open(Tier::Pending);
        let outcomes = pending.plan(&mut self.simulation, inputs, &mut table, self.orders);
        table.close();
        outcomes
    }

    /// Writes Events and counts. Returns whether the scheduler has rejected some room, so that another plan is needed.
    fn explain_pending_pods(
        &mut self,
        pending: &mut Pending,
        outcomes: &Outcomes<'a>,
        stats: &mut Stats,
    ) -> bool {
        let DisruptionContext { now, config, cluster, machines, .. } = self.context;
        let of_karpenter = pending::of_karpenter(self.builder, outcomes);
        let events =
            pending.events((config, machines), self.builder, (outcomes, &of_karpenter), &self.orders.listing);
        self.effects.extend(events.into_iter().map(Effect::PodEvent));
        stats.pending_pods = pending::counts(cluster, outcomes, &of_karpenter);
        let unreported = pending.count_unreported(now, config, cluster, outcomes);
        if unreported > 0 && stats.unreported_pods == 0 {
            tracing::warn!(
                pods = unreported,
                "pods are Pending and nothing reports them, so no machine is requested; run the operator with \
                 --pod-demand, or start the pod controller"
            );
        }
        stats.unreported_pods = unreported;
        pending.detect_rejections(now, config, cluster, outcomes, &self.disruption.moving(now))
    }

    /// Returns the new value of `Karpenter::passed_over`.
    fn find_unserved_pods(
        &mut self,
        pending: &Pending,
        fallback: &mut Fallback,
        outcomes: &Outcomes<'a>,
    ) -> HashSet<(String, Resources)> {
        let explainer = pending.explainer(
            (self.context.config, self.context.machines),
            self.builder,
            &self.orders.listing,
        );
        fallback.unserved.review(explainer, self.builder, outcomes, self.effects)
    }

    fn advance_evacuations(&mut self, outcomes: &Outcomes<'a>) {
        self.classify();
        self.disruption.follow(self.context, self.progress, self.orders, self.builder.supply);
        self.context.assignments.borrow_mut().open(Tier::Evicted);
        self.disruption.advance(&mut self.simulation, self.context, outcomes);
        self.context.assignments.borrow_mut().close();
    }

    fn reserve_room(&mut self, reserver: &mut Reserver, outcomes: &Outcomes<'a>) {
        self.classify();
        let DisruptionContext { config, machines, reservations, due, .. } = self.context;
        let inputs = reservation::Inputs {
            builder: self.builder,
            reservations,
            config,
            machines,
            outcomes,
            movable: self.disruption.offered().movable,
            is_replacing: self.disruption.is_replacing(),
            is_due: &|node| due.reason(node).is_some(),
            stays_for_minimum: &|node| self.context.stays_for_minimum(node),
            steering: self.steering,
            tick: self.progress.tick,
        };
        let mut table = self.context.assignments.borrow_mut();
        table.open(Tier::Reserved);
        reserver.plan(&mut self.simulation, inputs, &mut table, self.orders, self.effects);
        table.close();
        if !table.changed().is_empty() {
            self.disruption.invalidate();
        }
    }

    fn order_minimums(&mut self, statuses: &mut pools::Statuses, lacking: &BTreeMap<Arc<str>, pools::Lack>) {
        let waits = pools::list_minimum(self.builder, lacking, self.orders);
        statuses.write(self.context.now, (self.context.pools, self.builder.supply), &waits, self.effects);
    }

    fn offer_nodes(&mut self, statuses: &pools::Statuses) {
        let (context, tick) = (self.context, self.progress.tick);
        if self.disruption.must_offer(context.now, tick) {
            self.classify();
            context.assignments.borrow_mut().open(Tier::Offered);
            self.disruption.offer(&mut self.simulation, context, self.builder, statuses, self.orders, tick);
            context.assignments.borrow_mut().close();
        } else {
            context.assignments.borrow_mut().displace_offers(context.cluster);
        }
        self.disruption.conclude(context, self.orders, tick);
    }

    /// Returns the new entries of the node report, and the nodes whose evacuation has begun.
    fn answer_proposals(mut self) -> (BTreeMap<MachineId, Option<NodeUsage>>, Vec<Arc<str>>) {
        self.classify();
        let accepted = self.disruption.answer_proposals(self.context);
        self.effects.extend(self.disruption.effects(self.context));
        (self.usages, accepted)
    }

    /// Classifies the machines that have changed. Later steps need to know which nodes are empty.
    fn classify(&mut self) {
        let context = self.context;
        let mut nodes = context.assignments.borrow_mut().take_changed();
        nodes.append(&mut self.disruption.take_changed());
        self.changed.extend(nodes.iter().filter_map(|node| Some(context.machines.of_node(node)?.0.clone())));
        for id in std::mem::take(&mut self.changed) {
            let entry =
                self.disruption.classify(context, &id).map(|classified| usage(context, &id, classified));
            self.usages.insert(id, entry);
        }
    }
}
