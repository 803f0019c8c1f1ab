//! The tables of `bigfleet savings`.

use std::collections::BTreeSet;

use bigfleet_input::some_of;
use bigfleet_what_if::savings::{Causes, Fleet, PolicyBill, Report, Side};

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

fn causes(Causes { empty_nodes, packing, cheaper_types }: Causes, evictions: usize) -> Vec<String> {
    let causes = format!(
        "{empty_nodes:.2} from empty nodes, {packing:.2} from tighter packing, {cheaper_types:.2} from cheaper types"
    );
    [output::fields("Saving", [causes]), output::fields("Evictions", [evictions.to_string()])].concat()
}

fn percent(share: f64) -> String {
    format!("{:.0} %", 100.0 * share)
}

/// What other settings would add.
fn allowing(report: &Report) -> Vec<String> {
    let line = |what: &str, more: &Side| {
        format!("{what} would save {:.2} dollars a month more", more.dollars_per_month)
    };
    let settings = [
        ("spot", &report.spot_saving),
        ("arm64", &report.arm64_saving),
        ("consolidation", &report.consolidation_saving),
    ];
    let riskier = report.riskier_spot.iter().filter(|(more, _)| more.dollars_per_month > 0.0);
    let riskier = riskier.map(|(more, share)| {
        format!("{}, with {} of its CPUs interrupted a month", line("riskier spot", more), percent(*share))
    });
    settings.into_iter().filter_map(|(what, more)| Some(line(what, more.as_ref()?))).chain(riskier).collect()
}

pub(super) fn cluster(report: &Report) -> Vec<String> {
    let title = format!("For {} {}", report.pods, if report.pods == 1 { "pod" } else { "pods" });
    let mut lines = totals(&title, [&report.today, &report.bigfleet, &report.saving]);
    lines.extend(causes(report.causes, report.evictions));
    let risk = |[today, bigfleet]: [f64; 2]| {
        format!(
            "{} of its CPUs are interrupted a month today, and {} with BigFleet",
            percent(today),
            percent(bigfleet)
        )
    };
    lines.extend(output::fields("Spot", report.spot_interruptions.map(risk)));
    let later = report.eventual_saving.iter().filter(|more| more.dollars_per_month > 0.0);
    let later = later.map(|more| {
        format!(
            "up to {:.2} dollars a month more, as nodes are replaced for other reasons",
            more.dollars_per_month
        )
    });
    lines.extend(output::fields("Later", later));
    lines.extend(report.policy.iter().flat_map(policy));
    lines.extend(output::fields("Prices", report.prices.clone()));
    let changes = report.changes.iter().map(|row| {
        let change = row.bigfleet.dollars_per_hour - row.today.dollars_per_hour;
        let (name, capacity, before, after) =
            (&row.instance_type, &row.capacity_type, row.today.nodes, row.bigfleet.nodes);
        format!("{name} ({capacity}): {before} -> {after} nodes, {change:+.2} $/h")
    });
    lines.extend(output::fields("Changes", changes));
    lines.extend(output::fields("Allowing", allowing(report)));
    let unplaced = report.unplaced.iter().map(|row| {
        format!("{}, {} pod{}: {}", row.workload, row.pods, if row.pods == 1 { "" } else { "s" }, row.reason)
    });
    lines.extend(output::fields("No fit", unplaced));
    let kept = [
        (&report.kept_nodes, "counted at today's price, for the pods that no machine fits"),
        (&report.unchanged_nodes, "no cheaper machines were found for their node group"),
        (&report.unprofitable_nodes, "they run a Job, or their removal would not pay for its evictions"),
        (&report.reserved_nodes, "their reservation is paid for anyway"),
    ];
    let kept = kept.into_iter().filter(|(nodes, _)| !nodes.is_empty());
    lines
        .extend(output::fields("Kept", kept.map(|(nodes, why)| format!("{}: {why}", some_of(nodes, NAMED)))));
    let protected = by_reason(report.protected.iter().map(|row| (&*row.node, &*row.reason)));
    lines.extend(output::fields("Protected", protected));
    let left_out = by_reason(report.left_out.iter().map(|row| (&*row.node, &*row.reason)));
    lines.extend(output::fields("Left out", left_out));
    lines.extend(output::fields("Assumed", report.assumptions.iter().cloned()));
    lines
}

fn policy(bill: &PolicyBill) -> Vec<String> {
    let mut lines =
        [vec![String::new()], totals("With the policy", [&bill.today, &bill.bigfleet, &bill.saving])]
            .concat();
    let added = format!(
        "{:.2} dollars a month of that saving come from planning with the policy",
        bill.added_by_sharing.dollars_per_month
    );
    lines.extend(output::fields("Sharing", [added]));
    let uses = bill.commitments.iter().map(|one| {
        format!("{}: {} today, {} with BigFleet", one.name, percent(one.today), percent(one.bigfleet))
    });
    lines.extend(output::fields("Used", uses));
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
    let width = fleet.clusters.keys().map(|name| name.chars().count()).fold(17, usize::max) + 1;
    let row = |name: &str, cells: [String; 6]| {
        format!("{name:<width$}{}", cells.map(|cell| format!("{cell:>12}")).concat())
    };
    lines.push(row(
        kind,
        ["today", "BigFleet", "saving", "share", "evictions", "left out"].map(str::to_owned),
    ));
    for (name, Report { today, bigfleet, saving, evictions, left_out, .. }) in &fleet.clusters {
        let [before, after, less] =
            [today, bigfleet, saving].map(|side| format!("{:.2}", side.dollars_per_month));
        let share = percent(saving.dollars_per_month / today.dollars_per_month.max(f64::MIN_POSITIVE));
        lines
            .push(row(name, [before, after, less, share, evictions.to_string(), left_out.len().to_string()]));
    }
    lines.push(String::new());
    lines.extend(causes(fleet.causes, fleet.evictions));
    let hint =
        || output::fields("Sharing", ["--policy-file shows what sharing commitments would add".to_owned()]);
    lines.extend(fleet.policy.as_ref().map_or_else(hint, policy));
    lines.extend(output::fields(
        "Prices",
        BTreeSet::from_iter(fleet.clusters.values().filter_map(|one| one.prices.clone())),
    ));
    let details =
        "amounts are dollars a month; one cluster's report, or --output yaml, has its nodes and assumptions";
    lines.extend(output::fields("Details", [details.to_owned()]));
    lines
}
