//! Refuses a preemption that would end a protected pod, before its drain or during it.

use bigfleet_types::{Protections, UnixNanos};

use super::Core;

impl Core {
    /// Why a node must not be drained for a preemption that ignores these protections.
    pub(super) fn preemption_refusal(
        &self,
        now: UnixNanos,
        node: &str,
        ignored: Protections,
    ) -> Option<String> {
        // Without placement, the operator reads no pods.
        self.placement.as_ref()?;
        // An interruption ends its pods anyway, and a repeated instruction has been checked.
        if self.drains.get(node).is_some_and(|drain| drain.is_active() && !drain.is_proposal()) {
            return None;
        }
        let Some(model) = self.active_placement() else {
            return Some("the operator cannot read the cluster's pods and budgets at present".to_owned());
        };
        let is_drained = |other: &str| self.drains.get(other).is_some_and(|drain| !drain.is_refused());
        model.preemption_refusal(now, node, ignored, is_drained)
    }

    /// Why a node's preemption must stop: a protected pod has arrived, or been marked, since the instruction.
    pub(super) fn new_protection(&self, now: UnixNanos, node: &str) -> Option<String> {
        let ignored = self.drains.get(node).filter(|drain| drain.is_active())?.refusable?;
        // The drain's own evictions use up the budgets, and the API server guards those.
        self.active_placement()?.own_protection(now, node, ignored)
    }

    pub(super) fn report_refusal(&mut self, now: UnixNanos, node: &str, why: &str) {
        tracing::info!(node, reason = why, "refused the node's preemption");
        let message = format!("another cluster does not get the node's machine, because {why}");
        self.event(("Node", node), false, "BigFleetPreemptionRefused", message);
        self.with_placement(|placement| placement.preemption_refused(now));
    }
}
