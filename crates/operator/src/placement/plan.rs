//! One plan, from the machines' health to the node report.

mod steps;

use std::cell::{LazyCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::BootstrapRequest;
use bigfleet_types::{MachineId, NanoDollars, PenaltyBucket, UnixNanos};

use super::disruption::context::DisruptionContext;
use super::disruption::controller::Progress;
use super::model::cluster::PodState;
use super::model::outages::MassFailure;
use super::model::pools::{PoolState, Pools};
use super::model::reason::Reason;
use super::{Effect, Placement, PodEvent, PoolMode, pools};
use crate::drain::Drains;

/// Timers are checked and nodes are scanned this often, or more often when the configured timers are shorter.
const TICK: Duration = Duration::from_secs(5);
const MIN_TICK: Duration = Duration::from_millis(250);
/// The maximum number of Warnings about invalid annotations in one tick.
const WARNINGS_PER_TICK: usize = 100;

impl Placement {
    pub(crate) fn set_shard_supports_placement(&mut self, supports: bool) {
        // A plan assumes that a shard supports it until it knows better.
        if self.supply.supports_placement.replace(supports).unwrap_or(true) != supports {
            (self.is_outdated, self.pools.changed) = (true, true);
            self.invalidate();
        }
    }

    /// Whether pods get machines only through pools.
    pub(crate) fn uses_pools(&self) -> bool {
        self.pools.are_in_use(&self.config)
    }

    /// See [`pools::complete_bootstrap`].
    pub(crate) fn complete_bootstrap(&self, request: &BootstrapRequest) -> Result<BootstrapRequest, String> {
        pools::complete_bootstrap(&self.pools, request)
    }

    /// Runs one plan, whose evictions wait for [`Self::confirm`]. Returns `true` if the shard should get a roll-up soon.
    pub(crate) fn plan(&mut self, now: UnixNanos, drains: &Drains) -> bool {
        let tick = now >= self.next_tick;
        if tick {
            self.next_tick = now.after((self.config.scheduler_timeout / 6).clamp(MIN_TICK, TICK));
        }
        if self.last_plan.replace(now).is_none() {
            self.prepare_first_plan(now);
        }
        (self.dirty, self.is_outdated) = (false, false);
        self.workloads.invalidate();
        if self.reservations.changed || tick {
            self.cluster.reserved_requests = self.reservations.resolve(now, &self.config);
        }
        let pools_changed = self.refresh_pools(now);
        if pools_changed || (tick && !self.following.is_idle()) {
            self.following.update(now, &self.config.cluster_id, &self.pools, &mut self.effects);
        }
        self.fallback.plan(
            now,
            (&self.config, &self.cluster, &self.supply),
            &mut self.pools,
            &mut self.effects,
        );
        let settled = self.update_machines(now, (tick, pools_changed));
        if std::mem::take(&mut self.cluster.daemon_sets.changed)
            || tick
            || pools_changed
            || !settled.is_empty()
        {
            let types = self.types.report(&self.cluster);
            self.awaits_rollup |= self.report.set_types(types);
        }
        if tick {
            self.report.set_needs_system_node(pools::needs_system_node(&self.cluster, &self.machines));
        }
        let is_recounted = tick || pools_changed || !self.machines.changed.is_empty();
        if is_recounted {
            self.statuses.count(&self.pools, &self.cluster, &self.machines);
            let Pools { objects, karpenter, .. } = &self.pools;
            self.cluster
                .activity
                .retain(|name, _| objects.contains_key(name) || karpenter.node_pools.contains_key(name));
            self.stats.pools = self.statuses.stats(&self.pools, &self.cluster);
        }
        let asks_anew = is_recounted
            && self
                .report
                .set_pools(self.statuses.usage(&self.pools, &self.supply), &self.pools.catalogue_keys);
        let announced = std::mem::take(&mut self.machines.announced);
        let urgent = asks_anew
            | self.plan_pods(
                now,
                drains,
                Progress { tick, pools_changed, settled: &settled, announced: &announced },
            )
            | (!self.pending.is_filling_nodes() && std::mem::take(&mut self.awaits_rollup));
        if tick || !settled.is_empty() {
            self.report_protections(now);
        }
        self.update_destinations(now);
        let (model, destinations) = (
            (&self.config, &self.cluster, &self.machines),
            (&self.pending.destinations, &self.pending.retries),
        );
        self.steering.plan(now, model, destinations, &mut self.effects);
        self.stats.steered_nodes.clone_from(&self.steering.opened);
        if tick {
            self.warn_of_annotations();
        }
        if tick || (pools_changed && self.pools.were_used) {
            self.save();
        }
        self.stats.nodes = self.report.counts(self.machines.all.len());
        self.disruption.update_stats(&mut self.stats);
        self.fallback.update_stats(&self.pools, &mut self.stats);
        urgent
    }

    /// Starts the evictions of the last plan, apart from those that later observations have put in doubt.
    pub(crate) fn confirm(&mut self, now: UnixNanos, drains: &Drains) {
        if !self.disruption.has_planned_moves() {
            return;
        }
        let table = RefCell::new(std::mem::take(&mut self.assignments));
        let Self { config, cluster, machines, types, pools, supply, due, reservations, .. } = self;
        let (assignments, mass_failure) = (&table, self.outages.mass_failure);
        let context = DisruptionContext {
            now,
            config,
            cluster,
            machines,
            assignments,
            mass_failure,
            due,
            reservations,
            types,
            pools,
            drains,
            supply,
        };
        // The scheduler would give a new Unschedulable pod the room of the evicted ones.
        let is_new = |pod: &PodState| pod.pod.unschedulable && Some(pod.since) > self.last_plan;
        let is_outdated = pools.changed || cluster.pending_pods().any(is_new);
        self.effects.extend(self.disruption.confirm(context, is_outdated));
        self.assignments = table.into_inner();
        // The next process must know which successors to wait for.
        self.save();
    }

    /// Takes the model away for a plan on another thread. What stays behind can only answer bootstrap requests.
    pub(crate) fn lend(&mut self) -> Self {
        let (config, pools, steering) =
            (self.config.clone(), self.pools.specs_only(), self.steering.answers_only());
        std::mem::replace(
            self,
            Self { config, pools, steering, last_plan: self.last_plan, ..Self::default() },
        )
    }

    /// Undoes [`Self::lend`], after a plan that has taken this long.
    pub(crate) fn take_back(&mut self, model: Self, last_duration: Duration) {
        *self = Self { dirty: model.dirty || self.dirty, last_duration, ..model };
    }

    fn prepare_first_plan(&mut self, now: UnixNanos) {
        self.pending.retries.assume_tried(now);
        // A new revision may be the fix for what made the last one fail.
        if self.due.revisions.record(now, self.config.revision()) {
            self.disruption.revise_bootstrap();
        }
        // If these nodes had to become stable again, the shard would meanwhile delete the hosts that it bought for them.
        for (node, changed) in &self.saved.replacing {
            self.cluster.restore_pods_changed(node, UnixNanos(*changed));
        }
    }

    pub(super) fn update_destinations(&mut self, now: UnixNanos) {
        let Self { pending, supply, machines, steering, .. } = self;
        let prefers = |pod: &_, machine: &_| steering.tolerates(pod, machine);
        pending.destinations.update(now, &pending.outcomes, (supply, machines), prefers);
    }

    /// Applies changes of the pools, the settings and the catalogue. Returns whether there were any.
    fn refresh_pools(&mut self, now: UnixNanos) -> bool {
        let Self { config, pools, machines, types, supply, .. } = self;
        // The stored state may be lost, but a machine in a pool shows that there have been pools.
        let has_pool = |id| machines.all.get(id).is_some_and(|machine| machine.pool.is_some());
        if !pools.were_used && config.pools == PoolMode::Auto && machines.changed.iter().any(has_pool) {
            (pools.were_used, pools.changed) = (true, true);
        }
        if !pools.refresh(now, config, supply, &types.zones) {
            return false;
        }
        self.report.set_pools_are_limited(pools.are_limited());
        let startup_taints = pools.valid.iter().flat_map(|pool| &pool.spec.startup_taints);
        types.declared_startup_taints = startup_taints.map(|taint| taint.0.clone()).collect();
        types.forget_changed_pools(|name, revision| {
            pools.get(Some(name)).is_some_and(|pool| pool.spec.revision == revision)
        });
        if pools.were_used {
            self.disruption.holds().end_refusals();
            self.disruption.invalidate();
        }
        true
    }

    /// Updates nodes and machine health. Returns the machines that have stopped joining.
    fn update_machines(&mut self, now: UnixNanos, (tick, pools_changed): (bool, bool)) -> Vec<MachineId> {
        self.cluster.update_terminating(now);
        for bound in std::mem::take(&mut self.cluster.bound) {
            self.pending.attempts.get_mut(&bound.workload).into_iter().for_each(|attempt| attempt.bound());
            self.pending.losses.bound(now, &self.machines, &bound);
        }
        for node in self.cluster.settle() {
            self.machines.touch(&node);
            self.assignments.node_changed(&node);
            self.pending.deadlines.observe(&self.cluster, &node);
            self.disruption.node_changed(now, &self.cluster, &node);
        }
        let checks_all = pools_changed && self.pools.were_used;
        let model = (&self.pools, &self.cluster, &self.types);
        self.membership.update(now, model, (&mut self.machines, checks_all), &mut self.effects);
        let pools = (&self.pools, |node: &str| self.membership.is_incomplete(node));
        let settled = self.machines.update_health(now, &self.config, &self.cluster, pools, &mut self.types);
        for node in settled.iter().filter_map(|id| self.machines.all.get(id)?.node.as_ref()) {
            self.cluster.renew_node(now, node);
            self.disruption.invalidate();
        }
        if tick {
            self.machines.confirm_types(now, (&self.config, &self.cluster, &self.pools), &mut self.types);
            self.pending.losses.expire(now, &self.machines);
            self.cluster.daemon_sets.expire(now, |set| self.cluster.workloads.replicas(set).all > 0);
        }
        let (pools, cluster, machines) = (&self.pools, &self.cluster, &self.machines);
        let changed = if tick || checks_all {
            self.due.update(now, &self.config, pools, cluster, machines)
        } else {
            let noticed = machines.changed.iter().filter_map(|id| machines.all.get(id));
            let settled = settled.iter().filter_map(|id| machines.all.get(id));
            self.due.update_some(
                now,
                pools,
                cluster,
                settled.chain(noticed.filter(|one| one.notice.is_some())),
            )
        };
        for node in changed {
            self.machines.touch(&node);
            self.disruption.invalidate();
        }
        self.pending.deadlines.observe_machines(&self.machines);
        self.outages.update(now, &self.config, &self.machines, &self.cluster);
        let mass_failure = self.outages.mass_failure != MassFailure::None;
        if mass_failure && !self.stats.mass_failure {
            tracing::error!(
                "over 20 % of the managed nodes in this cluster are unready; they are kept, and machines \
                 are added slowly until a new one has joined; check the network and the control plane"
            );
        }
        self.stats.mass_failure = mass_failure;
        settled
    }

    /// Chooses the nodes that make up each pool's minimum. Returns what the pools lack.
    fn update_minimum(&mut self, now: UnixNanos) -> BTreeMap<Arc<str>, pools::Lack> {
        let emptied = LazyCell::new(|| BTreeSet::from_iter(self.disruption.evacuating().map(|node| &**node)));
        let tenure = |node: &str| {
            let stays = self.due.displacing(node).is_some();
            (stays || !emptied.contains(node)).then(|| match self.due.reason(node).filter(|_| !stays) {
                None => pools::Tenure::Lasting,
                Some(Reason::Unhealthy) => pools::Tenure::Broken,
                Some(_) if self.disruption.is_ready_to_go(node) => pools::Tenure::Ending,
                Some(_) => pools::Tenure::Due,
            })
        };
        let cheaper = |pool: &PoolState, node: &str| self.successor_limit(now, pool, node);
        let (kept, lacking) = pools::minimum((&self.pools, &self.cluster, &self.machines), tenure, cheaper);
        for node in kept.symmetric_difference(&self.pools.minimum) {
            self.machines.touch(node);
            self.disruption.invalidate();
        }
        self.pools.minimum = kept;
        lacking
    }

    /// Half the price of a node that only its pool's minimum keeps, if the pool has such a machine. Halving bounds how often
    /// the node is replaced.
    fn successor_limit(&self, now: UnixNanos, pool: &PoolState, name: &str) -> Option<NanoDollars> {
        let node = self.cluster.nodes.get(name).filter(|_| self.disruption.offered().empty.contains(name))?;
        let policy = self.pools.policy(Some(&pool.spec.name));
        let wait = policy.consolidation.after.unwrap_or_default().max(self.config.replace_after);
        let is_allowed = !pool.spec.is_static
            && now.since(node.pods_changed) >= wait
            && !node.jobs.is_any(now)
            && self.disruption.may_replace_empty(&pool.spec.name);
        let price = self.machines.of_node(name)?.1.price().filter(|price| is_allowed && price.nano() > 0)?;
        let limit = NanoDollars::from_nano(price.nano() / 2);
        let cheapest =
            pool.kinds.cheapest(&self.cluster.per_node_requests(node), PenaltyBucket::ZERO, None)?;
        (cheapest <= limit).then_some(limit)
    }

    fn warn_of_annotations(&mut self) {
        let uids = std::iter::from_fn(|| self.cluster.misannotated.pop_first());
        for pod in uids.filter_map(|uid| self.cluster.pods.get(&uid)).take(WARNINGS_PER_TICK) {
            let Some(problem) = &pod.pod.spec.invalid_annotation else { continue };
            self.effects.push(Effect::PodEvent(PodEvent {
                uid: pod.pod.uid.clone(),
                namespace: pod.pod.spec.namespace.clone(),
                name: pod.pod.name.to_string(),
                warning: true,
                reason: "BigFleetInvalidAnnotation",
                message: format!("This pod keeps its node from being scaled down, because {problem}."),
            }));
        }
    }
}
