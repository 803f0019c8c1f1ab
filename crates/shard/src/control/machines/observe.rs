//! Applies provider records to the inventory. They override the local ones, except for a price of 0 and a binding
//! that ends without a Drain.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_types::{
    Attribution, ClusterId, HostNotice, Machine, MachineId, MachineState, NanoDollars, Observed, Resources,
    UnixNanos,
};
use tracing::warn;

use crate::control::effects::polls::PollScheduler;
use crate::control::handler::handler;
use crate::control::machines::disputes::{DisputeHandler, MAY_JOIN_WITHIN};
use crate::control::machines::failures::FailureHandler;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::inventory::host::Host;
use crate::control::state::inventory::operation::{InFlight, Operation, Poll, Stage};
use crate::control::state::inventory::record::{Offering, Record, Release, lacks_price, offering_of};
use crate::control::state::ownership::evidence::Proof;
use crate::control::state::ownership::identities::Origin;
use crate::control::state::restrictions::cooldowns::cooldown_after;
use crate::control::state::restrictions::interruptions::is_interruption;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Providers, Restrictions,
    Sessions, ShortfallTracker, Tombstones,
};
use crate::io::Refused;

/// The shortest time for which hardware that failed is not used after its release.
const REST_AFTER_RELEASE: Duration = Duration::from_secs(300);

/// The error for a CONFIGURING record without a cluster, on a machine that this shard is not configuring.
pub(crate) struct MissingCluster;

handler! {
    /// Adopts provider records and finishes the operations that they complete.
    struct Observer {
        reads { ctx: Context, sessions: Sessions }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            restrictions: Restrictions,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            shortfalls: ShortfallTracker,
        }
    }
}

impl Observer<'_> {
    /// Applies the provider's record of a machine, and finishes the operation that it completes.
    pub(crate) fn adopt(&mut self, now: UnixNanos, reported: &Arc<Machine>) {
        let reported = &self.ownership.regard(reported);
        let id = &reported.id;
        self.ownership.evidence.foreign.remove(id);
        if reported.launch.host_notice == Some(HostNotice::Disowned) {
            return RollbackHandler!(self).hand_back(now, reported);
        }
        self.ownership.evidence.disowned.remove(id);
        let is_known = self.inventory.get(id).is_some();
        if reported.other_owner().is_some() || !(is_known || self.ownership.owns(reported)) {
            self.ownership.skip(reported);
            return RollbackHandler!(self).disown(now, id);
        }
        let unverified = reported.foreign.as_ref().and_then(|foreign| foreign.identity.as_ref());
        let Some((cluster, identity)) = reported.cluster.as_ref().zip(unverified) else {
            return self.apply(now, reported);
        };
        let origin = self.ownership.origin(cluster, identity);
        if origin == Origin::Foreign {
            return RollbackHandler!(self).disown_foreign(now, reported);
        }
        let mut own = Machine::clone(reported);
        own.change_foreign(|foreign| foreign.identity = None);
        self.apply(now, &Arc::new(own));
        let is_bound = self.inventory.machine(id).is_some_and(|machine| machine.cluster == reported.cluster);
        let host = Host::Unverified(identity.clone());
        if origin == Origin::Own {
            self.ownership.prove_by_identity(cluster, identity);
        } else if is_bound && self.inventory.get(id).is_some_and(|record| record.host != host) {
            MachineUpdater!(self).change(now, id, |record| record.host = host);
        }
    }

    /// [`Self::adopt`] for a machine that belongs in the inventory.
    fn apply(&mut self, now: UnixNanos, reported: &Arc<Machine>) {
        let id = &reported.id;
        let reported = &self.without_implausible(now, reported);
        let Some(record) = self.inventory.get(id) else {
            let lacks_cluster = reported.state == MachineState::Configuring && reported.cluster.is_none();
            if lacks_cluster {
                return self.reject_record(now, Some(id), &no_cluster());
            }
            // The cluster had a machine after all, so its operator must show a node of it.
            let first_of = reported.cluster.as_ref().filter(|of| self.inventory.of(of).next().is_none());
            let operator = first_of.and_then(|of| self.ownership.evidence.operator_mut(of));
            if let Some(operator) = operator.filter(|operator| operator.proof == Proof::Shown) {
                operator.proof = Proof::Presumed;
            }
            MachineUpdater!(self).insert(now, reported.clone());
            self.restrictions.avoidance.interruptions.discover(reported);
            self.effects.needs_cycle = true;
            return self.sync_operation(now, id, reported, false);
        };
        let before = record.machine.clone();
        let was_released = matches!(record.extra().release, Release::Called(_));
        let node_had_failed = record.extra().node_failed;
        let Ok(merged) = merge(&before, reported) else {
            return self.reject_record(now, Some(id), &no_cluster());
        };
        if let Some(machine) = merged {
            let after = machine.state;
            self.count_transition(record, &machine);
            let is_interrupted = is_interruption(&before, &machine);
            let owned = record.in_flight.is_some();
            let delivery = self.delivery(id, &machine);
            MachineUpdater!(self).change(now, id, |record| {
                if !owned && before.state != machine.state && record.extra().cooldown_until.is_some() {
                    // The provider changed the state by itself, so the cause of the cooldown may be gone.
                    record.extra_mut().cooldown_until = None;
                }
                // A new host under the same id means that the machine was repaired.
                if record.extra().node_failed && before.host != machine.host && before.state == machine.state
                {
                    record.extra_mut().node_failed = false;
                }
                record.machine = Arc::new(machine);
            });
            self.effects.needs_cycle |= before.state != after || !owned;
            if is_interrupted {
                FailureHandler!(self).on_interruption(now, &before);
            }
            if let Some((class, promised, delivered)) = delivery {
                FailureHandler!(self).learn_shape(now, class, &promised, &delivered);
            }
        }
        if reported.state == MachineState::Configuring {
            self.inventory.mark_joining(id);
        }
        if reported.state == MachineState::Creating && self.inventory.accept_create(id) {
            // An operator that reports on its nodes is now told that the machine is coming.
            let cluster = self.inventory.get(id).and_then(Record::notified_cluster);
            self.effects.needs_cycle |= cluster.is_some_and(|of| self.placement.reports.get(of).is_some());
        }
        self.sync_operation(now, id, &before, node_had_failed);
        if was_released {
            self.rest_released_hardware(now, id);
        }
    }

    /// The provider's record, with the local values in place of those that are not believed.
    fn without_implausible(&mut self, now: UnixNanos, reported: &Arc<Machine>) -> Arc<Machine> {
        let (id, mut believed) = (&reported.id, reported.clone());
        let is_overruled = DisputeHandler!(self).review(now, id, Some(reported));
        let last_price = lacks_price(reported).then(|| self.last_price(reported)).flatten();
        if let Some(price) = last_price {
            Arc::make_mut(&mut believed).price = price;
        }
        let Some(record) = self.inventory.get(id) else { return believed };
        let (ours, is_stale) = (&record.machine, last_price.is_some());
        if is_overruled {
            let market = if ours.host == reported.host { &believed } else { ours };
            let (price, interruption_probability) = (market.price, market.interruption_probability);
            believed = Arc::new(Machine { price, interruption_probability, ..Machine::clone(ours) });
        }
        if is_stale != record.extra().has_stale_price {
            MachineUpdater!(self).change(now, id, |record| record.extra_mut().has_stale_price = is_stale);
        }
        believed
    }

    /// The last known price of a machine, or else of its offering. Without one it counts as free against a limit.
    fn last_price(&self, machine: &Machine) -> Option<NanoDollars> {
        match self.inventory.machine(&machine.id) {
            Some(ours) if ours.capacity_type == machine.capacity_type && !lacks_price(ours) => {
                Some(ours.price)
            }
            _ => self.inventory.gauges().stale_prices.get(&offering_of(machine)).map(|(_, price)| *price),
        }
    }

    /// After a release, an owned or reserved machine is still the hardware that failed, so others are tried first.
    fn rest_released_hardware(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(record) = self.inventory.get(id).filter(|record| !record.is_unusable()) else { return };
        let is_same_hardware = match record.state() {
            MachineState::Idle => true,
            MachineState::Speculative => {
                self.ctx.config.policy.idle_hold(record.machine.capacity_type).is_none()
            }
            _ => false,
        };
        if is_same_hardware && !record.machine.launch.is_single_use {
            let failures = record.extra().failures_in_a_row;
            let until = now.after(cooldown_after(failures).max(REST_AFTER_RELEASE));
            MachineUpdater!(self).cool_down(now, id, failures, until);
        }
    }

    /// Counts and logs an invalid record. The last valid record stays in the inventory.
    pub(crate) fn reject_record(&mut self, now: UnixNanos, id: Option<&MachineId>, refused: &Refused) {
        self.ctx.metrics.machines_rejected.get_or_create(&[("reason", refused.reason)]).inc();
        if !self.effects.log_limiter.allows_record(id, refused.reason, now) {
            return;
        }
        warn!(
            machine = id.map_or("", MachineId::as_str),
            reason = refused.reason,
            "provider record refused: {}; keeping the machine's last valid record",
            refused.message
        );
    }

    fn count_transition(&self, record: &Record, after: &Machine) {
        let (before, in_flight) = (&record.machine, record.in_flight.as_deref());
        let observed = match before.state.observe(after.state) {
            Observed::Unexpected if matches!(record.extra().release, Release::Called(_)) => {
                Observed::Expected
            }
            observed => observed,
        };
        let rebound = after.cluster != before.cluster && before.state == after.state;
        if observed == Observed::Unchanged && !rebound {
            return;
        }
        let rolls_back = observed == Observed::Regression
            && in_flight.is_some_and(|f| matches!(&f.stage, Stage::Poll(Poll { unconfirmed: Some(_), .. })));
        if rolls_back {
            return;
        }
        let labels = [("from", before.state.name()), ("to", after.state.name()), ("class", observed.name())];
        self.ctx.metrics.observed_transitions.get_or_create(&labels).inc();
        if observed == Observed::Unexpected || rebound {
            warn!(
                machine = %after.id, from = %before.state, to = %after.state,
                cluster = after.cluster.as_ref().map_or("", ClusterId::as_str),
                last_error = %after.last_error,
                "the provider changed a machine's state without a request from this shard; using the \
                 provider's state"
            );
        }
    }

    /// The offering and the advertised and actual capacity of a machine whose host has just appeared.
    fn delivery(&self, id: &MachineId, after: &Machine) -> Option<(Offering, Resources, Resources)> {
        let record = self.inventory.get(id)?;
        let arrives = matches!(after.state, MachineState::Idle | MachineState::Configured);
        let promised = Some(&record.advertised)
            .filter(|promised| !promised.is_empty() && arrives && after.state != record.state())?;
        Some((record.offering(), promised.clone(), after.capacity().clone()))
    }

    /// Finishes or starts the in-flight operation so that it matches the machine's state.
    fn sync_operation(&mut self, now: UnixNanos, id: &MachineId, before: &Machine, node_had_failed: bool) {
        let Some(record) = self.inventory.get(id) else { return };
        let state = record.state();
        let in_progress = Operation::of(state);
        if let Some(in_flight) = &record.in_flight {
            if !matches!(in_flight.stage, Stage::Poll(_)) || in_progress == Some(in_flight.operation) {
                return;
            }
            self.finish(now, id, before, node_had_failed);
        }
        if let Some(operation) = in_progress {
            PollScheduler!(self).poll_external_transition(now, id, operation);
        }
    }

    /// Finishes an operation and records whether it succeeded.
    fn finish(&mut self, now: UnixNanos, id: &MachineId, before: &Machine, node_had_failed: bool) {
        let Some(in_flight) = self.inventory.finish_operation(id, now) else { return };
        self.providers.of_mut(id).breaker.ends(id);
        self.effects.needs_cycle = true;
        let Some(record) = self.inventory.get(id) else { return };
        let (state, operation) = (record.state(), in_flight.operation);
        let is_unconfirmed = matches!(&in_flight.stage, Stage::Poll(Poll { unconfirmed: Some(_), .. }));
        if operation.state().target() == Some(state) && before.state == operation.state() {
            self.on_success(now, id, &in_flight);
        } else if state == MachineState::Failed {
            let cause = record.machine.last_error.clone();
            if node_had_failed {
                // A Drain that cannot reach a dead host says nothing about the next Drain.
                FailureHandler!(self).record_failure(id, &in_flight, &cause);
            } else {
                FailureHandler!(self).operation_failed(now, id, &in_flight, &cause);
            }
            // A Failed machine needs no cooldown, but the failure must count if it is repaired.
            MachineUpdater!(self).change(now, id, |record| {
                record.extra_mut().failures_in_a_row = record.extra().failures_in_a_row.saturating_add(1)
            });
        } else if operation.state().origin() == Some(state) && !is_unconfirmed {
            FailureHandler!(self).operation_failed(
                now,
                id,
                &in_flight,
                "the provider undid the operation without an error",
            );
            MachineUpdater!(self).back_off(now, id);
            // A provider that has lost its store answers the same, and the host then joins after all.
            if let Some(cluster) = before.cluster.as_ref().filter(|_| operation == Operation::Configure) {
                MachineUpdater!(self).await_join(now, id, cluster.clone(), now.after(MAY_JOIN_WITHIN));
                let is_silent = self.restrictions.protection.since(now, None, cluster).is_some();
                self.ownership.evidence.cluster_mut(cluster).may_have_grown |= is_silent;
            }
        }
    }

    fn on_success(&mut self, now: UnixNanos, id: &MachineId, in_flight: &InFlight) {
        if self.inventory.get(id).is_some_and(|record| record.extra().failures_in_a_row > 0) {
            MachineUpdater!(self).change(now, id, |record| {
                record.extra_mut().failures_in_a_row = 0;
                record.extra_mut().cooldown_until = None;
            });
        }
        FailureHandler!(self).count_success(now, id, in_flight);
        let took = now.since(in_flight.began).as_secs_f64();
        match in_flight.operation {
            Operation::Configure => {
                if in_flight.work.is_some() {
                    self.ctx.metrics.configure_phase_seconds.observe(took);
                }
                if let Some(machine) = self.inventory.get(id).map(|record| record.machine.clone())
                    && let (Some(cluster), Some(fingerprint)) =
                        (&machine.cluster, &machine.attribution.fingerprint)
                    && let Some(latency) = self.shortfalls.bound(now, cluster, fingerprint)
                {
                    self.ctx.metrics.provisioning_latency_seconds.observe(latency.as_secs_f64());
                }
            }
            Operation::Drain if in_flight.work.is_some() => {
                self.ctx.metrics.drain_phase_seconds.observe(took)
            }
            _ => {}
        }
    }
}

fn no_cluster() -> Refused {
    Refused {
        reason: "structural",
        message: "cluster: must not be empty on a CONFIGURING machine that this shard is not configuring"
            .to_owned(),
    }
}

/// Merges the provider's record into the local one, keeping the local attribution if the binding is
/// unchanged. Returns `None` if nothing changed.
pub(crate) fn merge(ours: &Machine, theirs: &Machine) -> Result<Option<Machine>, MissingCluster> {
    let failed = theirs.state == MachineState::Failed;
    let mut cluster = theirs.cluster.as_ref();
    if cluster.is_none() && (failed || theirs.state == MachineState::Configuring) {
        cluster = ours.cluster.as_ref();
    }
    if theirs.state.is_bound() && cluster.is_none() {
        return Err(MissingCluster);
    }
    let bound = (theirs.state.is_bound() || failed) && cluster.is_some();
    let ours_holds = bound && cluster == ours.cluster.as_ref() && !ours.attribution.is_empty();
    let none = Attribution::default();
    let attribution = match (bound, ours_holds) {
        (false, _) => &none,
        (true, true) => &ours.attribution,
        (true, false) => &theirs.attribution,
    };
    let same = ours.state == theirs.state
        && ours.price == theirs.price
        && ours.interruption_probability == theirs.interruption_probability
        && ours.cluster.as_ref() == cluster
        && ours.last_cluster == theirs.last_cluster
        && ours.host == theirs.host
        && ours.capacity_type == theirs.capacity_type
        && ours.instance_type == theirs.instance_type
        && ours.zone == theirs.zone
        && ours.last_error == theirs.last_error
        && ours.attribution == *attribution
        && ours.allocatable == theirs.allocatable
        && ours.resources == theirs.resources
        && ours.labels == theirs.labels
        && ours.launch == theirs.launch
        && ours.foreign == theirs.foreign;
    if same {
        return Ok(None);
    }
    // Reuse the local strings and vectors, which are shared with other machines.
    let kind = if ours.is_same_kind(theirs) { ours } else { theirs };
    Ok(Some(Machine {
        id: ours.id.clone(),
        state: theirs.state,
        host: shared(&ours.host, &theirs.host),
        cluster: shared(&ours.cluster.as_ref(), &cluster).cloned(),
        last_cluster: theirs.last_cluster.clone(),
        last_error: shared(&ours.last_error, &theirs.last_error),
        attribution: attribution.clone(),
        ..kind.clone()
    }))
}

/// Clones `theirs`, or `ours` if they are equal, which keeps the shared allocation.
fn shared<T: PartialEq + Clone>(ours: &T, theirs: &T) -> T {
    if ours == theirs { ours.clone() } else { theirs.clone() }
}
