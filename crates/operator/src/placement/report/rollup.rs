//! The rows and the node report of a roll-up with placement.

use bigfleet_proto::v1alpha1::NodeReport;
use hashbrown::HashMap;

use crate::aggregate::{Aggregate, Raise, Rows};
use crate::placement::Placement;

/// Reasons are truncated to this many bytes.
const MAX_REASON_BYTES: usize = 1024;

impl Placement {
    /// The total demand, with the listed pods in the rows of their units.
    pub(crate) fn rows(&self, aggregate: &Aggregate, raise: Raise) -> Rows {
        let (listing, requests) = (&self.pending.listing, &self.pending.requests);
        let mut split = aggregate.split(raise);
        let rows: Vec<usize> = listing.rows().map(|row| split.row(&row.profile, &row.group)).collect();
        // Pending pods, blocked pods and the reason of the first, by row.
        let mut pending: HashMap<usize, (i64, i64, &str)> = HashMap::new();
        for request in requests {
            let Some(at) = split.assign(&request.uid, request.row.map(|row| rows[row])) else { continue };
            let (pods, blocked, reason) = pending.entry(at).or_default();
            *pods += 1;
            if let Some(why) = &request.blocked {
                *blocked += 1;
                if reason.is_empty() {
                    *reason = &why[..why.floor_char_boundary(MAX_REASON_BYTES)];
                }
            }
        }
        let listed: HashMap<usize, usize> = rows.into_iter().zip(0..).collect();
        let mut parts = Vec::new();
        let mut rows = split.finish(|at, need| {
            if let Some((pods, blocked, reason)) = pending.get(&at) {
                (need.pending_pods, need.blocked_pods) = (*pods, *blocked);
                (*reason).clone_into(&mut need.blocked_reason);
            }
            parts.extend(listed.get(&at).into_iter().flat_map(|row| listing.fill(*row, need)));
        });
        rows.needs.append(&mut parts);
        rows
    }

    /// Changes whenever the node report does.
    pub(crate) fn report_version(&self) -> u64 {
        self.report.version
    }

    pub(crate) fn node_report(&self) -> NodeReport {
        self.report.message(&self.supply.asked)
    }
}
