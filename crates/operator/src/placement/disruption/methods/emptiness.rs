//! Releases nodes that have only DaemonSet and static pods.

use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::method::{Disposition, MachineCandidate, Method};

pub(super) struct Emptiness;

impl Method for Emptiness {
    fn release(
        &self,
        context: DisruptionContext<'_>,
        candidate: MachineCandidate<'_>,
    ) -> Option<Disposition> {
        let node = candidate
            .node
            .filter(|node| node.schedulable_since.is_some() || context.due.overrides_cordon(node))?;
        (!candidate.expects_pods && !context.cluster.has_workload(node)).then_some(Disposition::Empty)
    }
}
