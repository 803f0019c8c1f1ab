//! Limits how many nodes are emptied at once.

use std::sync::Arc;

use bigfleet_types::NanoDollars;

use super::context::DisruptionContext;
use super::pacing::Pacing;
use super::relocation::Blocked;
use crate::placement::model::cluster::ByNode;
use crate::placement::model::machines::Binding;
use crate::placement::model::policy::Limit;
use crate::placement::model::reason::Reason;

/// Why a node is being removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Cause {
    pub(super) reason: Reason,
    /// Per hour, if it is known and the node goes for its cost.
    pub(super) saving: Option<NanoDollars>,
}

impl Cause {
    pub(super) fn describe(self) -> String {
        let action = if self.reason.is_replacement() { "is being replaced" } else { "is not needed" };
        let saving = self.saving.filter(|saving| saving.nano() > 0);
        let saving = saving.map(|saving| format!(", saving ${:.3} an hour", saving.dollars()));
        format!("the node {action} ({}{})", self.reason.name(), saving.unwrap_or_default())
    }
}

#[derive(Debug, Default)]
pub(super) struct Budgets {
    limits: Vec<Limit>,
    /// The nodes that are offered or being emptied, and the replaced ones whose pods are not Ready yet.
    pub(super) causes: ByNode<Cause>,
    /// The nodes for which a machine is requested or waits.
    pub(super) requested: ByNode<Reason>,
    pub(super) pacing: Pacing,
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
        node: &str,
        reason: Reason,
    ) -> Result<(), Blocked> {
        let name = reason.name();
        // A node that has its machine does not wait for others that have theirs, or none would go after a budget shrank.
        let has_machine = self.requested.contains_key(node);
        let is_full = |nodes: usize, reasons: &[Reason]| {
            let waiting =
                self.requested.iter().filter(|(one, _)| !has_machine && !self.causes.contains_key(*one));
            let all = self.causes.iter().map(|(one, cause)| (one, &cause.reason)).chain(waiting);
            let counts = |(one, reason): &(&Arc<str>, &Reason)| &***one != node && reasons.contains(reason);
            all.filter(counts).count() >= nodes
        };
        let mut limits = self.limits.iter().filter(|limit| limit.reasons.contains(&reason));
        let (obstacle, why) = if reason.is_due() && context.is_mass_failure() {
            ("mass_failure", "over 20 % of the nodes are unready or unhealthy".to_owned())
        } else if let Some(Limit { nodes, .. }) = limits.find(|one| is_full(one.nodes, &one.reasons)) {
            ("budget", format!("the disruption budget for {name} nodes allows {nodes} at a time"))
        } else if !reason.is_due() {
            return Ok(());
        } else if self.pacing.is_waiting(context.now, reason) {
            (
                "backoff",
                format!("the last replacements of {name} nodes have failed, so the next one is delayed"),
            )
        } else if is_full(self.pacing.width(reason), &[reason]) {
            ("budget", "it waits for the first replacements to succeed".to_owned())
        } else {
            return Ok(());
        };
        Err(Blocked::Waiting(obstacle, why))
    }
}
