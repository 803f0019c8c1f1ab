//! From the queue to the provider: each action goes through its stages, one call at a time and one action a machine.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_engine::{Action, ActionKind};
use bigfleet_proto::v1alpha1::{self as wire, ShardMessage, shard_message::Payload};
use bigfleet_types::{Attribution, Machine, MachineId, MachineState, NeedKey, Rollback, UnixNanos};
use bytes::Bytes;

use super::Control;
use super::config::BLOB_SAFETY;
use super::flight::{Flight, Operation, Stage, Work};
use super::notify::{node_key, node_labels};
use super::proposals::ReclaimStep;
use super::record::Record;
use super::schedule::Timer;
use crate::io::{Blob, Lane, Mutation, Output, Secret, SessionId};

impl Control {
    /// Begins one action, if its machine still is what the engine saw.
    pub(super) fn start(&mut self, now: UnixNanos, work: Work) {
        let id = work.action.machine.clone();
        let Some(record) = self.fleet.get(&id) else {
            self.count_action(&work);
            return self.conclude(&work, "transition_error", "inventory_miss", "");
        };
        if record.flight.is_some() {
            self.metrics.actions_deduped.inc();
            return;
        }
        if self.pace.is_outdated(&work.action) || self.is_held(now, record, &work.action) {
            return;
        }
        let machine = record.machine.clone();
        self.count_action(&work);
        self.begin_probes(&work.action, &machine);
        let work = self.mark_started(now, work);
        match work.kind() {
            ActionKind::Provision => self.start_create(now, work, &machine),
            ActionKind::Bootstrap => self.start_bootstrap(now, work, &machine),
            ActionKind::Reclaim | ActionKind::Preempt => self.start_drain(now, work, &machine),
            ActionKind::Delete => {
                if machine.state != MachineState::Idle {
                    return self.conclude(&work, "success", "", "");
                }
                self.take_off(now, &id, Operation::Delete, work);
                self.enter(now, &id, MachineState::Deleting);
                self.call(now, &id, Mutation::Delete, Duration::MAX);
            }
        }
    }

    /// Counts an action that will end in exactly one outcome.
    fn count_action(&mut self, work: &Work) {
        self.pace.started();
        if !self.proposals.continues(&work.action) {
            self.metrics.actions.get_or_create(&[("kind", work.kind().name())]).inc();
        }
    }

    /// Whether an action may not begin now, for a reason that the engine does not know or did not know when it decided.
    pub(super) fn is_held(&self, now: UnixNanos, record: &Record, action: &Action) -> bool {
        let operation = match action.kind {
            ActionKind::Provision => Operation::Create,
            ActionKind::Bootstrap => Operation::Configure,
            ActionKind::Reclaim | ActionKind::Preempt => Operation::Drain,
            ActionKind::Delete => Operation::Delete,
        };
        let is_refused = |key: &NeedKey| self.bootstraps.is_refused(&key.cluster, key.fingerprint, now);
        if record.is_cooling(now)
            || !self.ownership.owns(&record.machine)
            || self.cool.is_lacking(operation, record.machine.capacity_type)
            || action.need_key.as_ref().is_some_and(is_refused)
            || !self.failures.admits(now, action, &record.machine)
        {
            return true;
        }
        let Some(cluster) = &action.cluster else { return false };
        match action.kind {
            ActionKind::Provision => {
                self.cool.is_out_of_stock(&record.stock_class(), now)
                    || !self.ownership.may_buy(action, &record.machine)
            }
            ActionKind::Bootstrap => self.bootstraps.is_paused(cluster, now),
            ActionKind::Reclaim => {
                self.sessions.of(cluster).is_some()
                    && self.reclaim_step(now, cluster, &action.machine) == ReclaimStep::Wait
            }
            // Nobody is evicted for a cluster that cannot take the machine.
            _ => {
                // Only during its pause: afterwards a silent operator needs a machine to prove that it answers again.
                let cannot_join = |NeedKey { cluster, .. }: &NeedKey| {
                    self.lacks_operator(cluster) || self.bootstraps.is_paused(cluster, now)
                };
                self.is_protected(now, cluster) || action.need_key.as_ref().is_some_and(cannot_join)
            }
        }
    }

    fn start_create(&mut self, now: UnixNanos, work: Work, machine: &Arc<Machine>) {
        let Some((_, _, key)) = work.target() else {
            return self.conclude(&work, "transition_error", "missing_profile", "");
        };
        if machine.state != MachineState::Speculative {
            return self.conclude(&work, "transition_error", "stale_state", "");
        }
        let key = key.clone();
        self.take_off(now, &machine.id, Operation::Create, work);
        let promised = machine.capacity().clone();
        self.change(now, &machine.id, |record| {
            let mut machine = Machine::clone(&record.machine);
            machine.state = MachineState::Creating;
            machine.last_error = Arc::default();
            record.machine = Arc::new(machine);
            record.extra_mut().created_for = Some(key);
            record.advertised = promised;
        });
        self.call(now, &machine.id, Mutation::Create, Duration::MAX);
    }

    /// Takes an Idle machine for a cluster and asks the operator for its blob.
    pub(super) fn start_bootstrap(&mut self, now: UnixNanos, work: Work, machine: &Arc<Machine>) {
        let Some((cluster, need, _)) = work.target() else {
            return self.conclude(&work, "transition_error", "missing_profile", "");
        };
        let attribution = Attribution::of(need);
        // Machines of one Need start in runs; they share one copy of the texts for as long as they are bound.
        if attribution != self.last_attribution {
            self.last_attribution = attribution;
        }
        let attribution = self.last_attribution.clone();
        let there = machine.state == MachineState::Configured
            && machine.cluster.as_ref() == Some(cluster)
            && machine.attribution.fingerprint == attribution.fingerprint;
        if there {
            return self.conclude(&work, "success", "", "");
        }
        if machine.state != MachineState::Idle {
            return self.conclude(&work, "transition_error", "stale_state", "");
        }
        if self.lacks_operator(cluster) {
            return self.conclude(&work, "no_session", "", "");
        }
        let (session, cluster) = (self.sessions.of(cluster), cluster.clone());
        self.take_off(now, &machine.id, Operation::Configure, work);
        self.change(now, &machine.id, |record| {
            let mut machine = Machine::clone(&record.machine);
            machine.state = MachineState::Configuring;
            machine.cluster = Some(cluster);
            machine.attribution = attribution;
            record.machine = Arc::new(machine);
        });
        match session {
            Some(session) => self.ask_for_blob(now, &machine.id, session, false),
            None => self.configure(now, &machine.id, Bytes::from_static(b"local").into(), Duration::MAX),
        }
    }

    /// Asks the operator for the blob of a Configuring machine.
    pub(super) fn ask_for_blob(&mut self, now: UnixNanos, id: &MachineId, session: SessionId, again: bool) {
        let request = self.fresh_id();
        let Some(machine) = self.fleet.get(id).map(|record| record.machine.clone()) else { return };
        let Some(flight) = self.fleet.flight_mut(id) else { return };
        let Some((cluster, need, _)) = flight.work.as_ref().and_then(|work| work.target()) else { return };
        let message = wire::BootstrapRequest {
            request_id: request.clone(),
            requirements: need.profile.requirements().iter().map(Into::into).collect(),
            cluster_id: cluster.to_string(),
            machine_id: id.to_string(),
            labels: node_labels(&machine),
            taints: Vec::new(),
        };
        let cluster = cluster.clone();
        let ceiling = flight.began.after(self.config.execute_timeout);
        flight.deadline = now.after(self.config.bootstrap_timeout).min(ceiling);
        flight.stage = Stage::Blob { request: request.clone(), asked: now, again };
        self.timers.set(flight.deadline, Timer::Stage(id.clone()));
        self.requests.insert(now, request, cluster, id.clone());
        // An operator that still reports the machine's last binding must hear of the new one before it answers.
        let rebound = machine.cluster.as_ref().is_some_and(|cluster| self.reports.mentions(cluster, id));
        let lane = if rebound { Lane::Behind(node_key(id)) } else { Lane::Fifo };
        let message = Box::new(ShardMessage { payload: Some(Payload::BootstrapRequest(message)) });
        self.outputs.push_back(Output::Send { session, lane, message });
    }

    /// The operator answered a bootstrap request.
    pub(super) fn blob(
        &mut self,
        now: UnixNanos,
        session: SessionId,
        request_id: &str,
        answer: Result<Blob, String>,
    ) {
        let Some(cluster) = self.sessions.cluster_of(session).cloned() else { return };
        let Some(id) = self.requests.machine(request_id, &cluster).cloned() else { return };
        let Some(flight) = self.fleet.flight_mut(&id) else { return };
        let Stage::Blob { asked, again, .. } = &flight.stage else { return };
        let (asked, again, reissued) = (*asked, *again, flight.reissued);
        let fingerprint = flight.work.as_ref().and_then(|w| Some(w.action.need_key.as_ref()?.fingerprint));
        self.requests.remove(request_id);
        self.reports.binding_known(&cluster, &id, self.sessions.position_of(&cluster));
        match answer {
            Ok(blob) => {
                self.bootstraps.answered(&cluster);
                self.metrics.request_bootstrap_seconds.observe(now.since(asked).as_secs_f64());
                if let Some(fingerprint) = fingerprint {
                    self.bootstraps.accepted(&cluster, fingerprint);
                }
                if blob.ttl > BLOB_SAFETY {
                    // Half of the safety margin may pass while the call waits for a worker.
                    self.configure(now, &id, blob.user_data, blob.ttl - BLOB_SAFETY / 2);
                } else if again && reissued {
                    self.start_watch(&id, now, None);
                } else if again {
                    self.abandon(now, &id, "blob_error", "the blob expires before it can be used");
                } else {
                    self.ask_for_blob(now, &id, session, true);
                }
            }
            Err(message) => {
                self.bootstraps.answered(&cluster);
                self.refused_blob(now, &id, &message);
            }
        }
    }

    fn configure(&mut self, now: UnixNanos, id: &MachineId, blob: Secret, valid_for: Duration) {
        let Some(machine) = self.fleet.get(id).map(|record| record.machine.clone()) else { return };
        let Some(cluster) = machine.cluster.clone() else { return };
        let mutation = Mutation::Configure { cluster, blob, attribution: machine.attribution.clone() };
        self.call(now, id, mutation, valid_for);
    }

    /// The wait of a stage is over.
    pub(super) fn stage_timed_out(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(flight) = self.fleet.flight_mut(id) else { return };
        if flight.deadline > now {
            return;
        }
        match &flight.stage {
            Stage::Blob { .. } => self.lost_blob(now, id, "the operator did not answer in time"),
            Stage::Instructed { .. } => self.drain(now, id),
            Stage::Call { .. } | Stage::Watch(_) => {}
        }
    }

    /// Gives up an action before the provider heard of it: the machine is again what it was.
    pub(super) fn abandon(&mut self, now: UnixNanos, id: &MachineId, outcome: &'static str, detail: &str) {
        let Some(flight) = self.fleet.land(id, now) else { return };
        self.requests.cancel(&flight.stage);
        // The operator has cordoned its node, or is about to. One that comes after it hears of every machine.
        if matches!(flight.stage, Stage::Instructed { .. }) && outcome != "no_session" {
            self.send_drain_is_off(id);
        }
        self.step_back(now, id);
        self.breaker.ends(id);
        self.dirty = true;
        if let Some(work) = &flight.work {
            self.conclude(work, outcome, detail, &flight.operation_id);
        }
    }

    /// Undoes a transition that the provider is known not to have taken.
    pub(super) fn step_back(&mut self, now: UnixNanos, id: &MachineId) {
        let Some(record) = self.fleet.get(id) else { return };
        let Ok(origin) = record.state().roll_back(Rollback) else { return };
        self.change(now, id, |record| record.machine = with_state(&record.machine, origin));
    }

    pub(super) fn take_off(&mut self, now: UnixNanos, id: &MachineId, operation: Operation, work: Work) {
        // Replaced before anyone looks: every path sends a call or asks an operator next.
        let stage = Stage::Instructed { instruction: String::new() };
        self.fleet.take_off(
            id,
            Flight {
                operation,
                work: Some(Box::new(work)),
                stage,
                began: now,
                deadline: now,
                operation_id: String::new(),
                reissued: false,
            },
        );
    }

    fn enter(&mut self, now: UnixNanos, id: &MachineId, state: MachineState) {
        self.change(now, id, |record| record.machine = with_state(&record.machine, state));
    }

    pub(super) fn fresh_id(&mut self) -> String {
        format!("{:016x}", self.chance.next_u64())
    }

    /// Sends a frame that must not get lost.
    pub(super) fn send(&mut self, session: SessionId, payload: Payload) {
        let message = Box::new(ShardMessage { payload: Some(payload) });
        self.outputs.push_back(Output::Send { session, lane: Lane::Fifo, message });
    }
}

/// The machine in another state; what the state cannot have is gone.
pub(super) fn with_state(machine: &Arc<Machine>, state: MachineState) -> Arc<Machine> {
    let mut machine = Machine::clone(machine);
    machine.state = state;
    if !state.is_bound() && state != MachineState::Failed {
        machine.cluster = None;
        machine.attribution = Attribution::default();
        machine.last_error = Arc::default();
    }
    if matches!(state, MachineState::Speculative | MachineState::Creating) {
        machine.host = None;
    }
    Arc::new(machine)
}

pub(super) fn seconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_secs()).unwrap_or(i64::MAX)
}
