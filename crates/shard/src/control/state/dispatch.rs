//! Actions between their decision and their start.

pub(crate) mod limits;
pub(crate) mod pacing;
pub(crate) mod queue;

use std::collections::HashSet;

use bigfleet_types::UnixNanos;

use self::limits::ReclaimLimiter;
use self::pacing::Pacing;
use self::queue::{Queue, WorkKey};
use crate::control::state::context::Context;
use crate::control::state::operators::Operators;

/// The action queue and the limits on its rate.
#[derive(Debug, Default)]
pub(crate) struct Dispatch {
    pub(crate) queue: Queue,
    pub(crate) pacing: Pacing,
    pub(crate) reclaim_limiter: ReclaimLimiter,
    /// The actions of the last cycle if they were not executed, and whether the cause was a pause (otherwise
    /// a dry run).
    pub(crate) suppressed: (bool, HashSet<WorkKey>),
    /// The actions that the last cycle queued.
    pub(crate) posted: Vec<WorkKey>,
}

impl Dispatch {
    /// When queued actions may start again after a burst of requests to operators.
    pub(crate) fn resumes_at(
        &self,
        ctx: &Context,
        operators: &Operators,
        now: UnixNanos,
    ) -> Option<UnixNanos> {
        operators.requests.paused_until(now, ctx.workers()).filter(|_| self.queue.len() > 0)
    }
}
