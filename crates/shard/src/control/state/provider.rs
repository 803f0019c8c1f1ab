//! Outstanding provider calls and the provider's health.

pub(crate) mod breaker;
pub(crate) mod calls;
mod durations;
mod failover;

use std::sync::Arc;

use bigfleet_types::UnixNanos;

use self::breaker::{Breaker, Fence};
use self::calls::{Calls, Gets};
use self::durations::Durations;
use self::failover::Failover;
use crate::cause::Cause;
use crate::control::state::context::Context;
use crate::providers::ProviderEntry;

use crate::control::state::obstacle::{Obstacle, shortened};
use crate::io::CallError;

/// The state of the connection to one provider.
#[derive(Debug)]
pub(crate) struct Provider {
    pub(crate) name: Arc<str>,
    pub(crate) address: String,
    /// What messages call it.
    pub(crate) title: String,
    workers: Option<usize>,
    pub(crate) failover: Failover,
    /// Set while its entry must not be used, for example because it was renamed.
    pub(crate) refusal: Option<Obstacle>,
    pub(crate) calls: Calls,
    pub(crate) gets: Gets,
    pub(crate) durations: Durations,
    pub(crate) breaker: Breaker,
    pub(crate) fence: Fence,
    /// Set when a call does not reach the provider, and cleared when one does.
    pub(crate) outage: Option<Obstacle>,
}

impl Provider {
    pub(crate) fn new(entry: &ProviderEntry, position: usize, providers: usize) -> Self {
        Self {
            name: entry.name.as_str().into(),
            address: entry.addr.clone(),
            title: if providers == 1 {
                "the provider".to_owned()
            } else {
                format!("provider {}", entry.name)
            },
            workers: entry.execute_concurrency,
            failover: Failover::default(),
            refusal: None,
            calls: Calls::new(position, providers),
            gets: Gets::default(),
            durations: Durations::default(),
            breaker: Breaker::default(),
            fence: Fence::default(),
            outage: None,
        }
    }

    /// The most lifecycle calls at once.
    pub(crate) fn workers(&self, ctx: &Context) -> usize {
        self.workers.unwrap_or_else(|| ctx.workers()).max(1)
    }

    /// Whether no action for it may be queued now.
    pub(crate) fn is_blocked(&self, now: UnixNanos) -> bool {
        self.breaker.is_blocking(now) || self.fence.is_latched() || self.refusal.is_some()
    }

    /// Whether clusters with another provider should use that.
    pub(crate) fn is_avoided(&self) -> bool {
        self.failover.avoided_since.is_some() || self.fence.is_latched() || self.refusal.is_some()
    }

    /// Why it is not in normal use.
    pub(crate) fn problem(&self, ctx: &Context, now: UnixNanos) -> Option<Obstacle> {
        self.fenced(ctx, now).or_else(|| self.down(now)).or_else(|| {
            let since = self.failover.avoided_since?;
            let limit = bigfleet_types::duration::print(ctx.config.provider_failover_after);
            let message =
                format!("{} did not answer, and is avoided until it has answered for {limit}", self.title);
            Some(Obstacle::new(Cause::ProviderDown, message, since))
        })
    }

    fn fenced(&self, ctx: &Context, now: UnixNanos) -> Option<Obstacle> {
        self.fence.is_latched().then(|| {
            let (title, hint) = (&self.title, ctx.fencing_hint());
            let message =
                format!("{title} has fenced this shard as an outdated process; restart the shard{hint}");
            Obstacle::new(Cause::Fenced, message, now)
        })
    }

    /// Whether new actions are blocked: paused, stopping, dry run, fenced, refused or superseded.
    pub(crate) fn is_halted(&self, ctx: &Context) -> bool {
        ctx.is_paused()
            || ctx.stopping
            || ctx.config.dry_run
            || self.fence.is_latched()
            || self.refusal.is_some()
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
        } else {
            self.fenced(ctx, now).or_else(|| self.down(now))
        }
    }

    /// Why calls do not reach the provider.
    pub(crate) fn down(&self, now: UnixNanos) -> Option<Obstacle> {
        let open = || Obstacle::new(Cause::ProviderDown, format!("{} does not answer", self.title), now);
        self.refusal.as_ref().or(self.outage.as_ref()).cloned().or_else(|| self.breaker.is_open().then(open))
    }

    /// Records whether a call reached the provider. Returns whether an outage began or ended.
    pub(crate) fn update_outage(
        &mut self,
        now: UnixNanos,
        is_change: bool,
        error: Option<&CallError>,
    ) -> bool {
        let problem = match error {
            Some(CallError::Ambiguous { message, .. }) => Some(("does not answer", message)),
            Some(CallError::Denied(message)) => Some(("denies access", message)),
            _ => None,
        };
        match problem {
            Some(_) => self.failover.failed(now, is_change),
            None => self.failover.answered(now, is_change),
        }
        let changed = problem.is_some() != self.outage.is_some();
        if changed {
            self.outage = problem.map(|(problem, message)| {
                Obstacle::new(
                    Cause::ProviderDown,
                    format!("{} {problem}: {}", self.title, shortened(message)),
                    now,
                )
            });
        }
        changed
    }
}
