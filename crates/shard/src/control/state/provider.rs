//! Outstanding provider calls and the provider's health.

pub(crate) mod breaker;
pub(crate) mod calls;
mod durations;

use bigfleet_types::UnixNanos;

use self::breaker::{Breaker, Fence};
use self::calls::{Calls, Gets};
use self::durations::Durations;
use crate::cause::Cause;
use crate::control::state::context::Context;

use crate::control::state::obstacle::{Obstacle, shortened};
use crate::io::CallError;

/// The state of the connection to the provider.
#[derive(Debug, Default)]
pub(crate) struct Provider {
    pub(crate) calls: Calls,
    pub(crate) gets: Gets,
    pub(crate) durations: Durations,
    pub(crate) breaker: Breaker,
    pub(crate) fence: Fence,
    /// Set when a call does not reach the provider, and cleared when one does.
    pub(crate) outage: Option<Obstacle>,
}

impl Provider {
    /// Whether new actions are blocked: paused, stopping, dry run, fenced or superseded.
    pub(crate) fn is_halted(&self, ctx: &Context) -> bool {
        ctx.is_paused()
            || ctx.stopping
            || ctx.config.dry_run
            || self.fence.is_latched()
            || ctx.superseded.is_some()
    }

    /// The obstacle that keeps every action from starting or from reaching the provider.
    pub(crate) fn halted_by(&self, ctx: &Context, now: UnixNanos) -> Option<Obstacle> {
        if ctx.is_paused() {
            Some(Obstacle::new(Cause::Paused, "paused", now))
        } else if ctx.config.dry_run {
            Some(Obstacle::new(Cause::DryRun, "dry run", now))
        } else if ctx.superseded.is_some() {
            let message = "another process reports to the coordinator with this shard's --id; this one acts again \
                           once the other has stopped";
            Some(Obstacle::new(Cause::Fenced, message, now))
        } else if self.fence.is_latched() {
            let message = format!(
                "the provider has fenced this shard as an outdated process; restart the shard{}",
                ctx.fencing_hint()
            );
            Some(Obstacle::new(Cause::Fenced, message, now))
        } else {
            self.down(now)
        }
    }

    /// Why calls do not reach the provider.
    pub(crate) fn down(&self, now: UnixNanos) -> Option<Obstacle> {
        let open = || Obstacle::new(Cause::ProviderDown, "the provider does not answer", now);
        self.outage.clone().or_else(|| self.breaker.is_open().then(open))
    }

    /// Records whether a call reached the provider. Returns whether an outage began or ended.
    pub(crate) fn update_outage(&mut self, now: UnixNanos, error: Option<&CallError>) -> bool {
        let problem = match error {
            Some(CallError::Ambiguous { message, .. }) => Some(("does not answer", message)),
            Some(CallError::Denied(message)) => Some(("denies access", message)),
            _ => None,
        };
        let changed = problem.is_some() != self.outage.is_some();
        if changed {
            self.outage = problem.map(|(problem, message)| {
                Obstacle::new(
                    Cause::ProviderDown,
                    format!("the provider {problem}: {}", shortened(message)),
                    now,
                )
            });
        }
        changed
    }
}
