//! Handles operators that connect and disconnect.

use bigfleet_engine::ActionKind;
use bigfleet_proto::v1alpha1::Hello;
use bigfleet_types::{ClusterId, MachineId, MachineState, UnixNanos};
use tracing::{info, warn};

use crate::control::actions::bootstrap::BootstrapHandler;
use crate::control::actions::drain::DrainHandler;
use crate::control::effects::acks::AckSender;
use crate::control::effects::messages::OperatorSender;
use crate::control::handler::handler;
use crate::control::inputs::identity::IdentityHandler;
use crate::control::machines::proposals::ProposalHandler;
use crate::control::machines::protection::ProtectionHandler;
use crate::control::machines::rollback::RollbackHandler;
use crate::control::state::effects::timers::Timer;
use crate::control::state::inventory::operation::Stage;
use crate::control::state::ownership::has_open_call;
use crate::control::state::sessions::FIRST_ROLLUP_TIMEOUT;
use crate::control::state::{
    BufferedEngine, Context, Demand, Dispatch, Effects, Inventory, Operators, Ownership, Placement,
    Providers, Reconcile, Restrictions, SentCaches, Sessions, Tombstones,
};
use crate::io::Refusal;
use crate::io::{CloseReason, Output, SessionId};

handler! {
    /// Opens and closes operator sessions.
    struct SessionHandler {
        reads { ctx: Context, demand: Demand, reconcile: Reconcile }
        writes {
            effects: Effects,
            inventory: Inventory,
            engine: BufferedEngine,
            ownership: Ownership,
            restrictions: Restrictions,
            sessions: Sessions,
            tombstones: Tombstones,
            placement: Placement,
            operators: Operators,
            providers: Providers,
            dispatch: Dispatch,
            sent: SentCaches,
        }
    }
}

impl SessionHandler<'_> {
    /// Acknowledges a Hello and replays the state of all the cluster's machines.
    pub(crate) fn on_opened(
        &mut self,
        now: UnixNanos,
        session: SessionId,
        cluster: &ClusterId,
        hello: Hello,
    ) {
        let Hello { cluster_uid: uid, providers, .. } = hello;
        if let Some(refusal) = self.ownership.refusal(cluster) {
            return self.refuse(now, session, cluster, refusal);
        }
        if let Err(refusal) = IdentityHandler!(self).check_identity(now, cluster, &uid) {
            return self.close(session, refusal);
        }
        IdentityHandler!(self).on_admitted(cluster, &uid);
        // The move of a cluster is complete when the coordinator learns of this session.
        self.ownership.reporting.has_news |= self.ownership.has_adopted(cluster);
        self.sessions.set_providers(cluster, providers);
        let before = self.sessions.install(now, session, cluster);
        let event = if before.is_some() { "replaced" } else { "installed" };
        self.ctx.metrics.session_lifecycle.get_or_create(&[("event", event)]).inc();
        info!(%cluster, event, "operator session opened");
        // This must precede any message caused by the end of the previous session.
        AckSender!(self).acknowledge(session, "hello", 0, String::new());
        if let Some((before, opened)) = before {
            self.effects.outputs.push_back(Output::Close { session: before, reason: CloseReason::Replaced });
            self.on_operator_gone(now, cluster, opened, "session replaced");
        } else {
            self.ctx.metrics.active_sessions.inc();
        }
        let ids: Vec<MachineId> = self.inventory.of(cluster).cloned().collect();
        for id in ids {
            let Some(machine) = self.inventory.get(&id).map(|record| record.machine.clone()) else {
                continue;
            };
            // An Idle machine meant for the cluster was reported as Creating and will next be reported as
            // Configuring.
            if machine.state != MachineState::Idle {
                OperatorSender!(self).send_node_state(cluster, &machine, machine.state);
            }
        }
        for (machine, state) in self.tombstones.of(now, cluster) {
            OperatorSender!(self).send_node_state(cluster, &machine, state);
        }
        let disowned = self.ownership.evidence.disowned.values();
        for machine in Vec::from_iter(disowned.filter(|one| one.cluster.as_ref() == Some(cluster)).cloned()) {
            OperatorSender!(self).send_node_state(cluster, &machine, MachineState::Speculative);
        }
        // Before the first List the replay is incomplete, so the marker is sent after that List.
        if self.reconcile.is_ready() {
            AckSender!(self).send_resync_marker(session, self.reconcile.is_complete());
        }
        self.sent.hints.refresh(cluster);
        if self.restrictions.awaits_rollup(self.sessions, now, cluster) {
            self.effects.timers.set(now.after(FIRST_ROLLUP_TIMEOUT), Timer::Wake);
        }
        // Drains may have waited for this session.
        self.effects.needs_cycle = true;
    }

    /// Ends a session that is not installed.
    pub(crate) fn refuse(
        &mut self,
        now: UnixNanos,
        session: SessionId,
        cluster: &ClusterId,
        mut refusal: Refusal,
    ) {
        // The new shard cannot list a machine whose Configure is under way, and could take the cluster for a new one.
        let records = self.inventory.of(cluster).filter_map(|id| self.inventory.get(id));
        if records.filter(|record| record.state() == MachineState::Configuring).any(has_open_call) {
            refusal.redirect.clear();
        }
        if !self.ownership.refused.contains_key(cluster) {
            warn!(%cluster, "operator session refused: {}", refusal.message);
        }
        self.ownership.note_refused(now, cluster);
        self.close(session, refusal);
    }

    fn close(&mut self, session: SessionId, refusal: Refusal) {
        self.effects.outputs.push_back(Output::Close { session, reason: CloseReason::Refused(refusal) });
    }

    /// Acknowledges another Hello on an open stream.
    pub(crate) fn on_repeated_hello(&mut self, session: SessionId) {
        if self.sessions.cluster_of(session).is_some() {
            AckSender!(self).acknowledge(session, "hello", 0, String::new());
        }
    }

    /// Handles the end of a stream.
    pub(crate) fn on_closed(&mut self, now: UnixNanos, session: SessionId) {
        let Some((cluster, opened)) = self.sessions.uninstall(now, session) else { return };
        self.ctx.metrics.session_lifecycle.get_or_create(&[("event", "removed")]).inc();
        self.ctx.metrics.active_sessions.dec();
        info!(%cluster, event = "removed", "operator session closed");
        self.on_operator_gone(now, &cluster, opened, "session closed");
    }

    /// Ends everything that waits for the cluster's operator.
    fn on_operator_gone(&mut self, now: UnixNanos, cluster: &ClusterId, opened: UnixNanos, detail: &str) {
        ProtectionHandler!(self).set_reporting(now, cluster, false);
        self.sent.hints.forget(cluster);
        self.sent.updates.forget(cluster);
        self.sent.prices.forget(cluster);
        self.sent.adjustments.remove(cluster);
        ProposalHandler!(self).end_proposals_of(cluster, detail);
        self.tombstones.written(now, cluster, opened);
        for id in self.operators.requests.of(cluster).to_vec() {
            let Some(in_flight) = self.inventory.in_flight_mut(&id) else { continue };
            let kind = in_flight.work.as_ref().map(|work| work.kind());
            match (&in_flight.stage, kind) {
                (Stage::Blob { .. }, _) => BootstrapHandler!(self).on_blob_lost(now, &id, detail),
                // A Reclaim is never urgent, and without the operator nothing would honour disruption
                // budgets.
                (Stage::Instructed { .. }, Some(ActionKind::Reclaim)) => {
                    self.ctx.metrics.reclaims_deferred_no_session.inc();
                    RollbackHandler!(self).abandon(now, &id, "no_session", detail);
                }
                (Stage::Instructed { .. }, _) => DrainHandler!(self).on_no_answer(now, &id),
                _ => {}
            }
        }
    }

    /// Tells every connected operator that its replay is complete. Call it after the first List.
    pub(crate) fn send_resync_markers(&mut self) {
        let sessions: Vec<SessionId> = self.sessions.clusters().map(|(_, session)| session).collect();
        sessions
            .into_iter()
            .for_each(|session| AckSender!(self).send_resync_marker(session, self.reconcile.is_complete()));
    }
}
