//! Outstanding requests to operators, and back-offs for operators that do not deliver.

pub(crate) mod bootstraps;
pub(crate) mod requests;

use bigfleet_types::{Attribution, ClusterId, UnixNanos};

use self::bootstraps::Bootstraps;
use self::requests::Requests;
use crate::cause::Cause;
use crate::control::state::context::Context;
use crate::control::state::obstacle::Obstacle;
use crate::control::state::sessions::Sessions;

/// The state of the requests to operators.
#[derive(Debug, Default)]
pub(crate) struct Operators {
    pub(crate) requests: Requests,
    pub(crate) bootstraps: Bootstraps,
    /// Caches the attribution of the last Bootstrap, so that the machines of one Need share its strings.
    /// Replaced by the next Bootstrap with another attribution.
    pub(crate) last_attribution: Attribution,
}

impl Operators {
    /// Why the cluster's operator gives no bootstrap blobs.
    pub(crate) fn bootstrap_obstacle(
        &self,
        ctx: &Context,
        sessions: &Sessions,
        now: UnixNanos,
        cluster: &ClusterId,
    ) -> Option<Obstacle> {
        if sessions.lacks_operator(ctx, cluster) {
            Some(Obstacle::new(Cause::NoSession, "the cluster's operator is not connected", now))
        } else if !ctx.config.local_bootstrap && self.bootstraps.is_silent(cluster) {
            Some(Obstacle::new(Cause::OperatorSilent, "the operator does not answer bootstrap requests", now))
        } else {
            None
        }
    }

    /// Whether a machine that is freed for the cluster now could not be bootstrapped.
    ///
    /// Unlike [`Self::bootstrap_obstacle`], a silent operator counts only during its back-off: afterwards it
    /// needs a machine to show that it answers again.
    pub(crate) fn cannot_join(
        &self,
        ctx: &Context,
        sessions: &Sessions,
        now: UnixNanos,
        cluster: &ClusterId,
    ) -> bool {
        sessions.lacks_operator(ctx, cluster) || self.bootstraps.is_paused(cluster, now)
    }
}
