//! Limits how many nodes are emptied at once. Replacements start slowly, so that a bad change does not spread.

use std::collections::BTreeMap;

use bigfleet_types::UnixNanos;

use super::context::DisruptionContext;
use super::holds::Holds;
use super::obstacle::Obstacle;
use super::record::{Disruption, Disruptions};
use crate::placement::model::machines::Binding;
use crate::placement::model::policy::Limit;
use crate::placement::model::reason::Reason;

#[derive(Debug, Default)]
pub(super) struct Budgets {
    limits: Vec<Limit>,
    /// How many nodes may be replaced at once for a reason, after a slow start.
    widths: BTreeMap<Reason, usize>,
}

/// Until when replacements for a reason wait, because the last ones have failed.
pub(super) fn backoff(holds: &Holds, now: UnixNanos, reason: Reason) -> Option<UnixNanos> {
    holds.backoff(reason).map(|(_, until)| until).filter(|until| now < *until)
}

impl Budgets {
    /// Evaluates the windows and percentages. Returns whether a limit has changed.
    pub(super) fn refresh(&mut self, context: DisruptionContext<'_>) -> bool {
        // A machine that was added for a replacement must not widen the budget.
        let machines = context.machines.all.values();
        let nodes = machines.filter(|one| one.was_used && one.binding != Binding::Draining).count();
        let limits = context.config.disruption.limits(context.now, nodes);
        std::mem::replace(&mut self.limits, limits) != self.limits
    }

    /// Whether a budget of zero applies.
    pub(super) fn forbids(&self, reason: Reason) -> bool {
        self.limits.iter().any(|limit| limit.nodes == 0 && limit.reasons.contains(&reason))
    }

    /// # Errors
    /// What keeps the node from being removed for this reason now.
    pub(super) fn admit(
        &self,
        context: DisruptionContext<'_>,
        (disruptions, holds): (&Disruptions, &Holds),
        node: &str,
        reason: Reason,
    ) -> Result<(), Obstacle> {
        // A node that has its machine does not wait for others that have theirs, or none would go after a budget shrank.
        let has_machine = disruptions.of(node).is_some_and(|record| {
            record.is_replacement() && record.purchase().is_none_or(|purchase| purchase.limit.is_none())
        });
        let is_full = |nodes: usize, reasons: &[Reason]| {
            let others = disruptions.active().filter(|(other, _)| other.is_none_or(|other| &**other != node));
            let preparing =
                disruptions.all().filter(|record| !has_machine && Disruption::is_preparing(record));
            let all = others.map(|(_, reason)| reason).chain(preparing.map(|record| record.cause.reason));
            all.filter(|reason| reasons.contains(reason)).count() >= nodes
        };
        let mut limits = self.limits.iter().filter(|limit| limit.reasons.contains(&reason));
        if reason.is_due() && context.is_mass_failure() {
            Err(Obstacle::MassFailure)
        } else if let Some(limit) = limits.find(|one| is_full(one.nodes, &one.reasons)) {
            Err(Obstacle::Budget(reason, limit.nodes))
        } else if !reason.is_due() {
            Ok(())
        } else if let Some(until) = backoff(holds, context.now, reason) {
            Err(Obstacle::Backoff(reason, until))
        } else if is_full(self.width(holds, reason), &[reason]) {
            Err(Obstacle::Unproven)
        } else {
            Ok(())
        }
    }

    fn width(&self, holds: &Holds, reason: Reason) -> usize {
        let is_unproven = reason == Reason::Drifted || holds.backoff(reason).is_some();
        self.widths.get(&reason).copied().unwrap_or(if is_unproven { 1 } else { usize::MAX })
    }

    /// Allows one more replacement at a time, after one has worked.
    pub(super) fn widen(&mut self, holds: &Holds, reason: Reason) {
        self.widths.insert(reason, self.width(holds, reason).saturating_add(1));
    }

    pub(super) fn restart_slowly(&mut self, reason: Reason) {
        self.widths.remove(&reason);
    }
}
