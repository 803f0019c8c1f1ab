//! The check before every call that could end pods: Drain, Delete and Configure.
//!
//! The inventory has the provider's view, corrected by `machines::disputes`. This adds what clusters have said and
//! the inventory does not show yet. It is asked when an action starts, and again just before its call is sent.

use bigfleet_types::placement::NodeUse;

use crate::control::handler::handler;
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
    /// Whether the operation could end the pods of a cluster that has not been asked.
    pub(crate) fn forbids(&self, record: &Record, operation: Operation) -> bool {
        let (evidence, machine) = (&self.ownership.evidence, &record.machine);
        let claimant = evidence.claims.get(&machine.id).filter(|_| !record.is_emptied);
        let is_claimed_by_another =
            claimant.is_some_and(|claimant| Some(claimant) != machine.cluster.as_ref());
        match operation {
            Operation::Create => false,
            // A cluster must not be able to keep the working node of another.
            Operation::Drain => {
                let reports = &self.placement.reports;
                let has_no_working_node = |cluster| {
                    reports.node_use(cluster, &machine.id) == Some(NodeUse::Failed)
                        || (reports.get(cluster).is_some() && !reports.mentions(cluster, &machine.id))
                };
                let is_rebound = record.extra().dispute.is_some_and(|dispute| dispute.is_rebound);
                is_claimed_by_another
                    && (is_rebound || machine.cluster.as_ref().is_some_and(has_no_working_node))
            }
            Operation::Delete | Operation::Configure => is_claimed_by_another || evidence.holds(record),
        }
    }
}
