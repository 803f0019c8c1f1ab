//! Placement determines which pods need another machine and which nodes may be removed. It never binds a pod.
//!
//! The watches keep the `model` of the cluster current, and a `plan` runs shortly after each change:
//!
//! 1. `model` decides which machines have joined. From then on the operator counts their capacity, and the
//!    shard does not.
//! 2. `provisioning` assigns pending pods to free capacity on existing nodes, orders machines for the remaining ones, and
//!    stops buying when that does not help. It finds nodes and requirements with `scheduling`.
//! 3. `disruption` supervises the evictions from the nodes that the shard has proposed.
//! 4. `reservation` finds room or machines for the virtual pods of ProvisioningRequests and CapacityBuffers.
//! 5. `pools` labels the nodes of CapacityPools, orders those that a pool lacks, and writes the pools' status.
//! 6. `disruption` finds the nodes that can be removed with the room that is left.
//! 7. `report` encodes the results, so the units and the node report of a roll-up come from the same plan.
//!
//! Beside Karpenter, `fallback` first decides for which NodePools it may buy.
//!
//! All of them hold room in the table of `assignments`, and buy through `orders`. Start reading at `plan::steps`.

mod assignments;
mod binding;
mod disruption;
mod fallback;
mod model;
mod observe;
mod orders;
mod persistence;
mod plan;
mod pools;
mod protections;
mod provisioning;
mod report;
mod reservation;
mod scheduling;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::{PlacementUpdate, PriceAdjustments, PriceChanges, PriceList};
use bigfleet_types::{MachineId, UnixNanos};

pub(crate) use self::disruption::command::Command;
use self::disruption::controller::DisruptionController;
use self::disruption::due::Due;
pub use self::disruption::payback::saving_for_evictions;
pub use self::disruption::protection::{lasting_protection, volume_protections};
pub use self::model::activity::{NodePoolPrices, cost_weight};
use self::model::adjustments::Adjustments;
use self::model::cluster::Cluster;
pub use self::model::device_objects::{
    Attribute, ClaimSource, Device, DeviceClaim, DeviceClass, DeviceRequest, DeviceTaintRule, ResourceSlice,
    SliceDevice,
};
pub use self::model::gate::Gate;
use self::model::instance_types::InstanceTypes;
pub use self::model::io::{
    CANDIDATE_TAINT, Config, DeploymentRestart, Effect, NodePatch, Observation, PodEvent, PodEviction,
    PodToleration, PoolMode, PoolStats, PoolWrite, SHORT_LIVED_TAINT, SHUTDOWN_TAINT, STEERING_TAINT, Stats,
};
use self::model::machines::Machines;
pub(crate) use self::model::machines::{Binding, MachineView};
pub(crate) use self::model::matching;
pub use self::model::node_pool::NodePool;
pub use self::model::objects::{
    Budget, Claim, HostPort, Labels, Owner, Pod, PodSpec, PodTerm, Readiness, Scale, Spread, StorageClass,
    Volume,
};
use self::model::outages::Outages;
use self::model::pod_demand::{self, PodDemand};
pub use self::model::policy::DisruptionPolicy;
pub use self::model::pool::karpenter::Conversion;
pub use self::model::pool::{CapacityPool, FOLLOWED, PoolRequirement, PoolStatus};
use self::model::pools::Pools;
use self::model::prices::Prices;
pub use self::model::reservation_objects::{
    Buffer, Condition, PodTemplate, PriorityClass, Reservation, ReservationStatus, Shortage,
};
use self::model::reservations::Reservations;
use self::model::supply::Supply;
use self::provisioning::pending::Pending;
pub(crate) use self::provisioning::steering::Steer;
use self::provisioning::steering::Steering;
use self::report::node_report::Report;
use self::report::saved::Saved;
use self::report::workloads::Workloads;
use self::reservation::Reserver;
use crate::drain::{Drain, Drains};
use crate::objects::Uid;
use bigfleet_types::keys;

/// The minimum time between two plans.
const MIN_GAP: Duration = Duration::from_millis(250);
/// From the start of a plan to that of the next, in durations of the first. It bounds the share of time spent planning.
const GAP_FACTOR: u32 = 4;

/// The model of one cluster and the last plan.
#[derive(Debug, Default)]
pub(crate) struct Placement {
    config: Config,
    cluster: Cluster,
    pod_demand: PodDemand,
    machines: Machines,
    outages: Outages,
    types: InstanceTypes,
    supply: Supply,
    pools: Pools,
    membership: pools::Membership,
    statuses: pools::Statuses,
    following: pools::Following,
    fallback: fallback::Fallback,
    pending: Pending,
    steering: Steering,
    assignments: assignments::Assignments,
    orders: orders::Orders,
    reservations: Reservations,
    reserver: Reserver,
    due: Due,
    disruption: DisruptionController,
    report: Report,
    workloads: Workloads,
    saved: Saved,
    /// Whether the previous process's state has yet to be read, and must not be overwritten.
    is_state_unread: bool,
    effects: Vec<Effect>,
    stats: Stats,
    last_plan: Option<UnixNanos>,
    /// How long the last plan took, if it ran in the background.
    last_duration: Duration,
    next_tick: UnixNanos,
    /// Whether anything changed since the last plan.
    dirty: bool,
    /// Whether the units or the joined machines have changed, and no roll-up has been scheduled for that yet.
    awaits_rollup: bool,
    /// Whether the last plan was made for a shard with other abilities.
    is_outdated: bool,
}

impl Placement {
    pub(crate) fn new(config: Config) -> Self {
        let mut this = Self { config, ..Self::default() };
        this.pools.changed = true;
        this
    }

    pub(crate) fn has_pod_demand(&self) -> bool {
        self.config.pod_demand
    }

    /// Removes and returns the changes of the demand that is taken from pods.
    pub(crate) fn drain_pod_demand(&mut self, now: UnixNanos) -> Vec<pod_demand::Change> {
        self.pod_demand.expire(now, &self.config, &mut self.cluster);
        std::mem::take(&mut self.pod_demand.changes)
    }

    /// The pending pods that the last plan found room for, with the names of their nodes.
    pub(crate) fn planned_nodes(&self) -> impl Iterator<Item = (&Uid, &str)> {
        self.pending.outcomes.iter().filter_map(|(uid, outcome)| Some((uid, outcome.node()?)))
    }

    fn invalidate(&mut self) {
        self.dirty = true;
        self.disruption.invalidate();
    }

    /// Marks the node of a pod as changed; `false` when the pod is not known.
    fn touch_pod(&mut self, uid: &str) -> bool {
        let Some(pod) = self.cluster.pods.get(uid) else { return false };
        if let Some(node) = pod.pod.node.clone() {
            self.cluster.touch_node(&node);
        }
        true
    }

    pub(crate) fn request_gone(&mut self, request: &str) {
        if self.cluster.requests.remove(request).is_some_and(|pod| self.touch_pod(&pod)) {
            self.invalidate();
        }
    }

    /// Removes the requests that a relist no longer contains.
    pub(crate) fn retain_requests(&mut self, exists: impl Fn(&Uid) -> bool) {
        if self.config.pod_demand {
            return;
        }
        let gone: Vec<Uid> = self.cluster.requests.uids().filter(|uid| !exists(uid)).cloned().collect();
        gone.iter().for_each(|uid| self.request_gone(uid));
    }

    pub(crate) fn node_gone(&mut self, name: &str) {
        self.cluster.remove_node(name);
        self.invalidate();
    }

    pub(crate) fn replaces_drifted(&self) -> bool {
        self.config.disruption.drift || self.pools.valid.iter().any(|pool| pool.spec.policy.drift)
    }

    /// Updates a machine. Without a `view`, it is not bound to the cluster.
    pub(crate) fn sync_machine(&mut self, now: UnixNanos, id: &MachineId, view: Option<MachineView<'_>>) {
        match view {
            Some(view) => self.machines.put(now, &self.config, &view),
            None => {
                if let Some(pool) = self.machines.all.get(id).and_then(|machine| machine.pool.as_deref()) {
                    self.supply.pool_has_shrunk(now, pool);
                }
                self.machines.forget(id);
            }
        }
        if !self.machines.changed.is_empty() {
            self.invalidate();
        }
    }

    /// Resets a machine's state because it starts a new binding.
    pub(crate) fn restart_machine(&mut self, id: &MachineId) {
        self.machines.forget(id);
        // Remove the entry now, so that no roll-up describes the new binding with the old one's entry.
        self.report.set(id, None);
        self.invalidate();
    }

    pub(crate) fn update(&mut self, now: UnixNanos, update: PlacementUpdate) {
        self.supply.update(now, update, &self.orders.listing);
        // A machine that was Idle may have joined before the next plan.
        self.update_destinations(now);
        self.dirty = true;
    }

    /// Whether the node of a machine whose bootstrap data was requested at `since` should register with
    /// [`STEERING_TAINT`]. While the answer is [`Steer::NotYet`], plans keep running.
    pub(crate) fn steer(&mut self, machine: &MachineId, since: UnixNanos) -> Steer {
        // The verdict that names the machine may arrive just after the request.
        let is_current = self.last_plan.is_some_and(|at| at >= since.after(MIN_GAP));
        let steer = match (self.config.steering, is_current) {
            (false, _) => Steer::No,
            (true, false) => Steer::NotYet,
            (true, true) => self.steering.steer(machine),
        };
        if steer == Steer::NotYet {
            self.dirty = true;
            self.steering.delayed.insert(machine.clone());
        }
        steer
    }

    /// See [`Steering::is_progressing`].
    pub(crate) fn is_writing_tolerations(&self, now: UnixNanos) -> bool {
        self.steering.is_progressing(now)
    }

    pub(crate) fn set_prices(&mut self, list: PriceList) {
        self.use_prices(Prices::new(list));
    }

    pub(crate) fn change_prices(&mut self, changes: &PriceChanges) {
        self.use_prices(self.supply.prices.changed(changes));
    }

    fn use_prices(&mut self, prices: Prices) {
        (self.supply.prices, self.pools.changed) = (prices, true);
        self.supply.prices.adjust(&self.machines.adjustments);
        self.disruption.holds().end_refusals();
        self.invalidate();
    }

    pub(crate) fn adjust_prices(&mut self, message: PriceAdjustments) {
        let new = Adjustments::new(message);
        if new == self.machines.adjustments {
            return;
        }
        if !new.has_same_offerings(&self.machines.adjustments) {
            self.supply.prices.adjust(&new);
            self.pools.changed = true;
            self.disruption.holds().end_refusals();
        }
        for (id, machine) in &mut self.machines.all {
            machine.adjustment = new.of_machine(id.as_str(), machine.label(keys::CAPACITY_TYPE));
        }
        self.machines.adjustments = new;
        self.invalidate();
    }

    /// Records why there is no session with the shard, or that there is one.
    pub(crate) fn set_outage(&mut self, now: UnixNanos, error: Option<&Arc<str>>) {
        let since = self.supply.outage.as_ref().map_or(now, |(since, _)| *since);
        self.supply.outage = error.map(|error| (since, error.clone()));
    }

    pub(crate) fn set_server_version(&mut self, version: &str) {
        self.due.set_server_version(version);
    }

    /// Queues the shard's proposal to reclaim these machines. The next plan answers with [`Command::Answer`].
    pub(crate) fn propose(&mut self, instruction: String, machines: Vec<MachineId>) {
        self.disruption.propose(instruction, machines);
        self.dirty = true;
    }

    /// Ends the evacuations whose drain is gone or has got a deadline, and plans again for those whose drain has advanced.
    pub(crate) fn review_drains(&mut self, drains: &mut Drains) {
        let mut changed =
            self.disruption.end_evacuations(|node| !drains.get(node).is_some_and(Drain::is_proposal));
        let has_advanced = |node: &&Arc<str>| drains.get_mut(&***node).is_some_and(Drain::has_advanced);
        changed.extend(self.disruption.evacuating().filter(has_advanced).cloned());
        for node in changed {
            self.machines.touch(&node);
            self.invalidate();
        }
    }

    /// The pods that may be evicted so far from a node that is being emptied.
    pub(crate) fn permitted(&self, node: &str) -> Option<&BTreeSet<Uid>> {
        self.disruption.permitted(node)
    }

    /// Discards the session's proposals and verdicts. Returns the machines whose nodes were not yet reported
    /// drained.
    pub(crate) fn disconnected(&mut self) -> Vec<MachineId> {
        self.supply.disconnected();
        self.invalidate();
        let mut unfinished = Vec::new();
        for (machine, is_drained) in self.disruption.disconnected() {
            self.machines.changed.insert(machine.clone());
            self.report.withdraw(&machine);
            unfinished.extend((!is_drained).then_some(machine));
        }
        unfinished
    }

    /// Whether a node has pods that must be evicted before it can be removed.
    pub(crate) fn has_pods(&self, node: &str) -> bool {
        self.cluster.nodes.get(node).is_some_and(|node| self.cluster.has_workload(node))
    }

    /// The pods of a node that still exist long after their grace period, apart from `DaemonSet` and mirror pods.
    pub(crate) fn stuck_pods(&self, node: &str) -> impl Iterator<Item = &Uid> {
        let pods = self.cluster.nodes.get(node).into_iter().flat_map(|node| self.cluster.pods_on(node));
        pods.filter(|pod| pod.is_stuck && !pod.template.is_per_node()).map(|pod| &pod.pod.uid)
    }

    /// Whether a Ready node has more volumes attached than its `DaemonSet` and mirror pods claim.
    pub(crate) fn has_volumes_to_detach(&self, node: &str) -> bool {
        self.cluster.node(node).is_some_and(|(node, object)| {
            let staying = self.cluster.pods_on(node).filter(|pod| pod.template.is_per_node());
            object.ready && node.status.volumes > staying.map(|pod| pod.pod.spec.claims.len()).sum()
        })
    }

    pub(crate) fn has_planned(&self) -> bool {
        self.last_plan.is_some() && !self.is_outdated
    }

    /// When the next plan may run.
    pub(crate) fn earliest_plan(&self) -> UnixNanos {
        let gap = MIN_GAP.max(self.last_duration.saturating_mul(GAP_FACTOR));
        self.last_plan.map_or(UnixNanos(i64::MIN), |last| last.after(gap))
    }

    /// When the next plan is due.
    pub(crate) fn next_plan(&self) -> UnixNanos {
        let Some(last) = self.last_plan else { return UnixNanos(i64::MIN) };
        let timers = [
            self.pending.next_wake(last),
            self.disruption.next_wake(last),
            self.fallback.next_wake(),
            self.dirty.then_some(last),
        ];
        let tick =
            if self.has_timers() { self.next_tick } else { self.next_tick.max(self.disruption.next_scan()) };
        timers.into_iter().flatten().fold(tick, Ord::min).max(self.earliest_plan())
    }

    /// Whether time alone can change the next plan, apart from the scale-down scan.
    fn has_timers(&self) -> bool {
        !(self.cluster.pending.is_empty()
            && self.machines.unsettled.is_empty()
            && self.membership.is_idle()
            && self.following.is_idle()
            && self.fallback.is_idle()
            && !self.statuses.is_behind
            && self.disruption.is_idle()
            && !self.steering.has_closed_nodes()
            && self.reservations.asked.is_empty()
            && self.cluster.misannotated.is_empty())
    }

    pub(crate) fn patch_node(&mut self, patch: NodePatch) {
        self.effects.push(Effect::PatchNode(patch));
    }

    pub(crate) fn drain_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    pub(crate) fn drain_commands(&mut self) -> Vec<Command> {
        self.disruption.drain_commands()
    }

    pub(crate) fn stats(&self) -> &Stats {
        &self.stats
    }
}
