//! What is remembered of one reservation between plans.

use std::collections::{BTreeMap, BTreeSet};

use bigfleet_proto::v1alpha1::PendingState;
use bigfleet_types::{MachineId, Resources, UnixNanos};

use super::status::Status;
use crate::objects::Uid;
use crate::placement::model::reservation_objects::Reservation;
use crate::placement::model::reservations::PROVISIONED;
use crate::placement::provisioning::attempts::Attempt;

pub(super) const NOT_FOUND: &str = "CapacityIsNotFound";
pub(super) const COMING: &str = "MachinesAreComing";

/// Virtual pods without room, and what the first of those that fare worst waits for.
#[derive(Debug, Clone)]
pub(crate) struct Lack {
    pub(crate) pods: usize,
    pub(crate) state: PendingState,
    pub(crate) message: String,
}

impl Lack {
    pub(super) fn blocked(pods: usize, why: &str) -> Self {
        Self { pods, state: PendingState::CannotHelp, message: format!("No machine is requested: {why}.") }
    }

    pub(super) fn undecided(pods: usize) -> Self {
        Self { pods, state: PendingState::Unspecified, message: "Machines are being chosen.".to_owned() }
    }

    pub(super) fn is_unavailable(&self) -> bool {
        !matches!(self.state, PendingState::Unspecified | PendingState::MachineComing)
    }

    pub(super) fn describe(&self) -> String {
        format!("Pods without room: {}. {}", self.pods, self.message)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Entry {
    pub(crate) lack: Option<Lack>,
    pub(super) status: Status,
    pub(super) attempt: Attempt,
    /// The machines that were acquired for a request.
    pub(super) ordered: BTreeSet<MachineId>,
    /// The pods that have been bound as its consumers, with their requests.
    pub(super) consumed: BTreeMap<Uid, Resources>,
    /// Since when a part of a request has been unavailable, and the fewest pods that have lacked room since.
    pub(super) unavailable: Option<(UnixNanos, usize)>,
}

impl Entry {
    /// The stored conditions carry the deadlines across a restart.
    pub(super) fn new(object: &Reservation) -> Self {
        let waiting = object.status.condition(PROVISIONED).filter(|one| one.reason == NOT_FOUND);
        Self {
            status: Status::new(object),
            unavailable: waiting.map(|one| (one.changed, usize::MAX)),
            ..Self::default()
        }
    }

    pub(super) fn ignore(&mut self, object: &Reservation, why: &str) {
        // An object with conditions is served by another autoscaler.
        self.lack = object.status.conditions.is_empty().then(|| Lack::blocked(1, why));
        self.status.ignore(object, why);
    }
}
