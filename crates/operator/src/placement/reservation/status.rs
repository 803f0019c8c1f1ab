//! The conditions and Events of one reservation.

use std::time::Duration;

use bigfleet_types::UnixNanos;

use crate::objects::Uid;
use crate::placement::model::io::{Effect, PodEvent};
use crate::placement::model::reservation_objects::{Condition, Reservation, ReservationStatus};

/// A status is sent again if the watch has not shown it after this time. A new message alone waits as long.
const REPEAT_AFTER: Duration = Duration::from_secs(10);
const OWN_CONDITIONS: [&str; 6] =
    ["Accepted", "Provisioned", "Failed", "BookingExpired", "ReadyForProvisioning", "Provisioning"];

#[derive(Debug, Default)]
pub(super) struct Status {
    pub(super) wanted: ReservationStatus,
    /// The last write: when, and for which version of the object.
    sent: Option<(UnixNanos, String)>,
    /// Whether a condition has another status or reason since then.
    is_urgent: bool,
    is_ignored: bool,
    events: Vec<PodEvent>,
}

impl Status {
    pub(super) fn new(object: &Reservation) -> Self {
        let mut wanted = object.status.clone();
        wanted.conditions.retain(|one| OWN_CONDITIONS.contains(&&*one.kind));
        Self { wanted, ..Self::default() }
    }

    /// Sets a condition. Returns whether its status or reason has changed.
    pub(super) fn set(
        &mut self,
        now: UnixNanos,
        (kind, holds): (&str, bool),
        reason: &str,
        message: &str,
    ) -> bool {
        let status = if holds { "True" } else { "False" };
        let same = self.wanted.condition(kind).filter(|one| (&*one.status, &*one.reason) == (status, reason));
        let (is_new, changed) = (
            same.is_none(),
            same.map_or(UnixNanos(now.0 - now.0.rem_euclid(1_000_000_000)), |one| one.changed),
        );
        self.wanted.conditions.retain(|one| one.kind != kind);
        let [kind, status, reason, message] = [kind, status, reason, message].map(str::to_owned);
        self.wanted.conditions.push(Condition { kind, status, reason, message, changed });
        (self.is_urgent, self.is_ignored) = (self.is_urgent || is_new, false);
        is_new
    }

    /// Like [`Self::set`], and records a Normal Event if it has changed.
    pub(super) fn tell(
        &mut self,
        now: UnixNanos,
        condition: (&str, bool),
        reason: &'static str,
        message: String,
    ) {
        if self.set(now, condition, reason, &message) {
            self.events.push(PodEvent { reason, message, ..PodEvent::default() });
        }
    }

    /// Like [`Self::set`], and records a Warning if it has changed.
    pub(super) fn warn(
        &mut self,
        now: UnixNanos,
        condition: (&str, bool),
        reason: &'static str,
        message: String,
    ) {
        if self.set(now, condition, reason, &message) {
            self.events.push(PodEvent { reason, message, warning: true, ..PodEvent::default() });
        }
    }

    /// Leaves the status to the autoscaler that serves the object. If none has yet, its owner is told once.
    pub(super) fn ignore(&mut self, object: &Reservation, why: &str) {
        if !std::mem::replace(&mut self.is_ignored, true)
            && (object.status.conditions.is_empty() || self.sent.is_some())
        {
            let message = format!("BigFleet ignores this object, because {why}.");
            self.events.push(PodEvent {
                reason: "BigFleetIgnored",
                message,
                warning: true,
                ..PodEvent::default()
            });
        }
    }

    /// Adds the writes that are due to `effects`.
    pub(super) fn flush(
        &mut self,
        now: UnixNanos,
        uid: &Uid,
        object: &Reservation,
        effects: &mut Vec<Effect>,
    ) {
        effects.extend(self.events.drain(..).map(|event| {
            let (namespace, name) = (object.namespace.clone(), object.name.clone());
            Effect::ReservationEvent(object.kind(), PodEvent { uid: uid.clone(), namespace, name, ..event })
        }));
        let (wanted, stored) = (&self.wanted, &object.status);
        let is_stored = wanted.replicas == stored.replicas
            && wanted.conditions.iter().all(|one| stored.conditions.contains(one));
        let is_lost =
            |one: &Condition| stored.condition(&one.kind).is_none_or(|other| other.reason != one.reason);
        let is_due = self.sent.as_ref().is_none_or(|(at, version)| {
            now.since(*at) >= REPEAT_AFTER
                || (*version != object.version && wanted.conditions.iter().any(is_lost))
        });
        if !self.is_ignored && !is_stored && (std::mem::take(&mut self.is_urgent) || is_due) {
            let mut status = wanted.clone();
            status.conditions.extend(
                stored.conditions.iter().filter(|one| wanted.condition(&one.kind).is_none()).cloned(),
            );
            effects.push(Effect::SetStatus(uid.clone(), Box::new(Reservation { status, ..object.clone() })));
            self.sent = Some((now, object.version.clone()));
        }
    }
}
