//! The rows and the reports of a roll-up with placement.

use bigfleet_proto::v1alpha1::{NodeReport, WorkloadReport};
use bigfleet_types::UnixNanos;
use hashbrown::HashMap;

use super::names::redact;
use crate::aggregate::{Aggregate, Raise, Rows};
use crate::placement::Placement;
use crate::placement::provisioning::explanation::Explainer;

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
                need.blocked_reason =
                    if self.config.report_names { (*reason).to_owned() } else { redact(reason) };
            }
            parts.extend(listed.get(&at).into_iter().flat_map(|row| listing.fill(*row, need)));
        });
        rows.needs.append(&mut parts);
        if self.config.steering {
            rows.needs.iter_mut().for_each(|need| need.steered = !need.units.is_empty());
        }
        rows
    }

    /// Changes whenever the node report does.
    pub(crate) fn report_version(&self) -> u64 {
        self.report.version
    }

    pub(crate) fn node_report(&self) -> NodeReport {
        let mut report = self.report.message(&self.supply.asked);
        if !self.config.report_names {
            report.nodes.iter_mut().for_each(|node| node.reason = redact(&node.reason));
        }
        report
    }

    /// The workload report, rebuilt if that is due, and a version that changes whenever it does.
    pub(crate) fn workload_report(&mut self, now: UnixNanos) -> (u64, &WorkloadReport) {
        let Self { config, cluster, machines, pending, supply, workloads, .. } = self;
        let (unreported, listing) = (&pending.unreported, &pending.listing);
        let explainer = Explainer { now, config, cluster, unreported, listing, supply };
        workloads.refresh(explainer, machines, &pending.outcomes, (&self.reservations, &self.reserver))
    }
}
