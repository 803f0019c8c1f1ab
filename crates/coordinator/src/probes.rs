//! Readiness for `/readyz` and gRPC health: a leader is known. Liveness never depends on Raft, so that the loss of a
//! quorum does not restart the replicas that would form it again.

use bigfleet_consensus::Leadership;
use bigfleet_net::admin::Readiness;
use bigfleet_proto::v1alpha1::{coordinator_admin_server, coordinator_server};
use tokio::sync::watch;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;

/// The services that health checks and reflection name.
pub(crate) const SERVICES: [&str; 2] =
    [coordinator_server::SERVICE_NAME, coordinator_admin_server::SERVICE_NAME];

pub(crate) const NO_LEADER: &str =
    "no leader is known: the group has not formed, is electing, or has no quorum";

#[derive(Debug)]
pub(crate) struct Probes {
    pub(crate) readiness: Readiness,
    pub(crate) health: HealthReporter,
}

impl Probes {
    /// `None` is ready.
    pub(crate) async fn set(&self, reason: Option<&'static str>) {
        let status = if reason.is_none() { ServingStatus::Serving } else { ServingStatus::NotServing };
        for service in SERVICES {
            self.health.set_service_status(service, status).await;
        }
        match reason {
            None => self.readiness.set_ready(),
            Some(reason) => self.readiness.set_unready(reason),
        }
    }

    /// Keeps both probes current until the replica stops.
    pub(crate) async fn follow(
        &self,
        mut leadership: watch::Receiver<Leadership>,
        mut serving: watch::Receiver<bool>,
    ) {
        loop {
            let reason = match (&*leadership.borrow_and_update(), *serving.borrow_and_update()) {
                (Leadership::Unknown, _) => Some(NO_LEADER),
                (Leadership::Leading { .. }, false) => {
                    Some("elected leader, but the leader epoch is not committed yet")
                }
                _ => None,
            };
            self.set(reason).await;
            let changed = tokio::select! {
                changed = leadership.changed() => changed,
                changed = serving.changed() => changed,
            };
            if changed.is_err() {
                return;
            }
        }
    }
}
