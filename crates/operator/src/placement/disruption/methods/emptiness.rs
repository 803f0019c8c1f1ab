//! Releases nodes that have only DaemonSet and static pods.

use crate::placement::disruption::context::DisruptionContext;
use crate::placement::disruption::method::{Disposition, MachineCandidate, Method};
use crate::placement::disruption::protection;
use crate::placement::model::cluster::NodeState;

pub(super) struct Emptiness;

impl Method for Emptiness {
    fn release(
        &self,
        context: DisruptionContext<'_>,
        candidate: MachineCandidate<'_>,
    ) -> Option<Disposition> {
        let is_requested = |node: &NodeState| node.object.as_deref().is_some_and(protection::is_requested);
        let node = candidate.node.filter(|node| node.schedulable_since.is_some() || is_requested(node))?;
        (!candidate.expects_pods && !context.cluster.has_workload(node)).then_some(Disposition::Empty)
    }
}
