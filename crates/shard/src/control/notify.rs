//! Every change of a machine goes through here: engine, operators and watchdog learn of it.

use std::sync::Arc;

use bigfleet_engine::{Eligibility, Engine, Event, Facts};
use bigfleet_proto::v1alpha1::{self as wire, ShardMessage, shard_message::Payload};
use bigfleet_types::{ClusterId, Machine, MachineId, MachineState, Need, UnixNanos, keys};

use super::Control;
use super::flight::{Operation, Stage};
use super::record::Record;
use super::schedule::Timer;
use crate::io::{Lane, Output};

/// What an operator knew before a change.
struct Told {
    machine: Arc<Machine>,
    audience: Option<ClusterId>,
}

impl Control {
    /// Changes a machine, and tells everyone whom it concerns.
    pub(super) fn change(&mut self, now: UnixNanos, id: &MachineId, edit: impl FnOnce(&mut Record)) {
        let Some(record) = self.fleet.get(id) else { return };
        let told = Told { machine: record.machine.clone(), audience: record.audience().cloned() };
        self.fleet.change(id, now, edit);
        self.changed(now, id, Some(told));
    }

    /// Adds a machine, and tells everyone whom it concerns.
    pub(super) fn insert(&mut self, now: UnixNanos, machine: Arc<Machine>) {
        let id = machine.id.clone();
        self.fleet.insert(machine, now);
        self.changed(now, &id, None);
    }

    /// Drops a machine that is no more.
    pub(super) fn remove(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(record) = self.fleet.remove(id) else { return };
        self.feed.engine().apply(Event::Removed(id.clone()));
        self.track_ownership(id);
        self.breaker.ends(id);
        if let Some(flight) = &record.flight {
            self.requests.cancel(&flight.stage);
            if let (Some(work), false) =
                (&flight.work, flight.reissued || matches!(flight.stage, Stage::Watch(_)))
            {
                self.conclude(work, "transition_error", "inventory_miss", "");
            }
        }
        self.track_placement(id, Some(&record.machine), None);
        if let Some(cluster) = record.audience() {
            self.end_binding(now, cluster, &record.machine, MachineState::Speculative);
        }
        self.dirty = true;
    }

    fn changed(&mut self, now: UnixNanos, id: &MachineId, before: Option<Told>) {
        self.track_ownership(id);
        self.tell_engine(now, id, before.as_ref().map(|told| &*told.machine));
        let Some(record) = self.fleet.get(id) else { return };
        let (machine, state) = (record.machine.clone(), record.state());
        let audience = record.audience().cloned();
        let waits_for_its_cluster = state == MachineState::Idle;
        let moved = before.as_ref().is_none_or(|told| told.machine.state != state);
        if moved && state.is_transitional() {
            let patience = self.patience(record);
            self.timers.set(record.state_since.after(patience), Timer::Watchdog(id.clone()));
        }
        if let (true, Some(since)) = (moved, record.idle_since())
            && let Some(hold) = self.config.policy.idle_hold(machine.capacity_type)
        {
            self.timers.set(since.after(hold), Timer::Wake);
        }
        let instructed =
            record.flight.as_deref().is_some_and(|flight| matches!(flight.stage, Stage::Instructed { .. }));
        self.track_placement(id, before.as_ref().map(|told| &*told.machine), Some(&machine));
        if let Some(cluster) = &audience
            && !waits_for_its_cluster
        {
            // After an instruction this state means that the drain is off, and nothing else may say so.
            let instructed = instructed || self.proposals.is_open(cluster, id);
            let news = before.as_ref().is_none_or(|told| {
                let differs = !instructed && looks_different(&told.machine, &machine);
                told.audience != audience || moved || differs
            });
            self.sessions.endings.forget(cluster, id);
            if news {
                self.send_node(cluster, &machine, state);
            }
        }
        let former = before.and_then(|told| told.audience).filter(|former| Some(former) != audience.as_ref());
        if let Some(former) = former {
            let state = match state {
                MachineState::Speculative | MachineState::Deleting | MachineState::Failed => state,
                _ => MachineState::Idle,
            };
            self.end_binding(now, &former, &machine, state);
        }
    }

    /// Hands the engine the present record. `before`: the one that it has.
    pub(super) fn tell_engine(&mut self, now: UnixNanos, id: &MachineId, before: Option<&Machine>) {
        let Some(record) = self.fleet.get(id) else { return };
        let is_same_kind = |before: &Machine| {
            before.is_same_kind(&record.machine)
                && !self.shapes.doubts(before)
                && !self.shapes.doubts(&record.machine)
        };
        if let Some(handle) = record.handle.filter(|_| before.is_some_and(is_same_kind)) {
            let cause = record.flight.as_ref().and_then(|flight| Some(&flight.work.as_ref()?.action));
            let facts = self.facts(now, record);
            return self.feed.transitions().push(handle, &record.machine, &facts, cause);
        }
        let event = self.as_event(now, record);
        let engine = self.feed.engine();
        engine.apply(event);
        self.fleet.set_handle(id, engine.handle(id));
    }

    /// A record as the engine hears of it.
    fn as_event(&self, now: UnixNanos, record: &Record) -> Event {
        Event::Machine { machine: self.shapes.believable(&record.machine), facts: self.facts(now, record) }
    }

    fn facts(&self, now: UnixNanos, record: &Record) -> Facts {
        Facts {
            eligibility: self.eligibility(now, record),
            idle_since: self.idle_since(record),
            created_for: record.extra().created_for.clone(),
            preempted_for: record.extra().purpose.clone(),
            excess_since: None,
        }
    }

    /// Since when the engine is to hold an Idle machine. One whose node failed is of no use, so its hold is over at once.
    fn idle_since(&self, record: &Record) -> Option<UnixNanos> {
        let since = record.idle_since()?;
        let hold =
            self.config.policy.idle_hold(record.machine.capacity_type).filter(|_| record.extra().node_failed);
        let skipped = hold.map_or(0, |hold| i64::try_from(hold.as_nanos()).unwrap_or(i64::MAX));
        Some(UnixNanos(since.0.saturating_sub(skipped)))
    }

    /// All that the engine knows, as events for one that knows nothing; but for arrivals that it gave itself, and for
    /// its own clock of how long machines have been excess. In no particular order: none matters. For audits.
    ///
    /// Events cannot carry units or node reports: [`Self::copy_placement_to`] adds those.
    #[must_use]
    pub fn told(&self, now: UnixNanos) -> Vec<Event> {
        let machines = self.fleet.iter().map(|(_, record)| self.as_event(now, record));
        let demand = self.demand.iter().filter_map(|(cluster, demand)| {
            let rows = demand.rows.in_force.values().map(|row| Need::clone(&row.need)).collect();
            Some(Event::Demand { cluster: cluster.clone(), rows, at: demand.accepted? })
        });
        let heard = self.demand.iter().filter(|(_, demand)| demand.heard);
        machines.chain(demand).chain(heard.map(|(cluster, _)| Event::Heard(cluster.clone()))).collect()
    }

    /// Gives the units and node reports of the last cycle to an engine that has been given the events of [`Self::told`].
    pub fn copy_placement_to(&self, engine: &mut Engine) {
        for (cluster, demand) in self.demand.iter() {
            let rows = demand.rows.in_force.values().filter(|row| row.demand().is_some());
            let rows: Vec<_> = rows.map(|row| (row.need.clone(), row.demand().cloned())).collect();
            if let Some(at) = demand.accepted.filter(|_| !rows.is_empty()) {
                engine.apply_rows(cluster.clone(), rows, &[], at);
            }
        }
        for (cluster, report) in self.reports.applied() {
            engine.apply_report(cluster.clone(), Some(report.clone()));
        }
    }

    /// Hands the engine every machine for which `concerned` holds, because a judgement about it changed.
    pub(super) fn rejudge(&mut self, now: UnixNanos, concerned: impl Fn(&Record) -> bool) {
        let records = self.fleet.iter().map(|(_, record)| record).filter(|record| concerned(record));
        let mut machines: Vec<_> = records.map(|record| record.machine.clone()).collect();
        machines.sort_unstable_by(|a, b| a.id.cmp(&b.id));
        for machine in &machines {
            self.tell_engine(now, &machine.id, Some(machine));
        }
        self.dirty |= !machines.is_empty();
    }

    /// [`Self::rejudge`] for the Configured machines of one cluster.
    pub(super) fn rejudge_cluster(&mut self, now: UnixNanos, cluster: &ClusterId) {
        let records = self.fleet.of(cluster).filter_map(|id| self.fleet.get(id));
        let configured = records.filter(|record| record.state() == MachineState::Configured);
        for machine in configured.map(|record| record.machine.clone()).collect::<Vec<_>>() {
            self.tell_engine(now, &machine.id, Some(&machine));
            self.dirty = true;
        }
    }

    /// What the engine may do with a machine.
    fn eligibility(&self, now: UnixNanos, record: &Record) -> Eligibility {
        let capacity = record.machine.capacity_type;
        let has = |operation| !self.cool.is_lacking(operation, capacity);
        let cooling = record.is_cooling(now);
        match record.state() {
            _ if record.extra().withheld => Eligibility::WITHHELD,
            MachineState::Speculative
                if cooling
                    || !has(Operation::Create)
                    || self.cool.is_out_of_stock(&record.stock_class(), now)
                    || self.failures.withholds(&record.stock_class())
                    || self.ownership.withholds(&record.machine).is_some() =>
            {
                Eligibility::WITHHELD
            }
            MachineState::Idle if cooling => Eligibility::WITHHELD,
            MachineState::Idle => Eligibility {
                acquirable: has(Operation::Configure) && !record.extra().node_failed,
                releasable: has(Operation::Delete),
                ..Eligibility::ALL
            },
            MachineState::Configured => {
                let may_leave = !cooling && has(Operation::Drain);
                let protected =
                    record.machine.cluster.as_ref().is_some_and(|cluster| self.is_protected(now, cluster));
                Eligibility {
                    preemptible: may_leave && !protected && self.ownership.owns_unbound(&record.machine),
                    releasable: may_leave,
                    ..Eligibility::ALL
                }
            }
            _ => Eligibility::ALL,
        }
    }

    fn end_binding(
        &mut self,
        now: UnixNanos,
        cluster: &ClusterId,
        machine: &Arc<Machine>,
        state: MachineState,
    ) {
        let opened = self.sessions.opened(cluster);
        let lost = self.sessions.endings.remember(now, opened, cluster, machine.clone(), state);
        self.metrics.endings_dropped.inc_by(u64::try_from(lost).unwrap_or(u64::MAX));
        self.send_node(cluster, machine, state);
    }

    /// Tells an operator that it is to undo what an instruction made it begin. In the lane of instructions, so that it
    /// comes behind the one that it calls off, whatever else waits.
    pub(super) fn send_drain_is_off(&mut self, id: &MachineId) {
        let Some(machine) = self.fleet.get(id).map(|record| record.machine.clone()) else { return };
        let Some(cluster) = &machine.cluster else { return };
        let Some(session) = self.sessions.of(cluster) else { return };
        self.send(session, Payload::NodeStateUpdate(node_update(cluster, &machine, machine.state)));
    }

    /// Tells a cluster about a machine, if its operator is there.
    pub(super) fn send_node(&mut self, cluster: &ClusterId, machine: &Machine, state: MachineState) {
        let Some(session) = self.sessions.of(cluster) else { return };
        let update = node_update(cluster, machine, state);
        let lane = Lane::Coalescing(update.supersedes_key.clone());
        let message = Box::new(ShardMessage { payload: Some(Payload::NodeStateUpdate(update)) });
        self.outputs.push_back(Output::Send { session, lane, message });
    }
}

/// Whether a same-state change matters to an operator.
fn looks_different(before: &Machine, after: &Machine) -> bool {
    before.labels != after.labels
        || before.capacity() != after.capacity()
        || before.host != after.host
        || before.last_error != after.last_error
        || before.instance_type != after.instance_type
        || before.zone != after.zone
        || before.capacity_type != after.capacity_type
        || before.price != after.price
        || before.interruption_probability != after.interruption_probability
}

/// The labels that the machine's node will carry: all that requirements are matched against, or the scheduler would reject
/// a node that was acquired for the pod. The hostname is the kubelet's to set.
pub(super) fn node_labels(machine: &Machine) -> std::collections::BTreeMap<String, String> {
    let mut labels: std::collections::BTreeMap<String, String> =
        machine.labels.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
    for key in
        [keys::INSTANCE_TYPE, keys::INSTANCE_TYPE_BETA, keys::ZONE, keys::ZONE_BETA, keys::CAPACITY_TYPE]
    {
        if let Some(value) = machine.attribute(key) {
            labels.insert(key.to_owned(), value.to_owned());
        }
    }
    labels
}

/// The key under which the frames of a machine's state replace each other.
pub(super) fn node_key(id: &MachineId) -> String {
    format!("node:{id}")
}

fn node_update(cluster: &ClusterId, machine: &Machine, state: MachineState) -> wire::NodeStateUpdate {
    let failed = state == MachineState::Failed;
    wire::NodeStateUpdate {
        supersedes_key: node_key(&machine.id),
        machine_id: machine.id.to_string(),
        cluster_id: cluster.to_string(),
        state: i32::from(state.number()),
        provider_id: machine.host.as_ref().map(|host| host.reference.to_string()).unwrap_or_default(),
        last_error: if failed { machine.last_error.to_string() } else { String::new() },
        labels: node_labels(machine),
        resources: Some(machine.capacity().into()),
        price_per_hour: machine.price.dollars(),
        interruption_probability: machine.interruption_probability.value(),
        ..wire::NodeStateUpdate::default()
    }
}
