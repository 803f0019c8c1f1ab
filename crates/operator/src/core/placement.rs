//! Connects placement to the rest of the core: observations, machines, proposals and the choice of roll-up.

use std::collections::BTreeSet;
use std::sync::Arc;

use bigfleet_proto::v1alpha1::operator_message::Payload;
use bigfleet_proto::v1alpha1::{
    OperatorMessage, OperatorStatus, PlacementUpdate, PriceAdjustments, ReclaimInstruction,
};
use bigfleet_types::{MachineId, MachineState, UnixNanos};

use super::Core;
use super::counters::bump;
use super::phase::Verdict;
use crate::drain::Drains;
use crate::io::Output;
use crate::objects::{CapacityRequest, Phase, Uid};
use crate::placement::{Binding, Command, Config, MachineView, Observation, Placement, Stats};

/// The state of the watches that placement needs.
#[derive(Debug, PartialEq, Eq)]
enum Watches {
    Listing,
    Synced,
    /// The text says what is missing. No roll-up is sent, because it would lack demand or protections.
    Blocked(String),
}

/// Placement, and whether it is in use.
#[derive(Debug)]
pub(super) struct State {
    pub(super) model: Placement,
    watches: Watches,
    /// Whether the last shard that answered does not support placement.
    plain_shard: bool,
    /// Whether a CapacityRequest has been ignored because its pod counts itself.
    has_ignored_request: bool,
    /// The machines that the model must read again.
    changed_machines: BTreeSet<MachineId>,
    /// Machines whose proposal was cancelled before the shard could have called Drain: safe to uncordon without it.
    pub(super) cancelled: BTreeSet<MachineId>,
}

impl State {
    pub(super) fn new(core: &super::Config) -> Option<Self> {
        let config = Config {
            deletes_at_deadline: core.force_delete_at_deadline,
            cluster_id: core.cluster.to_string(),
            ..core.placement.clone()?
        };
        Some(Self {
            model: Placement::new(config),
            watches: Watches::Listing,
            plain_shard: false,
            has_ignored_request: false,
            changed_machines: BTreeSet::new(),
            cancelled: BTreeSet::new(),
        })
    }

    fn plans(&self) -> bool {
        // Pods are told why a shard without pools gives them no machine.
        self.watches == Watches::Synced && (!self.plain_shard || self.model.uses_pools())
    }
}

impl Core {
    pub(super) fn on_observation(&mut self, now: UnixNanos, observation: Observation) {
        match observation {
            Observation::Synced => self.on_watches(now, Watches::Synced),
            Observation::Forbidden(missing) => self.on_watches(now, Watches::Blocked(missing)),
            change => self.with_placement(|placement| placement.observe(now, change)),
        }
        self.take_pod_demand(now);
    }

    /// `owner` is the uid of the request's pod.
    pub(super) fn on_owned_request(
        &mut self,
        now: UnixNanos,
        request: &Arc<CapacityRequest>,
        owner: Option<Uid>,
    ) {
        // The pod itself is the demand, so a pod controller that still runs must not add to it.
        if owner.is_some() && self.has_pod_demand() {
            self.warn_of_pod_controller();
            return self.on_request_gone(&request.uid);
        }
        self.on_request(now, request, owner.is_some() && self.placement.is_some());
        self.with_placement(|placement| placement.observe_request(now, request, owner));
        self.take_pod_demand(now);
    }

    /// Whether pods count as demand without CapacityRequests.
    pub(super) fn has_pod_demand(&self) -> bool {
        self.placement.as_ref().is_some_and(|placement| placement.model.has_pod_demand())
    }

    fn warn_of_pod_controller(&mut self) {
        if self
            .placement
            .as_mut()
            .is_some_and(|state| !std::mem::replace(&mut state.has_ignored_request, true))
        {
            tracing::warn!(
                "the operator reads pods itself, so a pod controller's CapacityRequests and settings have no effect; \
                 give its settings to the operator and uninstall it, or set --pod-demand=false"
            );
        }
    }

    pub(super) fn replaces_drifted(&self) -> bool {
        self.placement.as_ref().is_some_and(|placement| placement.model.replaces_drifted())
    }

    pub(super) fn take_pod_demand(&mut self, now: UnixNanos) {
        let Some(placement) = &mut self.placement else { return };
        let (aggregate, mut grew) = (&mut self.demand.aggregate, false);
        for (uid, request) in placement.model.drain_pod_demand(now) {
            match request {
                Some(request) => grew |= aggregate.apply_owned(&uid, &request, true).grew,
                None => drop(aggregate.remove(&uid)),
            }
        }
        // With placement, a pod needs an early roll-up only if it becomes a unit.
        if grew && self.active_placement().is_none() {
            self.grew(now);
        }
    }

    /// The pending pods for which the last plan found room, with the names of their nodes. The scheduler may choose
    /// others.
    pub fn planned_nodes(&self) -> impl Iterator<Item = (&Uid, &str)> {
        self.placement.iter().flat_map(|placement| placement.model.planned_nodes())
    }

    /// The gauges and counters of placement, as of its last plan.
    #[must_use]
    pub fn placement_stats(&self) -> Stats {
        let stats =
            self.placement.as_ref().map(|placement| placement.model.stats().clone()).unwrap_or_default();
        Stats { active: self.active_placement().is_some(), ..stats }
    }

    fn on_watches(&mut self, now: UnixNanos, watches: Watches) {
        let Some(placement) = self.placement.as_mut().filter(|placement| placement.watches != watches) else {
            return;
        };
        let before = std::mem::replace(&mut placement.watches, watches);
        if let Watches::Blocked(missing) = &placement.watches {
            tracing::error!(
                missing,
                "no roll-up is sent until this is provided; the shard keeps the previous demand"
            );
            let missing = missing.clone();
            self.end_proposals();
            return self.send_status(missing);
        }
        if before != Watches::Listing {
            self.send_status(String::new());
        }
        self.grew(now);
    }

    /// Lets `ctl doctor` say why there are no roll-ups.
    fn send_status(&mut self, waiting_for: String) {
        if self.session.as_ref().is_some_and(|session| session.placement) {
            let payload = Some(Payload::Status(OperatorStatus { waiting_for }));
            self.outputs.push(Output::Send(Box::new(OperatorMessage { payload })));
        }
    }

    /// Records whether the shard supports placement.
    pub(super) fn on_shard_placement(&mut self, understood: bool) {
        let Some(placement) = &mut self.placement else { return };
        placement.model.set_shard_supports_placement(understood);
        placement.model.adjust_prices(PriceAdjustments::default());
        if !understood && !placement.plain_shard && !placement.model.uses_pools() {
            tracing::warn!(
                "the shard does not support placement, so roll-ups are aggregates: pods may stay \
                 Pending, and scale-down ignores pods; upgrade the shard"
            );
        }
        placement.plain_shard = !understood;
        if !understood && placement.model.uses_pools() {
            tracing::error!(
                "the shard does not support CapacityPools, so no machine is requested; upgrade the shard, or \
                 set --pools=off"
            );
        }
        if let Watches::Blocked(missing) = &placement.watches {
            let missing = missing.clone();
            self.send_status(missing);
        }
    }

    /// The model, if this session's roll-ups carry units and node reports.
    pub(super) fn active_placement(&self) -> Option<&Placement> {
        let placement = self.placement.as_ref().filter(|placement| placement.plans())?;
        self.session.as_ref().is_some_and(|session| session.placement).then_some(&placement.model)
    }

    /// Whether placement lets a roll-up be sent.
    pub(super) fn placement_is_known(&self) -> bool {
        self.placement.as_ref().is_none_or(|State { model, watches, plain_shard, .. }| {
            // An aggregate would buy machines that no pool allows.
            *watches == Watches::Synced
                && if *plain_shard { !model.uses_pools() } else { model.has_planned() }
        })
    }

    /// Whether a node has volumes attached that no pod which stays on it uses.
    pub(super) fn has_volumes_to_detach(&self, node: &str) -> bool {
        self.placement.as_ref().is_some_and(|placement| placement.model.has_volumes_to_detach(node))
    }

    pub(super) fn with_placement(&mut self, change: impl FnOnce(&mut Placement)) {
        if let Some(placement) = &mut self.placement {
            change(&mut placement.model);
        }
    }

    pub(super) fn machine_changed(&mut self, id: &MachineId) {
        if let Some(placement) = &mut self.placement {
            placement.changed_machines.insert(id.clone());
        }
    }

    /// Like [`Self::machine_changed`], but keeps no id while there are no plans that would take it.
    pub(super) fn machine_gone(&mut self, id: &MachineId) {
        match &mut self.placement {
            Some(placement) if !placement.plans() => {
                placement.changed_machines.remove(id);
                placement.model.restart_machine(id);
            }
            _ => self.machine_changed(id),
        }
    }

    pub(super) fn on_placement_update(&mut self, now: UnixNanos, update: PlacementUpdate) {
        match &mut self.placement {
            Some(placement) => placement.model.update(now, update),
            None => bump(&mut self.counters.frames_ignored, "unknown_payload"),
        }
    }

    pub(super) fn on_proposal(&mut self, now: UnixNanos, proposal: ReclaimInstruction) {
        if self.active_placement().is_none() || !self.demand.synced {
            return self.begin_proposal(now, proposal.instruction_id, Vec::new());
        }
        let machines = proposal.machine_ids.iter().filter_map(|id| MachineId::parse(id).ok()).collect();
        self.with_placement(|placement| placement.propose(proposal.instruction_id, machines));
    }

    /// Stops all evictions for proposals. A node that was reported drained stays cordoned until the shard
    /// reports its machine's state.
    pub(super) fn end_proposals(&mut self) {
        let Some(placement) = &mut self.placement else { return };
        let unfinished = placement.model.disconnected();
        let proposed =
            self.drains.values().filter(|drain| drain.is_proposal()).map(|drain| drain.machine.clone());
        for machine in proposed.collect::<Vec<_>>() {
            self.forget_drain(&machine);
        }
        unfinished.into_iter().for_each(|machine| self.cancel_proposal(machine));
    }

    fn cancel_proposal(&mut self, machine: MachineId) {
        self.cancel_drain(&machine);
        if let Some(placement) = &mut self.placement {
            placement.cancelled.insert(machine);
        }
    }

    pub(super) fn next_placement_wake(&self, now: UnixNanos) -> Option<UnixNanos> {
        let placement =
            self.placement.as_ref().filter(|placement| placement.plans() && self.demand.synced)?;
        let next = placement.model.next_plan();
        Some(if placement.changed_machines.is_empty() {
            next
        } else {
            next.min(placement.model.earliest_plan().max(now))
        })
    }

    /// Runs a plan if one is due and they do not run in the background, and starts the last plan's evictions.
    pub(super) fn poll_placement(&mut self, now: UnixNanos) {
        let is_due = self.prepare_placement(now) && !self.background.is_enabled;
        if let Some((model, drains)) = is_due.then(|| self.model_for_plan(now)).flatten() {
            let is_urgent = model.plan(now, drains);
            self.conclude_plan(now, is_urgent);
        }
        if let Some(placement) = &mut self.placement {
            placement.model.confirm(now, &self.drains);
        }
        self.execute_commands(now);
    }

    /// Brings the model up to date. Returns whether a plan is due.
    pub(super) fn prepare_placement(&mut self, now: UnixNanos) -> bool {
        self.take_pod_demand(now);
        self.review_proposals();
        self.next_placement_wake(now).is_some_and(|at| at <= now)
    }

    /// The model, after it has read the machines that have changed, and the drains that its plan reads.
    pub(super) fn model_for_plan(&mut self, now: UnixNanos) -> Option<(&mut Placement, &mut Drains)> {
        if std::mem::take(&mut self.nodes_changed) {
            self.update_links(now);
        }
        let mut placement = self.placement.take()?;
        for id in std::mem::take(&mut placement.changed_machines) {
            placement.model.sync_machine(now, &id, self.machine_view(&id));
        }
        let has_shard = self.session.as_ref().is_some_and(|session| session.placement);
        placement.model.set_outage(now, (!has_shard).then_some(&self.session_error));
        Some((&mut self.placement.insert(placement).model, &mut self.drains))
    }

    pub(super) fn conclude_plan(&mut self, now: UnixNanos, is_urgent: bool) {
        self.execute_commands(now);
        if let Some(session) = self.session.as_mut().filter(|_| is_urgent) {
            session.cadence.grew(now);
        }
    }

    fn execute_commands(&mut self, now: UnixNanos) {
        let commands = self.placement.as_mut().map(|placement| placement.model.drain_commands());
        commands.into_iter().flatten().for_each(|command| self.execute(now, command));
    }

    /// Lets placement react to the drains that have advanced or ended.
    pub(super) fn review_proposals(&mut self) {
        if let Some(placement) = &mut self.placement {
            placement.model.review_drains(&mut self.drains);
        }
    }

    fn execute(&mut self, now: UnixNanos, command: Command) {
        match command {
            Command::Answer { instruction, accepted } => self.begin_proposal(now, instruction, accepted),
            Command::Delete { node, pod } => {
                if let Some(write) = self.drains.get(&*node).and_then(|drain| drain.deletion(&pod)) {
                    // The result is ignored: the evacuation repeats the command if the pod stays.
                    self.outputs.write(write);
                }
            }
            Command::Interrupt { node, machine, deadline } => {
                self.begin_interruption(now, &node, &machine, deadline)
            }
            Command::Warn { node, reason, message } => self.event(("Node", &node), true, reason, message),
            Command::Cancel { node, machine, reason, is_kept } => {
                tracing::warn!(%node, reason, "cancelled the node's scale-down");
                let kept = if is_kept { " and the node is kept for at least an hour" } else { "" };
                let message = format!("the scale-down is cancelled{kept}: {reason}");
                self.event(("Node", &node), true, "BigFleetScaleDownCancelled", message);
                self.withdraw_acceptance(now, &node);
                self.cancel_proposal(machine.clone());
                self.settle(now, &machine);
            }
        }
    }

    fn machine_view(&self, id: &MachineId) -> Option<MachineView<'_>> {
        let (id, machine) = self.machines.get_key_value(id)?;
        let object = self.upcoming(id)?;
        let binding = match (&machine.frame, object.phase) {
            (Some((frame, Verdict::Put(_))), _) => match frame.state {
                MachineState::Configuring => Binding::Configuring,
                MachineState::Configured => Binding::Configured,
                MachineState::Draining => Binding::Draining,
                MachineState::Failed if frame.releasable => Binding::Failed,
                _ => return None,
            },
            // The shard could not release it, so its node is left alone like one that is not BigFleet's.
            (None, _) if self.session.as_ref().is_some_and(|session| session.is_partial) => return None,
            // Use the stored object until the shard's replay arrives.
            (None, Phase::Registered) => Binding::Configuring,
            (None, Phase::Ready) => Binding::Configured,
            (None, Phase::Draining | Phase::Drained) => Binding::Draining,
            _ => return None,
        };
        let cost = machine.frame.as_ref().and_then(|(frame, _)| frame.cost);
        Some(MachineView { id, binding, node: machine.node.as_deref(), object, cost })
    }
}
