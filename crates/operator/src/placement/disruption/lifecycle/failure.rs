//! What the success or failure of one disruption means for the next.

use std::sync::Arc;

use bigfleet_types::UnixNanos;

use super::Lifecycle;
use crate::placement::disruption::budgets::backoff;
use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::holds::Scope;
use crate::placement::disruption::obstacle::Obstacle;
use crate::placement::disruption::offers::{Offers, is_candidate};
use crate::placement::disruption::replacement_request::{Purpose, ReplacementRequest};
use crate::placement::model::reason::Rollout;

/// How a disruption has failed.
#[derive(Debug)]
pub(super) enum Failure<'r> {
    /// The shard has no machines for this request.
    Refused(&'r ReplacementRequest),
    /// The new machines did not join, or cannot take the pods.
    Unusable,
    /// Nothing is wrong with the new machines, but the nodes have stayed.
    Unused,
    /// The evacuation was cancelled, for this reason.
    Cancelled(String),
    /// Pods that were Ready did not become Ready again.
    Harmful,
}

impl Lifecycle {
    pub(super) fn succeed(&mut self, now: UnixNanos, rollout: &Rollout) {
        let Offers { budgets, holds, .. } = &mut self.offers;
        // A replacement that began before the failure does not end the wait.
        if backoff(holds, now, rollout).is_none() {
            budgets.widen(holds, rollout);
            holds.end_backoffs(|other| other.covers(rollout));
        }
    }

    /// Decides what is not tried again, and for how long. `nodes` are the sources that stay.
    pub(super) fn fail(
        &mut self,
        context: DisruptionContext<'_>,
        nodes: &[Arc<str>],
        rollout: &Rollout,
        failure: Failure<'_>,
    ) {
        let (now, reason, Offers { budgets, holds, .. }) = (context.now, rollout.reason, &mut self.offers);
        if matches!(failure, Failure::Unusable | Failure::Harmful) {
            budgets.restart_slowly(|other| rollout.covers(other));
            let wait = holds.back_off(now, rollout, matches!(failure, Failure::Harmful));
            tracing::warn!(
                reason = reason.name(),
                pool = rollout.pool.as_deref(),
                ?failure,
                ?wait,
                "the replacement of a node has failed; slowing down"
            );
        }
        let (kept, why): (Vec<&Arc<str>>, String) = match failure {
            Failure::Refused(request) if request.purpose == Purpose::Merge => {
                return holds.refuse_merge(now, nodes, request.units.len());
            }
            Failure::Refused(request) => {
                let scopes = nodes.iter().map(|node| Scope::Request(node.clone(), request.pool.clone()));
                let scopes = scopes.chain([request.scope()]);
                return scopes.for_each(|scope| holds.refuse(now, scope, &request.demand));
            }
            // A due node has to go in any case, so only the back-off delays it.
            Failure::Unusable | Failure::Harmful if reason.is_due() => return,
            Failure::Unusable | Failure::Harmful => {
                (nodes.iter().collect(), "its replacement failed".to_owned())
            }
            Failure::Unused => {
                let stays = |name: &&Arc<str>| {
                    context.cluster.nodes.get(*name).is_some_and(|node| is_candidate(context, node))
                };
                let allowed = if reason.is_due() { 2 } else { 1 };
                let kept = nodes.iter().filter(stays).filter(|node| holds.count_unused(node) > allowed);
                (kept.collect(), "its replacements went unused".to_owned())
            }
            Failure::Cancelled(why) => (nodes.iter().collect(), Obstacle::Cancelled(why).to_string()),
        };
        for node in kept {
            let until = self.offers.holds.keep(now, node, context.due.reason(node).is_some());
            self.offers.explain(node, Obstacle::Held(format!("{why}, so it is kept"), Some(until)));
        }
    }
}
