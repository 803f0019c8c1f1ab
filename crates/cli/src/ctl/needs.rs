//! `bigfleet ctl needs`.

use std::collections::BTreeMap;

use bigfleet_proto::v1alpha1::NeedView;
use serde::Serialize;

use super::table::{or_dash, render};
use super::{Context, fleet, units};
use crate::command::{Outcome, print};

/// DECIDED and DELIVERED count machines, PENDING counts pods.
const HEADERS: [&str; 12] = [
    "CLUSTER",
    "NEED",
    "REQUIRES",
    "GROUP",
    "PRIORITY",
    "STATUS",
    "DECIDED",
    "DELIVERED",
    "PENDING",
    "MISSING",
    "AGE",
    "WHY",
];

/// One Need for a machine to read.
#[derive(Serialize)]
struct Row<'a> {
    cluster: &'a str,
    fingerprint: &'a str,
    group: String,
    priority: i32,
    requirements: String,
    satisfied: bool,
    claimed: i32,
    bootstraps: i32,
    provisions: i32,
    residual: BTreeMap<String, String>,
    age_cycles_unmet: i32,
    unmet_reason: &'static str,
    note: &'a str,
    explanation: String,
    shape: String,
    status: &'static str,
    /// Of `claimed`; `None` from a shard that does not say.
    delivered: Option<i32>,
    pending_pods: i64,
    blocked_pods: i64,
    blocked_reason: &'a str,
    replacement: bool,
    units: Vec<UnitRow<'a>>,
}

/// Pods of one shape that need another machine.
#[derive(Serialize)]
struct UnitRow<'a> {
    resources: &'a BTreeMap<String, String>,
    count: i64,
    max_per_machine: i32,
    unserved: i64,
    reason: &'static str,
    explanation: String,
    machines: Vec<&'a str>,
}

pub(super) async fn run(context: &Context, cluster: String, unmet: bool) -> Outcome {
    let needs = fleet::needs(&context.shard, &cluster, context.timeout).await?;
    if needs.header.cycle == 0 {
        tracing::info!("the shard has not computed anything yet");
    }
    let views = needs.views.iter().filter(|view| !(unmet && view.satisfied));
    if context.json {
        let rows: Vec<_> = views.map(row).collect();
        return print(&format!("{}\n", serde_json::to_string_pretty(&rows)?));
    }
    if needs.header.cycle == 0 {
        return print("the shard has not computed anything yet\n");
    }
    print(&render(context.headers.then_some(HEADERS), views.map(|view| cells(&row(view)))))
}

fn cells(row: &Row<'_>) -> [String; HEADERS.len()] {
    [
        row.cluster.to_owned(),
        or_dash(&row.shape),
        or_dash(&row.requirements),
        or_dash(&row.group),
        row.priority.to_string(),
        row.status.to_owned(),
        row.claimed.to_string(),
        or_dash(&row.delivered.map(|delivered| delivered.to_string()).unwrap_or_default()),
        row.pending_pods.to_string(),
        or_dash(&fleet::vector(&row.residual)),
        row.age_cycles_unmet.to_string(),
        or_dash(&row.explanation),
    ]
}

fn status(view: &NeedView) -> &'static str {
    if units::is_replacement(view) {
        "replacement"
    } else if !view.satisfied {
        "unmet"
    } else if !view.note.is_empty() {
        "waiting"
    } else if view.delivered_machine_count.is_some_and(|delivered| delivered < view.claimed_machine_count) {
        "coming"
    } else if view.need.as_ref().is_some_and(|need| need.pending_pods > 0) {
        "pending"
    } else {
        "satisfied"
    }
}

fn row(view: &NeedView) -> Row<'_> {
    let need = view.need.as_ref();
    let units = view.unit_verdicts.iter().filter_map(|verdict| {
        let unit = verdict.unit.as_ref()?;
        Some(UnitRow {
            resources: &unit.resources,
            count: unit.count,
            max_per_machine: unit.max_per_machine,
            unserved: verdict.unserved,
            reason: verdict.reason().as_str_name(),
            explanation: units::reason(verdict),
            machines: verdict.machines.iter().map(|machine| machine.machine_id.as_str()).collect(),
        })
    });
    Row {
        cluster: &view.cluster_id,
        fingerprint: &view.profile_fingerprint,
        group: need.map(|need| need.group.clone()).unwrap_or_default(),
        priority: need.map_or(0, |need| need.priority),
        requirements: fleet::requirements(view),
        satisfied: view.satisfied,
        claimed: view.claimed_machine_count,
        bootstraps: view.bootstrap_count,
        provisions: view.provision_count,
        residual: view.residual_deficit.clone().map(|r| r.resources).unwrap_or_default(),
        age_cycles_unmet: view.age_cycles_unmet,
        unmet_reason: view.unmet_reason().as_str_name(),
        note: &view.note,
        explanation: fleet::explain(view),
        shape: need.map(units::shape).unwrap_or_default(),
        status: status(view),
        delivered: view.delivered_machine_count,
        pending_pods: need.map_or(0, |need| need.pending_pods),
        blocked_pods: need.map_or(0, |need| need.blocked_pods),
        blocked_reason: need.map_or("", |need| &need.blocked_reason),
        replacement: units::is_replacement(view),
        units: units.collect(),
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_proto::v1alpha1::unit_verdict::Reason;
    use bigfleet_proto::v1alpha1::{CapacityNeed, Unit, UnitVerdict};

    use super::*;

    fn cpu(amount: &str) -> BTreeMap<String, String> {
        BTreeMap::from([("cpu".to_owned(), amount.to_owned())])
    }

    /// Three 5-CPU pods with two machines decided and one delivered.
    fn view() -> NeedView {
        let unit = Unit { resources: cpu("5"), count: 3, max_per_machine: 0 };
        NeedView {
            need: Some(CapacityNeed {
                units: vec![unit.clone()],
                pending_pods: 4,
                ..CapacityNeed::default()
            }),
            satisfied: true,
            claimed_machine_count: 2,
            delivered_machine_count: Some(1),
            unit_verdicts: vec![UnitVerdict { unit: Some(unit), ..UnitVerdict::default() }],
            ..NeedView::default()
        }
    }

    fn cell(view: &NeedView, header: &str) -> String {
        cells(&row(view))[HEADERS.iter().position(|known| *known == header).unwrap()].clone()
    }

    #[test]
    fn decided_delivered_and_pending_are_separate() {
        let mut view = view();
        let shown = ["NEED", "STATUS", "DECIDED", "DELIVERED", "PENDING"].map(|header| cell(&view, header));
        assert_eq!(shown, ["3 x cpu 5", "coming", "2", "1", "4"]);
        view.delivered_machine_count = Some(2);
        assert_eq!(cell(&view, "STATUS"), "pending");
        view.need = Some(CapacityNeed { min_unit: cpu("2"), ..CapacityNeed::default() });
        assert_eq!([cell(&view, "NEED"), cell(&view, "STATUS")], ["cpu 2", "satisfied"]);
    }

    #[test]
    fn every_unserved_shape_and_blocked_pods_have_their_reason() {
        let mut view = NeedView { satisfied: false, ..view() };
        view.unit_verdicts.push(UnitVerdict {
            unit: Some(Unit { resources: cpu("500"), count: 1, max_per_machine: 0 }),
            unserved: 1,
            reason: Reason::TooLarge.into(),
            largest: cpu("8"),
            ..UnitVerdict::default()
        });
        let need = view.need.as_mut().unwrap();
        (need.blocked_pods, need.blocked_reason) = (2, "claim data is not bound".to_owned());
        assert_eq!(
            cell(&view, "WHY"),
            "1 x cpu 500: too large for every matching machine, which offer at most cpu 8; \
             no machine can help 2 pods: claim data is not bound"
        );
        let json = serde_json::to_value(row(&view)).unwrap();
        assert_eq!(json["units"][1]["reason"], "REASON_TOO_LARGE");
    }
}
