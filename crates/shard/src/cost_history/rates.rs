//! Divides what the shard's machines cost now between workloads, unused capacity and idle machines.

use std::sync::Arc;

use bigfleet_proto::validate::workloads::Report;

use super::sheet::{Category, Key, LIMIT, Sheet};
use crate::published::Bills;
use crate::workload_reports::Snapshot;

/// Operators send 32-bit floats. A smaller share of a cluster's cost is their rounding, not unused capacity.
const ROUNDING: f64 = 1e-6;

/// The factor for the costs in a report: below 1 if they exceed what the cluster's machines cost.
pub(crate) fn scale(billed: f64, report: &Report) -> f64 {
    if report.dollars_per_hour > billed { billed / report.dollars_per_hour } else { 1.0 }
}

/// Dollars an hour, which sum to `bills`. Only the [`LIMIT`] most expensive workloads and namespaces are named,
/// because a shard can have millions.
pub(crate) fn rates(bills: &Bills, reports: &Snapshot) -> Sheet {
    let clusters = || {
        bills
            .clusters
            .iter()
            .map(|(id, billed)| (id.as_str(), *billed, reports.get(id).and_then(|k| k.report())))
    };
    let namespaces = || {
        let reported = clusters().filter_map(|(_, billed, report)| Some((report?, scale(billed, report?))));
        reported.flat_map(|(report, scale)| report.namespaces().map(move |namespace| (namespace, scale)))
    };
    let mut named_namespaces = Largest::of(namespaces().map(|(one, scale)| one.dollars_per_hour() * scale));
    let mut named_workloads = Largest::of(
        namespaces().flat_map(|(one, scale)| one.workloads().map(move |one| one.dollars_per_hour * scale)),
    );

    let mut sheet = Sheet::new();
    let mut add = |category, names: [&str; 4], rate: f64| {
        if rate > 0.0 {
            sheet.insert(Arc::new(Key::new(category, names)), rate);
        }
    };
    add(Category::Idle, [""; 4], bills.idle);
    for (cluster, billed, report) in clusters() {
        let Some(report) = report else {
            add(Category::Unknown, [cluster, "", "", ""], billed);
            continue;
        };
        let (scale, mut rest_of_cluster) = (scale(billed, report), 0.0);
        for namespace in report.namespaces() {
            let total = namespace.dollars_per_hour() * scale;
            if !named_namespaces.admits(total) || namespace.name.is_empty() {
                rest_of_cluster += total;
                continue;
            }
            let mut rest = namespace.omitted_dollars_per_hour * scale;
            for workload in namespace.workloads() {
                let rate = workload.dollars_per_hour * scale;
                match named_workloads.admits(rate) {
                    true => {
                        add(Category::Pods, [cluster, namespace.name, workload.kind, workload.name], rate)
                    }
                    false => rest += rate,
                }
            }
            add(Category::Pods, [cluster, namespace.name, "", ""], rest);
        }
        add(Category::Pods, [cluster, "", "", ""], rest_of_cluster);
        let unused = billed - report.dollars_per_hour;
        add(Category::Unused, [cluster, "", "", ""], if unused > billed * ROUNDING { unused } else { 0.0 });
    }
    sheet
}

/// Recognises the [`LIMIT`] largest of some values when they are passed again.
struct Largest {
    least: f64,
    /// How many more values that equal `least` are among them.
    ties: usize,
}

impl Largest {
    fn of(values: impl Iterator<Item = f64>) -> Self {
        let largest =
            Vec::from_iter(itertools::Itertools::k_largest_relaxed_by(values, LIMIT, f64::total_cmp));
        let least = largest.last().copied().unwrap_or(0.0);
        Self { least, ties: largest.iter().filter(|value| **value <= least).count() }
    }

    fn admits(&mut self, value: f64) -> bool {
        let is_tie = value == self.least && self.ties > 0;
        self.ties -= usize::from(is_tie);
        is_tie || value > self.least
    }
}
