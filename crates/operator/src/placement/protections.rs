//! Tells the shard which nodes are protected from preemption, and checks its victims.

use bigfleet_types::{Protections, UnixNanos};

use super::Placement;
use super::disruption::preemption::Guard;

impl Placement {
    /// Brings the protections of the node report up to date. It takes time in proportion to the pods.
    pub(super) fn report_protections(&mut self, now: UnixNanos) {
        let protections = self.guard(now).protections();
        self.report.set_protections(protections);
    }

    /// See [`Guard::refusal`].
    pub(crate) fn preemption_refusal(
        &self,
        now: UnixNanos,
        node: &str,
        ignored: Protections,
        is_drained: impl Fn(&str) -> bool,
    ) -> Option<String> {
        self.guard(now).refusal(node, ignored, is_drained)
    }

    /// See [`Guard::own_cause`].
    pub(crate) fn own_protection(&self, now: UnixNanos, node: &str, ignored: Protections) -> Option<String> {
        self.guard(now).own_cause(node, ignored)
    }

    /// A refusal shows that the shard's report is out of date, so it gets a new one soon.
    pub(crate) fn preemption_refused(&mut self, now: UnixNanos) {
        (self.next_tick, self.dirty, self.awaits_rollup) = (now, true, true);
    }

    fn guard(&self, now: UnixNanos) -> Guard<'_> {
        Guard::new(now, (&self.cluster, &self.machines, &self.pools), self.disruption.general_budgets())
    }
}
