//! The rows and the reports of a roll-up with placement.

use std::collections::BTreeSet;

use bigfleet_input::some_of;
use bigfleet_proto::v1alpha1::{NodeReport, WorkloadReport};
use bigfleet_types::UnixNanos;
use hashbrown::HashMap;

use super::names::{self, redact};
use super::workloads::Reserved;
use crate::aggregate::{Aggregate, Raise, Rows};
use crate::placement::Placement;
use crate::placement::provisioning::assign::Outcome;
use crate::placement::provisioning::explanation::Explainer;

/// Reasons are truncated to this many bytes.
const MAX_REASON_BYTES: usize = 1024;
/// The workloads that the purpose of a row names.
const MAX_NAMED: usize = 2;

impl Placement {
    /// The total demand, with the listed pods in the rows of their units.
    pub(crate) fn rows(&self, aggregate: &Aggregate, raise: Raise) -> Rows {
        let (listing, requests) = (&self.orders.listing, &self.pending.requests);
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
        let (mut parts, mut purposes) = (Vec::new(), self.purposes());
        let mut rows = split.finish(|at, need| {
            if let Some((pods, blocked, reason)) = pending.get(&at) {
                (need.pending_pods, need.blocked_pods) = (*pods, *blocked);
                need.blocked_reason =
                    if self.config.report_names { (*reason).to_owned() } else { redact(reason) };
            }
            if let Some(row) = listed.get(&at) {
                need.purpose = purposes.get_mut(*row).map(std::mem::take).unwrap_or_default();
                parts.extend(listing.fill(*row, need));
            }
        });
        rows.needs.append(&mut parts);
        if self.config.steering && !self.steering.is_failing() {
            rows.needs.iter_mut().for_each(|need| need.steered = !need.units.is_empty());
        }
        rows
    }

    /// What the machines of each listed row are for. Empty if names are not reported.
    fn purposes(&self) -> Vec<String> {
        let rows = || self.orders.listing.rows().filter(|_| self.config.report_names);
        let (mut workloads, mut last) = (vec![BTreeSet::new(); rows().count()], None);
        for (uid, outcome) in self.pending.outcomes.iter().chain(&self.pending.stand_ins) {
            // Replicas are adjacent.
            if let Outcome::Listed { row, .. } = outcome
                && let Some((all, pod)) = workloads.get_mut(*row).zip(self.cluster.pods.get(uid))
                && last.replace((row, pod.workload())) != Some((row, pod.workload()))
            {
                all.insert((&pod.pod.spec.namespace, names::workload(&pod.pod)));
            }
        }
        let texts = rows().zip(workloads).map(|(row, all)| {
            let names = all.into_iter().map(|(namespace, (name, kind))| format!("{kind} {namespace}/{name}"));
            let mut text = match &row.purpose {
                None if names.len() > 0 => format!("for {}", some_of(names, MAX_NAMED)),
                purpose => purpose.as_deref().unwrap_or_default().to_owned(),
            };
            text.truncate(text.floor_char_boundary(MAX_REASON_BYTES));
            text
        });
        texts.collect()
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
        let Self { config, cluster, machines, types, pending, supply, workloads, .. } = self;
        let (unreported, listing) = (&pending.unreported, &self.orders.listing);
        let explainer = Explainer { now, config, cluster, machines, types, unreported, listing, supply };
        let reserved = Reserved {
            reservations: &self.reservations,
            reserver: &self.reserver,
            assignments: &self.assignments,
        };
        workloads.refresh(explainer, machines, &pending.outcomes, (reserved, &self.pools.karpenter))
    }
}
