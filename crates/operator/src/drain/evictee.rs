//! The eviction of one pod, with its retries.

use std::sync::Arc;

use bigfleet_types::UnixNanos;
use bigfleet_types::chance::Rng;

use crate::objects::Pod;
use crate::retry::{self, FAILURE_PAUSE};
use crate::write::{WriteError, WriteId};

#[derive(Debug)]
pub(super) struct Evictee {
    pub(super) pod: Arc<Pod>,
    pub(super) ask: Ask,
    pub(super) asked_before: bool,
    pub(super) refused_since: Option<UnixNanos>,
    pub(super) told: bool,
    pub(super) message: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ask {
    Due(UnixNanos),
    Asked(WriteId),
    /// The eviction was accepted and the pod is terminating.
    Accepted,
}

impl Evictee {
    pub(super) fn new(now: UnixNanos, pod: Arc<Pod>) -> Self {
        let message = "not evicted yet".to_owned();
        Self { pod, ask: Ask::Due(now), asked_before: false, refused_since: None, told: false, message }
    }

    /// Records the result of the eviction, and returns its label in the metrics.
    pub(super) fn answered(
        &mut self,
        now: UnixNanos,
        result: &Result<(), WriteError>,
        chance: &mut dyn Rng,
    ) -> &'static str {
        match result {
            Ok(()) => {
                self.ask = Ask::Accepted;
                self.message = "terminating".to_owned();
                "accepted"
            }
            Err(WriteError::Gone) => "gone",
            // The API server gave up updating a disruption budget. The pod is still there.
            Err(WriteError::Conflict) => {
                self.ask = Ask::Due(now.after(retry::after_refusal(chance)));
                self.message = "the eviction conflicted with another update".to_owned();
                "conflict"
            }
            Err(WriteError::TooMany { retry_after, message }) => {
                let pause = retry_after.unwrap_or_else(|| retry::after_refusal(chance));
                self.ask = Ask::Due(now.after(pause));
                self.refused_since.get_or_insert(now);
                self.message.clone_from(message);
                "refused"
            }
            Err(WriteError::Other(message)) => {
                self.ask = Ask::Due(now.after(FAILURE_PAUSE));
                self.refused_since.get_or_insert(now);
                self.message.clone_from(message);
                "failed"
            }
        }
    }
}
