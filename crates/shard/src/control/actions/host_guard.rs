//! Gives the permit that every lifecycle call needs.
//!
//! It is asked when an action is queued, when it starts, and again just before its call is sent.

use bigfleet_types::placement::NodeUse;

use crate::control::handler::handler;
use crate::control::state::denial::Denial;
use crate::control::state::inventory::host::{Permit, Reports};
use crate::control::state::inventory::operation::Operation;
use crate::control::state::inventory::record::Record;
use crate::control::state::{Ownership, Placement};

handler! {
    /// Protects hosts that may still serve a cluster.
    struct HostGuard {
        reads { ownership: Ownership, placement: Placement }
    }
}

impl HostGuard<'_> {
    /// # Errors
    /// The operation could end the pods of a cluster that has not been asked, or hide a billed host.
    pub(crate) fn permit(&self, record: &Record, operation: Operation) -> Result<Permit, Denial> {
        let (evidence, machine) = (&self.ownership.evidence, &record.machine);
        let cluster = machine.cluster.as_ref();
        if let Some(cluster) = cluster.filter(|cluster| self.ownership.is_unverified(cluster)) {
            return Err(Denial::UnverifiedCluster(cluster.clone()));
        }
        let nodes = &self.placement.reports;
        let has_no_working_node = |cluster| {
            nodes.node_use(cluster, &machine.id) == Some(NodeUse::Failed)
                || (nodes.get(cluster).is_some() && !nodes.mentions(cluster, &machine.id))
        };
        let claimant = evidence.claims.get(&machine.id).filter(|claimant| Some(*claimant) != cluster);
        let reports = Reports {
            claimant,
            has_no_working_node: cluster.is_some_and(has_no_working_node),
            may_be_forgotten: evidence.may_be_forgotten(record),
        };
        record.host.permit(operation, reports)
    }
}
