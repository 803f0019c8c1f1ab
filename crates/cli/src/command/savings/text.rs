//! The tables of `bigfleet savings`.

use bigfleet_input::some_of;
use bigfleet_what_if::savings::{Fleet, PolicyBill, Report, Side};

use crate::ctl::output;

/// Nodes that the table names in one line; `--output json` has all.
const NAMED: usize = 5;

/// A line for the nodes of each reason.
fn by_reason<'a>(nodes: impl Iterator<Item = (&'a str, &'a str)>) -> Vec<String> {
    let mut nodes = Vec::from_iter(nodes);
    nodes.sort_by_key(|(_, reason)| *reason);
    let line =
        |rows: &[(&str, &str)]| format!("{}: {}", some_of(rows.iter().map(|row| row.0), NAMED), rows[0].1);
    nodes.chunk_by(|one, other| one.1 == other.1).map(line).collect()
}

fn totals(title: &str, [today, bigfleet, saving]: [&Side; 3]) -> Vec<String> {
    let row = |label: &str, of: fn(&Side) -> String| {
        format!("{label:<18}{:>12}{:>12}{:>12}", of(today), of(bigfleet), of(saving))
    };
    let share =
        (today.dollars_per_hour > 0.0).then(|| 100.0 * saving.dollars_per_hour / today.dollars_per_hour);
    vec![
        format!("{title:<18}{:>12}{:>12}{:>12}", "today", "BigFleet", "saving"),
        row("Nodes", |side| side.nodes.to_string()),
        row("Dollars an hour", |side| format!("{:.2}", side.dollars_per_hour)),
        row("Dollars a month", |side| format!("{:.2}", side.dollars_per_month))
            + &share.map(|share| format!("  ({share:.0} %)")).unwrap_or_default(),
        String::new(),
    ]
}

pub(super) fn cluster(report: &Report) -> Vec<String> {
    let title = format!("For {} {}", report.pods, if report.pods == 1 { "pod" } else { "pods" });
    let mut lines = totals(&title, [&report.today, &report.bigfleet, &report.saving]);
    lines.extend(report.policy.iter().flat_map(policy));
    lines.extend(output::fields("Prices", report.prices.clone()));
    let changes = report.changes.iter().map(|row| {
        let change = row.bigfleet.dollars_per_hour - row.today.dollars_per_hour;
        let (name, capacity, before, after) =
            (&row.instance_type, &row.capacity_type, row.today.nodes, row.bigfleet.nodes);
        format!("{name} ({capacity}): {before} -> {after} nodes, {change:+.2} $/h")
    });
    lines.extend(output::fields("Changes", changes));
    let allowing = [("spot", &report.spot_saving), ("arm64", &report.arm64_saving)].into_iter().filter_map(
        |(what, more)| {
            Some(format!("{what} would save {:.2} dollars a month more", more.as_ref()?.dollars_per_month))
        },
    );
    lines.extend(output::fields("Allowing", allowing));
    let unplaced = report.unplaced.iter().map(|row| {
        format!("{}, {} pod{}: {}", row.workload, row.pods, if row.pods == 1 { "" } else { "s" }, row.reason)
    });
    lines.extend(output::fields("No fit", unplaced));
    let kept = Vec::from_iter(report.kept_nodes.iter().map(String::as_str));
    let kept = (!kept.is_empty()).then(|| {
        format!("{}: counted at today's price, for the pods that no machine fits", some_of(&kept, NAMED))
    });
    let unchanged = Vec::from_iter(report.unchanged_nodes.iter().map(String::as_str));
    let unchanged = (!unchanged.is_empty()).then(|| {
        format!("{}: no cheaper machines were found for their node group", some_of(&unchanged, NAMED))
    });
    lines.extend(output::fields("Kept", kept.into_iter().chain(unchanged)));
    let protected = by_reason(report.protected.iter().map(|row| (&*row.node, &*row.reason)));
    lines.extend(output::fields("Protected", protected));
    let left_out = by_reason(report.left_out.iter().map(|row| (&*row.node, &*row.reason)));
    lines.extend(output::fields("Left out", left_out));
    lines.extend(output::fields("Assumed", report.assumptions.iter().cloned()));
    lines
}

fn policy(bill: &PolicyBill) -> Vec<String> {
    let mut lines = totals("With the policy", [&bill.today, &bill.bigfleet, &bill.saving]);
    let added = format!(
        "{:.2} dollars a month of that saving come from planning with the policy",
        bill.added_by_sharing.dollars_per_month
    );
    lines.extend(output::fields("Sharing", [added]));
    lines.extend(output::fields("Expired", (!bill.expired.is_empty()).then(|| bill.expired.join(", "))));
    let not_counted =
        bill.not_counted.iter().map(|one| format!("the commitment {}: {}", one.name, one.reason));
    lines.extend(output::fields("Left out", not_counted));
    lines
}

/// `kind` is what the user has called a cluster.
pub(super) fn fleet(fleet: &Fleet, kind: &str) -> Vec<String> {
    let title = format!("For {} clusters", fleet.clusters.len());
    let mut lines = totals(&title, [&fleet.today, &fleet.bigfleet, &fleet.saving]);
    let hint =
        || output::fields("Sharing", ["--policy-file shows what sharing commitments would add".to_owned()]);
    lines.extend(fleet.policy.as_ref().map_or_else(hint, policy));
    for (name, report) in &fleet.clusters {
        lines.extend([String::new(), format!("{kind} {name}")].into_iter().chain(cluster(report)));
    }
    lines
}
