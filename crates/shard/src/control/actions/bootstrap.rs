//! Executes a Bootstrap: requests the blob from the operator, then calls the provider's Configure.

use std::sync::Arc;
use std::time::Duration;

use bigfleet_proto::v1alpha1::shard_message::Payload;
use bigfleet_proto::v1alpha1::{self as wire, ShardMessage};
use bigfleet_proto::validate::session::UNUSABLE_TTL;
use bigfleet_types::{Attribution, Machine, MachineId, MachineState, UnixNanos};
use bytes::Bytes;
use tracing::warn;

use crate::control::actions::calls::CallSender;
use crate::control::effects::polls::PollScheduler;
use crate::control::effects::recorder::ActionRecorder;
use crate::control::handler::handler;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::machines::update::MachineUpdater;
use crate::control::state::effects::timers::Timer;
use crate::control::state::inventory::operation::{Operation, Stage, Work};
use crate::control::state::operators::bootstraps::SILENT_LIMIT;
use crate::control::state::{
    BufferedEngine, Context, Effects, Inventory, Operators, Ownership, Placement, Providers, Restrictions,
    Sessions, Tombstones,
};
use crate::frames::{node_key, node_labels};
use crate::io::{Blob, Lane, Mutation, Output, Secret, SessionId};

handler! {
    /// Executes Bootstrap actions.
    struct BootstrapHandler {
        reads { ctx: Context, restrictions: Restrictions, sessions: Sessions }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            providers: Providers,
        }
    }
}

impl BootstrapHandler<'_> {
    /// Binds an Idle machine to a cluster and requests its bootstrap blob.
    pub(crate) fn start_bootstrap(&mut self, now: UnixNanos, work: Work, machine: &Arc<Machine>) {
        let Some((cluster, need, _)) = work.target() else {
            return ActionRecorder!(self).record_outcome(&work, "transition_error", "missing_profile", "");
        };
        let attribution = Attribution::of(need);
        // Machines of one Need start consecutively, so reusing the last attribution lets them share its
        // strings.
        if attribution != self.operators.last_attribution {
            self.operators.last_attribution = attribution;
        }
        let attribution = self.operators.last_attribution.clone();
        let there = machine.state == MachineState::Configured
            && machine.cluster.as_ref() == Some(cluster)
            && machine.attribution.fingerprint == attribution.fingerprint;
        if there {
            return ActionRecorder!(self).record_outcome(&work, "success", "", "");
        }
        if machine.state != MachineState::Idle {
            return ActionRecorder!(self).record_outcome(&work, "transition_error", "stale_state", "");
        }
        if self.sessions.lacks_operator(self.ctx, cluster) {
            return ActionRecorder!(self).record_outcome(&work, "no_session", "", "");
        }
        let (session, cluster) = (self.sessions.of(cluster), cluster.clone());
        self.inventory.start_operation(now, &machine.id, Operation::Configure, work);
        MachineUpdater!(self).change(now, &machine.id, |record| {
            let mut machine = Machine::clone(&record.machine);
            machine.state = MachineState::Configuring;
            machine.cluster = Some(cluster);
            machine.attribution = attribution;
            record.machine = Arc::new(machine);
        });
        match session {
            Some(session) => self.request_blob(now, &machine.id, session, false),
            None => self.configure(now, &machine.id, Bytes::from_static(b"local").into(), Duration::MAX),
        }
    }

    /// Asks the operator for the blob of a Configuring machine.
    pub(crate) fn request_blob(&mut self, now: UnixNanos, id: &MachineId, session: SessionId, again: bool) {
        let request = self.effects.new_request_id();
        let Some(machine) = self.inventory.get(id).map(|record| record.machine.clone()) else { return };
        let Some(in_flight) = self.inventory.in_flight_mut(id) else { return };
        let Some((cluster, need, _)) = in_flight.work.as_ref().and_then(|work| work.target()) else { return };
        // A provider may launch an equivalent offering in place of this one.
        let policy = self.ctx.fleet_policy.in_force.iter();
        let excluded = policy
            .flat_map(|policy| policy.exclusions_of(cluster, now))
            .flat_map(|(_, one)| one.requirements());
        let requirements = need.profile.requirements().iter().cloned().chain(excluded);
        let message = wire::BootstrapRequest {
            request_id: request.clone(),
            requirements: requirements.map(|one| (&one).into()).collect(),
            cluster_id: cluster.to_string(),
            machine_id: id.to_string(),
            labels: node_labels(&machine),
            taints: Vec::new(),
        };
        let cluster = cluster.clone();
        let ceiling = in_flight.began.after(self.ctx.config.execute_timeout);
        in_flight.deadline = now.after(self.ctx.config.bootstrap_timeout).min(ceiling);
        in_flight.stage = Stage::Blob { request: request.clone(), asked: now, again };
        self.effects.timers.set(in_flight.deadline, Timer::Stage(id.clone()));
        self.operators.requests.insert(now, request, cluster, id.clone());
        // If the operator still reports the machine's previous binding, it must receive the new state before
        // it answers.
        let rebound =
            machine.cluster.as_ref().is_some_and(|cluster| self.placement.reports.mentions(cluster, id));
        let lane = if rebound { Lane::Behind(node_key(id)) } else { Lane::Fifo };
        let message = Box::new(ShardMessage { payload: Some(Payload::BootstrapRequest(message)) });
        self.effects.outputs.push_back(Output::Send { session, lane, message });
    }

    /// Handles the operator's response to a bootstrap request.
    pub(crate) fn on_blob(
        &mut self,
        now: UnixNanos,
        session: SessionId,
        request_id: &str,
        answer: Result<Blob, String>,
    ) {
        let Some(cluster) = self.sessions.cluster_of(session).cloned() else { return };
        let Some(id) = self.operators.requests.machine(request_id, &cluster).cloned() else { return };
        let Some(in_flight) = self.inventory.in_flight_mut(&id) else { return };
        let Stage::Blob { asked, again, .. } = &in_flight.stage else { return };
        let (asked, again, reissued) = (*asked, *again, in_flight.reissued);
        let key = in_flight.work.as_ref().and_then(|work| work.action.need_key.clone());
        self.operators.requests.remove(request_id);
        self.placement.reports.binding_known(&cluster, &id, self.sessions.position_of(&cluster));
        match answer {
            Ok(blob) => {
                self.operators.bootstraps.answered(&cluster);
                self.ctx.metrics.request_bootstrap_seconds.observe(now.since(asked).as_secs_f64());
                if let Some((key, machine)) = key.zip(self.inventory.machine(&id)) {
                    self.operators.bootstraps.accepted(&key, machine);
                }
                if blob.ttl > UNUSABLE_TTL {
                    // Half of the safety margin may pass while the call waits for a worker.
                    self.configure(now, &id, blob.user_data, blob.ttl - UNUSABLE_TTL / 2);
                } else if again && reissued {
                    PollScheduler!(self).start_polling(&id, now, None);
                } else if again {
                    RollbackHandler!(self).abandon(
                        now,
                        &id,
                        "blob_error",
                        "the blob expires before it can be used",
                    );
                } else {
                    self.request_blob(now, &id, session, true);
                }
            }
            Err(message) => {
                self.operators.bootstraps.answered(&cluster);
                self.on_blob_refused(now, &id, &message);
            }
        }
    }

    fn configure(&mut self, now: UnixNanos, id: &MachineId, blob: Secret, valid_for: Duration) {
        let Some(machine) = self.inventory.get(id).map(|record| record.machine.clone()) else { return };
        let Some(cluster) = machine.cluster.clone() else { return };
        let identity = self.ownership.identity(&cluster).map(str::to_owned);
        let mutation =
            Mutation::Configure { cluster, blob, attribution: machine.attribution.clone(), identity };
        CallSender!(self).call(now, id, mutation, valid_for);
    }

    /// Handles a bootstrap request that timed out or lost its session. The machine is not penalised.
    pub(crate) fn on_blob_lost(&mut self, now: UnixNanos, id: &MachineId, detail: &str) {
        let cluster = self.inventory.get(id).and_then(|record| record.machine.cluster.clone());
        if self.inventory.in_flight_mut(id).is_some_and(|in_flight| in_flight.reissued) {
            PollScheduler!(self).start_polling(id, now, None);
        } else {
            RollbackHandler!(self).abandon(now, id, "ctx_canceled", detail);
        }
        if let Some(cluster) = cluster
            && let Some(until) = self.operators.bootstraps.silent(&cluster, now)
        {
            warn!(
                %cluster,
                "{SILENT_LIMIT} bootstrap requests in a row got no answer; backing off. Check the cluster's \
                 operator"
            );
            self.effects.timers.set(until, Timer::Wake);
        }
    }

    /// Handles an operator's error in rendering a blob: the profile is backed off and the machine is free
    /// again.
    fn on_blob_refused(&mut self, now: UnixNanos, id: &MachineId, message: &str) {
        let Some(record) = self.inventory.get(id) else { return };
        let Some(in_flight) = &record.in_flight else { return };
        if let Some((cluster, _, key)) = in_flight.work.as_ref().and_then(|work| work.target()) {
            warn!(
                %cluster, profile = %key.fingerprint,
                "the operator cannot bootstrap this profile: {message}; check its bootstrap template"
            );
            let until = self.operators.bootstraps.refuse(key, &record.machine, now, message);
            self.effects.timers.set(until, Timer::Wake);
        }
        if self.inventory.in_flight_mut(id).is_some_and(|in_flight| in_flight.reissued) {
            PollScheduler!(self).start_polling(id, now, None);
        } else {
            RollbackHandler!(self).abandon(now, id, "blob_error", message);
        }
    }
}
