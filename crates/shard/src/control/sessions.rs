//! Operators: who is connected, and which endings they may have missed.

use std::collections::BTreeMap;
use std::time::Duration;

use bigfleet_engine::ActionKind;
use bigfleet_proto::v1alpha1::{Acknowledgement, ShardMessage, shard_message::Payload};
use bigfleet_types::{ClusterId, MachineId, MachineState, UnixNanos};
use tracing::info;

use super::Control;
use super::endings::Endings;
use super::flight::Stage;
use crate::io::{CloseReason, Lane, Output, SessionId};

/// The series of a cluster that has been away for this long are taken out.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(24 * 3600);

/// A place in the frames of a cluster's operator. Roll-ups take longer through the shell than answers, so the order of
/// arrival at the core does not say what the operator knew when it sent one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Position {
    pub(crate) session: SessionId,
    /// Bootstrap responses and reclaim acknowledgements of the session up to here.
    pub(crate) answers: u64,
}

impl Default for Position {
    /// Before every session.
    fn default() -> Self {
        Self { session: SessionId(0), answers: 0 }
    }
}

/// The connected operators.
#[derive(Debug, Default)]
pub(super) struct Sessions {
    by_cluster: BTreeMap<ClusterId, (SessionId, UnixNanos)>,
    /// The cluster, and how many answers have arrived.
    by_session: BTreeMap<SessionId, (ClusterId, u64)>,
    pub(super) endings: Endings,
    /// Clusters without a session, since when, and whether their series have been taken out.
    gone: BTreeMap<ClusterId, (UnixNanos, bool)>,
}

impl Sessions {
    pub(super) fn of(&self, cluster: &ClusterId) -> Option<SessionId> {
        self.by_cluster.get(cluster).map(|(session, _)| *session)
    }

    /// Since when the cluster's session has been open.
    pub(super) fn opened(&self, cluster: &ClusterId) -> Option<UnixNanos> {
        self.by_cluster.get(cluster).map(|(_, at)| *at)
    }

    /// When the cluster's last session ended, while it has none.
    pub(super) fn closed(&self, cluster: &ClusterId) -> Option<UnixNanos> {
        self.gone.get(cluster).map(|(since, _)| *since)
    }

    /// The cluster that a session speaks for, as long as it is the newest of that cluster.
    pub(super) fn cluster_of(&self, session: SessionId) -> Option<&ClusterId> {
        self.by_session.get(&session).map(|(cluster, _)| cluster)
    }

    /// Whether a cluster has been away for so long that it no longer counts in metrics.
    pub(super) fn is_forgotten(&self, cluster: &ClusterId) -> bool {
        self.gone.get(cluster).is_some_and(|(_, forgotten)| *forgotten)
    }

    /// A bootstrap response or a reclaim acknowledgement arrived.
    pub(super) fn count_answer(&mut self, session: SessionId) {
        if let Some((_, answers)) = self.by_session.get_mut(&session) {
            *answers += 1;
        }
    }

    /// The position after the last answer that arrived.
    pub(super) fn position(&self, session: SessionId) -> Position {
        Position { session, answers: self.by_session.get(&session).map_or(0, |(_, answers)| *answers) }
    }

    /// [`Self::position`] in the cluster's session.
    pub(super) fn position_of(&self, cluster: &ClusterId) -> Position {
        self.of(cluster).map_or_else(Position::default, |session| self.position(session))
    }

    pub(super) fn len(&self) -> usize {
        self.by_cluster.len()
    }

    pub(super) fn clusters(&self) -> impl Iterator<Item = (&ClusterId, SessionId)> {
        self.by_cluster.iter().map(|(cluster, (session, _))| (cluster, *session))
    }

    fn install(
        &mut self,
        now: UnixNanos,
        session: SessionId,
        cluster: &ClusterId,
    ) -> Option<(SessionId, UnixNanos)> {
        self.gone.remove(cluster);
        let before = self.by_cluster.insert(cluster.clone(), (session, now));
        if let Some((before, _)) = before {
            self.by_session.remove(&before);
        }
        self.by_session.insert(session, (cluster.clone(), 0));
        before
    }

    fn uninstall(&mut self, now: UnixNanos, session: SessionId) -> Option<(ClusterId, UnixNanos)> {
        let (cluster, _) = self.by_session.remove(&session)?;
        let (_, opened) = self.by_cluster.remove(&cluster)?;
        self.gone.insert(cluster.clone(), (now, false));
        Some((cluster, opened))
    }
}

impl Control {
    /// An operator said Hello: it is greeted and told of all its machines.
    pub(super) fn session_opened(&mut self, now: UnixNanos, session: SessionId, cluster: &ClusterId) {
        let before = self.sessions.install(now, session, cluster);
        let event = if before.is_some() { "replaced" } else { "installed" };
        self.metrics.session_lifecycle.get_or_create(&[("event", event)]).inc();
        info!(%cluster, event, "session");
        // First of all, whatever the end of the older session sets off.
        self.acknowledge(session, "hello", 0, String::new());
        if let Some((before, opened)) = before {
            self.outputs.push_back(Output::Close { session: before, reason: CloseReason::Replaced });
            self.operator_gone(now, cluster, opened, "session replaced");
        } else {
            self.metrics.active_sessions.inc();
        }
        let ids: Vec<MachineId> = self.fleet.of(cluster).cloned().collect();
        for id in ids {
            let Some(machine) = self.fleet.get(&id).map(|record| record.machine.clone()) else { continue };
            // An Idle machine that is meant for the cluster was shown as Creating, and will be shown as Configuring.
            if machine.state != MachineState::Idle {
                self.send_node(cluster, &machine, machine.state);
            }
        }
        for (machine, state) in self.sessions.endings.of(now, cluster) {
            self.send_node(cluster, &machine, state);
        }
        // Before the first List there is more to tell; the marker follows it then.
        if self.ready() {
            self.mark_resynced(session);
        }
        self.hints.refresh(cluster);
        // Drains may have waited for it.
        self.dirty = true;
    }

    /// The first List has been applied: every connected operator has been told of all its machines.
    pub(super) fn mark_all_resynced(&mut self) {
        let sessions: Vec<SessionId> = self.sessions.clusters().map(|(_, session)| session).collect();
        sessions.into_iter().for_each(|session| self.mark_resynced(session));
    }

    /// Tells an operator that the replay is complete, in the lane of the replay so that it comes after it.
    fn mark_resynced(&mut self, session: SessionId) {
        let message = self.acknowledgement("resync", 0, String::new());
        self.outputs.push_back(Output::Send {
            session,
            lane: Lane::Coalescing("resync".to_owned()),
            message,
        });
    }

    /// Hello once more on an open stream.
    pub(super) fn hello_again(&mut self, session: SessionId) {
        if self.sessions.cluster_of(session).is_some() {
            self.acknowledge(session, "hello", 0, String::new());
        }
    }

    /// A stream ended.
    pub(super) fn session_closed(&mut self, now: UnixNanos, session: SessionId) {
        let Some((cluster, opened)) = self.sessions.uninstall(now, session) else { return };
        self.metrics.session_lifecycle.get_or_create(&[("event", "removed")]).inc();
        self.metrics.active_sessions.dec();
        info!(%cluster, event = "removed", "session");
        self.operator_gone(now, &cluster, opened, "session closed");
    }

    /// What a cluster's operator was asked will not be answered.
    fn operator_gone(&mut self, now: UnixNanos, cluster: &ClusterId, opened: UnixNanos, detail: &str) {
        self.set_reporting(now, cluster, false);
        self.hints.forget(cluster);
        self.updates.forget(cluster);
        self.end_proposals_of(cluster, detail);
        self.sessions.endings.written(now, cluster, opened);
        for id in self.requests.of(cluster).to_vec() {
            let Some(flight) = self.fleet.flight_mut(&id) else { continue };
            let kind = flight.work.as_ref().map(|work| work.kind());
            match (&flight.stage, kind) {
                (Stage::Blob { .. }, _) => self.lost_blob(now, &id, detail),
                // Never urgent, and nobody is there to see to disruption budgets.
                (Stage::Instructed { .. }, Some(ActionKind::Reclaim)) => {
                    self.metrics.reclaims_deferred_no_session.inc();
                    self.abandon(now, &id, "no_session", detail);
                }
                (Stage::Instructed { .. }, _) => self.drain(now, &id),
                _ => {}
            }
        }
    }

    /// Takes out the series of clusters that have been away for a day.
    pub(super) fn forget_the_long_gone(&mut self, now: UnixNanos) {
        for (cluster, (since, forgotten)) in &mut self.sessions.gone {
            if !*forgotten && now.since(*since) >= FORGOTTEN_AFTER {
                *forgotten = true;
                self.series.forget(cluster, &self.metrics);
            }
        }
    }

    /// Answers a frame.
    pub(super) fn acknowledge(&mut self, session: SessionId, echo: &str, timestamp: i64, reason: String) {
        let message = self.acknowledgement(echo, timestamp, reason);
        self.outputs.push_back(Output::Send { session, lane: Lane::Fifo, message });
    }

    fn acknowledgement(&self, echo: &str, timestamp: i64, reason: String) -> Box<ShardMessage> {
        let ack = Acknowledgement {
            echo: echo.to_owned(),
            coordinator_term: self.ownership.coordinator_term(),
            shard_epoch: self.config.epoch,
            rollup_timestamp_unix_nanos: timestamp,
            reason,
            placement: echo == "hello",
        };
        Box::new(ShardMessage { payload: Some(Payload::Ack(ack)) })
    }
}
