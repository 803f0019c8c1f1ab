//! `bigfleet ctl needs`.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use bigfleet_inspect::{describe, units};
use bigfleet_proto::v1alpha1::{
    CapacityNeed, GetStatusRequest, ListNeedsRequest, NeedRow, NeedStatus, NeedView, Unit,
};
use clap::ArgMatches;
use serde::Serialize;
use tonic::Code;

use super::amounts::count;
use super::client::{self, NOT_COMPUTED, Shard};
use super::output::{Format, List, cut, notice, optional, or_dash};
use super::{Context, fleet, names, text, time};
use crate::console::print;
use crate::outcome::{Failure, Outcome};

/// DECIDED and DELIVERED count machines, PENDING counts pods.
const HEADERS: [&str; 13] = [
    "CLUSTER",
    "NEED",
    "REQUESTS",
    "REQUIRES",
    "GROUP",
    "PRIORITY",
    "STATUS",
    "DECIDED",
    "DELIVERED",
    "PENDING",
    "MISSING",
    "FOR",
    "WHY",
];
const WIDE_ONLY: [&str; 6] = ["NEED", "REQUIRES", "GROUP", "DECIDED", "DELIVERED", "MISSING"];
/// The width of REQUESTS without `--wide`.
const REQUESTS_WIDTH: usize = 28;

/// One Need as JSON or YAML.
#[derive(Serialize)]
pub(super) struct Row<'a> {
    pub(super) cluster: &'a str,
    pub(super) fingerprint: &'a str,
    pub(super) group: String,
    pub(super) priority: i32,
    pub(super) requirements: String,
    pub(super) satisfied: bool,
    pub(super) claimed: i32,
    bootstraps: i32,
    provisions: i32,
    pub(super) residual: BTreeMap<String, String>,
    age_cycles_unmet: i32,
    unmet_reason: &'static str,
    note: &'a str,
    pub(super) explanation: String,
    pub(super) shape: String,
    pub(super) status: String,
    /// How many of the `claimed` machines are delivered; `None` if the shard does not report it.
    pub(super) delivered: Option<i32>,
    pub(super) pending_pods: i64,
    blocked_pods: i64,
    blocked_reason: &'a str,
    replacement: bool,
    units: Vec<UnitRow<'a>>,
    obstacle: Option<Obstacle<'a>>,
    #[serde(skip)]
    view: &'a NeedView,
}

/// Why decided machines are not being delivered.
#[derive(Serialize)]
struct Obstacle<'a> {
    cause: &'a str,
    message: &'a str,
    since: Option<String>,
    age_seconds: Option<u64>,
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

/// Pages through the Needs that match a request. A shard without `ShardInspect` returns one page, which is
/// filtered here.
pub(super) struct Pages<'a> {
    context: &'a Context,
    shard: &'a Shard<'a>,
    /// `None` after the last page.
    request: Option<ListNeedsRequest>,
    left: usize,
}

#[derive(Default)]
pub(super) struct Page {
    pub(super) computed: bool,
    pub(super) from_old_shard: bool,
    /// The shard's time.
    pub(super) now: i64,
    /// The number of matching Needs on all pages.
    pub(super) total: i64,
    pub(super) rows: Vec<NeedRow>,
}

impl<'a> Pages<'a> {
    pub(super) fn new(
        context: &'a Context,
        shard: &'a Shard<'a>,
        request: ListNeedsRequest,
        limit: usize,
    ) -> Self {
        Self { context, shard, request: Some(request), left: limit }
    }

    pub(super) async fn next(&mut self) -> Result<Option<Page>, Failure> {
        let Some(mut request) = self.request.take() else { return Ok(None) };
        request.page_size = client::page_size(self.left);
        let page = match self.shard.call(async |client| client.list_needs(request.clone()).await).await {
            Ok(page) => page,
            Err(status) if status.code() == Code::Unimplemented => {
                return self.stream(&request).await.map(Some);
            }
            Err(status) => return Err(self.shard.failure("its Needs", &request.cluster_id, status).await),
        };
        self.left = self.left.saturating_sub(page.needs.len());
        if self.left > 0 && !page.next_page_token.is_empty() {
            self.request = Some(ListNeedsRequest { page_token: page.next_page_token, ..request });
        }
        let freshness = page.freshness.unwrap_or_default();
        let (computed, now) = (freshness.computed, freshness.now_unix_nanos);
        Ok(Some(Page { computed, from_old_shard: false, now, total: page.total, rows: page.needs }))
    }

    async fn stream(&self, request: &ListNeedsRequest) -> Result<Page, Failure> {
        let (context @ Context { shard, .. }, cluster) = (self.context, &request.cluster_id);
        let needs = fleet::needs(context.to_shard(), cluster).await?;
        let computed = needs.header.cycle > 0;
        if computed && needs.views.is_empty() && !cluster.is_empty() {
            let all = fleet::needs(context.to_shard(), "").await?.views;
            let known = all.iter().map(|view| view.cluster_id.as_str());
            return Err(names::unknown_cluster(cluster, &format!("has no Need in shard {shard}"), known));
        }
        let views = needs.views.into_iter();
        let views = views.filter(|view| view.profile_fingerprint.starts_with(&request.fingerprint_prefix));
        let rows =
            views.map(|view| NeedRow { status: status(&view).into(), view: Some(view), obstacle: None });
        let mut rows: Vec<NeedRow> = rows
            .filter(|row| request.statuses.is_empty() || request.statuses.contains(&row.status))
            .collect();
        let total = i64::try_from(rows.len()).unwrap_or(i64::MAX);
        rows.truncate(self.left);
        Ok(Page { computed, from_old_shard: true, now: 0, total, rows })
    }
}

pub(super) async fn run(context: &Context, matches: &ArgMatches) -> Outcome {
    let known = (1..).map_while(|number: i32| NeedStatus::try_from(number).ok());
    let statuses = match matches.get_flag("unmet") {
        true => vec![NeedStatus::Unmet, NeedStatus::Waiting],
        false => names::choices(matches, "status", known, names::need_status)?,
    };
    let request = ListNeedsRequest {
        cluster_id: text(matches, "cluster"),
        statuses: statuses.into_iter().map(Into::into).collect(),
        fingerprint_prefix: names::fingerprint_prefix(matches)?,
        ..ListNeedsRequest::default()
    };
    let (shard, mut list) = (Shard::new(context)?, List::new(context, HEADERS).narrow(&WIDE_ONLY));
    let mut pages = Pages::new(context, &shard, request, client::limit(matches));
    let (mut cycle_seconds, mut is_empty) = (None, true);
    while let Some(page) = pages.next().await? {
        if is_empty && context.format == Format::Table && !page.from_old_shard {
            let status = shard.call(async |client| client.get_status(GetStatusRequest {}).await).await;
            cycle_seconds = status.ok().map(|status| status.cycle_interval_seconds);
        }
        is_empty &= page.rows.is_empty();
        match (page.computed, context.format) {
            (true, _) => list
                .page(&Vec::from_iter(page.rows.iter().map(|need| row(need, page.now))), |row| {
                    cells(row, context.wide, cycle_seconds)
                })?,
            (false, Format::Table) => return print(&format!("{NOT_COMPUTED}\n")),
            // Scripts poll this command while a shard starts, so it still prints a list.
            (false, _) => notice(NOT_COMPUTED),
        }
    }
    list.finish()?;
    if !is_empty && !context.wide {
        context.hint("`bigfleet ctl workloads` shows these pods by name; --wide shows more");
    }
    Ok(())
}

/// `cycle_seconds` is the shard's cycle interval, if that is known.
fn cells(row: &Row<'_>, wide: bool, cycle_seconds: Option<f64>) -> [String; HEADERS.len()] {
    let (requests, why) = match wide {
        true => (row.shape.clone(), describe::explain(row.view)),
        false => brief(row),
    };
    // The nodes of running pods are not counted, so zero would suggest that they have none.
    let has_machines = row.claimed > 0 || !row.satisfied;
    [
        row.cluster.to_owned(),
        row.fingerprint.chars().take(8).collect(),
        or_dash(&requests),
        or_dash(&row.requirements),
        or_dash(&row.group),
        row.priority.to_string(),
        row.status.clone(),
        optional(has_machines.then_some(row.claimed)),
        optional(row.delivered.filter(|_| has_machines)),
        row.pending_pods.to_string(),
        or_dash(&describe::vector(&row.residual)),
        optional(age(row, cycle_seconds)),
        or_dash(&why),
    ]
}

/// REQUESTS and WHY of a narrow table. If some pods get no machine, they are about those alone.
fn brief(row: &Row<'_>) -> (String, String) {
    let unserved = Vec::from_iter(row.view.unit_verdicts.iter().filter(|verdict| verdict.unserved > 0));
    if unserved.is_empty() {
        return (cut(&row.shape, REQUESTS_WIDTH), describe::explain(row.view));
    }
    let pods =
        unserved.iter().filter_map(|verdict| Some(Unit { count: verdict.unserved, ..verdict.unit.clone()? }));
    let shape = units::shape(&CapacityNeed { units: pods.collect(), ..CapacityNeed::default() });
    // The note comes first, because the other reasons often follow from it.
    let note = (!row.note.is_empty()).then(|| row.note.to_owned());
    let reasons = unserved.into_iter().map(|verdict| units::reason(row.view, verdict));
    let mut reasons = Vec::from_iter(note.into_iter().chain(reasons.filter(|reason| reason != row.note)));
    reasons.dedup();
    (cut(&shape, REQUESTS_WIDTH), reasons.join("; "))
}

/// How long the Need has lacked machines.
fn age(row: &Row<'_>, cycle_seconds: Option<f64>) -> Option<String> {
    if let Some(seconds) = row.obstacle.as_ref().and_then(|obstacle| obstacle.age_seconds) {
        return Some(time::span(seconds));
    }
    let cycles = row.age_cycles_unmet;
    let unmet =
        cycle_seconds.and_then(|seconds| Duration::try_from_secs_f64(seconds * f64::from(cycles)).ok());
    (cycles > 0)
        .then(|| unmet.map_or_else(|| count(cycles.into(), "cycle"), |unmet| time::span(unmet.as_secs())))
}

/// Derives a Need's status, which a shard without `ShardInspect` does not send.
fn status(view: &NeedView) -> NeedStatus {
    if units::is_replacement(view) {
        NeedStatus::Replacement
    } else if !view.satisfied {
        NeedStatus::Unmet
    } else if !view.note.is_empty() {
        NeedStatus::Waiting
    } else if view.delivered_machine_count.is_some_and(|delivered| delivered < view.claimed_machine_count) {
        NeedStatus::Coming
    } else if view.need.as_ref().is_some_and(|need| need.pending_pods > 0) {
        NeedStatus::Pending
    } else {
        NeedStatus::Satisfied
    }
}

/// `now` is the shard's time.
pub(super) fn row(answer: &NeedRow, now: i64) -> Row<'_> {
    static MISSING: LazyLock<NeedView> = LazyLock::new(NeedView::default);
    let view = answer.view.as_ref().unwrap_or(&MISSING);
    let obstacle = answer.obstacle.as_ref().map(|obstacle| Obstacle {
        cause: &obstacle.cause,
        message: &obstacle.message,
        since: time::timestamp(obstacle.since_unix_nanos),
        age_seconds: time::seconds_since(obstacle.since_unix_nanos, now),
    });
    let age = obstacle.as_ref().and_then(|obstacle| obstacle.age_seconds);
    let age = age.map(|age| format!(" (for {})", time::span(age))).unwrap_or_default();
    let need = view.need.as_ref();
    let units = view.unit_verdicts.iter().filter_map(|verdict| {
        let unit = verdict.unit.as_ref()?;
        Some(UnitRow {
            resources: &unit.resources,
            count: unit.count,
            max_per_machine: unit.max_per_machine,
            unserved: verdict.unserved,
            reason: verdict.reason().as_str_name(),
            explanation: units::reason(view, verdict),
            machines: verdict.machines.iter().map(|machine| machine.machine_id.as_str()).collect(),
        })
    });
    Row {
        cluster: &view.cluster_id,
        fingerprint: &view.profile_fingerprint,
        group: need.map(|need| need.group.clone()).unwrap_or_default(),
        priority: need.map_or(0, |need| need.priority),
        requirements: describe::requirements(view),
        satisfied: view.satisfied,
        claimed: view.claimed_machine_count,
        bootstraps: view.bootstrap_count,
        provisions: view.provision_count,
        residual: view.residual_deficit.clone().map(|r| r.resources).unwrap_or_default(),
        age_cycles_unmet: view.age_cycles_unmet,
        unmet_reason: view.unmet_reason().as_str_name(),
        note: &view.note,
        explanation: describe::explain(view) + &age,
        shape: need.map(units::shape).unwrap_or_default(),
        status: names::need_status(answer.status()),
        delivered: view.delivered_machine_count,
        pending_pods: need.map_or(0, |need| need.pending_pods),
        blocked_pods: need.map_or(0, |need| need.blocked_pods),
        blocked_reason: need.map_or("", |need| &need.blocked_reason),
        replacement: units::is_replacement(view),
        units: units.collect(),
        obstacle,
        view,
    }
}

#[cfg(test)]
mod tests {
    use bigfleet_proto::v1alpha1::UnitVerdict;
    use bigfleet_proto::v1alpha1::unit_verdict::Reason;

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

    fn answer(view: &NeedView) -> NeedRow {
        NeedRow { view: Some(view.clone()), status: status(view).into(), obstacle: None }
    }

    fn cell(view: &NeedView, header: &str) -> String {
        cells(&row(&answer(view), 0), true, Some(10.0))
            [HEADERS.iter().position(|known| *known == header).unwrap()]
        .clone()
    }

    #[test]
    fn decided_delivered_and_pending_are_separate() {
        let mut view = view();
        let shown =
            ["REQUESTS", "STATUS", "DECIDED", "DELIVERED", "PENDING"].map(|header| cell(&view, header));
        assert_eq!(shown, ["3 x cpu 5", "coming", "2", "1", "4"]);
        view.delivered_machine_count = Some(2);
        assert_eq!(cell(&view, "STATUS"), "pending");
        view.need = Some(CapacityNeed { min_unit: cpu("2"), ..CapacityNeed::default() });
        assert_eq!([cell(&view, "REQUESTS"), cell(&view, "STATUS")], ["cpu 2", "satisfied"]);
        view.claimed_machine_count = 0;
        assert_eq!(cell(&view, "DECIDED"), or_dash(""));
    }

    #[test]
    fn every_unserved_shape_and_blocked_pods_have_their_reason() {
        let mut view = NeedView { satisfied: false, age_cycles_unmet: 9, ..view() };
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
        assert_eq!(
            (brief(&row(&answer(&view), 0)).0.as_str(), cell(&view, "FOR").as_str()),
            ("1 x cpu 500", "1m30s")
        );
        let json = serde_json::to_value(row(&answer(&view), 0)).unwrap();
        assert_eq!(json["units"][1]["reason"], "REASON_TOO_LARGE");
    }
}
